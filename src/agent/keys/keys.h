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

void keys_init(struct agent *agent);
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
bool keys_are_known(const struct agent *agent);
/* Returns the token with which to fetch the keys, or NULL. */
const struct seal_cluster *keys_join_token(const struct agent *agent);
/* Returns the cluster's ID and packet keys. */
const struct seal_cluster *keys_current(const struct agent *agent);
void keys_changed(struct agent *agent, const struct effect *effect);
void keys_unknown(struct agent *agent, const struct address *from, uint64_t sender_id,
                  uint8_t key_id);
/* Appends why this node cannot read the packets of its peers, if that is so. */
void keys_describe_lockout(const struct agent *agent, struct buf *message);
/* Generates a key without publishing it. The core sets its phase. */
void keys_generate(struct agent *agent, struct wire_ring_key *ret_key);
/* Generates a key without publishing it. */
void secrets_generate(struct agent *agent, enum wire_key_purpose purpose,
                      struct wire_ring_key *ret_key);
enum wire_key_purpose purpose_at(size_t index);

#endif
