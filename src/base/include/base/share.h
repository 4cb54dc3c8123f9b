/* Divides the resources that tenants compete for (docs/adr/0217).
 *
 * A tenant may take more of a resource while it holds less than is free, so the first tenant can
 * take half, the next half of the rest, and so on. This needs no list of tenants: the code that
 * owns a resource counts its usage in a `struct share_usage`, and asks before it takes more. */
#ifndef SHOAL_BASE_SHARE_H
#define SHOAL_BASE_SHARE_H

#include <stdint.h>

#include "base/buf.h"

/* Credentials are counted for the cluster, and everything else for each node. */
enum shared_resource {
    SHARED_CREDENTIALS,
    SHARED_REQUESTS,
    SHARED_CALLS,
    SHARED_CALL_BYTES,
    SHARED_ACTIVE_CALLS,
    SHARED_EXEC_SESSIONS,
    SHARED_FORWARDED_CONNECTIONS,
    SHARED_PULLS,
    SHARED_SOURCE_DOWNLOADS,
    SHARED_UPLOADS,
    SHARED_BUILDERS,
    SHARED_SNAPSHOTS,
    SHARED_EXPORTS,
    SHARED_RESOURCES_COUNT,
};

struct share_limit {
    const char *what; /* What is counted, as in docs/reference/limits.md. */
    uint64_t all_max, own_max;
};
const struct share_limit *share_limit(enum shared_resource resource);

/* The usage of one tenant, and that of all tenants including it. */
struct share_usage {
    uint64_t own, all;
};

static inline void share_count(struct share_usage *share, bool is_own)
{
    share->own += is_own;
    share->all++;
}

/* Returns true if the tenant may take `amount` more. */
bool share_allows(enum shared_resource resource, struct share_usage share, uint64_t amount);
/* Applies the same rule to a resource that has the size `all_max` and no other limit. */
bool share_fits(uint64_t all_max, struct share_usage share, uint64_t amount);

/* Returns a number that stands for the tenant with this name. It is never 0, and no choice of
 * a name yields another tenant's number (`secure_hash64`). Use all of its bits, and only to
 * count. */
uint64_t share_tenant(struct bytes name);

#endif
