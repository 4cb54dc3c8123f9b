#include "src/agent/cluster/peer_tunnel.h"

#include <string.h>

#include "base/memory.h"
#include "src/agent/addresses/peer_nodes.h"
#include "src/agent/agent_internal.h"
#include "transport/tunnel.h"

struct peer {
    struct net_tunnel *tunnel;
    struct api_peer_callbacks callbacks;
    bool has_opened;
};

static void peer_on_open(void *context, struct net_tunnel *tunnel, const struct seal_peer *other)
{
    struct peer *peer = context;
    peer->has_opened = true;
}

static void peer_on_data(void *context, struct net_tunnel *tunnel, struct bytes data)
{
    struct peer *peer = context;
    peer->callbacks.on_data(peer->callbacks.context, data);
}

static void peer_on_writable(void *context, struct net_tunnel *tunnel)
{
    struct peer *peer = context;
    if (peer->callbacks.on_writable != NULL)
        peer->callbacks.on_writable(peer->callbacks.context);
}

static void peer_on_eof(void *context, struct net_tunnel *tunnel)
{
    net_tunnel_shutdown(tunnel);
}

static void peer_on_closed(void *context, struct net_tunnel *tunnel, const struct error *error)
{
    struct peer *peer = context;
    struct api_peer_callbacks callbacks = peer->callbacks;
    struct error unreached = ERROR_INIT;
    if (error != NULL && !peer->has_opened) {
        error_set(&unreached, ERROR_NOT_FOUND, "%s", error->message);
        error = &unreached;
    }
    mem_free(peer);
    callbacks.on_closed(callbacks.context, error);
}

static int host_peer_open(void *context, uint64_t node, const struct api_peer_callbacks *callbacks,
                          void **ret_peer, struct error *error)
{
    struct agent *agent = context;
    struct core_member member;
    if (!core_member(agent->core, node, &member))
        return error_set(error, ERROR_NOT_FOUND, "cannot connect to unknown node %016llx",
                         (unsigned long long)node);
    const struct address address = peer_node_address(agent->core, member.record);
    struct peer *peer = MEM_NEW(struct peer);
    peer->callbacks = *callbacks;
    const struct net_tunnel_callbacks tunnel = {
        .context = peer,
        .on_open = peer_on_open,
        .on_data = peer_on_data,
        .on_eof = peer_on_eof,
        .on_writable = peer_on_writable,
        .on_closed = peer_on_closed,
    };
    if (net_tunnel_open(agent->net, node, &address, &tunnel, &peer->tunnel, error) < 0) {
        mem_free(peer);
        return -1;
    }
    *ret_peer = peer;
    return 0;
}

static int host_peer_write(void *context, void *peer, struct bytes data, struct error *error)
{
    return net_tunnel_write(((struct peer *)peer)->tunnel, data, error);
}

static bool host_peer_is_writable(void *context, void *peer)
{
    return net_tunnel_is_writable(((struct peer *)peer)->tunnel);
}

static void host_peer_pause(void *context, void *peer, bool paused)
{
    struct net_tunnel *tunnel = ((struct peer *)peer)->tunnel;
    if (paused)
        net_tunnel_pause(tunnel);
    else
        net_tunnel_resume(tunnel);
}

static void host_peer_close(void *context, void *peer)
{
    net_tunnel_close(((struct peer *)peer)->tunnel);
    mem_free(peer);
}

const struct api_host_peers host_peers = {
    .open = host_peer_open,
    .write = host_peer_write,
    .is_writable = host_peer_is_writable,
    .pause = host_peer_pause,
    .close = host_peer_close,
};
