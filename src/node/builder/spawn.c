/* The agent's side of starting a builder (build/builder.h). */
#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "builder/builder.h"
#include "model/pod/build_pod.h"
#include "runtime/join.h"

/* Returns the agent's proxy variables. A namespace gets none that contains a password. */
static json_t *proxies_for(bool is_tenant)
{
    static const char *const names[] = {MODEL_BUILD_PROXY_VARIABLES};
    json_t *proxies = json_object();
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        const char *value = getenv(names[i]);
        if (value != NULL && (!is_tenant || strchr(value, '@') == NULL))
            json_object_set_new(proxies, names[i], json_string(value));
    }
    return proxies;
}

json_t *builder_setup(const struct runtime_join *join, const char *namespace_name)
{
    json_t *v1 = json_array();
    for (size_t i = 0; i < join->v1_dirs_count; i++)
        json_array_append_new(v1, json_string(join->v1_dirs[i]));
    return json_pack("{s:s*, s:s, s:s, s:s, s:s*, s:o, s:o}", "namespace", namespace_name,
                     "scratch", join->scratch_dir, "etc", join->etc_dir, "cgroup", join->cgroup,
                     "unified", join->unified_dir, "v1", v1, "proxies",
                     proxies_for(namespace_name != NULL));
}

/* Returns 0 or an errno value. `fds` are the builder's descriptors, in order. */
static int spawn(const int fds[static BUILDER_FD_END], pid_t *ret_pid)
{
    static char name[] = "shoal", role[] = BUILDER_ROLE;
    static char *const argv[] = {name, role, NULL}, *const environment[] = {NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    int high = BUILDER_FD_END;
    sigemptyset(&none);
    ASSERT(posix_spawn_file_actions_init(&actions) == 0 && posix_spawnattr_init(&attributes) == 0);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
    posix_spawnattr_setsigmask(&attributes, &none);
    /* Duplicate in two steps, because sources and targets may overlap. */
    for (int fd = 0; fd < BUILDER_FD_END; fd++)
        high = fds[fd] >= high ? fds[fd] + 1 : high;
    for (int fd = 0; fd < BUILDER_FD_END; fd++)
        (void)posix_spawn_file_actions_adddup2(&actions, fds[fd], high + fd);
    for (int fd = 0; fd < BUILDER_FD_END; fd++)
        (void)posix_spawn_file_actions_adddup2(&actions, high + fd, fd);
    (void)posix_spawn_file_actions_addclosefrom_np(&actions, BUILDER_FD_END);
    int errnum = posix_spawn(ret_pid, "/proc/self/exe", &actions, &attributes, argv, environment);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return errnum;
}

int builder_start(const struct runtime_join *join, int stream_fd, struct builder *ret_builder,
                  struct error *error)
{
    int control[2];
    struct builder builder = {.pidfd = -1};
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, control) < 0)
        return error_set_errno(error, errno, "cannot start the builder");
    int errnum =
        spawn((int[]){stream_fd, stream_fd, stream_fd, control[1], join->netns_fd}, &builder.pid);
    close(control[1]);
    if (errnum == 0 && (builder.pidfd = pidfd_open(builder.pid, 0)) < 0) {
        errnum = errno;
        (void)kill(builder.pid, SIGKILL);
        (void)waitpid(builder.pid, NULL, 0);
    }
    if (errnum != 0) {
        close(control[0]);
        return error_set_errno(error, errnum, "cannot start the builder");
    }
    builder.control_fd = control[0];
    *ret_builder = builder;
    return 0;
}
