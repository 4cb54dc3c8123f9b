/* Validates and unpacks one entry of a layer's tar. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "src/node/image/files.h"
#include "src/node/image/layer/layer_internal.h"

#define WHITEOUT_PREFIX       ".wh."
#define WHITEOUT_PREFIX_BYTES (sizeof(WHITEOUT_PREFIX) - 1)
#define WHITEOUT_META_PREFIX  ".wh..wh."
#define WHITEOUT_OPAQUE       ".wh..wh..opq"

/* Removes an earlier entry of the same name, since the last entry in a tar wins. */
static int remove_earlier(int dir_fd, const char *name, struct error *error)
{
    struct stat status;
    if (fstatat(dir_fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return errno == ENOENT
                   ? 0
                   : error_set_errno(error, errno, "cannot stat a file in the unpacked layer");
    /* The cached parent descriptor stays valid, because it is `dir_fd` and not the removed
     * entry. */
    int result = S_ISDIR(status.st_mode) ? dirtree_remove(dir_fd, name) : unlinkat(dir_fd, name, 0);
    return result < 0 ? error_set_errno(error, errno,
                                        "cannot replace an earlier layer entry with the same path")
                      : 0;
}

static int write_contents(struct unpack *unpack, int fd, uint64_t file_bytes, struct error *error)
{
    uint64_t end_bytes = 0;
    while (true) {
        const void *data = NULL;
        size_t size_bytes = 0;
        uint64_t offset_bytes = 0;
        if (tar_read(unpack->tar, &data, &size_bytes, &offset_bytes, error) < 0)
            return -1;
        if (size_bytes == 0)
            break;
        if (offset_bytes > file_bytes || size_bytes > file_bytes - offset_bytes)
            return error_set(error, ERROR_CORRUPT,
                             "the layer entry's contents exceed the size in its header");
        if (files_write_behind(fd, data, size_bytes, offset_bytes) < 0)
            return error_set_errno(error, errno, "cannot write the file");
        end_bytes = offset_bytes + size_bytes;
    }
    /* A sparse file may end in a hole. */
    if (end_bytes < file_bytes && ftruncate(fd, (off_t)file_bytes) < 0)
        return error_set_errno(error, errno, "cannot set the size of the extracted file");
    return 0;
}

static int check_size(struct unpack *unpack, struct archive_entry *entry, uint64_t *ret_size_bytes,
                      struct error *error)
{
    la_int64_t size = archive_entry_size(entry);
    if (size < 0)
        return error_set(error, ERROR_CORRUPT, "the layer entry's size is negative");
    if ((uint64_t)size > unpack->limits->file_bytes_max)
        return error_set(error, ERROR_LIMIT, "it is larger than %llu bytes",
                         (unsigned long long)unpack->limits->file_bytes_max);
    if ((uint64_t)size > *unpack->bytes_left)
        return error_set_cause(error, ERROR_LIMIT, CAUSE_IMAGE_TOO_LARGE,
                               "the image unpacks to more than %llu bytes",
                               (unsigned long long)unpack->limits->unpacked_bytes_max);
    *unpack->bytes_left -= (uint64_t)size;
    unpack->info.size_bytes += (uint64_t)size;
    *ret_size_bytes = (uint64_t)size;
    return 0;
}

static int apply_file(struct unpack *unpack, int dir_fd, const char *name,
                      struct archive_entry *entry, struct error *error)
{
    uint64_t size_bytes = 0;
    if (check_size(unpack, entry, &size_bytes, error) < 0)
        return -1;
    int fd = files_open_beneath(dir_fd, name, O_WRONLY | O_CREAT | O_EXCL, 0600);
    if (fd < 0 && errno == EEXIST) {
        if (remove_earlier(dir_fd, name, error) < 0)
            return -1;
        fd = files_open_beneath(dir_fd, name, O_WRONLY | O_CREAT | O_EXCL, 0600);
    }
    if (fd < 0)
        return error_set_errno(error, errno, "cannot create the file");
    int result = write_contents(unpack, fd, size_bytes, error);
    if (result == 0)
        result = layer_meta_set_fd(unpack, fd, entry, error);
    if (close(fd) < 0 && result == 0)
        result = error_set_errno(error, errno, "cannot close the extracted file");
    return result;
}

/* Joins a directory and a name. Free the result with mem_free(). */
static char *join(const char *directory, const char *base)
{
    size_t size_bytes = strlen(directory) + strlen(base) + 2;
    char *path = mem_alloc(size_bytes, 1);
    snprintf(path, size_bytes, "%s%s%s", directory, directory[0] == '\0' ? "" : "/", base);
    return path;
}

static int apply_directory(struct unpack *unpack, int dir_fd, const struct layer_path *path,
                           struct archive_entry *entry, struct error *error)
{
    int fd = -1;
    int result = path->base[0] == '\0'
                     ? (fd = files_open_beneath(dir_fd, ".", O_RDONLY | O_DIRECTORY, 0))
                     : layer_directory_open(unpack, dir_fd, unpack->parent_real, path->base, true,
                                            &fd, error);
    if (path->base[0] == '\0' && fd < 0)
        return error_set_errno(error, errno, "cannot open the layer's root directory");
    unpack->has_root = unpack->has_root || path->base[0] == '\0';
    if (result < 0)
        return -1;
    result = layer_meta_set_fd(unpack, fd, entry, error);
    fd_close(fd);
    if (result < 0)
        return -1;
    char *real = join(unpack->parent_real, path->base);
    unpack->directories_bytes += sizeof(struct layer_directory) + strlen(real) + 1;
    if (unpack->directories_bytes > LAYER_DIRECTORIES_BYTES_MAX) {
        mem_free(real);
        return error_set(error, ERROR_LIMIT, "the layer has too many directories");
    }
    MEM_GROW(unpack->directories, unpack->directories_count, unpack->directories_capacity);
    unpack->directories[unpack->directories_count++] =
        (struct layer_directory){.path = real, .modified = layer_meta_modified(entry)};
    return 0;
}

static int apply_symlink(int dir_fd, const char *name, struct archive_entry *entry,
                         struct error *error)
{
    const char *target = archive_entry_symlink(entry);
    if (target == NULL || target[0] == '\0' || strlen(target) >= PATH_MAX)
        return error_set(error, ERROR_CORRUPT, "the symbolic link's target is empty or too long");
    if (remove_earlier(dir_fd, name, error) < 0)
        return -1;
    /* Any link target is safe: it is not followed here, and the container resolves it within its
     * own root. */
    if (symlinkat(target, dir_fd, name) < 0)
        return error_set_errno(error, errno, "cannot create the symbolic link");
    return layer_meta_set_at(dir_fd, name, entry, error);
}

/* Opens the directory of a hard link's target, which must already exist in this layer. */
static int open_link_target(struct unpack *unpack, const struct layer_path *target, int *ret_dir_fd,
                            struct stat *ret_status, struct error *error)
{
    char quoted[QUOTED_BYTES_MAX];
    char real[PATH_MAX];
    int fd = -1;
    if (layer_resolve_directory(unpack, target->parent, real, &fd, error) < 0)
        return error_prefix(error, "hard link target \"%s\"", text_quote(target->text, quoted));
    if (fstatat(fd, target->base, ret_status, AT_SYMLINK_NOFOLLOW) < 0) {
        error_set_errno(error, errno, "hard link target \"%s\"", text_quote(target->text, quoted));
        fd_close(fd);
        return -1;
    }
    *ret_dir_fd = fd;
    return 0;
}

static int apply_hardlink(struct unpack *unpack, int dir_fd, const struct layer_path *path,
                          struct archive_entry *entry, struct error *error)
{
    struct layer_path target;
    struct stat status;
    int target_fd = -1;
    if (layer_path_parse(unpack->limits, archive_entry_hardlink(entry), &target, error) < 0)
        return error_prefix(error, "invalid hard link target");
    if (target.base[0] == '\0')
        return error_set(error, ERROR_DENIED,
                         "the layer entry is a hard link to the root directory");
    if (string_equal(target.text, path->text))
        return error_set(error, ERROR_CORRUPT, "the layer entry is a hard link to itself");
    if (open_link_target(unpack, &target, &target_fd, &status, error) < 0)
        return -1;
    int result = 0;
    if (!S_ISREG(status.st_mode) && !S_ISLNK(status.st_mode) && !S_ISFIFO(status.st_mode))
        result = error_set(error, ERROR_DENIED,
                           "the layer entry is a hard link to a directory or device");
    if (result == 0)
        result = remove_earlier(dir_fd, path->base, error);
    if (result == 0 && linkat(target_fd, target.base, dir_fd, path->base, 0) < 0)
        result = error_set_errno(error, errno, "cannot create the hard link in the unpacked layer");
    fd_close(target_fd);
    return result;
}

static int apply_fifo(int dir_fd, const char *name, struct archive_entry *entry,
                      struct error *error)
{
    if (remove_earlier(dir_fd, name, error) < 0)
        return -1;
    if (mknodat(dir_fd, name, S_IFIFO | 0600, 0) < 0)
        return error_set_errno(error, errno, "cannot create the named pipe in the unpacked layer");
    return layer_meta_set_at(dir_fd, name, entry, error);
}

/* Applies the whiteout ".wh.x", which hides x only in the lower layers (layer.md "Whiteouts"). If
 * this layer has a file x, that already hides them. If it has a directory x, the directory becomes
 * opaque. */
static int apply_whiteout(struct unpack *unpack, int dir_fd, const char *name, struct error *error)
{
    struct stat status;
    if (name[0] == '\0' || STRING_IS_ONE_OF(name, ".", ".."))
        return error_set(error, ERROR_DENIED,
                         "the layer entry is a whiteout for an empty name, \".\" or \"..\"");
    if (mknodat(dir_fd, name, S_IFCHR, makedev(0, 0)) == 0)
        return 0;
    if (errno != EEXIST)
        return error_set_errno(error, errno,
                               "cannot create an overlayfs whiteout for a deleted file");
    if (fstatat(dir_fd, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return error_set_errno(error, errno, "cannot stat a file in the unpacked layer");
    return S_ISDIR(status.st_mode) ? layer_set_opaque(unpack, unpack->parent_real, name, error) : 0;
}

static int apply_special(struct unpack *unpack, const struct layer_path *path, int dir_fd,
                         struct error *error)
{
    if (string_equal(path->base, WHITEOUT_OPAQUE)) {
        if (unpack->parent_real[0] != '\0')
            return layer_set_opaque(unpack, unpack->parent_real, "", error);
        /* Record the opaque flag in the layer's info, because overlayfs ignores it on a layer's
         * root directory. */
        unpack->info.is_root_opaque = true;
        return 0;
    }
    return apply_whiteout(unpack, dir_fd, path->base + WHITEOUT_PREFIX_BYTES, error);
}

static int apply_node(struct unpack *unpack, int dir_fd, const struct layer_path *path,
                      struct archive_entry *entry, struct error *error)
{
    char quoted[QUOTED_BYTES_MAX];
    if (archive_entry_hardlink(entry) != NULL)
        return apply_hardlink(unpack, dir_fd, path, entry, error);
    switch (archive_entry_filetype(entry)) {
    case AE_IFREG:
        return apply_file(unpack, dir_fd, path->base, entry, error);
    case AE_IFDIR:
        return apply_directory(unpack, dir_fd, path, entry, error);
    case AE_IFLNK:
        return apply_symlink(dir_fd, path->base, entry, error);
    case AE_IFIFO:
        return apply_fifo(dir_fd, path->base, entry, error);
    default:
        /* Skip devices and sockets. The runtime creates a container's devices, and device 0/0 would
         * act as a whiteout. */
        warning_add(unpack->warnings, "skipped device or socket \"%s\"",
                    text_quote(path->text, quoted));
        return 0;
    }
}

int layer_entry_apply(struct unpack *unpack, struct archive_entry *entry, struct error *error)
{
    struct layer_path path;
    int dir_fd = -1;
    const char *name = archive_entry_pathname(entry);
    if (name == NULL)
        return error_set(error, ERROR_CORRUPT, "the layer entry has no name");
    if (layer_path_parse(unpack->limits, name, &path, error) < 0)
        return -1;
    bool is_root = path.base[0] == '\0';
    if (is_root && archive_entry_filetype(entry) != AE_IFDIR)
        return error_set(error, ERROR_DENIED, "the layer entry would replace the root directory");
    bool is_meta = strncmp(path.base, WHITEOUT_META_PREFIX, sizeof(WHITEOUT_META_PREFIX) - 1) == 0;
    if (layer_path_is_inside_whiteout(&path) ||
        (is_meta && !string_equal(path.base, WHITEOUT_OPAQUE))) {
        warning_add(unpack->warnings, "skipped AUFS metadata (.wh..wh.*)");
        return 0;
    }
    if (layer_parent_open(unpack, path.parent, &dir_fd, error) < 0)
        return -1;
    if (strncmp(path.base, WHITEOUT_PREFIX, WHITEOUT_PREFIX_BYTES) == 0)
        return apply_special(unpack, &path, dir_fd, error);
    return apply_node(unpack, dir_fd, &path, entry, error);
}
