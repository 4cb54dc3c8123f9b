/* Decides when this node's replica of a volume is refreshed or removed, and publishes its state.
 * The driver does the work, as tasks (effect/replica_task.h). */
#include <stdio.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/backoff.h"
#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "base/utf8.h"
#include "model/object/key_namespace.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/replication/replication.h"
#include "store/deleted_version.h"

/* How many refreshes run at a time. Further ones wait in line, unless another volume of their group
 * has already begun. */
#define REFRESHES_MAX 8
/* This many more refreshes may run, but only for namespaces that have no other running or ahead in
 * line. A refresh waits for hooks and can be of any size, so one namespace could otherwise block
 * all others (docs/adr/0195). */
#define RESERVED_REFRESHES_MAX 16
/* A failed task is retried with exponential backoff, and at least once per interval. */
#define RETRY_MS     1000
#define RETRY_MS_MAX 512000
/* A replica that the VolumeReplication no longer lists is kept this long, in case it is listed
 * again. */
#define SURPLUS_MS 30000
/* A replica whose PVC or replication plan stays unknown for this long becomes an orphaned volume. A
 * node whose disk was too full for a replica also keeps reporting that for this long, so that it is
 * not chosen again. */
#define FORGET_MS 600000
/* After a failover, the old node tries to turn its former volume into a replica. After this many
 * failures, that volume stays orphaned, and a new replica is copied. */
#define DEMOTIONS_MAX 5

/* ---- Tasks */

bool replica_source_is_current(const struct tracked_volume *volume)
{
    return model_replica_source_is_current(volume->replica.source, volume->replica.epoch,
                                           &volume->claim.binding);
}

/* Returns true if the stored VolumeBinding names another node than the register does, which can
 * happen if this node cannot store its next version. A refresh takes its source from that object,
 * and would copy from the wrong node. */
static bool is_source_outdated(const struct store *store, const struct group_volume *claim)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_binding published;
    const struct store_object *object = model_binding_key(claim->key, claim->binding.claim_uid, key)
                                            ? store_object(store, key)
                                            : NULL;
    return MODEL_BINDING_OF(object, &published) && published.node != claim->binding.node;
}

/* Returns the current idle period of the volume's node, in which no pod uses the volume, or 0. The
 * VolumeReplication that names it counts only if that node wrote it, and not an earlier owner. */
static uint32_t source_idle_id(const struct tracked_volume *volume)
{
    return volume->plan.node == volume->claim.binding.node ? volume->plan.idle_id : 0;
}

/* Returns true if the volume's last pod has stopped, and the replica may lack its last writes. */
static bool lacks_last_writes(const struct tracked_volume *volume)
{
    return source_idle_id(volume) != 0 && source_idle_id(volume) != volume->replica.idle_id;
}

static bool is_backing_off(const struct reconcile_context *ctx, const struct tracked_volume *volume)
{
    const struct local_replica *replica = &volume->replica;
    uint64_t pause_ms = backoff_ms(max_u64(replica->failures_count, 1), RETRY_MS, RETRY_MS_MAX);
    if (volume->plan.node != 0 && pause_ms > volume->plan.interval_ms)
        pause_ms = volume->plan.interval_ms;
    /* Retry a failed refresh at once if the volume's last pod has stopped since. The cause, such as
     * a hook or a busy file, may have ended with that pod. */
    if (replica->task.verb == REPLICA_REFRESH && lacks_last_writes(volume) &&
        replica->refresh_idle_id != volume->plan.idle_id)
        return false;
    return replica->failures_count > 0 &&
           ctx->view->now.boot_ms < replica->ended_boot_ms + pause_ms;
}

