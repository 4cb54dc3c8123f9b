/* The floating addresses that AddressPools permit, and what each is used for (docs/adr/0086).
 * shoal/floating.h chooses the node that holds each. Addresses are IPv4, in host byte order.
 * Results are valid as long as the Service table. */
#ifndef SHOAL_SERVICE_FLOATING_H
#define SHOAL_SERVICE_FLOATING_H

#include "base/ranges.h"
#include "model/kind.h"
#include "service/service.h"

/* An address in use. It belongs to Services of one namespace, to one Gateway, or to the Ingresses,
 * the API or both. */
struct floating_address {
    uint32_t ip;
    bool ingress, api;
    const struct service *service;          /* The oldest. NULL unless it belongs to Services. */
    char gateway[MODEL_KEY_TEXT_BYTES_MAX]; /* The Gateway's key, or "". */
};

/* Returns true if the ingress proxy serves the address. */
bool floating_is_for_proxy(const struct floating_address *address);

/* Maximum Services on one address. Each is compared with all the others. */
#define FLOATING_SERVICES_MAX 64

/* Returns NULL if a Service with this spec can have the address beside its other Services, or else
 * why not, as in "ADDRESS is used by ...". The text names no namespace or Service. */
const char *floating_sharing_obstacle(const struct floating_address *address,
                                      const struct model_service *spec);
/* Returns the Service that has this port of the address, or NULL. */
const struct service *floating_service_at(const struct floating_address *address,
                                          enum model_protocol protocol, uint16_t port);

/* Returns the addresses in use, sorted. */
const struct floating_address *services_floating(const struct services *services,
                                                 size_t *ret_count);
/* Returns NULL if the address is not in use. O(log n). */
const struct floating_address *services_floating_at(const struct services *services, uint32_t ip);

bool services_have_pools(const struct services *services);
/* Returns true if any pool has an address in `range`, for any purpose. */
bool services_pools_overlap(const struct services *services, struct number_range range);
/* Returns true if a Service in the namespace may have the address: it is in a pool, every pool that
 * has it permits the namespace, and it is not for the Ingresses or the API. */
bool services_pools_permit(const struct services *services, const char *namespace_name,
                           uint32_t ip);

/* Returns true if the address is not in use only because the pools no longer permit it for the
 * object that has stored it. That object would take it back, so nothing else may have it.
 * O(Services and Gateways). */
bool services_floating_is_withheld(const struct services *services, uint32_t ip);
/* Visits the keys of the Gateways that have lost an allocated address to an older object, until
 * `visit` returns false. */
void services_each_displaced_gateway(const struct services *services,
                                     bool (*visit)(void *context, const char *key), void *context);

/* Returns true if any pool assigns addresses to the namespace's Services automatically. */
bool services_offer_floating(const struct services *services, const char *namespace_name);
/* Returns a permitted address that is not in use, may be assigned automatically and is not among
 * the normalized `reserved`; or 0. The choice derives from a hash of the name, so
 * nodes that allocate at the same time rarely collide. */
uint32_t services_choose_floating(const struct services *services, const char *namespace_name,
                                  const char *name, struct number_set reserved);

#endif
