/* The datagrams that probe endpoints exchange (proto/probes.md). */
#ifndef SHOAL_NETWORK_PATH_PROBE_H
#define SHOAL_NETWORK_PATH_PROBE_H

#include <stdint.h>

#include "base/bytes.h"

#define PATH_PROBE_PORT 7603
/* Sizes are those of the IP packet, like an MTU. */
#define PATH_PROBE_HEADERS_BYTES 28   /* IPv4 and UDP. */
#define PATH_PROBE_BYTES_MIN     41   /* A probe without padding. */
#define PATH_PROBE_BYTES_MAX     1500 /* The MTU of a pod's interface. */

/* The ways to the pods of a peer. Each node has a probe endpoint for each, whose packets take that
 * way no matter which one the pods use. */
enum path_kind { PATH_DIRECT, PATH_TUNNEL };
#define PATH_KINDS 2

struct path_probe {
    bool is_response;
    bool direct_fails; /* The sender cannot reach the receiver's pods by direct routing. */
    uint64_t token;    /* A response repeats that of the request. */
    uint16_t size_bytes;
};

/* Returns the address of a probe endpoint in a pod subnet. These are the two addresses that no pod
 * gets. All addresses are in host byte order. */
uint32_t path_probe_ip(uint32_t network, uint8_t prefix_bits, enum path_kind kind);

/* Returns the UDP payload, which is in `storage`. */
struct bytes path_probe_encode(const struct path_probe *probe,
                               uint8_t storage[static PATH_PROBE_BYTES_MAX]);
/* Returns false if `payload` is not a probe. */
bool path_probe_decode(struct bytes payload, struct path_probe *ret_probe);

#endif
