/* Destroys cgroups by killing their processes and removing them from the leaves up. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <libcgroup.h>
#include <signal.h>
#include <sys/stat.h>

#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/cgroup/freezer.h"
#include "src/node/runtime/cgroup/groups_internal.h"
#include "src/node/runtime/cgroup/kill.h"

const char *groups_any_mount(const struct groups *groups)
{
    if (groups->unified[0] != 0)
        return groups->unified;
    for (unsigned i = 0; i < groups->hierarchies_count; i++)
        if (groups->hierarchies[i].used)
            return groups->hierarchies[i].mount;
    return groups->hierarchies[0].mount;
}

static void kill_group(const struct groups *groups, const char *name)
{
    char path[GROUPS_PATH_BYTES];
    TEXT_FORMAT(path, "%s/%s", groups_any_mount(groups), name);
    groups_kill(path, name);
}

int groups_kill_pod(const struct groups *groups, const char *pod_id)
{
    char name[GROUPS_NAME_BYTES_MAX], path[GROUPS_PATH_BYTES];
    if (!groups->is_open || groups->hierarchies_count == 0)
        return -1;
    groups_name(groups, pod_id, NULL, name);
    TEXT_FORMAT(path, "%s/%s", groups_any_mount(groups), name);
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) /* Without file descriptors, the cgroup would seem empty. */
        return errno == ENOENT ? 0 : -1;
    fd_close(fd);
    groups_kill(path, name);
    return (int)groups_signal(path, name, SIGKILL);
}

struct remove_walk {
    const struct group_hierarchy *hierarchy;
    char name[GROUPS_NAME_BYTES_MAX];
    int depth;
    bool busy;
};

static void remove_below(struct remove_walk *walk);

static void remove_child(void *user, const char *name)
{
    struct remove_walk *walk = user;
    size_t length = strlen(walk->name);
    if (walk->depth >= GROUPS_DEPTH_MAX || length + strlen(name) + 2 > sizeof(walk->name))
        return;
    snprintf(walk->name + length, sizeof(walk->name) - length, "/%s", name);
    walk->depth++;
    remove_below(walk);
    walk->depth--;
    walk->name[length] = 0;
}

/* Removes a cgroup and checks that it is gone, because libcgroup 2.0.2 reports success even when
 * EMPTY_ONLY skips a populated cgroup. */
static bool remove_by_library(const struct group_hierarchy *hierarchy, const char *name)
{
    char path[GROUPS_PATH_BYTES];
    struct cgroup *group = cgroup_new_cgroup(name);
    if (group != NULL && cgroup_add_controller(group, hierarchy->controller) != NULL)
        (void)cgroup_delete_cgroup_ext(group, CGFLAG_DELETE_EMPTY_ONLY);
    cgroup_free(&group);
    TEXT_FORMAT(path, "%s/%s", hierarchy->mount, name);
    return access(path, F_OK) < 0;
}

static bool remove_one(const struct group_hierarchy *hierarchy, const char *name)
{
    char path[GROUPS_PATH_BYTES];
    if (!hierarchy->unmanaged)
        return remove_by_library(hierarchy, name);
    TEXT_FORMAT(path, "%s/%s", hierarchy->mount, name);
    return rmdir(path) == 0 || errno == ENOENT;
}

static void remove_below(struct remove_walk *walk)
{
    char path[GROUPS_PATH_BYTES];
    TEXT_FORMAT(path, "%s/%s", walk->hierarchy->mount, walk->name);
    struct stat status;
    if (stat(path, &status) < 0)
        return;
    if (status.st_nlink != 2) /* Each subdirectory adds a link. */
        groups_each_child(path, remove_child, walk);
    if (!remove_one(walk->hierarchy, walk->name))
        walk->busy = true;
}

/* Returns true if the cgroup no longer exists in any hierarchy. */
static bool remove_group(const struct groups *groups, const char *name)
{
    bool busy = false;
    for (unsigned i = 0; i < groups->hierarchies_count; i++) {
        struct remove_walk walk = {.hierarchy = &groups->hierarchies[i]};
        TEXT_COPY(walk.name, name);
        remove_below(&walk);
        busy = busy || walk.busy;
    }
    return !busy;
}

int groups_destroy(const struct groups *groups, const char *pod_id, const char *leaf)
{
    char name[GROUPS_NAME_BYTES_MAX], path[GROUPS_PATH_BYTES];
    groups_name(groups, pod_id, leaf, name);
    if (remove_group(groups, name))
        return 0;
    kill_group(groups, name);
    /* With cgroup v1, frozen processes die only once they are thawed. */
    if (leaf == NULL && groups_freezer_directory(groups, pod_id, path, sizeof(path)))
        (void)freezer_set(path, false);
    return remove_group(groups, name) ? 0 : 1;
}

int groups_remove_all(struct groups *groups)
{
    char name[GROUPS_NAME_BYTES_MAX];
    groups_shim_name(groups, name);
    if (!remove_group(groups, name))
        return 1;
    /* Remove empty ancestors. One that other agents also use is not empty, so it stays. */
    TEXT_COPY(name, groups->pods);
    for (;;) {
        for (unsigned i = 0; i < groups->hierarchies_count; i++)
            (void)remove_one(&groups->hierarchies[i], name);
        char *slash = strrchr(name, '/');
        if (slash == NULL)
            return 0;
        *slash = 0;
    }
}

bool groups_destroy_parent(struct groups *groups)
{
    kill_group(groups, groups->parent);
    return remove_group(groups, groups->parent) && groups_remove_all(groups) == 0;
}

/* Returns the number on the line that starts with `word`, or 0 if there is none. */
static uint64_t counter_of(const char *text, const char *word)
{
    size_t length = strlen(word);
    for (const char *line = text; line != NULL; line = strchr(line, '\n')) {
        line += line[0] == '\n';
        if (strncmp(line, word, length) == 0 && line[length] == ' ')
            return strtoull(line + length, NULL, 10);
    }
    return 0;
}

uint64_t groups_oom_kills(const struct groups *groups, const char *pod_id, const char *leaf)
{
    char path[GROUPS_PATH_BYTES];
    char text[4096];
    bool v2;
    if (!groups_directory(groups, "memory", pod_id, leaf, path, sizeof(path), &v2))
        return 0;
    size_t used = strlen(path);
    snprintf(path + used, sizeof(path) - used, v2 ? "/memory.events" : "/memory.oom_control");
    return file_read_string(AT_FDCWD, path, text, sizeof(text)) > 0 ? counter_of(text, "oom_kill")
                                                                    : 0;
}

struct pod_walk {
    void (*each)(void *user, const char *pod_id);
    void *user;
};

static void pass_pod(void *user, const char *name)
{
    struct pod_walk *walk = user;
    if (strlen(name) == RUNTIME_POD_ID_CHARS &&
        strspn(name, "0123456789abcdef") == RUNTIME_POD_ID_CHARS)
        walk->each(walk->user, name);
}

/* Scans every hierarchy, because a crash may have left a cgroup in only some of them. */
void groups_each_pod(const struct groups *groups, void (*each)(void *user, const char *pod_id),
                     void *user)
{
    struct pod_walk walk = {each, user};
    char path[GROUPS_PATH_BYTES];
    for (unsigned i = 0; i < groups->hierarchies_count; i++) {
        TEXT_FORMAT(path, "%s/%s", groups->hierarchies[i].mount, groups->pods);
        groups_each_child(path, pass_pod, &walk);
    }
}