void replica_start_task(const struct reconcile_context *ctx, struct tracked_volume *volume,
                        enum replica_verb verb)
{
    struct replication *replication = ctx->control->replication;
    struct local_replica *replica = &volume->replica;
    bool is_same = replica->task.verb == verb && replica->task.epoch == volume->claim.binding.epoch;
    if (replica->task.number != 0 ? is_same || replica->task.verb != REPLICA_REFRESH
                                  : is_same && is_backing_off(ctx, volume))
        return;
    if (verb == REPLICA_REFRESH && is_source_outdated(ctx->view->store, &volume->claim))
        return;
    /* The source may send an existing capture of the volume up to this age, such as one taken for
     * another replica or another volume of the group. If the last writes are needed, it must take a
     * new one. */
    uint64_t age_ms_max = lacks_last_writes(volume) ? 0 : volume->plan.interval_ms / 4;
    replica->refresh_idle_id = source_idle_id(volume);
    replica->refresh_source = (struct model_replica_source){
        .node = volume->claim.binding.node, .revision = volume->claim.binding.revision};
    replica->task = (struct replica_task){.verb = verb,
                                          .number = ++replication->tasks_count,
                                          .claim_key = volume->claim.key,
                                          .volume = volume->claim.binding.volume,
                                          .epoch = volume->claim.binding.epoch,
                                          .age_ms_max = age_ms_max,
                                          .interval_ms = volume->plan.interval_ms};
    memcpy(replica->task.claim_uid, volume->claim.binding.claim_uid, 16);
    replica->started_boot_ms = ctx->view->now.boot_ms;
    replica->is_verified = false;
    effects_replica_task(ctx->output->effects, &replica->task);
}

uint64_t replica_start_copy(const struct reconcile_context *ctx, const struct group_volume *claim,
                            enum replica_verb verb, uint64_t ticket)
{
    struct tracked_volume *volume =
        tracked_ensure(ctx->control, claim->key, claim->binding.claim_uid);
    struct local_replica *replica = &volume->replica;
    if (replica->task.number != 0 || volume->failover != FAILOVER_NONE)
        return 0;
    replica->task = (struct replica_task){.verb = verb,
                                          .number = ++ctx->control->replication->tasks_count,
                                          .claim_key = volume->claim.key,
                                          .volume = volume->claim.binding.volume,
                                          .revision = claim->binding.revision,
                                          .ticket = ticket};
    memcpy(replica->task.claim_uid, claim->binding.claim_uid, 16);
    memcpy(volume->claim.binding.volume, claim->binding.volume, sizeof(claim->binding.volume));
    replica->is_verified = false;
    effects_replica_task(ctx->output->effects, &replica->task);
    return replica->task.number;
}

static bool is_copy(const struct replica_task *task)
{
    return task->verb == REPLICA_PRECOPY || task->verb == REPLICA_LAST_COPY;
}

void replica_cancel_copy(const struct reconcile_context *ctx, const struct group_volume *claim)
{
    const struct tracked_volume *volume =
        tracked_find(ctx->control, claim->key, claim->binding.claim_uid);
    ASSERT(volume != NULL && volume->replica.task.number != 0 && is_copy(&volume->replica.task));
    struct replica_task task = volume->replica.task;
    task.verb = REPLICA_CANCEL;
    effects_replica_task(ctx->output->effects, &task);
}

static void end_task(struct local_replica *replica, const struct error *error)
{
    replica->task.number = 0;
    /* This was a copy for a move. Its errors go to the client, and say nothing about the
     * replica. */
    if (is_copy(&replica->task))
        return;
    /* The current time is not known here. The next reconciliation fills it in. */
    replica->ended_boot_ms = 0;
    replica->failures_count = error != NULL ? replica->failures_count + 1 : 0;
    replica->is_verified = error == NULL && replica->task.verb == REPLICA_VERIFY;
    if (error == NULL && replica->task.verb == REPLICA_REFRESH) {
        replica->knows_age = true;
        replica->outage_boot_ms = 0;
        replica->captured_boot_ms =
            (int64_t)replica->started_boot_ms - (int64_t)replica->task.age_ms_max;
        replica->idle_id = replica->refresh_idle_id;
        replica->source = replica->refresh_source;
    }
    if (error == NULL && replica->task.verb == REPLICA_PROMOTE)
        replica->promoted_epoch = replica->task.epoch;
    if (replica->task.verb == REPLICA_DEMOTE &&
        (error == NULL || replica->failures_count >= DEMOTIONS_MAX)) {
        replica->demoted_epoch = replica->task.revision;
        replica->unlisted_boot_ms = 0;
    }
    if (error == NULL && replica->task.verb == REPLICA_DROP && replica->is_full)
        return;
    TEXT_FORMAT(replica->error, "%.*s", (int)sizeof(replica->error) - 1,
                error != NULL ? error->message : "");
    utf8_repair(replica->error);
    replica->is_full = error != NULL && error->code == ERROR_NO_SPACE;
}

