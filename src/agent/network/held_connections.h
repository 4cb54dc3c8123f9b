/* The connections that wait at one port of a Service. The kernel has their first packets. */
#ifndef SHOAL_AGENT_NETWORK_HELD_CONNECTIONS_H
#define SHOAL_AGENT_NETWORK_HELD_CONNECTIONS_H

#include "network/holding.h"
#include "service/scale_from_zero.h"

/* The interval at which `held_advance` must be called while connections wait. */
#define HELD_TICK_MS 20

struct agent;

/* Zero it, and set `probe_fd` to -1. */
struct held_connections {
    struct held_connection *items; /* Oldest first. */
    size_t count, capacity;
    int probe_fd;         /* Tests whether the pod listens yet. */
    uint64_t probe_ms;    /* When that probe began. */
    uint64_t no_pod_ms;   /* When the port last had no endpoint. */
    bool awaits_listener; /* Since then, no probe has succeeded. */
};

/* What the functions need to know about the Service. */
struct held_context {
    struct agent *agent;
    struct hold_queue *queue;
    const struct services *services;
    const struct service *service;
    size_t port_index;
    const char *target_key;
};

/* Returns true if the port serves this destination. */
bool held_is_for(const struct held_context *ctx, uint32_t ip, uint16_t port);
/* Holds the packet, or drops it if too many wait. `total_count` is that of all Services. */
void held_add(struct held_connections *held, const struct held_context *ctx,
              const struct held_packet *packet, size_t total_count);
/* Releases a few connections whose pod listens, and drops those that their clients gave up. */
void held_advance(struct held_connections *held, const struct held_context *ctx);
/* Returns true if a waiting connection may wake the workload. */
bool held_has_allowed(const struct held_connections *held);
/* Applies the NetworkPolicies to the oldest connection, and drops its client's if they deny it.
 * O(pods). */
void held_check_oldest(struct held_connections *held, const struct held_context *ctx);
/* Both release all connections, unless `queue` is NULL. */
void held_release_all(struct held_connections *held, struct hold_queue *queue);
void held_fini(struct held_connections *held, struct hold_queue *queue);

#endif
