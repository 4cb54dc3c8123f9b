/* The private state of snapshots/: the tasks and schedules of local volume snapshots. */
#ifndef SHOAL_AGENT_SNAPSHOTS_INTERNAL_H
#define SHOAL_AGENT_SNAPSHOTS_INTERNAL_H

#include <uv.h>

#include "src/agent/snapshots/snapshot_tasks.h"

struct snapshots {
    uv_timer_t tasks_timer;
    TAILQ_HEAD(, snapshot_task) tasks; /* Running and waiting, oldest first. */

    uv_timer_t scan_timer;
    char scan_last[MODEL_KEY_TEXT_BYTES_MAX]; /* The binding that the scan examined last. */
    uint64_t scans_count;
    LIST_HEAD(, schedule) schedules;
};

#endif
