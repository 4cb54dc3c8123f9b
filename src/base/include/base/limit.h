/* Limits that a growing cluster can reach (docs/reference/limits.md), with a gauge and a warning
 * for each. The module that enforces a limit also measures its usage. */
#ifndef SHOAL_BASE_LIMIT_H
#define SHOAL_BASE_LIMIT_H

#include <stdint.h>

#include "base/buf.h"

#define LIMIT_WARNING_PERCENT 80
/* A namespace may use up to this many times what is still free of a shared limit. So the first
 * namespace can take 80%, the next 80% of the rest, and so on (Choudhury and Hahne's dynamic
 * thresholds). */
#define LIMIT_SHARE_FACTOR 4

/* LIMIT_NAMESPACE_* are measured for the namespace that is closest to the limit. */
enum limit {
    LIMIT_OBJECTS,
    LIMIT_NAMESPACE_OBJECTS,
    LIMIT_STATE_BYTES,
    LIMIT_NAMESPACE_BYTES,
    LIMIT_ASSIGNMENTS,
    LIMIT_NODES,
    LIMIT_REGISTERS,
    LIMIT_LEASES,
    LIMIT_NAMESPACE_REGISTERS,
    LIMIT_BANS,
    LIMIT_QUARANTINES,
    LIMIT_DELETION_RANGES,
    LIMIT_SET_ASIDE,
    LIMIT_CREDENTIALS,
    LIMIT_NAMESPACE_NODE_PORTS,
    LIMIT_NAMESPACE_ENDPOINTS,
    LIMIT_NAMESPACE_DNS_BYTES,
    LIMIT_NAMESPACE_ROUTES,
    LIMIT_NAMESPACE_CERTIFICATES,
    LIMIT_NAMESPACE_INGRESS_BYTES,
    LIMIT_POLICY_PERCENT,
    LIMIT_DISK_BYTES,
    LIMIT_STATE_FILE_BYTES,
    LIMIT_OPEN_FILES,
    LIMIT_API_CONNECTIONS,
    LIMIT_PEER_CONNECTIONS,
    LIMIT_DECLINES,
    LIMIT_SERVICE_ADDRESSES,
    LIMIT_NAMESPACE_QUOTA_BYTES,
    LIMIT_CSI_MOUNTS,
    LIMIT_REPLICAS,
    LIMIT_AUTOSCALER_SAMPLES,
    LIMIT_WAKE_PORTS,
    LIMIT_NAMESPACE_WAKE_PORTS,
    LIMITS_COUNT,
};

struct limit_info {
    const char *name;   /* The limit's name, used as the label on its gauges. */
    const char *reason; /* The reason used for the node's problem and its Node condition. */
    const char *what;   /* What is counted, in the plural. */
    const char *advice;
};
const struct limit_info *limit_info(enum limit limit);

struct limit_usage {
    uint64_t used;
    uint64_t max; /* 0 if not measured. */
};

struct limits {
    struct limit_usage of[LIMITS_COUNT];
};

/* Returns a namespace's usage of the shared limit `max`. `own` is the amount that the namespace
 * uses, and `all` is the total of all namespaces. */
struct limit_usage limit_share(uint64_t own, uint64_t all, uint64_t max);
/* Returns the percentage used, rounded down, or 0 if the limit is not measured. */
uint64_t limit_percent(struct limit_usage usage);
/* Appends a warning if the usage has reached LIMIT_WARNING_PERCENT. The message changes only at
 * multiples of 10%. */
void limit_describe(enum limit limit, struct limit_usage usage, struct buf *ret_message);

#endif
