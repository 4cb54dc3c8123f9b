#include "src/node/runtime/cgroup/groups.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <libcgroup.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/cgroup/groups_internal.h"
#include "src/node/runtime/common/fs.h"

int groups_library_error(struct error *error, int code, const char *name)
{
    int errnum = code == ECGOTHER ? cgroup_get_last_errno() : 0;
    error_set(error, ERROR_IO, "cgroup %s", name);
    size_t used = strlen(error->message);
    snprintf(error->message + used, sizeof(error->message) - used, ": %s",
             errnum ? strerror(errnum) : cgroup_strerror(code));
    error->errnum = errnum;
    /* EBUSY: see the "no internal processes" rule in cgroups(7). */
    if (errnum == EBUSY) {
        used = strlen(error->message);
        snprintf(error->message + used, sizeof(error->message) - used,
                 " (an ancestor cgroup contains processes, which cgroup v2 forbids)");
    }
    return -1;
}

void groups_name(const struct groups *groups, const char *pod_id, const char *leaf,
                 char name[static GROUPS_NAME_BYTES_MAX])
{
    int chars = snprintf(name, GROUPS_NAME_BYTES_MAX, "%s/%s%s%s", groups->pods, pod_id,
                         leaf ? "/" : "", leaf ? leaf : "");
    ASSERT(chars > 0 && chars < GROUPS_NAME_BYTES_MAX);
}

void groups_shim_name(const struct groups *groups, char name[static GROUPS_NAME_BYTES_MAX])
{
    int chars = snprintf(name, GROUPS_NAME_BYTES_MAX, "%s/shim", groups->parent);
    ASSERT(chars > 0 && chars < GROUPS_NAME_BYTES_MAX);
}

static bool in_scope(const struct group_hierarchy *hierarchy, enum groups_scope scope)
{
    if (scope == GROUPS_ALL)
        return true;
    return hierarchy->used && scope != (hierarchy->v2 ? GROUPS_USED_V1 : GROUPS_V2);
}

static int create_unmanaged(const struct groups *groups, const char *name, enum groups_scope scope,
                            struct error *error)
{
    for (unsigned i = 0; i < groups->hierarchies_count; i++) {
        const struct group_hierarchy *hierarchy = &groups->hierarchies[i];
        char path[GROUPS_NAME_BYTES_MAX + sizeof(hierarchy->mount) + 2];
        if (!hierarchy->unmanaged || !in_scope(hierarchy, scope))
            continue;
        TEXT_FORMAT(path, "%s/%s", hierarchy->mount, name);
        if (fs_create_dirs(path, 0755) < 0)
            return error_set_errno(error, errno, "cannot set up cgroup %s", path);
    }
    return 0;
}

static bool has_several_lines(const struct limit_value *value)
{
    return strchr(value->text, '\n') != NULL;
}

/* Writes the values with several lines, such as devices.allow. libcgroup 3.1 silently skips them.
 */
static int write_lines(const struct group_hierarchy *hierarchy, const char *name,
                       const struct limit_value *values, size_t values_count, struct error *error)
{
    for (size_t i = 0; i < values_count; i++) {
        if (!has_several_lines(&values[i]) ||
            !string_equal(values[i].controller, hierarchy->controller))
            continue;
        struct limit_value value = values[i];
        char path[PATH_MAX];
        TEXT_FORMAT(path, "%s/%s/%s", hierarchy->mount, name, value.file);
        TOKENS_FOREACH (line, value.text, "\n")
            if (file_write_setting(path, line) < 0)
                return error_set_errno(error, errno, "cannot write \"%s\" to %s", line, path);
    }
    return 0;
}

