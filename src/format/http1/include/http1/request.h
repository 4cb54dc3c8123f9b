/* Writes the head of an HTTP/1.1 request: `http1_request_begin`, any fields, and
 * `http1_request_end`. Every client uses it; only the ingress proxy writes the heads that it
 * forwards itself. */
#ifndef SHOAL_HTTP1_REQUEST_H
#define SHOAL_HTTP1_REQUEST_H

#include "http1/head.h"

/* Appends the request line, and a Host field unless `host` is NULL. The caller percent-encodes the
 * target. */
void http1_request_begin(struct buf *out, const char *method, const char *host,
                         const char *target_format, ...) __attribute__((format(printf, 4, 5)));
/* Appends a field, unless `value` is NULL. Returns false, and appends nothing, if the value
 * contains a control character, with which it could add fields of its own. */
bool http1_request_field(struct buf *out, const char *name, const char *value);
/* Declares the body and ends the head. `body_bytes` is used for HTTP1_BODY_SIZED. */
void http1_request_end(struct buf *out, enum http1_body body, uint64_t body_bytes);
/* Ends the head and appends `body`, whose length is declared unless it is empty. */
void http1_request_end_with(struct buf *out, struct bytes body);

/* Appends one chunk of a request or response. An empty one ends the body (RFC 9112 7.1). */
void http1_write_chunk(struct buf *out, struct bytes data);

#endif
