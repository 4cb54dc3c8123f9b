/* Endpoints and EndpointSlices that are made for Services, as clients read them. */
#ifndef SHOAL_API_ENDPOINTS_H
#define SHOAL_API_ENDPOINTS_H

#include "api_internal.h"
#include "service/service.h"

/* Versions of one workload whose ports differ, and that run at the same time. */
#define ENDPOINTS_SLICES_MAX 10

/* `index` is 0: there is one. */
json_t *endpoints_present(struct api *api, const struct service *service, size_t index);
/* "web-0": their number says which ports they have in common. */
json_t *endpoints_present_slice(struct api *api, const struct service *service, size_t index);
size_t endpoints_slices_count(const struct service *service);

#endif
