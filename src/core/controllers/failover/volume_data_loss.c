/* Limits and reports the writes that a failover loses (docs/adr/0144, docs/adr/0187).
 *
 * A replica's age counts up to the last renewal of the volume's lease, so it does not grow while
 * the volume's node is down. Both times are on this node's boot clock, so wall clocks that are
 * wrong cannot by themselves make a replica look newer than it is. Only after a restart of this
 * agent is nothing left but the wall clock of the volume's node. */
#include <stdio.h>

#include "base/assert.h"
#include "model/units/timestamp.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/replication/replication.h"

#define AGE_UNKNOWN INT64_MAX

static bool has_replaced_data(const struct tracked_volume *volume)
{
    return model_binding_has_replaced(&volume->claim.binding, volume->replica.epoch);
}

/* Returns true if a failover loses nothing: the register says that no pod has used the volume since
 * an idle period began, and the replica was captured in that same period. */
static bool has_every_write(const struct tracked_volume *volume)
{
    return volume->stored_idle_id != 0 && volume->stored_idle_id == volume->replica.idle_id &&
           !has_replaced_data(volume);
}

/* Returns true if the volume has changed nodes since the replica was refreshed. A partitioned node
 * keeps serving its old data, so a recent refresh from it says nothing about writes on the new
 * node. An unfinished failover does not count, because no pod has written since. */
static bool may_lack_writes_elsewhere(const struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    return !replica_source_is_current(volume) &&
           !(binding->promoting && binding->revision == volume->replica.source.revision + 1);
}

/* Returns the replica's age at the last renewal by the wall clock of the volume's node, or
 * AGE_UNKNOWN. Extensions leave no time in the register, so the last one may be up to a rewrite
 * interval after the recorded time. If the replica appears to be from after the end of even that
 * lease, the recorded time is wrong and proves nothing. */
static int64_t age_by_wall_clock(const struct tracked_volume *volume)
{
    const wall_ms_t instant_wall_ms = volume->replica.instant_wall_ms;
    const wall_ms_t latest_wall_ms = volume->renewed_wall_ms + tracked_rewrite_ms(volume);
    if (volume->renewed_wall_ms == 0 ||
        instant_wall_ms >= latest_wall_ms + volume->claim.binding.lease_ms)
        return AGE_UNKNOWN;
    return (int64_t)latest_wall_ms - (int64_t)instant_wall_ms;
}

static int64_t age_at_last_renewal(const struct control_view *view,
                                   const struct tracked_volume *volume)
{
    const struct local_replica *replica = &volume->replica;
    const int64_t by_clock_ms = age_by_wall_clock(volume);
    if (!replica->knows_age)
        return by_clock_ms;
    const int64_t by_voters_ms = volume->written_boot_ms - replica->captured_boot_ms;
    const struct control_node node = node_find(view, volume->claim.binding.node);
    if (node.presence == CONTROL_NODE_PRESENT || node.presence == CONTROL_NODE_FORGOTTEN)
        return by_voters_ms;
    /* A voter that has restarted, or whose roster has changed, reports that moment as the last
     * renewal. The replica then seems older than it is, and the failover could be withheld for no
     * reason.
     *
     * There are two other estimates of when the node failed: the time in the register, and when
     * this node saw it go down. Neither is safe by itself, because the node's clock may have been
     * set back, and a node that seems down may be running. The later of the two is used, if that is
     * earlier than the voters' time. */
    const int64_t by_gossip_ms = (int64_t)node.since_boot_ms - replica->captured_boot_ms;
    const int64_t by_both_ms = by_clock_ms > by_gossip_ms ? by_clock_ms : by_gossip_ms;
    return by_both_ms < by_voters_ms ? by_both_ms : by_voters_ms;
}

/* ---- Withholding */

