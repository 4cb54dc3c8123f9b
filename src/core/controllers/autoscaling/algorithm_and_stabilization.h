/* The algorithm of Kubernetes' HorizontalPodAutoscaler
 * (https://kubernetes.io/docs/tasks/run-application/horizontal-pod-autoscale/). Each metric yields
 * a proposed replica count, and the largest wins. The stabilization windows and rate limits of
 * `behavior` then prevent flapping. Pure integer arithmetic. */
#ifndef SHOAL_CONTROLLERS_AUTOSCALING_ALGORITHM_AND_STABILIZATION_H
#define SHOAL_CONTROLLERS_AUTOSCALING_ALGORITHM_AND_STABILIZATION_H

#include <stddef.h>
#include <stdint.h>

#include "base/time.h"

/* How often autoscalers run and nodes report pod usage. */
#define SCALING_STEP_MS 15000

/* The shortest stabilization window before scaling to zero. It spans a report from every node. */
#define SCALING_IDLE_MS_MIN (2 * SCALING_STEP_MS)

#define SCALING_POLICIES_MAX 8
/* Enough proposals for one hour, the longest stabilization window. */
#define SCALING_PROPOSALS_MAX 240
#define SCALING_CHANGES_MAX   64

struct scaling_policy {
    bool percent; /* `value` is a percentage rather than a number of pods. */
    uint32_t value;
    uint32_t period_seconds;
};

struct scaling_rules {
    uint32_t window_seconds;
    uint32_t tolerance_milli; /* Tolerated deviation from the target, in thousandths. */
    bool disabled;
    bool least; /* Use the policy that allows the smallest change instead of the largest. */
    struct scaling_policy policies[SCALING_POLICIES_MAX];
    size_t policies_count; /* 0 means no rate limit. */
};

struct scaling_spec {
    uint32_t replicas_min, replicas_max;
    struct scaling_rules up, down;
};

/* A workload's usage of one resource, in its smallest unit. */
struct scaling_load {
    uint64_t used;           /* Total usage of the measured pods. */
    uint32_t measured_count; /* Ready pods with metrics. */
    uint32_t missing_count;  /* Ready pods without metrics. */
    uint32_t unready_count;  /* Pods that are not Ready, whose usage does not count. */
    uint64_t target;         /* Target usage per pod; greater than 0. */
    uint64_t assumed;        /* Usage assumed for a pod without metrics when scaling down. */
};

struct scaling_history {
    struct {
        boot_ms_t boot_ms;
        uint32_t replicas;
    } proposals[SCALING_PROPOSALS_MAX]; /* Ring buffer of recent replica counts. */
    size_t proposals_count, proposals_next;
    struct {
        boot_ms_t boot_ms;
        int64_t by;                 /* The change in replicas. */
    } changes[SCALING_CHANGES_MAX]; /* Ring buffer of recent scaling changes. */
    size_t changes_count, changes_next;
    uint32_t decided; /* The last result of `scaling_decide`. */
    /* The limit that made that result differ from the stabilized proposal, as a reason of the
     * ScalingLimited condition; or NULL. */
    const char *limit;
    /* The last `is_starting` passed to `scaling_awaits_start`. `starting_boot_ms` is when it became
     * true. */
    bool was_starting;
    boot_ms_t starting_boot_ms;
};

/* Returns the replica count that the load needs, or `current` if it is within the tolerance or
 * unmeasured. Without replicas, any load needs one. */
uint32_t scaling_propose(const struct scaling_load *load, uint32_t current,
                         const struct scaling_spec *spec);
/* Returns true if the target must not count as idle, because its pods are starting or were at the
 * previous call. The idle window thus begins once they are Ready, or after `start_ms_max`. */
bool scaling_awaits_start(struct scaling_history *history, boot_ms_t now_boot_ms, bool is_starting,
                          uint64_t start_ms_max);
/* Applies stabilization and rate limits to a proposal, and records any change in `history`. */
uint32_t scaling_decide(struct scaling_history *history, const struct scaling_spec *spec,
                        boot_ms_t now_boot_ms, uint32_t current, uint32_t proposal);

#endif
