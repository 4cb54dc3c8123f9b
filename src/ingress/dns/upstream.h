/* Forwards queries to the name servers in the host's /etc/resolv.conf, including loopback ones such
 * as 127.0.0.53 that pods cannot reach.
 *
 * As in glibc, the servers are tried in order, and an error or silence leads to the next. Unlike
 * glibc, this code waits only briefly before it tries the next server, and still accepts a late
 * answer, because the pod's own resolver gives up after 5 s. */
#ifndef SHOAL_INGRESS_DNS_UPSTREAM_H
#define SHOAL_INGRESS_DNS_UPSTREAM_H

#include <uv.h>

#include "dns/config.h"

struct upstream;

struct upstream *upstream_new(uv_loop_t *loop, uint64_t seed);
/* Sets the servers and options for later queries. Returns true if the servers changed. */
bool upstream_configure(struct upstream *upstream, const struct dns_config *config);

/* Receives the answer or, if there is none, the last error response or truncated answer. It is
 * empty if no server responded. Called once, possibly from within `upstream_query`. */
typedef void upstream_fn(void *user, struct bytes answer);
/* Sends `query` (see `dns_query_write`) with a random ID. It fails after the time that the host's
 * resolver would wait, or after `wait_ms_max` if that is shorter. Equal queries share one upstream
 * query, because each would give a forged response another chance to match (RFC 5452 5). */
void upstream_query(struct upstream *upstream, const struct dns_query *query, uint64_t wait_ms_max,
                    upstream_fn *done, void *user);
/* Returns true if this process sent the query. That happens if the host lists this DNS server. */
bool upstream_is_own(const struct upstream *upstream, const struct dns_query *query,
                     uint16_t source_port);

#endif
