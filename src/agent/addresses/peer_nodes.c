#include "src/agent/addresses/peer_nodes.h"

#include <string.h>

#include "base/address_scope.h"
#include "base/array.h"
#include "base/bytes.h"
#include "shoal/paths.h"
#include "src/agent/addresses/subnet.h"

static struct address advertised_by(const struct wire_member *record)
{
    struct address address = {.port = record->address.port};
    ARRAY_COPY(address.ip, record->address.ip);
    return address;
}

static bool has_tunnel_key(const struct wire_member *record)
{
    return record->tunnel_key.size_bytes == PODNET_KEY_BYTES;
}

static bool always_encrypts(const struct wire_member *record)
{
    return record->wireguard_only || record->behind_nat ||
           (ip_is_public(record->address.ip) && has_tunnel_key(record));
}

/* If the direct path would be encrypted, both hops must be. Each end sees only its own hop, so they
 * decide from the records. */
static bool may_relay(const struct wire_member *relay, const struct wire_member *a,
                      const struct wire_member *b)
{
    if (!always_encrypts(a) && !always_encrypts(b))
        return true;
    return has_tunnel_key(relay) && has_tunnel_key(a) && has_tunnel_key(b) &&
           (always_encrypts(relay) || (always_encrypts(a) && always_encrypts(b)));
}

struct podnet_node peer_node_of(const struct core *core, const struct wire_member *peer)
{
    const struct wire_member *self = core_member_record(core, core_self(core));
    const struct core_link link = core_link(core, peer->node);
    const struct wire_member *relay =
        link.path >= CORE_PATH_RELAY ? core_member_record(core, link.relay) : NULL;
    struct subnet subnet;
    struct podnet_node node = {
        .node = advertised_by(peer),
        /* VXLAN can be read and forged in transit, so it stays within a zone. */
        .may_tunnel = bytes_equal(peer->zone, self->zone),
        .encrypts = peer->wireguard_only || peer->behind_nat || self->behind_nat,
        /* Both nodes decide from the advertised addresses, so they agree even behind NAT. */
        .is_public = ip_is_public(self->address.ip) || ip_is_public(peer->address.ip),
        .behind_nat = peer->behind_nat};
    if (has_tunnel_key(peer))
        ARRAY_COPY(node.key, peer->tunnel_key.data);
    if (subnet_decode(peer->pod_subnet, &subnet)) {
        node.subnet = subnet.network;
        node.prefix_bits = subnet.prefix_bits;
    }
    if (relay != NULL && may_relay(relay, self, peer) && subnet_decode(relay->pod_subnet, &subnet))
        node.relay = subnet.network;
    return node;
}

struct address peer_node_address(const struct core *core, const struct wire_member *peer)
{
    struct subnet subnet;
    if (peer->node == core_self(core) ||
        (!peer->behind_nat && core_link(core, peer->node).relay == 0) ||
        !subnet_decode(peer->pod_subnet, &subnet))
        return advertised_by(peer);
    subnet.network.ip[15]++; /* The gateway is the subnet's first address. */
    subnet.network.port = peer->address.port;
    return subnet.network;
}
