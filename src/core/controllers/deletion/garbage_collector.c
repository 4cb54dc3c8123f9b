/* The garbage collector: deletes objects whose namespace or owners were all deleted. Only a
 * tombstone counts, because an unknown owner or namespace may still be in transit. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "controllers/pod_objects.h"
#include "model/decode/workload.h"
#include "model/object/finalizers.h"
#include "model/object/revision.h"
#include "model/object/scale_decision.h"
#include "model/object/statefulset_retention.h"
#include "src/core/controllers/deletion/custom_objects.h"
#include "src/core/controllers/deletion/namespaces.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/saved_templates.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/duplicate_claims.h"

/* How long to wait for an unknown owner to arrive, such as from a briefly partitioned node. */
#define UNKNOWN_OWNER_MS 60000
#define REPORT_AGAIN_MS  3600000
/* How often the template of a deleted workload is checked for remaining pods. */
#define PODS_RECHECK_MS 2000

/* Returns true if the owner at `index` was deleted. If two nodes created that owner concurrently,
 * both UIDs are listed. Only the later entry, which won, gets a tombstone. */
static bool is_owner_deleted(const struct store *store, const struct model_owner *owners,
                             size_t count, size_t index)
{
    for (size_t i = index; i < count; i++)
        if (string_equal(owners[i].key, owners[index].key) &&
            store_is_deleted(store, owners[i].key, owners[i].uid))
            return true;
    return false;
}

/* Returns true if the object is the binding of a duplicate PVC, and a PVC of that name has since
 * been deleted. Such a binding is garbage collected, but its volume is kept. */
static bool binds_deleted_pvc(const struct object_view *view, const struct model_owner *pvc)
{
    struct model_binding binding;
    return model_key_kind(view->object->key) == &model_kind_volumebinding &&
           MODEL_BINDING_OF(view->object, &binding) &&
           duplicates_pvc_state(view->store, pvc->key, pvc->uid, binding.claim_created_wall_ms) ==
               PVC_DELETED;
}

/* Returns true if the owner's deletion has orphaned the object, whose update has not arrived yet.
 * Objects that only controllers write are deleted with their owners in any case. */
static bool is_orphaned_by(const struct object_view *view, const struct model_owner *owner)
{
    const struct model_kind_info *kind = model_key_kind(view->object->key);
    return kind != NULL && kind->writable &&
           store_is_orphaning(view->store, owner->key, owner->uid);
}

/* Returns true if `key` is a PVC that must outlive its owner, a StatefulSet. The PVC's owner
 * reference is not enough to go by. It may have been added for a version of the StatefulSet that
 * then lost a conflict, or the write that removed it may have lost one. The StatefulSet's retention
 * policy, or its tombstone, decides instead. */
static bool is_retained_by(const struct store *store, const char *key,
                           const struct model_owner *owner)
{
    if (!model_is_named_after_set(key, owner->key))
        return false;
    const struct store_object *set = store_object(store, owner->key);
    if (set != NULL && ARRAY_EQUAL(owner->uid, set->uid))
        return model_retains_pvcs(set->key, set->body);
    return store_retains_pvcs(store, owner->key, owner->uid);
}

/* Returns true if a StatefulSet still wants a pod with this key. */
static bool is_wanted_by_set(const struct store *store, const char *pod_key)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    char *dash = model_key_parse(pod_key, &key) && model_kind_info(key.kind)->standalone
                     ? strrchr(key.name, '-')
                     : NULL;
    int64_t ordinal = 0;
    if (dash == NULL || !model_number_parse(dash + 1, strlen(dash + 1), &ordinal) ||
        ordinal > UINT32_MAX)
        return false;
    *dash = '\0';
    key.kind = model_kind_statefulset.kind;
    const struct store_object *set = store_object(store, model_key_format(&key, text));
    if (MODEL_WORKLOAD_OF(set) == NULL)
        return store_raw_object(store, text) != NULL;
    struct model_workload spec = *MODEL_WORKLOAD_OF(set);
    workload_apply_autoscaling(store, text, &spec);
    return !model_deletion_of(set->body).marked &&
           controller_wants(&controller_statefulset, &spec, (uint32_t)ordinal);
}

/* Returns true if the object is or owns a PVC, and its owner is a StatefulSet's pod that was
 * deleted only to be replaced. `concerns` calls this without `view->control`, and gets false. That
 * is harmless, because it selects an object with a deleted owner either way. */
static bool outlives_pod(const struct object_view *view, const struct model_owner *owner)
{
    return view->control != NULL && store_retains_pvcs(view->store, owner->key, owner->uid) &&
           owned_may_include_pvc(&view->control->tasks, view->object->key) &&
           is_wanted_by_set(view->store, owner->key);
}

