/* The garbage collector: deletes objects whose namespace or owners were all deleted. Only a
 * tombstone counts, because an unknown owner or namespace may still be in transit. A recreated
 * namespace keeps the objects that were created after its deletion. */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "control_internal.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "object_controller.h"
#include "volumes/duplicates.h"

/* How long to wait for an unknown owner to arrive, such as from a briefly partitioned node. */
#define UNKNOWN_OWNER_MS 60000
#define REPORT_AGAIN_MS  3600000

/* Returns true if the object's namespace was deleted. An object created in the millisecond of the
 * deletion is kept. A later object may belong to a recreated namespace that has not arrived yet, so
 * it is deleted only if no data depends on it. */
static bool has_lost_namespace(const struct object_view *view)
{
    struct model_key key, namespace;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (!model_key_parse(view->object->key, &key) || key.namespace_name[0] == '\0' ||
        !model_key_set(&namespace, MODEL_KIND_NAMESPACE, "", key.namespace_name))
        return false;
    (void)model_key_format(&namespace, text);
    uint64_t deleted_hlc = store_last_deletion(view->store, text);
    if (deleted_hlc == 0)
        return false;
    /* Compare both the object's version and its creation time with the deletion (proto/state.md
     * 2). */
    bool is_older = view->object->version.hlc < deleted_hlc;
    if (store_object(view->store, text) != NULL)
        return is_older && view->object->created_wall_ms < hlc_wall_ms(deleted_hlc);
    return !model_kind_info(key.kind)->owns_volume_data ||
           (view->object->created_wall_ms <= hlc_wall_ms(deleted_hlc) &&
            (is_older || !hlc_is_future(hlc_wall_ms(deleted_hlc), view->now.wall_ms)));
}

/* Returns true if the owner at `index` was deleted. If two nodes created that owner concurrently,
 * both UIDs are listed. Only the later entry, which won, gets a tombstone. */
static bool is_owner_deleted(const struct store *store, const struct model_owner *owners,
                             size_t count, size_t index)
{
    for (size_t i = index; i < count; i++)
        if (strcmp(owners[i].key, owners[index].key) == 0 &&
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
           model_binding_read(view->object->body, &binding) &&
           duplicates_pvc_state(view->store, pvc->key, pvc->uid, binding.claim_created_wall_ms) ==
               PVC_DELETED;
}

enum owners { OWNERS_NONE, OWNERS_LIVE, OWNERS_UNKNOWN, OWNERS_DELETED };

static enum owners owners_of(const struct object_view *view)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(view->object->body, owners), deleted_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct store_object *owner = store_object(view->store, owners[i].key);
        if (owner != NULL && memcmp(owner->uid, owners[i].uid, sizeof(owner->uid)) == 0)
            return OWNERS_LIVE;
        deleted_count +=
            is_owner_deleted(view->store, owners, count, i) || binds_deleted_pvc(view, &owners[i]);
    }
    if (count == 0)
        return OWNERS_NONE;
    return deleted_count == count ? OWNERS_DELETED : OWNERS_UNKNOWN;
}

/* ---- Foreground deletion: the object is deleted after all its dependents */

#define DEPENDENTS_MAX 64 /* Maximum deletions per reconciliation. */
#define RECHECK_MS     500

struct dependents {
    const char *owner; /* The owner's key. It is skipped, in case the object owns itself. */
    char keys[DEPENDENTS_MAX][MODEL_KEY_TEXT_BYTES_MAX];
    size_t count;
};

static void note_dependent(void *context, const char *key)
{
    struct dependents *dependents = context;
    if (dependents->count < DEPENDENTS_MAX && strcmp(key, dependents->owner) != 0)
        (void)snprintf(dependents->keys[dependents->count++], MODEL_KEY_TEXT_BYTES_MAX, "%s", key);
}

static bool is_deleting_in_foreground(const struct object_view *view)
{
    const struct model_deletion deletion = model_deletion_of(view->object->body);
    return deletion.marked && deletion.foreground;
}

static boot_ms_t end_dependents(const struct object_view *view, const struct object_writer *writer)
{
    struct dependents *dependents = MEM_NEW(struct dependents);
    bool has_pods = false;
    dependents->owner = view->object->key;
    store_each_assignment_brief_of(view->store, view->object->uid, note_unfinished_pod, &has_pods);
    object_each_owned(writer, note_dependent, dependents);
    for (size_t i = 0; i < dependents->count; i++)
        object_delete(writer, dependents->keys[i]);
    bool done = dependents->count == 0 && !has_pods;
    if (done)
        object_release(writer, MODEL_FINALIZER_FOREGROUND);
    mem_free(dependents);
    return done ? BOOT_MS_NEVER : view->now.boot_ms + RECHECK_MS;
}

/* ---- The controller */

static bool concerns(const struct object_view *view)
{
    return is_deleting_in_foreground(view) || owners_of(view) >= OWNERS_UNKNOWN ||
           has_lost_namespace(view);
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    if (owners_of(view) == OWNERS_DELETED || has_lost_namespace(view)) {
        object_delete(writer, view->object->key);
        return BOOT_MS_NEVER;
    }
    if (is_deleting_in_foreground(view))
        return end_dependents(view, writer);
    if (view->now.wall_ms < view->object->created_wall_ms + UNKNOWN_OWNER_MS)
        return view->now.boot_ms + UNKNOWN_OWNER_MS;
    object_report(writer, "not garbage collected: its owner is unknown in this cluster");
    return view->now.boot_ms + REPORT_AGAIN_MS;
}

const struct object_controller object_controller_garbage = {.concerns = concerns,
                                                            .reconcile = reconcile};
