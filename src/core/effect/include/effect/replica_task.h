/* Work on this node's replica of a volume, which the core hands to its driver
 * (shoal/volume_replicas.h). A volume has one task at a time. A new task replaces a running
 * REPLICA_REFRESH, which the driver cancels; all other tasks run to completion. */
#ifndef SHOAL_EFFECT_REPLICA_TASK_H
#define SHOAL_EFFECT_REPLICA_TASK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "base/time.h"

enum replica_verb {
    REPLICA_REFRESH, /* Create or update the replica from the volume's node. */
    REPLICA_VERIFY,  /* Check that the replica can be promoted. */
    REPLICA_PROMOTE, /* Turn it into the volume. Succeeds if that was already done for `epoch`. */
    REPLICA_DROP,    /* Delete it, because the volume has enough other copies. */
    REPLICA_RECLAIM, /* Delete it, because its PVC was deleted under the reclaim policy Delete. */
    REPLICA_ORPHAN,  /* Keep it as an orphaned volume. */
};

/* The strings are valid until the next call into the core. */
struct replica_task {
    enum replica_verb verb;
    uint64_t number; /* Identifies the task. */
    const char *claim_key, *volume;
    uint8_t claim_uid[16];
    uint32_t epoch; /* The binding's epoch. */
    /* For REPLICA_REFRESH: the oldest capture that will do, and the replication interval. */
    uint64_t age_ms_max, interval_ms;
};

/* What is on this node's disk, at startup or after a task. */
struct replica_report {
    uint64_t number; /* The task's number; 0 at startup. */
    const char *claim_key, *volume;
    uint8_t claim_uid[16];
    bool exists, is_damaged;
    uint32_t epoch;
    wall_ms_t instant_wall_ms;
    const struct error *error; /* NULL unless the task failed. */
};

/* A warning that the driver records as an Event of the PVC. Valid until the next call into the
 * core. */
struct replica_event {
    const char *claim_key, *reason, *message;
};

/* An orphaned volume on this node that has later data than its PVC's binding knows of, because the
 * cluster was restored from an earlier state. */
struct replica_orphan {
    const char *claim_key;
    uint8_t claim_uid[16];
    uint32_t revision; /* The last revision of the binding at which it was the PVC's data. */
};

#endif
