/* The cluster's authority key and data key (proto/keys.md 8). The keys that seal packets are in
 * keys.h. */
#ifndef SHOAL_AGENT_CLUSTER_PURPOSE_KEYS_H
#define SHOAL_AGENT_CLUSTER_PURPOSE_KEYS_H

#include "api/host/keys.h"
#include "wire/wire.h"

struct agent;

/* Returns false if there is no matching key yet. Fingerprint 0 selects the active key
 * for sealing or signing. Clear `ret_key` after use. */
bool keys_secret(const struct agent *agent, enum wire_key_purpose purpose, uint64_t fingerprint,
                 struct wire_ring_key *ret_key);
/* Generates a key without publishing it. */
void secrets_generate(struct agent *agent, enum wire_key_purpose purpose,
                      struct wire_ring_key *ret_key);
/* Reloads the keys after the ring has changed. */
void secrets_reload(struct agent *agent);
/* Lets this node start generating the keys that the cluster lacks. */
void secrets_open(struct agent *agent);

extern const struct api_host_keys host_keys;

#endif
