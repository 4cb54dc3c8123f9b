/* The disk that the volumes are on, which may be that of the data directory. These functions block.
 */
#ifndef SHOAL_VOLUME_DISK_H
#define SHOAL_VOLUME_DISK_H

#include "dirtree/dirtree.h"
#include "os/space.h"

/* Gets the space of the directory's file system, which is zero if it is not known. Returns true if
 * that is also the file system of `data_dir`. */
bool volume_disk_space(const char *data_dir, struct space *ret_space);
/* Measures everything in the directory. Stops after about `time_ms_max`. */
struct dirtree_size volume_disk_measure(const char *data_dir, uint32_t time_ms_max);

/* ---- DATA_DIR/spare holds a few MiB in small files. When a volume has taken every block or inode,
 * they let its pod start, so that someone can delete files (docs/adr/0194). */

/* Creates the missing files, if the disk is far from full. */
void volume_spare_keep(const char *data_dir);
/* Removes enough of them for one pod, if the disk has less than that. Fast. */
void volume_spare_release(const char *data_dir);

#endif
