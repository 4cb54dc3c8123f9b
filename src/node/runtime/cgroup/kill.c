#include "src/node/runtime/cgroup/kill.h"

#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/pidfd.h>
#include <sys/types.h>

#include "base/text.h"
#include "os/file.h"

#define PROCS_MAX 65536

void groups_each_child(const char *path, void (*each)(void *user, const char *name), void *user)
{
    DIR *dir = opendir(path);
    if (dir == NULL)
        return;
    struct dirent *entry;
    while ((entry = readdir(dir)) != NULL)
        if (entry->d_type == DT_DIR && entry->d_name[0] != '.')
            each(user, entry->d_name);
    closedir(dir);
}

/* Returns true if the process is still in the cgroup. Called after opening a pidfd, to guard
 * against PID reuse. */
static bool still_member(pid_t pid, const char *name)
{
    char path[64];
    char text[8192];
    TEXT_FORMAT(path, "/proc/%d/cgroup", (int)pid);
    return file_read_string(AT_FDCWD, path, text, sizeof(text)) > 0 && strstr(text, name) != NULL;
}

static void signal_member(pid_t pid, const char *name, int signal)
{
    int pidfd = pidfd_open(pid, 0);
    if (pidfd < 0)
        return;
    if (still_member(pid, name))
        (void)pidfd_send_signal(pidfd, signal, NULL, 0);
    close(pidfd);
}

struct kill_walk {
    const char *name; /* The cgroup at the root of the walk. */
    char path[GROUPS_PATH_BYTES];
    int signal;
    int depth;
    unsigned found;
};

static void kill_below(struct kill_walk *walk);

static void kill_child(void *user, const char *name)
{
    struct kill_walk *walk = user;
    size_t length = strlen(walk->path);
    if (walk->depth >= GROUPS_DEPTH_MAX || length + strlen(name) + 2 > sizeof(walk->path))
        return;
    snprintf(walk->path + length, sizeof(walk->path) - length, "/%s", name);
    walk->depth++;
    kill_below(walk);
    walk->depth--;
    walk->path[length] = 0;
}

static void kill_below(struct kill_walk *walk)
{
    char path[GROUPS_PATH_BYTES + 16];
    TEXT_FORMAT(path, "%s/cgroup.procs", walk->path);
    FILE *procs = fopen(path, "re");
    char line[32];
    while (procs != NULL && walk->found < PROCS_MAX && fgets(line, sizeof(line), procs) != NULL) {
        walk->found++;
        signal_member((pid_t)strtol(line, NULL, 10), walk->name, walk->signal);
    }
    if (procs != NULL)
        fclose(procs);
    groups_each_child(walk->path, kill_child, walk);
}

unsigned groups_signal(const char *path, const char *name, int signal)
{
    struct kill_walk walk = {.name = name, .signal = signal};
    TEXT_COPY(walk.path, path);
    kill_below(&walk);
    return walk.found;
}

void groups_kill(const char *path, const char *name)
{
    char file[GROUPS_PATH_BYTES];
    TEXT_FORMAT(file, "%s/cgroup.kill", path);
    /* cgroup.kill is missing on cgroup v1 and before Linux 5.14. */
    if (file_write_setting(file, "1") < 0)
        (void)groups_signal(path, name, SIGKILL);
}
