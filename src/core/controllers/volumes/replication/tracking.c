/* Keeps the set of replicated volumes that concern this node, and reconciles each in turn. */
#include "base/array.h"
#include "base/assert.h"
#include "model/object/owner.h"
#include "src/core/controllers/jobs/move_volume_to_job.h"
#include "src/core/controllers/volumes/binding.h"
#include "src/core/controllers/volumes/binding_changes.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* The cost of reading a volume's objects; see RUN_BYTES_MAX. */
#define VOLUME_BYTES 4096

/* ---- Which volumes concern this node */

static bool concerns(const struct store *store, const struct store_object *pvc, uint64_t self)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_replication plan;
    struct model_volume_policy policy;
    struct model_binding binding;
    group_read_plan(store, pvc->key, pvc->uid, &plan);
    if (model_replication_lists(&plan, self) ||
        replica_find_failover(store, pvc->key, pvc->uid, self).epoch != 0 ||
        (model_replica_key(pvc->key, pvc->uid, self, key) && store_object(store, key) != NULL))
        return true;
    const struct store_object *object =
        model_binding_key(pvc->key, pvc->uid, key) ? store_object(store, key) : NULL;
    if (!MODEL_BINDING_OF(object, &binding) || binding.node != self || binding.anywhere)
        return false;
    group_read_policy(store, pvc, &policy);
    return plan.node != 0 || binding.leased || binding.promoting || policy.replicas > 0;
}

static void note_pvc(struct control *control, const struct store *store,
                     const struct store_object *pvc)
{
    if (tracked_find(control, pvc->key, pvc->uid) != NULL ||
        concerns(store, pvc, control->config.node))
        (void)tracked_ensure(control, pvc->key, pvc->uid);
}

struct rollback {
    uint64_t self;
    struct model_binding current;
    bool is_found;
};

static bool binding_names(const struct model_binding *binding, uint64_t node)
{
    return binding->node == node || binding->moving_to == node || binding->moved_from == node;
}

static bool find_later_revision(void *context, const struct store_object *version)
{
    struct rollback *rollback = context;
    struct model_binding earlier;
    rollback->is_found = MODEL_BINDING_OF(version, &earlier) &&
                         earlier.revision > rollback->current.revision &&
                         (binding_names(&rollback->current, rollback->self) ||
                          binding_names(&earlier, rollback->self));
    return !rollback->is_found;
}

/* Returns true if a VolumeBinding has replaced a higher revision, and either names this node. Its
 * writer has then stalled between the register and the store, and may have undone a move. */
static bool is_rolled_back(const struct store *store, const struct store_object *binding,
                           uint64_t self)
{
    struct rollback rollback = {.self = self};
    if (MODEL_BINDING_OF(binding, &rollback.current))
        store_each_version(store, binding->key, find_later_revision, &rollback);
    return rollback.is_found;
}

void replication_object_written(struct control *control, const struct store *store,
                                const struct store_object *object)
{
    const struct model_kind_info *kind = model_key_kind(object->key);
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (kind == &model_kind_storageclass &&
        model_pairs_get(&KUBE_OF(storage_class, object)->parameters, MODEL_VOLUME_REPLICAS) != NULL)
        STORE_OBJECTS_FOREACH (pvc, store,
                               MODEL_KEY_PREFIX(&model_kind_persistentvolumeclaim, NULL))
            note_pvc(control, store, pvc);
    if (kind == &model_kind_volumebinding && control->replication->changes_count > 0)
        control->replication->changes_due_boot_ms = 0; /* A copy may have become pointless. */
    if (kind == &model_kind_volumebinding &&
        KUBE_OF(volume_binding, object)->spec->moving_to[0] != '\0')
        control->replication->expiry.due_boot_ms = 0;
    const bool is_doubted =
        kind == &model_kind_volumebinding && is_rolled_back(store, object, control->config.node);
    if (kind == &model_kind_volumebinding || kind == &model_kind_volumereplication ||
        kind == &model_kind_volumereplica)
        object =
            model_owners_of(object->body, owners) > 0 ? store_object(store, owners[0].key) : NULL;
    if (object == NULL || model_key_kind(object->key) != &model_kind_persistentvolumeclaim)
        return;
    if (is_doubted)
        tracked_ensure(control, object->key, object->uid)->is_doubted = true;
    note_pvc(control, store, object);
}

void control_volume_event(struct control *control, const struct control_view *view,
                          const struct volume_event *event)
{
    switch (event->kind) {
    case VOLUME_REPLICA_REPORTED:
        replica_take_report(control, event->replica);
        binding_changes_take_report(control, event->replica);
        return;
    case VOLUME_REPLICAS_LOADED:
        control->replication->is_loaded = true;
        return;
    case VOLUME_ORPHANS_LISTED:
        replica_take_orphans(control, event->orphans, event->orphans_count);
        return;
    case VOLUME_REPLACED:
        fencing_note_replaced(control, event->claim_key);
        return;
    case VOLUME_FAILOVER_REQUESTED:
        failover_take_request(control, view, event);
        return;
    case VOLUME_AGENT_STOPPING:
        handover_begin(control);
        return;
    case VOLUME_MOVE_RENEWED:
        control->replication->expiry.renewed_boot_ms = view->now.boot_ms;
        return;
    case VOLUME_MOUNTS_LISTED:
        attachments_take_mounts(control, view, event);
        return;
    case VOLUME_REQUEST_ABANDONED:
        binding_changes_abandon(control, event->ticket);
        return;
    }
    UNREACHABLE();
}

