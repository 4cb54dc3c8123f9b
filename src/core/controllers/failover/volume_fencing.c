/* Keeps the pods of a replicated volume from running once another node may have taken it over.
 *
 * A node confirms that the volume is still its own by rewriting the binding's register, before it
 * starts the first pod. If the binding is `leased`, each rewrite is also a lease, and pods get a
 * deadline as in leases/renewal_and_expiry.c. The node then extends the lease without writes. The
 * voters report for how long it has done neither, so another node can see that the lease has
 * expired. Its compare-and-set then fails if the lease was renewed or extended after all.
 *
 * Only the volume's node changes `leased`. It sets the flag after its pods have deadlines, and
 * lifts the deadlines after it has cleared the flag. Likewise, it relies on a longer lease after it
 * has recorded that, and records a shorter one after its pods have the earlier deadlines.
 *
 * While no pod uses the volume, the lease also names an idle period. A replica from that period is
 * complete, because no pod starts before a write has removed the period from the register.
 *
 * An agent that stops in order gives up the leases of the volumes that are in use. Their pods then
 * keep running, and no node takes them over (docs/adr/0187). */
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "base/text.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/replication/replication.h"
#include "src/core/controllers/volumes/replication/tracked_volumes.h"

/* Retry delay after a request that did not renew the lease. */
#define RETRY_MS 250
/* With this many outstanding requests, only leases that pods need are renewed. Unused PVCs could
 * otherwise take up all of REGISTER_OPERATIONS_MAX. */
#define BUSY_REQUESTS 32
/* How long another node gets to take over a lease that has expired. */
#define YIELD_MS 15000
/* How long after a finished pod's grace period its sidecars may still be reported as running. */
#define SIDECAR_SLACK_MS 30000

/* ---- Pods */

const char *fencing_obstacle(const struct reconcile_context *ctx, const struct store_object *pvc)
{
    struct tracked_volume *volume = tracked_find(ctx->control, pvc->key, pvc->uid);
    if (volume == NULL)
        return NULL;
    /* A pod is about to write, so the idle period ends. While the register may still name that
     * period, a failover would consider its replicas complete. The pod therefore waits until a
     * write has removed it (`may_store_idle`). */
    if (volume->idle_id != 0)
        tracked_schedule(ctx->control, volume, 0);
    volume->idle_id = 0;
    /* Of two clients that finish the same move, one can win while the other is copying. It may be
     * too late to cancel that copy, which would then replace the volume under the pod. */
    if (volume->replica.task.number != 0 && volume->replica.task.verb == REPLICA_LAST_COPY)
        return "the volume is being copied to this node";
    if (tenure_is_confirmed(volume) && !volume->may_store_idle &&
        ctx->view->now.boot_ms + LEASE_STOP_MS < tracked_until(volume))
        return NULL;
    if (volume->claim.binding.promoting)
        return "the volume is failing over to this node";
    return volume->lacks_majority ? "the volume may have failed over to another node: no majority "
                                    "of the voters is reachable (see shoal lease list)"
                                  : "";
}

/* Returns when the volume's pods must be asked to stop. */
static boot_ms_t stop_time(const struct tracked_volume *volume)
{
    if (volume->claim_state == CLAIM_DELETED || volume->tenure == TENURE_NONE)
        return BOOT_MS_NEVER;
    if (volume->tenure == TENURE_LOST)
        return 0;
    if (!tenure_is_fenced(volume))
        return BOOT_MS_NEVER;
    boot_ms_t until_boot_ms = tracked_lease_end(volume);
    return until_boot_ms > LEASE_STOP_MS ? until_boot_ms - LEASE_STOP_MS : 0;
}

static void fence_pods(const struct reconcile_context *ctx, struct tracked_volume *volume,
                       bool has_written)
{
    struct control *control = ctx->control;
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms, stop_boot_ms = stop_time(volume);
    const char *reason = volume->tenure == TENURE_LOST
                             ? "the pod's volume is now on another node"
                             : "no majority of the lease voters is reachable: the pod's volume may "
                               "fail over to another node";
    PODS_FOREACH (pod, control) {
        if (pod_is_finished(pod) || !pod_mounts(pod, volume))
            continue;
        if (pod->state == POD_ASSIGNED) {
            if (has_written)
                workload_schedule(control, pod->workload, now_boot_ms);
            continue;
        }
        lease_limit_pod(ctx, pod);
        if (stop_boot_ms <= now_boot_ms)
            lease_stop_pod(ctx, pod, stop_boot_ms + LEASE_STOP_MS, reason);
    }
    if (stop_boot_ms > now_boot_ms)
        tracked_schedule(control, volume, stop_boot_ms);
}

