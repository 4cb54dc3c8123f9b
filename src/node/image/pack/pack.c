#include "image/pack.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "base/tree.h"
#include "src/node/image/files.h"
#include "src/node/image/layer/layer_internal.h"
#include "src/node/image/pack/compressor.h"
#include "src/node/image/store/store_internal.h"
#include "tar/writer.h"

/* Maximum directory depth, as in image_store_load_fd(). */
#define DEPTH_MAX 256
/* Maximum size of the extended attribute name list or of one value (xattr(7)). */
#define ATTRIBUTES_BYTES_MAX ((size_t)64 << 10)
/* Memory limit for sorted directory listings and hard link paths. Enough for a million files with
 * typical names. */
#define NAMES_BYTES_MAX ((size_t)128 << 20)
/* Memory per name for its pointer or tree node, and for allocator overhead. */
#define NAME_OVERHEAD_BYTES 64

/* The first path seen for a hard-linked file. */
struct linked {
    RB_ENTRY(linked) by_inode;
    dev_t device;
    ino_t inode;
    char *path;
};

static int compare_linked(const struct linked *a, const struct linked *b)
{
    if (a->device != b->device)
        return a->device < b->device ? -1 : 1;
    return a->inode == b->inode ? 0 : a->inode < b->inode ? -1 : 1;
}

RB_HEAD(linked_tree, linked);
TREE_GENERATE(linked_tree, linked, by_inode, compare_linked)

/* A directory whose entries are being written. */
struct level {
    int fd;
    struct image_strings names; /* Sorted. */
    size_t next;                /* Index of the next name to write. */
    size_t path_bytes;          /* Length of the directory's own path. */
};

struct packer {
    struct tar_writer *writer;
    struct linked_tree linked;
    char path[PATH_MAX]; /* The current entry; "" for the root. */
    struct level levels[DEPTH_MAX];
    size_t depth;
    size_t names_bytes; /* Total so far, at most NAMES_BYTES_MAX. */
    char value[ATTRIBUTES_BYTES_MAX];
};

static int count_name(struct packer *packer, const char *name, struct error *error)
{
    packer->names_bytes += strlen(name) + NAME_OVERHEAD_BYTES;
    return packer->names_bytes > NAMES_BYTES_MAX
               ? error_set(error, ERROR_LIMIT, "there are too many files for one layer")
               : 0;
}

/* ---- One entry */

/* Adds the extended attributes of `path`, which has the form "/proc/self/fd/N". */
static int add_attributes(struct packer *packer, const char *path, struct error *error)
{
    char names[4096];
    ssize_t names_bytes = listxattr(path, names, sizeof(names));
    if (names_bytes < 0)
        return errno == ENOTSUP
                   ? 0
                   : error_set_errno(error, errno, "cannot list a file's extended attributes");
    for (const char *name = names; name < names + names_bytes; name += strlen(name) + 1) {
        if (STRING_IS_ONE_OF(name, "trusted.overlay.redirect", "trusted.overlay.metacopy"))
            return error_set(error, ERROR_UNSUPPORTED,
                             "overlayfs has redirect_dir or metacopy enabled: disable both in "
                             "/sys/module/overlay/parameters");
        if (!layer_meta_is_kept(name))
            continue;
        ssize_t value_bytes = getxattr(path, name, packer->value, sizeof(packer->value));
        if (value_bytes < 0)
            return error_set_errno(error, errno, "cannot read extended attribute %s", name);
        if (tar_writer_add_xattr(packer->writer, name, packer->value, (size_t)value_bytes, error) <
            0)
            return -1;
    }
    return 0;
}

static struct tar_member entry_of(enum tar_type type, const char *path, const struct stat *status)
{
    return (struct tar_member){
        .type = type,
        .path = path,
        .mode = status->st_mode,
        .uid = status->st_uid,
        .gid = status->st_gid,
        .mtime_s = status->st_mtime,
        .size_bytes = type == TAR_FILE ? (uint64_t)status->st_size : 0,
    };
}

/* Adds an empty file named ".wh.<name>" to `directory`. */
static int add_whiteout(struct packer *packer, const char *directory, size_t directory_bytes,
                        const char *name, struct error *error)
{
    char path[PATH_MAX + 8];
    const struct stat status = {.st_mode = S_IFREG | 0644};
    TEXT_FORMAT(path, "%.*s%s.wh.%s", (int)directory_bytes, directory,
                directory_bytes > 0 ? "/" : "", name);
    const struct tar_member entry = entry_of(TAR_FILE, path, &status);
    return tar_writer_begin(packer->writer, &entry, error);
}

