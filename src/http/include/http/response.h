/*
 * Responses of HTTP/1.1, from bytes in any pieces: status, headers, and the body as it comes. No
 * I/O.
 */
#ifndef SHOAL_HTTP_RESPONSE_H
#define SHOAL_HTTP_RESPONSE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buf.h"
#include "base/error.h"
#include "proxy/framing.h"

#define HTTP_HEADERS_MAX 96 /* more are left out */

struct http_header {
    char *name;
    char *value;
};

struct http_response {
    struct buf head; /* until it is complete; at most HTTP_HEAD_BYTES_MAX and one piece */
    struct http_framing body;
    /* Filled in as it comes. */
    int status;
    struct http_header headers[HTTP_HEADERS_MAX]; /* in their order */
    size_t headers_count;
    bool head_complete;
    bool complete;
    bool keep_alive; /* when complete */
    /* The body: may be called with what belongs to a failure, too: see `status`. */
    void (*on_body)(void *context, struct bytes data);
    void *context;
    /* The request asked for another protocol: after a 101 all that comes goes to on_body. */
    bool may_upgrade, upgraded;
};

void http_response_init(struct http_response *response);
void http_response_fini(struct http_response *response);
/* Forgets everything but on_body and context; ready for the next. */
void http_response_clear(struct http_response *response);
/* The value of the header called `name` (in any case), the `nth` of them from 0; NULL: none. Lives
 * until http_response_clear(). */
const char *http_response_header(const struct http_response *response, const char *name,
                                 size_t nth);
/* Bytes behind a complete response are an error: nothing was asked. ERROR_CORRUPT. */
int http_response_feed(struct http_response *response, struct bytes data, struct error *error);
/* The stream has ended: fine for a response without length, else ERROR_UNAVAILABLE. */
int http_response_eof(struct http_response *response, struct error *error);

#endif
