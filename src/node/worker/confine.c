/* The sandbox of a worker: a root directory, a user, limits and a seccomp filter. A worker of a
 * user other than root has only the last two. Root in a container, which cannot mount, also changes
 * the user. */
#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <sys/fsuid.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/array.h"
#include "os/file.h"
#include "src/node/worker/worker_internal.h"

#define WORKER_ID        64209 /* The user and group. The proxies have the two before it. */
#define MEMORY_BYTES_MAX ((rlim_t)4 << 30) /* Address space, of which a thread reserves 72 MiB. */
#define ETC_BYTES_MAX    ((size_t)64 << 20)

/* The capabilities needed to create the files of any user. Devices would need CAP_MKNOD. */
#define FILE_CAPABILITIES                                                                          \
    (1U << CAP_CHOWN | 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER | 1U << CAP_FSETID |              \
     1U << CAP_SETFCAP)

/* ---- The root directory */

/* Copies a file of the host, if it exists. */
static int copy_into(int root_fd, const char *path, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    if (file_read_optional(path, ETC_BYTES_MAX, &text, error) < 0)
        return -1;
    fd_auto_t fd = openat(root_fd, path + 1, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0444);
    return fd < 0 || fd_write_all(fd, text.data, text.size_bytes) < 0
               ? error_set_errno(error, errno, "cannot copy %s for a worker process", path)
               : 0;
}

static int enter_root(int fd, struct error *error)
{
    return fchdir(fd) < 0 || chroot(".") < 0
               ? error_set_errno(error, errno, "cannot change the root of a worker process")
               : 0;
}

/* Enters a new tmpfs that holds only what c-ares reads. It is attached nowhere, so it needs no
 * mount point and disappears with the process. */
static int enter_resolver_root(struct error *error)
{
    fd_auto_t fd = fsopen("tmpfs", FSOPEN_CLOEXEC);
    fd_auto_t root_fd = fd < 0 || fsconfig(fd, FSCONFIG_SET_STRING, "mode", "0555", 0) < 0 ||
                                fsconfig(fd, FSCONFIG_CMD_CREATE, NULL, NULL, 0) < 0
                            ? -1
                            : fsmount(fd, FSMOUNT_CLOEXEC, MOUNT_ATTR_NOSUID | MOUNT_ATTR_NOEXEC);
    if (root_fd < 0 || mkdirat(root_fd, "etc", 0555) < 0 || mkdirat(root_fd, "dev", 0555) < 0 ||
        mknodat(root_fd, "dev/urandom", S_IFCHR | 0444, makedev(1, 9)) < 0)
        return error_set_errno(error, errno, "cannot create the root of a worker process");
    return copy_into(root_fd, "/etc/resolv.conf", error) < 0 ||
                   copy_into(root_fd, "/etc/hosts", error) < 0
               ? -1
               : enter_root(root_fd, error);
}

/* ---- The user */

static int set_capabilities(uint32_t mask)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2] = {{.effective = mask, .permitted = mask}};
    return (int)syscall(SYS_capset, &header, data);
}

/* An agent always has this capability. A client in a container usually does not. */
static bool may_mount(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2];
    return syscall(SYS_capget, &header, data) < 0 || (data[0].effective & 1U << CAP_SYS_ADMIN) != 0;
}

/* Makes new files belong to root, as the directories that an archive only implies must. */
static int become_file_owner(void)
{
    if (set_capabilities(FILE_CAPABILITIES | 1U << CAP_SETUID | 1U << CAP_SETGID) < 0)
        return -1;
    (void)setfsgid(0);
    (void)setfsuid(0);
    return set_capabilities(FILE_CAPABILITIES);
}

