/* API hooks for floating addresses (docs/adr/0086). */
#ifndef SHOAL_API_FLOATING_FLOATING_H
#define SHOAL_API_FLOATING_FLOATING_H

#include "shoal/floating.h"
#include "src/api/kinds/kinds.h"

/* ---- address_pools.c */
json_t *addresspool_status(struct api *api, const struct store_object *object);
bool addresspool_admit(struct api_request *request, const struct model_object *object);
/* Appends an entry for each of the Ingresses' floating addresses to a loadBalancer.ingress list. */
void floating_list_ingress(struct api *api, json_t *list);
/* Returns the API's floating addresses as an array of "IP:PORT". */
json_t *floating_list_api(struct api *api);
/* Appends why the address in use is not served, if it is not. Returns a condition's reason. */
const char *floating_why(struct api *api, const struct floating_address *address, struct buf *text);
/* Serves /readyz/traffic, for load balancers and DNS servers outside the cluster. */
void traffic_handle(struct api_request *request);

/* ---- gateway_address.c */
/* Like `floating_assign`, for a custom object. Does nothing unless it is a Gateway. */
bool floating_assign_gateway(struct api_request *request, const struct resource_path *path,
                             json_t *json);

/* ---- service_address.c */
/* Sets or removes the floating address of a Service document. `stored` is the stored Service, or
 * NULL. Sends an error response and returns false if the requested address is not available. */
bool floating_assign(struct api_request *request, const char *namespace_name, json_t *json,
                     const json_t *stored);
/* Appends why the Service's floating address does not work, if it does not. Returns a condition's
 * reason. */
const char *floating_why_service(struct api *api, const struct service *service, struct buf *text);

#endif