int groups_create(const struct groups *groups, const char *name, enum groups_scope scope,
                  const struct limit_value *values, size_t values_count, struct error *error)
{
    struct cgroup *group = cgroup_new_cgroup(name);
    int code = group == NULL ? ECGFAIL : 0;
    bool is_managed = false;
    for (unsigned i = 0; code == 0 && i < groups->hierarchies_count; i++) {
        const struct group_hierarchy *hierarchy = &groups->hierarchies[i];
        if (hierarchy->unmanaged || !in_scope(hierarchy, scope))
            continue;
        is_managed = true;
        struct cgroup_controller *controller = cgroup_add_controller(group, hierarchy->controller);
        if (controller == NULL)
            code = ECGFAIL;
        for (size_t j = 0; code == 0 && j < values_count; j++)
            if (!has_several_lines(&values[j]) &&
                string_equal(values[j].controller, hierarchy->controller))
                code = cgroup_add_value_string(controller, values[j].file, values[j].text);
    }
    if (code == 0 && is_managed)
        code = cgroup_create_cgroup(group, 1);
    cgroup_free(&group);
    if (code != 0)
        return groups_library_error(error, code, name);
    for (unsigned i = 0; i < groups->hierarchies_count; i++)
        if (in_scope(&groups->hierarchies[i], scope) &&
            write_lines(&groups->hierarchies[i], name, values, values_count, error) < 0)
            return -1;
    return create_unmanaged(groups, name, scope, error);
}

/* Initializes a v1 cpuset, which starts empty and cannot run processes. Copies each level's
 * settings from its parent, then enables clone_children for the descendants
 * (cgroup-v1/cpusets.rst). */
int groups_fill_cpuset(const char *mount, const char *name, struct error *error)
{
    static const char *const names[] = {"cpuset.cpus", "cpuset.mems"};
    char directory[GROUPS_NAME_BYTES_MAX + 512];
    char above[GROUPS_NAME_BYTES_MAX + 512];
    char path[GROUPS_NAME_BYTES_MAX + 600];
    char text[4096];
    TEXT_COPY(above, mount);
    for (const char *at = name; *at != 0; at += strspn(at, "/")) {
        at += strcspn(at, "/");
        TEXT_FORMAT(directory, "%s/%.*s", mount, (int)(at - name), name);
        for (size_t i = 0; i < 2; i++) {
            TEXT_FORMAT(path, "%s/%s", directory, names[i]);
            if (file_read_string(AT_FDCWD, path, text, sizeof(text)) > 0 && text[0] != '\n')
                continue;
            char from[GROUPS_NAME_BYTES_MAX + 600];
            TEXT_FORMAT(from, "%s/%s", above, names[i]);
            if (file_read_string(AT_FDCWD, from, text, sizeof(text)) <= 0 ||
                file_write_setting(path, text) < 0)
                return error_set_errno(error, errno, "%s", path);
        }
        TEXT_COPY(above, directory);
    }
    TEXT_FORMAT(path, "%s/cgroup.clone_children", directory);
    if (file_write_setting(path, "1") < 0)
        return error_set_errno(error, errno, "%s", path);
    return 0;
}

/* Enables `controller` for the children of `directory`, unless it is already enabled. */
static int enable_below(const char *directory, const char *controller, struct error *error)
{
    char path[GROUPS_NAME_BYTES_MAX + 600];
    char text[4096];
    char word[72];
    TEXT_FORMAT(path, "%s/cgroup.subtree_control", directory);
    if (file_read_string(AT_FDCWD, path, text + 1, sizeof(text) - 2) < 0)
        return error_set_errno(error, errno, "%s", path);
    text[0] = ' ';
    text[strcspn(text, "\n")] = 0;
    strcat(text, " ");
    TEXT_FORMAT(word, " %s ", controller);
    if (strstr(text, word) != NULL)
        return 0;
    TEXT_FORMAT(word, "+%s", controller);
    if (file_write_setting(path, word) == 0)
        return 0;
    error_set_errno(error, errno, "cannot enable the %s controller in %s", controller, directory);
    if (error->errnum == EBUSY)
        error_prefix(error, "the cgroup contains processes, so cgroup v2 does not allow "
                            "controllers for its children");
    return -1;
}

int groups_enable_down_to(const char *mount, const char *name, const char *controller,
                          struct error *error)
{
    char directory[GROUPS_NAME_BYTES_MAX + 600];
    TEXT_COPY(directory, mount);
    for (const char *at = name; enable_below(directory, controller, error) == 0;) {
        if (*at == 0)
            return 0;
        at += strcspn(at, "/");
        TEXT_FORMAT(directory, "%s/%.*s", mount, (int)(at - name), name);
        at += strspn(at, "/");
        if (fs_create_dirs(directory, 0755) < 0)
            return error_set_errno(error, errno, "cgroup %s", directory);
    }
    return -1;
}

