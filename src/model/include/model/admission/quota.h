/* Computes an object's ResourceQuota usage, in thousandths. Kubernetes counts pods as they are
 * created. Shoal instead counts all pods that an object may have, so that a write over quota fails
 * immediately. */
#ifndef SHOAL_MODEL_ADMISSION_QUOTA_H
#define SHOAL_MODEL_ADMISSION_QUOTA_H

#include <jansson.h>
#include <stdint.h>

#include "model/kind.h"
#include "model/kube/kubernetes.h"
#include "model/units/quantity.h"

/* Maximum data to parse for all quotas of a namespace; each quota needs its own pass. Ten times as
 * much would block the event loop long enough for the watchdog to abort the agent. */
#define MODEL_QUOTA_COST_BYTES_MAX ((size_t)32 << 20)

struct model_quota_object {
    const struct model_kind_info *info;
    json_t *json; /* The canonical object; NULL unless `model_quota_reads` is true for its kind. */
    /* Pods that the object has or may have; 0 if they count toward another object. */
    uint32_t pods_count;
    bool is_only_object; /* A Pod that counts toward "count/pods" and nothing else. */
    /* The class that its pods get if they name none that exists, which can be "". Otherwise NULL.
     */
    const char *default_class;
};

/* Returns true if usage depends on the contents of objects of this kind, not only on their
 * number. */
bool model_quota_reads(const struct model_kind_info *info);
/* Returns the pod spec that determines the usage of an object, or NULL. */
const json_t *model_quota_pod_spec(const struct model_kind_info *info, json_t *object);
/* Returns the PriorityClass that the pods of an object name, or "". */
const char *model_quota_named_class(const struct model_quota_object *object);
/* Returns how many pods a workload runs at once: its replicas, a Job's parallelism, or else
 * `nodes_count`. Returns 0 for other kinds. */
uint32_t model_quota_pods(const struct model_kind_info *info, const json_t *object,
                          uint32_t nodes_count);
/* Returns a new list of the Jobs that `object` is or creates. Its kind must be Job or have such
 * templates. The list is empty if the object is NULL or suspended. */
json_t *model_quota_jobs(const struct model_kind_info *info, json_t *object);
/* Returns the pods that must fit at once for one of those Jobs to start. They borrow from it. */
struct model_quota_object model_quota_first_pods(json_t *job);

/* Returns true if quotas support `resource`, such as "requests.cpu", "pods" or
 * "count/jobs.batch". */
bool model_quota_counts(const char *resource);
/* Returns the name of the CustomResourceDefinition in "count/widgets.example.com", or NULL for any
 * other resource. */
const char *model_quota_definition(const char *resource);
/* Returns the object's usage of `resource`, or 0 if the quota's scopes exclude its pods. */
uint64_t model_quota_amount(const struct kube_resource_quota *quota, const char *resource,
                            const struct model_quota_object *object);
/* Adds the usage of `count` such objects to `used`, which maps the quota's resources to amounts. */
void model_quota_add(const struct kube_resource_quota *quota,
                     const struct model_quota_object *object, uint64_t count, json_t *used);
/* Returns the name of a container that does not specify a resource that the quota limits, or
 * NULL. */
const char *model_quota_unset_container(const struct kube_resource_quota *quota,
                                        const char *resource,
                                        const struct model_quota_object *object);

/* Return a quantity in thousandths, or 0 if it is missing or invalid. */
uint64_t model_amount_milli(const char *quantity);
uint64_t model_quota_milli(const json_t *quantity);
/* Formats an amount, such as "500m", "1Gi" or "3". Returns `text`. */
const char *model_quota_format(const char *resource, uint64_t milli,
                               char text[static MODEL_QUANTITY_TEXT_BYTES_MAX]);

#endif
