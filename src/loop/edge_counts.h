/* What the edge process reports of requests (EDGE_COUNTS). Pure. */
#ifndef SHOAL_LOOP_EDGE_COUNTS_H
#define SHOAL_LOOP_EDGE_COUNTS_H

#include <stdbool.h>
#include <stddef.h>

#include "api/api.h"

struct edge_counts;

struct edge_counts *edge_counts_new(void);
void edge_counts_free(struct edge_counts *counts); /* NULL is fine */
/* Another process counts from now on. */
void edge_counts_clear(struct edge_counts *counts);
/* The next bytes of the process. Returns false if they are malformed. */
bool edge_counts_take(struct edge_counts *counts, const void *data, size_t size_bytes);
void edge_counts_each(const struct edge_counts *counts, api_requests_visit visit, void *user);
/* Requests for each route since the last call. Leaves out those that it sees for the first time:
 * nobody knows since when these were counted. */
typedef void (*edge_growth_visit)(void *user, const char *ingress, const char *service,
                                  uint64_t requests_count);
void edge_counts_growth(struct edge_counts *counts, edge_growth_visit visit, void *user);

/* Asks about each path with failed requests whether they were too many for its Ingress; if so, or
 * after API_CANARY_REQUESTS, its requests are counted anew. */
typedef bool (*edge_judge)(void *user, const char *ingress, uint64_t requests_count,
                           uint64_t failed_count);
void edge_counts_judge(struct edge_counts *counts, edge_judge judge, void *user);

#endif
