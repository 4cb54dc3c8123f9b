/* The pool of connections that have not authenticated. It never rejects a new connection, because
 * every legitimate client starts here too. Instead, it chooses a connection to close:
 *
 * 1. one from the address that holds the most weight,
 * 2. among those, one that was served without credentials or has opened many streams,
 * 3. otherwise one in the older half of the pool that has not begun its handshake,
 * 4. otherwise the oldest.
 *
 * Clients at one address therefore cannot displace a client at another. Performs no I/O or
 * allocation. */
#ifndef SHOAL_ROUTING_UNAUTHENTICATED_CLIENTS_H
#define SHOAL_ROUTING_UNAUTHENTICATED_CLIENTS_H

#include <stddef.h>
#include <stdint.h>

#include <bsd/sys/queue.h>

/* Maximum connections that may stay unauthenticated beyond ANON_POOL_GRACE_MS, for example for
 * health checks. */
#define ANON_POOL_SETTLED_MAX 128
/* Time to authenticate; enough for a TLS handshake and one request over a slow link. */
#define ANON_POOL_GRACE_MS 3000
/* Maximum weight of a connection: 1, plus 1 for each HTTP/2 stream that can be open at once. */
#define ANON_POOL_MEMBER_WEIGHT_MAX 129
/* Addresses are counted by hash. A collision only makes two addresses share their quota. */
#define ANON_POOL_BUCKETS_COUNT 4096

/* Embedded in the caller's connection. */
struct anon_pool_member {
    TAILQ_ENTRY(anon_pool_member) entry;
    uint64_t since_ms;
    uint16_t bucket;
    uint16_t weight; /* 0 if the connection is not in the pool. */
    /* Set by the caller: */
    bool sent_hello; /* The client has sent enough of the handshake to get a reply. */
    bool was_served; /* The client got a response to an unauthenticated request. */
};
TAILQ_HEAD(anon_pool_members, anon_pool_member);

/* Invariant: `weight` is the sum of the members' weights, and also the sum of `buckets`. */
struct anon_pool {
    struct anon_pool_members members; /* Oldest first. */
    size_t count, weight, weight_max;
    uint64_t seed;
    uint32_t buckets[ANON_POOL_BUCKETS_COUNT];
};

/* Initializes the pool. `seed` must be secret, or a client could choose addresses whose hashes
 * collide with another client's. */
void anon_pool_init(struct anon_pool *pool, size_t weight_max, uint64_t seed);
/* `address` is an IPv4 or IPv6 address as text. An IPv6 /64 counts as one address. */
void anon_pool_add(struct anon_pool *pool, struct anon_pool_member *member, const char *address,
                   uint64_t now_ms);
/* Counts one more HTTP/2 stream. Does nothing if the member is not in the pool. */
void anon_pool_charge(struct anon_pool *pool, struct anon_pool_member *member);
/* Removes a connection that has authenticated or closed. Idempotent. */
void anon_pool_remove(struct anon_pool *pool, struct anon_pool_member *member);

/* Returns the member to close if the pool is over its weight, or NULL. Never returns `spared`.
 * O(members). */
struct anon_pool_member *anon_pool_overflow(const struct anon_pool *pool,
                                            const struct anon_pool_member *spared);
/* Returns a member to close if more than ANON_POOL_SETTLED_MAX members are past their grace period;
 * otherwise NULL. O(members). */
struct anon_pool_member *anon_pool_surplus(const struct anon_pool *pool, uint64_t now_ms);

#endif
