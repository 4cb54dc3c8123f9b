/* An autoscaler stores its replica count in a separate ScaleDecision object, so that controllers
 * never modify user-written objects. The decision overrides the target's `replicas`, unless a user
 * has scaled the target to 0. */
#ifndef SHOAL_MODEL_OBJECT_SCALE_DECISION_H
#define SHOAL_MODEL_OBJECT_SCALE_DECISION_H

#include "base/buf.h"
#include "model/kind.h"

/* Builds the name of the target's ScaleDecision, such as "deployment.web". Returns false if it is
 * too long. */
bool model_decision_name(const struct model_key *target,
                         char ret_name[static MODEL_NAME_CHARS_MAX + 1]);
/* Builds the key of the target's ScaleDecision. Returns false if the kind is not scalable or the
 * name is too long. */
bool model_decision_key(const char *target, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Builds the target's key from a ScaleDecision's key. Returns false for any other key. */
bool model_decision_target(const char *key, char ret_target[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Returns the effective replica count. `body` is the canonical ScaleDecision, or empty if there is
 * none. */
uint32_t model_decided_replicas(struct bytes body, uint32_t replicas);
/* Returns true if the canonical `body` has a `spec.FIELD` of 0. */
bool model_spec_is_zero(struct bytes body, const char *field);
/* Returns the node that should run the target's first pod, because it ran the last one before the
 * target was scaled to zero. Returns 0 if there is none. */
uint64_t model_decided_node(struct bytes body);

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
bool model_metric_needs_adapter(const json_t *metric);
/* Identifies a container's usage of "cpu" (millicores) or "memory" (KiB) among the gauges of its
 * pod (proto/placement.md 8.2). */
uint64_t model_container_metric_hash(const char *container, const char *resource);

#endif
