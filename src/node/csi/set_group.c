/* Applies fsGroup in a child process. A thread would not do: one that waits for a FUSE server
 * cannot be killed, and would keep the whole agent from exiting. */
#include <errno.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "csi_internal.h"
#include "dirtree/dirtree.h"
#include "os/file.h"

/* Exists until its process has been reaped. */
struct csi_group_task {
    LIST_ENTRY(csi_group_task) in_csi;
    pid_t pid;
    int pid_fd;
    uv_poll_t poll;
    void (*done)(void *user, int errnum); /* NULL once it is canceled. */
    void *user;
};

bool csi_group_is_refused(int errnum)
{
    return errnum == EPERM || errnum == EACCES || errnum == EROFS || errnum == ENOTSUP ||
           errnum == ENOSYS;
}

/* Returns 0 or an errno. Skips a volume whose root has the group, as for OnRootMismatch. */
static int set_group_of(const char *path, gid_t group)
{
    const mode_t wanted = S_ISGID | S_IRWXG;
    struct stat status;
    fd_auto_t fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &status) < 0)
        return errno;
    if (status.st_gid == group && (status.st_mode & wanted) == wanted)
        return 0;
    if (dirtree_set_group(fd, group) == 0)
        return 0;
    const int errnum = errno;
    /* The root was left out, but the pod may need nothing else. */
    if (csi_group_is_refused(errnum) && fchown(fd, (uid_t)-1, group) == 0)
        (void)fchmod(fd, (status.st_mode & 07777) | wanted);
    return errnum;
}

static _Noreturn void run_group_child(const char *path, gid_t group)
{
    /* A process that hangs must not hold the agent's locks and sockets. */
    closefrom(0);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    _exit(set_group_of(path, group));
}

static void on_group_task_closed(uv_handle_t *poll)
{
    mem_free(poll->data);
}

static void free_group_task(struct csi_group_task *task)
{
    LIST_REMOVE(task, in_csi);
    uv_close((uv_handle_t *)&task->poll, on_group_task_closed);
    fd_close(task->pid_fd);
}

static void on_group_child_exited(uv_poll_t *poll, int result, int events)
{
    struct csi_group_task *task = poll->data;
    int status = 0;
    (void)result, (void)events;
    const pid_t pid = waitpid(task->pid, &status, WNOHANG);
    if (pid == 0)
        return;
    free_group_task(task);
    if (task->done != NULL)
        task->done(task->user, pid > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : EINTR);
}

/* Blocks signals, so that the child never runs one of the agent's handlers. */
static pid_t fork_group_child(const char *path, gid_t group)
{
    sigset_t all, previous;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &previous);
    const pid_t pid = fork();
    if (pid == 0)
        run_group_child(path, group);
    (void)pthread_sigmask(SIG_SETMASK, &previous, NULL);
    return pid;
}

struct csi_group_task *csi_group_task_start(struct csi *csi, const char *path, gid_t group,
                                            void (*done)(void *user, int errnum), void *user)
{
    const pid_t pid = fork_group_child(path, group);
    const int pid_fd = pid < 0 ? -1 : (int)syscall(SYS_pidfd_open, pid, 0);
    if (pid_fd < 0 && pid > 0)
        (void)kill(pid, SIGKILL); /* It stays a zombie, because waiting might block. */
    if (pid_fd < 0)
        return NULL;
    struct csi_group_task *task = MEM_NEW(struct csi_group_task);
    *task = (struct csi_group_task){.pid = pid, .pid_fd = pid_fd, .done = done, .user = user};
    ASSERT(uv_poll_init(csi->options.loop, &task->poll, pid_fd) == 0);
    task->poll.data = task;
    (void)uv_poll_start(&task->poll, UV_READABLE, on_group_child_exited);
    LIST_INSERT_HEAD(&csi->group_tasks, task, in_csi);
    return task;
}

void csi_group_task_cancel(struct csi_group_task *task)
{
    task->done = NULL;
    (void)kill(task->pid, SIGKILL);
}

void csi_group_tasks_free(struct csi *csi)
{
    while (!LIST_EMPTY(&csi->group_tasks)) {
        csi_group_task_cancel(LIST_FIRST(&csi->group_tasks));
        free_group_task(LIST_FIRST(&csi->group_tasks));
    }
}
