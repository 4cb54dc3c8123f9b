/* The parent's side: starts and stops a worker. */
#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/worker/worker_internal.h"

#define VARIABLES_MAX 16

static bool is_inherited(const char *variable, enum worker_access access)
{
    static const char *const network[] = {
        "HTTP_PROXY=", "http_proxy=", "HTTPS_PROXY=",  "https_proxy=",
        "NO_PROXY=",   "no_proxy=",   "SSL_CERT_FILE="};
    for (size_t i = 0; i < ARRAY_LENGTH(network); i++)
        if (string_has_prefix(variable, network[i]))
            return access == WORKER_ACCESS_NETWORK;
    return string_has_prefix(variable, "UBSAN_OPTIONS=");
}

/* Duplicates the descriptors in two steps, because sources and targets may overlap. Returns 0 or an
 * errno value. */
static int place_descriptors(const int fds[static WORKER_FD_END],
                             posix_spawn_file_actions_t *actions)
{
    int high = WORKER_FD_END, errnum = 0;
    for (int fd = 0; fd < WORKER_FD_END; fd++)
        high = fds[fd] >= high ? fds[fd] + 1 : high;
    for (int fd = 0; errnum == 0 && fd < WORKER_FD_END; fd++)
        if (fds[fd] > 0)
            errnum = posix_spawn_file_actions_adddup2(actions, fds[fd], high + fd);
    for (int fd = 0; errnum == 0 && fd < WORKER_FD_END; fd++)
        errnum = fds[fd] > 0 ? posix_spawn_file_actions_adddup2(actions, high + fd, fd)
                             : posix_spawn_file_actions_addclose(actions, fd);
    return errnum != 0 ? errnum : posix_spawn_file_actions_addclosefrom_np(actions, WORKER_FD_END);
}

/* Returns 0 or an errno value. /proc/self/exe is this build even after an upgrade. */
static int spawn_worker(const struct worker_kind *kind, const int fds[static WORKER_FD_END],
                        pid_t *ret_pid)
{
    char program[] = "shoal", role[] = WORKER_ROLE, *environment[VARIABLES_MAX + 1] = {NULL};
    char *const argv[] = {program, role, (char *)(uintptr_t)kind->name, NULL};
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    size_t count = 0;
    for (char **variable = environ; *variable != NULL && count < VARIABLES_MAX; variable++)
        if (is_inherited(*variable, kind->access))
            environment[count++] = *variable;
    sigemptyset(&none);
    ASSERT(posix_spawn_file_actions_init(&actions) == 0 && posix_spawnattr_init(&attributes) == 0);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
    posix_spawnattr_setsigmask(&attributes, &none);
    int errnum = place_descriptors(fds, &actions);
    if (errnum == 0)
        errnum = posix_spawn(ret_pid, "/proc/self/exe", &actions, &attributes, argv, environment);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return errnum;
}

static bool is_socket(int fd)
{
    struct stat status;
    return fstat(fd, &status) == 0 && S_ISSOCK(status.st_mode);
}

int worker_start(const struct worker_options *options, struct worker_process *ret_process,
                 struct error *error)
{
    const bool has_directory = options->kind->access == WORKER_ACCESS_DIRECTORY;
    int ends[2] = {-1, -1}, log[2] = {-1, -1};
    ASSERT(has_directory == (options->directory_fd > 0));
    ASSERT(!has_directory || options->input_fd == 0 || is_socket(options->input_fd));
    struct worker_process process = {.channel.cancelled = options->cancelled};
    int errnum = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0 ||
                         pipe2(log, O_CLOEXEC | O_NONBLOCK) < 0
                     ? errno
                     : spawn_worker(options->kind,
                                    (int[]){log[1], log[1], log[1], ends[1], options->input_fd,
                                            options->directory_fd},
                                    &process.pid);
    fd_close(ends[1]);
    fd_close(log[1]);
    if (errnum != 0) {
        fd_close(ends[0]);
        fd_close(log[0]);
        return error_set_errno(error, errnum, "cannot start a worker process");
    }
    process.channel.fd = ends[0];
    process.channel.log_fd = log[0];
    if (worker_send(&process.channel, WORKER_DONE, options->request.data,
                    options->request.size_bytes, error) < 0) {
        worker_stop(&process);
        return -1;
    }
    *ret_process = process;
    return 0;
}

void worker_stop(struct worker_process *process)
{
    if (process->pid == 0)
        return;
    (void)kill(process->pid, SIGKILL);
    (void)TEMP_FAILURE_RETRY(waitpid(process->pid, NULL, 0));
    fd_close(process->channel.log_fd);
    worker_channel_close(&process->channel);
    process->pid = 0;
}
