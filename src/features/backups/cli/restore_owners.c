#include "src/features/backups/cli/restore_owners.h"

#include <string.h>

#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "src/cli/client/catalog.h"
#include "src/cli/client/patch.h"

#define PENDING_OWNERS "shoal.dev/pending-owners"
/* An operator may be updating the object at the same time. */
#define LINK_ATTEMPTS_MAX 5

static json_t *pending_text(const json_t *object)
{
    return json_object_get(field_at(object, "metadata.annotations"), PENDING_OWNERS);
}

bool restore_owners_are_pending(const json_t *object)
{
    return pending_text(object) != NULL;
}

/* Returns the pending references as a new array. Any writer of the object can set them. */
static json_t *pending_owners(const json_t *object)
{
    json_t *parsed = json_loads(json_text(pending_text(object)), 0, NULL), *owners = json_array();
    for (size_t i = 0; i < json_array_size(parsed) && i < MODEL_OWNERS_MAX; i++)
        if (field_text(json_array_get(parsed, i), "name")[0] != '\0')
            json_array_append(owners, json_array_get(parsed, i));
    json_decref(parsed);
    return owners;
}

/* Returns the value of the annotation as a new reference, or NULL if `pending` is empty. */
static json_t *format_pending(const json_t *pending)
{
    MEM_AUTO char *text = json_array_size(pending) > 0
                              ? json_dump_text(pending, JSON_COMPACT | JSON_SORT_KEYS)
                              : NULL;
    return json_string(text);
}

/* Takes ownership of `owners` and `pending`. NULL removes them. */
static void put_owners(json_t *object, json_t *owners, json_t *pending)
{
    json_t *metadata = json_object_get(object, "metadata");
    json_object_del(metadata, "ownerReferences");
    json_object_set_new(metadata, "ownerReferences", owners);
    if (pending != NULL && json_object_get(metadata, "annotations") == NULL)
        json_object_set_new(metadata, "annotations", json_object());
    json_object_del(json_object_get(metadata, "annotations"), PENDING_OWNERS);
    json_object_set_new(json_object_get(metadata, "annotations"), PENDING_OWNERS, pending);
}

void restore_owners_copy(json_t *object, const json_t *source)
{
    put_owners(object, json_incref(field_at(source, "metadata.ownerReferences")),
               json_incref(pending_text(source)));
}

void restore_owners_remove(json_t *object)
{
    put_owners(object, NULL, NULL);
}

/* ---- Finding owners */

/* Sets `*ret_kind` to NULL if the cluster has no such kind. The definitions in the backup have been
 * restored by now. */
static int find_owner_kind(const struct restore *restore, const json_t *reference,
                           const struct model_kind_info **ret_kind, struct error *error)
{
    const char *api_version = field_text(reference, "apiVersion"),
               *kind = field_text(reference, "kind");
    *ret_kind = model_kind_find_api(api_version, kind);
    if (*ret_kind != NULL)
        return 0;
    int result = catalog_load(restore->cli, restore->arguments, error);
    /* The version in the reference may have been removed. */
    json_auto_t *typed = json_sprintf("%s.%.*s", kind, (int)strcspn(api_version, "/"), api_version);
    *ret_kind = catalog_find(restore->cli, json_text(typed));
    return result;
}

/* The garbage collector recognizes such an owner even after its definition was deleted. */
static bool is_custom_reference(const json_t *reference)
{
    struct model_key key;
    return model_key_of_custom(&key, field_text(reference, "apiVersion"),
                               field_text(reference, "kind"), "", field_text(reference, "name"));
}

/* Updates the reference's UID. Returns 1 if the reference is safe to write, 0 if its owner is
 * missing or being deleted, or -1 on failure. */
static int rebind_owner(const struct restore *restore, const char *namespace_name,
                        json_t *reference, struct error *error)
{
    struct error failure = ERROR_INIT;
    const struct model_kind_info *kind = NULL;
    json_auto_t *owner = NULL;
    if (find_owner_kind(restore, reference, &kind, error) < 0)
        return -1;
    if (kind == NULL)
        return !is_custom_reference(reference);
    /* A custom object may be unreadable until the pods of its conversion webhook run. */
    if (resource_get_without_secrets(restore->client, kind, namespace_name,
                                     field_text(reference, "name"), &owner, &failure) < 0)
        return failure.code == ERROR_NOT_FOUND || (kind->is_custom && restore->is_early)
                   ? 0
                   : error_set(error, failure.code, "%s", failure.message);
    const bool lasts = field_at(owner, "metadata.deletionTimestamp") == NULL;
    if (lasts)
        json_object_set(reference, "uid", field_at(owner, "metadata.uid"));
    return lasts;
}

