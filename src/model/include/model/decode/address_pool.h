/* AddressPools: the floating addresses that an administrator permits (docs/adr/0086). Addresses are
 * IPv4, in host byte order. */
#ifndef SHOAL_MODEL_DECODE_ADDRESS_POOL_H
#define SHOAL_MODEL_DECODE_ADDRESS_POOL_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/ranges.h"

/* The floating address of a Service. The API server sets it. */
#define MODEL_ANNOTATION_FLOATING_ADDRESS "shoal.dev/floating-address"
/* As a value of that annotation, requests an address for an existing Service. */
#define MODEL_FLOATING_ADDRESS_AUTO "auto"
/* As a value, keeps a write from allocating an address. The API does not store it. */
#define MODEL_FLOATING_ADDRESS_NONE "none"

/* Maximum addresses in all pools together. One node may have to hold them all. */
#define MODEL_POOL_ADDRESSES_MAX 256
#define MODEL_POOL_ITEMS_MAX     64 /* Maximum ranges of a pool, and maximum namespaces. */
#define MODEL_IPV4_TEXT_BYTES    16

/* Parses "192.0.2.7". Returns 0 for anything else. */
uint32_t model_ipv4_parse(const char *text);
/* Returns `text`. */
const char *model_ipv4_format(uint32_t ip, char text[static MODEL_IPV4_TEXT_BYTES]);
/* Parses "192.0.2.7", "192.0.2.8-192.0.2.15" or "192.0.2.8/29". Returns false for anything else,
 * and for more than MODEL_POOL_ADDRESSES_MAX addresses. */
bool model_ipv4_range_parse(const char *text, struct number_range *ret_range);

struct model_address_pool {
    uint32_t ingress_ip, api_ip; /* 0 if unset. They may be equal. */
    struct number_set addresses; /* For Services. Sorted. */
    /* The namespaces whose Services may use `addresses`. If there are none, all may. */
    const char *const *namespaces;
    size_t namespaces_count;
    bool auto_assign; /* Services get an address without requesting it. */

    void *memory;
};

/* Fails with ERROR_CORRUPT if `canonical` is not a canonical AddressPool. */
int model_address_pool_decode(struct bytes canonical, struct model_address_pool *ret_pool,
                              struct error *error);
void model_address_pool_fini(struct model_address_pool *pool);
/* Returns the number of addresses that count toward MODEL_POOL_ADDRESSES_MAX. */
size_t model_address_pool_size(const struct model_address_pool *pool);

/* Returns the value of MODEL_ANNOTATION_FLOATING_ADDRESS in a Service document, or "". */
const char *model_service_floating_annotation(const json_t *service);
void model_service_set_floating_annotation(json_t *service, const char *value);
/* Sets the floating address of a Service document. 0 removes it. */
void model_service_set_floating_ip(json_t *service, uint32_t ip);

#endif
