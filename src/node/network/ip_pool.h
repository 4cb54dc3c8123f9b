/* Allocates pod IPs from a subnet, round-robin, so that a freed address stays unused for as long as
 * possible. Addresses are offsets from the network address. The network, gateway (offset 1) and
 * broadcast addresses are never allocated. */
#ifndef SHOAL_NETWORK_IP_POOL_H
#define SHOAL_NETWORK_IP_POOL_H

#include <stdint.h>

#define POOL_GATEWAY 1u

struct pool {
    uint64_t *taken; /* One bit per offset. */
    uint32_t size;   /* Number of addresses in the subnet; a power of two, at least 4. */
    uint32_t taken_count;
    uint32_t last;
};

void pool_init(struct pool *pool, uint32_t size);
void pool_fini(struct pool *pool);
/* Returns a free offset, or 0 if the pool is full. */
uint32_t pool_take(struct pool *pool);
/* Returns false if `offset` is out of range or taken. */
bool pool_reserve(struct pool *pool, uint32_t offset);
/* Does nothing if `offset` is not taken. */
void pool_release(struct pool *pool, uint32_t offset);
/* Returns true if the count matches the bitmap and no reserved address is allocated. */
bool pool_validate(const struct pool *pool);

#endif