/* Returns true if a controller has adopted the object in the meantime. */
static bool is_superseded(const json_t *owners, const json_t *reference)
{
    JSON_ARRAY_FOREACH (other, owners) {
        if (json_equal(json_object_get(other, "uid"), json_object_get(reference, "uid")) ||
            (field_true(other, "controller") && field_true(reference, "controller")))
            return true;
    }
    return false;
}

/* Appends each of the `references` to `owners` or to `pending`. */
static int sort_owners(const struct restore *restore, const char *namespace_name,
                       const json_t *references, json_t *owners, json_t *pending,
                       struct error *error)
{
    JSON_ARRAY_FOREACH (reference, references) {
        const int exists = rebind_owner(restore, namespace_name, reference, error);
        if (exists < 0)
            return -1;
        if (exists == 0 || !is_superseded(owners, reference))
            json_array_append(exists == 0 ? pending : owners, reference);
    }
    return 0;
}

int restore_owners_resolve(const struct restore *restore, const char *namespace_name,
                           json_t *object, struct error *error)
{
    json_t *references = field_at(object, "metadata.ownerReferences");
    if (references == NULL && !restore_owners_are_pending(object))
        return 0;
    json_t *earlier = pending_owners(object), *owners = json_array(), *pending = json_array();
    int result = sort_owners(restore, namespace_name, references, owners, pending, error);
    /* A namespace's users may have written invalid ones. `restore_owners_link` fails on those only
     * after the workloads are restored. */
    if (namespace_name[0] != '\0')
        json_array_extend(pending, earlier);
    else if (result == 0)
        result = sort_owners(restore, namespace_name, earlier, owners, pending, error);
    put_owners(object, owners, format_pending(pending));
    json_decref(pending);
    json_decref(earlier);
    return result;
}

/* ---- Putting references back */

static int patch_owners(const struct restore *restore, const struct backup_object *object,
                        const json_t *current, json_t *owners, const json_t *pending,
                        struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *patch = json_pack("{s:{s:O*, s:O*, s:O, s:{s:o?}}}", "metadata", "uid",
                                   field_at(current, "metadata.uid"), "resourceVersion",
                                   field_at(current, "metadata.resourceVersion"), "ownerReferences",
                                   owners, "annotations", PENDING_OWNERS, format_pending(pending));
    resource_path(backup_object_kind(restore->cli, object), object->key.namespace_name,
                  object->key.name, &path);
    buf_append_text(&path, "?fieldManager=shoal");
    const struct client_request request = {
        .method = "PATCH", .path = buf_text(&path), .content_type = PATCH_MERGE, .json = patch};
    return client_call(restore->client, &request, NULL, error);
}

static int link_once(const struct restore *restore, struct backup_object *object,
                     struct error *error)
{
    const struct model_key *key = &object->key;
    json_auto_t *current = NULL;
    if (resource_get_without_secrets(restore->client, backup_object_kind(restore->cli, object),
                                     key->namespace_name, key->name, &current, error) < 0)
        return error->code == ERROR_NOT_FOUND ? 0 : -1;
    json_auto_t *earlier = pending_owners(current), *owners = json_array(), *pending = json_array();
    json_array_extend(owners, field_at(current, "metadata.ownerReferences"));
    int result = sort_owners(restore, key->namespace_name, earlier, owners, pending, error);
    if (result == 0 && json_array_size(pending) < json_array_size(earlier))
        result = patch_owners(restore, object, current, owners, pending, error);
    object->awaits_owners = result < 0 || json_array_size(pending) > 0;
    return result;
}

int restore_owners_link(const struct restore *restore, struct backup_object *object,
                        struct error *error)
{
    for (int attempt = 1; link_once(restore, object, error) < 0; attempt++) {
        if (error->code != ERROR_CONFLICT || attempt == LINK_ATTEMPTS_MAX)
            return error_prefix(error, "its owner references");
        *error = ERROR_INIT;
    }
    return 0;
}
