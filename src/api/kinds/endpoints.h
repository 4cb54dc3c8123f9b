/* Generates the Endpoints and EndpointSlice objects of a Service. */
#ifndef SHOAL_API_KINDS_ENDPOINTS_H
#define SHOAL_API_KINDS_ENDPOINTS_H

#include "api_internal.h"
#include "service/service.h"

/* Maximum slices per Service. Each distinct set of ports, such as during a rollout, needs a
 * slice. */
#define ENDPOINTS_SLICES_MAX 10

/* Returns the Service's Endpoints object. `index` must be 0. */
json_t *endpoints_present(struct api *api, const struct service *service, size_t index);
/* Returns the slice named "SERVICE-INDEX". The endpoints in a slice have the same ports. */
json_t *endpoints_present_slice(struct api *api, const struct service *service, size_t index);
size_t endpoints_slices_count(const struct service *service);

#endif
