/* Metrics and history for the autoscalers that this node coordinates: pod usage and request rates
 * as reported by other nodes, and recent proposals and changes. Entries expire unless refreshed.
 * Nothing is replicated, so a new coordinator starts empty (proto/placement.md 8). */
#ifndef SHOAL_CONTROLLERS_AUTOSCALING_USAGE_CACHE_H
#define SHOAL_CONTROLLERS_AUTOSCALING_USAGE_CACHE_H

#include <jansson.h>

#include "base/tree.h"
#include "src/core/controllers/autoscaling/algorithm_and_stabilization.h"
#include "wire/wire.h"

/* Limits the usages, the request rates and the metric values separately. Further ones are dropped.
 */
#define USAGES_MAX 65536
/* Lifetime of a usage report. It spans three reports, so two may be lost. */
#define USAGE_TTL_MS (3 * SCALING_STEP_MS)

/* What a metrics adapter last reported for one metric of an autoscaler. */
struct metric_sample {
    uint64_t total_milli;
    uint32_t values_count;                 /* 0 if the metric is unknown. */
    uint32_t missing_count, pending_count; /* For a metric of pods, those without a value. */
    char problem[256];                     /* Printable ASCII; may be "". */
};

struct pod_load {
    uint64_t cpu_milli, memory_kib;
};

struct request_load {
    uint64_t requests_milli;   /* Thousandths of a request per second. */
    uint64_t rejected_milli;   /* The part of them that the proxies rejected. */
    uint64_t concurrent_milli; /* Thousandths of an open request. */
};

enum reading_kind { READING_USAGE, READING_RATE, READING_GAUGE, READING_KINDS_COUNT };
struct load_reading;
struct autoscaler_entry;
RB_HEAD(readings, load_reading);
RB_HEAD(autoscalers_by_uid, autoscaler_entry);

/* A zeroed struct is empty. */
struct autoscalers {
    struct readings readings;
    size_t counts[READING_KINDS_COUNT]; /* Of the readings. */
    struct autoscalers_by_uid entries;
};

void autoscalers_fini(struct autoscalers *autoscalers);
void autoscalers_record(struct autoscalers *autoscalers, uint64_t node,
                        const struct wire_usage *usage, boot_ms_t now_boot_ms);
/* Returns NULL if the pod's usage is unknown or has expired. */
const struct pod_load *autoscalers_usage_of(const struct autoscalers *autoscalers,
                                            const uint8_t pod_uid[static 16],
                                            boot_ms_t now_boot_ms);
/* Sums the requests of an Ingress or Service over all proxies. Returns false if there is no recent
 * report. */
bool autoscalers_rate_of(const struct autoscalers *autoscalers, const uint8_t object_uid[static 16],
                         boot_ms_t now_boot_ms, struct request_load *ret_load);
/* Returns false if no node has recently scraped this metric from the pod. */
bool autoscalers_gauge_of(const struct autoscalers *autoscalers, const uint8_t pod_uid[static 16],
                          uint64_t metric_hash, boot_ms_t now_boot_ms, uint64_t *ret_milli);
/* Returns the autoscaler's history, creating an empty one if necessary. */
struct scaling_history *autoscalers_history(struct autoscalers *autoscalers,
                                            const uint8_t uid[static 16], boot_ms_t now_boot_ms);
/* Returns the sample to fill in for `metric`, a MetricSpec of the autoscaler. It replaces the
 * metric's last sample, or else the oldest. */
struct metric_sample *autoscalers_put_sample(struct autoscalers *autoscalers,
                                             const uint8_t uid[static 16], const json_t *metric,
                                             boot_ms_t now_boot_ms);
/* Returns NULL if there is no recent sample. */
const struct metric_sample *autoscalers_sample_of(struct autoscalers *autoscalers,
                                                  const uint8_t uid[static 16],
                                                  const json_t *metric, boot_ms_t now_boot_ms);
/* Drops expired entries. O(entries). */
void autoscalers_expire(struct autoscalers *autoscalers, boot_ms_t now_boot_ms);

#endif
