/* Workloads that an autoscaler has scaled to zero (docs/adr/0120). */
#ifndef SHOAL_API_KINDS_AUTOSCALER_STATUS_H
#define SHOAL_API_KINDS_AUTOSCALER_STATUS_H

#include <jansson.h>

#include "service/service.h"

struct api;

/* Sets MODEL_ANNOTATION_IDLE_REPLICAS. Takes ownership of `count`. `workload` may be invalid. */
void autoscaled_mark_idle(json_t *workload, json_t *count);
/* Returns true if the Service selects such a workload, and has only terminating pods, or a
 * model that is being swapped in. Adds the bytes that it reads to `spent_bytes`, and returns false
 * once they are too many. */
bool autoscaled_service_is_idle(struct api *api, const struct service *service,
                                size_t *spent_bytes);
/* Returns true if the autoscaler, and not a user, has scaled the workload to zero. */
bool autoscaled_is_idle(struct api *api, const char *key);

#endif
