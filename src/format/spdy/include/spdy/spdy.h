/* The server side of SPDY/3.1 (draft-mbelshe-httpbis-spdy-00) as Kubernetes clients use it, without
 * I/O. The client opens streams and both sides write to them. There is no per-stream flow control;
 * the underlying connection provides backpressure. */
#ifndef SHOAL_SPDY_H
#define SHOAL_SPDY_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

#define SPDY_HEADERS_MAX 16
/* A longer control frame is a protocol error. */
#define SPDY_CONTROL_BYTES_MAX ((size_t)16 << 10)
#define SPDY_BLOCK_BYTES_MAX   ((size_t)16 << 10) /* Maximum size of a decompressed header block. */

enum spdy_event_kind {
    SPDY_OPEN, /* The client opened a stream, with headers. */
    SPDY_DATA,
    SPDY_RESET, /* The client canceled the stream. */
    SPDY_PING,  /* Reply with `spdy_write_ping`. */
    SPDY_GOAWAY,
};

struct spdy_header {
    const char *name, *value; /* `name` is lowercase. */
};

struct spdy_event {
    enum spdy_event_kind kind;
    uint32_t stream; /* For SPDY_PING, the ping ID. */
    bool last;       /* The client has closed its side of the stream. */
    struct bytes data;
    const struct spdy_header *headers;
    size_t headers_count;
};

struct spdy;

struct spdy *spdy_new(void);
void spdy_free(struct spdy *spdy);

/* Consumes the next event from `data`. Its pointers are valid until the next call. Returns 1 if
 * there is an event, 0 if more data is needed, or -1 on a protocol error. */
int spdy_read(struct spdy *spdy, struct bytes *data, struct spdy_event *ret_event);
/* Returns the header's value, or NULL if it is absent. */
const char *spdy_header(const struct spdy_event *event, const char *name);

/* These functions append frames. Accept each stream once, before writing to it. */
void spdy_write_accept(struct spdy *spdy, uint32_t stream, struct buf *out);
void spdy_write_data(uint32_t stream, struct bytes data, bool last, struct buf *out);
void spdy_write_reset(uint32_t stream, struct buf *out);
void spdy_write_ping(uint32_t number, struct buf *out);

#endif
