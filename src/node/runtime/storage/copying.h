/* The state of one run of file_copy_run(), and the functions that its files share. */
#ifndef SHOAL_RUNTIME_STORAGE_COPYING_H
#define SHOAL_RUNTIME_STORAGE_COPYING_H

#include <jansson.h>
#include <sys/stat.h>

#include "src/node/runtime/storage/file_copy.h"

#define COPY_INDEX_NAME       "index"
#define COPY_STAGED_NAME      "staged"
#define COPY_SINGLE_NAME      "file"
#define COPY_PREVIOUS_NAME    "previous"
#define COPY_CHUNK_BYTES      ((size_t)1 << 20)
#define COPY_TEXT_BYTES_MAX   ((size_t)64 << 20)
#define COPY_DEPTH_MAX        256
#define COPY_REPORT_BYTES_MAX 256

struct copying {
    const struct file_copy *copy;
    const char *prefix;   /* Of the paths in the index: the subPath and "/", or "". */
    json_t *wanted;       /* Maps such paths to hashes. */
    json_t *wanted_dirs;  /* Maps directories, with a final "/", to whether they are empty. */
    json_t *wanted_modes; /* Of the files and directories that have an unusual one. */
    json_t *files, *sent, *modes, *directories, *conflicts; /* Borrowed from the index. */
    json_t *owners;   /* Maps the private files of a Secret to [UID, GID]. May be NULL. */
    json_t *held;     /* The set of paths whose change is not applied. */
    json_t *left_out; /* The list of subPaths below this one in which it deletes nothing. */
    json_t *named;    /* The list of paths that the user has asked to overwrite. */
    const char *from; /* The directory with the wanted files. */
    bool has_deleted_previous;
    int volume_fd, state_fd, record_fd;
    uint32_t uid, gid;
};

struct copy_owner {
    uint32_t uid, gid;
};

enum copy_origin {
    COPY_MISSING,  /* Or a directory, or an unknown empty file, such as a former mount point. */
    COPY_CURRENT,  /* It was sent, and is the wanted version. */
    COPY_OUTDATED, /* It was sent. */
    COPY_FETCHED,  /* The service has written it, and the sender has the same. */
    COPY_FOREIGN,
};

/* ---- copy_source.c */

/* Reads a regular file. Never opens a device or a FIFO. Takes an O_PATH descriptor, which may be
 * negative. */
bool copying_read_regular(int fd, struct buf *ret_content);
/* Returns a new hash of a link's target, or of a file's contents and execute bit. Returns NULL for
 * anything else. */
json_t *copying_hash_file(int path_fd, mode_t flipped);
/* Fills `wanted`, `wanted_dirs` and `wanted_modes`. Fails with ERROR_IO. */
int copying_read_wanted(struct copying *copying, struct error *error);
/* Returns a new hash of all that is wanted. Of an image, it needs no file to have been read. */
json_t *copying_version_of_files(const struct copying *copying);
/* Returns true if `path` is `top` or below it. "" is the volume's root. */
bool copying_is_at_or_below(const char *path, const char *top);
/* Returns true if the path belongs to what this container mounts. */
bool copying_is_in_mount(const struct copying *copying, const char *path);
/* Appends the location of the wanted version of a path. */
void copying_append_source(const struct copying *copying, const char *path, struct buf *from);
/* Many images start as root and then change to the user that the project's files have. Under Docker
 * that user can read the private ones, so these keep their local owner. An image has that itself.
 */
struct copy_owner copying_owner_of(const struct copying *copying, const char *path);
/* Returns a new index, which is empty if the volume has no valid one. */
json_t *copying_read_index(int volume_fd);
/* Sets `uid` and `gid` to the container's. Leaves root as the owner if the image does not have the
 * user. The container then fails anyway. */
int copying_find_owner(struct copying *copying, struct error *error);

/* ---- copy_stage.c. Here and in the next file, a function that fails returns -1 and sets errno. */

