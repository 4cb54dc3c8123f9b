/* Finds the object that a write to the pod of a workload changes. */
#ifndef SHOAL_API_PODS_MIRRORS_H
#define SHOAL_API_PODS_MIRRORS_H

#include "model/pod/mirror.h"
#include "src/api/request/request.h"

/* The pod that a write is about. */
struct pod_target {
    bool is_stored;
    bool is_active; /* It is Pending or has an assignment, and is not terminating. */
    bool has_started;
    uint64_t node; /* Of a stored mirror's assignment, or 0. The mirror may not name it yet. */
    uint64_t seq;  /* The assignment's sequence number. */
    struct model_key workload;
    struct buf body; /* The mirror, stored or not. */
    struct model_mirror mirror;
};
/* Returns false unless the key names a pod of a workload. Free `body` in either case. */
bool pod_target_find(struct api *api, const struct model_key *key, struct pod_target *target);
/* Hooks for `struct api_kind`. */
json_t *pods_unstored(struct api *api, const struct model_key *key);

#endif
