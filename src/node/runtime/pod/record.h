/* The persistent runtime state of a pod, from which a restarted agent resumes. It is written
 * durably before every container start, after every exit, and when a startup or readiness probe
 * changes its verdict. */
#ifndef SHOAL_RUNTIME_POD_RECORD_H
#define SHOAL_RUNTIME_POD_RECORD_H

#include <stdint.h>

#include "base/address.h"
#include "base/status/cause.h"
#include "runtime/pod.h"

/* A container's persistent state. Invariant: `ended` implies `begun` and `has_last`; `final`
 * implies `ended`, unless the container will never start. */
struct container_record {
    uint32_t attempt;       /* The current or last attempt, counted from 0. */
    bool begun;             /* A request to start this attempt may have reached the shim. */
    bool ended;             /* This attempt has exited; see `last`. */
    bool final;             /* The container will not run again. */
    bool awaits_post_start; /* This attempt's postStart hook has yet to succeed. */
    /* Probe results for this attempt; false if the probe is not configured. */
    bool startup_passed, ready;
    uint32_t restart_count;
    uint32_t backoff_ms; /* See `struct backoff`. */
    bool has_last;
    struct runtime_termination last;
    struct container_size size; /* Of this attempt's cgroup. Valid if the pod `is_resized`. */
};

struct pod_record {
    wall_ms_t started_wall_ms;
    struct address ip;
    bool detached; /* The current sandbox has no network yet; `ip` is from an earlier one. */
    bool stopping;
    uint32_t stop_grace_ms;
    char stop_reason[RUNTIME_REASON_BYTES_MAX];
    char evicted[RUNTIME_MESSAGE_BYTES_MAX]; /* The eviction message, or "" if not evicted. */
    enum cause eviction_cause;
    bool active_deadline;                /* Evicted for exceeding `active_ms_max`. */
    struct container_record *containers; /* Freed by the record's owner. */
    size_t containers_count;
};

#endif
