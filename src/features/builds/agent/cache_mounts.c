/* Keeps the directories of RUN --mount=type=cache between builds, in DATA_DIR/build/cache. Each
 * namespace has one directory there, and the builds for the whole cluster have another. */
#include <dirent.h>

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "builder/builder.h"
#include "dirtree/dirtree.h"
#include "model/kube/kubernetes.h"
#include "os/file.h"
#include "os/space.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/loaded_images.h"
#include "src/features/builds/agent/builds_internal.h"

#define CLUSTER_NAME    "_cluster"
#define CACHE_BYTES_MAX ((uint64_t)10 << 30)
#define UNUSED_S_MAX    ((uint64_t)7 * 24 * 3600)
#define MEASURE_MS_MAX  10000

/* The name includes the namespace's UID, so that a later namespace does not inherit the cache. */
static void format_name(struct agent *agent, const char *namespace_name, char name[static NAME_MAX])
{
    json_auto_t *owner = NULL;
    const bool exists =
        namespace_name != NULL && loaded_namespace_exists(agent, namespace_name, &owner);
    KUBE_LOCAL_TREE(owner_reference, reference, owner);
    if (namespace_name == NULL)
        snprintf(name, NAME_MAX, CLUSTER_NAME);
    else if (exists)
        snprintf(name, NAME_MAX, "%s.%s", namespace_name, reference->uid);
    else
        snprintf(name, NAME_MAX, "%s", namespace_name);
}

void cache_mounts_lend(struct agent_build *build)
{
    static const char *const parents[] = {"build", "build/cache"};
    char name[NAME_MAX];
    const char *data_dir = build->agent->options->data_dir;
    for (size_t i = 0; i < ARRAY_LENGTH(parents); i++) {
        TEXT_FORMAT(build->cache_dir, "%s/%s", data_dir, parents[i]);
        (void)mkdir(build->cache_dir, 0700);
    }
    format_name(build->agent, build->namespace_name, name);
    TEXT_FORMAT(build->cache_dir, "%s/build/cache/%s", data_dir, name);
    (void)renameat(AT_FDCWD, build->cache_dir, build->scratch_fd, BUILDER_CACHE);
}

void cache_mounts_return(const struct agent_build *build)
{
    struct dirtree_size size = {.bytes = 0};
    /* The builder may have replaced either directory with a link. */
    int work_fd =
        openat(build->scratch_fd, BUILDER_WORK, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (work_fd < 0)
        return;
    dirtree_measure(work_fd, "cache", MEASURE_MS_MAX, &size);
    if (!size.is_incomplete && size.bytes <= CACHE_BYTES_MAX &&
        renameat(work_fd, "cache", AT_FDCWD, build->cache_dir) == 0)
        (void)utimensat(AT_FDCWD, build->cache_dir, NULL, AT_SYMLINK_NOFOLLOW);
    close(work_fd);
}

static bool is_wanted(struct agent *agent, int dir_fd, const char *name)
{
    char namespace_name[NAME_MAX], current[NAME_MAX];
    struct stat status;
    struct space disk;
    TEXT_FORMAT(namespace_name, "%.*s", (int)strcspn(name, "."), name);
    bool is_cluster = string_equal(name, CLUSTER_NAME);
    format_name(agent, is_cluster ? NULL : namespace_name, current);
    return string_equal(name, current) && (is_cluster || strchr(name, '.') != NULL) &&
           fstatat(dir_fd, name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           (uint64_t)status.st_mtime + UNUSED_S_MAX > agent_now().wall_ms / 1000 &&
           space_of_fd(dir_fd, &disk) == 0 && space_keeps_bytes(&disk, SPACE_PODS, 0);
}

void cache_mounts_expire(struct agent *agent)
{
    char path[PATH_MAX];
    TEXT_FORMAT(path, "%s/build/cache", agent->options->data_dir);
    const int fd =
        open(path, O_RDONLY | O_DIRECTORY | O_NOATIME | O_CLOEXEC); /* See os/platform.h. */
    DIR *directory = fd < 0 ? NULL : fdopendir(fd);
    if (directory == NULL) {
        fd_close(fd);
        return;
    }
    for (const struct dirent *entry = NULL; (entry = readdir(directory)) != NULL;)
        if (entry->d_name[0] != '.' && !is_wanted(agent, dirfd(directory), entry->d_name))
            (void)runtime_discard(agent->runtime, dirfd(directory), entry->d_name);
    closedir(directory);
}
