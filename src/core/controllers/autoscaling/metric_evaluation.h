/* Evaluates an autoscaler's metrics, both as a load for the scaling algorithm and for
 * display. */
#ifndef SHOAL_CONTROLLERS_AUTOSCALING_METRIC_EVALUATION_H
#define SHOAL_CONTROLLERS_AUTOSCALING_METRIC_EVALUATION_H

#include <jansson.h>

#include "model/decode/workload.h"
#include "src/core/controllers/autoscaling/algorithm_and_stabilization.h"
#include "src/core/controllers/autoscaling/scale_target.h"
#include "src/core/controllers/reconcile/object_controller.h"

struct metric_context {
    const struct object_view *view;
    const struct scale_target *target;
    const struct model_workload *workload; /* The first of `target`; zeroed if it has none. */
    uint32_t replicas;                     /* The current replica count. */
    bool is_model;                         /* See `struct yielding`. */
};

struct metric_value {
    /* The metric as input for the scaling algorithm. `load.target` is 0 if unknown. */
    struct scaling_load load;
    const char *unknown; /* Why the metric is unknown; NULL if it is known. */
    bool lacks_request;  /* It is unknown because the pods do not request the resource. */
    json_t *shown;       /* An entry for status.currentMetrics; owned by the caller. */
};

/* Returns the `metric_hash` of the gauges that the pods' nodes report for a metric, or 0. */
uint64_t metric_gauge_hash(const struct kube_metric_spec *metric);
/* Evaluates a "Resource" or "ContainerResource" metric: the CPU or memory usage of the pods, or of
 * one container of each. */
void metric_of_pods(const struct metric_context *ctx, const struct kube_metric_spec *metric,
                    struct metric_value *ret_value);
/* Evaluates an "Object" metric: the rate or concurrency of the requests that the ingress proxies
 * forward for `counted`, an Ingress or a Service. `counted` is NULL if the object does not exist.
 */
void metric_of_requests(const struct metric_context *ctx, const struct kube_metric_spec *metric,
                        const struct store_object *counted, struct metric_value *ret_value);

/* ---- adapter_metrics.c */
struct metric_sample;
/* Reduces an adapter's report (shoal/autoscaling.h). */
void metric_sample_read(const struct store *store, const struct scale_target *target,
                        const struct kube_metric_report *report, struct metric_sample *ret_sample);
/* Identifies a MetricIdentifier in a `struct wire_pod_metric`. */
uint64_t metric_hash(const struct kube_metric_identifier *identifier);
/* Evaluates a "Pods", "Object" or "External" metric from its last sample. */
void metric_of_adapter(const struct metric_context *ctx, const struct kube_metric_spec *metric,
                       struct metric_value *ret_value);

#endif
