/* Tracks the other nodes. direct_or_tunnel_choice.c routes to their pod subnets. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "src/node/network/podnet_internal.h"

static uint32_t last_of(const struct podnet_peer *peer)
{
    return peer->network + ((UINT32_C(1) << (32 - peer->prefix_bits)) - 1);
}

static int compare(const void *a, const void *b)
{
    const struct podnet_peer *x = a, *y = b;
    if (x->network != y->network)
        return x->network < y->network ? -1 : 1;
    return x->rank < y->rank ? -1 : x->rank > y->rank;
}

/* Resolves overlapping subnets. This node's subnet wins, then that of the node listed first. */
static void drop_overlapping(struct podnet *podnet, struct podnet_peer *peers, size_t count)
{
    const struct podnet_peer own = {.network = podnet->network, .prefix_bits = podnet->prefix_bits};
    struct podnet_peer *before = NULL;
    for (size_t i = 0; i < count; i++) {
        struct podnet_peer *peer = &peers[i];
        if (peer->prefix_bits == 0)
            continue;
        if (peer->network <= last_of(&own) && last_of(peer) >= own.network) {
            peer->prefix_bits = 0;
        } else if (before != NULL && peer->network <= last_of(before)) {
            struct podnet_peer *loser = before->rank < peer->rank ? peer : before;
            loser->prefix_bits = 0;
            before = loser == before ? peer : before;
        } else {
            before = peer;
        }
    }
}

static struct podnet_peer *copy_nodes(struct podnet *podnet, const struct podnet_node *nodes,
                                      size_t nodes_count, size_t *ret_count)
{
    struct podnet_peer *peers = MEM_NEW_ARRAY(struct podnet_peer, nodes_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < nodes_count; i++) {
        const struct podnet_node *node = &nodes[i];
        if (!address_is_ipv4(&node->node))
            continue;
        bool has_pods = address_is_ipv4(&node->subnet) &&
                        node->prefix_bits >= PODNET_PREFIX_BITS_MIN &&
                        node->prefix_bits <= PODNET_PREFIX_BITS_MAX;
        peers[count++] = (struct podnet_peer){
            .node = podnet_ip_of(&node->node),
            .gossip_port = node->node.port,
            .network = has_pods ? podnet_ip_of(&node->subnet) : 0,
            .prefix_bits = has_pods ? node->prefix_bits : 0,
            .may_tunnel = node->may_tunnel,
            .encrypts = node->encrypts,
            .is_public = node->is_public,
            .behind_nat = node->behind_nat,
            .relay = address_is_ipv4(&node->relay) ? podnet_ip_of(&node->relay) : 0,
            .rank = i,
            .dirty = true};
        memcpy(peers[count - 1].key, node->key, sizeof(node->key));
    }
    if (count > 1)
        qsort(peers, count, sizeof(peers[0]), compare);
    drop_overlapping(podnet, peers, count);
    *ret_count = count;
    return peers;
}

static bool is_same(const struct podnet_peer *a, const struct podnet_peer *b)
{
    return a->node == b->node && a->gossip_port == b->gossip_port && a->network == b->network &&
           a->prefix_bits == b->prefix_bits && a->may_tunnel == b->may_tunnel &&
           a->encrypts == b->encrypts && a->is_public == b->is_public &&
           a->behind_nat == b->behind_nat && a->relay == b->relay &&
           memcmp(a->key, b->key, sizeof(a->key)) == 0;
}

/* Merges the old and new sorted lists. Unchanged peers keep their state, and routes to departed
 * peers are removed. */
static size_t merge_peers(struct podnet *podnet, struct podnet_peer *peers, size_t count)
{
    size_t old = 0, same_count = 0;
    struct error ignored = ERROR_INIT;
    for (size_t i = 0; i < count || old < podnet->peers_count;) {
        struct podnet_peer *before = old < podnet->peers_count ? &podnet->peers[old] : NULL;
        if (before != NULL && i < count && is_same(before, &peers[i])) {
            before->rank = peers[i].rank;
            peers[i] = *before;
            same_count++;
            old++;
            i++;
        } else if (before != NULL && (i == count || before->network <= peers[i].network)) {
            bool again = i < count && before->network == peers[i].network &&
                         before->prefix_bits == peers[i].prefix_bits;
            if (before->prefix_bits != 0 && !again)
                (void)podnet_disconnect_peer(podnet, before, &ignored);
            /* Only the kernel knows the endpoint of a peer behind NAT. */
            if (podnet_shares_wireguard(podnet, before) &&
                !(again && memcmp(before->key, peers[i].key, sizeof(before->key)) == 0))
                podnet_remove_wireguard_peer(podnet, before);
            old++;
        } else {
            i++;
        }
    }
    return same_count;
}

int podnet_set_nodes(struct podnet *podnet, const struct podnet_node *nodes, size_t nodes_count,
                     struct error *error)
{
    size_t count;
    pthread_mutex_lock(&podnet->lock);
    struct podnet_peer *peers = copy_nodes(podnet, nodes, nodes_count, &count);
    bool same = merge_peers(podnet, peers, count) == count && count == podnet->peers_count;
    mem_free(podnet->peers);
    podnet->peers = peers;
    podnet->peers_count = count;
    podnet->policies_lost |= podnet->has_policies && !same;
    podnet->overlap_dirty |= !same;
    int result = same ? 0 : podnet_write_peers(podnet, error);
    if (podnet_repair_peers(podnet, error) < 0)
        result = -1;
    pthread_mutex_unlock(&podnet->lock);
    return result;
}
