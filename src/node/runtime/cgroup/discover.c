/* Discovers the mounted cgroup hierarchies and selects the ones that pods use. */
#include <mntent.h>
#include <stdio.h>
#include <string.h>

#include <libcgroup.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include "base/text.h"
#include "src/node/runtime/cgroup/groups_internal.h"

/* Controllers in which pods get their own cgroups. For other controllers, pods stay in the shim's
 * cgroup. */
static const char *const controllers_used[] = {"cpu",  "cpuacct", "cpuset",  "memory",
                                               "pids", "devices", "freezer", NULL};

static bool is_listed(const struct groups *groups, const char *mount)
{
    for (unsigned i = 0; i < groups->hierarchies_count; i++)
        if (string_equal(groups->hierarchies[i].mount, mount))
            return true;
    return false;
}

static void add_unmanaged(struct groups *groups, const struct mntent *entry, bool v2)
{
    if (groups->hierarchies_count == GROUPS_HIERARCHIES_MAX || is_listed(groups, entry->mnt_dir))
        return;
    struct group_hierarchy *hierarchy = &groups->hierarchies[groups->hierarchies_count++];
    *hierarchy = (struct group_hierarchy){.v2 = v2, .used = v2, .unmanaged = true};
    TEXT_COPY(hierarchy->controller, v2 ? "unified" : "named");
    TEXT_COPY(hierarchy->mount, entry->mnt_dir);
}

/* Adds the hierarchies that libcgroup omits: v2 without controllers, and name=systemd. The shim
 * needs its own cgroup in these too, or systemd would kill it together with the agent. */
static void find_unlisted(struct groups *groups)
{
    struct mntent entry;
    char buffer[4096];
    FILE *mounts = setmntent("/proc/self/mounts", "re");
    if (mounts == NULL)
        return;
    while (getmntent_r(mounts, &entry, buffer, (int)sizeof(buffer)) != NULL) {
        bool v2 = string_equal(entry.mnt_type, "cgroup2");
        if (v2 && groups->unified[0] == 0) {
            TEXT_COPY(groups->unified, entry.mnt_dir);
            add_unmanaged(groups, &entry, true);
        } else if (string_equal(entry.mnt_type, "cgroup") && hasmntopt(&entry, "name") != NULL) {
            add_unmanaged(groups, &entry, false);
        }
    }
    endmntent(mounts);
}

static void add_hierarchy(struct groups *groups, const struct cgroup_mount_point *info)
{
    struct statfs status;
    /* Skip unneeded v2 controllers, because each enabled one adds overhead to every ancestor. */
    bool v2 = statfs(info->path, &status) == 0 && status.f_type == CGROUP2_SUPER_MAGIC;
    bool needed = STRING_IS_ONE_OF(info->name, "cpu", "memory", "pids");
    if (groups->hierarchies_count == GROUPS_HIERARCHIES_MAX || (v2 && !needed))
        return;
    struct group_hierarchy *hierarchy = &groups->hierarchies[groups->hierarchies_count++];
    *hierarchy =
        (struct group_hierarchy){.v2 = v2, .used = string_in_list(info->name, controllers_used)};
    TEXT_COPY(hierarchy->controller, info->name);
    TEXT_COPY(hierarchy->mount, info->path);
}

int groups_discover(struct groups *groups, struct error *error)
{
    int code = cgroup_init();
    if (code != 0 && code != ECGROUPNOTMOUNTED)
        return groups_library_error(error, code, "set-up");
    void *handle = NULL;
    struct cgroup_mount_point info;
    memset(&info, 0, sizeof(info));
    if (code == 0)
        code = cgroup_get_controller_begin(&handle, &info);
    while (code == 0) {
        add_hierarchy(groups, &info);
        memset(&info, 0, sizeof(info));
        code = cgroup_get_controller_next(&handle, &info);
    }
    if (handle != NULL)
        cgroup_get_controller_end(&handle);
    if (groups->hierarchies_count == 0)
        return error_set(error, ERROR_UNSUPPORTED,
                         "no cgroup controllers are mounted; mount cgroup2 on /sys/fs/cgroup");
    find_unlisted(groups);
    groups->unified_only = groups->unified[0] != 0;
    for (unsigned i = 0; i < groups->hierarchies_count; i++)
        if (!groups->hierarchies[i].v2)
            groups->unified_only = false;
    return 0;
}

#if __has_include(<libcgroup/systemd.h>) /* Since libcgroup 3.1. */
/* These two replace libcgroup's support for systemd scopes, which would pull libsystemd into a
 * static link. Their only caller is the loader of cgconfig.conf, which Shoal does not use. */
int cgroup_set_default_scope_opts(struct cgroup_systemd_scope_opts *options)
{
    return ECGROUPNOTCOMPILED;
}

int cgroup_create_scope(const char *scope, const char *slice,
                        const struct cgroup_systemd_scope_opts *options)
{
    return ECGROUPNOTCOMPILED;
}
#endif