static int leave_root_user(enum worker_access access, struct error *error)
{
    if (prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) < 0 || setgroups(0, NULL) < 0 ||
        setresgid(WORKER_ID, WORKER_ID, WORKER_ID) < 0 ||
        setresuid(WORKER_ID, WORKER_ID, WORKER_ID) < 0 ||
        (access == WORKER_ACCESS_DIRECTORY ? become_file_owner() : set_capabilities(0)) < 0)
        return error_set_errno(error, errno, "cannot drop the privileges of a worker process");
    return 0;
}

/* ---- System calls */

/* Memory, threads, time, and the descriptors that the worker already has. */
static const int basic_calls[] = {
    SCMP_SYS(brk),
    SCMP_SYS(clock_gettime),
    SCMP_SYS(clock_nanosleep),
    SCMP_SYS(close),
    SCMP_SYS(exit),
    SCMP_SYS(exit_group),
    SCMP_SYS(futex),
    SCMP_SYS(getpid),
    SCMP_SYS(getrandom),
    SCMP_SYS(gettid),
    SCMP_SYS(gettimeofday),
    SCMP_SYS(madvise),
    SCMP_SYS(mremap),
    SCMP_SYS(munmap),
    SCMP_SYS(poll),
    SCMP_SYS(ppoll),
    SCMP_SYS(read),
    SCMP_SYS(recvfrom),
    SCMP_SYS(restart_syscall),
    SCMP_SYS(rseq),
    SCMP_SYS(rt_sigaction),
    SCMP_SYS(rt_sigprocmask),
    SCMP_SYS(rt_sigreturn),
    SCMP_SYS(sched_getaffinity),
    SCMP_SYS(sched_yield),
    SCMP_SYS(sendmsg),
    SCMP_SYS(sendto),
    SCMP_SYS(sysinfo),
    SCMP_SYS(set_robust_list),
    SCMP_SYS(sigaltstack),
    SCMP_SYS(write),
    SCMP_SYS(writev),
};

/* Not openat(), with which the C library would read its configuration from the directory. */
static const int directory_calls[] = {
    SCMP_SYS(fchmod),     SCMP_SYS(fchmodat),  SCMP_SYS(fchown),    SCMP_SYS(fchownat),
    SCMP_SYS(fsetxattr),  SCMP_SYS(fstat),     SCMP_SYS(ftruncate), SCMP_SYS(getdents64),
    SCMP_SYS(linkat),     SCMP_SYS(lseek),     SCMP_SYS(mkdirat),   SCMP_SYS(mknodat),
    SCMP_SYS(newfstatat), SCMP_SYS(openat2),   SCMP_SYS(pwrite64),  SCMP_SYS(readlinkat),
    SCMP_SYS(renameat),   SCMP_SYS(renameat2), SCMP_SYS(symlinkat), SCMP_SYS(sync_file_range),
    SCMP_SYS(unlinkat),   SCMP_SYS(utimensat),
};

static const int network_calls[] = {
    SCMP_SYS(connect),    SCMP_SYS(fstat),      SCMP_SYS(getsockname), SCMP_SYS(getsockopt),
    SCMP_SYS(lseek),      SCMP_SYS(newfstatat), SCMP_SYS(openat),      SCMP_SYS(recvmsg),
    SCMP_SYS(setsockopt), SCMP_SYS(time),       SCMP_SYS(uname),
};

#define ANY_ACCESS                   (-1)
#define BITS_ARE(index, mask, value) {index, SCMP_CMP_MASKED_EQ, mask, value}