/* Returns what is wrong with the replica, apart from its age, or NULL. */
static const char *find_defect(const struct tracked_volume *volume, int64_t age_ms)
{
    if (has_replaced_data(volume))
        return "is from before its data was restored or adopted";
    if (volume->stored_idle_id != 0)
        return "was not refreshed after its pod stopped";
    if (may_lack_writes_elsewhere(volume))
        return "has not been refreshed since the volume changed nodes, and may be older than it "
               "appears";
    if (age_ms == AGE_UNKNOWN)
        return "has not been refreshed since its agent started";
    return NULL;
}

/* Returns true, with the reason, if the replica may not be promoted automatically. */
static bool must_wait(const struct reconcile_context *ctx, const struct volume_group *group,
                      const struct tracked_volume *volume,
                      char ret_reason[static MODEL_REPLICA_TEXT_BYTES])
{
    const int64_t age_ms = age_at_last_renewal(ctx->view, volume);
    const char *name = model_key_name(volume->claim.key), *defect = find_defect(volume, age_ms);
    /* After an outage of several nodes, the volume's node gets extra time to return with the newest
     * data. That is pointless if it is already back and is giving up the volume because it is
     * unhealthy. */
    const boot_ms_t outage_boot_ms = node_health(ctx->view, volume->claim.binding.node).evacuates
                                         ? 0
                                         : volume->replica.outage_boot_ms;
    const bool may_lose = !has_every_write(volume);
    char age[TIMESTAMP_TEXT_BYTES_MAX], limit[TIMESTAMP_TEXT_BYTES_MAX];
    if (!volume->claim.binding.leased)
        snprintf(ret_reason, MODEL_REPLICA_TEXT_BYTES,
                 "the node of PVC %.63s holds no lease, for example because its agent was "
                 "stopped, and the pod may still be running",
                 name);
    else if (may_lose && defect != NULL)
        snprintf(ret_reason, MODEL_REPLICA_TEXT_BYTES, "the replica of PVC %.63s %s", name, defect);
    else if (may_lose &&
             age_ms > (int64_t)group->failover_age_ms_max +
                          place_unwritable_ms(node_health(ctx->view, volume->claim.binding.node)))
        snprintf(ret_reason, MODEL_REPLICA_TEXT_BYTES,
                 "the replica of PVC %.63s was up to %s old when the volume's node failed, "
                 "and " MODEL_VOLUME_FAILOVER_MAX_AGE " is %s",
                 name, duration_format((uint64_t)age_ms + 999, age),
                 duration_format(group->failover_age_ms_max, limit));
    else if (may_lose && outage_boot_ms != 0 &&
             ctx->view->now.boot_ms < outage_boot_ms + group->outage_delay_ms)
        snprintf(ret_reason, MODEL_REPLICA_TEXT_BYTES,
                 "other nodes were down too, so the node of PVC %.63s gets %s to return "
                 "(" MODEL_VOLUME_FAILOVER_OUTAGE_DELAY ")",
                 name, duration_format(group->outage_delay_ms, limit));
    else
        return false;
    return true;
}

static struct tracked_volume *tracked_member(const struct reconcile_context *ctx,
                                             const struct group_volume *member)
{
    struct tracked_volume *volume =
        tracked_find(ctx->control, member->key, member->binding.claim_uid);
    ASSERT(volume != NULL); /* `take_group` waits until every volume is tracked. */
    return volume;
}

/* Logs the message and records it as an Event of the PVC. Frees `message`. */
static void warn(const struct reconcile_context *ctx, const struct tracked_volume *volume,
                 const char *reason, struct buf *message)
{
    effects_warn(ctx->output->effects, "%s: %s", volume->claim.key, buf_text(message));
    effects_object_event(ctx->output->effects, volume->claim.key, true, reason, "%s",
                         buf_text(message));
    buf_fini(message);
}

