/* State private to this directory. */
#ifndef SHOAL_AGENT_STATE_INTERNAL_H
#define SHOAL_AGENT_STATE_INTERNAL_H

#include <uv.h>

#include "persistence.h"

struct state {
    struct disk_batch *filling, *writing;
    /* Key rings to write to the ring file; empty if unchanged. */
    struct buf filling_ring, writing_ring;
    uint64_t filling_sequence, writing_sequence;
    bool filling_urgent; /* The batch holds more than member records. */
    bool committing;
    struct error disk_error; /* ERROR_NONE if the last commit succeeded. */
    struct error commit_error;
    uv_work_t commit_work;
    uv_timer_t commit_retry, commit_gather;

    struct state_origin origin;
    bool has_culprits; /* Objects blamed for crashes are not yet quarantined on disk. */
    uint64_t backups_created_count;
};

#endif
