/* The part of offline backups (agent/backup.h) that online backups share. */
#ifndef SHOAL_AGENT_STATE_COPIES_OFFLINE_BACKUP_H
#define SHOAL_AGENT_STATE_COPIES_OFFLINE_BACKUP_H

#include "disk/disk.h"

/* Writes a copy of the state. A copy without keys restores as a new node. */
int backup_copy(struct disk *disk, const char *data_dir, const char *file, bool with_keys,
                struct error *error);

#endif