bool failover_withhold(const struct reconcile_context *ctx, const struct volume_group *group)
{
    char reason[MODEL_REPLICA_TEXT_BYTES] = "";
    bool withholds = false;
    for (size_t i = 0; i < group->count; i++)
        if (group->volumes[i].binding.node == ctx->control->config.node)
            return false; /* The failover has begun, and the rest of the group must follow. */
    for (size_t i = 0; i < group->count && !withholds; i++)
        withholds = must_wait(ctx, group, tracked_member(ctx, &group->volumes[i]), reason);
    for (size_t i = 0; i < group->count; i++) {
        struct tracked_volume *volume = tracked_member(ctx, &group->volumes[i]);
        if (withholds && volume->withheld[0] == '\0') {
            struct buf message = BUF_INIT;
            model_replica_explain_withheld(volume->claim.key, reason, &message);
            warn(ctx, volume, "FailoverWithheld", &message);
        }
        memcpy(volume->withheld, reason, sizeof(reason));
    }
    return withholds;
}

/* ---- Reporting */

/* Returns for how long pods may have written since the replica's data was captured. */
static uint64_t bound_loss(const struct control_view *view, const struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    const struct local_replica *replica = &volume->replica;
    const int64_t now_boot_ms = (int64_t)view->now.boot_ms;
    const int64_t lease_end_boot_ms = volume->written_boot_ms + binding->lease_ms;
    const bool has_ended =
        binding->leased && volume->sequence != 0 && lease_end_boot_ms < now_boot_ms;
    const int64_t end_boot_ms = has_ended ? lease_end_boot_ms : now_boot_ms;
    int64_t lost_ms =
        end_boot_ms > replica->captured_boot_ms ? end_boot_ms - replica->captured_boot_ms : 1;
    if (!replica->knows_age) { /* Either node's wall clock may be wrong, so use the worse result. */
        const int64_t age_ms = age_by_wall_clock(volume);
        lost_ms = (int64_t)view->now.wall_ms - (now_boot_ms - end_boot_ms) -
                  (int64_t)replica->instant_wall_ms;
        if (age_ms != AGE_UNKNOWN && age_ms + binding->lease_ms > lost_ms)
            lost_ms = age_ms + binding->lease_ms;
    }
    /* The result must be an upper bound, and it derives from two clocks that may each drift by
     * 1%. */
    return lost_ms > 0 ? (uint64_t)(lost_ms + lost_ms / 50) : MODEL_LOST_UNKNOWN;
}

struct model_failover failover_measure(const struct reconcile_context *ctx,
                                       const struct tracked_volume *volume, uint32_t epoch)
{
    const struct local_replica *replica = &volume->replica;
    const struct instant now = ctx->view->now;
    struct model_failover failover = {.epoch = epoch, .wall_ms = now.wall_ms};
    failover.promoted = (struct model_promoted){.source = replica->source.node,
                                                .digest = replica->data_digest,
                                                .metadata_digest = replica->metadata_digest,
                                                .epoch = replica->epoch,
                                                .instant_wall_ms = replica->instant_wall_ms};
    if (has_every_write(volume))
        return failover;
    failover.undoes_replacement = replica->exists && has_replaced_data(volume);
    failover.lost_ms = !replica->exists || may_lack_writes_elsewhere(volume)
                           ? MODEL_LOST_UNKNOWN
                           : bound_loss(ctx->view, volume);
    /* The report says since when writes are lost. The replica's timestamp comes from the volume's
     * node, and would understate the loss if that clock was ahead. If this node's own measurement
     * is earlier, report that instead. */
    const wall_ms_t captured_wall_ms =
        now.wall_ms - (uint64_t)((int64_t)now.boot_ms - replica->captured_boot_ms);
    failover.since_wall_ms = replica->knows_age && captured_wall_ms < replica->instant_wall_ms
                                 ? captured_wall_ms
                                 : replica->instant_wall_ms;
    return failover;
}

void failover_announce(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    struct buf message = BUF_INIT;
    if (volume->replica.failover.epoch == binding->epoch)
        return;
    /* The data loss was measured when this node took the volume, and is kept in `attempt`, which is
     * only in memory. If the agent has restarted since, measure it again. */
    volume->replica.failover = volume->attempt.epoch == binding->epoch
                                   ? volume->attempt
                                   : failover_measure(ctx, volume, binding->epoch);
    model_failover_describe(&volume->replica.failover, binding->node_name, &message);
    warn(ctx, volume, "FailedOver", &message);
}
