#include "src/agent/ingress_proxy/settings.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include <sys/socket.h>

#include "base/bytes.h"
#include "ingress/feed.h"
#include "os/file.h"
#include "os/space.h"
#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/builtin_dns_names.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"

/* Returns an unlinked file in which holes can be punched, or -1 with errno. */
static int open_spool_file(const char *data_dir, struct space *ret_space)
{
    const int fd = open(data_dir, O_TMPFILE | O_EXCL | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0 || (fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 1) == 0 &&
                   space_of_fd(fd, ret_space) == 0))
        return fd;
    fd_close(fd);
    return -1;
}

/* Sends the first byte of `frames` with the file. The connection is new, so this does not block.
 * If it fails, the proxy has exited, and the next one gets a file of its own. */
static void pass_file(int fd, int file_fd, struct buf *frames)
{
    alignas(struct cmsghdr) char rights[CMSG_SPACE(sizeof(file_fd))] = {0};
    struct msghdr message = {.msg_iov = &(struct iovec){frames->data, 1},
                             .msg_iovlen = 1,
                             .msg_control = rights,
                             .msg_controllen = sizeof(rights)};
    struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    header->cmsg_len = CMSG_LEN(sizeof(file_fd));
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    memcpy(CMSG_DATA(header), &file_fd, sizeof(file_fd));
    if (sendmsg(fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL) == 1)
        buf_consume(frames, 1);
}

static void put_spool(const char *data_dir, int fd, struct buf *frames)
{
    buf_auto_t value = BUF_INIT;
    struct space space;
    fd_auto_t file_fd = open_spool_file(data_dir, &space);
    if (file_fd < 0) {
        agent_warn("cannot create a sparse file in %s, so model endpoints may reject large "
                   "requests: %s",
                   data_dir, strerror(errno));
        return;
    }
    ingress_put_u64(&value, space_level_bytes(space.total_bytes, SPACE_COPIES));
    ingress_put_frame(frames, INGRESS_SPOOL, (struct bytes){0}, bytes_of_buf(&value));
    pass_file(fd, file_fd, frames);
}

void ingress_settings_begin(const struct agent_options *options, int fd, struct buf *frames)
{
    buf_auto_t value = BUF_INIT;
    ingress_put_frame(frames, INGRESS_BEGIN, (struct bytes){0}, (struct bytes){0});
    put_spool(options->data_dir, fd, frames);
    ingress_put_string(&value, CLUSTER_DOMAIN);
    ingress_put_frame(frames, INGRESS_DOMAIN, (struct bytes){0}, bytes_of_buf(&value));
    table_entries_of_zone(frames);
    ingress_put_frame(frames, INGRESS_PROXY_PROTOCOL, (struct bytes){0},
                      (struct bytes){(const uint8_t *)options->proxy_protocol.items,
                                     options->proxy_protocol.count * sizeof(struct cidr)});
    ingress_put_frame(frames, INGRESS_TRUSTED_PROXIES, (struct bytes){0},
                      (struct bytes){(const uint8_t *)options->trusted_proxies.items,
                                     options->trusted_proxies.count * sizeof(struct cidr)});
}
