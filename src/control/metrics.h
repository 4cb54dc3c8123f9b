/* What an autoscaler's metrics come to: the load that decides how many pods there are (scaling.h),
 * and the same as users see it. */
#ifndef SHOAL_CONTROL_METRICS_H
#define SHOAL_CONTROL_METRICS_H

#include <jansson.h>

#include "objects.h"
#include "scaling.h"
#include "spec/workload.h"

struct metric_scene {
    const struct object_view *view;
    const struct store_object *target; /* what is scaled */
    const struct spec_workload *workload;
    uint32_t replicas; /* that it has now */
};

struct metric_value {
    struct scaling_load load; /* a target of 0: nothing can be said */
    const char *unknown;      /* why; NULL: all is known */
    json_t *shown;            /* as status.currentMetrics has it; the caller's */
};

/* "Resource": processor or memory of the pods. */
void metric_of_pods(const struct metric_scene *scene, const json_t *metric,
                    struct metric_value *ret_value);
/* "Object": requests that the machines' proxies pass on for `counted`, an Ingress or a Service;
 * NULL: there is none of that name. */
void metric_of_requests(const struct metric_scene *scene, const json_t *metric,
                        const struct store_object *counted, struct metric_value *ret_value);

#endif