/* Returns true if the owner was discarded as a duplicate, and the object is one that a controller
 * generated for it. Whatever holds or creates volumes is kept. */
static bool is_discarded_with(const struct object_view *view, const struct model_owner *owner)
{
    const struct store_object *object = view->object;
    const struct model_kind_info *kind = model_key_kind(object->key),
                                 *owner_kind = model_key_kind(owner->key);
    if (kind == NULL || owner_kind == NULL || !model_uid_is_generated(object->uid) ||
        !store_has_tombstone(view->store, owner->key, owner->uid))
        return false;
    return model_is_revision(object->key, object->body) ||
           (!kind->owns_volume_data && kind->jobs == NULL && !owner_kind->owns_volume_data);
}

enum owners { OWNERS_NONE, OWNERS_LIVE, OWNERS_UNKNOWN, OWNERS_DELETED };

static enum owners owners_of(const struct object_view *view)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = custom_objects_owners_of(view->store, view->object->body, owners),
           deleted_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct store_object *owner = store_object(view->store, owners[i].key);
        if (owner != NULL && ARRAY_EQUAL(owner->uid, owners[i].uid))
            return OWNERS_LIVE;
        if (is_orphaned_by(view, &owners[i]) || outlives_pod(view, &owners[i]) ||
            is_retained_by(view->store, view->object->key, &owners[i]))
            continue;
        deleted_count += is_owner_deleted(view->store, owners, count, i) ||
                         binds_deleted_pvc(view, &owners[i]) || is_discarded_with(view, &owners[i]);
    }
    if (count == 0)
        return OWNERS_NONE;
    return deleted_count == count ? OWNERS_DELETED : OWNERS_UNKNOWN;
}

/* Returns true if the object was marked for deletion, as one with finalizers is, and a concurrent
 * edit has replaced the marked version. The deletion must then be repeated. A deletion that orphans
 * the dependents does not count, because repeating it as a plain one would delete them. */
static bool has_lost_mark(const struct object_view *view)
{
    return store_last_mark(view->store, view->object->key) == WIRE_DELETION_MARK_DELETES &&
           !model_deletion_of(view->object->body).marked;
}

/* ---- Owners that are workload pods */

/* Finds an owner that is a Pod without a stored object or a tombstone. */
static bool find_unstored_pod(const struct object_view *view, struct model_owner *ret_owner)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = custom_objects_owners_of(view->store, view->object->body, owners);
    for (size_t i = 0; i < count; i++) {
        const struct model_kind_info *kind = model_key_kind(owners[i].key);
        if (kind != NULL && kind->standalone &&
            store_raw_object(view->store, owners[i].key) == NULL &&
            !store_is_deleted(view->store, owners[i].key, owners[i].uid)) {
            *ret_owner = owners[i];
            return true;
        }
    }
    return false;
}

/* The pods of workloads are normally not stored, so they leave no tombstone, and an object that one
 * of them owns would never be collected. This function therefore stores a Pod object, a *mirror*,
 * for such an owner. Returns false if no workload has that pod. */
static bool store_pod_owner(const struct object_view *view, const struct object_writer *writer,
                            const struct model_owner *owner)
{
    const struct wire_assignment *assignment = store_assignment_of_pod(view->store, owner->uid);
    const struct control_workload *workload =
        assignment != NULL ? workload_find(view->control, assignment->slot.workload_uid) : NULL;
    struct model_key key, workload_key;
    buf_auto_t body = BUF_INIT;
    bool found = workload != NULL && !workload->controller->standalone &&
                 model_key_parse(owner->key, &key) &&
                 model_key_parse(workload->key, &workload_key) &&
                 string_equal(key.namespace_name, workload_key.namespace_name) &&
                 bytes_equal_string(assignment->pod_name, key.name) &&
                 control_pod_mirror(view->control, view->cluster, assignment, &body);
    if (found)
        object_submit(writer, &(struct control_write){.key = owner->key,
                                                      .body = {body.data, body.size_bytes}});
    return found;
}

/* ---- Foreground deletion: the object is deleted after all its dependents */

#define DEPENDENTS_MAX 64 /* Maximum deletions per reconciliation. */
#define RECHECK_MS     500
#define CYCLE_MAX      64 /* Maximum owners that are searched for a cycle. */

struct dependents {
    const struct store *store;
    /* The owner, and those of its transitive owners that wait for it. If one of them is also a
     * dependent, waiting for it would never end. */
    char waiting[CYCLE_MAX][MODEL_KEY_TEXT_BYTES_MAX];
    size_t waiting_count;
    char keys[DEPENDENTS_MAX][MODEL_KEY_TEXT_BYTES_MAX];
    size_t count;
};