void replica_take_report(struct control *control, const struct replica_report *report)
{
    struct tracked_volume *volume = tracked_ensure(control, report->claim_key, report->claim_uid);
    struct local_replica *replica = &volume->replica;
    struct model_binding *binding = &volume->claim.binding;
    if (report->number != replica->task.number)
        return;
    if (binding->node == 0)
        TEXT_COPY(binding->volume, report->volume);
    replica->exists = report->exists;
    replica->is_damaged = report->exists && report->is_damaged;
    replica->metadata_digest = report->metadata_digest;
    replica->epoch = report->exists ? report->epoch : 0;
    replica->instant_wall_ms = report->exists ? report->instant_wall_ms : 0;
    if (report->number != 0)
        end_task(replica, report->error);
    replica->data_digest = replica->is_verified ? report->data_digest : 0;
    if (!replica->exists) {
        replica->knows_age = false;
        replica->idle_id = 0;
        replica->source = (struct model_replica_source){.node = 0};
    }
}

void replica_take_orphans(struct control *control, const struct replica_orphan *orphans,
                          size_t count)
{
    for (struct tracked_volume *volume = tracked_from(control, ""); volume != NULL;
         volume = tracked_after(volume))
        volume->replica.orphan_revision = 0;
    for (size_t i = 0; i < count; i++)
        tracked_ensure(control, orphans[i].claim_key, orphans[i].claim_uid)
            ->replica.orphan_revision = orphans[i].revision;
}

/* ---- The former volume of this node (docs/adr/0267) */

struct model_failover replica_find_failover(const struct store *store, const char *claim_key,
                                            const uint8_t claim_uid[static 16], uint64_t node)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_failover last = {.epoch = 0};
    struct model_replica replica;
    if (model_replica_key(claim_key, claim_uid, 0, prefix))
        STORE_OBJECTS_FOREACH (object, store, prefix)
            if (MODEL_REPLICA_OF(object, &replica) && node != 0 &&
                replica.failover.promoted.source == node && replica.failover.epoch > last.epoch)
                last = replica.failover;
    return last;
}

/* After a failover away from this node, tries to turn its former volume into a replica, which saves
 * a full copy. Returns true while that may still happen, so that no other replica is created. */
static bool demote_former_volume(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    struct local_replica *replica = &volume->replica;
    const uint64_t self = ctx->control->config.node;
    if (replica->exists || replica->task.number != 0 || volume->claim_state != CLAIM_BOUND ||
        binding->node == self || binding->epoch <= replica->demoted_epoch)
        return false;
    const struct model_failover failover =
        replica_find_failover(ctx->view->store, volume->claim.key, binding->claim_uid, self);
    if (failover.epoch <= replica->demoted_epoch || failover.epoch > binding->epoch)
        return !ctx->view->is_synced;
    if (binding->promoting || is_backing_off(ctx, volume))
        return true;
    replica->task = (struct replica_task){.verb = REPLICA_DEMOTE,
                                          .number = ++ctx->control->replication->tasks_count,
                                          .claim_key = volume->claim.key,
                                          .volume = binding->volume,
                                          .epoch = failover.promoted.epoch,
                                          .revision = failover.epoch,
                                          .data_digest = failover.promoted.digest,
                                          .metadata_digest = failover.promoted.metadata_digest,
                                          .instant_wall_ms = failover.promoted.instant_wall_ms};
    memcpy(replica->task.claim_uid, binding->claim_uid, 16);
    replica->started_boot_ms = ctx->view->now.boot_ms;
    effects_replica_task(ctx->output->effects, &replica->task);
    return true;
}

/* ---- Refreshing */

