/* Decides which objects a change concerns, and which controllers they have. */
#include "src/core/controllers/reconcile/object_dispatch.h"
#include "src/core/controllers/queue/missing_configs.h"
#include "src/core/controllers/quotas/quota_meter.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "model/object/status_register.h"
#include "model/object/volume.h"
#include "src/core/controllers/autoscaling/autoscaler.h"
#include "src/core/controllers/deletion/custom_objects.h"
#include "src/core/controllers/deletion/namespaces.h"
#include "src/core/controllers/deletion/status_collector.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/work_queue.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/pv_matching.h"
#include "src/core/controllers/volumes/replication/replication.h"
#include "src/core/controllers/workloads/workload.h"

/* ConfigMaps and Secrets that change within this time cause a single restart. */
#define RELOAD_DELAY_MS 200

static const struct object_controller *const controllers[] = {&object_controller_garbage,
                                                              &object_controller_adoption,
                                                              &object_controller_revisions,
                                                              &object_controller_autoscaler,
                                                              &object_controller_job,
                                                              &object_controller_cronjob,
                                                              &object_controller_volumes,
                                                              &object_controller_claim_templates,
                                                              &object_controller_rollout,
                                                              &object_controller_canary,
                                                              &object_controller_duplicates,
                                                              &object_controller_reloader,
                                                              &object_controller_namespaces,
                                                              &object_controller_custom_objects,
                                                              &object_controller_pvc_protection,
                                                              &object_controller_reservations,
                                                              &object_controller_external_volumes,
                                                              &object_controller_attachments,
                                                              &object_controller_pinned_volumes};

#define CONTROLLERS_COUNT ARRAY_LENGTH(controllers)

struct marking {
    struct control *control;
    const struct store *store;
    struct instant now;
    bool here;
};

bool objects_concerns(const struct object_controller *controller, const struct object_view *view)
{
    return controller->kind != NULL ? model_key_kind(view->object->key) == controller->kind
                                    : controller->concerns(view);
}

static void mark(const struct marking *marking, const struct store_object *object)
{
    const struct object_view view = {
        .object = object, .store = marking->store, .now = marking->now};
    if (status_is_orphaned(marking->store, object))
        task_due(&marking->control->tasks, object->key, marking->now.boot_ms, false);
    const struct object_controller *controller;
    for (size_t i = 0; (controller = objects_controller(marking->control, i)) != NULL; i++)
        if (objects_concerns(controller, &view)) {
            task_due(&marking->control->tasks, object->key, marking->now.boot_ms, marking->here);
            return;
        }
}

static void mark_key(const struct marking *marking, const char *key)
{
    const struct store_object *object = store_object(marking->store, key);
    store_enter(marking->store, key);
    if (object != NULL)
        mark(marking, object);
    store_leave(marking->store);
}

static void mark_related(void *context, const char *child)
{
    mark_key(context, child);
}

/* Queues the contents of a namespace that is terminating, or was deleted and possibly recreated. */
static void mark_contents(struct marking *marking, const char *namespace_name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    MODEL_KINDS_FOREACH (info)
        if (info->namespaced)
            STORE_OBJECTS_FOREACH (object, marking->store, MODEL_KEY_PREFIX(info, namespace_name))
                mark(marking, object);
    prefix[0] = '\0';
    while (custom_objects_next_prefix(marking->store, namespace_name, prefix))
        STORE_OBJECTS_FOREACH (object, marking->store, prefix)
            mark(marking, object);
}

/* Queues the namespace of a deleted object if it is waiting to become empty. */
static void mark_namespace(const struct marking *marking, const char *deleted_key)
{
    struct model_key key;
    const struct store_object *namespace =
        model_key_parse(deleted_key, &key)
            ? namespaces_find_terminating(marking->store, key.namespace_name)
            : NULL;
    if (namespace != NULL)
        mark(marking, namespace);
}

/* Queues the workloads that a change to this ConfigMap or Secret may restart. */
static void mark_config_users(struct marking *marking, const char *config_key)
{
    struct model_key key;
    if (!model_key_parse(config_key, &key))
        return;
    MODEL_KINDS_FOREACH (info)
        if (info->has_rollouts)
            STORE_OBJECTS_FOREACH (object, marking->store,
                                   MODEL_KEY_PREFIX(info, key.namespace_name))
                if (object_controller_reloader.concerns(&(struct object_view){.object = object}))
                    task_due(&marking->control->tasks, object->key,
                             marking->now.boot_ms + RELOAD_DELAY_MS, true);
}

static bool mentions(struct bytes text, const char *name)
{
    const size_t length = strlen(name);
    for (size_t at = 0; at + length <= text.size_bytes; at++)
        if (text.data[at] == (uint8_t)name[0] && memcmp(text.data + at, name, length) == 0)
            return true;
    return false;
}

/* Queues the PersistentVolumes that may name a deleted PVC. */
static void mark_volumes_of(const struct marking *marking, const char *claim_key)
{
    const char *name = model_key_name(claim_key);
    STORE_OBJECTS_FOREACH (pv, marking->store, MODEL_KEY_PREFIX(&model_kind_persistentvolume, NULL))
        if (mentions(pv->body, name))
            mark(marking, pv);
}

