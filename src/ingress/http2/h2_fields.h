/* Converts HTTP/1.1 heads to HTTP/2 header fields (RFC 9113 8.2, 8.3). */
#ifndef SHOAL_INGRESS_HTTP2_H2_FIELDS_H
#define SHOAL_INGRESS_HTTP2_H2_FIELDS_H

#include <string.h>

#include <nghttp2/nghttp2.h>

#include "http1/head.h"

/* The fields of a pod's response, the cookies from the server of an auth-url, and the few fields
 * that the proxy and HTTP/2 add. */
#define H2_FIELDS_MAX (2 * HTTP1_FIELDS_MAX + 8)
/* The windows of the streams limit the memory, so that of the connection only has to be larger. */
#define H2_CONNECTION_WINDOW_BYTES (16 << 20)

struct h2_fields {
    nghttp2_nv all[H2_FIELDS_MAX]; /* Points into the added data. */
    size_t count;
};

#define H2_TEXT(literal) ((struct bytes){(const uint8_t *)(literal), sizeof(literal) - 1})

void h2_add_field(struct h2_fields *fields, struct bytes name, struct bytes value);
/* Adds all fields except Host and the hop-by-hop ones. Lowercases their names in place. */
void h2_add_head(struct h2_fields *fields, const struct http1_head *head);
/* Does the same for CRLF-terminated "name: value" lines, up to the first empty one. */
void h2_add_lines(struct h2_fields *fields, struct bytes lines);

#endif