static bool is_deleting_in_foreground(const struct store_object *object)
{
    const struct model_deletion deletion = model_deletion_of(object->body);
    return deletion.marked && deletion.foreground;
}

static bool is_waiting(const struct dependents *dependents, const char *key)
{
    for (size_t i = 0; i < dependents->waiting_count; i++)
        if (string_equal(dependents->waiting[i], key))
            return true;
    return false;
}

static void find_waiting(struct dependents *dependents, const char *key)
{
    const struct store_object *object = store_object(dependents->store, key);
    if (object != NULL && dependents->waiting_count < CYCLE_MAX && !is_waiting(dependents, key) &&
        is_deleting_in_foreground(object))
        snprintf(dependents->waiting[dependents->waiting_count++], MODEL_KEY_TEXT_BYTES_MAX, "%s",
                 key);
}

static void find_all_waiting(struct dependents *dependents, const char *key)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    find_waiting(dependents, key);
    for (size_t i = 0; i < dependents->waiting_count; i++) {
        const struct store_object *object = store_object(dependents->store, dependents->waiting[i]);
        size_t count = custom_objects_owners_of(dependents->store, object->body, owners);
        for (size_t j = 0; j < count; j++)
            find_waiting(dependents, owners[j].key);
    }
}

static void note_dependent(struct dependents *dependents, const char *key)
{
    if (dependents->count < DEPENDENTS_MAX && !is_waiting(dependents, key) &&
        !saved_awaits_pods(dependents->store, key))
        snprintf(dependents->keys[dependents->count++], MODEL_KEY_TEXT_BYTES_MAX, "%s", key);
}

/* Returns true if the object has an owner that is not being deleted in the foreground. */
static bool has_lasting_owner(const struct store *store, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = object != NULL ? custom_objects_owners_of(store, object->body, owners) : 0;
    for (size_t i = 0; i < count; i++) {
        const struct store_object *owner = store_object(store, owners[i].key);
        if (owner != NULL && ARRAY_EQUAL(owner->uid, owners[i].uid) &&
            !is_deleting_in_foreground(owner))
            return true;
    }
    return false;
}

/* Returns true if this node knows that the owner is deleting its dependents, or has done so. */
static bool is_ending(const struct store *store, const struct model_owner *owner)
{
    const struct store_object *object = store_object(store, owner->key);
    if (object != NULL && ARRAY_EQUAL(owner->uid, object->uid))
        return is_deleting_in_foreground(object);
    return store_is_deleted(store, owner->key, owner->uid) &&
           !store_is_orphaning(store, owner->key, owner->uid);
}

/* Like `has_lasting_owner`, but also true for an owner that is unknown, or that retains the object
 * after its own deletion. If two nodes created an owner concurrently, the object lists both UIDs,
 * and the later entry decides. */
static bool may_have_lasting_owner(const struct store *store, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = object != NULL ? custom_objects_owners_of(store, object->body, owners) : 0;
    for (size_t i = 0; i < count; i++) {
        bool ends = false;
        for (size_t j = i; j < count && !ends; j++)
            ends = string_equal(owners[j].key, owners[i].key) && is_ending(store, &owners[j]) &&
                   !is_retained_by(store, object->key, &owners[j]);
        if (!ends)
            return true;
    }
    return has_lasting_owner(store, object);
}

static boot_ms_t end_dependents(const struct object_view *view, const struct object_writer *writer)
{
    MEM_AUTO struct dependents *dependents = MEM_NEW(struct dependents);
    bool has_pods = unfinished_pod_node(view->store, view->object->uid) != 0;
    size_t waits_count = 0;
    uint8_t uid[16];
    ARRAY_COPY(uid, view->object->uid);
    dependents->store = view->store;
    find_all_waiting(dependents, view->object->key);
    OWNED_FOREACH (owned, &view->control->tasks, view->object->key)
        note_dependent(dependents, owned->child);
    for (size_t i = 0; i < dependents->count; i++) {
        const struct store_object *object = store_object(view->store, dependents->keys[i]);
        bool lasts = may_have_lasting_owner(view->store, object);
        if (lasts && !model_is_owned_by(object->body, uid))
            continue; /* Its reference is to an earlier object with the same name as this owner. */
        waits_count++;
        if (lasts)
            object_own(writer, dependents->keys[i], false);
        else if (!object_defer_deletion(writer, dependents->keys[i]))
            object_delete(writer, dependents->keys[i]);
    }
    bool done = waits_count == 0 && !has_pods;
    if (done)
        object_release(writer, MODEL_FINALIZER_FOREGROUND);
    return done ? BOOT_MS_NEVER : view->now.boot_ms + RECHECK_MS;
}

