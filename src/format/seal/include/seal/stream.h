/* A sealed byte stream after the handshake (proto/envelope.md 5): length-prefixed chunks of
 * libsodium's secretstream. The caller does the I/O and owns the buffers. */
#ifndef SHOAL_SEAL_STREAM_H
#define SHOAL_SEAL_STREAM_H

#include <sodium.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "seal/verdict.h"

#define SEAL_CHUNK_PLAIN_BYTES_MAX 65535
/* The length prefix, and the secretstream tag and authenticator. */
#define SEAL_CHUNK_EXTRA_BYTES (2 + crypto_secretstream_xchacha20poly1305_ABYTES)
#define SEAL_CHUNK_BYTES_MAX   (SEAL_CHUNK_PLAIN_BYTES_MAX + SEAL_CHUNK_EXTRA_BYTES)

enum seal_chunk {
    SEAL_CHUNK_PART, /* More of this message follows. */
    SEAL_CHUNK_END,  /* The last chunk of a message. */
    SEAL_CHUNK_FIN,  /* The last chunk in this direction. */
};

/* Created by `seal_handshake_stream`. */
struct seal_stream {
    crypto_secretstream_xchacha20poly1305_state out;
    crypto_secretstream_xchacha20poly1305_state in;
};

void seal_stream_fini(struct seal_stream *stream); /* Wipes the keys. */

/* Seals a chunk of at most `SEAL_CHUNK_PLAIN_BYTES_MAX` into `ret_frame`, which must hold the chunk
 * plus `SEAL_CHUNK_EXTRA_BYTES`. Returns the frame's size. Frames must be sent in order. */
size_t seal_stream_seal(struct seal_stream *stream, enum seal_chunk chunk, struct bytes plain,
                        uint8_t *ret_frame);

/* Opens the frame at the start of `in` into `ret_plain`, which must hold
 * `SEAL_CHUNK_PLAIN_BYTES_MAX`. Returns `SEAL_OK` after consuming `*ret_used_bytes`, or `SEAL_MORE`
 * if the frame is incomplete. On `SEAL_FORGED` or `SEAL_BAD_FLAGS`, close the connection. */
enum seal_verdict seal_stream_open(struct seal_stream *stream, struct bytes in, uint8_t *ret_plain,
                                   size_t *ret_plain_bytes, enum seal_chunk *ret_chunk,
                                   size_t *ret_used_bytes) __attribute__((warn_unused_result));

#endif
