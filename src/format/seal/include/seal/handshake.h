/* The three-message handshake of a sealed stream (proto/envelope.md 4). It uses ephemeral X25519
 * for forward secrecy, mixes in the cluster key, and has each side sign the transcript with
 * Ed25519. The caller does the I/O. A peer without the cluster key learns nothing and costs one
 * keyed hash. */
#ifndef SHOAL_SEAL_HANDSHAKE_H
#define SHOAL_SEAL_HANDSHAKE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "seal/cluster.h"
#include "seal/identity.h"
#include "seal/stream.h"
#include "seal/verdict.h"

#define SEAL_HANDSHAKE_VERSION        4
#define SEAL_HANDSHAKE_HELLO_BYTES    60  /* Sent by the initiator. */
#define SEAL_HANDSHAKE_RESPONSE_BYTES 145 /* Sent by the responder. */
#define SEAL_HANDSHAKE_PROOF_BYTES    112 /* Sent by the initiator; data may follow immediately. */
#define SEAL_HANDSHAKE_OUT_BYTES_MAX  SEAL_HANDSHAKE_RESPONSE_BYTES

enum seal_purpose {
    SEAL_PURPOSE_GOSSIP = 1, /* Messages between cores. */
    SEAL_PURPOSE_HTTP = 2,   /* An HTTP/1.1 tunnel. */
    SEAL_PURPOSE_WATCH = 3,  /* Carries no data; its closing shows that an agent has exited. */
};

/* The authenticated peer. */
struct seal_peer {
    uint64_t id;
    uint8_t public_key[SEAL_PUBLIC_KEY_BYTES];
    uint8_t key_id; /* The cluster key that the peer used, or that its token was derived from. */
    bool by_token;  /* The peer has a join token instead of the key. */
    /* The protocol version in the peer's hello, once the hello is authenticated. Otherwise 0. */
    uint8_t version;
    enum seal_purpose purpose;
    uint64_t token_expires_wall_s; /* 0 unless `by_token` is set. */
};

enum seal_handshake_state {
    SEAL_HANDSHAKE_WAIT_HELLO,
    SEAL_HANDSHAKE_WAIT_RESPONSE,
    SEAL_HANDSHAKE_WAIT_PROOF,
    SEAL_HANDSHAKE_DONE,
    SEAL_HANDSHAKE_FAILED,
};

/* The fields are private. The cluster and identity must outlive the handshake, but the cluster's
 * keys may change. */
struct seal_handshake {
    enum seal_handshake_state state;
    const struct seal_cluster *cluster;
    const struct seal_identity *identity;
    uint64_t expected_id;
    struct seal_peer peer;
    uint64_t now_wall_s;
    /* The cluster key or the token's secret (K in proto/envelope.md). */
    uint8_t key[SEAL_KEY_BYTES];
    uint8_t in_bytes;
    uint8_t in[SEAL_HANDSHAKE_OUT_BYTES_MAX];
    uint8_t hello[SEAL_HANDSHAKE_HELLO_BYTES];
    uint8_t ephemeral_secret[32];
    uint8_t ephemeral_public[32];
    uint8_t shared[32];
    uint8_t transcript[32];
    struct seal_stream stream;
};

struct seal_handshake_config {
    const struct seal_cluster *cluster;
    const struct seal_identity *identity;
    enum seal_purpose purpose; /* Initiator only. */
    uint64_t expected_id;      /* Initiator only; 0 accepts any peer. */
    uint8_t key_id;            /* Initiator only; 0 selects the primary key. */
    uint64_t now_wall_s;       /* Responder only; used to reject expired tokens. */
};

/* `ephemeral_seed` is 32 fresh random bytes. The initiator sends `ret_hello` first. */
void seal_handshake_init_initiator(struct seal_handshake *handshake,
                                   const struct seal_handshake_config *config,
                                   const uint8_t ephemeral_seed[static 32],
                                   uint8_t ret_hello[static SEAL_HANDSHAKE_HELLO_BYTES]);
void seal_handshake_init_responder(struct seal_handshake *handshake,
                                   const struct seal_handshake_config *config,
                                   const uint8_t ephemeral_seed[static 32]);
void seal_handshake_fini(struct seal_handshake *handshake); /* Wipes the secrets. */

/* Consumes `*ret_used_bytes` of `in`, leaving any stream data, and writes `*ret_out_bytes` to send,
 * possibly 0. Returns `SEAL_MORE` to continue or `SEAL_OK` when complete. On any other result,
 * close the connection. There is then no output, except for the byte that tells a peer of another
 * version why (proto/envelope.md 4.5). */
enum seal_verdict seal_handshake_feed(struct seal_handshake *handshake, struct bytes in,
                                      size_t *ret_used_bytes,
                                      uint8_t ret_out[static SEAL_HANDSHAKE_OUT_BYTES_MAX],
                                      size_t *ret_out_bytes);

/* Call these only after `SEAL_OK`. */
const struct seal_peer *seal_handshake_peer(const struct seal_handshake *handshake);
void seal_handshake_stream(struct seal_handshake *handshake, struct seal_stream *ret_stream);

#endif
