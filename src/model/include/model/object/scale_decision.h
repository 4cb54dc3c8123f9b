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

/* Returns true if a `scaleTargetRef` names a custom object. Its decision does not replace its
 * count, but is written to it, and also has "fromReplicas": the count to which it applies. */
bool model_scale_target_is_custom(const json_t *reference);

/* The metrics that Shoal measures itself: the API group of CPU and memory usage, and the Object
 * metric of an Ingress or Service. */
#define MODEL_RESOURCE_METRICS_GROUP "metrics.k8s.io"
#define MODEL_METRIC_REQUESTS        "requests-per-second"

/* Returns the member of a MetricSpec or MetricStatus that belongs to its type, or NULL. */
json_t *model_metric_source(const json_t *metric);
/* Returns true if a MetricSpec is read from the custom or external metrics API. */
bool model_metric_needs_adapter(const json_t *metric);

#endif
