/* Enters and destroys the cgroup trees of local nodes. */
#include "runtime/nested.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/cgroup/groups_internal.h"
#include "src/node/runtime/cgroup/kill.h"
#include "src/node/runtime/common/fs.h"

/* A v2 cgroup with processes cannot pass controllers to its children, so they move to this leaf. */
#define NESTED_LEAF    "init"
#define NESTED_POLL_MS 20
/* The last process of a node unmounts its file systems, which flushes them. */
#define NESTED_EXIT_MS_MAX 60000

/* Creates the cgroup if necessary. A `pid` of "0" is the calling process. */
static int move_to_cgroup(const struct group_hierarchy *hierarchy, const char *name,
                          const char *pid, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/%s", hierarchy->mount, name);
    if (fs_create_dirs(buf_text(&path), 0755) < 0)
        return error_set_errno(error, errno, "cannot create the cgroup %s", buf_text(&path));
    if (string_equal(hierarchy->controller, "cpuset") &&
        groups_fill_cpuset(hierarchy->mount, name, error) < 0)
        return -1;
    buf_append_text(&path, "/cgroup.procs");
    if (file_write_setting(buf_text(&path), pid) < 0)
        return error_set_errno(error, errno, "cannot write to %s", buf_text(&path));
    return 0;
}

/* Empties the root of a cgroup namespace, as in a container or a node. The host's real root, which
 * has no cgroup.type, may keep its processes. */
static void vacate_namespace_root(const struct group_hierarchy *hierarchy)
{
    char pids[4096];
    fd_auto_t root_fd = open(hierarchy->mount, O_PATH | O_CLOEXEC);
    if (faccessat(root_fd, "cgroup.type", F_OK, 0) < 0 ||
        file_read_string(root_fd, "cgroup.procs", pids, sizeof(pids)) < 0)
        return;
    TOKENS_FOREACH (pid, pids, "\n")
        (void)move_to_cgroup(hierarchy, NESTED_LEAF, pid, &ERROR_INIT); /* It may have exited. */
}

static int mount_as_root(const struct groups *groups, unsigned index, struct error *error)
{
    char path[GROUPS_PATH_BYTES];
    const char *point = groups->hierarchies[index].mount;
    for (unsigned i = 0; i < index; i++)
        if (string_equal(groups->hierarchies[i].mount, point))
            return 0;
    TEXT_FORMAT(path, "%s/%s", point, groups->parent);
    fd_auto_t tree_fd = open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (tree_fd < 0 || umount2(point, MNT_DETACH) < 0 ||
        move_mount(tree_fd, "", AT_FDCWD, point, MOVE_MOUNT_F_EMPTY_PATH) < 0)
        return error_set_errno(error, errno, "cannot mount the cgroup %s", path);
    vacate_namespace_root(&groups->hierarchies[index]);
    return 0;
}

int runtime_nested_enter(const char *parent, const char *name, struct error *error)
{
    struct groups groups;
    buf_auto_t cgroup = BUF_INIT;
    buf_printf(&cgroup, "%s/%s", parent, name);
    if (groups_init(&groups, buf_text(&cgroup), &(struct groups_limits){0}, error) < 0 ||
        groups_discover(&groups, error) < 0)
        return -1;
    for (unsigned i = 0; i < groups.hierarchies_count; i++) {
        const struct group_hierarchy *hierarchy = &groups.hierarchies[i];
        if (hierarchy->v2 && !hierarchy->unmanaged) {
            vacate_namespace_root(hierarchy);
            if (groups_enable_down_to(hierarchy->mount, parent, hierarchy->controller, error) < 0)
                return -1;
        }
        if (move_to_cgroup(hierarchy, groups.parent, "0", error) < 0)
            return -1;
    }
    if (unshare(CLONE_NEWCGROUP | CLONE_NEWNS) < 0 ||
        mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0)
        return error_set_errno(error, errno, "cannot create namespaces");
    for (unsigned i = 0; i < groups.hierarchies_count; i++)
        if (mount_as_root(&groups, i, error) < 0)
            return -1;
    return 0;
}

int runtime_nested_destroy(const char *cgroup, struct error *error)
{
    struct groups groups;
    if (groups_init(&groups, cgroup, &(struct groups_limits){0}, error) < 0)
        return -1;
    if (groups_discover(&groups, error) < 0)
        return groups_exist(&groups) ? -1 : 0;
    /* libcgroup would expect every level of the tree to have every controller. */
    for (unsigned i = 0; i < groups.hierarchies_count; i++)
        groups.hierarchies[i].unmanaged = true;
    for (uint32_t ms = 0; ms < NESTED_EXIT_MS_MAX; ms += NESTED_POLL_MS) {
        if (groups_destroy_parent(&groups))
            return 0;
        usleep(NESTED_POLL_MS * 1000);
    }
    return error_set(error, ERROR_UNAVAILABLE,
                     "processes in the cgroup %s did not exit after SIGKILL; reboot and try again",
                     cgroup);
}
