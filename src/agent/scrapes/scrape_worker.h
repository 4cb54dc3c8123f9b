/* The worker that parses the response to a scrape (docs/adr/0275). */
#ifndef SHOAL_AGENT_SCRAPES_SCRAPE_WORKER_H
#define SHOAL_AGENT_SCRAPES_SCRAPE_WORKER_H

#include "src/agent/scrapes/gauges.h"

/* The setup of a query is a JSON array with the identifiers of the gauges. */
extern const struct worker_kind scrape_worker;

struct scrape_reply {
    /* In the same order. A gauge without a value has more than GAUGES_VALUE_MILLI_MAX. */
    uint64_t values_milli[GAUGES_PER_POD_MAX];
};

#endif
