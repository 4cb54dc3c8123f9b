/* Reads a response incrementally, without I/O. Every client uses it. A proxy needs the stricter
 * `http1_read_response` instead. A zeroed struct is ready for use. */
#ifndef SHOAL_HTTP1_RESPONSE_H
#define SHOAL_HTTP1_RESPONSE_H

#include <stddef.h>

#include "base/buf.h"
#include "base/error.h"
#include "http1/framing.h"

#define HTTP1_HEADERS_MAX 96 /* Maximum headers kept; the rest are ignored. */

struct http1_header {
    char *name;
    char *value;
};

struct http1_response {
    /* Buffer for the status line and headers; at most HTTP1_HEAD_BYTES_MAX plus one read. */
    struct buf head;
    size_t heads_bytes; /* Of the complete heads so far, including interim ones. */
    struct http1_framing framing;
    /* These fields are set as the response arrives. */
    int status;
    struct http1_header headers[HTTP1_HEADERS_MAX]; /* In order of arrival. */
    size_t headers_count;
    bool head_complete;
    bool complete;
    bool failed;
    bool keep_alive; /* Valid only after `complete` is set. */
    /* Receives the body, even for an error response, so check `status`. */
    void (*on_body)(void *context, struct bytes data);
    void *context;
    /* Collects the body if `on_body` is NULL. The caller may set its limit, and take or consume it.
     */
    struct buf body;
    /* The caller sets `may_upgrade` if the request asked for an upgrade. A 101 response then sets
     * `upgraded`, and all further input goes to `on_body`. */
    bool may_upgrade, upgraded;
};

void http1_response_fini(struct http1_response *response);
/* Resets the parser for the next response. Keeps `on_body`, `context` and the limit of `body`. */
void http1_response_clear(struct http1_response *response);
/* Returns the value of the `nth` (from 0) header with this case-insensitive name, or NULL. It is
 * valid until `http1_response_clear`. */
const char *http1_response_header(const struct http1_response *response, const char *name,
                                  size_t nth);
/* Parses more input. Fails with ERROR_LIMIT if `body` overflows, and with ERROR_CORRUPT for invalid
 * HTTP. Data after the end of the response is such a failure, but leaves `complete` set. After a
 * failure, all further calls fail, so a caller may check only `http1_response_eof`. */
int http1_response_feed(struct http1_response *response, struct bytes data, struct error *error);
/* Tells the parser that the connection has closed. This completes a response that has no declared
 * length. Any other incomplete response fails with ERROR_UNAVAILABLE. */
int http1_response_eof(struct http1_response *response, struct error *error);

#endif
