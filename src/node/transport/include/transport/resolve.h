/* Resolves "host", "host:port", "ip" and "[ip]:port" asynchronously from /etc/hosts and DNS. Uses
 * c-ares, because a static executable cannot use libc's resolver. */
#ifndef SHOAL_TRANSPORT_RESOLVE_H
#define SHOAL_TRANSPORT_RESOLVE_H

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "base/address.h"
#include "base/error.h"

#define NET_RESOLVE_ADDRESSES_MAX 16
#define NET_RESOLVE_TIMEOUT_MS    5000

struct net_resolve;

/* Called exactly once, from the event loop. On success, `error` is NULL and there are 1 to
 * NET_RESOLVE_ADDRESSES_MAX addresses, IPv4 first. On failure, there are none. */
typedef void (*net_resolve_callback)(void *context, const struct address *addresses,
                                     size_t addresses_count, const struct error *error);

/* Fails with ERROR_INVALID if `text` has none of the forms above. */
int net_resolve_check(const char *text, struct error *error);
/* Starts a lookup. The result can be passed to `net_resolve_cancel`, and is freed after the
 * callback. Never returns NULL: invalid input is also reported through the callback. */
struct net_resolve *net_resolve(uv_loop_t *loop, const char *text, uint16_t port_default,
                                net_resolve_callback callback, void *context);
/* Cancels the lookup. The callback is not called. */
void net_resolve_cancel(struct net_resolve *resolve);

#endif