static bool refresh_is_due(const struct reconcile_context *ctx, const struct tracked_volume *volume)
{
    const struct local_replica *replica = &volume->replica;
    const struct instant now = ctx->view->now;
    uint64_t interval_ms = volume->plan.interval_ms;
    /* Start early enough to finish before the replica is older than the interval. */
    uint64_t lead_ms = 2 * replica->refresh_ms + 2 * VOLUME_TICK_MS;
    uint64_t period_ms = lead_ms < interval_ms / 2 ? interval_ms - lead_ms : interval_ms / 2;
    if (!replica->exists || replica->is_damaged || replica->failures_count > 0 ||
        replica->epoch != volume->claim.binding.epoch || lacks_last_writes(volume) ||
        (replica->knows_age && !replica_source_is_current(volume)) ||
        (replica->outage_boot_ms != 0 && replica->outage_boot_ms < now.boot_ms))
        return true;
    /* The replica's timestamp comes from the clock of the volume's node, which may be ahead or
     * behind. The time since this node's last refresh therefore decides, and the timestamp can only
     * bring the next one forward. */
    uint64_t since_ms =
        replica->started_boot_ms != 0 ? now.boot_ms - replica->started_boot_ms : UINT64_MAX;
    return since_ms >= period_ms ||
           (since_ms >= interval_ms / 4 && now.wall_ms >= replica->instant_wall_ms + period_ms);
}

static bool is_refreshing(const struct local_replica *replica)
{
    return replica->task.number != 0 && replica->task.verb == REPLICA_REFRESH;
}

/* Returns true if the two volumes belong to one group. A group is identified by a hash of a PVC's
 * UID, which another namespace can make collide, so the namespaces are compared too. */
static bool is_in_group_of(const struct tracked_volume *volume, const struct tracked_volume *other)
{
    return volume->plan.group == other->plan.group &&
           model_keys_share_namespace(volume->claim.key, other->claim.key);
}

/* Returns true if another volume of the group is still trying to catch up with this one. A failover
 * would otherwise combine data from times that are far apart. */
static bool is_ahead(const struct control *control, const struct tracked_volume *own)
{
    for (struct tracked_volume *volume = tracked_from(control, ""); volume != NULL;
         volume = tracked_after(volume)) {
        const struct local_replica *other = &volume->replica;
        if (is_in_group_of(volume, own) && volume->plan.node == own->plan.node && other->exists &&
            other->unlisted_boot_ms == 0 && other->instant_wall_ms < own->replica.instant_wall_ms &&
            (is_refreshing(other) || other->failures_count > 0))
            return true;
    }
    return false;
}

/* Returns true if a refresh may start, given those that are running or have been waiting since
 * before `queued_boot_ms`. */
static bool take_place(const struct control *control, struct tracked_volume *own,
                       boot_ms_t queued_boot_ms)
{
    size_t ahead_count = 0, reserved_count = 0;
    bool is_first_of_namespace = true;
    for (struct tracked_volume *volume = tracked_from(control, ""); volume != NULL;
         volume = tracked_after(volume)) {
        const struct local_replica *other = &volume->replica;
        if (!is_refreshing(other) &&
            (other->queued_boot_ms == 0 || other->queued_boot_ms >= queued_boot_ms))
            continue;
        ahead_count++;
        reserved_count += other->has_reserved_place;
        if (model_keys_share_namespace(own->claim.key, volume->claim.key))
            is_first_of_namespace = false;
    }
    own->replica.has_reserved_place = ahead_count >= REFRESHES_MAX && is_first_of_namespace &&
                                      reserved_count < RESERVED_REFRESHES_MAX;
    return ahead_count < REFRESHES_MAX || own->replica.has_reserved_place;
}

/* Has the rest of the group refreshed at the same time, so that one capture serves all of it. */
static void wake_group(struct control *control, const struct tracked_volume *first)
{
    for (struct tracked_volume *volume = tracked_from(control, ""); volume != NULL;
         volume = tracked_after(volume))
        if (volume != first && is_in_group_of(volume, first) && volume->replica.task.number == 0) {
            volume->replica.refresh_is_due = true;
            tracked_schedule(control, volume, 0);
        }
}

static void refresh(const struct reconcile_context *ctx, struct tracked_volume *volume,
                    boot_ms_t queued_boot_ms)
{
    const struct model_binding *binding = &volume->claim.binding;
    struct local_replica *replica = &volume->replica;
    bool follows = replica->refresh_is_due;
    replica->refresh_is_due = false;
    if (binding->promoting || binding->moving_to == ctx->control->config.node ||
        member_of(ctx->view, binding->node) == NULL)
        return;
    if (replica->task.number != 0) { /* Replace a transfer from the previous epoch's node. */
        replica_start_task(ctx, volume, REPLICA_REFRESH);
        return;
    }
    replica->has_reserved_place = false;
    if (!follows && (!refresh_is_due(ctx, volume) || is_ahead(ctx->control, volume)))
        return;
    if (!follows && !take_place(ctx->control, volume, queued_boot_ms)) {
        replica->queued_boot_ms = queued_boot_ms;
        return;
    }
    replica_start_task(ctx, volume, REPLICA_REFRESH);
    if (!follows && replica->task.number != 0 && replica->failures_count == 0)
        wake_group(ctx->control, volume);
}

