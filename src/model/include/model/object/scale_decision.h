/* An autoscaler stores its replica count in a separate ScaleDecision object, so that controllers
 * never modify user-written objects. The decision overrides the target's `replicas`, until a user
 * chooses another count (ADR 0257). */
#ifndef SHOAL_MODEL_OBJECT_SCALE_DECISION_H
#define SHOAL_MODEL_OBJECT_SCALE_DECISION_H

#include "base/buf.h"
#include "model/kind.h"
#include "model/kube/shoal.h"

/* Builds the name of the target's ScaleDecision, such as "deployment.web". Returns false if it is
 * too long. */
bool model_decision_name(const struct model_key *target,
                         char ret_name[static MODEL_NAME_CHARS_MAX + 1]);
/* Builds the key of the target's ScaleDecision. Returns false if the kind is not scalable or the
 * name is too long. */
bool model_decision_key(const char *target, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Builds the target's key from a ScaleDecision's key. Returns false for any other key. */
bool model_decision_target(const char *key, char ret_target[static MODEL_KEY_TEXT_BYTES_MAX]);
/* A workload's basis identifies the last choice of a count by a user. It is `shoal.basis`, which
 * clients neither see nor write, or else the stored count. Values from this one on are ordered. */
#define MODEL_BASIS_ORDERED_MIN ((int64_t)1 << 32)
/* Here and below, `workload` is canonical, and `decision` is unset if there is none. */
int64_t model_scale_basis(struct bytes workload);
/* Returns the basis from which the decision was made, or `absent`. */
int64_t model_decision_basis(const struct kube_scale_decision *decision, int64_t absent);
/* Returns the decision's count, or `replicas` if that is 0 or a user has overridden the decision.
 */
uint32_t model_decided_replicas(const struct kube_scale_decision *decision, int64_t basis,
                                uint32_t replicas);
uint32_t model_stored_replicas(struct bytes workload);
uint32_t model_effective_replicas(const struct kube_scale_decision *decision,
                                  struct bytes workload);
/* Returns true if the autoscaler, and not a user, has scaled the workload to zero. */
bool model_is_idle(const struct kube_scale_decision *decision, struct bytes workload);
/* Returns the node that should run the target's first pod, because it ran the last one before the
 * target was scaled to zero. Returns 0 if there is none. */
uint64_t model_decided_node(const struct kube_scale_decision *decision);

/* A decision that lacked a metric has "failure": {"type", "cause", "since"}, with the type of that
 * metric, one of these causes, and the time in milliseconds. */
#define MODEL_CAUSE_NO_REQUEST   "NoRequest"
#define MODEL_CAUSE_NO_READY_POD "NoReadyPod"
#define MODEL_CAUSE_NO_VALUE     "NoValue"

/* Clients see `replicas: 0` in a target that its autoscaler has scaled to zero. Writing that back
 * must not count as the user's choice, so they also see this annotation with the stored count. */
#define MODEL_ANNOTATION_IDLE_REPLICAS "shoal.dev/idle-replicas"
/* Removes that annotation from a workload that a client wrote, and restores the count that it holds
 * if `replicas` is still 0. `workload` may be invalid. */
void model_restore_idle_replicas(json_t *workload);

/* Returns true if a `scaleTargetRef` names a custom object. Its decision does not replace its
 * count, but is written to it, and also has "fromReplicas": the count to which it applies. */
bool model_scale_target_is_custom(const json_t *reference);

/* The metrics that Shoal measures itself: the API group of CPU and memory usage, and the Object
 * metrics of an Ingress or Service. */
#define MODEL_RESOURCE_METRICS_GROUP "metrics.k8s.io"
#define MODEL_METRIC_REQUESTS        "requests-per-second"
#define MODEL_METRIC_CONCURRENCY     "concurrent-requests"

/* Returns the member of a MetricSpec or MetricStatus that belongs to its type, or NULL. */
json_t *model_metric_source(const json_t *metric);
/* Returns true if a MetricSpec is read from the custom or external metrics API. */
bool model_metric_needs_adapter(const struct kube_metric_spec *metric);
/* Identifies a container's usage of "cpu" (millicores) or "memory" (KiB) among the gauges of its
 * pod (proto/placement.md 8.2). */
uint64_t model_container_metric_hash(const char *container, const char *resource);

#endif
