/* Sets up a pod's sandbox (the namespaces and mounts that its containers share), then executes the
 * embedded pause program. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/child/child.h"
#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/child/sys.h"
#include "src/node/runtime/child/user_namespace.h"

#define NOBODY 65534

static int raise_loopback(struct step_failure *failure)
{
    struct ifreq request = {.ifr_name = "lo"};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || ioctl(fd, SIOCGIFFLAGS, &request) < 0)
        return step_fail(failure, STEP_LOOPBACK, errno, "lo");
    request.ifr_flags = (short)(request.ifr_flags | IFF_UP);
    if (ioctl(fd, SIOCSIFFLAGS, &request) < 0)
        return step_fail(failure, STEP_LOOPBACK, errno, "lo");
    close(fd);
    return 0;
}

/* Lets any user bind low ports and send ICMP echo requests, as Docker and containerd do. Older
 * kernels lack these sysctls. */
static void relax_network(void)
{
    (void)file_write_setting("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0");
    (void)file_write_setting("/proc/sys/net/ipv4/ping_group_range", "0 2147483647");
}

/* Applies the pod's sysctls. /proc/sys refers to the namespaces of the process that opens it. */
static int set_sysctls(const struct launch_pod *launch, struct step_failure *failure)
{
    for (size_t i = 0; i < launch->sysctls_count; i++) {
        const struct runtime_env *sysctl = &launch->sysctls[i];
        char path[256];
        TEXT_FORMAT(path, "/proc/sys/%s", sysctl->name);
        for (char *c = path + strlen("/proc/sys/"); *c != '\0'; c++)
            *c = *c == '.' ? '/' : *c;
        int fd = open(path, O_WRONLY | O_CLOEXEC);
        if (fd < 0 || write(fd, sysctl->value, strlen(sysctl->value)) < 0)
            return step_fail(failure, STEP_NAMESPACES, errno, "cannot set sysctl %s = %s",
                             sysctl->name, sysctl->value);
        close(fd);
    }
    return 0;
}

/* Turns each volume into a shared mount in the pod's namespace. Submounts then propagate between
 * containers and disappear with the pod. */
static int share_volumes(const struct launch_pod *launch, struct step_failure *failure)
{
    for (size_t i = 0; i < launch->shared_count; i++) {
        const char *path = launch->shared[i];
        if (mount(path, path, NULL, MS_BIND | MS_REC, NULL) < 0 ||
            mount(NULL, path, NULL, MS_SHARED | MS_REC, NULL) < 0)
            return step_fail(failure, STEP_VOLUME, errno, "cannot share mount %s within the pod",
                             path);
    }
    return 0;
}

/* Drops all privileges by switching to an empty root and to user nobody. */
static int drop_everything(const char *empty_dir, int users_fd, struct step_failure *failure)
{
    if (chdir(empty_dir) < 0 || chroot(".") < 0)
        return step_fail(failure, STEP_PIVOT, errno, "%s", empty_dir);
    if (users_fd >= 0 && setns(users_fd, CLONE_NEWUSER) < 0)
        return step_fail(failure, STEP_IDENTITY, errno, "cannot enter the pod's user namespace");
    if (setgroups(0, NULL) < 0 || setresgid(NOBODY, NOBODY, NOBODY) < 0 ||
        setresuid(NOBODY, NOBODY, NOBODY) < 0 || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0)
        return step_fail(failure, STEP_IDENTITY, errno, "cannot switch to user nobody");
    return 0;
}

static int run_pause(const struct launch_pod *launch, const struct child_fds *fds,
                     struct step_failure *failure)
{
    (void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
    setup_close_others(fds);
    if (setsid() < 0)
        return step_fail(failure, STEP_NAMESPACES, errno, "setsid");
    /* The OOM killer should pick the pause process last. Kubernetes also uses -998. */
    if (setup_cgroups(&launch->cgroups, failure) < 0 || setup_oom_score(-998, failure) < 0)
        return -1;
    int users_fd = -1;
    if (launch->users_base != 0) {
        users_fd = users_create(launch->users_base, RUNTIME_USERS_COUNT,
                                CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS);
        if (users_fd < 0)
            return step_fail(failure, STEP_NAMESPACES, errno, "cannot create a user namespace");
    }
    if (sethostname(launch->hostname, strlen(launch->hostname)) < 0)
        return step_fail(failure, STEP_HOSTNAME, errno, "%s", launch->hostname);
    if (fds->target_pidfd >= 0) {
        if (setns(fds->target_pidfd, CLONE_NEWNET) < 0)
            return step_fail(failure, STEP_NAMESPACES, errno,
                             "cannot join the other pod's network");
    } else if (!launch->host_network) {
        if (raise_loopback(failure) < 0)
            return -1;
        relax_network();
    }
    if (set_sysctls(launch, failure) < 0)
        return -1;
    if (mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0)
        return step_fail(failure, STEP_NAMESPACES, errno,
                         "cannot set mount propagation in the new mount namespace");
    if (setup_volumes(launch, users_fd, fds->node_net_fd, failure) < 0 ||
        share_volumes(launch, failure) < 0 ||
        drop_everything(launch->empty_dir, users_fd, failure) < 0)
        return -1;
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    if (write(fds->error_fd, &(char){CHILD_READY}, 1) != 1)
        return step_fail(failure, STEP_EXEC, errno, "report");
    char name[] = "pause";
    char *argv[] = {name, NULL};
    char *environment[] = {NULL};
    sys_execveat(fds->pause_image_fd, argv, environment, AT_EMPTY_PATH);
    return step_fail(failure, STEP_EXEC, errno, "cannot execute the pause program");
}

void child_pod(const struct launch_pod *launch, const struct child_fds *fds)
{
    struct step_failure failure;
    run_pause(launch, fds, &failure);
    ssize_t ignored = write(fds->error_fd, &failure, sizeof(failure));
    (void)ignored;
    _exit(128);
}
