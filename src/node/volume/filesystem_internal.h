/* Shared by the files that implement volume/filesystem.h, and by those that create or remove data.
 * `volumes_fd` is the directory of the volumes. */
#ifndef SHOAL_VOLUME_FILESYSTEM_INTERNAL_H
#define SHOAL_VOLUME_FILESYSTEM_INTERNAL_H

#include <sys/stat.h>

#include "os/space.h"
#include "src/node/volume/volume_internal.h"
#include "volume/filesystem.h"

#define FILESYSTEMS  ".filesystems"
#define FS_IMAGE     "btrfs.img"
#define FS_MOUNT     "mnt"
#define FS_SNAPSHOTS "captures"
#define FS_ID_BYTES  17
#define MIB          ((uint64_t)1 << 20)
/* The space for metadata. Btrfs cannot be resized to less. */
#define FS_OVERHEAD_BYTES ((uint64_t)256 << 20)
/* For what pods write between two steps. */
#define FS_SLACK_BYTES (64 * MIB)

/* ---- filesystem.c: links */

/* Creates DATA in `dir_fd`, with mode 0700, as a link to a new file system of `size_bytes`. */
int volume_fs_create(int volumes_fd, int dir_fd, uint64_t size_bytes, struct error *error);
/* Creates DATA in `dir_fd` as volume/filesystem.h describes, and returns its descriptor, or -1 with
 * errno set. Use its ".." for temporary files that are linked or renamed into it. */
int volume_create_data(int volumes_fd, int dir_fd, uint64_t dedicated_bytes);
/* Makes the `data` at `path` durable, and removes the temporary files in its file system. Returns
 * -1 with errno set on failure. */
int volume_finish_data(int dir_fd, const char *path);
size_t volume_fs_count_links(int volumes_fd, uint64_t id);
/* Destroys the file system of `parent`/`name`/DATA, unless it has another link. If `name` is NULL,
 * does so for each directory in `parent`. The caller then removes the link. */
int volume_fs_release(int volumes_fd, const char *parent, const char *name);

/* ---- filesystem_headroom.c */

/* Creates DATA in `dir_fd` for data that will replace the file system `sizing.replaced_id`. If the
 * host lacks the space, that file system shrinks. Returns false if it has created nothing. */
bool volume_fs_create_replacement(const char *data_dir, int volumes_fd, int dir_fd,
                                  struct volume_sizing sizing);
/* After a restore that has failed, gives the image its space back, regardless of the disk's
 * reserve. `volume_fs_reserve` then extends the file system. */
void volume_fs_recall_loan(int volumes_fd, int fs_fd);

/* ---- filesystem_size.c */

/* Returns the size that holds files of `request_bytes` without a snapshot. */
uint64_t volume_fs_base_bytes(uint64_t request_bytes);

/* Returns the least size that leaves pods room to write until the file system is extended. */
uint64_t volume_fs_least_bytes(struct volume_fs_usage usage);

/* Returns the size for a new file system that will receive `data_bytes`, or 0 if there is no room.
 */
uint64_t volume_fs_first_size(int volumes_fd, uint64_t request_bytes, uint64_t data_bytes);

/* Extends the file system to `size_bytes`, if that leaves `free_level` of the host's disk. */
void volume_fs_enlarge(const char *data_dir, uint64_t id, uint64_t size_bytes,
                       enum space_level free_level);

/* ---- filesystem_image.c: one file system, whose directory is `fs_fd` */

const char *volume_fs_name(uint64_t id, char ret_name[static FS_ID_BYTES]);
/* Opens and locks the file system's directory. */
int volume_fs_lock(int volumes_fd, uint64_t id, bool waits, struct error *error);
void volume_fs_unlock(int fs_fd);
/* Opens `path` in the mounted file system. */
int volume_fs_open(const char *data_dir, uint64_t id, const char *path, struct error *error);
/* Creates and mounts the file system. */
int volume_fs_format(int fs_fd, uint64_t size_bytes, struct error *error);
/* Does nothing if it is mounted. */
int volume_fs_mount(int fs_fd, struct error *error);
void volume_fs_unmount(int fs_fd);
bool volume_fs_has_mount(int fs_fd);
/* Decides whether reading a file updates its access time. The mounts of pods are not affected. */
void volume_fs_record_atimes(int fs_fd, bool records);
/* Returns -1 with errno set on failure. */
int volume_fs_stat_image(int volumes_fd, uint64_t id, struct stat *ret_status);
int volume_fs_measure(int fs_fd, struct volume_fs_usage *ret_usage, struct error *error);
/* Allocates every block of the image again, and extends the file system to `size_bytes`. Fails with
 * ERROR_NO_SPACE if that would leave too little of the host's disk free. */
int volume_fs_reserve(int fs_fd, uint64_t size_bytes, struct error *error);

/* Gives the space beyond `size_bytes` back to the host. Returns -1 on failure. */
int volume_fs_shrink(int fs_fd, uint64_t size_bytes);

/* ---- filesystem_snapshots.c */

void volume_fs_remove_snapshots(int fs_fd);

#endif
