/* Reads the files that a copy wants, their owners, and the index of the volume. */
#include <dirent.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/hash.h"
#include "base/json/dump.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "os/file.h"
#include "os/service_files.h"
#include "runtime/root.h"
#include "src/node/runtime/policy/passwd.h"
#include "src/node/runtime/storage/copying.h"

bool copying_read_regular(int fd, struct buf *ret_content)
{
    char path[FD_PATH_BYTES_MAX];
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISREG(status.st_mode) &&
           file_read(AT_FDCWD, fd_path(fd, path), O_NONBLOCK, COPY_TEXT_BYTES_MAX, ret_content,
                     &ERROR_INIT) == 0;
}

static json_t *hash_text(const void *data, size_t size_bytes, uint64_t seed)
{
    return json_sprintf("%016" PRIx64, hash64(data, size_bytes, seed));
}

json_t *copying_hash_file(int path_fd, mode_t flipped)
{
    char path[FD_PATH_BYTES_MAX], target[PATH_MAX];
    struct stat status;
    ssize_t size = readlinkat(path_fd, "", target, sizeof(target));
    if (size > 0)
        return hash_text(target, (size_t)size, S_IFLNK);
    if (fstat(path_fd, &status) < 0 || !S_ISREG(status.st_mode))
        return NULL;
    size_t left_bytes = (size_t)status.st_size;
    fd_auto_t fd = open(fd_path(path_fd, path), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    MEM_AUTO char *chunk = MEM_NEW_ARRAY(char, min_u64(left_bytes + 1, COPY_CHUNK_BYTES));
    uint64_t hash = (status.st_mode ^ flipped) & S_IXUSR;
    do {
        const size_t chunk_bytes = min_u64(left_bytes, COPY_CHUNK_BYTES);
        if (fd_read_full(fd, chunk, chunk_bytes) != (ssize_t)chunk_bytes)
            return NULL;
        hash = hash64(chunk, chunk_bytes, hash);
        left_bytes -= chunk_bytes;
    } while (left_bytes > 0);
    return json_sprintf("%016" PRIx64, hash);
}

static int is_child_entry(const struct dirent *entry)
{
    return !STRING_IS_ONE_OF(entry->d_name, ".", "..", SERVICE_FILES_STATE);
}

/* A directory that others may enter needs no entry, because all of them may write to the copy. */
static void want_mode(struct copying *copying, const char *key, mode_t mode)
{
    const mode_t usual = mode & S_IXUSR ? 0755 : 0644;
    if (S_ISDIR(mode) ? (mode & S_IXOTH) == 0 : S_ISREG(mode) && (mode & 0777) != usual)
        json_object_set_new(copying->wanted_modes, key, json_integer(mode & 0777));
}

static int list_wanted(struct copying *copying, const char *path, const char *key, size_t depth)
{
    MEM_AUTO struct dirent **entries = NULL;
    int count = depth < COPY_DEPTH_MAX ? scandir(path, &entries, is_child_entry, alphasort) : -1;
    int result = count < 0 ? -1 : 0;
    if (depth > 0)
        json_object_set_new(copying->wanted_dirs, key, json_boolean(count == 0));
    for (int i = 0; i < count; i++) {
        buf_auto_t child = BUF_INIT, child_key = BUF_INIT;
        buf_printf(&child, "%s/%s", path, entries[i]->d_name);
        buf_printf(&child_key, "%s%s", key, entries[i]->d_name);
        free(entries[i]);
        fd_auto_t fd = open(buf_text(&child), O_PATH | O_NOFOLLOW | O_CLOEXEC);
        struct stat status;
        if (result < 0 || fstat(fd, &status) < 0) {
            result = -1;
        } else if (S_ISDIR(status.st_mode)) {
            buf_append_byte(&child_key, '/');
            result = list_wanted(copying, buf_text(&child), buf_text(&child_key), depth + 1);
        } else {
            result = json_object_set_new(copying->wanted, buf_text(&child_key),
                                         copying_hash_file(fd, 0));
        }
        if (result == 0)
            want_mode(copying, buf_text(&child_key), status.st_mode);
    }
    return result;
}

bool copying_is_at_or_below(const char *path, const char *top)
{
    const size_t length = strlen(top);
    return length == 0 || (string_has_prefix(path, top) && strcspn(path + length, "/") == 0);
}

bool copying_is_in_mount(const struct copying *copying, const char *path)
{
    return copying_is_at_or_below(path, copying->copy->sub_path) &&
           copying->copy->options.is_single == string_equal(path, copying->copy->sub_path);
}

void copying_append_source(const struct copying *copying, const char *path, struct buf *from)
{
    buf_printf(from, "%s/%s", copying->from,
               copying->copy->options.is_single ? COPY_SINGLE_NAME
                                                : path + strlen(copying->prefix));
}

struct copy_owner copying_owner_of(const struct copying *copying, const char *path)
{
    buf_auto_t from = BUF_INIT;
    struct stat status;
    if (copying->uid != 0 || !copying_is_in_mount(copying, path))
        return (struct copy_owner){copying->uid, copying->gid};
    copying_append_source(copying, path, &from);
    const json_t *listed =
        json_object_get(copying->owners, buf_text(&from) + strlen(copying->from) + 1);
    if (listed != NULL)
        return (struct copy_owner){(uint32_t)json_integer_value(json_array_get(listed, 0)),
                                   (uint32_t)json_integer_value(json_array_get(listed, 1))};
    return lstat(buf_text(&from), &status) == 0 && (status.st_mode & S_IROTH) == 0
               ? (struct copy_owner){status.st_uid, status.st_gid}
               : (struct copy_owner){copying->uid, copying->gid};
}

json_t *copying_read_index(int volume_fd)
{
    buf_auto_t text = BUF_INIT;
    fd_auto_t fd = root_open(volume_fd, SERVICE_FILES_STATE "/" COPY_INDEX_NAME, true);
    json_t *index = copying_read_regular(fd, &text) ? json_loads(buf_text(&text), 0, NULL) : NULL;
    if (json_is_object(json_object_get(index, "files")) &&
        json_is_object(json_object_get(index, "versions")))
        return index;
    json_decref(index);
    return json_pack("{s:{}, s:{}}", "files", "versions");
}

int copying_find_owner(struct copying *copying, struct error *error)
{
    buf_auto_t passwd = BUF_INIT, group = BUF_INIT;
    struct passwd_identity identity;
    const struct runtime_container *container = &copying->copy->container;
    fd_auto_t etc_fd = -1;
    if (container->user[0] == '\0' && container->run_as_uid == RUNTIME_ID_UNSET)
        return 0;
    if (seed_open_in_image(&copying->copy->seed, &etc_fd, error) < 0)
        return -1;
    fd_auto_t passwd_fd = root_open(etc_fd, "passwd", false);
    fd_auto_t group_fd = root_open(etc_fd, "group", false);
    (void)copying_read_regular(passwd_fd, &passwd);
    (void)copying_read_regular(group_fd, &group);
    const struct passwd_files files = {buf_text(&passwd), passwd.size_bytes, buf_text(&group),
                                       group.size_bytes};
    if (passwd_resolve(&files, container, &identity, &ERROR_INIT) == 0) {
        copying->uid = identity.uid;
        copying->gid = identity.gid;
    }
    return 0;
}

static int want_single(struct copying *copying)
{
    const char *path = copying->copy->sub_path;
    buf_auto_t from = BUF_INIT;
    struct stat status;
    copying_append_source(copying, path, &from);
    fd_auto_t fd = open(buf_text(&from), O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (path[0] == '\0' || fstat(fd, &status) < 0 || !S_ISREG(status.st_mode))
        return -1;
    want_mode(copying, path, status.st_mode);
    return json_object_set_new(copying->wanted, path, copying_hash_file(fd, 0));
}

int copying_read_wanted(struct copying *copying, struct error *error)
{
    if (copying->from[0] == '\0' ||
        (copying->copy->options.is_single
             ? want_single(copying)
             : list_wanted(copying, copying->from, copying->prefix, 0)) == 0)
        return 0;
    return error_set(error, ERROR_IO, "cannot read the files in %s", copying->copy->files_dir);
}

/* An image is known by its layers, ".../DIGEST/fs", so that a restart need not read its files. */
json_t *copying_version_of_files(const struct copying *copying)
{
    const struct runtime_volume *image = &copying->copy->image;
    MEM_AUTO char *text = json_dump_text(copying->wanted, JSON_SORT_KEYS);
    MEM_AUTO char *modes = json_dump_text(copying->wanted_modes, JSON_SORT_KEYS);
    uint64_t seed = json_object_size(copying->wanted_modes) > 0 ? hash64_string(modes, 0) : 0;
    if (copying->copy->options.stamp != NULL)
        seed = hash64_string(copying->copy->options.stamp, seed);
    if (copying->copy->options.overwrite != NULL)
        seed = hash64_string(copying->copy->options.overwrite, seed);
    for (size_t i = 0; i < image->layers_count; i++) {
        const size_t length = strlen(image->layers[i]), tail = min_u64(length, 64);
        seed = hash64(image->layers[i] + length - tail, tail, seed);
    }
    return hash_text(text, strlen(text), seed);
}