static void mark_owners(const struct marking *marking, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(object->body, owners);
    for (size_t i = 0; i < count; i++)
        mark_key(marking, owners[i].key);
}

/* Queues an object's owners (see jobs/job_pod_results.c) and their owners. For example, a CronJob
 * is reconciled when its Job's progress changes. */
static void wake_owners(const struct marking *marking, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(object->body, owners);
    for (size_t i = 0; i < count; i++) {
        const struct store_object *owner = store_object(marking->store, owners[i].key);
        adopted_recount(marking->control, owners[i].uid, marking->now.boot_ms);
        if (owner != NULL)
            mark_owners(marking, owner);
    }
}

void control_object_written(struct control *control, const struct store *store, const char *key,
                            bool here, struct instant now)
{
    struct marking marking = {.control = control, .store = store, .now = now, .here = here};
    const struct store_object *object = store_object(store, key);
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], target[MODEL_KEY_TEXT_BYTES_MAX];
    size_t prefix_bytes = strlen(model_key_prefix(&model_kind_namespace, "", prefix));
    const struct model_kind_info *kind = model_key_kind(key);
    ASSERT(!control->is_reconciling);
    if (object == NULL) { /* Queue the owners, which may have to recreate the deleted object. */
        owned_each_owner(&control->tasks, key, mark_related, &marking);
        claim_templates_each_set(key, mark_related, &marking);
        mark_namespace(&marking, key);
    }
    owned_note(&control->tasks, key, object);
    readiness_key_changed(control, key, now.boot_ms);
    if (model_key_kind(key) == object_controller_autoscaler.kind)
        autoscaler_changed(control, key, now.boot_ms);
    configs_changed(control, key, now.boot_ms);
    quota_meter_key_changed(control, key, now.boot_ms);
    if (model_decision_target(key, target)) {
        workloads_rescaled(control, target, now.boot_ms);
        mark_key(&marking, target);
    }
    /* Another controller may have finished a Job (jobs/job_progress_and_ttl.c). */
    if (object != NULL && model_status_is_key(key) && model_status_subject(object->body, target) &&
        model_key_kind(target) == object_controller_job.kind)
        mark_key(&marking, target);
    if (kind != NULL && kind->standalone)
        pending_key_changed(control, store, key, now.boot_ms);
    if (kind != NULL && kind->affects_priority)
        priorities_changed(control, now.boot_ms);
    if (model_binding_volume_key(key, target))
        mark_key(&marking, target);
    if (kind != NULL && kind->affects_placement)
        workloads_schedule_unsettled(control, now.boot_ms);
    if (kind == &model_kind_persistentvolume)
        control->attachments.revision++;
    if (object != NULL && pv_may_satisfy_claims(object))
        STORE_OBJECTS_FOREACH (pvc, store,
                               MODEL_KEY_PREFIX(&model_kind_persistentvolumeclaim, NULL))
            if (pv_binding_or_reservation(store, pvc) == NULL)
                task_due(&control->tasks, pvc->key, now.boot_ms, false);
    if (here && object != NULL && kind != NULL && kind->holds_data)
        mark_config_users(&marking, key);
    if (object != NULL) {
        replication_object_written(control, store, object);
        wake_owners(&marking, object);
        mark(&marking, object);
    }
    if (kind != NULL && kind->defines_resource && custom_objects_affected(store, key, target))
        STORE_OBJECTS_FOREACH (custom, store, target)
            if (object_controller_custom_objects.concerns(
                    &(struct object_view){.object = custom, .store = store}))
                mark(&marking, custom);
    bool was_deleted = store_last_deletion(store, key) != 0;
    if (was_deleted && kind != NULL && kind->owns_volume_data)
        mark_volumes_of(&marking, key);
    if (was_deleted)
        OWNED_FOREACH (owned, &control->tasks, key)
            mark_key(&marking, owned->child);
    if (strncmp(key, prefix, prefix_bytes) == 0 &&
        (was_deleted || namespaces_find_terminating(store, key + prefix_bytes) != NULL))
        mark_contents(&marking, key + prefix_bytes);
}

const struct object_controller *objects_controller(const struct control *control, size_t index)
{
    return index < CONTROLLERS_COUNT ? controllers[index]
                                     : control->added_controllers[index - CONTROLLERS_COUNT];
}

void control_add_controllers(struct control *control, const struct object_controller *const *added)
{
    for (; *added != NULL; added++) {
        ASSERT(control->added_controllers_count + 1 < ARRAY_LENGTH(control->added_controllers));
        control->added_controllers[control->added_controllers_count++] = *added;
    }
}

void objects_queue_namespace(const struct reconcile_context *ctx, const char *name)
{
    mark_contents(&(struct marking){.control = ctx->control,
                                    .store = ctx->view->store,
                                    .now = ctx->view->now,
                                    .here = true},
                  name);
}
