/* Sealed datagrams (proto/envelope.md 3): a 27-byte header, the payload under XChaCha20-Poly1305,
 * and a 16-byte tag. An introduction adds 48 bytes until the receiver has the sender's public key,
 * and a signature is added if the receiver is unknown. No other member can forge a sender's
 * datagram. Only the first datagram from a new sender allocates memory. */
#ifndef SHOAL_SEAL_DATAGRAM_H
#define SHOAL_SEAL_DATAGRAM_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "seal/cluster.h"
#include "seal/pairs.h"
#include "seal/verdict.h"

#define SEAL_DATAGRAM_VERSION      5
#define SEAL_DATAGRAM_HEADER_BYTES 27
#define SEAL_DATAGRAM_TAG_BYTES    16
#define SEAL_DATAGRAM_EXTRA_BYTES  (SEAL_DATAGRAM_HEADER_BYTES + SEAL_DATAGRAM_TAG_BYTES)
/* Size of an introduction: the sender's public key, and a hash keyed with the cluster key. */
#define SEAL_DATAGRAM_INTRODUCTION_BYTES 48
/* Maximum payload. With all headers, it fits in the 1,400 bytes that common network paths carry. */
#define SEAL_DATAGRAM_PAYLOAD_BYTES_MAX 1200
#define SEAL_DATAGRAM_BYTES_MAX                                                                    \
    (SEAL_DATAGRAM_PAYLOAD_BYTES_MAX + SEAL_DATAGRAM_EXTRA_BYTES +                                 \
     SEAL_DATAGRAM_INTRODUCTION_BYTES + SEAL_SIGNATURE_BYTES)

/* The number of replay windows kept. The least recently heard sender is evicted first. */
#define SEAL_REPLAY_SENDERS_MAX 16384
#define SEAL_REPLAY_WINDOW_BITS 1024

/* The sender state of one process. (`id`, `boot_nonce`, `counter`) is the nonce and must never
 * repeat under a key, so each process has one sender and `boot_nonce` increases with every
 * start. */
struct seal_sender {
    uint64_t id;
    uint64_t boot_nonce; /* From `seal_random_boot_nonce`. */
    uint64_t counter;    /* The last counter used; starts at 0. */
};

/* Seals `payload`, of at most `SEAL_DATAGRAM_PAYLOAD_BYTES_MAX`, for node `to_id`. A joining node
 * that knows only an address passes 0, which signs the datagram (16 us). Returns the datagram's
 * size, or 0 if the node's public key is unknown (`seal_pairs_learn`). */
size_t seal_datagram_seal(const struct seal_cluster *cluster, struct seal_sender *sender,
                          struct seal_pairs *pairs, uint64_t to_id, struct bytes payload,
                          uint8_t ret_datagram[static SEAL_DATAGRAM_BYTES_MAX]);

/* An LRU table of each sender's newest boot nonce and window of counters seen. */
struct seal_replay;
struct seal_replay *seal_replay_new(size_t senders_max);
void seal_replay_free(struct seal_replay *replay);
size_t seal_replay_senders_count(const struct seal_replay *replay);
void seal_replay_validate(const struct seal_replay *replay);
/* Returns `SEAL_OK` once for each (sender, boot, counter), otherwise `SEAL_REPLAYED` or
 * `SEAL_STALE_BOOT`. This changes state, so call it only after the tag has been verified. */
enum seal_verdict seal_replay_check(struct seal_replay *replay, uint64_t sender_id,
                                    uint64_t boot_nonce, uint64_t counter)
    __attribute__((warn_unused_result));

struct seal_opened {
    uint64_t sender_id;
    uint64_t boot_nonce;
    uint64_t counter;
    uint8_t key_id;
    /* The datagram names no destination node, so respond only to requests that any node may
     * send. */
    bool to_anyone;
    struct bytes payload; /* Points into the caller's buffer. */
};

/* Verifies and decrypts `datagram` into `ret_plain`, which must hold
 * `SEAL_DATAGRAM_PAYLOAD_BYTES_MAX` and not overlap it. `SEAL_OK` fills `ret_opened`, and any other
 * result changes only `ret_plain`. Rejecting a bad header takes a few nanoseconds, and a forged tag
 * about 2 us. Only holders of the cluster key can trigger public-key operations. */
enum seal_verdict seal_datagram_open(const struct seal_cluster *cluster,
                                     const struct seal_sender *self, struct seal_pairs *pairs,
                                     struct seal_replay *replay, struct bytes datagram,
                                     uint8_t *ret_plain, struct seal_opened *ret_opened)
    __attribute__((warn_unused_result));

/* Returns the unverified sender ID of a datagram of at least `SEAL_DATAGRAM_HEADER_BYTES`. */
uint64_t seal_datagram_unverified_sender(struct bytes datagram);

/* Returns true if the datagram prefix that an ICMP error quotes was recently sealed by `self`. An
 * off-path attacker does not know the boot nonce, and so cannot forge the error (RFC 5927). */
bool seal_datagram_is_own_recent(const struct seal_sender *self, struct bytes quoted);

#endif
