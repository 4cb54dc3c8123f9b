#include "sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <seccomp.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include <sys/prctl.h>
#include <sys/resource.h>

/* A user that no machine has, so nobody else's processes can be touched by it. */
#define EDGE_UID 64207
/* Before the keeper (-999) and the agent, long after pods. */
#define OOM_SCORE "-900"

static int give_up_root(struct error *error)
{
    int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    if (fd >= 0) {
        ssize_t ignored = write(fd, OOM_SCORE, strlen(OOM_SCORE));
        (void)ignored;
        close(fd);
    }
    if (geteuid() == 0 && (setgroups(0, NULL) < 0 || setresgid(EDGE_UID, EDGE_UID, EDGE_UID) < 0 ||
                           setresuid(EDGE_UID, EDGE_UID, EDGE_UID) < 0))
        return error_set_errno(error, errno, "give up root");
    return 0;
}

static int limit_resources(size_t *ret_files_max, struct error *error)
{
    static const struct rlimit none = {0, 0};
    struct rlimit files;
    (void)setrlimit(RLIMIT_CORE, &none); /* it would hold private keys */
    if (getrlimit(RLIMIT_NOFILE, &files) < 0)
        return error_set_errno(error, errno, "read the limit of open files");
    const struct rlimit all = {files.rlim_max, files.rlim_max};
    *ret_files_max = setrlimit(RLIMIT_NOFILE, &all) == 0 ? all.rlim_cur : files.rlim_cur;
    return 0;
}

/* What the loop, sockets, memory and the resolver use. No execve, no fork, nothing that looks at
 * other processes. */
static const int calls[] = {
    SCMP_SYS(accept),
    SCMP_SYS(accept4),
    SCMP_SYS(access),
    SCMP_SYS(bind),
    SCMP_SYS(brk),
    SCMP_SYS(clock_getres),
    SCMP_SYS(clock_gettime),
    SCMP_SYS(close),
    SCMP_SYS(connect),
    SCMP_SYS(dup),
    SCMP_SYS(dup2),
    SCMP_SYS(dup3),
    SCMP_SYS(epoll_create1),
    SCMP_SYS(epoll_ctl),
    SCMP_SYS(epoll_pwait),
    SCMP_SYS(epoll_wait),
    SCMP_SYS(eventfd2),
    SCMP_SYS(exit),
    SCMP_SYS(exit_group),
    SCMP_SYS(fcntl),
    SCMP_SYS(fstat),
    SCMP_SYS(futex),
    SCMP_SYS(getegid),
    SCMP_SYS(geteuid),
    SCMP_SYS(getgid),
    SCMP_SYS(getpeername),
    SCMP_SYS(getpid),
    SCMP_SYS(getrandom),
    SCMP_SYS(getsockname),
    SCMP_SYS(getsockopt),
    SCMP_SYS(gettid),
    SCMP_SYS(gettimeofday),
    SCMP_SYS(getuid),
    SCMP_SYS(ioctl),
    SCMP_SYS(listen),
    SCMP_SYS(lseek),
    SCMP_SYS(madvise),
    SCMP_SYS(mmap),
    SCMP_SYS(mprotect),
    SCMP_SYS(mremap),
    SCMP_SYS(munmap),
    SCMP_SYS(newfstatat),
    SCMP_SYS(open),
    SCMP_SYS(openat),
    SCMP_SYS(pipe2),
    SCMP_SYS(poll),
    SCMP_SYS(ppoll),
    SCMP_SYS(read),
    SCMP_SYS(readv),
    SCMP_SYS(recvfrom),
    SCMP_SYS(recvmmsg),
    SCMP_SYS(recvmsg),
    SCMP_SYS(restart_syscall),
    SCMP_SYS(rt_sigaction),
    SCMP_SYS(rt_sigprocmask),
    SCMP_SYS(rt_sigreturn),
    SCMP_SYS(sched_yield),
    SCMP_SYS(sendmmsg),
    SCMP_SYS(sendmsg),
    SCMP_SYS(sendto),
    SCMP_SYS(setsockopt),
    SCMP_SYS(shutdown),
    SCMP_SYS(socket),
    SCMP_SYS(stat),
    SCMP_SYS(statx),
    SCMP_SYS(tgkill),
    SCMP_SYS(uname),
    SCMP_SYS(write),
    SCMP_SYS(writev),
};

static int filter_calls(struct error *error)
{
    scmp_filter_ctx context = seccomp_init(SCMP_ACT_ERRNO(EPERM));
    int result = context != NULL ? 0 : -ENOMEM;
    for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]) && result == 0; i++)
        result = seccomp_rule_add(context, SCMP_ACT_ALLOW, calls[i], 0);
    if (result == 0)
        result = seccomp_load(context);
    if (context != NULL)
        seccomp_release(context);
    return result == 0 ? 0 : error_set_errno(error, -result, "filter system calls");
}

int sandbox_enter(size_t *ret_files_max, struct error *error)
{
    if (give_up_root(error) < 0 || limit_resources(ret_files_max, error) < 0)
        return -1;
    /* After the change of user, which clears it: without a keeper nobody would ever end us. */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return error_set_errno(error, errno, "no new privileges");
#ifdef __SANITIZE_ADDRESS__ /* looks at its own process by many more calls */
    (void)filter_calls;
    return 0;
#else
    return filter_calls(error);
#endif
}
