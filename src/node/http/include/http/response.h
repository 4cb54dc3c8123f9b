/* An incremental HTTP/1.1 response parser that streams the body. It does no I/O. */
#ifndef SHOAL_HTTP_RESPONSE_H
#define SHOAL_HTTP_RESPONSE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/error.h"
#include "http1/framing.h"

#define HTTP_HEADERS_MAX 96 /* Maximum headers kept; the rest are ignored. */

struct http_header {
    char *name;
    char *value;
};

struct http_response {
    /* Buffer for the status line and headers; at most HTTP1_HEAD_BYTES_MAX plus one read. */
    struct buf head;
    struct http1_framing body;
    /* These fields are set as the response arrives. */
    int status;
    struct http_header headers[HTTP_HEADERS_MAX]; /* In order of arrival. */
    size_t headers_count;
    bool head_complete;
    bool complete;
    bool keep_alive; /* Valid only after `complete` is set. */
    /* Receives the body, even for an error response, so check `status`. */
    void (*on_body)(void *context, struct bytes data);
    void *context;
    /* The caller sets `may_upgrade` if the request asked for an upgrade. A 101 response then sets
     * `upgraded`, and all further input goes to `on_body`. */
    bool may_upgrade, upgraded;
};

void http_response_init(struct http_response *response);
void http_response_fini(struct http_response *response);
/* Resets the parser for the next response. Keeps `on_body` and `context`. */
void http_response_clear(struct http_response *response);
/* Returns the value of the `nth` (from 0) header with this case-insensitive name, or NULL. It is
 * valid until `http_response_clear`. */
const char *http_response_header(const struct http_response *response, const char *name,
                                 size_t nth);
/* Parses more input. Fails with ERROR_CORRUPT for invalid HTTP or data after the end of the
 * response. */
int http_response_feed(struct http_response *response, struct bytes data, struct error *error);
/* Tells the parser that the connection has closed. This completes a response that has no declared
 * length. Any other incomplete response fails with ERROR_UNAVAILABLE. */
int http_response_eof(struct http_response *response, struct error *error);

#endif