/* A pod counts as finished while its sidecars are still stopping. The wait is bounded, because a
 * status from before a reboot is never updated. */
static bool has_stopping_sidecar(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    if (ctx->view->now.boot_ms > pod->finished_boot_ms + pod->grace_ms + SIDECAR_SLACK_MS)
        return false;
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    for (size_t i = 0; assignment != NULL && i < assignment->containers_count; i++)
        if (assignment->containers[i].state == WIRE_CONTAINER_STATE_RUNNING)
            return true;
    return false;
}

static bool may_be_written(const struct reconcile_context *ctx, const struct tracked_volume *volume)
{
    PODS_FOREACH (pod, ctx->control)
        if (pod_mounts(pod, volume) && (!pod_is_finished(pod) || has_stopping_sidecar(ctx, pod)))
            return true;
    return false;
}

/* Begins an idle period once the last pod is gone. A replica from that period counts as complete,
 * so none begins in two cases. A node that has just started, and is not yet ready to heal, may
 * still get pods back, unless it is leaving. And a disk that is stuck or has failed cannot pass its
 * last writes to any replica. */
static void update_idle_period(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct control_config *config = &ctx->control->config;
    if (may_be_written(ctx, volume))
        volume->idle_id = 0;
    else if (volume->idle_id == 0 && tenure_is_confirmed(volume) &&
             node_health(ctx->view, config->node).fault < NODE_DISK_STUCK &&
             (ctx->view->may_heal || ctx->view->leaving))
        volume->idle_id =
            1 | (uint32_t)hash64_pair(hash64_pair(config->node, config->generation),
                                      ++ctx->control->replication->idle_periods_count);
}

void fencing_note_replaced(struct control *control, const char *claim_key)
{
    for (struct tracked_volume *volume = tracked_from(control, claim_key);
         volume != NULL && string_equal(volume->claim.key, claim_key);
         volume = tracked_after(volume)) {
        volume->idle_id = 0;
        volume->survey_boot_ms = 0; /* The plan must name the new epoch. */
        tracked_schedule(control, volume, 0);
    }
}

/* ---- The lease */

bool fencing_has_expired(const struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    /* A node that is still promoting its replica runs no pod on it, and so holds no lease. */
    return knows_register(volume) &&
           (binding->promoting || (binding->leased && volume->age_ms >= tracked_expiry_ms(volume)));
}

bool fencing_is_released(const struct tracked_volume *volume, boot_ms_t now_boot_ms)
{
    const bool is_leased = volume->claim.binding.leased;
    if (volume->tenure == TENURE_NONE || volume->tenure == TENURE_LOST ||
        volume->claim_state == CLAIM_DELETED || (!is_leased && !volume->plan.fails_over) ||
        now_boot_ms < volume->yields_until_boot_ms)
        return true;
    if (volume->idle_id == 0)
        return volume->tenure == TENURE_HELD;
    return is_leased && volume->stored_idle_id == volume->idle_id &&
           volume->claim.binding.lease_ms == LEASE_MS_MIN;
}

/* A volume on a failed disk gets a lease even if its failover is manual. The lease's expiry proves
 * that the pods are gone, so that the node need not be powered off. */
static bool is_on_failed_disk(const struct control_view *view, const struct tracked_volume *volume)
{
    const struct place_health health = node_health(view, volume->claim.binding.node);
    return health.evacuates && health.fault == NODE_DISK_FAILED;
}

static bool wants_lease(const struct reconcile_context *ctx, const struct tracked_volume *volume)
{
    if (ctx->control->replication->is_stopping && volume->idle_id == 0)
        return false;
    if (volume->plan.node != 0)
        return volume->plan.fails_over ||
               (is_on_failed_disk(ctx->view, volume) && !may_be_written(ctx, volume));
    return volume->claim_state != CLAIM_BOUND && tenure_is_fenced(volume);
}

/* Returns the length that the lease should have. That is normally the volume's failover delay,
 * which gives a silent node time to return. A node that is stopping or unhealthy, and whose pods
 * have stopped, wants the volume to be taken over soon, and so uses the minimum. */
static uint32_t wanted_length_ms(const struct reconcile_context *ctx,
                                 const struct tracked_volume *volume)
{
    const bool gives_up = ctx->control->replication->is_stopping ||
                          node_health(ctx->view, ctx->control->config.node).evacuates;
    if (gives_up && !may_be_written(ctx, volume))
        return LEASE_MS_MIN;
    return volume->plan.node != 0 ? volume->plan.failover_ms : volume->claim.binding.lease_ms;
}

