/* Where a volume's retained snapshots are: DATA_DIR/volumes/NAME/snapshots holds their repository,
 * and a list that can be read without opening it. They are deleted together with the volume. */
#ifndef SHOAL_VOLUME_SNAPSHOTS_H
#define SHOAL_VOLUME_SNAPSHOTS_H

#include "volume/volume.h"

#define VOLUME_REPOSITORY "repository" /* In the directory of the snapshots. */

/* Creates the directory if the volume exists and has none, and appends its path. */
int volume_snapshots_directory(const char *data_dir, const char *name, struct buf *path,
                               struct error *error);
/* Appends the list. Appends nothing if there is none. Fast. */
void volume_snapshots_read_list(const char *data_dir, const char *name, struct buf *list);
/* Returns true if the volume has a snapshot, or if that cannot be determined. Fast. */
bool volume_has_snapshots(const char *data_dir, const char *name);
/* Replaces the list atomically and durably. */
int volume_snapshots_write_list(const char *data_dir, const char *name, struct bytes list,
                                struct error *error);

#endif
