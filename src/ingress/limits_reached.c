#include "ingress/limits_reached.h"

#include <stdatomic.h>

#include "base/bytes.h"
#include "ingress/feed.h"

static const struct ingress_limit_info infos[INGRESS_LIMITS_COUNT] = {
    [INGRESS_LIMIT_SLOTS] = {"slots", "IngressLimitReached",
                             "The ingress proxy dropped connections or requests, because too many "
                             "were open. Spread the clients over more nodes"},
    [INGRESS_LIMIT_MEMORY] =
        {"memory", "IngressLimitReached",
         "The ingress proxy dropped requests, because it had no memory left for them. Look for "
         "slow clients or pods, or spread the clients over more nodes"},
    [INGRESS_LIMIT_LOCAL_PORTS] =
        {"local_ports", "IngressLimitReached",
         "The ingress proxy could not connect to a pod, because it had no local port left. Add "
         "pods, or widen net.ipv4.ip_local_port_range"},
    [INGRESS_LIMIT_PASSWORD_CHECKS] =
        {"password_checks", "IngressLimitReached",
         "The ingress proxy rejected requests, because too many passwords were waiting to be "
         "verified. Set a rate limit on the Ingress, or use a cheaper hash"},
    [INGRESS_LIMIT_DNS_QUERIES] =
        {"dns_queries", "DNSLimitReached",
         "DNS queries failed, because a pod or namespace had too many waiting for the upstream "
         "servers. Check the servers in the node's /etc/resolv.conf"},
    [INGRESS_LIMIT_DNS_CONNECTIONS] =
        {"dns_connections", "DNSLimitReached",
         "The DNS server closed idle TCP connections, because a namespace had too many"},
    [INGRESS_LIMIT_DISK] =
        {"disk", "IngressLimitReached",
         "The ingress proxy rejected requests for models, because it had no disk space left for "
         "their bodies. Free some space on the node, or spread the clients over more nodes"},
};

static _Atomic uint64_t counts[INGRESS_LIMITS_COUNT];

const struct ingress_limit_info *ingress_limit_info(enum ingress_limit limit)
{
    return &infos[limit];
}

void ingress_limit_note_reached(enum ingress_limit limit)
{
    atomic_fetch_add(&counts[limit], 1);
}

void ingress_limits_take(struct buf *frames)
{
    buf_auto_t value = BUF_INIT;
    bool has_counts = false;
    for (size_t i = 0; i < INGRESS_LIMITS_COUNT; i++) {
        const uint64_t count = atomic_exchange(&counts[i], 0);
        has_counts = has_counts || count > 0;
        ingress_put_u64(&value, count);
    }
    if (has_counts)
        ingress_put_frame(frames, INGRESS_LIMITS_REACHED, bytes_of_string(""),
                          bytes_of_buf(&value));
}
