/* Asks the voters whether a volume still belongs to this node. */
#ifndef SHOAL_BACKUPS_AGENT_CONFIRM_BINDING_H
#define SHOAL_BACKUPS_AGENT_CONFIRM_BINDING_H

#include "src/features/backups/agent/store_check_expire.h"

/* Returns true if a majority of the voters shows, during this call, that the task's volume is bound
 * to this node with the task's epoch. Call it on the task's thread. It may block for seconds. */
bool backup_confirm_binding(struct backup_task *task);

#endif
