#include "volume/sender.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "dirtree/delta.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/volume/volume_internal.h"

#define INDEXES "indexes"
/* An index that is this old belongs to a peer that no longer asks for deltas. */
#define INDEX_KEEP_MS ((uint64_t)7 * 24 * 3600 * 1000)

struct volume_sender {
    const atomic_bool *cancelled;
    int indexes_fd, data_fd;
    char base_name[32], sent_name[32]; /* The peer's indexes. */
    struct dirtree_index *base;
    /* The scanned tree: */
    struct volume_capture tree;
    int index_fd;
    const char *cache_name;
    struct dirtree_index *index;
    bool is_live;
};

/* ---- The files of indexes. They are not synced, because loading one verifies its checksum. */

static int create_index(const struct volume_sender *sender, struct error *error)
{
    int fd = openat(sender->indexes_fd, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    return fd >= 0 ? fd : error_set_errno(error, errno, "cannot index the volume");
}

static void forget_index(const struct volume_sender *sender, const char *name)
{
    (void)unlinkat(sender->indexes_fd, name, 0);
}

static void keep_index(const struct volume_sender *sender, int fd, const char *name)
{
    char path[32];
    TEXT_FORMAT(path, "/proc/self/fd/%d", fd);
    forget_index(sender, name);
    (void)!linkat(AT_FDCWD, path, sender->indexes_fd, name, AT_SYMLINK_FOLLOW);
}

/* Returns NULL if the index is missing or damaged. */
static struct dirtree_index *load_index(const struct volume_sender *sender, const char *name)
{
    struct dirtree_index *index = NULL;
    struct error ignored = ERROR_INIT;
    fd_auto_t fd = openat(sender->indexes_fd, name, O_RDONLY | O_CLOEXEC);
    if (fd >= 0)
        (void)dirtree_index_open(fd, sender->indexes_fd, &index, &ignored);
    return index;
}

static bool forget_if_old(void *sender, int dir_fd, const char *name)
{
    struct stat status;
    if (fstatat(dir_fd, name, &status, 0) == 0 && S_ISREG(status.st_mode) &&
        (uint64_t)status.st_mtim.tv_sec * 1000 + INDEX_KEEP_MS < wall_now_ms())
        forget_index(sender, name);
    return true;
}

/* ---- Opening */

static int open_volume(const char *data_dir, const char *name)
{
    buf_auto_t path = BUF_INIT;
    return volume_find(data_dir, name, &path)
               ? open(buf_text(&path), O_RDONLY | O_DIRECTORY | O_CLOEXEC)
               : -1;
}

uint64_t volume_sender_origin(const char *data_dir, const char *name)
{
    fd_auto_t fd = open_volume(data_dir, name);
    return fd < 0 ? 0 : volume_origin(fd, ".");
}

int volume_sender_open(const char *data_dir, const char *name, uint64_t peer,
                       const atomic_bool *cancelled, struct volume_sender **ret_sender,
                       struct error *error)
{
    buf_auto_t path = BUF_INIT;
    int data_fd = open_volume(data_dir, name);
    buf_printf(&path, VOLUMES "/%s/" INDEXES, name);
    int indexes_fd = data_fd < 0 ? error_set(error, ERROR_NOT_FOUND, VOLUME_MISSING, name)
                                 : volume_open_below(data_dir, buf_text(&path), true, error);
    if (indexes_fd < 0) {
        fd_close(data_fd);
        return -1;
    }
    struct volume_sender *sender = MEM_NEW(struct volume_sender);
    *sender = (struct volume_sender){
        .cancelled = cancelled, .indexes_fd = indexes_fd, .data_fd = data_fd, .index_fd = -1};
    TEXT_FORMAT(sender->base_name, "%016" PRIx64 "-base", peer);
    TEXT_FORMAT(sender->sent_name, "%016" PRIx64 "-sent", peer);
    volume_each_entry(indexes_fd, ".", forget_if_old, sender);
    *ret_sender = sender;
    return 0;
}

void volume_sender_close(struct volume_sender *sender)
{
    if (sender == NULL)
        return;
    dirtree_index_close(sender->index);
    dirtree_index_close(sender->base);
    fd_close(sender->index_fd);
    close(sender->indexes_fd);
    close(sender->data_fd);
    mem_free(sender);
}

/* ---- The peer's tree */

/* Takes ownership of `index`, which may be NULL. */
static bool take_base(struct volume_sender *sender, struct dirtree_index *index, uint64_t digest)
{
    if (index != NULL && dirtree_index_summary(index).digest == digest)
        sender->base = index;
    else
        dirtree_index_close(index);
    return sender->base != NULL;
}

bool volume_sender_find_base(struct volume_sender *sender, uint64_t digest)
{
    if (!take_base(sender, load_index(sender, sender->sent_name), digest))
        return take_base(sender, load_index(sender, sender->base_name), digest);
    (void)renameat(sender->indexes_fd, sender->sent_name, sender->indexes_fd, sender->base_name);
    return true;
}

static int copy_stream(const struct dirtree_source *source, int fd, struct error *error)
{
    struct bytes piece;
    do {
        if (source->read(source->context, &piece, error) < 0)
            return -1;
        if (fd_write_all(fd, piece.data, piece.size_bytes) < 0)
            return error_set_errno(error, errno, "cannot store the index of the replica");
    } while (piece.size_bytes > 0);
    return 0;
}

int volume_sender_read_base(struct volume_sender *sender, uint64_t digest,
                            const struct dirtree_source *source, struct error *error)
{
    struct dirtree_index *index = NULL;
    fd_auto_t fd = create_index(sender, error);
    int result = fd < 0 || copy_stream(source, fd, error) < 0
                     ? -1
                     : dirtree_index_open(fd, sender->indexes_fd, &index, error);
    if (result == 0 && !take_base(sender, index, digest))
        result = error_set(error, ERROR_CONFLICT, "the replica has changed meanwhile");
    if (result == 0)
        keep_index(sender, fd, sender->base_name);
    return result;
}

/* ---- This node's tree */

static int write_index(struct volume_sender *sender, struct error *error)
{
    struct dirtree_summary summary;
    struct dirtree_index *cache = load_index(sender, sender->cache_name);
    const struct dirtree_scan_options scanning = {.dir_fd = sender->tree.fd,
                                                  .out_fd = sender->index_fd,
                                                  .cache = cache,
                                                  .settled_wall_ms = sender->tree.settled_wall_ms,
                                                  .btrfs_id = sender->tree.filesystem_id,
                                                  .is_live = sender->is_live,
                                                  .cancelled = sender->cancelled};
    int result = dirtree_scan(&scanning, &summary, error);
    dirtree_index_close(cache);
    /* Only a live scan prepares the volume's own files for later writes through mappings. */
    if (result == 0 && (sender->is_live || sender->tree.fd != sender->data_fd))
        keep_index(sender, sender->index_fd, sender->cache_name);
    return result;
}

int volume_sender_scan(struct volume_sender *sender, const struct volume_capture *capture,
                       struct volume_delta *delta, struct error *error)
{
    sender->tree = capture != NULL ? *capture : (struct volume_capture){.fd = sender->data_fd};
    sender->cache_name = capture != NULL ? "capture" : "live";
    sender->is_live = delta->is_live;
    sender->index_fd = create_index(sender, error);
    if (sender->index_fd < 0)
        return -1;
    /* Replicas take turns, so that only the first one reads the changed files. */
    if (capture != NULL)
        (void)flock(sender->indexes_fd, LOCK_EX);
    int result = write_index(sender, error);
    (void)flock(sender->indexes_fd, LOCK_UN);
    if (result < 0 ||
        dirtree_index_open(sender->index_fd, sender->indexes_fd, &sender->index, error) < 0)
        return -1;
    const struct dirtree_summary summary = dirtree_index_summary(sender->index);
    /* A capture may be of a directory that a restore has put in place since `data_fd` was opened.
     */
    delta->origin = capture != NULL ? volume_origin(sender->indexes_fd, "../" DATA)
                                    : volume_origin(sender->data_fd, ".");
    delta->base_digest = dirtree_index_summary(sender->base).digest;
    delta->digest = summary.digest;
    delta->metadata_digest = summary.metadata_digest;
    delta->used_bytes = summary.used_bytes;
    delta->is_empty = summary.entries_count == 0;
    return 0;
}

int volume_sender_send(struct volume_sender *sender, int out_fd, struct error *error)
{
    const struct dirtree_delta_options sending = {.dir_fd = sender->tree.fd,
                                                  .index = sender->index,
                                                  .base = sender->base,
                                                  .scratch_fd = sender->indexes_fd,
                                                  .out_fd = out_fd,
                                                  .is_live = sender->is_live,
                                                  .cancelled = sender->cancelled};
    keep_index(sender, sender->index_fd, sender->sent_name);
    if (dirtree_index_summary(sender->index).digest == dirtree_index_summary(sender->base).digest ||
        dirtree_delta_send(&sending, error) == 0)
        return 0;
    if (error->code == ERROR_CONFLICT) /* The cache had wrong hashes. */
        forget_index(sender, sender->cache_name);
    return -1;
}