/* libcgroup 2.0.2 starts one level below the root, which fails unless the root has already enabled
 * the controllers. */
static int enable_controllers(const struct groups *groups, struct error *error)
{
    for (unsigned i = 0; i < groups->hierarchies_count; i++) {
        const struct group_hierarchy *hierarchy = &groups->hierarchies[i];
        if (hierarchy->v2 && !hierarchy->unmanaged &&
            groups_enable_down_to(hierarchy->mount, groups->pods, hierarchy->controller, error) < 0)
            return -1;
    }
    return 0;
}

static bool parent_is_sane(const char *parent)
{
    if (parent[0] == 0 || parent[0] == '/' || strlen(parent) > 200)
        return false;
    for (const char *at = parent; *at != 0;) {
        size_t length = strcspn(at, "/");
        if (length == 0 || at[0] == '.')
            return false;
        at += length;
        if (at[0] == '/' && at[1] == 0)
            return false;
        at += at[0] == '/';
    }
    return true;
}

int groups_init(struct groups *groups, const char *parent, const struct groups_limits *limits,
                struct error *error)
{
    *groups = (struct groups){.limits = *limits};
    if (!parent_is_sane(parent))
        return error_set(error, ERROR_INVALID, "cgroup parent \"%s\" must be a relative path",
                         parent);
    TEXT_COPY(groups->parent, parent);
    TEXT_FORMAT(groups->pods, "%s/pods", parent);
    return 0;
}

bool groups_exist(const struct groups *groups)
{
    static const char root[] = "/sys/fs/cgroup";
    char path[GROUPS_NAME_BYTES_MAX + NAME_MAX + 32];
    TEXT_FORMAT(path, "%s/%s", root, groups->parent);
    bool left = access(path, F_OK) == 0;
    DIR *dir = opendir(root);
    struct dirent *entry;
    while (!left && dir != NULL && (entry = readdir(dir)) != NULL) {
        TEXT_FORMAT(path, "%s/%s/%s", root, entry->d_name, groups->parent);
        left = entry->d_type == DT_DIR && access(path, F_OK) == 0;
    }
    if (dir != NULL)
        closedir(dir);
    return left;
}

static int limit_pods(const struct groups *groups, const char *controller, const char *v1_file,
                      const char *v2_file, uint64_t value, struct error *error)
{
    for (unsigned i = 0; value > 0 && i < groups->hierarchies_count; i++) {
        const struct group_hierarchy *hierarchy = &groups->hierarchies[i];
        char path[GROUPS_NAME_BYTES_MAX + 600];
        char text[32];
        if (!string_equal(hierarchy->controller, controller))
            continue;
        TEXT_FORMAT(path, "%s/%s/%s", hierarchy->mount, groups->pods,
                    hierarchy->v2 ? v2_file : v1_file);
        TEXT_FORMAT(text, "%llu", (unsigned long long)value);
        /* Ignore EBUSY, which v1 returns if usage already exceeds the limit, so that pods can still
         * run. */
        if (file_write_setting(path, text) < 0 && errno != EBUSY)
            return error_set_errno(error, errno, "cannot set the limit for all pods in %s", path);
    }
    return 0;
}

static int create_pods(const struct groups *groups, struct error *error)
{
    return groups_create(groups, groups->pods, GROUPS_USED, NULL, 0, error) < 0 ||
                   limit_pods(groups, "memory", "memory.limit_in_bytes", "memory.max",
                              groups->limits.memory_bytes, error) < 0 ||
                   limit_pods(groups, "pids", "pids.max", "pids.max", groups->limits.pids_count,
                              error) < 0
               ? -1
               : 0;
}

