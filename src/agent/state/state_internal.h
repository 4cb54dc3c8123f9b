/* The private state of state/: the batches of changes on their way to the state file. */
#ifndef SHOAL_AGENT_STATE_INTERNAL_H
#define SHOAL_AGENT_STATE_INTERNAL_H

#include <uv.h>

#include "src/agent/state/persistence.h"

struct state {
    struct disk_batch *filling, *writing;
    /* Key rings to write to the ring file; empty if unchanged. */
    struct buf filling_ring, writing_ring;
    uint64_t filling_sequence, writing_sequence, committed_sequence;
    /* The batch has a change that may not wait any longer. */
    bool filling_urgent;
    bool committing;
    struct error disk_error; /* ERROR_NONE if the last commit succeeded. */
    struct error commit_error;
    uv_timer_t commit_retry, commit_gather;
    uv_timer_t map_timer, close_timer; /* See disk/mapped.h. */

    struct state_origin origin;
    /* True while objects blamed for crashes have no quarantine record on disk. */
    bool has_culprits;
};

#endif
