/* Limits and reports the writes that a failover loses (docs/adr/0144).
 *
 * A replica's age counts up to the last renewal of the volume's lease, so it does not grow while
 * the volume's node is down. Both times are on this node's boot clock, so wall clocks that are
 * wrong cannot make a replica look newer than it is. */
#include <stdio.h>

#include "model/units/timestamp.h"
#include "replication.h"

static bool has_replaced_data(const struct tracked_volume *volume)
{
    return model_binding_has_replaced(&volume->claim.binding, volume->replica.epoch);
}

static bool has_every_write(const struct tracked_volume *volume)
{
    return volume->stored_idle_id != 0 && volume->stored_idle_id == volume->replica.idle_id &&
           !has_replaced_data(volume);
}

/* A node that is cut off does not hear that it has lost the volume, and keeps serving its old data.
 * The time of a refresh thus says nothing about the writes on any other node. There are none if the
 * only change since then is a failover that has not finished. */
static bool may_lack_writes_elsewhere(const struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    return !replica_source_is_current(volume) &&
           !(binding->promoting && binding->revision == volume->replica.source.revision + 1);
}

/* Returns true, with the reason, if the replica may not be promoted automatically. */
static bool loses_too_much(const struct tracked_volume *volume, uint64_t age_ms_max,
                           char ret_reason[static MODEL_REPLICA_TEXT_BYTES])
{
    const char *name = strrchr(volume->claim.key, '/') + 1;
    int64_t age_ms = volume->written_boot_ms - volume->replica.captured_boot_ms;
    char age[TIMESTAMP_TEXT_BYTES_MAX], limit[TIMESTAMP_TEXT_BYTES_MAX];
    if (has_every_write(volume))
        return false;
    if (has_replaced_data(volume))
        (void)snprintf(ret_reason, MODEL_REPLICA_TEXT_BYTES,
                       "the replica of PVC %.63s is from before its data was restored or adopted",
                       name);
    else if (volume->stored_idle_id != 0)
        (void)snprintf(ret_reason, MODEL_REPLICA_TEXT_BYTES,
                       "the replica of PVC %.63s was not refreshed after its pod stopped", name);
    else if (!volume->replica.knows_age)
        (void)snprintf(ret_reason, MODEL_REPLICA_TEXT_BYTES,
                       "the replica of PVC %.63s has not been refreshed since its agent started",
                       name);
    else if (may_lack_writes_elsewhere(volume))
        (void)snprintf(ret_reason, MODEL_REPLICA_TEXT_BYTES,
                       "the replica of PVC %.63s has not been refreshed since the volume changed "
                       "nodes, and may be older than it appears",
                       name);
    else if (age_ms > (int64_t)age_ms_max)
        (void)snprintf(ret_reason, MODEL_REPLICA_TEXT_BYTES,
                       "the replica of PVC %.63s was up to %s old when the volume's node failed, "
                       "and " MODEL_VOLUME_FAILOVER_MAX_AGE " is %s",
                       name, duration_format((uint64_t)age_ms + 999, age),
                       duration_format(age_ms_max, limit));
    else
        return false;
    return true;
}

static struct tracked_volume *tracked_member(const struct reconcile_context *ctx,
                                             const struct group_volume *member)
{
    return tracked_find(ctx->control, member->key, member->binding.claim_uid);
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
        withholds = loses_too_much(tracked_member(ctx, &group->volumes[i]),
                                   group->failover_age_ms_max, reason);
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

void failover_announce(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    struct buf message = BUF_INIT;
    char time[TIMESTAMP_TEXT_BYTES_MAX];
    buf_printf(&message, "the volume failed over to the replica on %s",
               volume->claim.binding.node_name);
    if (has_every_write(volume))
        buf_append_text(&message, ", which has every write");
    else if (volume->replica.exists)
        buf_printf(&message, "; writes since %s may be lost",
                   timestamp_format(volume->replica.instant_wall_ms, time));
    if (volume->replica.exists && has_replaced_data(volume))
        buf_append_text(&message, ", and a later restore or adoption is undone");
    warn(ctx, volume, "FailedOver", &message);
}
