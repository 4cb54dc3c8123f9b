/* Recovers the intact records of a damaged state file (docs/adr/0268). The result lists its losses
 * in DISK_META, and so do its backups. `disk_open` rejects a state that has such a list. */
#ifndef SHOAL_DISK_SALVAGE_H
#define SHOAL_DISK_SALVAGE_H

#include "disk/disk.h"

/* Like `disk_open`, but accepts a file whose only damage is in large values of DISK_OBJECTS.
 * Reading those fails until they are overwritten. */
int disk_open_with_damage(const struct disk_config *config, struct disk **ret_disk,
                          struct error *error);
/* Visits those values as they are. Fails with ERROR_CORRUPT if `each` returns false. */
int disk_each_damaged(struct disk *disk, disk_each_callback each, void *context,
                      struct error *error);

/* Opens a file for reading or, if it is damaged, a copy of its intact records in memory. First
 * locks `directory`, unless that is NULL. Fails like `disk_open`, but with ERROR_CORRUPT only if
 * no record is intact. */
int disk_salvage(const char *path, const char *directory, struct disk **ret_disk,
                 struct error *error);
/* Returns true if `disk_open` would reject the file. */
bool disk_needs_repair(struct disk *disk);

/* Returns a bit for each table that has lost records, and describes them in indented lines. */
uint32_t disk_losses(struct disk *disk, struct buf *ret_lines);

/* Replaces the state file of the locked `directory`, without the list of losses. Keeps the old file
 * as "state.mdb.before-repair[.N]". */
int disk_repair(struct disk *disk, const char *directory, uint32_t tables_emptied,
                struct disk_batch *changes, struct error *error);

#endif
