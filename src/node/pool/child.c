#include "pool/child.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <bsd/sys/queue.h>

#include "base/assert.h"
#include "base/memory.h"
#include "os/file.h"

/* Includes those that were canceled, but that the kernel does not let exit. */
#define CHILDREN_MAX 1024
#define PATH_POLL_MS 20
#define KILL_MS_MAX  500

/* Exists until its process has been reaped. */
struct pool_child {
    LIST_ENTRY(pool_child) link;
    pid_t pid;
    int pid_fd;
    uv_poll_t poll;
    int (*run)(void *context);
    void (*done)(void *context, int result); /* NULL once it is canceled. */
    void *context;
};

static thread_local LIST_HEAD(, pool_child) children;
static thread_local size_t children_count;

static void on_child_closed(uv_handle_t *poll)
{
    mem_free(poll->data);
}

static void free_child(struct pool_child *child)
{
    LIST_REMOVE(child, link);
    children_count--;
    uv_close((uv_handle_t *)&child->poll, on_child_closed);
    fd_close(child->pid_fd);
}

static void on_child_exited(uv_poll_t *poll, int result, int events)
{
    struct pool_child *child = poll->data;
    int status = 0;
    const pid_t pid = waitpid(child->pid, &status, WNOHANG);
    if (pid == 0)
        return;
    free_child(child);
    if (child->done != NULL)
        child->done(child->context, pid > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : EINTR);
}

/* Blocks signals, so that the child never runs one of the agent's handlers. */
static pid_t fork_child(int (*run)(void *context), void *context)
{
    sigset_t all, previous;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    const pid_t pid = fork();
    if (pid == 0) {
        closefrom(0); /* A process that hangs must not hold the agent's locks and sockets. */
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(run(context));
    }
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    return pid;
}

/* /proc/self/exe is this build even after an upgrade. */
static pid_t execute_child(const char *role, int input_fd)
{
    char program[] = "shoal";
    char *const argv[] = {program, (char *)(uintptr_t)role, NULL};
    posix_spawn_file_actions_t actions;
    pid_t pid = -1;
    ASSERT(posix_spawn_file_actions_init(&actions) == 0);
    int errnum = posix_spawn_file_actions_adddup2(&actions, input_fd, STDIN_FILENO);
    if (errnum == 0)
        errnum = posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
    if (errnum == 0)
        errnum = posix_spawn(&pid, "/proc/self/exe", &actions, NULL, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    errno = errnum;
    return errnum == 0 ? pid : -1;
}

static struct pool_child *watch_child(uv_loop_t *loop, pid_t pid, int (*run)(void *context),
                                      void (*done)(void *context, int result), void *context)
{
    const int pid_fd = pid < 0 ? -1 : (int)syscall(SYS_pidfd_open, pid, 0);
    if (pid_fd < 0 && pid > 0)
        (void)kill(pid, SIGKILL); /* It stays a zombie, because waiting might block. */
    if (pid_fd < 0)
        return NULL;
    struct pool_child *child = MEM_NEW(struct pool_child);
    *child = (struct pool_child){
        .pid = pid, .pid_fd = pid_fd, .run = run, .done = done, .context = context};
    ASSERT(uv_poll_init(loop, &child->poll, pid_fd) == 0);
    child->poll.data = child;
    (void)uv_poll_start(&child->poll, UV_READABLE, on_child_exited);
    LIST_INSERT_HEAD(&children, child, link);
    children_count++;
    return child;
}

struct pool_child *pool_child_start(uv_loop_t *loop, int (*run)(void *context),
                                    void (*done)(void *context, int result), void *context)
{
    errno = EAGAIN;
    const pid_t pid = children_count < CHILDREN_MAX ? fork_child(run, context) : -1;
    return watch_child(loop, pid, run, done, context);
}

struct pool_child *pool_child_execute(uv_loop_t *loop, const char *role, int input_fd,
                                      void (*done)(void *context, int result), void *context)
{
    errno = EAGAIN;
    const pid_t pid = children_count < CHILDREN_MAX ? execute_child(role, input_fd) : -1;
    return watch_child(loop, pid, NULL, done, context);
}

void pool_child_cancel(struct pool_child *child)
{
    child->done = NULL;
    (void)kill(child->pid, SIGKILL);
}

void pool_children_close(const uv_loop_t *loop, int (*run)(void *context))
{
    for (struct pool_child *child = LIST_FIRST(&children), *next; child != NULL; child = next) {
        next = LIST_NEXT(child, link);
        if (child->poll.loop == loop && child->run == run) {
            pool_child_cancel(child);
            free_child(child);
        }
    }
}

/* Unlike stat(2), this is not served from a cache. */
static int query_file_system(void *path)
{
    return statfs(*(const char **)path, &(struct statfs){0}) < 0;
}

static bool await_exit(pid_t pid, uint64_t ms_max, const atomic_bool *cancelled)
{
    for (uint64_t ms = 0; waitpid(pid, NULL, WNOHANG) == 0; ms += PATH_POLL_MS) {
        if (ms >= ms_max || (cancelled != NULL && atomic_load(cancelled)))
            return false;
        uv_sleep(PATH_POLL_MS);
    }
    return true;
}

bool pool_await_path(const char *path, uint64_t ms_max, const atomic_bool *cancelled)
{
    const pid_t pid = fork_child(query_file_system, (void *)&path);
    if (pid < 0 || await_exit(pid, ms_max, cancelled))
        return true;
    (void)kill(pid, SIGKILL);
    (void)await_exit(pid, KILL_MS_MAX, NULL); /* One that exits later stays a zombie. */
    return false;
}
