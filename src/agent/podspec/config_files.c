/* Updates a volume's files atomically, as the kubelet does: it writes a new directory, and then
 * switches the links to it. */
#include "src/agent/podspec/config_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "os/file.h"

#define DATA_LINK_NEW "..data.new"
/* Name of a directory of files, built from the hash of those files. */
#define GENERATION "..%016" PRIx64

int config_files_open_directory(int dir_fd, const char *name, struct error *error)
{
    int fd = -1;
    if (mkdirat(dir_fd, name, 0755) == 0 || errno == EEXIST)
        fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        error_set_errno(error, errno, "cannot create directory %s", name);
    return fd;
}

int config_files_write(int dir_fd, const char *name, uint32_t mode, struct bytes data,
                       struct error *error)
{
    fd_auto_t fd =
        openat(dir_fd, name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    bool failed =
        fd < 0 || fd_write_all(fd, data.data, data.size_bytes) < 0 || fchmod(fd, mode) < 0;
    return failed ? error_set_errno(error, errno, "cannot write %s", name) : 0;
}

struct directory {
    int fd;
    const struct kube_pod_security_context *security;
    uint32_t users_base;
};

/* Writes a file and applies fsGroup as the kubelet does for read-only volumes. */
static int put_owned(int dir_fd, const char *name, const struct directory *directory,
                     const struct model_file *file, struct error *error)
{
    bool owned = directory->security->has_fs_group;
    uid_t user = directory->users_base + file->user;
    gid_t group = directory->users_base + (gid_t)directory->security->fs_group;
    if (config_files_write(dir_fd, name, file->mode | (owned ? 0440 : 0), file->data, error) < 0)
        return -1;
    return (!owned && user == 0) || fchownat(dir_fd, name, user, group, AT_SYMLINK_NOFOLLOW) == 0
               ? 0
               : error_set_errno(error, errno, "cannot change the owner of %s", name);
}

/* Writes a file such as "a/b/c", creating its parent directories. */
static int put_file(void *context, const struct model_file *file, struct error *error)
{
    const struct directory *directory = context;
    const char *rest = file->path;
    int dir_fd = dup(directory->fd);
    int result = dir_fd < 0 ? error_set_errno(error, errno, "%s", file->path) : 0;
    for (const char *slash; result == 0 && (slash = strchr(rest, '/')) != NULL; rest = slash + 1) {
        MEM_AUTO char *part = mem_strndup(rest, (size_t)(slash - rest));
        int next_fd =
            part[0] != '\0' ? config_files_open_directory(dir_fd, part, error) : dup(dir_fd);
        close(dir_fd);
        dir_fd = next_fd;
        result = next_fd < 0 ? -1 : 0;
    }
    if (result == 0)
        result = put_owned(dir_fd, rest, directory, file, error);
    fd_close(dir_fd);
    return result;
}

static int add_to_hash(void *context, const struct model_file *file, struct error *error)
{
    uint64_t *hash = context;
    *hash = hash64(file->path, strlen(file->path) + 1, *hash + file->mode);
    *hash = hash64(file->data.data, file->data.size_bytes, *hash);
    return 0;
}

/* ---- per-pod limits */

/* Files are written on the event loop only up to these limits, which take about 10 ms to write. */
#define SMALL_ENTRIES_MAX 128
#define SMALL_BYTES_MAX   ((size_t)2 << 20)

struct totals {
    size_t entries_count, size_bytes;
};

static int count_file(void *context, const struct model_file *file, struct error *error)
{
    struct totals *totals = context;
    for (const char *part = file->path; *part != '\0'; part += strspn(part, "/")) {
        size_t length = strcspn(part, "/");
        if (length == 2 && memcmp(part, "..", 2) == 0)
            return error_set(error, ERROR_INVALID, "path \"%.100s\" is outside the volume",
                             file->path);
        totals->entries_count++;
        part += length;
    }
    totals->size_bytes += file->data.size_bytes;
    if (totals->entries_count <= CONFIG_FILES_ENTRIES_MAX &&
        totals->size_bytes <= CONFIG_FILES_BYTES_MAX)
        return 0;
    return error_set(error, ERROR_LIMIT,
                     "the configMap, secret, downwardAPI and projected volumes of a pod are "
                     "limited to %d files and directories and %zu MiB in total; use the volume's "
                     "\"items\" field to mount fewer keys",
                     CONFIG_FILES_ENTRIES_MAX, CONFIG_FILES_BYTES_MAX >> 20);
}

int config_files_check(const struct model_pod *pod, const struct model_pod_facts *facts,
                       bool *ret_is_large, struct error *error)
{
    struct totals totals = {.entries_count = 0};
    for (size_t i = 0; i < pod->volumes_count; i++) {
        const struct model_volume *volume = &pod->volumes[i];
        if (volume->kind == MODEL_VOLUME_FILES &&
            model_config_each_file(volume, pod, facts, count_file, &totals, error) < 0)
            return error_prefix(error, "volume %s", volume->name);
    }
    *ret_is_large = totals.entries_count + pod->volumes_count > SMALL_ENTRIES_MAX ||
                    totals.size_bytes > SMALL_BYTES_MAX;
    return 0;
}

/* ---- One volume, in the layout of the kubelet's AtomicWriter. The container sees links NAME ->
 * ..data/NAME. ..data links to the directory with the files and is replaced atomically. */

/* Creates links for the entries of the new directory, and removes stale links and directories. */
static void link_names(int volume_fd, const char *generation)
{
    struct dirent *entry = NULL;
    int new_fd = openat(volume_fd, generation, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int old_fd = openat(volume_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *now = new_fd >= 0 ? fdopendir(new_fd) : NULL,
        *before = old_fd >= 0 ? fdopendir(old_fd) : NULL;
    while (now != NULL && (entry = readdir(now)) != NULL) {
        buf_auto_t target = BUF_INIT;
        buf_printf(&target, CONFIG_FILES_DATA_LINK "/%s", entry->d_name);
        if (!STRING_IS_ONE_OF(entry->d_name, ".", ".."))
            (void)!symlinkat(buf_text(&target), volume_fd, entry->d_name);
    }
    while (before != NULL && (entry = readdir(before)) != NULL) {
        struct stat status;
        bool own = string_has_prefix(entry->d_name, "..") || string_equal(entry->d_name, ".");
        if (own && !STRING_IS_ONE_OF(entry->d_name, ".", "..", CONFIG_FILES_DATA_LINK) &&
            !string_equal(entry->d_name, generation))
            (void)dirtree_remove(volume_fd, entry->d_name);
        else if (!own && fstatat(volume_fd, entry->d_name, &status, 0) < 0)
            (void)unlinkat(volume_fd, entry->d_name, 0);
    }
    if (now != NULL)
        closedir(now);
    if (before != NULL)
        closedir(before);
}

int config_files_update(int volume_fd, const struct model_volume *volume,
                        const struct model_pod *pod, const struct model_pod_facts *facts,
                        uint32_t users_base, struct error *error)
{
    uint64_t hash = users_base;
    char generation[32], current[32] = "";
    if (model_config_each_file(volume, pod, facts, add_to_hash, &hash, error) < 0)
        return -1;
    TEXT_FORMAT(generation, GENERATION, hash);
    ssize_t length = readlinkat(volume_fd, CONFIG_FILES_DATA_LINK, current, sizeof(current) - 1);
    if (length > 0 && strncmp(current, generation, sizeof(current)) == 0)
        return 0;
    (void)dirtree_remove(volume_fd, generation); /* Remove any partial directory left by a crash. */
    int fd = config_files_open_directory(volume_fd, generation, error);
    struct directory directory = {
        .fd = fd, .security = pod->fields.security_context, .users_base = users_base};
    int result =
        fd < 0 ? -1 : model_config_each_file(volume, pod, facts, put_file, &directory, error);
    fd_close(fd);
    if (result < 0)
        return -1;
    (void)unlinkat(volume_fd, DATA_LINK_NEW, 0);
    if (symlinkat(generation, volume_fd, DATA_LINK_NEW) < 0 ||
        renameat(volume_fd, DATA_LINK_NEW, volume_fd, CONFIG_FILES_DATA_LINK) < 0)
        return error_set_errno(error, errno, "volume %s", volume->name);
    link_names(volume_fd, generation);
    return 0;
}