/* ---- Removing */

/* Returns true if the volume's node no longer lists this one, and the copies that it lists instead
 * are complete. */
static bool is_surplus(const struct reconcile_context *ctx, const struct tracked_volume *volume)
{
    const struct model_binding *binding = &volume->claim.binding;
    const struct model_replication *plan = &volume->plan;
    if (plan->node != binding->node || plan->epoch != binding->epoch || binding->promoting ||
        binding->moving_to != 0 || member_of(ctx->view, binding->node) == NULL ||
        plan->nodes_count < plan->replicas)
        return false;
    for (size_t i = 0; i < plan->replicas; i++)
        if (!replica_is_complete(ctx->view, &volume->claim, plan->nodes[i]))
            return false;
    return true;
}

static void drop_if_surplus(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (now_boot_ms < volume->replica.unlisted_boot_ms + SURPLUS_MS || !is_surplus(ctx, volume))
        return;
    /* If the PVC has adopted other data since this replica was made, the other replicas are copies
     * of that data. This one may be the last copy of the earlier data, so it is orphaned instead of
     * deleted. */
    bool is_replaced = volume->replica.epoch < volume->claim.binding.adopted_epoch;
    /* Remove the replica only right after reading the register. The VolumeBinding may be late, and
     * only the register shows for certain that the volume has not failed over. */
    if (volume->sequence != 0 && now_boot_ms <= volume->read_boot_ms + VOLUME_TICK_MS)
        replica_start_task(ctx, volume, is_replaced ? REPLICA_ORPHAN : REPLICA_DROP);
    else if (now_boot_ms >= volume->request.sent_boot_ms + VOLUME_TICK_MS)
        binding_request_read(ctx, volume);
}

/* Records the reclaim policy, which must be known before the PersistentVolume is deleted. Returns
 * false if there is no PersistentVolume. */
static bool note_policy(const struct store *store, struct tracked_volume *volume,
                        char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    ret_key[0] = '\0';
    const struct store_object *pv =
        model_key_set(&key, MODEL_KIND_PERSISTENTVOLUME, "", volume->claim.binding.volume)
            ? store_object(store, model_key_format(&key, ret_key))
            : NULL;
    if (pv != NULL && pv->version.hlc != volume->replica.policy_hlc) {
        volume->replica.policy_hlc = pv->version.hlc;
        volume->replica.policy_deletes = model_pv_deletes_data(KUBE_OF(persistent_volume, pv));
    }
    return pv != NULL;
}

/* Deletes or orphans the replica of a deleted PVC. As for the volume itself (docs/adr/0061), the
 * data is deleted only once the PersistentVolume is gone, and only if this node saw its last
 * version with the policy Delete. A version that it missed could have said Retain. */
static void reclaim(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct local_replica *replica = &volume->replica;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    bool has_pv = note_policy(ctx->view->store, volume, key);
    if (has_pv && replica->policy_deletes)
        return;
    bool deletes = !has_pv && replica->policy_deletes &&
                   store_deleted_version(ctx->view->store, key) == replica->policy_hlc;
    replica_start_task(ctx, volume, deletes ? REPLICA_RECLAIM : REPLICA_ORPHAN);
}

static void retire(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct store *store = ctx->view->store;
    bool is_hidden = store_quarantined_object(store, volume->claim.key) != NULL;
    bool is_forgotten =
        !is_hidden && ctx->view->now.boot_ms >= volume->replica.unlisted_boot_ms + FORGET_MS;
    if (volume->claim_state == CLAIM_DELETED)
        reclaim(ctx, volume);
    else if (volume->claim_state == CLAIM_BOUND && volume->plan.node != 0 &&
             !tenure_is_confirmed(volume))
        drop_if_surplus(ctx, volume);
    else if (is_forgotten ||
             tenure_is_confirmed(volume)) /* The volume was moved or adopted here. */
        replica_start_task(ctx, volume, REPLICA_ORPHAN);
}

