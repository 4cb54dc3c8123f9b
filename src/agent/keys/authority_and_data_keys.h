/* The cluster's authority key and data key (proto/keys.md 8). The keys that seal packets are in
 * keys.h. */
#ifndef SHOAL_AGENT_KEYS_AUTHORITY_AND_DATA_KEYS_H
#define SHOAL_AGENT_KEYS_AUTHORITY_AND_DATA_KEYS_H

#include "api/host/keys.h"
#include "wire/wire.h"

struct agent;

/* Returns false if there is no matching key yet. Fingerprint 0 selects the active key
 * for sealing or signing. Clear `ret_key` after use. */
bool keys_secret(const struct agent *agent, enum wire_key_purpose purpose, uint64_t fingerprint,
                 struct wire_ring_key *ret_key);

extern const struct api_host_keys host_keys;

#endif
