/*
 * Clients that speak HTTP/2 (RFC 9113): one connection carries many requests. Each looks like a
 * connection of its own on which HTTP/1.1 is spoken (stream_part), so that the rest of the proxy
 * knows one kind of client, and one strict reader sees all heads.
 */
#ifndef SHOAL_EDGE_H2_H
#define SHOAL_EDGE_H2_H

#include "http_internal.h"

/* What such a client says first (RFC 9113 3.4). */
#define H2_PREFACE       "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
#define H2_PREFACE_BYTES (sizeof(H2_PREFACE) - 1)

/* Takes the connection of `client` over, with what it has sent, and frees the client. */
void h2_open(struct downstream *client);
/* Once a second: ends connections that are idle, and answers that nobody reads. */
void h2_check_time(struct http *http);
/* Closes up to two connections without requests: room for a new one and its request.
 * O(connections). */
void h2_close_idle(struct http *http);
/* Adds what each connection holds to its stream_usage. */
void h2_measure(struct http *http);
/* New requests are to go elsewhere; those that are under way are answered. */
void h2_stop(struct http *http);

#endif
