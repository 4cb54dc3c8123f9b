#include "model/decode/service_range.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/big_endian.h"
#include "base/cidr.h"
#include "base/integer.h"
#include "model/decode/address_pool.h"

/* kube-apiserver allows no wider range. The encoding has no place for a narrower one. */
#define RANGE_BITS_MIN 12
#define RANGE_BITS_MAX 24
/* The prefix length that `struct cidr` gives to all of IPv4. */
#define RANGE_MAPPED_BITS 96

bool model_service_range_may_contain(uint32_t ip)
{
    return ip >> 24 == 10 || ip >> 20 == 0xac1 || ip >> 16 == 0xc0a8 ||
           ip >> 22 == 0x64400000 >> 22;
}

static bool is_service_range(uint32_t network, int bits)
{
    if (bits < RANGE_BITS_MIN || bits > RANGE_BITS_MAX)
        return false;
    const struct number_range range = ranges_of_subnet(network, (uint8_t)bits);
    return network << bits == 0 && model_service_range_may_contain(range.first) &&
           model_service_range_may_contain(range.last);
}

int model_service_range_parse(const char *text, struct number_range *ret_range, struct error *error)
{
    struct cidr cidr;
    struct address address = {.port = 0};
    struct error ignored = ERROR_INIT;
    if (cidr_parse(text, &cidr, &ignored) == 0)
        ARRAY_COPY(address.ip, cidr.ip);
    const uint32_t network = load_be32(address.ip + 12);
    if (!address_is_ipv4(&address) || !is_service_range(network, cidr.bits - RANGE_MAPPED_BITS))
        return error_set(error, ERROR_INVALID,
                         "'%.64s' must be a /%d to /%d subnet of 10.0.0.0/8, 172.16.0.0/12, "
                         "192.168.0.0/16 or 100.64.0.0/10, such as 10.43.0.0/16",
                         text, RANGE_BITS_MIN, RANGE_BITS_MAX);
    *ret_range = ranges_of_subnet(network, (uint8_t)(cidr.bits - RANGE_MAPPED_BITS));
    return 0;
}

uint8_t model_service_range_bits(struct number_range range)
{
    return (uint8_t)(32 - __builtin_popcount(range.last - range.first));
}

const char *model_service_range_format(struct number_range range,
                                       char text[static MODEL_SERVICE_RANGE_TEXT_BYTES])
{
    char network[MODEL_IPV4_TEXT_BYTES];
    snprintf(text, MODEL_SERVICE_RANGE_TEXT_BYTES, "%s/%u", model_ipv4_format(range.first, network),
             model_service_range_bits(range));
    return text;
}

void model_service_range_encode(struct number_range range,
                                uint8_t ret_bytes[static MODEL_SERVICE_RANGE_ENCODED_BYTES])
{
    store_be(ret_bytes, range.first | model_service_range_bits(range), 4);
}

struct number_range
model_service_range_decode(const uint8_t bytes[static MODEL_SERVICE_RANGE_ENCODED_BYTES])
{
    const uint32_t network = load_be32(bytes) & ~UINT32_C(0xff);
    return is_service_range(network, bytes[3]) ? ranges_of_subnet(network, bytes[3])
                                               : MODEL_SERVICE_RANGE_DEFAULT;
}
