/* Generates the Endpoints and EndpointSlice objects of a Service. */
#ifndef SHOAL_API_KINDS_GENERATED_ENDPOINTS_H
#define SHOAL_API_KINDS_GENERATED_ENDPOINTS_H

#include "service/service.h"
#include "src/api/api_internal.h"

/* Maximum slices per Service. Each distinct set of ports, such as during a rollout, needs a
 * slice. */
#define ENDPOINTS_SLICES_MAX 10

/* Returns true if the Service, which may be NULL, has generated Endpoints. */
bool endpoints_are_generated(const struct service *service);
/* Returns the Service's Endpoints object. `index` must be 0. */
json_t *endpoints_present(struct api *api, const struct service *service, size_t index);
/* Returns a slice. The endpoints in a slice have the same ports. */
json_t *endpoints_present_slice(struct api *api, const struct service *service, size_t index);
/* `service` may be NULL. */
size_t endpoints_slices_count(struct api *api, const struct service *service);
/* Appends the name of a slice. */
void endpoints_slice_name(const struct service *service, size_t index, struct buf *name);
/* Reports a change to the endpoints of the API's Service to watches, if there is one. */
void endpoints_note_api_service(struct api *api);
/* Reports the slices that mirror the Endpoints with this key. */
void endpoints_note_written(struct api *api, const char *key);
/* Reports the Endpoints and EndpointSlices of the Services that have changed. */
void endpoints_note_services(struct api *api);

#endif
