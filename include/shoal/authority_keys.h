/* The authority keys, from which the CA and the token signing key derive, and their rotation with
 * an overlap (proto/keys.md 9). These requests carry it out, with a `ring_key` of that purpose:
 *
 * CORE_KEY_INSTALL  Adds a key in the phase "installed", which is trusted but signs nothing. With
 *                   `force`, the key replaces all others at once instead.
 * CORE_KEY_USE      Lets the key with that fingerprint sign tokens.
 * CORE_KEY_REMOVE   Retires all keys but the one that signs tokens. Fails with ERROR_CONFLICT if a
 *                   rotation has been interrupted.
 *
 * The last two fail with ERROR_UNAVAILABLE while a live member has other keys than this one. */
#ifndef SHOAL_AUTHORITY_KEYS_H
#define SHOAL_AUTHORITY_KEYS_H

#include "shoal/core.h"

/* The keys on this node's disk. All are trusted. */
struct authority_keys {
    struct wire_ring_key keys[CORE_KEYS_MAX]; /* The first signs tokens. */
    size_t count;
    /* Issues certificates. It is the oldest key, because every client trusts that one. */
    size_t issuer_index;
};

/* Wipe the result after use. */
void core_authority_keys(const struct core *core, struct authority_keys *ret_keys);
/* Returns true if all live members have the same authority and data keys on disk. O(members). */
bool core_other_keys_are_settled(const struct core *core);

/* The next step toward a signing key that is newer than the sealing key. It is derived from the
 * ring, so an interrupted rotation resumes where it stopped. */
struct authority_step {
    enum { AUTHORITY_INSTALL, AUTHORITY_USE, AUTHORITY_DONE } action;
    uint64_t fingerprint; /* Of the key to use. */
};
struct authority_step core_authority_step(const struct core *core);

#endif
