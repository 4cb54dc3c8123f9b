/* Tells a connection with an open request from an idle one, by the kernel's TCP counters alone
 * (docs/adr/0203). */
#ifndef SHOAL_RUNTIME_POLICY_IDLE_CONNECTIONS_H
#define SHOAL_RUNTIME_POLICY_IDLE_CONNECTIONS_H

#include <stdint.h>

/* The ingress proxy sends a keepalive probe every second while it has a request open to a
 * terminating pod. A connection on which nothing arrives for this long is not such a one. */
#define CONNECTION_PROBED_MS_MAX 5000

/* The server's end of a connection. */
struct connection_counters {
    uint64_t received_bytes, sent_bytes;
    uint32_t queued_bytes;                 /* Unread or unacknowledged. */
    uint32_t received_ago_ms, sent_ago_ms; /* Since the last data. */
    uint32_t segments_count;               /* Received, including keepalive probes. */
    uint32_t close_retries;                /* Of a FIN that is all that remains to be sent. */
};

struct connection_use {
    struct connection_counters counters;
    uint64_t heard_ms; /* When a segment last arrived before the connection fell silent. */
};

/* Returns the state after a measurement. `before` is NULL for the first. */
struct connection_use connection_use_update(const struct connection_use *before,
                                            const struct connection_counters *counters,
                                            uint64_t now_ms);
bool connection_has_request(const struct connection_use *use, uint32_t idle_ms, uint64_t now_ms);
/* Returns true if the response to the last request takes, or took, longer than that to a check. */
bool connection_outlasts_check(const struct connection_counters *counters);

#endif
