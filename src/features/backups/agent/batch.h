/* Runs the tasks that start together: one backup or verification, or the backups of all volumes of
 * a pod, which must show the same instant. */
#ifndef SHOAL_BACKUPS_AGENT_BATCH_H
#define SHOAL_BACKUPS_AGENT_BATCH_H

#include "src/features/backups/core/backups.h"

struct agent;

/* Returns false for a new volume whose directory is still being created. */
bool batch_may_start(const struct agent *agent, const struct core_backup *backup);
/* Starts the task that is due for the PVC `claim`, or for the cluster if it is "". Does nothing if
 * none is due. The results are written to the records. The caller checks the limits of
 * ../model/backup.h. */
void batch_start(struct agent *agent, const char *claim);
/* Describes the running batches. The result is valid until one of them ends. */
void batch_list(const struct agent *agent, struct model_backup_batches *ret_batches);
/* Cancels a batch if the storage has changed, or if one of its volumes has left this node. */
void batch_cancel_obsolete(struct agent *agent);
/* Cancels all batches, and waits for their threads. */
void batch_close_all(struct agent *agent);
struct backups;
void batch_free_all(struct backups *backups);

#endif
