#include "src/node/runtime/child/user_namespace.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include <linux/capability.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/pidfd.h>
#include <sys/wait.h>

#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/child/sys.h"

/* Runs in a child that keeps the new namespace alive until the parent has opened it. Writes its
 * host PID to `out_fd`. */
[[noreturn]] static void hold(int out_fd)
{
    char number[16];
    ssize_t length = readlink("/proc/self", number, sizeof(number));
    if (length > 0 && write(out_fd, number, (size_t)length) == length)
        for (;;)
            (void)pause();
    _exit(1);
}

static int write_map(const char *holder, const char *name, uint32_t base, uint32_t count)
{
    char path[64], text[64];
    TEXT_FORMAT(path, "/proc/%s/%s", holder, name);
    TEXT_FORMAT(text, "0 %u %u", base, count);
    return file_write_setting(path, text);
}

static int take_over(const char *holder, int pidfd, uint32_t base, uint32_t count,
                     uint64_t namespaces)
{
    char path[64];
    if (write_map(holder, "uid_map", base, count) < 0 ||
        write_map(holder, "gid_map", base, count) < 0 ||
        (namespaces != 0 && setns(pidfd, (int)namespaces) < 0))
        return -1;
    TEXT_FORMAT(path, "/proc/%s/ns/user", holder);
    return open(path, O_RDONLY | O_CLOEXEC);
}

int users_create(uint32_t base, uint32_t count, uint64_t namespaces)
{
    int ends[2], pidfd = -1;
    char holder[16] = "";
    if (pipe2(ends, O_CLOEXEC) < 0)
        return -1;
    const struct clone_args arguments = {.flags = CLONE_NEWUSER | CLONE_PIDFD | namespaces,
                                         .pidfd = (uint64_t)(uintptr_t)&pidfd};
    pid_t pid = sys_clone3(&arguments);
    if (pid == 0)
        hold(ends[1]);
    int errnum = errno;
    close(ends[1]);
    int users_fd = -1;
    if (pid > 0) {
        if (read(ends[0], holder, sizeof(holder) - 1) > 0)
            users_fd = take_over(holder, pidfd, base, count, namespaces);
        errnum = errno;
        (void)pidfd_send_signal(pidfd, SIGKILL, NULL, 0);
        (void)waitpid(pid, NULL, __WALL);
        close(pidfd);
    }
    close(ends[0]);
    errno = errnum;
    return users_fd;
}

/* setfsuid() to a nonzero ID drops the file-related capabilities from the effective set
 * (capabilities(7)). They stay permitted, so this function raises them again. */
int users_set_fs_ids(uint32_t base)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2];
    if (base == 0)
        return 0;
    (void)setfsgid(base);
    (void)setfsuid(base);
    if (syscall(SYS_capget, &header, data) < 0)
        return -1;
    for (int i = 0; i < 2; i++)
        data[i].effective = data[i].permitted;
    return (int)syscall(SYS_capset, &header, data);
}

int users_map_tree(int tree_fd, int users_fd, bool recursive)
{
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_IDMAP, .userns_fd = (unsigned)users_fd};
    return mount_setattr(tree_fd, "", AT_EMPTY_PATH | (recursive ? AT_RECURSIVE : 0u), &attributes,
                         sizeof(attributes));
}