/* Returns the path under which this file was already written, or NULL if it is new. */
static const char *find_linked(struct packer *packer, const struct stat *status)
{
    if (status->st_nlink < 2)
        return NULL;
    struct linked *linked = MEM_NEW(struct linked);
    *linked = (struct linked){.device = status->st_dev, .inode = status->st_ino};
    const struct linked *before = RB_INSERT(linked_tree, &packer->linked, linked);
    if (before != NULL) {
        mem_free(linked);
        return before->path;
    }
    linked->path = mem_strdup(packer->path);
    return NULL;
}

static int add_file(struct packer *packer, int dir_fd, const char *name, const struct stat *status,
                    struct error *error)
{
    char path[64];
    const char *linked = find_linked(packer, status);
    struct tar_member entry =
        entry_of(linked != NULL ? TAR_HARD_LINK : TAR_FILE, packer->path, status);
    if (linked != NULL) {
        entry.link = linked;
        return tar_writer_begin(packer->writer, &entry, error);
    }
    if (status->st_nlink > 1 && count_name(packer, packer->path, error) < 0)
        return -1;
    fd_auto_t fd = files_open_beneath(dir_fd, name, O_RDONLY | O_NONBLOCK | O_NOCTTY, 0);
    TEXT_FORMAT(path, "/proc/self/fd/%d", fd);
    int result = fd < 0 ? error_set_errno(error, errno, "cannot open the file")
                        : add_attributes(packer, path, error);
    if (result == 0)
        result = tar_writer_begin(packer->writer, &entry, error);
    if (result == 0)
        result = tar_writer_copy(packer->writer, fd, error);
    return result;
}

static int add_symlink(struct packer *packer, int dir_fd, const char *name,
                       const struct stat *status, struct error *error)
{
    char target[PATH_MAX];
    ssize_t target_bytes = readlinkat(dir_fd, name, target, sizeof(target) - 1);
    if (target_bytes < 0)
        return error_set_errno(error, errno, "cannot read the symbolic link");
    target[target_bytes] = '\0';
    struct tar_member entry = entry_of(TAR_LINK, packer->path, status);
    entry.link = target;
    return tar_writer_begin(packer->writer, &entry, error);
}

/* ---- A directory */

/* Lists a directory's names in sorted order. */
static int list_names(struct packer *packer, int fd, struct image_strings *names,
                      struct error *error)
{
    int copy = files_open_beneath(fd, ".", O_RDONLY | O_DIRECTORY, 0);
    DIR *dir = copy < 0 ? NULL : fdopendir(copy);
    const struct dirent *entry = NULL;
    int result = 0;
    if (dir == NULL) {
        fd_close(copy);
        return error_set_errno(error, errno, "cannot open the file");
    }
    while (result == 0 && (errno = 0, entry = readdir(dir)) != NULL) {
        if (STRING_IS_ONE_OF(entry->d_name, ".", ".."))
            continue;
        image_strings_add(names, entry->d_name);
        result = count_name(packer, entry->d_name, error);
    }
    if (result == 0 && errno != 0)
        result = error_set_errno(error, errno, "cannot read the file");
    closedir(dir);
    image_strings_sort(names);
    return result;
}

/* Writes the directory's own entry and queues its contents. */
static int enter_directory(struct packer *packer, int dir_fd, const char *name, struct error *error)
{
    char path[64];
    struct stat status;
    if (packer->depth == DEPTH_MAX)
        return error_set(error, ERROR_LIMIT, "directories are nested deeper than %d levels",
                         DEPTH_MAX);
    int fd = files_open_beneath(dir_fd, name, O_RDONLY | O_DIRECTORY, 0);
    struct level *level = &packer->levels[packer->depth++];
    *level = (struct level){.fd = fd, .path_bytes = strlen(packer->path)};
    if (fd < 0 || fstat(fd, &status) < 0)
        return error_set_errno(error, errno, "cannot open the file");
    const struct tar_member entry =
        entry_of(TAR_DIRECTORY, packer->path[0] != '\0' ? packer->path : "./", &status);
    TEXT_FORMAT(path, "/proc/self/fd/%d", fd);
    if (add_attributes(packer, path, error) < 0 ||
        tar_writer_begin(packer->writer, &entry, error) < 0)
        return -1;
    if (rootfs_is_opaque(fd) &&
        add_whiteout(packer, packer->path, level->path_bytes, ".wh..opq", error) < 0)
        return -1;
    return list_names(packer, fd, &level->names, error);
}

