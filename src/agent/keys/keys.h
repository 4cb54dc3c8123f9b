/* Loads the cluster's keys from disk, fetches them with a token or generates them, and passes them
 * to the transport, the core and the key file. */
#ifndef SHOAL_AGENT_KEYS_KEYS_H
#define SHOAL_AGENT_KEYS_KEYS_H

#include "disk/disk.h"
#include "effect/effects.h"
#include "seal/cluster.h"
#include "shoal/core.h"
#include "wire/wire.h"

struct agent;

/* Number of key purposes other than packet sealing: authority and data. */
#define AGENT_PURPOSES 2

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
};

/* Also wipes the keys. */
void keys_free(struct agent *agent);

/* Loads the keys from disk. If there are none, loads a join token for fetching them, or else
 * creates a new cluster in `batch`. `token` is the content of --token-file, or NULL without such a
 * file. */
int keys_load(struct agent *agent, const struct seal_cluster *token, struct disk_batch *batch,
              struct error *error);
/* Stores the key ring that a peer sent. The ring is durable on return. */
int keys_joined(struct agent *agent, struct bytes ring, struct error *error);
/* Passes the keys to the core and writes the key file. */
int keys_publish(struct agent *agent, struct error *error);
/* Returns the cluster's ID and packet keys. */
const struct seal_cluster *keys_current(const struct agent *agent);
void keys_changed(struct agent *agent, const struct effect *effect);
void keys_unknown(struct agent *agent, const struct address *from, uint64_t sender_id,
                  uint8_t key_id);
/* Generates a key without publishing it. The core sets its phase. */
void keys_generate(struct agent *agent, struct wire_ring_key *ret_key);
/* Generates a key without publishing it. */
void secrets_generate(struct agent *agent, enum wire_key_purpose purpose,
                      struct wire_ring_key *ret_key);
enum wire_key_purpose purpose_at(size_t index);

#endif
