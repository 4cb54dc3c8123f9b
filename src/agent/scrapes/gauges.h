/* Reads gauges from the Prometheus text format, version 0.0.4. The input comes from a pod and is
 * not trusted. Performs no I/O. */
#ifndef SHOAL_AGENT_SCRAPES_GAUGES_H
#define SHOAL_AGENT_SCRAPES_GAUGES_H

#include <stdint.h>

#include "base/buf.h"
#include "model/kube/kubernetes.h"

#define GAUGES_PER_POD_MAX    8    /* As many metrics as an autoscaler can have. */
#define GAUGES_LINE_BYTES_MAX 4096 /* Longer lines are skipped, or invalidate their gauge. */
/* Values and sums are capped here, which is far above any queue length or size in bytes. */
#define GAUGES_VALUE_MILLI_MAX (UINT64_C(1) << 60)

struct gauge {
    const struct kube_metric_identifier *identifier; /* Owned. Its selector selects series. */
    uint64_t hash;                                   /* Reserved for the caller's use. */
    uint64_t sum_milli; /* Of the selected series. Negative values count as 0. */
    size_t series_cost_bytes;
    bool is_found;
    bool is_invalid; /* The metric has another type, too many series, or an unreadable line. */
};

/* A zeroed struct has no gauges. */
struct gauges {
    struct gauge items[GAUGES_PER_POD_MAX];
    size_t count;
    size_t spent_bytes; /* The cost of all series so far. */
    char line[GAUGES_LINE_BYTES_MAX + 1];
    size_t line_bytes; /* More than GAUGES_LINE_BYTES_MAX if the line is too long. */
};

/* Adds a gauge to look for, unless one has the same hash or there are too many. */
void gauges_add(struct gauges *gauges, const struct kube_metric_identifier *identifier,
                uint64_t hash);
/* Parses the next bytes. A line counts once its line feed has arrived. O(bytes * gauges). */
void gauges_feed(struct gauges *gauges, struct bytes data);
void gauges_fini(struct gauges *gauges);

#endif
