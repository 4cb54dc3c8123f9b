/* Admission checks that keep one namespace from taking the traffic of another (docs/adr/0056). */
#ifndef SHOAL_API_ADMISSION_PORT_CONFLICTS_H
#define SHOAL_API_ADMISSION_PORT_CONFLICTS_H

#include "src/api/request/request.h"

/* Checks an Ingress's hosts and namespace budget, a LoadBalancer Service's ports, or a workload's
 * host ports. Sends an error response and returns false on denial. */
bool exposure_allows(struct api_request *request, const char *key,
                     const struct model_object *object);
/* The `record` hooks for service/port_requests.h. The second is also for the Gateway API. */
bool exposure_record_service(struct api_request *request, const struct model_object *object,
                             json_t *json);
bool exposure_record_ingress(struct api_request *request, const struct model_object *object,
                             json_t *json);
/* Records in an object of the Gateway API what it must not claim. Leaves other objects alone. */
void exposure_note_catch_all(struct api_request *request, const struct resource_path *path,
                             json_t *json);
/* Like `exposure_allows`, for a deletion, which can make Shoal serve other objects. */
bool exposure_allows_deletion(struct api_request *request, const struct resource_path *path);
/* Returns true, and appends why, if the pods of `after` have a host port that tenants may not use,
 * and that those of `before` lack. */
bool exposure_is_gained(struct api *api, struct bytes before, struct bytes after,
                        struct buf *reason);

#endif