/* Returns the lease length that this node may rely on once the current binding has been written.
 * Other nodes wait only for the length in the register, so this node must not rely on a longer one
 * before it is recorded there. It may rely on a shorter one at once. */
static uint32_t next_relied_ms(const struct reconcile_context *ctx,
                               const struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    const uint32_t wanted_ms = wanted_length_ms(ctx, volume);
    return binding->leased && binding->lease_ms < wanted_ms ? binding->lease_ms : wanted_ms;
}

static bool have_pods_deadlines(const struct control *control, const struct tracked_volume *volume)
{
    PODS_FOREACH (pod, control)
        if (pod->state != POD_ASSIGNED && !pod_is_finished(pod) && pod_mounts(pod, volume) &&
            (pod->limit_boot_ms == 0 || pod->limit_boot_ms > volume->until_boot_ms))
            return false;
    return true;
}

/* Returns the length that the register should record. */
static uint32_t next_length_ms(const struct reconcile_context *ctx,
                               const struct tracked_volume *volume)
{
    const uint32_t stored_ms = volume->claim.binding.lease_ms;
    const uint32_t next_ms = (uint32_t)max_u64(wanted_length_ms(ctx, volume), volume->relied_ms);
    return next_ms >= stored_ms ||
                   (volume->relied_ms != 0 && have_pods_deadlines(ctx->control, volume))
               ? next_ms
               : stored_ms;
}

static bool needs_new_length(const struct reconcile_context *ctx,
                             const struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    return binding->leased && (binding->lease_ms != next_length_ms(ctx, volume) ||
                               volume->relied_ms != next_relied_ms(ctx, volume));
}

static void note_write(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    ASSERT(volume->tenure != TENURE_NONE && volume->tenure != TENURE_LOST);
    if (!tenure_is_fenced(volume))
        volume->fenced_disk_sequence = ctx->view->disk_requested;
    bool is_leased = volume->claim.binding.leased || wants_lease(ctx, volume);
    tenure_set(volume, is_leased ? TENURE_LEASED : TENURE_HELD);
    volume->relied_ms = next_relied_ms(ctx, volume);
    /* The lease counts from the start of the request, and a renewal normally moves its end only
     * forward. If this node now relies on a shorter length, the end moves back, to at most that
     * length from now. That is early enough: the register still has the longer length, and the
     * write that shortens it has not begun. */
    const uint32_t held_ms = LEASE_HELD_MS(volume->relied_ms);
    volume->until_boot_ms = min_u64(max_u64(volume->until_boot_ms, volume->read_boot_ms + held_ms),
                                    ctx->view->now.boot_ms + held_ms);
}

/* Resumes a lease that the binding does not show. Pods get their deadlines before `leased` is set,
 * and the previous agent may have died between the two. The shim would then kill those pods unless
 * their deadlines move. Confirming the binding takes a write, which can be too slow for that, so
 * the first successful extension is enough to move them. */
static void resume_if_extended(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    if (volume->tenure != TENURE_UNCONFIRMED || !ctx->view->is_synced ||
        volume->until_boot_ms <= ctx->view->now.boot_ms + LEASE_STOP_MS)
        return;
    volume->fenced_disk_sequence = ctx->view->disk_requested;
    tenure_set(volume, TENURE_RESUMING);
}

/* Records which disk write makes the VolumeReplication durable. That is known only in the next
 * call, because `disk_requested` lacks the writes of the current one. */
static void note_plan(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (volume->plan.node != ctx->control->config.node)
        volume->planned_boot_ms = volume->planned_disk_sequence = 0;
    else if (volume->planned_boot_ms == 0)
        volume->planned_boot_ms = now_boot_ms;
    else if (volume->planned_disk_sequence == 0 && now_boot_ms > volume->planned_boot_ms)
        volume->planned_disk_sequence = ctx->view->disk_requested;
    if (volume->planned_boot_ms == now_boot_ms)
        tracked_schedule(ctx->control, volume, now_boot_ms + 1);
}

/* Setting `leased` normally waits for this node's recent disk writes, which an unhealthy disk may
 * never complete. If the volume has no pods, it is enough that some version of the
 * VolumeReplication is on disk. No pod can then start without a lease: a new one first waits for
 * the disk, and after a restart, that object makes this node confirm the binding. */
