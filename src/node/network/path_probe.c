/* Encodes and decodes the datagrams of path probes (proto/probes.md). */
#include "network/path_probe.h"

#include <string.h>

#include "base/assert.h"
#include "base/big_endian.h"

#define PROBE_MAGIC 0x73686f31u /* "sho1" */

enum { PROBE_FLAGS_AT = 4, PROBE_TOKEN_AT = 5, PROBE_PADDING_AT = 13 };
enum { PROBE_IS_RESPONSE = 1, PROBE_DIRECT_FAILS = 2 };

static_assert(PATH_PROBE_BYTES_MIN == PATH_PROBE_HEADERS_BYTES + PROBE_PADDING_AT, "sizes");

uint32_t path_probe_ip(uint32_t network, uint8_t prefix_bits, enum path_kind kind)
{
    ASSERT(prefix_bits > 0 && prefix_bits < 32);
    return kind == PATH_TUNNEL ? network : network | UINT32_MAX >> prefix_bits;
}

struct bytes path_probe_encode(const struct path_probe *probe,
                               uint8_t storage[static PATH_PROBE_BYTES_MAX])
{
    ASSERT(probe->size_bytes >= PATH_PROBE_BYTES_MIN && probe->size_bytes <= PATH_PROBE_BYTES_MAX);
    const size_t size_bytes = (size_t)probe->size_bytes - PATH_PROBE_HEADERS_BYTES;
    memset(storage, 0, size_bytes);
    store_be(storage, PROBE_MAGIC, PROBE_FLAGS_AT);
    storage[PROBE_FLAGS_AT] = (uint8_t)((probe->is_response ? PROBE_IS_RESPONSE : 0) |
                                        (probe->direct_fails ? PROBE_DIRECT_FAILS : 0));
    store_be(storage + PROBE_TOKEN_AT, probe->token, sizeof(probe->token));
    return (struct bytes){storage, size_bytes};
}

bool path_probe_decode(struct bytes payload, struct path_probe *ret_probe)
{
    if (payload.size_bytes < PROBE_PADDING_AT ||
        payload.size_bytes > PATH_PROBE_BYTES_MAX - PATH_PROBE_HEADERS_BYTES ||
        load_be(payload.data, PROBE_FLAGS_AT) != PROBE_MAGIC)
        return false;
    *ret_probe = (struct path_probe){
        .is_response = (payload.data[PROBE_FLAGS_AT] & PROBE_IS_RESPONSE) != 0,
        .direct_fails = (payload.data[PROBE_FLAGS_AT] & PROBE_DIRECT_FAILS) != 0,
        .token = load_be(payload.data + PROBE_TOKEN_AT, sizeof(ret_probe->token)),
        .size_bytes = (uint16_t)(payload.size_bytes + PATH_PROBE_HEADERS_BYTES)};
    return true;
}