/* ---- Deletion that leaves the dependents behind */

static bool is_orphaning(const struct store_object *object)
{
    const struct model_deletion deletion = model_deletion_of(object->body);
    return deletion.marked && deletion.orphans && model_key_kind(object->key) != NULL;
}

static boot_ms_t orphan_dependents(const struct object_view *view,
                                   const struct object_writer *writer)
{
    if (!adoption_orphan_dependents(view, writer))
        return view->now.boot_ms + RECHECK_MS;
    object_release(writer, MODEL_FINALIZER_ORPHAN);
    return BOOT_MS_NEVER;
}

/* ---- The controller */

/* Finds a reference to a deleted owner in an object that has another, live owner. The references
 * of volumes and of generated objects have other uses, and stay. A ScaleDecision is an exception,
 * because it can outlive its autoscaler's tombstone. */
static bool find_dangling(const struct object_view *view, struct model_owner *ret_owner)
{
    const struct model_kind_info *kind = model_key_kind(view->object->key);
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = custom_objects_owners_of(view->store, view->object->body, owners);
    char target[MODEL_KEY_TEXT_BYTES_MAX];
    if (count < 2 || kind == NULL ||
        (!kind->writable && !model_decision_target(view->object->key, target)) ||
        kind->owns_volume_data || !has_lasting_owner(view->store, view->object))
        return false;
    for (size_t i = 0; i < count; i++)
        if (store_is_deleted(view->store, owners[i].key, owners[i].uid)) {
            *ret_owner = owners[i];
            return true;
        }
    return false;
}

/* Finds a PVC's reference to a deleted StatefulSet or pod that has retained it. */
static bool find_retaining(const struct object_view *view, struct model_owner *ret_owner)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(view->object->body, owners);
    for (size_t i = 0; i < count; i++)
        if (outlives_pod(view, &owners[i]) ||
            (store_retains_pvcs(view->store, owners[i].key, owners[i].uid) &&
             model_is_named_after_set(view->object->key, owners[i].key))) {
            *ret_owner = owners[i];
            return true;
        }
    return false;
}

static bool concerns(const struct object_view *view)
{
    struct model_owner owner;
    return is_deleting_in_foreground(view->object) || is_orphaning(view->object) ||
           owners_of(view) >= OWNERS_UNKNOWN || namespaces_has_lost(view) || has_lost_mark(view) ||
           find_unstored_pod(view, &owner) || find_dangling(view, &owner);
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    struct model_owner owner;
    if (is_orphaning(view->object))
        return orphan_dependents(view, writer);
    if (is_deleting_in_foreground(view->object))
        return end_dependents(view, writer);
    if (owners_of(view) == OWNERS_DELETED || namespaces_has_lost(view) || has_lost_mark(view)) {
        boot_ms_t retry_boot_ms = BOOT_MS_NEVER;
        if (saved_awaits_pods(view->store, view->object->key))
            return view->now.boot_ms + PODS_RECHECK_MS;
        if (!has_lost_mark(view) && namespaces_defer_deletion(view, &retry_boot_ms))
            return retry_boot_ms;
        if (namespaces_has_lost(view) || has_lost_mark(view) ||
            !object_defer_deletion(writer, view->object->key))
            object_delete(writer, view->object->key);
        return BOOT_MS_NEVER;
    }
    if (find_dangling(view, &owner) || find_retaining(view, &owner)) {
        buf_auto_t body = BUF_INIT;
        model_remove_owner(view->object->body, owner.uid, &body);
        object_submit(writer, &(struct control_write){.key = view->object->key,
                                                      .body = {body.data, body.size_bytes}});
        return BOOT_MS_NEVER;
    }
    bool is_new = view->now.wall_ms < view->object->created_wall_ms + UNKNOWN_OWNER_MS;
    bool is_unknown = owners_of(view) == OWNERS_UNKNOWN;
    /* Check again, because another of its owners may also be a pod that is not stored. */
    if (find_unstored_pod(view, &owner) && store_pod_owner(view, writer, &owner))
        return view->now.boot_ms + RECHECK_MS;
    if (is_unknown && !is_new)
        object_report(writer, "not garbage collected: its owner is unknown in this cluster");
    return view->now.boot_ms + (is_new ? UNKNOWN_OWNER_MS : REPORT_AGAIN_MS);
}

const struct object_controller object_controller_garbage = {
    .concerns = concerns, .finalizes = true, .reconcile = reconcile};
