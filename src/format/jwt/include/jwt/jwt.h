/* JSON Web Tokens (RFC 7519) in the compact form, signed with ES256 or RS256, and their keys as
 * JSON Web Keys (RFC 7517). The key decides the algorithm, never the token. This module checks
 * signatures only: the caller must check `iss`, `aud`, `exp` and `nbf`. Keys are immutable, so
 * threads can share them. */
#ifndef SHOAL_JWT_JWT_H
#define SHOAL_JWT_JWT_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"

#define JWT_BYTES_MAX  16384 /* Of a token. Providers list a user's groups in it. */
#define JWT_KEYS_MAX   32
#define JWT_SEED_BYTES 32

/* ---- Keys */

struct jwt_key;

/* Derives a private ES256 key. Equal seeds give equal keys. The seed must be uniformly random, and
 * used for nothing else. */
struct jwt_key *jwt_key_derive(const uint8_t seed[static JWT_SEED_BYTES]);
/* Reads a private key in PEM: P-256, or RSA of 2048 to 8192 bits. Returns NULL for anything
 * else. */
struct jwt_key *jwt_key_read(const char *pem);
void jwt_key_free(struct jwt_key *key); /* Accepts NULL. */
/* Returns "ES256" or "RS256". */
const char *jwt_key_algorithm(const struct jwt_key *key);
/* Returns the `kid`: the one in the key's JWK, or else its thumbprint (RFC 7638). */
const char *jwt_key_id(const struct jwt_key *key);
/* Appends the public key as a JWK, in the canonical form that the thumbprint covers. */
void jwt_key_describe(const struct jwt_key *key, struct buf *jwk);
/* Appends the signature of `data` (RFC 7518 3.3 and 3.4). The key must be private. */
void jwt_key_sign(const struct jwt_key *key, struct bytes data, struct buf *signature);

/* Owns its keys. Zero is an empty set. */
struct jwt_keys {
    struct jwt_key *keys[JWT_KEYS_MAX];
    size_t count;
};

/* Reads a JWK Set. Skips keys that are invalid or cannot verify ES256 or RS256, and those after the
 * first JWT_KEYS_MAX. Fails with ERROR_INVALID if none remains. */
int jwt_keys_parse(const json_t *jwks, struct jwt_keys *ret_keys, struct error *error);
/* Returns the public keys as a JWK Set, as a new reference. */
json_t *jwt_keys_publish(const struct jwt_keys *keys);
void jwt_keys_fini(struct jwt_keys *keys); /* Leaves an empty set. */

/* ---- Tokens */

enum jwt_verdict {
    JWT_VALID,
    JWT_MALFORMED,   /* Also for other algorithms, such as "none" and "HS256". */
    JWT_UNKNOWN_KEY, /* No key has the token's `kid` and `alg`. A newer JWK Set may have one. */
    JWT_BAD_SIGNATURE,
};

/* Appends a token, with the key's ID in its header. The key must be private. An ES256 signature is
 * randomized, so equal claims give different tokens. */
void jwt_sign(const struct jwt_key *key, const json_t *claims, struct buf *token);
/* Verifies the signature with the key that the token names, or with every key if it names none.
 * Each takes about 0.1 ms. On JWT_VALID, sets `ret_claims` to a new reference to an object. */
enum jwt_verdict jwt_verify(const struct jwt_keys *keys, const char *token, json_t **ret_claims);
/* Returns the claims WITHOUT verifying them, as a new reference, or NULL if they are malformed.
 * Use it only on a token that is already trusted: parsing can take milliseconds. */
json_t *jwt_peek(const char *token);
/* Guesses whether `iss` has this value, without verifying or parsing the claims. Use it only to
 * explain a rejection, or to decide whether to fetch keys. */
bool jwt_mentions_issuer(const char *token, const char *issuer);

#endif
