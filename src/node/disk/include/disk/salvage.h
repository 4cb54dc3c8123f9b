/* Recovers the intact records of a damaged state file (docs/adr/0268). The result lists its losses
 * in DISK_META, and so do its backups. `disk_open` rejects a state that has such a list. */
#ifndef SHOAL_DISK_SALVAGE_H
#define SHOAL_DISK_SALVAGE_H

#include "disk/disk.h"

/* Opens a file for reading or, if it is damaged, a copy of its intact records in memory. First
 * locks `directory`, unless that is NULL. Fails like `disk_open`, but with ERROR_CORRUPT only if
 * no record is intact. */
int disk_salvage(const char *path, const char *directory, struct disk **ret_disk,
                 struct error *error);
/* Returns true if `disk_open` would reject the file. */
bool disk_needs_repair(struct disk *disk);

/* Returns a bit for each table that has lost records, and describes them in indented lines. */
uint32_t disk_losses(struct disk *disk, struct buf *ret_lines);
/* Returns true if the table has lost nothing, or only records whose keys start with one of the
 * `prefixes`. That list ends with NULL. */
bool disk_lost_only(struct disk *disk, enum disk_table table, const char *const *prefixes);
/* Such a prefix for the changes of one commit, which are missing if a header is damaged. */
#define DISK_LOST_COMMIT "possibly the latest changes"

/* Replaces the state file of the locked `directory`, without the list of losses. Keeps the old file
 * as "state.mdb.before-repair", in place of that of an earlier repair. */
int disk_repair(struct disk *disk, const char *directory, uint32_t tables_emptied,
                struct disk_batch *changes, struct error *error);

#endif
