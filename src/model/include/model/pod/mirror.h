/* Mirrors: the Pod objects that are stored for workload pods (docs/adr/0077).
 *
 * A mirror has its pod's name and UID, and holds the metadata that clients may change. It is never
 * scheduled. Releasing it turns it into a standalone Pod. Both facts are recorded in the body's
 * top-level field "shoal", which clients cannot write. All bodies are canonical. */
#ifndef SHOAL_MODEL_POD_MIRROR_H
#define SHOAL_MODEL_POD_MIRROR_H

#include "model/pod/identity.h"

/* A standalone Pod with this annotation runs only while its node holds a lease on its name. A
 * StatefulSet's pods get it when they are released. */
#define MODEL_ANNOTATION_LEASED_NAME "shoal.dev/leased-name"

struct model_mirror {
    uint8_t pod_uid[16];
    uint8_t workload_uid[16];
    uint64_t node; /* 0 while the pod is Pending (docs/adr/0181). */
    uint64_t slot; /* The ordinal, or the node ID for a DaemonSet's Pending pod. */
    /* The version, as in an assignment. It is not stored once the pod has a node. */
    uint64_t template_hash, mutation;
    uint64_t images_hash; /* 0 unless a client has changed an image. */
    /* How often clients have changed the spec. The object's own generation also counts the writes
     * of nodes, and not the change that first stores it. */
    uint64_t edits_count;
};

/* Returns false if the Pod is not a mirror. Cheap. */
bool model_pod_mirror_read(struct bytes pod, struct model_mirror *ret_mirror);
bool model_pod_is_mirror(struct bytes pod);
/* Returns the metadata.generation that clients see of a stored Pod. */
uint64_t model_pod_generation(struct bytes pod, uint64_t stored_generation);
/* Reads the UID that a mirror or a released Pod must be created with. Returns false, and leaves
 * `ret_uid` unchanged, for any other Pod. */
bool model_pod_given_uid(struct bytes pod, uint8_t ret_uid[static 16]);

/* Everything about a pod that its workload does not contain. */
struct model_mirror_source {
    struct model_mirror mirror;
    struct model_pod_identity place;
    const char *node_name; /* NULL if the pod has no node. */
    json_t *owner;         /* The controller reference; borrowed. */
};
/* Appends the mirror of a pod of `workload`. Returns false if the workload cannot be decoded. */
bool model_pod_mirror_build(struct bytes workload, const struct model_mirror_source *source,
                            struct buf *ret_body);
/* Returns the spec that the mirrors of a ReplicaSet's pods have, without nodeName, as a new
 * reference. Returns NULL if there is no template. */
json_t *model_pod_mirror_spec(struct bytes workload);
/* Appends `workload` with the mirror's images in its template. */
void model_pod_mirror_images(struct bytes mirror, struct bytes workload, struct buf *ret_body);
/* Appends the mirror with the node that has taken its pod. */
void model_pod_mirror_bind(struct bytes mirror, uint64_t node, struct bytes node_name,
                           struct buf *ret_body);
/* Appends the mirror as a standalone Pod, without its references to `owner_uid`. */
void model_pod_mirror_release(struct bytes mirror, const uint8_t owner_uid[static 16],
                              struct buf *ret_body);

enum model_mirror_update {
    MODEL_MIRROR_KEPT,
    /* The workload no longer selects the pod, or another controller owns it. */
    MODEL_MIRROR_RELEASED,
    MODEL_MIRROR_SPEC_CHANGED, /* The update is invalid, and nothing was appended. */
};
/* Appends what to store when a client replaces the mirror `before` by the validated Pod `after`. A
 * pod that its workload still selects keeps its controller reference. `workload` is empty if the
 * pod is terminating, and is then never released. Only its sizes (model/pod/sizes.h) and images can
 * change, and not the images of a Job's pod, unless it is held (model/pod/scheduling.h). The caller
 * must validate a changed spec. */
enum model_mirror_update model_pod_mirror_update(struct bytes before, struct bytes after,
                                                 const struct model_kind_info *kind,
                                                 struct bytes workload, struct buf *ret_body);

#endif
