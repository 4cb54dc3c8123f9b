#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/memory.h"
#include "header.h"
#include "tar/tarball.h"

#define COPY_BYTES ((size_t)64 << 10)

struct packer {
    int out_fd;
    const struct tarball_notes *notes;
    struct error *error;
    unsigned missed_count;
    DIR *open[TARBALL_DEPTH_MAX]; /* From the root to the current directory. */
    size_t depth;
    struct tar_entry entry; /* The current entry. */
    char bytes[COPY_BYTES];
};

static void note(struct packer *packer, const char *why)
{
    char text[TAR_PATH_BYTES_MAX + 128];
    (void)snprintf(text, sizeof(text), "skipped %s: %s", packer->entry.path, why);
    packer->notes->warn(packer->notes->user, text);
}

static int skip_with_error(struct packer *packer, int errnum)
{
    packer->missed_count++;
    note(packer, strerror(errnum));
    return 0;
}

/* ---- the stream */

static int put(struct packer *packer, const void *data, size_t size_bytes)
{
    const char *at = data;
    while (size_bytes > 0) {
        ssize_t count = write(packer->out_fd, at, size_bytes);
        if (count < 0 && errno != EINTR)
            return error_set_errno(packer->error, errno, "cannot write the archive");
        if (count > 0) {
            at += count;
            size_bytes -= (size_t)count;
        }
    }
    return 0;
}

static int put_padding(struct packer *packer, uint64_t size_bytes)
{
    static const char zeros[TAR_BLOCK_BYTES];
    return put(packer, zeros, tar_padding_bytes(size_bytes));
}

static int put_header(struct packer *packer)
{
    uint8_t block[TAR_BLOCK_BYTES];
    char records[TAR_RECORDS_BYTES_MAX];
    size_t records_bytes = tar_write_records(&packer->entry, records);
    if (records_bytes > 0) {
        struct tar_entry before = {
            .type = TAR_RECORDS, .mode = 0644, .size_bytes = records_bytes, .path = "records"};
        tar_write_header(&before, block);
        if (put(packer, block, sizeof(block)) < 0 || put(packer, records, records_bytes) < 0 ||
            put_padding(packer, records_bytes) < 0)
            return -1;
    }
    tar_write_header(&packer->entry, block);
    return put(packer, block, sizeof(block));
}

/* ---- entries */

static void describe(struct packer *packer, enum tar_type type, const struct stat *stat)
{
    packer->entry.type = (char)type;
    packer->entry.mode = stat->st_mode & 07777;
    packer->entry.uid = stat->st_uid;
    packer->entry.gid = stat->st_gid;
    packer->entry.mtime_s = stat->st_mtim.tv_sec;
    packer->entry.size_bytes = type == TAR_FILE ? (uint64_t)stat->st_size : 0;
    if (type != TAR_LINK)
        packer->entry.link[0] = '\0';
}

/* Writes exactly the size in the header, even if the file grows or shrinks meanwhile. */
static int pack_file(struct packer *packer, int fd, const struct stat *stat)
{
    bool is_short = false;
    describe(packer, TAR_FILE, stat);
    if (put_header(packer) < 0)
        return -1;
    for (uint64_t left = packer->entry.size_bytes; left > 0;) {
        size_t wanted = left < COPY_BYTES ? (size_t)left : COPY_BYTES;
        ssize_t count = is_short ? 0 : read(fd, packer->bytes, wanted);
        if (count < 0 && errno == EINTR)
            continue;
        if (count <= 0) {
            if (!is_short)
                (void)skip_with_error(packer, count < 0 ? errno : ENODATA);
            is_short = true;
            memset(packer->bytes, 0, wanted);
            count = (ssize_t)wanted;
        }
        if (put(packer, packer->bytes, (size_t)count) < 0)
            return -1;
        left -= (uint64_t)count;
    }
    return put_padding(packer, packer->entry.size_bytes);
}

/* Takes ownership of `fd`. `walk` packs the entries later. */
static int pack_directory(struct packer *packer, int fd, const struct stat *stat)
{
    DIR *dir = packer->depth < TARBALL_DEPTH_MAX ? fdopendir(fd) : NULL;
    if (dir == NULL) {
        close(fd);
        return skip_with_error(packer, ELOOP);
    }
    packer->open[packer->depth++] = dir;
    describe(packer, TAR_DIRECTORY, stat);
    return put_header(packer);
}

