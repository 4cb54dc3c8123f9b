#include "runtime/join.h"

#include <errno.h>
#include <stdio.h>

#include "base/text.h"
#include "src/node/runtime/cgroup/groups_internal.h"
#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/child/user_namespace.h"
#include "src/node/runtime/common/netns.h"
#include "src/node/runtime/pause_image.h"
#include "src/node/runtime/runtime_internal.h"

static const char *path_of(const struct managed_pod *pod, const char *rest, struct arena *arena)
{
    char path[RUNTIME_PATH_BYTES_MAX];
    managed_pod_path(pod, path, rest);
    return arena_text(arena, path);
}

int runtime_join_container(struct runtime *runtime, const char *pod_id, struct arena *arena,
                           struct runtime_join *ret_join, struct error *error)
{
    char leaf[RUNTIME_NAME_CHARS_MAX + 16], scratch[RUNTIME_NAME_CHARS_MAX + 16];
    char cgroup[GROUPS_NAME_BYTES_MAX];
    struct launch_cgroups cgroups;
    const struct managed_pod *pod = runtime_find(runtime, pod_id);
    if (pod == NULL)
        return error_set(error, ERROR_NOT_FOUND, "the pod is not on this node");
    const struct managed_container *container = pod->containers[0];
    const char *name = container_spec(container)->name;
    if (container->stage != CONTAINER_RUN || managed_pod_is_terminating(pod))
        return error_set(error, ERROR_CONFLICT, "pod %s is not running", pod->spec.name);
    int netns_fd = netns_open(pod->pause_pid, pod_id, error);
    if (netns_fd < 0)
        return -1;
    groups_leaf_name(leaf, sizeof(leaf), name, container_record(container)->attempt);
    groups_name(&runtime->groups, pod_id, leaf, cgroup);
    groups_paths(&runtime->groups, arena, pod_id, leaf, &cgroups);
    TEXT_FORMAT(scratch, "c/%s/scratch", name);
    *ret_join = (struct runtime_join){
        .netns_fd = netns_fd,
        .cgroup = arena_text(arena, cgroup),
        .unified_dir = cgroups.unified,
        .v1_dirs = cgroups.v1,
        .v1_dirs_count = cgroups.v1_count,
        .scratch_dir = path_of(pod, scratch, arena),
        .etc_dir = path_of(pod, "etc", arena),
    };
    return 0;
}

int runtime_pivot_root(int root_fd, struct error *error)
{
    struct step_failure failure;
    return setup_pivot(root_fd, &failure) < 0
               ? error_set_errno(error, failure.errnum, "cannot change the root directory")
               : 0;
}

int runtime_create_users(uint32_t base, uint32_t count, struct error *error)
{
    int fd = users_create(base, count, 0);
    return fd < 0 ? error_set_errno(error, errno, "cannot create a user namespace") : fd;
}

struct bytes runtime_pause_program(void)
{
    return (struct bytes){pause_image, sizeof(pause_image)};
}
