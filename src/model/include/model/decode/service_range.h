/* The Service range: the IPv4 subnet of a cluster's cluster IPs, in host byte order. It is chosen
 * when the cluster is created and never changes (docs/adr/0155). */
#ifndef SHOAL_MODEL_DECODE_SERVICE_RANGE_H
#define SHOAL_MODEL_DECODE_SERVICE_RANGE_H

#include <stdint.h>

#include "base/error.h"
#include "base/ranges.h"

/* 10.96.0.0/12, as in kubeadm. */
#define MODEL_SERVICE_RANGE_DEFAULT       ((struct number_range){0x0a600000, 0x0a6fffff})
#define MODEL_SERVICE_RANGE_TEXT_BYTES    20
#define MODEL_SERVICE_RANGE_ENCODED_BYTES 4

/* Returns true if a Service range can contain `ip`: it is private (RFC 1918) or shared (RFC
 * 6598). */
bool model_service_range_may_contain(uint32_t ip);
/* Parses a subnet of such addresses, from /12 to /24. Fails with ERROR_INVALID. */
int model_service_range_parse(const char *text, struct number_range *ret_range,
                              struct error *error);
uint8_t model_service_range_bits(struct number_range range);
/* Returns `text`, such as "10.96.0.0/12". */
const char *model_service_range_format(struct number_range range,
                                       char text[static MODEL_SERVICE_RANGE_TEXT_BYTES]);
/* The encoding is the first three bytes of the network, then the prefix length. Bytes that are not
 * a valid range decode as the default. */
void model_service_range_encode(struct number_range range,
                                uint8_t ret_bytes[static MODEL_SERVICE_RANGE_ENCODED_BYTES]);
struct number_range
model_service_range_decode(const uint8_t bytes[static MODEL_SERVICE_RANGE_ENCODED_BYTES]);

static inline bool model_service_range_contains(struct number_range range, uint32_t ip)
{
    return range.first <= ip && ip <= range.last;
}

/* The addresses of the built-in Services, at the offsets that Kubernetes clusters use. */
static inline uint32_t model_api_service_ip(struct number_range range)
{
    return range.first + 1;
}

static inline uint32_t model_dns_service_ip(struct number_range range)
{
    return range.first + 10;
}

#endif