/* ---- Reconciling */

/* Reads the volume's objects, and brings the VolumeBinding up to date with the register. */
static void sync_with_store(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    const struct store *store = ctx->view->store;
    struct model_binding *binding = &volume->claim.binding, published;
    const struct store_object *pvc = store_object(store, volume->claim.key);
    if (volume->tracked_boot_ms == 0 || ctx->view->may_lose)
        volume->replica.outage_boot_ms = ctx->view->now.boot_ms;
    if (volume->tracked_boot_ms == 0)
        volume->tracked_boot_ms = ctx->view->now.boot_ms;
    group_read_plan(store, volume->claim.key, binding->claim_uid, &volume->plan);
    if (pvc == NULL || !ARRAY_EQUAL(pvc->uid, binding->claim_uid) ||
        !volumes_binding(ctx->view, pvc, &published) ||
        !ARRAY_EQUAL(pvc->uid, published.claim_uid)) {
        bool is_deleted = store_is_deleted(store, volume->claim.key, binding->claim_uid);
        volume->claim_state = is_deleted ? CLAIM_DELETED : CLAIM_UNKNOWN;
        return;
    }
    volume->claim_state = CLAIM_BOUND;
    if (binding->node == 0 || !model_binding_is_current(binding, &published)) {
        *binding = published;
        volume->sequence = 0;
    } else if (binding->revision > published.revision) {
        /* This is how other nodes learn of a failover. A VolumeBinding `affects_placement`, so the
         * write schedules the workloads that wait (reconcile/object_dispatch.c). */
        volumes_publish_binding(ctx, pvc, binding);
    }
}

static bool is_needed(const struct reconcile_context *ctx, const struct tracked_volume *volume)
{
    const struct store *store = ctx->view->store;
    uint64_t self = ctx->control->config.node;
    if (volume->replica.exists || volume->replica.task.number != 0 || volume->request.number != 0 ||
        volume->extension.ticket != 0 || volume->replica.orphan_revision != 0)
        return true;
    /* Pods must stay fenced even if the volume's objects are quarantined. After a deletion, they
     * belong to a new PVC of the same name. */
    if (tenure_is_fenced(volume) && volume->claim_state != CLAIM_DELETED &&
        fencing_has_pods(ctx->control, volume))
        return true;
    return volume->claim_state == CLAIM_BOUND &&
           (volume->is_doubted || concerns(store, store_object(store, volume->claim.key), self));
}

static void reconcile(const struct reconcile_context *ctx, struct tracked_volume *volume)
{
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    ctx->control->run_bytes += VOLUME_BYTES;
    /* Align the ticks of all volumes, so that they share a wakeup. */
    volume->due_boot_ms = now_boot_ms - now_boot_ms % VOLUME_TICK_MS + VOLUME_TICK_MS;
    bool has_written = binding_request_finish(ctx, volume);
    sync_with_store(ctx, volume);
    fencing_reconcile(ctx, volume, has_written);
    if (volume->is_doubted && volume->claim_state == CLAIM_BOUND &&
        now_boot_ms >= volume->request.sent_boot_ms + VOLUME_TICK_MS)
        binding_request_read(ctx, volume);
    replica_nodes_reconcile(ctx, volume);
    if (!ctx->control->replication->is_loaded)
        return;
    replica_recall(ctx, volume);
    /* No event starts a failover. Each tick checks whether one is due. */
    const bool is_failing_over = failover_reconcile(ctx, volume);
    replica_reconcile(ctx, volume, !is_failing_over);
}

void replication_run(const struct reconcile_context *ctx)
{
    struct control *control = ctx->control;
    struct replication *replication = control->replication;
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    job_volumes_run(ctx);
    move_expiry_run(ctx);
    register_restore_run(ctx);
    if (replication->due_boot_ms > now_boot_ms)
        return;
    replication->due_boot_ms = BOOT_MS_NEVER;
    for (struct tracked_volume *volume = tracked_from(control, ""), *next; volume != NULL;
         volume = next) {
        /* Leave half of the budget to the workloads. */
        bool is_due = volume->due_boot_ms <= now_boot_ms && control->run_bytes <= RUN_BYTES_MAX / 2;
        if (is_due) {
            store_enter(ctx->view->store, volume->claim.key);
            reconcile(ctx, volume);
            tracked_validate(volume, control->config.node, now_boot_ms);
            store_leave(ctx->view->store);
        }
        next = tracked_after(volume);
        if (is_due && !is_needed(ctx, volume))
            tracked_remove(replication, volume);
        else
            tracked_schedule(control, volume, volume->due_boot_ms);
    }
    if (replication->due_boot_ms <= now_boot_ms)
        replication->due_boot_ms = now_boot_ms + 1;
}
