/* Classifies IP addresses, so that a tenant cannot direct the agent at the host's own services. */
#include "base/address_scope.h"

#include <string.h>

#include "base/array.h"
#include "base/big_endian.h"

struct network {
    uint8_t ip[16];
    unsigned int bits;
    enum address_scope scope;
};

#define IPV4(a, b, c, d) {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, (a), (b), (c), (d)}

static const struct network networks[] = {
    {IPV4(127, 0, 0, 0), 96 + 8, ADDRESS_SCOPE_LOOPBACK},
    {IPV4(0, 0, 0, 0), 96 + 8, ADDRESS_SCOPE_LOOPBACK}, /* Linux treats 0.0.0.0 as local. */
    {{0}, 127, ADDRESS_SCOPE_LOOPBACK},                 /* Matches both "::" and "::1". */
    {IPV4(169, 254, 0, 0), 96 + 16, ADDRESS_SCOPE_LINK_LOCAL},
    {{0xfe, 0x80}, 10, ADDRESS_SCOPE_LINK_LOCAL},
    /* 169.254.0.0/16 behind NAT64 (RFC 6052). */
    {{0, 0x64, 0xff, 0x9b, [12] = 169, 254}, 96 + 16, ADDRESS_SCOPE_LINK_LOCAL},
    /* Metadata services outside the link-local ranges: AWS (IPv6), Alibaba, Azure and Oracle. */
    {{0xfd, 0x00, 0x0e, 0xc2}, 32, ADDRESS_SCOPE_LINK_LOCAL},
    {IPV4(100, 100, 100, 200), 128, ADDRESS_SCOPE_LINK_LOCAL},
    {IPV4(168, 63, 129, 16), 128, ADDRESS_SCOPE_LINK_LOCAL},
    {IPV4(192, 0, 0, 192), 128, ADDRESS_SCOPE_LINK_LOCAL},
};

static bool is_inside(const struct network *network, const uint8_t ip[static 16])
{
    unsigned int bytes = network->bits / 8;
    unsigned int bits = network->bits % 8;
    if (memcmp(network->ip, ip, bytes) != 0)
        return false;
    return bits == 0 || ((network->ip[bytes] ^ ip[bytes]) >> (8 - bits)) == 0;
}

enum address_scope address_scope_of(const struct address *address)
{
    for (size_t i = 0; i < ARRAY_LENGTH(networks); i++)
        if (is_inside(&networks[i], address->ip))
            return networks[i].scope;
    return ADDRESS_SCOPE_GLOBAL;
}

bool address_is_allowed(const struct address *address, unsigned int scopes)
{
    return ((unsigned int)address_scope_of(address) & ~scopes) == 0;
}

bool address_scope_ipv4_network(enum address_scope scope, size_t index, uint32_t *ret_network,
                                uint8_t *ret_prefix_bits)
{
    static const struct network ipv4 = {IPV4(0, 0, 0, 0), 96, ADDRESS_SCOPE_GLOBAL};
    for (size_t i = 0; i < ARRAY_LENGTH(networks); i++) {
        if (networks[i].scope != scope || !is_inside(&ipv4, networks[i].ip) || index-- > 0)
            continue;
        *ret_network = (uint32_t)load_be(networks[i].ip + 12, 4);
        *ret_prefix_bits = (uint8_t)(networks[i].bits - ipv4.bits);
        return true;
    }
    return false;
}

bool ip_is_public(const uint8_t ip[static 16])
{
    static const struct network ipv4 = {.ip = IPV4(0, 0, 0, 0), .bits = 96};
    static const struct network unicast_ipv6 = {.ip = {0x20}, .bits = 3};
    static const struct network private_ipv4[] = {
        {.ip = IPV4(10, 0, 0, 0), .bits = 96 + 8},     {.ip = IPV4(172, 16, 0, 0), .bits = 96 + 12},
        {.ip = IPV4(192, 168, 0, 0), .bits = 96 + 16}, {.ip = IPV4(100, 64, 0, 0), .bits = 96 + 10},
        {.ip = IPV4(169, 254, 0, 0), .bits = 96 + 16}, {.ip = IPV4(127, 0, 0, 0), .bits = 96 + 8},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(private_ipv4); i++)
        if (is_inside(&private_ipv4[i], ip))
            return false;
    return is_inside(&ipv4, ip) || is_inside(&unicast_ipv6, ip);
}
