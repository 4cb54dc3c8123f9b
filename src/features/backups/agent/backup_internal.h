/* The state of the agent's backup tasks, which the files of this directory share. */
#ifndef SHOAL_BACKUPS_AGENT_BACKUP_INTERNAL_H
#define SHOAL_BACKUPS_AGENT_BACKUP_INTERNAL_H

#include <sys/queue.h>
#include <uv.h>

#include "model/object/volume.h"
#include "src/agent/hooks.h"
#include "src/features/backups/core/backups.h"

enum finding {
    FINDING_FAILED,
    FINDING_DAMAGED,
    FINDING_INCOMPLETE,
    FINDING_LATE,
    FINDING_UNCHECKED,
    FINDINGS_COUNT
};

/* One pass over all PVCs, which spans several iterations of the event loop. */
struct backup_pass {
    char after[MODEL_KEY_TEXT_BYTES_MAX]; /* The PVC that was visited last, or "". */
    /* The most urgent task so far. `claim` is "" for the cluster. */
    enum model_backup_task task;
    char claim[MODEL_KEY_TEXT_BYTES_MAX];
    wall_ms_t attempt_wall_ms;
    /* For each kind of problem, the first backup that has it, and how many do. */
    struct {
        char claim[MODEL_KEY_TEXT_BYTES_MAX], message[MODEL_BACKUP_MESSAGE_BYTES_MAX];
        size_t count;
    } findings[FINDINGS_COUNT];
};

struct backups {
    uv_timer_t timer;
    struct backup_pass pass;
    char swept[MODEL_KEY_TEXT_BYTES_MAX]; /* The record that was last checked for a PVC. */
    LIST_HEAD(, batch) batches;           /* The running tasks. */
    boot_ms_t resume_boot_ms;             /* No batch starts before this time. */
    /* confirm_binding.c: the task whose turn it is or NULL, and the voters' last reply. */
    const struct inquiry *inquiry;
    bool reads_binding;
    struct model_binding binding;
    uv_timer_t heartbeat_timer;
    LIST_HEAD(, operation) operations;
    size_t operations_count; /* Includes those whose client has left. */
};

extern const struct agent_hooks backups_agent;

static inline struct backups *backups_of(const struct agent *agent)
{
    return agent_feature_state(agent, &backups_agent);
}

/* Starts a new pass in the next iteration of the event loop. */
void backups_check_soon(struct agent *agent);

#endif
