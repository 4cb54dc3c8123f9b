/* Forwards queries to the name servers in the host's /etc/resolv.conf, including loopback ones such
 * as 127.0.0.53 that pods cannot reach. */
#ifndef SHOAL_INGRESS_DNS_UPSTREAM_H
#define SHOAL_INGRESS_DNS_UPSTREAM_H

#include <uv.h>

#include "dns/config.h"

struct upstream;

struct upstream *upstream_new(uv_loop_t *loop);

/* Receives the answer, which is empty on failure. Called once, possibly from within
 * `upstream_query`. */
typedef void upstream_fn(void *user, struct bytes answer);
void upstream_query(struct upstream *upstream, const struct dns_name *name, uint16_t type,
                    upstream_fn *done, void *user);

/* Sets the servers. If they changed, pending queries fail. Must not be
 * called from an upstream_fn. */
void upstream_configure(struct upstream *upstream, const struct dns_config *config);

#endif
