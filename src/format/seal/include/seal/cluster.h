/* A cluster's ID and its ring of up to 8 shared keys. The primary key encrypts; any key can
 * decrypt. Every header carries the key ID in the clear, so decryption never tries several keys. */
#ifndef SHOAL_SEAL_CLUSTER_H
#define SHOAL_SEAL_CLUSTER_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

#define SEAL_CLUSTER_ID_BYTES 16
#define SEAL_KEY_BYTES        32
#define SEAL_KEYS_MAX         8
/* "shoal2.", 62 bytes in base64url (83 characters) and a NUL, plus space for later versions. A key
 * file is shorter. */
#define SEAL_TOKEN_TEXT_BYTES_MAX 128

struct seal_key {
    uint8_t id; /* The key ID; never 0. */
    uint8_t bytes[SEAL_KEY_BYTES];
};

/* Invariant (`seal_cluster_validate`): 1 <= `keys_count` <= `SEAL_KEYS_MAX`, key IDs are distinct,
 * and `primary` < `keys_count`. */
struct seal_cluster {
    uint8_t id[SEAL_CLUSTER_ID_BYTES];
    struct seal_key keys[SEAL_KEYS_MAX];
    uint8_t keys_count;
    uint8_t primary; /* Index of the key that seals. */
    /* If this struct came from a join token, its expiry in Unix seconds; otherwise 0. A token's
     * secret works for streams but not for datagrams. */
    uint64_t token_expires_wall_s;
};

void seal_cluster_init(struct seal_cluster *cluster, const uint8_t id[static SEAL_CLUSTER_ID_BYTES],
                       const struct seal_key *primary);
void seal_cluster_fini(struct seal_cluster *cluster); /* Wipes the keys. */
void seal_cluster_validate(const struct seal_cluster *cluster);

/* Returns NULL if the ID is not in the ring. */
const struct seal_key *seal_cluster_find_key(const struct seal_cluster *cluster, uint8_t key_id);
const struct seal_key *seal_cluster_primary(const struct seal_cluster *cluster);

/* Adds a key, unless it is present. Fails with `ERROR_LIMIT` if the ring is full, or
 * `ERROR_CONFLICT` if another key has the ID. */
int seal_cluster_install_key(struct seal_cluster *cluster, const struct seal_key *key,
                             struct error *error);

/* Returns the key's permanent, nonzero identifier: the first 8 bytes of its hash (proto/keys.md
 * 1). */
uint64_t seal_key_fingerprint(const struct seal_key *key);

/* Formats a join token (proto/envelope.md 2): the cluster ID, a nonzero expiry, and a secret
 * derived from the primary key that does not reveal it. Write a token only to files of mode 0600 or
 * the requester's terminal, never to a command line. */
void seal_token_format(const struct seal_cluster *cluster, uint64_t expires_wall_s,
                       char ret_text[static SEAL_TOKEN_TEXT_BYTES_MAX]);
/* Parses a token, ignoring surrounding whitespace. Does not check the expiry. An error message
 * never includes the token. */
int seal_token_parse(const char *text, struct seal_cluster *ret_cluster, struct error *error);
/* Derives a token's secret from the key that the token names. */
void seal_token_secret(const uint8_t cluster_id[static SEAL_CLUSTER_ID_BYTES],
                       const struct seal_key *key, uint64_t expires_wall_s,
                       uint8_t ret_secret[static SEAL_KEY_BYTES]);

/* Formats the key file, which holds the cluster ID and primary key so that local commands can
 * create tokens. It never leaves the node. */
void seal_key_file_format(const struct seal_cluster *cluster,
                          char ret_text[static SEAL_TOKEN_TEXT_BYTES_MAX]);
int seal_key_file_parse(const char *text, struct seal_cluster *ret_cluster, struct error *error);

#endif
