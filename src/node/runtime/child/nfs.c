/* Mounts NFS volumes in the pod's mount namespace, so that they disappear with its last process.
 * The mounts use the host network, because servers authorize the host's address. mount(2) can block
 * forever, so it runs in a separate process that is killed on timeout. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "os/file.h"
#include "os/sockaddr.h"
#include "setup.h"

#define NFS_PORT 2049
/* Timeouts for connecting to one server and for mounting all of a pod's volumes. */
#define CONNECT_MS_MAX 5000
#define MOUNT_MS_MAX   30000
#define OPTIONS_BYTES  4095 /* mount(2) accepts at most one page of options. */

/* ---- Mount options (nfs(5)), split into mount(2) flags and the data string */

struct options {
    unsigned long flags;
    struct buf text;
    bool has_version;
    uint16_t port;
};

static unsigned long flag_of(const char *option, size_t length)
{
    static const struct {
        const char *name;
        unsigned long flag;
    } flags[] = {{"ro", MS_RDONLY},
                 {"noatime", MS_NOATIME},
                 {"nodiratime", MS_NODIRATIME},
                 {"noexec", MS_NOEXEC},
                 {"sync", MS_SYNCHRONOUS}};
    for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++)
        if (strlen(flags[i].name) == length && strncmp(flags[i].name, option, length) == 0)
            return flags[i].flag;
    return 0;
}

static void read_options(const char *text, struct options *options)
{
    while (text != NULL && *text != '\0') {
        size_t length = strcspn(text, ",");
        unsigned long flag = flag_of(text, length);
        options->flags |= flag;
        if (flag == 0 && !(length == 2 && strncmp(text, "rw", 2) == 0))
            buf_printf(&options->text, ",%.*s", (int)length, text);
        if (strncmp(text, "vers=", 5) == 0 || strncmp(text, "nfsvers=", 8) == 0)
            options->has_version = true;
        if (strncmp(text, "port=", 5) == 0)
            options->port = (uint16_t)strtoul(text + 5, NULL, 10);
        text += length + (text[length] == ',');
    }
}

/* ---- Server reachability */

static int finish_connect(int fd)
{
    struct pollfd polled = {.fd = fd, .events = POLLOUT};
    int errnum = 0;
    socklen_t size_bytes = sizeof(errnum);
    int count = poll(&polled, 1, CONNECT_MS_MAX);
    if (count == 0)
        errno = ETIMEDOUT;
    if (count <= 0 || getsockopt(fd, SOL_SOCKET, SO_ERROR, &errnum, &size_bytes) < 0)
        return -1;
    errno = errnum;
    return errnum == 0 ? 0 : -1;
}

/* Checks that the server accepts connections, since the kernel would retry for minutes. `ret_own`
 * receives the local address, for the clientaddr option. */
static int probe_server(const char *ip, uint16_t port, char ret_own[static ADDRESS_TEXT_BYTES_MAX])
{
    struct address address;
    struct error ignored = ERROR_INIT;
    union sockaddr_any sockaddr;
    socklen_t size_bytes = sizeof(sockaddr);
    if (address_parse(ip, port, &address, &ignored) < 0) {
        errno = EDESTADDRREQ;
        return -1;
    }
    int fd = sockaddr_socket(&address, SOCK_STREAM | SOCK_NONBLOCK, &sockaddr);
    if (fd < 0)
        return -1;
    int result = connect(fd, &sockaddr.sa, size_bytes);
    if (result < 0 && errno == EINPROGRESS)
        result = finish_connect(fd);
    if (result == 0)
        result = getsockname(fd, &sockaddr.sa, &size_bytes);
    if (result == 0) {
        address = sockaddr_to_address(&sockaddr.sa);
        (void)address_format_ip(address.ip, ret_own);
    }
    fd_close(fd);
    return result;
}

/* ---- Mounting */

static const char *hint_for(int errnum)
{
    return errnum == ENODEV            ? "this node's kernel cannot mount NFS (module nfsv4)"
           : errnum == EACCES          ? "the server denied access to this node"
           : errnum == EPERM           ? "the server denied access to this node"
           : errnum == ENOENT          ? "the server has no such directory"
           : errnum == EPROTONOSUPPORT ? "the server does not support this version of NFS 4"
                                       : "mount";
}

