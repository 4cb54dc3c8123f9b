/* Counts the work that the ingress proxy and the DNS server turn away at a fixed limit, so that the
 * agent can report it. The counters are global, and any thread may use them. */
#ifndef SHOAL_INGRESS_LIMITS_REACHED_H
#define SHOAL_INGRESS_LIMITS_REACHED_H

#include "base/buf.h"

enum ingress_limit {
    INGRESS_LIMIT_SLOTS,
    INGRESS_LIMIT_MEMORY,
    INGRESS_LIMIT_LOCAL_PORTS,
    INGRESS_LIMIT_PASSWORD_CHECKS,
    INGRESS_LIMIT_DNS_QUERIES,
    INGRESS_LIMIT_DNS_CONNECTIONS,
    INGRESS_LIMIT_DISK,
    INGRESS_LIMITS_COUNT,
};

struct ingress_limit_info {
    const char *name;             /* The label of its metric. */
    const char *reason, *message; /* Of its Event. */
};
const struct ingress_limit_info *ingress_limit_info(enum ingress_limit limit);

/* Counts one connection, request or query. */
void ingress_limit_note_reached(enum ingress_limit limit);
/* Appends an INGRESS_LIMITS_REACHED frame with the counts since the last one, unless all are 0. */
void ingress_limits_take(struct buf *frames);

#endif
