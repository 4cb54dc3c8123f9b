/* Dedicated file systems (docs/adr/0191). A volume can have a Btrfs file system of its own, which
 * enforces its size and takes snapshots in constant time. Its `data` is then a symbolic link, so
 * that it is renamed like a directory, and is missing while the file system is not mounted.
 *
 * - volumes/.filesystems/ID/btrfs.img: the file system, fully allocated while it may be written
 * - volumes/.filesystems/ID/mnt: where it is mounted
 * - mnt/data: the target of the link. Temporary directories for it are its siblings
 * - mnt/captures/ID: a read-only snapshot of all of `mnt`
 *
 * A parameter `dedicated_bytes` elsewhere in this module is the PVC's size if new data should get
 * such a file system, and otherwise 0. If the host cannot provide one, the data gets a directory.
 * These functions block, unless noted. */
#ifndef SHOAL_VOLUME_FILESYSTEM_H
#define SHOAL_VOLUME_FILESYSTEM_H

#include <fcntl.h>
#include <stdatomic.h>

#include "os/space.h"
#include "volume/volume.h"

/* Returns the ID of the file system that the `data` at `path` links to, or 0. Fast. */
uint64_t volume_fs_of(int dir_fd, const char *path);
/* Fails with the reason if this host cannot create a file system. */
int volume_fs_check_host(const char *data_dir, struct error *error);

/* Call this when the agent starts, before anything else in this module. Mounts every file system,
 * and removes unfinished ones. One that nothing links to becomes an orphaned volume. Continues
 * after a failure. */
int volume_fs_open_all(const char *data_dir, struct error *error);
/* Unmounts every file system. */
void volume_fs_close_all(const char *data_dir);

enum volume_fs_role { VOLUME_FS_VOLUME, VOLUME_FS_REPLICA, VOLUME_FS_STAGED, VOLUME_FS_TRASHED };

struct volume_fs {
    uint64_t id;
    enum volume_fs_role role;
    const char *name; /* Of the directory with the link. */
};

/* Also takes back the image of each volume that has left the trash. */
void volume_fs_each(const char *data_dir, void (*visit)(void *context, const struct volume_fs *fs),
                    void *context);

/* Gives the free space of a file system that nothing writes to back to the host, without moving its
 * data. It stays mounted, and `volume_fs_maintain` undoes this. Does nothing if another directory
 * links to it too. Returns a value for the next call's `last_state`, which is 0 at first: a file
 * system that has not changed since is skipped. */
uint64_t volume_fs_trim(const char *data_dir, uint64_t id, uint64_t last_state);
/* For a file system in the trash: trims it, unmounts it, and moves its image into the trash entry,
 * so that removing or moving the entry affects the data. `volume_fs_each` and `volume_fs_maintain`
 * undo that. */
void volume_fs_retire(const char *data_dir, const struct volume_fs *fs);

/* ---- Sizes */

enum volume_fs_growth {
    VOLUME_FS_FIXED,     /* It does not grow, or only when its writer asks. */
    VOLUME_FS_LIMITED,   /* It enforces the PVC's size. */
    VOLUME_FS_UNLIMITED, /* It grows well ahead of what pods write. */
    VOLUME_FS_COPY,      /* It grows just ahead of a copy that is being made. */
    VOLUME_FS_UNUSED,    /* Nothing writes to it, so it is only kept mounted. */
};

struct volume_fs_request {
    enum volume_fs_growth growth;
    uint64_t size_bytes; /* The PVC's size, which is reserved, or 0. */
};

struct volume_fs_usage {
    uint64_t size_bytes, free_bytes;
};

/* Returns the size in which files of `request_bytes` can be rewritten after a snapshot. Pure. */
uint64_t volume_fs_full_bytes(uint64_t request_bytes);
/* Returns how much of the request a file system of `size_bytes` holds. Pure. */
uint64_t volume_fs_capacity(uint64_t request_bytes, uint64_t size_bytes);
/* Returns the size that the file system should have, which is never less than its current one. It
 * is the full size, or else one that holds the request, if that leaves `host` ample space. The file
 * system also grows ahead of its data. Pure. */
uint64_t volume_fs_plan(struct volume_fs_request request, struct volume_fs_usage usage,
                        const struct space *host);
/* Returns true if the file system is mounted. Fast. */
bool volume_fs_is_mounted(const char *data_dir, uint64_t id);
/* Mounts the file system if necessary, and reserves the size that `volume_fs_plan` returns, unless
 * it is VOLUME_FS_UNUSED. Fails with EWOULDBLOCK while another thread changes it, as a restore may
 * for minutes. */
int volume_fs_maintain(const char *data_dir, uint64_t id, struct volume_fs_request request,
                       struct volume_fs_usage *ret_usage, struct error *error);
/* Frees the space of overwritten data (`dirtree_compact`), and returns the bytes that it rewrote.
 * Uses at most half of the free space meanwhile. May take hours. */
uint64_t volume_fs_compact(const char *data_dir, uint64_t id, const atomic_bool *cancelled);

/* ---- Snapshots. They are only temporary copies, so removing them needs no proof. */

/* Returns true if so little is free that idle snapshots and overwritten data should be freed. Pure.
 */
bool volume_fs_is_crowded(uint64_t limit_bytes, struct volume_fs_usage usage);
/* Returns the free space without which a snapshot could make a later write fail, and tries to free
 * that much, which may take hours. Returns 0 if no amount is enough: the volume has no limit, has
 * exceeded it, or lacks its full size. */
uint64_t volume_fs_prepare_snapshot(const char *data_dir, uint64_t id, uint64_t limit_bytes,
                                    const atomic_bool *cancelled);
/* Writes the file system's dirty data, so that a snapshot has little left to write. */
int volume_fs_flush(const char *data_dir, uint64_t id, struct error *error);
/* Flushes, and waits up to 10 s until the space of removed snapshots has been freed. Returns false
 * if it has not. A snapshot that is taken earlier has to wait for much of that work. */
bool volume_fs_settle(const char *data_dir, uint64_t id, const atomic_bool *cancelled);
/* Takes a snapshot, and returns a descriptor of its `data`. It has every write that completed
 * before the call. Of later ones, it has what a power failure could leave. Fails with
 * ERROR_UNSUPPORTED if a pod has created a subvolume, which it would lack, and with ERROR_NO_SPACE
 * if less than `free_bytes_min` is free. */
int volume_fs_snapshot(const char *data_dir, uint64_t id, uint64_t snapshot_id,
                       uint64_t free_bytes_min, struct error *error);
/* The snapshot need not exist. Its space is freed in the background. */
void volume_fs_remove_snapshot(const char *data_dir, uint64_t id, uint64_t snapshot_id);

#endif