static int pack_link(struct packer *packer, int dir_fd, const char *name, const struct stat *stat)
{
    ssize_t length = readlinkat(dir_fd, name, packer->entry.link, sizeof(packer->entry.link) - 1);
    if (length < 0)
        return skip_with_error(packer, errno);
    packer->entry.link[length] = '\0';
    describe(packer, TAR_LINK, stat);
    return put_header(packer);
}

/* Opens without blocking on a FIFO. `flags` may add O_NOFOLLOW. */
static int pack_opened(struct packer *packer, int dir_fd, const char *name, int flags)
{
    struct stat stat;
    int fd = openat(dir_fd, name, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC | flags);
    if (fd < 0)
        return skip_with_error(packer, errno);
    if (fstat(fd, &stat) == 0 && S_ISDIR(stat.st_mode))
        return pack_directory(packer, fd, &stat);
    int result =
        S_ISREG(stat.st_mode) ? pack_file(packer, fd, &stat) : skip_with_error(packer, EINVAL);
    close(fd);
    return result;
}

static int pack_entry(struct packer *packer, int dir_fd, const char *name)
{
    struct stat stat;
    if (fstatat(dir_fd, name, &stat, AT_SYMLINK_NOFOLLOW) < 0)
        return skip_with_error(packer, errno);
    if (S_ISLNK(stat.st_mode))
        return pack_link(packer, dir_fd, name, &stat);
    if (S_ISREG(stat.st_mode) || S_ISDIR(stat.st_mode))
        return pack_opened(packer, dir_fd, name, O_NOFOLLOW);
    note(packer, "not a regular file, directory or symbolic link");
    return 0;
}

/* Packs the contents of the open directories. */
static int walk(struct packer *packer, size_t path_length)
{
    size_t lengths[TARBALL_DEPTH_MAX + 1] = {path_length};
    char *path = packer->entry.path;
    while (packer->depth > 0) {
        size_t depth = packer->depth;
        size_t length = lengths[depth - 1];
        DIR *dir = packer->open[depth - 1];
        const struct dirent *found = readdir(dir);
        if (found == NULL) {
            closedir(dir);
            packer->depth--;
            continue;
        }
        if (strcmp(found->d_name, ".") == 0 || strcmp(found->d_name, "..") == 0)
            continue;
        int chars = snprintf(path + length, TAR_PATH_BYTES_MAX - length, "/%s", found->d_name);
        if ((size_t)chars >= TAR_PATH_BYTES_MAX - length)
            (void)skip_with_error(packer, ENAMETOOLONG);
        else if (pack_entry(packer, dirfd(dir), found->d_name) < 0)
            return -1;
        if (packer->depth > depth)
            lengths[depth] = length + (size_t)chars;
    }
    return 0;
}

/* Gets the last component of a path, without slashes. */
static void name_of(const char *path, char name[static TAR_PATH_BYTES_MAX])
{
    size_t end = strlen(path);
    while (end > 0 && path[end - 1] == '/')
        end--;
    size_t begin = end;
    while (begin > 0 && path[begin - 1] != '/')
        begin--;
    (void)snprintf(name, TAR_PATH_BYTES_MAX, "%.*s", (int)(end - begin), path + begin);
    if (name[0] == '\0' || strcmp(name, "..") == 0)
        (void)snprintf(name, TAR_PATH_BYTES_MAX, ".");
}

int tarball_pack(int out_fd, const char *path, const struct tarball_notes *notes,
                 struct error *error)
{
    static const char end[2 * TAR_BLOCK_BYTES];
    struct stat stat;
    if (access(path, R_OK) < 0 || lstat(path, &stat) < 0)
        return error_set_errno(error, errno, "%s", path);
    struct packer *packer = MEM_NEW(struct packer);
    packer->out_fd = out_fd;
    packer->notes = notes;
    packer->error = error;
    name_of(path, packer->entry.path);
    int result = pack_opened(packer, AT_FDCWD, path, 0);
    if (result == 0)
        result = walk(packer, strlen(packer->entry.path));
    if (result == 0)
        result = put(packer, end, sizeof(end));
    if (result == 0 && packer->missed_count > 0)
        result = error_set(error, ERROR_IO, "%u entries could not be read", packer->missed_count);
    while (packer->depth > 0)
        closedir(packer->open[--packer->depth]);
    mem_free(packer);
    return result;
}
