/* The fields that a pod has in addition to those of its template. They are derived and never stored
 * in the workload, so they do not affect its template hash. */
#ifndef SHOAL_MODEL_POD_IDENTITY_H
#define SHOAL_MODEL_POD_IDENTITY_H

#include <jansson.h>

#include "base/buf.h"
#include "model/kind.h"

#define MODEL_LABEL_CONTROLLER_UID        "batch.kubernetes.io/controller-uid"
#define MODEL_LABEL_CONTROLLER_UID_LEGACY "controller-uid"
/* On a pod that a revision owns, the UID of the workload that owns the revision. */
#define MODEL_ANNOTATION_WORKLOAD "shoal.dev/workload-uid"

/* Identifies the workload and the template that a pod was created from. */
struct model_pod_origin {
    const uint8_t *workload_uid; /* 16 bytes. */
    uint64_t template_hash;
};

/* Parses the key in an assignment, such as "deployments.apps/default/web". */
bool model_workload_key(struct bytes text, struct model_key *ret_key);
/* Formats the key of the workload's pod with this name. Returns `text`. */
const char *model_pod_key(struct bytes workload_key, struct bytes name,
                          char text[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Returns the value that `model_pod_add_labels` gives the label `key`, which it appends to the
 * empty buffer `text`, or NULL. */
const char *model_pod_shared_label(const struct model_kind_info *kind, const char *workload_name,
                                   const struct model_pod_origin *origin, const char *key,
                                   struct buf *text);
/* Adds the labels that all pods of one template share, such as pod-template-hash. `workload` is the
 * parsed workload. */
void model_pod_add_labels(const struct model_kind_info *kind, const json_t *workload,
                          const struct model_pod_origin *origin, json_t *labels);
/* Returns the labels, annotations and spec of the pod at `place`, as a new template, or NULL if the
 * workload has none. The members of its spec may be shared with the workload. */
json_t *model_pod_from_template(const struct model_kind_info *kind, json_t *workload,
                                const struct model_pod_origin *origin,
                                const struct model_pod_identity *place);
/* Appends a copy of the workload with that template. Returns false and appends nothing if the
 * template needs no additions. */
bool model_pod_individualize(struct bytes canonical, const struct model_pod_origin *origin,
                             const struct model_pod_identity *place, struct buf *ret_canonical);
/* Returns true if the pod, as clients see it, belongs to the workload or revision with this UID. */
bool model_pod_belongs_to(const json_t *pod, const char *uid);

#endif
