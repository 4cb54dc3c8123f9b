/* Deletes the objects of a CustomResourceDefinition that is being deleted. Each object records the
 * name and UID of the definition that admitted it, its *origin*. It is deleted only if this node
 * has seen the deletion of that UID, and a deletion of that name began after the object was
 * created. A missing definition proves nothing, because it may still be in transit. */
#include "src/core/controllers/deletion/custom_objects.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/custom/object.h"
#include "model/object/finalizers.h"
#include "src/core/controllers/state/custom_resources.h"
#include "store/deleted_version.h"
#include "store/hlc.h"
#include "store/loops.h"

/* A terminating definition checks again for remaining objects after a quarter of the time that it
 * has been terminating, within these bounds. */
#define RECHECK_MS_MIN 100
#define RECHECK_MS_MAX 5000

/* ---- Finding objects */

bool custom_objects_next_prefix(const struct store *store, const char *namespace_name,
                                char prefix[static MODEL_KEY_TEXT_BYTES_MAX])
{
    char after[MODEL_KEY_TEXT_BYTES_MAX] = "";
    /* No UTF-8 text has this byte, so it follows all keys of the resource. */
    if (prefix[0] != '\0')
        TEXT_FORMAT(after, "%.*s\xff",
                    (int)min_u64(strcspn(prefix, "/"), MODEL_KEY_TYPE_CHARS_MAX) + 1, prefix);
    STORE_OBJECTS_FOREACH (object, store, MODEL_CUSTOM_PREFIX, .after = after) {
        snprintf(prefix, MODEL_KEY_TEXT_BYTES_MAX, "%.*s/%s/", (int)strcspn(object->key, "/"),
                 object->key, namespace_name);
        return true;
    }
    return false;
}

static bool is_terminating(const struct store_object *object)
{
    return KUBE_METADATA(object)->deletion_timestamp_wall_ms != 0;
}

bool custom_objects_affected(const struct store *store, const char *key,
                             char ret_prefix[static MODEL_KEY_TEXT_BYTES_MAX])
{
    const struct store_object *definition = store_object(store, key);
    /* The prefix depends on the kind that the definition declares, which its tombstone does not
     * record. For a deleted definition, the result therefore covers all custom objects. */
    memcpy(ret_prefix, MODEL_CUSTOM_PREFIX, sizeof(MODEL_CUSTOM_PREFIX));
    return store_last_deletion(store, key) != 0 ||
           (definition != NULL && is_terminating(definition) &&
            custom_objects_prefix(definition, NULL, ret_prefix));
}

size_t custom_objects_owners_of(const struct store *store, struct bytes body,
                                struct model_owner ret_owners[static MODEL_OWNERS_MAX])
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const size_t count = model_owners_of(body, ret_owners);
    for (size_t i = 0; i < count; i++)
        if (model_custom_cluster_key(ret_owners[i].key, key) &&
            !store_name_known(store, ret_owners[i].key) && store_name_known(store, key))
            memcpy(ret_owners[i].key, key, sizeof(key));
    return count;
}

/* ---- Objects */

static bool has_uid(const struct store_object *object, const uint8_t uid[static 16])
{
    return object != NULL && ARRAY_EQUAL(object->uid, uid);
}

/* Returns the current definition that has the name of the one that admitted the object (`origin`).
 * Returns NULL if there is none, or if it was created again and now defines another kind. */
static const struct store_object *definition_of(const struct store *store,
                                                const struct store_object *object,
                                                const struct model_owner *origin)
{
    const struct store_object *definition = store_object(store, origin->key);
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    return has_uid(definition, origin->uid) || (custom_objects_prefix(definition, NULL, prefix) &&
                                                string_has_prefix(object->key, prefix))
               ? definition
               : NULL;
}

enum fate {
    FATE_KEPT,
    FATE_DELETED,
    /* The definition is gone, so no client can remove the finalizers of the deleted object, and it
     * would keep its namespace from being deleted. */
    FATE_RELEASED,
};