int groups_open(struct groups *groups, struct error *error)
{
    char name[GROUPS_NAME_BYTES_MAX];
    if (groups->is_open)
        return 0;
    groups->hierarchies_count = 0;
    groups->unified[0] = '\0';
    if (groups_discover(groups, error) < 0 || enable_controllers(groups, error) < 0 ||
        groups_create(groups, groups->parent, GROUPS_ALL, NULL, 0, error) < 0)
        return -1;
    for (unsigned i = 0; i < groups->hierarchies_count; i++)
        if (!groups->hierarchies[i].v2 &&
            string_equal(groups->hierarchies[i].controller, "cpuset") &&
            groups_fill_cpuset(groups->hierarchies[i].mount, groups->parent, error) < 0)
            return -1;
    groups_shim_name(groups, name);
    groups->is_open = create_pods(groups, error) == 0 &&
                      groups_create(groups, name, GROUPS_ALL, NULL, 0, error) == 0;
    if (!groups->is_open)
        return -1;
    groups_try_device_filter(groups);
    return 0;
}

void groups_leaf_name(char *text, size_t size_bytes, const char *container, uint32_t attempt)
{
    snprintf(text, size_bytes, "%s.%u", container, attempt);
}

int groups_create_pod(const struct groups *groups, const char *pod_id,
                      const struct runtime_resources *resources, struct error *error)
{
    char name[GROUPS_NAME_BYTES_MAX];
    if (!groups->is_open)
        return error_set(error, ERROR_UNAVAILABLE,
                         "the node's cgroups are not ready yet; retrying");
    groups_name(groups, pod_id, NULL, name);
    if (groups_create(groups, name, GROUPS_USED_V1, NULL, 0, error) < 0)
        return -1;
    groups_name(groups, pod_id, "_pause", name);
    return groups_create(groups, name, GROUPS_V2, NULL, 0, error) < 0
               ? -1
               : groups_resize(groups, pod_id, NULL, resources, error);
}

bool groups_directory(const struct groups *groups, const char *controller, const char *pod_id,
                      const char *leaf, char *path, size_t size_bytes, bool *ret_v2)
{
    char name[GROUPS_NAME_BYTES_MAX];
    groups_name(groups, pod_id, leaf, name);
    for (unsigned i = 0; i < groups->hierarchies_count; i++)
        if (string_equal(groups->hierarchies[i].controller, controller)) {
            snprintf(path, size_bytes, "%s/%s", groups->hierarchies[i].mount, name);
            *ret_v2 = groups->hierarchies[i].v2;
            return true;
        }
    return false;
}

bool groups_freezer_directory(const struct groups *groups, const char *pod_id, char *path,
                              size_t size_bytes)
{
    bool v2;
    /* Prefer v2, whose frozen processes can be killed. */
    if (groups->unified[0] == 0)
        return groups_directory(groups, "freezer", pod_id, NULL, path, size_bytes, &v2);
    return snprintf(path, size_bytes, "%s/%s/%s", groups->unified, groups->pods, pod_id) > 0;
}

static void collect_paths(const struct groups *groups, struct arena *arena, const char *name,
                          enum groups_scope scope, struct launch_cgroups *ret_cgroups)
{
    const char **paths = ARENA_NEW_ARRAY(arena, const char *, GROUPS_HIERARCHIES_MAX);
    size_t count = 0;
    char path[GROUPS_NAME_BYTES_MAX + 600];
    *ret_cgroups = (struct launch_cgroups){.unified = NULL};
    if (groups->unified[0] != 0) {
        TEXT_FORMAT(path, "%s/%s", groups->unified, name);
        ret_cgroups->unified = arena_text(arena, path);
    }
    for (unsigned i = 0; i < groups->hierarchies_count; i++) {
        const struct group_hierarchy *hierarchy = &groups->hierarchies[i];
        TEXT_FORMAT(path, "%s/%s", hierarchy->mount, name);
        /* Only some containers have a hugetlb cgroup (huge_pages.c). */
        const bool is_optional = string_equal(hierarchy->controller, "hugetlb");
        bool seen = hierarchy->v2 ||
                    !(in_scope(hierarchy, scope) || (is_optional && access(path, F_OK) == 0));
        /* Co-mounted controllers share one directory. */
        for (unsigned j = 0; !seen && j < i; j++)
            seen = string_equal(groups->hierarchies[j].mount, hierarchy->mount) &&
                   in_scope(&groups->hierarchies[j], scope);
        if (!seen)
            paths[count++] = arena_text(arena, path);
    }
    ret_cgroups->v1 = paths;
    ret_cgroups->v1_count = count;
}

