/* The rule that divides a resource among tenants: a tenant may take more while it holds less than
 * is free. */
#include "base/share.h"

#include "base/assert.h"
#include "base/hash.h"

static const struct share_limit share_limits[SHARED_RESOURCES_COUNT] = {
    /* The modules that own these four keep a further part for cluster administrators. */
    [SHARED_CREDENTIALS] = {"Credentials", 900, 450},
    [SHARED_REQUESTS] = {"Open API requests", 768, 384},
    [SHARED_CALLS] = {"Webhook calls, including those that wait", 1792, 512},
    [SHARED_CALL_BYTES] = {"Bytes in the requests of webhook calls", 112 << 20, 32 << 20},

    [SHARED_ACTIVE_CALLS] = {"Webhook calls in progress", 256, 48},
    /* A session takes four of the agent's 16,384 descriptors, and a connection one. */
    [SHARED_EXEC_SESSIONS] = {"Exec and attach sessions", 1024, 256},
    [SHARED_FORWARDED_CONNECTIONS] = {"Connections forwarded to pods", 4096, 512},
    /* Each uses three threads and connections. */
    [SHARED_PULLS] = {"Image pulls", 16, 3},
    /* They are separate from pulls because they can take hours, and their pods need an image. */
    [SHARED_SOURCE_DOWNLOADS] = {"Downloads of source volumes", 64, 3},
    /* Each may hold an archive of 32 GiB. */
    [SHARED_UPLOADS] = {"Image archives being loaded", 32, 2},
    [SHARED_BUILDERS] = {"Builders", 8, 2},
    /* Each takes tens of MiB of memory and most of a CPU. */
    [SHARED_SNAPSHOTS] = {"Snapshots being stored or restored", 8, 2},
    [SHARED_EXPORTS] = {"Exports to MLflow", 16, 8},
};

const struct share_limit *share_limit(enum shared_resource resource)
{
    ASSERT(resource < SHARED_RESOURCES_COUNT);
    return &share_limits[resource];
}

bool share_fits(uint64_t all_max, struct share_usage share, uint64_t amount)
{
    return share.all <= all_max && share.own + amount <= all_max - share.all;
}

bool share_allows(enum shared_resource resource, struct share_usage share, uint64_t amount)
{
    const struct share_limit *limit = share_limit(resource);
    return share.own + amount <= limit->own_max && share_fits(limit->all_max, share, amount);
}

uint64_t share_tenant(struct bytes name)
{
    return secure_hash64(name, 0) | 1;
}