/* ---- Publishing */

static void publish(const struct reconcile_context *ctx, const struct tracked_volume *volume,
                    bool is_listed)
{
    const struct local_replica *replica = &volume->replica;
    struct model_replica shown = {.node = ctx->control->config.node, .is_full = replica->is_full};
    const struct control_member *self = member_of(ctx->view, shown.node);
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    (void)model_replica_key(volume->claim.key, volume->claim.binding.claim_uid, shown.node, key);
    bool was_full = replica->is_full && ctx->view->now.boot_ms < replica->ended_boot_ms + FORGET_MS;
    /* Publish the last failover only while the volume is replicated or the failover is recent.
     * Otherwise it would keep this object in existence, and with it the volume tracked. */
    if (volume->plan.replicas > 0 ||
        model_failover_is_recent(&replica->failover, ctx->view->now.wall_ms))
        shown.failover = replica->failover;
    if (!replica->exists && !is_listed && !was_full && !volume->claim.binding.promoting &&
        replica->orphan_revision == 0 && shown.failover.epoch == 0) {
        if (store_object(ctx->view->store, key) != NULL)
            (void)ctx->output->write_object(ctx->output->context,
                                            &(struct control_write){.key = key});
        return;
    }
    if (self == NULL)
        return;
    TEXT_FORMAT(shown.node_name, "%.*s", BYTES_ARGS(self->record->name));
    ARRAY_COPY(shown.error, replica->error);
    ARRAY_COPY(shown.withheld, volume->withheld);
    shown.orphan_revision = replica->orphan_revision;
    shown.is_full = is_listed ? replica->is_full : was_full;
    /* Withdraw a replica as soon as its removal begins. */
    if (!replica->is_damaged && (replica->task.number == 0 || replica->task.verb < REPLICA_DROP)) {
        shown.instant_wall_ms = replica->instant_wall_ms;
        shown.epoch = replica->epoch;
        shown.idle_id = replica->idle_id;
        shown.source = replica->source;
    }
    tracked_publish(ctx, &volume->claim, key, model_replica_encode(&shown));
}

void replica_recall(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    struct local_replica *replica = &volume->replica;
    struct model_replica shown;
    if (replica->started_boot_ms != 0 ||
        !group_replica(ctx->view->store, &volume->claim, ctx->control->config.node, &shown))
        return;
    if (replica->failover.epoch == 0)
        replica->failover = shown.failover;
    if (replica->exists && shown.instant_wall_ms == replica->instant_wall_ms &&
        shown.epoch == replica->epoch) {
        replica->idle_id = shown.idle_id;
        replica->source = shown.source;
    }
}

void replica_reconcile(const struct reconcile_context *ctx, struct tracked_volume *volume,
                       bool may_refresh)
{
    struct local_replica *replica = &volume->replica;
    uint64_t self = ctx->control->config.node;
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    bool is_listed = volume->claim_state == CLAIM_BOUND && volume->claim.binding.node != self &&
                     model_replication_lists(&volume->plan, self);
    if (replica->task.number == 0 && replica->ended_boot_ms == 0 && replica->started_boot_ms != 0) {
        replica->ended_boot_ms = now_boot_ms;
        if (replica->task.verb == REPLICA_REFRESH && replica->failures_count == 0)
            replica->refresh_ms = now_boot_ms - replica->started_boot_ms;
    }
    if (is_listed || !may_refresh)
        replica->unlisted_boot_ms = 0;
    else if (replica->unlisted_boot_ms == 0)
        replica->unlisted_boot_ms = now_boot_ms;
    (void)note_policy(ctx->view->store, volume, key);
    boot_ms_t queued_boot_ms = replica->queued_boot_ms != 0 ? replica->queued_boot_ms : now_boot_ms;
    /* The refresh loses its place in line, unless `refresh` finds that it is still waiting. */
    replica->queued_boot_ms = 0;
    if (may_refresh && !demote_former_volume(ctx, volume) && is_listed)
        refresh(ctx, volume, queued_boot_ms);
    else if (may_refresh && replica->exists && ctx->view->may_heal)
        retire(ctx, volume);
    if (volume->claim_state == CLAIM_BOUND)
        publish(ctx, volume, is_listed);
}