void groups_paths(const struct groups *groups, struct arena *arena, const char *pod_id,
                  const char *leaf, struct launch_cgroups *ret_cgroups)
{
    char name[GROUPS_NAME_BYTES_MAX];
    groups_name(groups, pod_id, leaf, name);
    collect_paths(groups, arena, name, GROUPS_USED, ret_cgroups);
    if (leaf == NULL && ret_cgroups->unified != NULL) {
        char path[GROUPS_NAME_BYTES_MAX + 600];
        TEXT_FORMAT(path, "%s/_pause", ret_cgroups->unified);
        ret_cgroups->unified = arena_text(arena, path);
    }
}

/* Returns the hierarchy in which to create an exec's cgroup. On v1, picks one in which child
 * cgroups add no overhead. */
static const char *exec_hierarchy(const struct groups *groups)
{
    static const char *const names[] = {"freezer", "pids", "devices"};
    if (groups->unified[0] != 0)
        return groups->unified;
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        for (unsigned j = 0; j < groups->hierarchies_count; j++)
            if (string_equal(groups->hierarchies[j].controller, names[i]))
                return groups->hierarchies[j].mount;
    return NULL;
}

int groups_create_exec(const struct groups *groups, struct arena *arena, const char *pod_id,
                       const char *leaf, const char *what, struct launch_cgroups *ret_cgroups,
                       const char **ret_own, struct error *error)
{
    char path[GROUPS_NAME_BYTES_MAX + 600];
    char name[GROUPS_NAME_BYTES_MAX];
    const char *mount = exec_hierarchy(groups);
    groups_paths(groups, arena, pod_id, leaf, ret_cgroups);
    *ret_own = NULL;
    if (mount == NULL)
        return 0;
    groups_name(groups, pod_id, leaf, name);
    TEXT_FORMAT(path, "%s/%s/exec.%s", mount, name, what);
    if (mkdir(path, 0755) < 0 && errno != EEXIST)
        return error_set_errno(error, errno, "cgroup %s", path);
    *ret_own = arena_text(arena, path);
    if (ret_cgroups->unified != NULL) {
        ret_cgroups->unified = *ret_own;
        return 0;
    }
    const char **v1 = ARENA_NEW_ARRAY(arena, const char *, ret_cgroups->v1_count);
    size_t mount_chars = strlen(mount);
    for (size_t i = 0; i < ret_cgroups->v1_count; i++)
        v1[i] = strncmp(ret_cgroups->v1[i], mount, mount_chars) == 0 &&
                        ret_cgroups->v1[i][mount_chars] == '/'
                    ? *ret_own
                    : ret_cgroups->v1[i];
    ret_cgroups->v1 = v1;
    return 0;
}

void groups_shim_paths(const struct groups *groups, struct arena *arena,
                       struct launch_cgroups *ret_cgroups)
{
    char name[GROUPS_NAME_BYTES_MAX];
    groups_shim_name(groups, name);
    collect_paths(groups, arena, name, GROUPS_ALL, ret_cgroups);
}

size_t groups_mounts(const struct groups *groups, struct arena *arena,
                     const struct launch_cgroup_mount **ret_mounts)
{
    struct launch_cgroup_mount *mounts =
        ARENA_NEW_ARRAY(arena, struct launch_cgroup_mount, GROUPS_HIERARCHIES_MAX);
    size_t count = 0;
    for (unsigned i = 0; i < groups->hierarchies_count; i++) {
        const struct group_hierarchy *hierarchy = &groups->hierarchies[i];
        /* Mount only the controllers that programs read to size their heaps and thread pools. */
        bool wanted = STRING_IS_ONE_OF(hierarchy->controller, "memory", "cpu", "cpuset", "cpuacct");
        if (hierarchy->v2 || !wanted)
            continue;
        const char *slash = strrchr(hierarchy->mount, '/');
        const char *base = slash ? slash + 1 : hierarchy->mount;
        bool seen = false;
        for (size_t j = 0; j < count; j++)
            seen = seen || string_equal(mounts[j].name, base);
        if (seen)
            continue;
        /* The mount's last component names its controllers on every distribution ("cpu,cpuacct").
         */
        mounts[count].name = arena_text(arena, base);
        mounts[count].options = mounts[count].name;
        count++;
    }
    *ret_mounts = mounts;
    return count;
}
