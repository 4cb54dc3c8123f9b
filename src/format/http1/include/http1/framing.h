/* Finds the end of a message body (RFC 9112 6, 7.1) while its bytes are forwarded unchanged. Chunk
 * syntax is strict and excludes extensions, for the reason given in http1/head.h. */
#ifndef SHOAL_HTTP1_FRAMING_H
#define SHOAL_HTTP1_FRAMING_H

#include "http1/head.h"

#define HTTP1_TRAILERS_BYTES_MAX 8192

struct http1_framing {
    enum http1_body body;
    uint64_t data_bytes; /* Size of a sized or chunked body so far, without its framing. */
    uint64_t left_bytes; /* Remaining in the body or the current chunk. */
    uint8_t state;
    uint8_t digits; /* Digits of the chunk size so far. */
    uint16_t extension_bytes;
    uint32_t trailers_bytes;
    bool is_lenient; /* Skip chunk extensions. */
    bool done;
};

void http1_framing_init(struct http1_framing *framing, const struct http1_head *head);
/* Gets the number of bytes of `data` that belong to the body. Returns false if they are
 * malformed. */
bool http1_framing_take(struct http1_framing *framing, struct bytes data, size_t *ret_size_bytes);
/* Works like `http1_framing_take`, and also appends the decoded body to `out` and the trailer lines
 * to `trailers`. Either may be NULL. */
bool http1_framing_decode(struct http1_framing *framing, struct bytes data, struct buf *out,
                          struct buf *trailers, size_t *ret_size_bytes);

#endif
