/* Reads a tar archive and validates its entries, which must all be below the first. destination.c
 * creates them. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/format/tar/destination.h"
#include "tar/members.h"

#define COPY_BYTES ((size_t)64 << 10)

/* A directory that may get more entries. Its mode and time are set last. */
struct unfinished {
    size_t length; /* Length of the directory's path, which is a prefix of `unpacker.inside`. */
    struct place_metadata metadata;
};

struct unpacker {
    int in_fd;
    const struct tarball_target *target;
    const struct tarball_notes *notes;
    struct error *error;
    unsigned missed_count;
    struct place place;
    char root[TAR_PATH_BYTES_MAX]; /* The first entry's path. All others are below it. */
    bool has_root, is_tree;
    char inside[TAR_PATH_BYTES_MAX];
    struct unfinished unfinished[TARBALL_DEPTH_MAX];
    size_t depth;
    struct tar_entry entry;
    char records[TAR_RECORDS_BYTES_MAX];
    size_t records_bytes;
    char bytes[COPY_BYTES];
};

static void note(struct unpacker *unpacker, const char *why)
{
    char text[TAR_PATH_BYTES_MAX + 128];
    TEXT_FORMAT(text, "skipped %s: %s", unpacker->entry.path, why);
    unpacker->notes->warn(unpacker->notes->user, text);
}

static void skip_with_error(struct unpacker *unpacker, const char *why)
{
    unpacker->missed_count++;
    note(unpacker, why);
}

/* ---- The stream */

static int fail_truncated(struct unpacker *unpacker)
{
    return error_set(unpacker->error, ERROR_CORRUPT, "the archive is truncated");
}

static int get(struct unpacker *unpacker, void *data, size_t size_bytes)
{
    ssize_t count = fd_read_full(unpacker->in_fd, data, size_bytes);
    if (count < 0)
        return error_set_errno(unpacker->error, errno, "cannot read the archive");
    return (size_t)count < size_bytes ? fail_truncated(unpacker) : 0;
}

static int skip_padding(struct unpacker *unpacker, uint64_t size_bytes)
{
    return get(unpacker, unpacker->bytes, tar_padding_bytes(size_bytes));
}

/* Copies the entry's data to `fd`, or discards it if `fd` is -1. */
static int copy(struct unpacker *unpacker, int fd)
{
    for (uint64_t left = unpacker->entry.size_bytes; left > 0;) {
        size_t size_bytes = left < COPY_BYTES ? (size_t)left : COPY_BYTES;
        if (get(unpacker, unpacker->bytes, size_bytes) < 0)
            return -1;
        if (fd >= 0 && fd_write_all(fd, unpacker->bytes, size_bytes) < 0)
            return error_set_errno(unpacker->error, errno, "%s", unpacker->entry.path);
        left -= size_bytes;
    }
    return skip_padding(unpacker, unpacker->entry.size_bytes);
}

/* ---- Creating entries */

static struct place_metadata metadata_of(const struct unpacker *unpacker)
{
    const struct tar_entry *entry = &unpacker->entry;
    return (struct place_metadata){.mode = entry->mode &
                                           (unpacker->target->all_mode_bits ? 07777u : 0777u),
                                   .mtime_s = entry->mtime_s};
}

/* Applies the metadata of the unfinished directories that are not ancestors of `path`, or of all of
 * them if `path` is NULL. */
static void leave_directories(struct unpacker *unpacker, const char *path)
{
    while (unpacker->depth > 0) {
        const struct unfinished *last = &unpacker->unfinished[unpacker->depth - 1];
        if (path != NULL && strncmp(path, unpacker->inside, last->length) == 0 &&
            (last->length == 0 || path[last->length] == '/'))
            return;
        unpacker->inside[last->length] = '\0';
        place_finish_directory(&unpacker->place, unpacker->inside, &last->metadata);
        unpacker->depth--;
    }
}

static int handle_failure(struct unpacker *unpacker)
{
    if (errno == ENOSPC || errno == EDQUOT || errno == EIO || errno == EROFS)
        return error_set_errno(unpacker->error, errno, "%s", unpacker->entry.path);
    skip_with_error(unpacker, errno == ELOOP || errno == EXDEV
                                  ? "the path escapes the destination or crosses a link"
                                  : strerror(errno));
    return 0;
}

static int unpack_directory(struct unpacker *unpacker, const char *path)
{
    if (unpacker->depth == TARBALL_DEPTH_MAX) {
        skip_with_error(unpacker, "nested too deeply");
        return 0;
    }
    if (place_directory(&unpacker->place, path) < 0)
        return handle_failure(unpacker);
    unpacker->unfinished[unpacker->depth++] =
        (struct unfinished){strlen(path), metadata_of(unpacker)};
    memcpy(unpacker->inside, path, strlen(path) + 1);
    return 0;
}

static int unpack_file(struct unpacker *unpacker, const char *path)
{
    const struct place_metadata metadata = metadata_of(unpacker);
    int fd = place_file(&unpacker->place, path);
    if (fd < 0 && handle_failure(unpacker) < 0)
        return -1;
    int result = copy(unpacker, fd);
    if (fd < 0)
        return result;
    place_finish_file(fd, &metadata);
    if (close(fd) < 0 && result == 0)
        result = error_set_errno(unpacker->error, errno, "%s", unpacker->entry.path);
    return result;
}

static int unpack_link(struct unpacker *unpacker, const char *path)
{
    const char *to = unpacker->entry.link;
    return place_link(&unpacker->place, path, to) < 0 ? handle_failure(unpacker) : 0;
}

/* ---- Entries */

