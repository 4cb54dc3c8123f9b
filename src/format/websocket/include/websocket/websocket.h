/* WebSocket (RFC 6455) framing and handshake, without I/O. Extensions are not supported. Each
 * object must be used by one thread at a time. */
#ifndef SHOAL_WEBSOCKET_H
#define SHOAL_WEBSOCKET_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

#define WEBSOCKET_ACCEPT_CHARS      28
#define WEBSOCKET_CONTROL_BYTES_MAX 125
#define WEBSOCKET_PART_BYTES_MAX    ((size_t)16 << 10)

enum websocket_opcode {
    WEBSOCKET_CONTINUATION = 0,
    WEBSOCKET_TEXT = 1,
    WEBSOCKET_BINARY = 2,
    WEBSOCKET_CLOSE = 8,
    WEBSOCKET_PING = 9,
    WEBSOCKET_PONG = 10,
};

/* Computes Sec-WebSocket-Accept for a client's Sec-WebSocket-Key (RFC 6455 4.2.2). */
void websocket_accept(const char *key, char ret_accept[static WEBSOCKET_ACCEPT_CHARS + 1]);

struct websocket_reader {
    bool from_client; /* Frames from a client are masked. */
    /* The remaining fields are private and must start zeroed. */
    uint8_t head[14];
    size_t head_bytes;
    bool in_frame;
    bool in_message; /* More frames of this message follow. */
    bool message_begun;
    enum websocket_opcode opcode, message_opcode;
    bool final;
    uint64_t left_bytes;
    uint8_t mask[4];
    size_t mask_at;
    uint8_t bytes[WEBSOCKET_PART_BYTES_MAX];
    size_t bytes_count; /* Buffered bytes of an incomplete control frame. */
};

/* A piece of a message. Messages can be long, so they are returned in parts. Control frames are
 * always returned whole. */
struct websocket_part {
    enum websocket_opcode opcode; /* The message's opcode; never CONTINUATION. */
    bool first, last;             /* Position within the message. */
    struct bytes data;            /* Valid until the next call. */
};

/* Consumes the next part from `data`. Returns 1 if there is a part, 0 if more data is needed, or -1
 * on a protocol error. */
int websocket_read(struct websocket_reader *reader, struct bytes *data,
                   struct websocket_part *ret_part);

/* Appends one message that consists of `head` and `body`. A client passes a random `mask`, and a
 * server passes NULL. */
void websocket_write(struct buf *out, enum websocket_opcode opcode, struct bytes head,
                     struct bytes body, const uint8_t mask[4]);

#endif