static void leave_directory(struct packer *packer)
{
    struct level *level = &packer->levels[--packer->depth];
    fd_close(level->fd);
    image_strings_fini(&level->names);
}

static int add_one(struct packer *packer, int dir_fd, const char *name, struct error *error)
{
    struct stat status;
    const char *slash = strrchr(packer->path, '/');
    size_t directory_bytes = slash != NULL ? (size_t)(slash - packer->path) : 0;
    if (fstatat(dir_fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return error_set_errno(error, errno, "cannot stat a file in the unpacked layer");
    if (layer_is_whiteout(&status))
        return add_whiteout(packer, packer->path, directory_bytes, name, error);
    if (S_ISREG(status.st_mode))
        return add_file(packer, dir_fd, name, &status, error);
    if (S_ISLNK(status.st_mode))
        return add_symlink(packer, dir_fd, name, &status, error);
    if (S_ISFIFO(status.st_mode)) {
        const struct tar_member entry = entry_of(TAR_FIFO, packer->path, &status);
        return tar_writer_begin(packer->writer, &entry, error);
    }
    return S_ISDIR(status.st_mode) ? enter_directory(packer, dir_fd, name, error) : 0;
}

/* Adds the whole tree. After a failure, `packer->path` names the entry that failed. */
static int add_tree(struct packer *packer, int dir_fd, struct error *error)
{
    int result = enter_directory(packer, dir_fd, ".", error);
    while (packer->depth > 0) {
        struct level *level = &packer->levels[packer->depth - 1];
        if (result < 0 || level->next == level->names.count) {
            leave_directory(packer);
            continue;
        }
        const char *name = level->names.items[level->next++];
        size_t free_bytes = sizeof(packer->path) - level->path_bytes;
        int added = snprintf(packer->path + level->path_bytes, free_bytes, "%s%s",
                             level->path_bytes > 0 ? "/" : "", name);
        result =
            (size_t)added >= free_bytes
                ? error_set(error, ERROR_LIMIT, "a file's path is too long to add to the layer")
                : add_one(packer, level->fd, name, error);
    }
    return result;
}

int image_create_layer(int dir_fd, int out_fd, struct image_created_layer *ret_layer,
                       struct error *error)
{
    char quoted[QUOTED_BYTES_MAX];
    MEM_AUTO struct packer *packer = MEM_NEW(struct packer);
    struct compressor *compressor = compressor_new(out_fd);
    packer->writer = tar_writer_new(compressor_sink, compressor);
    int result = add_tree(packer, dir_fd, error);
    if (result < 0)
        error_prefix(error, "/%s", text_quote(packer->path, quoted));
    else
        result = tar_writer_finish(packer->writer, error);
    if (result == 0)
        result = compressor_finish(compressor, ret_layer, error);
    struct linked *linked = NULL;
    while ((linked = RB_ROOT(&packer->linked)) != NULL) {
        RB_REMOVE(linked_tree, &packer->linked, linked);
        mem_free(linked->path);
        mem_free(linked);
    }
    tar_writer_free(packer->writer);
    compressor_free(compressor);
    return result;
}

/* ---- Archives */

bool image_is_archive(int fd)
{
    struct stream *stream = NULL;
    struct archive_entry *entry = NULL;
    struct error ignored = ERROR_INIT;
    const struct stream_limits limits = {
        .input_bytes_max = UINT64_MAX, .output_bytes_max = UINT64_MAX, .ratio_max = UINT32_MAX};
    if (lseek(fd, 0, SEEK_SET) < 0 || stream_new_for_archive(fd, &limits, &stream, &ignored) < 0)
        return false;
    struct tar *tar = tar_new(stream, TAR_END_OPTIONAL);
    bool found = tar_next(tar, &entry, &ignored) == 0 && entry != NULL;
    tar_free(tar);
    stream_free(stream);
    return found && lseek(fd, 0, SEEK_SET) == 0;
}

int image_unpack_archive(int fd, int dir_fd, struct buf *ret_implied, struct error *error)
{
    buf_auto_t unwanted = BUF_INIT;
    const struct image_load_options options = store_options(NULL);
    return layer_unpack_archive(fd, dir_fd, ret_implied != NULL ? ret_implied : &unwanted,
                                &options.limits, error);
}
