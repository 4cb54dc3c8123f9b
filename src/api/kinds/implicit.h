/* Objects that Kubernetes' controllers create and re-create, such as the "default" ServiceAccount.
 * In Shoal they exist without being stored, for as long as their namespace does. */
#ifndef SHOAL_API_KINDS_IMPLICIT_H
#define SHOAL_API_KINDS_IMPLICIT_H

#include "src/api/resource/resource.h"

struct implicit {
    const char *namespace_name; /* NULL if every namespace has the object, or its kind has none. */
    const char *name;
    /* Optional. Adds the content to `object`, which has its type and metadata. */
    void (*fill)(struct api *api, json_t *object);
    /* Writes are rejected, and a stored object with this name is hidden. Otherwise the first write
     * stores the object. */
    bool read_only;
    const struct implicit *next; /* Optional. Another object of the kind. */
};

extern const struct implicit implicit_api_service, implicit_default_account, implicit_root_ca,
    implicit_storage_class;

/* Enumerates the kind's implicit objects in a namespace. `after` is NULL for the first one. Returns
 * NULL after the last. */
const struct implicit *implicit_next(const struct model_kind_info *kind, const char *namespace_name,
                                     const struct implicit *after);
/* Returns true if `path` names an implicit object that no stored object replaces. */
bool implicit_exists(struct api *api, const struct resource_path *path);
/* Returns true if a write to `path` would store an implicit object or a built-in namespace. */
bool implicit_is_writable(struct api *api, const struct resource_path *path);
/* Returns a new reference to the object at `path`, for which `implicit_exists` must hold. */
json_t *implicit_present(struct api *api, const struct resource_path *path);
/* Returns new metadata for an object that is not stored. The UID derives from the object's name. */
json_t *implicit_metadata(struct api *api, const struct resource_path *path);
/* Like `implicit_metadata`, for a cluster-scoped object. */
json_t *implicit_cluster_metadata(struct api *api, const char *name);
/* Returns new metadata for a built-in namespace that is not stored. Its UID differs between
 * clusters, because programs identify a cluster by that of kube-system. */
json_t *implicit_namespace_metadata(struct api *api, const char *name);
/* Visits the implicit and the stored objects of a kind, in key order. */
bool implicit_each(struct api *api, const struct resource_path *path, struct list_cursor *cursor,
                   list_item add, void *context);
/* Responds to the deletion of an implicit object, which is re-created at once. */
void implicit_respond_deleted(struct api_request *request, const struct resource_path *path);
/* Reports the implicit objects of a namespace to watches, if `key` is that of a namespace. */
void implicit_note_namespace(struct api *api, const char *key, enum effect_change change);

/* ---- root_ca.c: hooks for `struct api_kind` */
void root_ca_enrich(struct api *api, const struct store_object *object, json_t *json);
bool root_ca_choose(struct api_request *request, const struct resource_path *path, json_t *json);
/* Formats the key of the object at `path`. Returns false if the path cannot name an object. */
bool implicit_key_of(const struct resource_path *path, char text[static MODEL_KEY_TEXT_BYTES_MAX]);
bool implicit_find_stored(struct api *api, const struct resource_path *path,
                          struct store_object *ret_object);

#endif