/* Calls that are allowed only with certain arguments. */
static const struct {
    int access, call;
    struct scmp_arg_cmp condition;
} conditional_calls[] = {
    /* The C library loads modules by path, which an archive could supply (CVE-2019-14271). */
    {ANY_ACCESS, SCMP_SYS(mmap), BITS_ARE(2, PROT_EXEC, 0)},
    {ANY_ACCESS, SCMP_SYS(mprotect), BITS_ARE(2, PROT_EXEC, 0)},
    /* No other process, which would outlive worker_stop(). */
    {ANY_ACCESS, SCMP_SYS(clone), BITS_ARE(0, CLONE_THREAD, CLONE_THREAD)},
    /* Not F_SETOWN, which sends signals. */
    {ANY_ACCESS, SCMP_SYS(fcntl), {1, SCMP_CMP_LE, F_SETFL, 0}},
    /* No UNIX sockets, whose abstract names ignore the root directory. */
    {WORKER_ACCESS_NETWORK, SCMP_SYS(socket), {0, SCMP_CMP_EQ, AF_INET, 0}},
    {WORKER_ACCESS_NETWORK, SCMP_SYS(socket), {0, SCMP_CMP_EQ, AF_INET6, 0}},
};

/* These return 0 or a negative errno value. */
static int allow_calls(scmp_filter_ctx filter, const int *calls, size_t count)
{
    int result = 0;
    for (size_t i = 0; result == 0 && i < count; i++)
        result = seccomp_rule_add(filter, SCMP_ACT_ALLOW, calls[i], 0);
    return result;
}

static int add_rules(scmp_filter_ctx filter, enum worker_access access)
{
    int result = allow_calls(filter, basic_calls, ARRAY_LENGTH(basic_calls));
    if (result == 0 && access == WORKER_ACCESS_DIRECTORY)
        result = allow_calls(filter, directory_calls, ARRAY_LENGTH(directory_calls));
    if (result == 0 && access == WORKER_ACCESS_NETWORK)
        result = allow_calls(filter, network_calls, ARRAY_LENGTH(network_calls));
    for (size_t i = 0; result == 0 && i < ARRAY_LENGTH(conditional_calls); i++)
        if (conditional_calls[i].access == ANY_ACCESS || conditional_calls[i].access == (int)access)
            result = seccomp_rule_add_array(filter, SCMP_ACT_ALLOW, conditional_calls[i].call, 1,
                                            &conditional_calls[i].condition);
    /* A filter cannot read the flags of clone3(). ENOSYS makes the C library use clone(). */
    if (result == 0)
        result = seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), SCMP_SYS(clone3), 0);
    return result != 0 ? result
                       : seccomp_rule_add(filter, SCMP_ACT_ALLOW, SCMP_SYS(tgkill), 1,
                                          SCMP_A0(SCMP_CMP_EQ, (scmp_datum_t)getpid(), 0));
}

int worker_filter_calls(enum worker_access access, struct error *error)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(EPERM));
    int result = filter != NULL ? add_rules(filter, access) : -ENOMEM;
    if (result == 0)
        result = seccomp_load(filter);
    seccomp_release(filter);
    return result == 0 ? 0
                       : error_set_errno(error, -result,
                                         "cannot install the seccomp filter of a worker process");
}

/* ---- All of it */

static void limit_resources(void)
{
    /* The agent's protection from the OOM killer is inherited. */
    (void)file_write_setting("/proc/self/oom_score_adj", "0");
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
#ifndef __SANITIZE_ADDRESS__ /* AddressSanitizer reserves terabytes. */
    (void)setrlimit(RLIMIT_AS, &(struct rlimit){MEMORY_BYTES_MAX, MEMORY_BYTES_MAX});
#endif
}

int worker_confine(enum worker_access access, struct error *error)
{
    const bool is_root = geteuid() == 0;
    (void)prctl(PR_SET_NAME, "shoal-worker", 0, 0, 0);
    umask(022);
    limit_resources();
    /* WORKER_ACCESS_NONE needs no root directory, because none of its calls takes a path. */
    if ((access == WORKER_ACCESS_DIRECTORY && enter_root(WORKER_FD_DIRECTORY, error) < 0) ||
        (access == WORKER_ACCESS_NETWORK && is_root && may_mount() &&
         enter_resolver_root(error) < 0) ||
        (is_root && leave_root_user(access, error) < 0))
        return -1;
    /* Changing the user resets both. */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    return worker_filter_calls(access, error);
}
