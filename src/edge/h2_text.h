/* Heads of HTTP/1.1 as fields of HTTP/2 (RFC 9113 8.2, 8.3). */
#ifndef SHOAL_EDGE_H2_TEXT_H
#define SHOAL_EDGE_H2_TEXT_H

#include <string.h>

#include <nghttp2/nghttp2.h>

#include "proxy/head.h"

/* Those of a head, and what HTTP/2 adds. */
#define H2_FIELDS_MAX (HTTP_FIELDS_MAX + 8)

struct h2_fields {
    nghttp2_nv all[H2_FIELDS_MAX]; /* points into what was added */
    size_t count;
};

#define H2_TEXT(literal) ((struct bytes){(const uint8_t *)(literal), sizeof(literal) - 1})

void h2_add_field(struct h2_fields *fields, struct bytes name, struct bytes value);
/* All that hold for more than one connection, without the host. Their names become lower case where
 * they lie. */
void h2_add_head(struct h2_fields *fields, const struct http_head *head);
/* "name: value" and CR LF, as trailers of chunks are; likewise. */
void h2_add_lines(struct h2_fields *fields, struct buf *lines);

#endif