bool fencing_can_yield(const struct control_view *view, const struct tracked_volume *volume)
{
    return volume->claim.binding.leased ||
           ((volume->plan.fails_over || is_on_failed_disk(view, volume)) &&
            volume->planned_disk_sequence != 0 &&
            view->disk_reached >= volume->planned_disk_sequence);
}

/* Returns the value that `leased` should have. It is set only once the VolumeReplication is on
 * disk, which makes this node confirm the binding after a restart. */
static bool next_leased(const struct reconcile_context *ctx, const struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    if (binding->moving_to != 0 && !ctx->control->replication->is_stopping)
        return binding->leased;
    const bool is_stored = ctx->view->disk_reached >= volume->fenced_disk_sequence ||
                           (node_health(ctx->view, binding->node).evacuates &&
                            fencing_can_yield(ctx->view, volume) && !may_be_written(ctx, volume));
    return wants_lease(ctx, volume) &&
           (binding->leased || (volume->tenure == TENURE_LEASED && is_stored));
}

/* Returns true if the time in the register must be refreshed. After an outage of all nodes, only
 * that time shows until when the pods ran, and thus how much a replica lacks. */
static bool needs_new_time(const struct reconcile_context *ctx, const struct tracked_volume *volume)
{
    return volume->claim.binding.leased && volume->idle_id == 0 && tracked_rewrite_ms(volume) > 0 &&
           ctx->view->now.boot_ms + VOLUME_TICK_MS >
               volume->read_boot_ms + tracked_rewrite_ms(volume);
}

static bool is_yielding(const struct reconcile_context *ctx, const struct tracked_volume *volume)
{
    return volume->claim.binding.leased && ctx->view->now.boot_ms < volume->yields_until_boot_ms;
}

static void extend(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    /* Only the volume's node may keep the lease, and only once it has the data. */
    ASSERT(volume->claim.binding.node == ctx->control->config.node &&
           !volume->claim.binding.promoting);
    struct lease_extension *extension = &volume->extension;
    char name[MODEL_BINDING_REGISTER_BYTES];
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (extension->ballot.counter == 0 || extension->ticket != 0 ||
        !(tenure_is_fenced(volume) || wants_lease(ctx, volume)) ||
        now_boot_ms < extension->due_boot_ms || is_yielding(ctx, volume))
        return;
    bool has_pods = fencing_has_pods(ctx->control, volume);
    if (!has_pods && ctx->control->replication->requests_count >= BUSY_REQUESTS)
        return;
    extension->due_boot_ms =
        now_boot_ms - now_boot_ms % VOLUME_TICK_MS + (has_pods ? LEASE_EXTEND_MS : LEASE_RENEW_MS);
    extension->ticket = ++ctx->control->tickets_count;
    extension->sent_ms = tracked_relied_ms(volume);
    extension->sent_counter = extension->ballot.counter;
    ctx->control->replication->requests_count++;
    const struct control_lease_request request = {
        .ticket = extension->ticket,
        .verb = CONTROL_LEASE_EXTEND,
        .name = bytes_of_string(model_binding_register(volume->claim.key, name)),
        .duration_ms = extension->sent_ms,
        .ballot = extension->ballot};
    ctx->output->request_lease(ctx->output->context, &request);
}

static void renew(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct binding_request *last = &volume->request;
    struct model_binding binding = volume->claim.binding;
    bool is_renewed = tenure_is_confirmed(volume) && last->result == CONTROL_REGISTER_WRITTEN;
    bool is_fresh_read = !last->is_write && volume->sequence != 0;
    bool wants = wants_lease(ctx, volume);
    bool is_outdated = volume->stored_idle_id != (binding.leased ? volume->idle_id : 0) ||
                       binding.leased != next_leased(ctx, volume) ||
                       (wants && volume->tenure == TENURE_HELD) || needs_new_time(ctx, volume) ||
                       needs_new_length(ctx, volume);
    boot_ms_t due_boot_ms = last->sent_boot_ms + (is_renewed ? (is_outdated ? 0 : LEASE_RENEW_MS)
                                                  : is_fresh_read ? 0
                                                                  : RETRY_MS);
    if (last->number != 0 || (volume->tenure == TENURE_HELD && !wants && !volume->may_store_idle))
        return;
    /* A voter may have been off while an administrator reset the voters without it. When it
     * returns, it still has the old roster, and could confirm an outdated binding by its own vote.
     * A node therefore synchronizes with its peers, if it can reach any, before it first confirms a
     * binding (docs/adr/0190). */
    if (is_yielding(ctx, volume) || (volume->tenure == TENURE_UNCONFIRMED && !ctx->view->is_synced))
        return;
    if (is_renewed && !is_outdated && binding.leased && volume->extension.ballot.counter != 0)
        return; /* There is nothing to write, and extensions keep the lease. */
    if (tenure_is_confirmed(volume) && binding.leased && wants && !is_outdated &&
        ctx->control->replication->requests_count >= BUSY_REQUESTS &&
        !fencing_has_pods(ctx->control, volume))
        return;
    if (last->sent_boot_ms != 0 && ctx->view->now.boot_ms < due_boot_ms) {
        tracked_schedule(ctx->control, volume, due_boot_ms);
    } else if (volume->sequence == 0) {
        binding_request_read(ctx, volume);
    } else {
        binding.leased = next_leased(ctx, volume);
        binding.lease_ms = next_length_ms(ctx, volume);
        binding.revision += binding.leased != volume->claim.binding.leased;
        binding_request_write(ctx, volume, &binding);
    }
}

