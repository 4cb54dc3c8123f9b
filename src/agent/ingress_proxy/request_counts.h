/* Request counters reported by the ingress proxy (INGRESS_COUNTS and INGRESS_LIMITS_REACHED).
 * Performs no I/O. */
#ifndef SHOAL_AGENT_INGRESS_PROXY_REQUEST_COUNTS_H
#define SHOAL_AGENT_INGRESS_PROXY_REQUEST_COUNTS_H

#include <stddef.h>

#include "api/host/ingress.h"
#include "ingress/limits_reached.h"

struct request_counts;

struct request_counts *request_counts_new(void);
void request_counts_free(struct request_counts *counts); /* Accepts NULL. */
/* Resets the counters for a new proxy process. */
void request_counts_clear(struct request_counts *counts);
/* Parses the next bytes from the process. Returns false if they are malformed. */
bool request_counts_parse(struct request_counts *counts, const void *data, size_t size_bytes);
void request_counts_each(const struct request_counts *counts, api_requests_visit visit, void *user);

/* Returns how often the limit was reached, by any proxy process, since this agent started. */
uint64_t request_counts_limit_reached(const struct request_counts *counts,
                                      enum ingress_limit limit);
/* Returns true if it was reached since the last call. */
bool request_counts_take_limit(struct request_counts *counts, enum ingress_limit limit);

/* The requests of one route since the last `request_counts_each_delta`. */
struct request_delta {
    const char *ingress, *service; /* Both have the form "namespace/name". */
    uint64_t finished_count, admitted_count;
    uint64_t open_ms;    /* The sum of the times that admitted requests were open. */
    uint32_t open_count; /* Admitted requests that are open now. */
    bool is_active;      /* An admitted request was open. */
};
typedef void (*request_delta_visit)(void *user, const struct request_delta *delta);
/* Visits each route and starts a new period. A route's first period starts with its first report,
 * because earlier counts cover an unknown time. */
void request_counts_each_delta(struct request_counts *counts, request_delta_visit visit,
                               void *user);
/* Visits the routes whose latest report cannot wait for the end of the period, because they hold
 * requests or are no longer idle. Visits each report once, and those of a namespace together. */
typedef void (*request_deltas_visit)(void *user, const struct request_delta *deltas, size_t count);
void request_counts_each_urgent(struct request_counts *counts, request_deltas_visit visit,
                                void *user);

/* Returns true if too many requests to a path failed. The path's counts are reset if so, or after
 * CANARY_REQUESTS_MIN requests. */
typedef bool (*canary_check)(void *user, const char *ingress, uint64_t requests_count,
                             uint64_t failed_count);
void request_counts_check_canaries(struct request_counts *counts, canary_check judge, void *user);

#endif