/* Creates a directory that belongs to the container's user, unless it exists. */
int copying_open_own_directory(const struct copying *copying, int parent_fd, const char *name,
                               mode_t mode);
/* Opens the directory of `path`, and gets the rest. Like the volume's root, a new directory is
 * writable by all, because services with different users may share it. */
int copying_open_containing(const struct copying *copying, const char *path, bool creates,
                            const char **ret_name);
/* Creates COPY_STAGED_NAME, and returns its descriptor. */
int copying_open_staged(const struct copying *copying);
/* Sets its owner and mode, and syncs it. */
int copying_finish_staged(int fd, uint32_t uid, uint32_t gid, mode_t mode);
/* Copies a wanted file or link to COPY_STAGED_NAME. */
int copying_stage_copy(const struct copying *copying, const char *path, uint32_t uid, uint32_t gid);
/* Syncs a directory that may have been opened with O_PATH. */
int copying_sync_parent(int fd);
/* Moves it to `path`, with the flags of renameat2(). */
int copying_place_staged(const struct copying *copying, const char *path, unsigned flags);
/* Returns an O_PATH descriptor, and does not follow a final link. */
int copying_open_entry(const struct copying *copying, const char *path);
bool copying_is_unwritten_since(const struct stat *now, const struct stat *old);
/* Returns true if the file is as it was, and no process has it open or mapped for writing. Only
 * then does the kernel grant a read lease. An open() meanwhile would send SIGIO, which is fatal. */
bool copying_is_at_rest(int path_fd, const struct stat *old);

/* ---- copy_replace_or_keep.c */

/* Returns who has written the file at `path`. Equal contents do not make a file the project's.
 * Otherwise a fetch of a database would expose it to the next local change. */
enum copy_origin copying_classify_entry(const struct copying *copying, const char *path, int fd);
/* Adds a path to the list that the user is shown. */
void copying_report_kept(const struct copying *copying, const char *directory, const char *path);
/* Deletes the previous versions that nobody has written, once in a run. */
void copying_delete_previous(struct copying *copying);
/* Records that the volume has the wanted version. */
int copying_record_copy(const struct copying *copying, const char *path);
void copying_forget_copy(const struct copying *copying, const char *path);
/* Creates or replaces a file. If it is the service's, reports it instead, which is no failure. */
int copying_write_copy(struct copying *copying, const char *path);
/* Stops at the directory that the container mounts, and at the first that is wanted or not empty.
 */
void copying_remove_empty_parents(const struct copying *copying, const char *path);
/* Deletes a file that was sent, under the same condition as copying_write_copy(). */
int copying_delete_copy(struct copying *copying, const char *path);
/* Root needs no ownership, so its files go to the first other user who needs them. */
void copying_hand_over(const struct copying *copying, const char *path);
/* A mode is not data, so a change of it also reaches a file that the service has written. */
void copying_update_mode(const struct copying *copying, const char *path);

/* ---- copy_plan.c */

/* Returns true if the wanted version differs from the last copy. */
bool copying_is_changed(const struct copying *copying, const char *path);
/* Returns true if the user has asked to overwrite the path. */
bool copying_is_named(const struct copying *copying, const char *path);
/* Fills `left_out` with the subPaths that have mounts of their own, and no wanted files. */
void copying_leave_out_nested(const struct copying *copying, json_t *versions);
/* Returns true if it is up to this mount to delete the path. */
bool copying_may_delete(const struct copying *copying, const char *path);
bool copying_is_held(const struct copying *copying, const char *path);
/* Fills `held` and `conflicts`, and returns a new object with what apply_changes() is about to do.
 * `unfinished` is that of a copy which has failed, and whose own files must not keep it from
 * completing. */
json_t *copying_plan_changes(const struct copying *copying, const json_t *unfinished);
/* Records the changes that a killed process made, which would otherwise count as a container's. */
void copying_recover_pending(const struct copying *copying, json_t *pending);

#endif
