/* The HTTP proxy: listens while there are sockets for it, sends each request to a pod of its route.
 */
#ifndef SHOAL_EDGE_HTTP_H
#define SHOAL_EDGE_HTTP_H

#include <uv.h>

#include "base/buf.h"

struct http;

/* A descriptor of -1: not that way. Clients wait until http_start. `files_max`: descriptors that
 * the process may have; it limits the number of clients. */
struct http *http_new(uv_loop_t *loop, int plain_fd, int secure_fd, size_t files_max,
                      uint64_t seed);
void http_start(struct http *http);
/* Entries of the table (edge/feed.h). */
bool http_set_backend(void *http, struct bytes key, struct bytes value);
bool http_set_routes(void *http, struct bytes key, struct bytes value);
bool http_set_certificate(void *http, struct bytes key, struct bytes value);
bool http_set_trusted_proxies(void *http, struct bytes key, struct bytes value);
/* After changes: they are in force from the next request on. */
void http_settle(struct http *http);

/* Appends what has become of the requests of each route (EDGE_COUNTS): all, or what has changed
 * since the last call. */
void http_counts(struct http *http, bool all, struct buf *frames);

/* Takes no more connections. Those that are open are closed after their next answer, which says so:
 * closed at once, a client could be sending its next request. One that is idle for 2 s is closed
 * all the same, because this process no longer hears which pods there are. */
void http_stop(struct http *http);
size_t http_clients_count(const struct http *http);

#endif
