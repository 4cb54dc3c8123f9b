/* The volume types, such as emptyDir and nfs. Each type is one `struct model_volume_type` in
 * volumes/types.c. Other code asks for a type's properties, and never for its name. */
#ifndef SHOAL_MODEL_POD_VOLUME_TYPE_H
#define SHOAL_MODEL_POD_VOLUME_TYPE_H

#include <jansson.h>

#include "model/decode/pod.h"

struct model_volume_type {
    const char *name; /* The field of a Volume or a PersistentVolume that selects the type. */
    enum model_volume_kind kind;
    /* Optional, for types that share a field. Returns true if a volume with this driver is of this
     * type. */
    bool (*selects)(const char *driver);
    /* Sets the members of `volume` that belong to `kind`. */
    void (*decode)(struct model_arena *arena, const struct kube_volume *source,
                   struct model_volume *volume);
    /* Every node provides the same contents, so rebalancing may move the pod. */
    bool is_reproducible;
    bool can_be_seeded; /* See model/pod/seed_volumes.h. */
    /* Required for MODEL_VOLUME_REMOTE: the file system's name in messages, and a function that
     * returns why a mount option is unsafe or unsupported, or NULL if it can be used. */
    const char *title;
    const char *(*option_problem)(const char *option);
};

/* All types. The last row has no name. */
extern const struct model_volume_type model_volume_types[];

/* Returns the type of this name, or NULL. */
const struct model_volume_type *model_volume_type_find(const char *name);
/* Returns the type that a Volume or a PersistentVolume's spec selects, or NULL. */
const struct model_volume_type *model_volume_type_of(const json_t *object);
/* Like `model_volume_type_of`, but considers only types of the kind MODEL_VOLUME_REMOTE. */
const struct model_volume_type *model_volume_remote_type_of(const json_t *object);

/* The API accepts any server and any mount option, as Kubernetes does. A node must call these two
 * before it passes them to mount(2). */

/* Returns the end of a sentence about what is wrong with the server, or NULL if it can be used. */
const char *model_volume_server_problem(const char *server);
/* Returns a new {"type", "server", "path", "options"} for the spec of a remote PersistentVolume,
 * with the options formatted for mount(2). Fails with ERROR_UNSUPPORTED if one cannot be used. */
json_t *model_volume_describe_remote(const struct model_volume_type *type, const json_t *spec,
                                     struct error *error);

#endif