/* Lets the other leases of the group expire, so that the node that took `lost` gets all of it. */
static void yield_group(const struct reconcile_context *ctx, const struct tracked_volume *lost)
{
    for (struct tracked_volume *volume = tracked_from(ctx->control, ""); volume != NULL;
         volume = tracked_after(volume))
        if (volume->plan.node != 0 && volume->plan.group == lost->plan.group &&
            keys_share_namespace(volume->claim.key, lost->claim.key))
            volume->yields_until_boot_ms = ctx->view->now.boot_ms +
                                           LEASE_EXPIRED_MS(volume->claim.binding.lease_ms) +
                                           YIELD_MS;
}

/* An unhealthy node lets the lease expire once the pods are gone (docs/adr/0265). */
static void yield_if_unhealthy(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct place_health health = node_health(ctx->view, ctx->control->config.node);
    const bool is_idle = volume->idle_id != 0 && volume->stored_idle_id == volume->idle_id;
    if (health.evacuates && !may_be_written(ctx, volume) &&
        volume->claim.binding.lease_ms == LEASE_MS_MIN &&
        (health.fault >= NODE_DISK_STUCK || (is_idle && volume->claim.binding.moving_to == 0)))
        volume->yields_until_boot_ms =
            max_u64(volume->yields_until_boot_ms, ctx->view->now.boot_ms + LEASE_RENEW_MS);
}

/* Confirms and renews this node's hold on a volume that is bound to it. */
static void hold(const struct reconcile_context *ctx, struct tracked_volume *volume,
                 bool has_written)
{
    if (volume->tenure == TENURE_NONE || volume->tenure == TENURE_LOST)
        tenure_set(volume, TENURE_UNCONFIRMED);
    if (volume->claim.binding.leased)
        tenure_set(volume, tenure_is_confirmed(volume) ? TENURE_LEASED : TENURE_RESUMING);
    if (has_written)
        note_write(ctx, volume);
    resume_if_extended(ctx, volume);
    update_idle_period(ctx, volume);
    if (volume->claim_state == CLAIM_DELETED)
        return;
    yield_if_unhealthy(ctx, volume);
    extend(ctx, volume);
    renew(ctx, volume);
}

/* Ends this node's hold on a volume that is now bound elsewhere, so that its pods stop at once. */
static void lose(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    ASSERT(volume->claim.binding.node != ctx->control->config.node ||
           volume->claim.binding.promoting);
    const struct model_binding *binding = &volume->claim.binding;
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    bool has_failed_over = binding->moved_from == 0 && binding->epoch > binding->adopted_epoch;
    if (has_failed_over && binding->node != ctx->control->config.node)
        yield_group(ctx, volume);
    tenure_set(volume, TENURE_LOST);
    volume->idle_id = volume->relied_ms = 0;
    if (volume->until_boot_ms == 0 || volume->until_boot_ms > now_boot_ms)
        volume->until_boot_ms = now_boot_ms;
}

void fencing_reconcile(const struct reconcile_context *ctx, struct tracked_volume *volume,
                       bool has_written)
{
    const struct model_binding *binding = &volume->claim.binding;
    note_plan(ctx, volume);
    if (binding->node == ctx->control->config.node && !binding->promoting) {
        hold(ctx, volume, has_written);
    } else {
        if (volume->tenure != TENURE_NONE && volume->tenure != TENURE_LOST)
            lose(ctx, volume);
        volume->yields_until_boot_ms = 0;
        volume->extension.ballot.counter = 0;
    }
    if (volume->tenure != TENURE_NONE)
        fence_pods(ctx, volume, has_written);
}
