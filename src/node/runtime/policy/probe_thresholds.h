/* Turns consecutive probe successes or failures into a verdict, as Kubernetes does, and paces
 * the retries before the first success. */
#ifndef SHOAL_RUNTIME_POLICY_PROBE_THRESHOLDS_H
#define SHOAL_RUNTIME_POLICY_PROBE_THRESHOLDS_H

#include <stdint.h>

enum probe_verdict { PROBE_UNKNOWN = 0, PROBE_PASSED, PROBE_FAILED };

/* At most one of the two counters is nonzero. */
struct probe_count {
    uint32_t successes;
    uint32_t failures;
    enum probe_verdict verdict;
};

/* Records a result and returns the verdict, which changes only when a threshold is reached. A
 * threshold of 0 counts as 1. */
enum probe_verdict probe_count_add(struct probe_count *count, bool success,
                                   uint32_t success_threshold, uint32_t failure_threshold);

/* Returns the delay before a probe that has never succeeded is retried (ADR 0123). `waited_ms` is
 * the time since its first attempt, and `took_ms` the duration of its last one. */
uint64_t probe_retry_delay_ms(bool is_exec, uint64_t waited_ms, uint64_t took_ms);

#endif
