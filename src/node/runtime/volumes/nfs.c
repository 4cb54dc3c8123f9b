/* Mounts an NFS 4 export without mount.nfs. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/text.h"
#include "os/file.h"
#include "os/sockaddr.h"
#include "src/node/runtime/volumes/driver.h"

#define NFS_PORT       2049
#define CONNECT_MS_MAX 5000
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
    for (size_t i = 0; i < ARRAY_LENGTH(flags); i++)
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
        if (flag == 0 && !(length == 2 && string_has_prefix(text, "rw")))
            buf_printf(&options->text, ",%.*s", (int)length, text);
        if (string_has_prefix(text, "vers=") || string_has_prefix(text, "nfsvers="))
            options->has_version = true;
        if (string_has_prefix(text, "port="))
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
    fd_auto_t fd = sockaddr_socket(&address, SOCK_STREAM | SOCK_NONBLOCK, &sockaddr);
    if (fd < 0)
        return -1;
    int result = connect(fd, &sockaddr.sa, size_bytes);
    if (result < 0 && errno == EINPROGRESS)
        result = finish_connect(fd);
    if (result == 0)
        result = getsockname(fd, &sockaddr.sa, &size_bytes);
    if (result == 0) {
        address = sockaddr_to_address(&sockaddr.sa);
        address_format_ip(address.ip, ret_own);
    }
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
static int mount_newest(const struct volume_mount *request, const char *source, const char *own,
                        const struct options *options)
{
    static const char *const versions[] = {"vers=4.2,", "vers=4.1,", "vers=4.0,"};
    size_t count = options->has_version ? 1 : ARRAY_LENGTH(versions);
    unsigned long flags = options->flags | MS_NOSUID | MS_NODEV;
    for (size_t i = 0; i < count; i++) {
        char text[OPTIONS_BYTES + 1];
        /* nosharecache keeps a forced unmount (storage/unreachable_file_server.c) from affecting
         * other mounts. */
        int length =
            snprintf(text, sizeof(text), "%saddr=%s,clientaddr=%s,nosharecache%s",
                     options->has_version ? "" : versions[i], request->volume->remote.address, own,
                     options->text.size_bytes > 0 ? (const char *)options->text.data : "");
        errno = E2BIG;
        if ((size_t)length >= sizeof(text))
            return -1;
        if (mount(source, request->target, "nfs4", flags, text) == 0)
            return 0;
        if (errno != EPROTONOSUPPORT && errno != EINVAL)
            return -1;
    }
    return -1;
}

int volume_mount_nfs(const struct volume_mount *request, struct step_failure *failure)
{
    const struct runtime_remote *remote = &request->volume->remote;
    struct options options = {.port = NFS_PORT};
    char own[ADDRESS_TEXT_BYTES_MAX] = "";
    struct buf source = BUF_INIT;
    bool is_ipv6 = strchr(remote->server, ':') != NULL;
    buf_printf(&source, is_ipv6 ? "[%s]:%s" : "%s:%s", remote->server, remote->path);
    buf_init(&options.text, OPTIONS_BYTES);
    read_options(remote->options, &options);
    if (probe_server(remote->address, options.port, own) < 0)
        return step_fail(failure, STEP_VOLUME, errno, "cannot connect to NFS server %s (%s)",
                         remote->server, remote->address);
    if (mkdir(request->target, 0700) < 0 && errno != EEXIST)
        return step_fail(failure, STEP_VOLUME, errno, "%s", request->target);
    if (mount_newest(request, buf_text(&source), own, &options) < 0)
        return step_fail(failure, STEP_VOLUME, errno, "cannot mount NFS volume %s: %s",
                         buf_text(&source), hint_for(errno));
    buf_fini(&source);
    buf_fini(&options.text);
    return 0;
}
