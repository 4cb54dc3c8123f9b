/* Drops privileges, file access and system calls. */
#include "src/ingress/process/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <seccomp.h>
#include <signal.h>
#include <unistd.h>

#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "base/array.h"
#include "os/file.h"

/* The OOM killer takes this process before the shim (-999) and the agent, but long after pods. */
#define OOM_SCORE "-900"

#ifdef __SANITIZE_ADDRESS__
static const bool sanitized = true;
#else
static const bool sanitized = false;
#endif

static void set_oom_score(void)
{
    (void)file_write_setting("/proc/self/oom_score_adj", OOM_SCORE);
}

/* Returns a new tmpfs that only root can write to, or -1 with errno. It is attached nowhere, so it
 * needs no mount point and disappears with the process. */
static int open_empty_root(void)
{
    int root_fd = -1, fd = fsopen("tmpfs", FSOPEN_CLOEXEC);
    if (fd < 0)
        return -1;
    if (fsconfig(fd, FSCONFIG_SET_STRING, "mode", "0555", 0) == 0 &&
        fsconfig(fd, FSCONFIG_CMD_CREATE, NULL, NULL, 0) == 0)
        root_fd = fsmount(fd, FSMOUNT_CLOEXEC, MOUNT_ATTR_NOSUID | MOUNT_ATTR_NOEXEC);
    fd_close(fd);
    return root_fd;
}

static int hide_files(struct error *error)
{
    fd_auto_t fd = open_empty_root();
    bool hidden = fd >= 0 && fchdir(fd) == 0 && chroot(".") == 0;
    return hidden ? 0
                  : error_set_errno(error, errno,
                                    "cannot confine the proxy process to an empty root directory");
}

static int drop_root(uint32_t uid, struct error *error)
{
    if (geteuid() != 0)
        return 0;
    if (!sanitized && hide_files(error) < 0)
        return -1;
    if (setgroups(0, NULL) < 0 || setresgid(uid, uid, uid) < 0 || setresuid(uid, uid, uid) < 0)
        return error_set_errno(error, errno, "cannot drop root privileges in the proxy process");
    return 0;
}

static int limit_memory(size_t bytes_max, struct error *error)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_max < bytes_max)
        bytes_max = limit.rlim_max;
    limit = (struct rlimit){bytes_max, bytes_max};
    return setrlimit(RLIMIT_AS, &limit) == 0
               ? 0
               : error_set_errno(error, errno, "cannot limit the memory of the proxy process");
}

static int limit_resources(size_t *ret_files_max, struct error *error)
{
    static const struct rlimit none = {0, 0};
    struct rlimit files;
    (void)setrlimit(RLIMIT_CORE, &none); /* A core dump would contain private keys. */
    if (getrlimit(RLIMIT_NOFILE, &files) < 0)
        return error_set_errno(error, errno,
                               "cannot read the open file limit of the proxy process");
    const struct rlimit all = {files.rlim_max, files.rlim_max};
    *ret_files_max = setrlimit(RLIMIT_NOFILE, &all) == 0 ? all.rlim_cur : files.rlim_cur;
    return 0;
}

/* System calls for the event loop, sockets, memory, the spool and the resolver. There is no execve,
 * fork or access to other processes. */
static const int calls[] = {
    SCMP_SYS(accept),
    SCMP_SYS(accept4),
    SCMP_SYS(access),
    SCMP_SYS(brk),
    SCMP_SYS(clock_getres),
    SCMP_SYS(clock_gettime),
    SCMP_SYS(close),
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
    SCMP_SYS(fallocate),
    SCMP_SYS(fcntl),
    SCMP_SYS(fstat),
    SCMP_SYS(fstatfs),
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
    SCMP_SYS(pread64),
    SCMP_SYS(pwrite64),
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
    SCMP_SYS(setsockopt),
    SCMP_SYS(shutdown),
    SCMP_SYS(stat),
    SCMP_SYS(statx),
    SCMP_SYS(tgkill),
    SCMP_SYS(uname),
    SCMP_SYS(write),
    SCMP_SYS(writev),
};

/* Allows outbound sockets. This includes the send calls, because they can also connect (TCP Fast
 * Open). Returns 0 or a negative errno value. */
static int allow_outbound(scmp_filter_ctx context)
{
    static const int outbound[] = {SCMP_SYS(bind), SCMP_SYS(connect), SCMP_SYS(sendmmsg),
                                   SCMP_SYS(sendmsg), SCMP_SYS(sendto)};
    /* No netlink, packet, vsock or abstract UNIX sockets. */
    static const scmp_datum_t families[] = {AF_INET, AF_INET6};
    int result = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(outbound) && result == 0; i++)
        result = seccomp_rule_add(context, SCMP_ACT_ALLOW, outbound[i], 0);
    for (size_t i = 0; i < ARRAY_LENGTH(families) && result == 0; i++)
        result = seccomp_rule_add(context, SCMP_ACT_ALLOW, SCMP_SYS(socket), 1,
                                  SCMP_A0(SCMP_CMP_EQ, families[i], 0));
    return result;
}

static int filter_calls(const struct sandbox *sandbox, struct error *error)
{
    scmp_filter_ctx context = seccomp_init(SCMP_ACT_ERRNO(EPERM));
    /* TSYNC applies the filter, and no_new_privs, to the other threads too. */
    int result = context != NULL ? seccomp_attr_set(context, SCMP_FLTATR_CTL_TSYNC, 1) : -ENOMEM;
    for (size_t i = 0; i < ARRAY_LENGTH(calls) && result == 0; i++)
        result = seccomp_rule_add(context, SCMP_ACT_ALLOW, calls[i], 0);
    if (result == 0 && !sandbox->accepts_only)
        result = allow_outbound(context);
    if (result == 0)
        result = seccomp_load(context);
    if (context != NULL)
        seccomp_release(context);
    return result == 0 ? 0 : error_set_errno(error, -result, "cannot install the seccomp filter");
}

int sandbox_enter(const struct sandbox *sandbox, size_t *ret_files_max, struct error *error)
{
    set_oom_score();
    if (drop_root(sandbox->uid, error) < 0 || limit_resources(ret_files_max, error) < 0)
        return -1;
    /* Die with the parent, since nothing else would stop this process. Changing the user clears
     * this setting, so it must come afterward. */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return error_set_errno(error, errno, "cannot set no_new_privs for the proxy process");
    if (sanitized)
        return 0;
    return limit_memory(sandbox->memory_bytes_max, error) < 0 ? -1 : filter_calls(sandbox, error);
}