/* Decides whether a custom object must be deleted because of its definition. The node that admitted
 * the object may have missed a deletion of the definition. If the definition was created again, it
 * therefore takes over the objects that it finds. If not, an object that is newer than the deletion
 * is kept for a future definition. The deletion is dated by the version that it deleted, and not by
 * its tombstone, which an outdated node may write much later. */
static enum fate fate_of(const struct store *store, const struct store_object *object)
{
    struct model_owner origin;
    if (!model_custom_origin(object->body, &origin))
        return FATE_KEPT;
    const struct store_object *definition = definition_of(store, object, &origin);
    /* Keep the object while a definition of that name is in use, or until this node has seen the
     * deletion of its origin. Any tombstone of the origin counts. Even that of a duplicate, which
     * lost a concurrent creation, is written only when a client deletes that name. */
    if ((definition != NULL && !is_terminating(definition)) ||
        (!has_uid(definition, origin.uid) && !store_has_tombstone(store, origin.key, origin.uid)))
        return FATE_KEPT;
    if (definition == NULL && is_terminating(object))
        return FATE_RELEASED;
    const uint64_t began_hlc =
        definition != NULL ? definition->version.hlc : store_deleted_version(store, origin.key);
    return object->created_wall_ms <= hlc_wall_ms(began_hlc) ? FATE_DELETED : FATE_KEPT;
}

static void delete_object(const struct object_view *view, const struct object_writer *writer)
{
    const struct model_strings finalizers = KUBE_METADATA(view->object)->finalizers;
    const enum fate fate = fate_of(view->store, view->object);
    MEM_AUTO char *first = finalizers.count > 0 ? mem_strdup(finalizers.items[0]) : NULL;
    if (fate == FATE_DELETED && !is_terminating(view->object))
        object_delete(writer, view->object->key);
    else if (fate == FATE_RELEASED && first != NULL)
        object_release(writer, first);
}

/* ---- Definitions */

/* Returns true if any object still has to be deleted because of this terminating definition. Each
 * object's origin is checked, because the objects of the kind belong to another definition if this
 * one lost a conflict over its names. */
static bool has_condemned_objects(const struct store *store, const struct store_object *definition)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_owner origin;
    if (custom_objects_prefix(definition, NULL, prefix))
        STORE_OBJECTS_FOREACH (object, store, prefix)
            if (model_custom_origin(object->body, &origin) &&
                string_equal(origin.key, definition->key) && fate_of(store, object) == FATE_DELETED)
                return true;
    return false;
}

static boot_ms_t release_definition(const struct object_view *view,
                                    const struct object_writer *writer)
{
    const wall_ms_t since_wall_ms = hlc_wall_ms(view->object->version.hlc);
    if (!has_condemned_objects(view->store, view->object)) {
        object_release(writer, MODEL_FINALIZER_CUSTOM_OBJECTS);
        return BOOT_MS_NEVER;
    }
    const uint64_t delay_ms =
        RECHECK_MS_MIN +
        (view->now.wall_ms > since_wall_ms ? view->now.wall_ms - since_wall_ms : 0) / 4;
    return view->now.boot_ms + (delay_ms < RECHECK_MS_MAX ? delay_ms : RECHECK_MS_MAX);
}

/* ---- The controller */

static bool concerns(const struct object_view *view)
{
    const struct model_kind_info *kind = model_key_kind(view->object->key);
    return kind != NULL &&
           (kind->is_custom ? fate_of(view->store, view->object) != FATE_KEPT
                            : kind->defines_resource && is_terminating(view->object));
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    if (!model_key_kind(view->object->key)->is_custom)
        return release_definition(view, writer);
    delete_object(view, writer);
    return BOOT_MS_NEVER;
}

const struct object_controller object_controller_custom_objects = {
    .concerns = concerns, .finalizes = true, .reconcile = reconcile};
