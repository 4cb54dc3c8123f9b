/* Measurements of a run: failure detection, update latency and traffic. `stats_reset` starts a new
 * window. Invariant: `latencies_count` is the sum of all `seen_count` values. */
#ifndef SHOAL_SIM_SCENARIO_STATS_H
#define SHOAL_SIM_SCENARIO_STATS_H

#include "tests/sim/src/sim_internal.h"

#define STATS_UPDATES_MAX 4096
#define STATS_SAMPLE_MS   100

/* One tracked write. Each has its own key, so that no write supersedes another. */
struct stats_update {
    uint64_t at_ms;
    uint32_t number, seen_count; /* `seen_count` is the number of nodes that received the write. */
    uint8_t *seen;               /* One bit per node; owned. */
};

/* A sample of membership views: the lowest and highest number of live members that a running node
 * sees. */
struct stats_sample {
    uint64_t at_ms;
    uint32_t running_count, alive_min, alive_max;
};

struct stats {
    uint64_t begin_ms, begin_datagrams, begin_datagram_bytes, begin_streams, begin_stream_bytes;
    uint64_t deaths;          /* Times that any member declared another dead. */
    uint64_t false_positives; /* Times that a node without a fault was declared dead. */
    /* False positives in which the declaring node also had no fault. */
    uint64_t false_positives_minus;
    uint64_t false_evictions; /* Times that a node without a fault became evictable. */
    uint64_t pods_started, pods_stopped;
    struct stats_update *updates;
    size_t updates_count, updates_capacity;
    uint32_t updates_numbered;
    uint32_t *latencies_ms; /* Delivery time for each (write, node) pair. */
    size_t latencies_count, latencies_capacity;
    struct stats_sample *samples;
    size_t samples_count, samples_capacity;
};

void stats_init(struct sim *sim);
void stats_free(struct sim *sim);
void stats_reset(struct sim *sim);
/* Call when a node's view of a member or an object changes. */
void stats_member(struct sim *sim, const struct sim_node *node, uint64_t node_id);
void stats_object(struct sim *sim, const struct sim_node *node, const char *key);
/* Starts tracking a write to a new key, and returns its number. */
uint32_t stats_update(struct sim *sim, char key[static 64]);
/* Returns true if every running node has every update of the window. */
bool stats_delivered(const struct sim *sim);
void stats_sample(struct sim *sim);
/* Counts healthy nodes that some node considers evictable. */
void stats_count_evictions(struct sim *sim);

/* Looks up a metric by name; times are in milliseconds. Returns false if the name is unknown. */
bool stats_metric(struct sim *sim, const char *name, double *ret_value);
extern const char *const stats_metric_names[]; /* NULL-terminated. */

/* ---- svg_plot.c */
void plot_write(const struct sim *sim, FILE *file);

#endif
