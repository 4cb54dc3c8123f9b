/* The private state of keys/: the cluster's key ring and the join token. */
#ifndef SHOAL_AGENT_KEYS_INTERNAL_H
#define SHOAL_AGENT_KEYS_INTERNAL_H

#include "src/agent/keys/keys.h"

/* The keys for one purpose, with the active key first. */
struct agent_secrets {
    struct wire_ring_key keys[CORE_KEYS_MAX];
    size_t count;
};

struct keys {
    struct seal_cluster cluster; /* Valid if `has_keys`. */
    bool has_keys;
    struct buf ring; /* The encoded key ring from which `keys` was built. */
    struct agent_secrets secrets[AGENT_PURPOSES]; /* Taken from `ring`. */
    struct seal_cluster token; /* Used to fetch the keys. Valid if `has_token`. */
    bool has_token;
    /* Earliest times to log another unknown or removed key. They are separate, so that another
     * cluster's traffic does not hide a member that missed a rotation. */
    boot_ms_t unknown_key_log_boot_ms, removed_key_log_boot_ms;
    boot_ms_t notice_boot_ms; /* The earliest time to respond to another removed key. */
    /* The last peer that seemed to use a key that this node lacks, and until when that counts. */
    uint64_t ahead_node;
    boot_ms_t ahead_until_boot_ms;
};

#endif
