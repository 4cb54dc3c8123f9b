/* Starts, finds and kills the background processes. Each holds a record lock on a file with its
 * name. Unlike a PID file, the lock cannot outlive the process. */
#include <errno.h>
#include <grp.h>
#include <signal.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "os/file.h"
#include "runtime/nested.h"
#include "src/cmd/local/local.h"

#define LOCK_FORMAT LOCAL_RUN_DIR "/%s.lock"

/* A child shares the command's lock until it detaches. If the command is killed, the next one
 * therefore waits until it can find the child. */
enum { REPORT_FD = 3, COMMAND_LOCK_FD, FIRST_UNUSED_FD };

static void keep_descriptors(int report_fd, int lock_fd)
{
    report_fd = fcntl(report_fd, F_DUPFD, FIRST_UNUSED_FD);
    lock_fd = fcntl(lock_fd, F_DUPFD, FIRST_UNUSED_FD);
    if (dup2(report_fd, REPORT_FD) < 0 || dup2(lock_fd, COMMAND_LOCK_FD) < 0)
        _exit(1);
    closefrom(FIRST_UNUSED_FD);
}

int local_process_run(const struct local *local,
                      int (*run)(const struct local *local, const void *context,
                                 struct error *error),
                      const void *context, struct error *error)
{
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) < 0)
        return error_set_errno(error, errno, "cannot create a pipe");
    fd_auto_t report_fd = fds[0];
    const pid_t child = fork();
    if (child == 0) {
        keep_descriptors(fds[1], local->lock_fd);
        if (setsid() < 0 || chdir("/") < 0 || fork() != 0)
            _exit(0);
        if (run(local, context, error) == 0)
            *error = ERROR_INIT;
        _exit(fd_write_all(REPORT_FD, error, sizeof(*error)) < 0);
    }
    close(fds[1]);
    if (child > 0)
        waitpid(child, NULL, 0);
    if (fd_read_full(report_fd, error, sizeof(*error)) != sizeof(*error))
        return error_set(error, ERROR_INTERNAL, "a child process did not start, or was killed");
    return error->code == ERROR_NONE ? 0 : -1;
}

int local_process_register(const char *name, struct error *error)
{
    const struct local_string path = local_format(LOCK_FORMAT, name);
    /* The file is new and private until it is locked, so that no other user can lock it first. */
    unlink(path.text);
    const int fd = open(path.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 || fcntl(fd, F_SETLK, &(struct flock){.l_type = F_WRLCK}) < 0 ||
        fchmod(fd, 0644) < 0)
        return error_set_errno(error, errno, "cannot lock %s", path.text);
    prctl(PR_SET_NAME, local_format("shoal-%s", name).text);
    return 0;
}

void local_process_detach(int log_fd)
{
    fd_auto_t null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    dup2(null_fd, STDIN_FILENO);
    dup2(log_fd >= 0 ? log_fd : null_fd, STDOUT_FILENO);
    dup2(STDOUT_FILENO, STDERR_FILENO);
    fd_write_all(REPORT_FD, &ERROR_INIT, sizeof(struct error));
    close(REPORT_FD);
    close(COMMAND_LOCK_FD);
}

int local_process_become(uid_t uid, gid_t gid, struct error *error)
{
    if (setgroups(0, NULL) < 0 || setgid(gid) < 0 || setuid(uid) < 0 ||
        prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return error_set_errno(error, errno, "cannot switch to user %u", uid);
    return 0;
}

/* Returns the PID, which is 0 if the process is in an outer PID namespace, or -1. */
static pid_t find_process(const char *name)
{
    struct flock lock = {.l_type = F_RDLCK};
    fd_auto_t fd = open(local_format(LOCK_FORMAT, name).text, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type == F_WRLCK ? lock.l_pid : -1;
}

int local_process_open(const char *name)
{
    const pid_t pid = find_process(name);
    return pid > 0 ? pidfd_open(pid, 0) : -1;
}

bool local_process_runs(const char *name)
{
    return find_process(name) >= 0;
}

void local_process_signal(const char *name, int number)
{
    fd_auto_t process_fd = local_process_open(name);
    if (process_fd >= 0)
        pidfd_send_signal(process_fd, number, NULL, 0);
}

int local_process_kill(const char *name, struct error *error)
{
    local_process_signal(name, SIGKILL); /* This ends a node's whole PID namespace at once. */
    return runtime_nested_destroy(local_format(LOCAL_CGROUP "/%s", name).text, error);
}
