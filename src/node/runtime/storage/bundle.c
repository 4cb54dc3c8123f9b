#include "src/node/runtime/storage/bundle.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>

#include <sys/file.h>

#include "base/json/dump.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/common/fs.h"

static void bundle_path(const struct managed_pod *pod, const char *container, const char *file,
                        char path[static RUNTIME_PATH_BYTES_MAX])
{
    char rest[RUNTIME_NAME_CHARS_MAX + 32];
    TEXT_FORMAT(rest, "bundles/%s%s", container, file);
    managed_pod_path(pod, path, rest);
}

int bundle_create(const struct managed_pod *pod, struct arena *arena,
                  struct launch_container *launch, struct error *error)
{
    const struct runtime_container *container = &launch->container;
    char path[RUNTIME_PATH_BYTES_MAX];
    if (container->hooks_count == 0)
        return 0;
    bundle_path(pod, container->name, "", path);
    launch->bundle_dir = arena_text(arena, path);
    /* The process is left out, because its arguments and variables may contain Secrets. */
    json_auto_t *config = json_pack("{s:s, s:{s:s, s:b}, s:s}", "ociVersion", LAUNCH_OCI_VERSION,
                                    "root", "path", launch->root_dir, "readonly",
                                    container->read_only_rootfs, "hostname", launch->hostname);
    MEM_AUTO char *text = json_dump_text(config, JSON_COMPACT);
    bundle_path(pod, container->name, "/config.json", path);
    if (text == NULL || fs_create_dirs(launch->bundle_dir, 0700) < 0 ||
        fs_write_text(path, text, 0600) < 0)
        return error_set_errno(error, text == NULL ? EILSEQ : errno, "%s", path);
    return 0;
}

bool bundles_are_locked(const struct managed_pod *pod)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        if (pod->spec.containers[i].hooks_count == 0)
            continue;
        bundle_path(pod, pod->spec.containers[i].name, "", path);
        fd_auto_t fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK)
            return true;
    }
    return false;
}
