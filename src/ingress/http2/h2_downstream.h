/* HTTP/2 clients (RFC 9113). Each request is translated into a virtual HTTP/1.1 connection
 * (`stream_part`), so that the rest of the proxy handles one kind of client and one strict parser
 * sees all heads. */
#ifndef SHOAL_INGRESS_HTTP2_H2_DOWNSTREAM_H
#define SHOAL_INGRESS_HTTP2_H2_DOWNSTREAM_H

#include "src/ingress/http/http_internal.h"

/* The client connection preface (RFC 9113 3.4). */
#define H2_PREFACE       "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
#define H2_PREFACE_BYTES (sizeof(H2_PREFACE) - 1)

/* Returns true if the input starts with the HTTP/2 preface, which no HTTP/1.1 request does. */
bool h2_begins(const struct downstream *client);
/* Takes over the connection and buffered input of `client`, and frees the client. */
void h2_open(struct downstream *client);
/* Closes idle connections and resets unread responses. Call it once a second. */
void h2_check_time(struct http *http);
/* Adds the memory of each session and request to its charge. */
void h2_measure(struct http *http);
/* Sends GOAWAY on all connections. Requests in flight are completed. */
void h2_stop(struct http *http);

#endif
