/* Where the body of a message ends (RFC 9112 6, 7.1), found while its bytes are passed on as they
 * are. Chunks have one spelling, without extensions, for the reason that proxy/head.h gives. */
#ifndef SHOAL_PROXY_FRAMING_H
#define SHOAL_PROXY_FRAMING_H

#include "proxy/head.h"

#define HTTP_TRAILERS_BYTES_MAX 8192

struct http_framing {
    enum http_body body;
    uint64_t left_bytes; /* of the body, or of the chunk */
    uint8_t state;
    uint8_t digits; /* of the chunk's size so far */
    uint16_t extension_bytes;
    uint32_t trailers_bytes;
    bool is_lenient; /* skips chunk extensions */
    bool done;
};

void http_framing_init(struct http_framing *framing, const struct http_head *head);
/* How many bytes of `data` belong to the body. False: they are malformed. */
bool http_framing_take(struct http_framing *framing, struct bytes data, size_t *ret_size_bytes);
/* The same, and appends what the body says, without the sizes of chunks, to `out`, and the lines of
 * the trailers to `trailers`; both may be NULL. */
bool http_framing_decode(struct http_framing *framing, struct bytes data, struct buf *out,
                         struct buf *trailers, size_t *ret_size_bytes);

#endif