/* Mounts with the newest version that both sides support, like mount.nfs4. */
static int mount_newest(const struct launch_nfs *nfs, const char *source, const char *own,
                        const struct options *options)
{
    static const char *const versions[] = {"vers=4.2,", "vers=4.1,", "vers=4.0,"};
    size_t count = options->has_version ? 1 : sizeof(versions) / sizeof(versions[0]);
    unsigned long flags = options->flags | MS_NOSUID | MS_NODEV;
    for (size_t i = 0; i < count; i++) {
        char text[OPTIONS_BYTES + 1];
        /* nosharecache keeps a forced unmount (storage/nfs_abort.c) from affecting other mounts. */
        int length = snprintf(text, sizeof(text), "%saddr=%s,clientaddr=%s,nosharecache%s",
                              options->has_version ? "" : versions[i], nfs->nfs.address, own,
                              options->text.size_bytes > 0 ? (const char *)options->text.data : "");
        errno = E2BIG;
        if ((size_t)length >= sizeof(text))
            return -1;
        if (mount(source, nfs->target, "nfs4", flags, text) == 0)
            return 0;
        if (errno != EPROTONOSUPPORT && errno != EINVAL)
            return -1;
    }
    return -1;
}

static int mount_one(const struct launch_nfs *nfs, struct step_failure *failure)
{
    struct options options = {.port = NFS_PORT};
    char own[ADDRESS_TEXT_BYTES_MAX] = "";
    struct buf source = BUF_INIT;
    bool is_ipv6 = strchr(nfs->nfs.server, ':') != NULL;
    buf_printf(&source, is_ipv6 ? "[%s]:%s" : "%s:%s", nfs->nfs.server, nfs->nfs.path);
    buf_init(&options.text, OPTIONS_BYTES);
    read_options(nfs->nfs.options, &options);
    if (probe_server(nfs->nfs.address, options.port, own) < 0)
        return step_fail(failure, STEP_VOLUME, errno, "cannot connect to NFS server %s (%s)",
                         nfs->nfs.server, nfs->nfs.address);
    if (mkdir(nfs->target, 0700) < 0 && errno != EEXIST)
        return step_fail(failure, STEP_VOLUME, errno, "%s", nfs->target);
    if (mount_newest(nfs, buf_text(&source), own, &options) < 0)
        return step_fail(failure, STEP_VOLUME, errno, "cannot mount NFS volume %s: %s",
                         buf_text(&source), hint_for(errno));
    buf_fini(&source);
    buf_fini(&options.text);
    return 0;
}

static void mount_all(const struct launch_pod *launch, int node_net_fd,
                      struct step_failure *failure)
{
    if (node_net_fd >= 0 && setns(node_net_fd, CLONE_NEWNET) < 0) {
        (void)step_fail(failure, STEP_NAMESPACES, errno, "cannot enter the host network namespace");
        return;
    }
    for (size_t i = 0; i < launch->nfs_count; i++)
        if (mount_one(&launch->nfs[i], failure) < 0)
            return;
}

/* Waits for the mount process. Sets `failure->step` to STEP_NONE if all volumes were mounted. */
static void wait_for(pid_t pid, int fd, struct step_failure *failure)
{
    struct pollfd polled = {.fd = fd, .events = POLLIN};
    if (poll(&polled, 1, MOUNT_MS_MAX) == 0) {
        /* Do not wait: the process may be stuck in the kernel, and is reaped with the pod. */
        (void)kill(pid, SIGKILL);
        (void)step_fail(failure, STEP_VOLUME, 0,
                        "timed out after %d s mounting NFS volumes: the server accepts connections "
                        "but does not respond",
                        MOUNT_MS_MAX / 1000);
        return;
    }
    if (read(fd, failure, sizeof(*failure)) != (ssize_t)sizeof(*failure))
        (void)step_fail(failure, STEP_VOLUME, 0, "the process that mounts NFS volumes was killed");
    (void)waitpid(pid, NULL, 0);
}

/* Keeps each NFS mount busy by opening it in the pause process. A forced unmount
 * (storage/nfs_abort.c) then aborts pending requests without removing the mount, and can be
 * repeated. */
static int hold_all(const struct launch_pod *launch, struct step_failure *failure)
{
    for (size_t i = 0; i < launch->nfs_count; i++)
        if (open(launch->nfs[i].target, O_PATH | O_DIRECTORY) < 0) /* NOLINT: stays over exec */
            return step_fail(failure, STEP_VOLUME, errno, "%s", launch->nfs[i].target);
    return 0;
}

int setup_nfs(const struct launch_pod *launch, int node_net_fd, struct step_failure *failure)
{
    int fds[2];
    if (launch->nfs_count == 0)
        return 0;
    if (pipe2(fds, O_CLOEXEC) < 0)
        return step_fail(failure, STEP_VOLUME, errno, "pipe");
    pid_t pid = fork();
    if (pid < 0)
        return step_fail(failure, STEP_FORK, errno, "fork");
    *failure = (struct step_failure){.step = STEP_NONE};
    if (pid == 0) {
        mount_all(launch, node_net_fd, failure);
        _exit(write(fds[1], failure, sizeof(*failure)) == (ssize_t)sizeof(*failure) ? 0 : 1);
    }
    (void)close(fds[1]);
    wait_for(pid, fds[0], failure);
    (void)close(fds[0]);
    return failure->step == STEP_NONE ? hold_all(launch, failure) : -1;
}
