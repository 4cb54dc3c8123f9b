/* Stores the data of PersistentVolumeClaims on this node's disk, separately from pod directories.
 * The layout under DATA_DIR is:
 *
 * - volumes/NAME/data: what pods mount. Every `data` is a directory, or a link into .filesystems
 * - volumes/NAME/about: the manifest (volume/manifest.h)
 * - volumes/NAME/exchanged: a record that `volume_exchange` has taken the data
 * - volumes/NAME/indexes: what other nodes have received (volume/sender.h)
 * - volumes/.replicas/NAME: a replica of another node's volume (volume/replica.h)
 * - volumes/NAME/snapshots: retained snapshots (volume/snapshots.h)
 * - volumes/.trash/TIME-NAME: deleted volumes (volume/trash.h)
 * - volumes/.incoming/NAME/data: a copy in progress
 * - volumes/.captures/ID: a temporary copy of a volume in use (volume/captures.h)
 * - volumes/.filesystems/ID: a dedicated file system (volume/filesystem.h)
 * - volumes-made/NAME: a record that the volume was created
 *
 * `volumes` may be a separate disk. If it is not mounted, the creation records distinguish a
 * missing volume from a new one, so that no database starts with an empty directory. Most calls can
 * block on the disk for a long time. Names are single path components without a leading dot. */
#ifndef SHOAL_VOLUME_H
#define SHOAL_VOLUME_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"
#include "dirtree/dirtree.h"
#include "os/space.h"

#define VOLUME_NAME_BYTES_MAX  256
#define VOLUME_ABOUT_BYTES_MAX 4096
/* Format strings; %s is the volume name. */
#define VOLUME_MISSING   "the data of volume %s is missing from this node; see `shoal status`"
#define VOLUME_EXCHANGED "the data of volume %s was exchanged already"

/* Appends the path of the volume's data. Returns false and appends nothing if it does not exist.
 * Fast. */
bool volume_find(const char *data_dir, const char *name, struct buf *path);
/* Like volume_find(), whether or not the data exists. Does not access the disk. */
void volume_data_path(const char *data_dir, const char *name, struct buf *path);
/* Returns true if `path` has the form that volume_find() returns. Does not access the disk. */
bool volume_is_data_path(const char *data_dir, const char *path);
/* Reads the volume's `about` file into `data`. The result is empty if it cannot be read. Fast. */
struct bytes volume_about(const char *data_dir, const char *name,
                          uint8_t data[static VOLUME_ABOUT_BYTES_MAX]);
/* Durably creates the volume if it does not exist, and replaces its `about` file. A new volume is
 * world-writable, like an emptyDir. Fails with ERROR_NOT_FOUND if the volume was created earlier
 * and is now missing. */
int volume_create(const char *data_dir, const char *name, struct bytes about,
                  uint64_t dedicated_bytes, struct error *error);
/* Calls `visit` with each volume and its `about` file, until it returns false. A missing volumes
 * directory is not an error. */
typedef bool (*volume_visit)(void *context, const char *name, struct bytes about);
int volume_each(const char *data_dir, volume_visit visit, void *context, struct error *error);
/* Renames a volume durably, and atomically if the file system can exchange directories. Existing
 * data under the new name is kept as "TO-old-NUMBER". */
int volume_rename(const char *data_dir, const char *from, const char *to, struct error *error);
/* Exchanges the data of two volumes, durably and atomically. Each keeps its manifest and its
 * snapshots. Fails with ERROR_CONFLICT if `from` was used in this way before. */
int volume_exchange(const char *data_dir, const char *from, const char *to, struct error *error);
/* Returns true if the volume has been the `from` of an exchange that took effect. */
bool volume_was_exchanged(const char *data_dir, const char *name);
bool volume_is_name(const char *name);

/* Returns true if the volume has had data on this node. `volume_create` never recreates such a
 * volume. */
bool volume_was_created(const char *data_dir, const char *name);
int volume_note_created(const char *data_dir, const char *name, struct error *error);
/* Returns true if the data directory records which volumes were created. Otherwise, as after a
 * restore onto an empty disk, `volume_was_created` is unreliable. If `create` is set, starts
 * keeping such records. */
bool volume_records_exist(const char *data_dir, bool create);
/* Marks the volume creation records as incomplete, until `volume_records_exist` is called with
 * `create`. Used after a restore, because the backup may have PVCs whose volumes and records were
 * later deleted. */
int volume_distrust_records(const char *data_dir, struct error *error);

/* Decides where staged data goes (volume/filesystem.h). All zero selects a directory. */
struct volume_sizing {
    uint64_t dedicated_bytes;
    uint64_t replaced_id;         /* For a restore: the file system that may give up space, or 0. */
    const atomic_bool *cancelled; /* Required with `replaced_id`. */
};

/* Empty directories on one file system, in which new data is put together. */
struct volume_staging {
    int data_fd;
    int links_fd;                /* For temporary hard links. */
    enum space_level free_level; /* How much of that file system must remain free. */
};

/* Creates the directories for receiving the volume `name`. Call `volume_staging_close` also after a
 * failure. */
int volume_receive(const char *data_dir, const char *name, struct volume_sizing sizing,
                   struct volume_staging *ret_staging, struct error *error);
void volume_staging_close(struct volume_staging *staging);
/* Durably turns the staged data into the volume. Existing data is kept as "NAME-old-NUMBER". */
int volume_accept(const char *data_dir, const char *name, struct bytes about, struct error *error);
/* Removes staged data that was not accepted. */
void volume_forget_received(const char *data_dir);

/* Calls `visit` for each volume in the trash, with its deletion time. */
typedef void (*volume_trash_visit)(void *context, const char *name, uint64_t since_seconds,
                                   struct bytes about);
int volume_each_discarded(const char *data_dir, volume_trash_visit visit, void *context,
                          struct error *error);
/* Measures a volume's disk usage. `since_seconds` is the deletion time of a trash entry, or 0 for a
 * live volume. Stops after about `time_ms_max`. */
struct dirtree_size volume_measure(const char *data_dir, const char *name, uint64_t since_seconds,
                                   uint32_t time_ms_max);
/* Returns what a volume whose files take `files_bytes` occupies on the host's disk, with its
 * dedicated file system and its snapshots. */
uint64_t volume_disk_bytes(const char *data_dir, const char *name, uint64_t files_bytes,
                           uint32_t time_ms_max);

#endif
