#ifndef SHOAL_AGENT_CLUSTER_INTERNAL_H
#define SHOAL_AGENT_CLUSTER_INTERNAL_H

#include <uv.h>

#include "seal/cluster.h"
#include "shoal/core.h"

/* Number of key purposes other than packet sealing: authority and data. */
#define AGENT_PURPOSES 2

/* The keys for one purpose, with the active key first. */
struct agent_secrets {
    struct wire_ring_key keys[CORE_KEYS_MAX];
    size_t count;
};

struct cluster {
    struct seal_cluster keys; /* Valid if `has_keys`. */
    bool has_keys;
    struct buf ring; /* The encoded key ring from which `keys` was built. */
    struct agent_secrets secrets[AGENT_PURPOSES]; /* Taken from `ring`. */
    uv_timer_t secrets_timer;
    struct seal_cluster token; /* Used to fetch the keys. Valid if `has_token`. */
    bool has_token;
    boot_ms_t unknown_key_log_boot_ms; /* Earliest time to log another unknown key. */

    struct address seeds[CORE_SEEDS_MAX];
    size_t seeds_count;
    size_t resolving_count;
    bool log_resolve_errors; /* Log the failures of this round of lookups. */
    boot_ms_t resolve_logged_boot_ms;
    uv_timer_t resolve_timer;

    json_t *labels; /* Labels and taints that users set on this node, or NULL. */
    /* Identity check in progress; NULL once the node may use its key. */
    struct identity_run *identity_run;
};

#endif
