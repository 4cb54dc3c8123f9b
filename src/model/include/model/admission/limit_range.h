/* Applies LimitRanges like the Kubernetes LimitRanger, but only once, when the workload is written.
 * Containers get default requests and limits, and amounts out of range are rejected. */
#ifndef SHOAL_MODEL_ADMISSION_LIMIT_RANGE_H
#define SHOAL_MODEL_ADMISSION_LIMIT_RANGE_H

#include <jansson.h>

#include "model/load.h"

/* Annotation that lists the requests and limits that were defaulted, in the Kubernetes format. */
#define MODEL_ANNOTATION_LIMITS "kubernetes.io/limit-ranger"

/* Adds the defaults of the canonical LimitRange `range` to the pods of `document`, an unvalidated
 * object of kind `info`. Invalid fields are left unchanged. */
void model_limitrange_complete(const json_t *range, const struct model_kind_info *info,
                               json_t *document);
/* Copies the default requests and limits from `before`, the stored object, into `document`. A pod's
 * resources are immutable, so later changes to LimitRanges must not affect them. */
void model_limitrange_keep(json_t *before, const struct model_kind_info *info, json_t *document);

/* Adds an issue for each amount in the canonical `object` that `range` forbids. Returns the number
 * of issues. */
size_t model_limitrange_check(const json_t *range, json_t *object,
                              const struct model_kind_info *info, struct model_issues *issues);

/* Returns the `resources` of the only container of a pod, with the smallest requests of CPU and
 * memory that `items` allow, and the limits that are closest to the given ones. `items` are the
 * `spec.limits` of all LimitRanges of the namespace. The caller owns the result. */
json_t *model_limitrange_least(const json_t *items, uint64_t cpu_milli, uint64_t memory_bytes);

#endif
