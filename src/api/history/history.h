/* Records and serves the history of usage and of Warning Events (docs/adr/0228). */
#ifndef SHOAL_API_HISTORY_HISTORY_H
#define SHOAL_API_HISTORY_HISTORY_H

#include "src/api/history/history_store.h"
#include "src/api/request/request.h"

/* The partitions are named SECTION/NAMESPACE/SCOPE/, where SCOPE tells a namespace from an earlier
 * one with its name. The node's own usage is in "usage///". */
#define HISTORY_USAGE    "usage"
#define HISTORY_WARNINGS "warnings"

#define HISTORY_STEP_S 900

/* The data of a usage entry is an array of these, for one slot and day. */
struct history_step {
    uint32_t at_s; /* A multiple of HISTORY_STEP_S, in wall clock time. */
    uint32_t samples_count;
    uint32_t cpu_milli_sum;
    uint32_t memory_kib_peak;
};

/* ---- record.c */
/* Adds a v1 Event if it is a warning. The data of its entry is a shortened Event, as JSON. `is_own`
 * is false if a client wrote it. */
void history_add_event(struct api *api, const json_t *event, bool is_own);

/* ---- query.c: /shoal/v1/history/{usage,warnings} of all nodes, and .../here of this one */
void history_query_all(struct api_request *request);
void history_query_here(struct api_request *request);

#endif
