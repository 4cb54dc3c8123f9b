/* One backup with its check and its retention, or a check alone. */
#ifndef SHOAL_BACKUPS_AGENT_STORE_CHECK_EXPIRE_H
#define SHOAL_BACKUPS_AGENT_STORE_CHECK_EXPIRE_H

#include "src/agent/volumes/capture.h"
#include "src/features/backups/agent/storage_settings.h"
#include "src/features/backups/core/backups.h"

struct backup_task {
    struct agent *agent;
    const json_t *settings;
    const struct model_backup_plan *plan;
    const atomic_bool *cancelled;
    enum model_backup_task kind;
    bool is_requested;             /* By `shoal backup run` or `shoal backup verify`. */
    struct core_backup backup;     /* The task updates its record. */
    const struct capture *capture; /* For the backup of a volume. */
    char size[32];                 /* The PVC's storage request. */
    struct target target;
    struct error error;
};

/* Call both in this order, on a job's thread. They skip a task that has an error. Only the first
 * reads the capture. */
void backup_task_store(struct backup_task *task);
void backup_task_maintain(struct backup_task *task);

#endif
