/* Writes a directory tree as a tar archive. The tree may change meanwhile, so each file gets
 * exactly the size in its header. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/format/tar/header.h"
#include "tar/tarball.h"

#define COPY_BYTES ((size_t)64 << 10)
/* Maximum modification time, which fits in the eleven octal digits of a ustar header. */
#define MTIME_S_MAX 077777777777

struct packer {
    struct tar_writer *writer;
    const struct tarball_notes *notes;
    tarball_filter *excludes; /* NULL for tarball_pack(). */
    mode_t dropped_mode_bits;
    struct error *error;
    unsigned missed_count;
    DIR *open[TARBALL_DEPTH_MAX]; /* From the root to the current directory. */
    size_t depth;
    char path[TAR_PATH_BYTES_MAX]; /* Path of the current entry. */
    char bytes[COPY_BYTES];
};

static void note(struct packer *packer, const char *why)
{
    char text[TAR_PATH_BYTES_MAX + 128];
    TEXT_FORMAT(text, "skipped %s: %s", packer->path, why);
    packer->notes->warn(packer->notes->user, text);
}

static int skip_with_error(struct packer *packer, int errnum)
{
    packer->missed_count++;
    note(packer, strerror(errnum));
    return 0;
}

/* Writes an entry's header without an owner, because the unpacking user owns the copy. */
static int put_header(struct packer *packer, enum tar_type type, const struct stat *stat,
                      const char *link)
{
    const struct tar_member member = {
        .type = type,
        .path = packer->path,
        .link = link,
        .mode = stat->st_mode & ~packer->dropped_mode_bits,
        .mtime_s = stat->st_mtime <= MTIME_S_MAX ? stat->st_mtime : 0,
        .size_bytes = type == TAR_FILE ? (uint64_t)stat->st_size : 0,
    };
    return tar_writer_begin(packer->writer, &member, packer->error);
}

/* Writes exactly the size in the header, even if the file grows or shrinks meanwhile. */
static int pack_file(struct packer *packer, int fd, const struct stat *stat)
{
    bool is_short = false;
    if (put_header(packer, TAR_FILE, stat, NULL) < 0)
        return -1;
    for (uint64_t left = (uint64_t)stat->st_size; left > 0;) {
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
        if (tar_writer_write(packer->writer, packer->bytes, (size_t)count, packer->error) < 0)
            return -1;
        left -= (uint64_t)count;
    }
    return 0;
}

/* Writes a directory's header and takes ownership of `fd`. `walk` packs its entries later. */
static int pack_directory(struct packer *packer, int fd, const struct stat *stat)
{
    DIR *dir = packer->depth < TARBALL_DEPTH_MAX ? fdopendir(fd) : NULL;
    if (dir == NULL) {
        close(fd);
        return skip_with_error(packer, ELOOP);
    }
    packer->open[packer->depth++] = dir;
    return put_header(packer, TAR_DIRECTORY, stat, NULL);
}

static int pack_link(struct packer *packer, int dir_fd, const char *name, const struct stat *stat)
{
    char link[TAR_PATH_BYTES_MAX];
    ssize_t length = readlinkat(dir_fd, name, link, sizeof(link) - 1);
    if (length < 0)
        return skip_with_error(packer, errno);
    link[length] = '\0';
    return put_header(packer, TAR_LINK, stat, link);
}

/* Opens and packs an entry, without blocking on a FIFO. `flags` may add O_NOFOLLOW. */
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
    if (packer->excludes != NULL &&
        packer->excludes(packer->notes->user, strchr(packer->path, '/') + 1, S_ISDIR(stat.st_mode)))
        return 0;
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
    char *path = packer->path;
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
        if (STRING_IS_ONE_OF(found->d_name, ".", ".."))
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
    snprintf(name, TAR_PATH_BYTES_MAX, "%.*s", (int)(end - begin), path + begin);
    if (name[0] == '\0' || string_equal(name, ".."))
        snprintf(name, TAR_PATH_BYTES_MAX, ".");
}

static int pack_tree(int out_fd, const char *path, tarball_filter *excludes,
                     mode_t dropped_mode_bits, const struct tarball_notes *notes,
                     struct error *error)
{
    struct stat stat;
    if (access(path, R_OK) < 0 || lstat(path, &stat) < 0)
        return error_set_errno(error, errno, "%s", path);
    MEM_AUTO struct packer *packer = MEM_NEW(struct packer);
    packer->writer = tar_writer_new(tar_sink_fd, &out_fd);
    packer->notes = notes;
    packer->excludes = excludes;
    packer->dropped_mode_bits = dropped_mode_bits;
    packer->error = error;
    name_of(path, packer->path);
    int result = pack_opened(packer, AT_FDCWD, path, 0);
    if (result == 0)
        result = walk(packer, strlen(packer->path));
    if (result == 0 && (excludes == NULL || packer->missed_count == 0))
        result = tar_writer_finish(packer->writer, error);
    if (result == 0 && packer->missed_count > 0)
        result = error_set(error, ERROR_IO, "%u files or directories could not be read",
                           packer->missed_count);
    while (packer->depth > 0)
        closedir(packer->open[--packer->depth]);
    tar_writer_free(packer->writer);
    return result;
}

int tarball_pack(int out_fd, const char *path, const struct tarball_notes *notes,
                 struct error *error)
{
    return pack_tree(out_fd, path, NULL, 0, notes, error);
}

int tarball_pack_all(int out_fd, const char *path, tarball_filter *excludes,
                     const struct tarball_notes *notes, struct error *error)
{
    return pack_tree(out_fd, path, excludes, 0, notes, error);
}

static bool excludes_nothing(void *user, const char *path, bool is_directory)
{
    return false;
}

int tarball_pack_foreign(int out_fd, const char *path, const struct tarball_notes *notes,
                         struct error *error)
{
    return pack_tree(out_fd, path, excludes_nothing, S_ISUID | S_ISGID, notes, error);
}
