/* The HTTP proxy. Accepts connections and forwards each request to a pod of its route. */
#ifndef SHOAL_INGRESS_HTTP_H
#define SHOAL_INGRESS_HTTP_H

#include <uv.h>

#include "base/buf.h"

struct http;
struct password_worker;

/* Creates the proxy. A descriptor of -1 disables that listener. No client is served until
 * `http_start`. `files_max` is the process's descriptor limit, which bounds the number of
 * clients. */
struct http *http_new(uv_loop_t *loop, int plain_fd, int secure_fd, size_t files_max,
                      uint64_t seed);
/* Required before a route needs a password. `seed` must be secret. */
void http_enable_passwords(struct http *http, struct password_worker *worker, uint64_t seed);
void http_start(struct http *http);
/* These apply table entries (ingress/feed.h). */
bool http_set_backend(void *http, struct bytes key, struct bytes value);
bool http_set_routes(void *http, struct bytes key, struct bytes value);
bool http_set_certificate(void *http, struct bytes key, struct bytes value);
bool http_set_challenge(void *http, struct bytes key, struct bytes value);
bool http_set_trusted_proxies(void *http, struct bytes key, struct bytes value);
bool http_set_proxy_protocol(void *http, struct bytes key, struct bytes value);
bool http_set_on_demand(void *http, struct bytes key, struct bytes value);
bool http_set_limit(void *http, struct bytes key, struct bytes value);
bool http_set_peers(void *http, struct bytes key, struct bytes value);
bool http_set_spool(void *http, struct bytes key, struct bytes value);
/* Takes ownership of the file for INGRESS_SPOOL. */
void http_take_spool_file(struct http *http, int fd);
/* Serves a duplicate of `fd`, on which another proxy has sent a valid greeting. */
void http_accept_peer(void *http, int fd, struct bytes greeting);
/* Puts the table changes into effect for subsequent requests. */
void http_commit(struct http *http);

/* Appends the request counters of routes (INGRESS_COUNTS): all of them, or those that changed since
 * the last call. */
void http_counts(struct http *http, bool all, struct buf *frames);
/* Sets the receiver of counters that cannot wait for `http_counts`: those of an on-demand route
 * that becomes active or starts to hold requests. */
typedef void http_report_fn(void *context, struct bytes frames);
void http_on_report(struct http *http, http_report_fn *report, void *context);

/* Stops accepting connections. Open ones are closed after their next response, which announces the
 * close; closing immediately could race with a new request. Connections idle for 2 s are closed
 * anyway, because this process no longer gets pod updates. */
void http_stop(struct http *http);
size_t http_clients_count(const struct http *http);

#endif
