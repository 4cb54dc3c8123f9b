/* The cluster's keys. */
#ifndef SHOAL_API_HOST_KEYS_H
#define SHOAL_API_HOST_KEYS_H

#include "api/host.h"

struct api_host_keys {
    /* Generates a random key for the cluster's keyring. */
    void (*generate)(void *context, struct wire_ring_key *ret_key);
    /* Finds the cluster key with this purpose (proto/keys.md 8) and fingerprint. Fingerprint 0
     * selects the current sealing or signing key. Returns false if there is no such key yet. */
    bool (*find)(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                 struct wire_ring_key *ret_key);
    /* Visits the IDs of the cluster's keys. The primary key is used for sealing. */
    void (*each)(void *context, void (*each)(void *user, uint8_t key_id, bool primary), void *user);
};

#endif