/* Returns the entry's path relative to the root, or NULL if it is outside. */
static const char *below_root(const struct unpacker *unpacker)
{
    const char *path = unpacker->entry.path;
    size_t length = strlen(unpacker->root);
    if (strncmp(path, unpacker->root, length) != 0 || !unpacker->is_tree || path[length] != '/')
        return NULL;
    return path + length + 1;
}

static int begin(struct unpacker *unpacker)
{
    char *path = unpacker->entry.path;
    for (size_t length = strlen(path); length > 1 && path[length - 1] == '/'; length--)
        path[length - 1] = '\0';
    if (path[0] == '\0' || strchr(path, '/') != NULL || string_equal(path, ".."))
        return error_set(unpacker->error, ERROR_CORRUPT,
                         "the archive starts with an invalid name: '%.100s'", path);
    unpacker->has_root = true;
    unpacker->is_tree = unpacker->entry.type == TAR_DIRECTORY;
    memcpy(unpacker->root, path, strlen(path) + 1);
    return place_open(&unpacker->place, unpacker->target, &unpacker->entry, unpacker->error);
}

static int unpack_entry(struct unpacker *unpacker)
{
    const char *path = "";
    bool is_first = !unpacker->has_root;
    if (is_first && begin(unpacker) < 0)
        return -1;
    if (!is_first)
        path = below_root(unpacker);
    if (path == NULL) {
        skip_with_error(unpacker, "outside the copied tree");
        return copy(unpacker, -1);
    }
    leave_directories(unpacker, is_first ? NULL : path);
    if (unpacker->entry.type == TAR_FILE)
        return unpack_file(unpacker, path);
    if (unpacker->entry.type == TAR_LINK && unpack_link(unpacker, path) < 0)
        return -1;
    if (unpacker->entry.type == TAR_DIRECTORY && unpack_directory(unpacker, path) < 0)
        return -1;
    if (is_first && unpacker->is_tree && unpacker->place.root_fd < 0)
        return error_set(unpacker->error, ERROR_IO, "cannot create the destination directory");
    if (unpacker->entry.type != TAR_LINK && unpacker->entry.type != TAR_DIRECTORY)
        skip_with_error(unpacker, "not a regular file, directory or symbolic link");
    return copy(unpacker, -1);
}

/* Returns 1 for an entry, 0 at the end, or -1 on error. */
static int next_entry(struct unpacker *unpacker)
{
    uint8_t block[TAR_BLOCK_BYTES];
    struct tar_entry *entry = &unpacker->entry;
    unpacker->records_bytes = 0;
    for (;;) {
        if (get(unpacker, block, sizeof(block)) < 0)
            return -1;
        if (!tar_read_header(block, entry))
            return error_set(unpacker->error, ERROR_CORRUPT, "the input is not a tar archive");
        if (entry->type == 0)
            return 0;
        if (entry->type != TAR_RECORDS)
            break;
        if (entry->size_bytes > sizeof(unpacker->records))
            return error_set(unpacker->error, ERROR_CORRUPT,
                             "the pax records of an archive entry are too large");
        unpacker->records_bytes = (size_t)entry->size_bytes;
        if (get(unpacker, unpacker->records, unpacker->records_bytes) < 0 ||
            skip_padding(unpacker, entry->size_bytes) < 0)
            return -1;
    }
    if (!tar_read_records(unpacker->records, unpacker->records_bytes, entry))
        return error_set(unpacker->error, ERROR_CORRUPT,
                         "the pax records of an archive entry are malformed");
    return 1;
}

/* Drains the input, so that the writer does not get EPIPE. */
static void read_rest(const struct unpacker *unpacker, char *bytes)
{
    ssize_t count;
    do
        count = read(unpacker->in_fd, bytes, COPY_BYTES);
    while (count > 0 || (count < 0 && errno == EINTR));
}

int tarball_unpack(int in_fd, const struct tarball_target *target,
                   const struct tarball_notes *notes, struct error *error)
{
    MEM_AUTO struct unpacker *unpacker = MEM_NEW(struct unpacker);
    unpacker->in_fd = in_fd;
    unpacker->target = target;
    unpacker->notes = notes;
    unpacker->error = error;
    unpacker->place.parent_fd = unpacker->place.root_fd = -1;
    int result = 0;
    while ((result = next_entry(unpacker)) > 0)
        if ((result = unpack_entry(unpacker)) < 0)
            break;
    leave_directories(unpacker, NULL);
    if (result == 0) {
        read_rest(unpacker, unpacker->bytes);
        if (!unpacker->has_root)
            result = error_set(error, ERROR_CORRUPT, "the archive is empty");
        else if (unpacker->missed_count > 0)
            result = error_set(error, ERROR_IO, "%u files or directories could not be copied",
                               unpacker->missed_count);
    }
    place_close(&unpacker->place);
    return result;
}

int tar_members_read(int in_fd, const struct tar_visitor *visitor, struct error *error)
{
    MEM_AUTO struct unpacker *unpacker = MEM_NEW(struct unpacker);
    const struct tar_entry *entry = &unpacker->entry;
    unpacker->in_fd = in_fd;
    unpacker->error = error;
    int result = 0;
    while ((result = next_entry(unpacker)) > 0) {
        const struct tar_member member = {.type = (enum tar_type)entry->type,
                                          .path = entry->path,
                                          .link = entry->link,
                                          .mode = entry->mode,
                                          .mtime_s = entry->mtime_s,
                                          .size_bytes = entry->size_bytes};
        int fd = -1;
        if (visitor->begin(visitor->user, &member, &fd, error) < 0 || copy(unpacker, fd) < 0 ||
            visitor->end(visitor->user, &member, error) < 0)
            return -1;
    }
    if (result == 0)
        read_rest(unpacker, unpacker->bytes);
    return result;
}
