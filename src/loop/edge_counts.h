/* Request counters reported by the ingress proxy (INGRESS_COUNTS). Performs no I/O. */
#ifndef SHOAL_LOOP_EDGE_COUNTS_H
#define SHOAL_LOOP_EDGE_COUNTS_H

#include <stdbool.h>
#include <stddef.h>

#include "api/api.h"

struct edge_counts;

struct edge_counts *edge_counts_new(void);
void edge_counts_free(struct edge_counts *counts); /* Accepts NULL. */
/* Resets the counters for a new proxy process. */
void edge_counts_clear(struct edge_counts *counts);
/* Parses the next bytes from the process. Returns false if they are malformed. */
bool edge_counts_take(struct edge_counts *counts, const void *data, size_t size_bytes);
void edge_counts_each(const struct edge_counts *counts, api_requests_visit visit, void *user);
/* Receives the number of requests for a route since the last call. Routes seen for the first time
 * are skipped, because their counts cover an unknown period. */
typedef void (*edge_growth_visit)(void *user, const char *ingress, const char *service,
                                  uint64_t requests_count);
void edge_counts_growth(struct edge_counts *counts, edge_growth_visit visit, void *user);

/* Decides whether a path's failed requests are too many for its Ingress. The path's count restarts
 * if they are, or after API_CANARY_REQUESTS. */
typedef bool (*edge_judge)(void *user, const char *ingress, uint64_t requests_count,
                           uint64_t failed_count);
void edge_counts_judge(struct edge_counts *counts, edge_judge judge, void *user);

#endif
