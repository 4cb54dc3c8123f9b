/* What the core needs to know before it gives a pod devices, or takes them away (docs/adr/0319). */
#ifndef SHOAL_EFFECT_POD_USE_H
#define SHOAL_EFFECT_POD_USE_H

#include <stdint.h>

#include "base/status/cause.h"

#define POD_USE_INTERVAL_MS 250

struct pod_watch {
    uint8_t pod_uid[16];
    const char *workload_key;
    bool needs_traffic, is_draining;
    uint32_t silence_ms; /* A connection is busy until it has been silent for this long. */
    bool needs_files;    /* The pod has not started, and waits for its EFFECT_POD_FETCH. */
    /* If not 0, the workload's current template, whose images and sources the node must fetch. */
    uint64_t update_hash;
};
typedef void (*pod_watch_visit)(void *context, const struct pod_watch *watch);

/* The content of an EVENT_POD_USE. */
struct pod_use {
    uint8_t pod_uid[16];
    bool listens;
    /* It has an open request or, unless it is draining, has had one since the last report. Health
     * checks and scrapes are not requests. */
    bool is_busy;
    bool is_draining, needs_files; /* These three are copied from the watch. */
    uint64_t update_hash;
    char missing[400]; /* What the pod or its update still waits for; "" if nothing. */
    char reason[64];   /* The same as a Kubernetes reason, such as "ErrImagePull". */
    enum cause cause;  /* Of `missing`. */
    bool has_failed;   /* The last download has failed, so waiting may not help. */
};

#endif
