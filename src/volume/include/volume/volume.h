/*
 * The data of PersistentVolumeClaims on this machine's disk. Each volume is a folder of its own,
 * apart from those of pods:
 *
 *     DATA_DIR/volumes/NAME/data     what pods see
 *     DATA_DIR/volumes/NAME/about    whose it is (volume/manifest.h)
 *     DATA_DIR/volumes/.trash/TIME-NAME    what was deleted (volume/trash.h)
 *     DATA_DIR/volumes/.incoming/NAME/data    what is copied here, until it is complete
 *     DATA_DIR/volumes-made/NAME     says that the volume was made
 *
 * `volumes` may be a disk of its own. If that is not mounted, the last folder tells a volume that
 * is missing from one that is new, so that no database starts with an empty folder.
 * Most calls may block on the disk for long. Names are single path components without a leading
 * dot.
 */
#ifndef SHOAL_VOLUME_VOLUME_H
#define SHOAL_VOLUME_VOLUME_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "dirtree/dirtree.h"

#define VOLUME_NAME_BYTES_MAX  256
#define VOLUME_ABOUT_BYTES_MAX 4096
/* A format for the name of the volume. */
#define VOLUME_MISSING "the data of volume %s is missing from this node; see `shoal status`"
/* A copy or a move must leave this share of the disk free. Below 10%, a node evicts pods
 * (runtime/policy/evict.h). */
#define VOLUME_FREE_PERCENT_MIN 12

/* Appends the path of the volume's data. False, and nothing appended: it is not there. Cheap. */
bool volume_find(const char *data_dir, const char *name, struct buf *path);
/* Reads the volume's `about` into `data`. It is empty if it cannot be read. Cheap. */
struct bytes volume_about(const char *data_dir, const char *name,
                          uint8_t data[static VOLUME_ABOUT_BYTES_MAX]);
/* Makes the volume unless it is there, durably. Everybody may write into a new one, as into an
 * emptyDir. `about` replaces what was there. ERROR_NOT_FOUND: it was made here, and is missing. */
int volume_make(const char *data_dir, const char *name, struct bytes about, struct error *error);
/* Calls `visit` for each volume, with what is known about it; false ends. Nothing there is fine. */
typedef bool (*volume_visit)(void *context, const char *name, struct bytes about);
int volume_each(const char *data_dir, volume_visit visit, void *context, struct error *error);
/* Gives the volume `from` the name `to`, durably, and atomically where the file system can exchange
 * two directories. Data that had that name is kept as "TO-old-NUMBER". */
int volume_rename(const char *data_dir, const char *from, const char *to, struct error *error);
bool volume_is_name(const char *name);

/* Returns true if the volume has had data on this node. volume_make never creates it again. */
bool volume_was_made(const char *data_dir, const char *name);
int volume_note_made(const char *data_dir, const char *name, struct error *error);
/* Returns true if the data directory has these records. Otherwise volume_was_made knows nothing,
 * as after the node's state was restored onto an empty disk. `create` starts the records. */
bool volume_records_exist(const char *data_dir, bool create);
/* Makes volume_records_exist return false until the records are started again. An older state may
 * have PVCs whose volumes were deleted since, and the records have forgotten those. */
int volume_distrust_records(const char *data_dir, struct error *error);

/* Appends the path at which to put the data of a volume that comes from another machine; nothing is
 * there then. */
int volume_receive(const char *data_dir, const char *name, struct buf *path, struct error *error);
/* It is complete: it becomes the volume, durably. Data that the volume had is kept as
 * "NAME-old-NUMBER". */
int volume_accept(const char *data_dir, const char *name, struct bytes about, struct error *error);
/* Removes what came and was not accepted. */
void volume_forget_received(const char *data_dir);
/* Makes the volume of the data in the folder `from`, which others may write to meanwhile (see
 * dirtree_copy). The volume is there once it is complete, durably. ERROR_NO_SPACE: the node would
 * have too little room left for its pods. `cancelled` ends it soon. */
int volume_copy(const char *data_dir, const char *name, const char *from, struct bytes about,
                const atomic_bool *cancelled, struct error *error);

/* Calls `visit` for each volume in the trash, with the time at which it was given up. */
typedef void (*volume_trash_visit)(void *context, const char *name, uint64_t since_seconds,
                                   struct bytes about);
int volume_each_discarded(const char *data_dir, volume_trash_visit visit, void *context,
                          struct error *error);
/* What the volume's data takes of the disk; `since_seconds` names one in the trash, 0 one that is
 * in use. Stops after about `time_ms_max`. */
struct dirtree_size volume_measure(const char *data_dir, const char *name, uint64_t since_seconds,
                                   uint32_t time_ms_max);

#endif
