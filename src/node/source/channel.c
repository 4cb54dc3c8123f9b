#include "src/node/source/channel.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"

#define BODY_BYTES_MAX ((size_t)64 << 10)
#define FDS_BYTES      (IMAGE_TREE_LANES * sizeof(int))

/* Sends or receives the downloader's ends of the lanes. */
static int pass_lanes(int fd, int fds[static IMAGE_TREE_LANES], bool sends, struct error *error)
{
    alignas(struct cmsghdr) char control[CMSG_SPACE(FDS_BYTES)] = {0};
    const struct cmsghdr header = {
        .cmsg_len = CMSG_LEN(FDS_BYTES), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    char byte = 0;
    struct msghdr message = {.msg_iov = &(struct iovec){&byte, 1},
                             .msg_iovlen = 1,
                             .msg_control = control,
                             .msg_controllen = sizeof(control)};
    memcpy(control, &header, sizeof(header));
    memcpy(control + CMSG_LEN(0), fds, FDS_BYTES);
    if ((sends ? sendmsg(fd, &message, 0) : recvmsg(fd, &message, 0)) != 1 ||
        (message.msg_flags & MSG_CTRUNC) != 0)
        return error_set_errno(error, errno, "cannot connect to the download");
    memcpy(fds, control + CMSG_LEN(0), FDS_BYTES);
    return 0;
}

/* ---- The downloader */

int channel_accept(int client_fd, int ret_fds[static IMAGE_TREE_LANES], struct error *error)
{
    memset(ret_fds, -1, FDS_BYTES);
    return pass_lanes(client_fd, ret_fds, false, error);
}

int channel_send(int fd, enum channel_packet type, struct bytes body, struct error *error)
{
    uint8_t byte = (uint8_t)type;
    size_t sent_bytes = 0;
    do {
        const struct iovec parts[] = {{&byte, 1},
                                      {(void *)((uintptr_t)body.data + sent_bytes),
                                       min_u64(body.size_bytes - sent_bytes, BODY_BYTES_MAX)}};
        if (writev(fd, parts, 2) < 0)
            return error_set_errno(error, errno, "cannot forward the download");
        sent_bytes += parts[1].iov_len;
    } while (sent_bytes < body.size_bytes);
    return 0;
}

/* ---- The client */

int source_client_open(struct source_client *client, int fd, struct error *error)
{
    int others[IMAGE_TREE_LANES], pair[2];
    while (client->count < IMAGE_TREE_LANES &&
           socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) == 0) {
        others[client->count] = pair[1];
        client->fds[client->count++] = pair[0];
    }
    const int result = client->count == IMAGE_TREE_LANES
                           ? pass_lanes(fd, others, true, error)
                           : error_set_errno(error, errno, "cannot prepare the download");
    for (size_t i = 0; i < client->count; i++)
        fd_close(others[i]);
    return result;
}

void source_client_close(struct source_client *client)
{
    while (client->count > 0)
        fd_close(client->fds[--client->count]);
}

static int fail_as_killed(struct error *error)
{
    error_set(error, ERROR_UNAVAILABLE, "the download was killed");
    error->errnum = EPIPE;
    return -1;
}

static int read_response(struct source_client *client, struct image_tree_transfer *transfer,
                         struct error *error)
{
    MEM_AUTO char *packet = mem_alloc(BODY_BYTES_MAX + 2, 1);
    struct pollfd polled = {.fd = client->fds[transfer->lane], .events = POLLIN};
    char *body = packet + 1;
    while (transfer->stopped == NULL || !atomic_load(transfer->stopped)) {
        uint64_t pause_ms = 0;
        packet[0] = CHANNEL_DATA;
        const ssize_t size = poll(&polled, 1, IMAGE_TREE_POLL_MS) > 0
                                 ? recv(polled.fd, packet, BODY_BYTES_MAX + 1, MSG_DONTWAIT) - 1
                                 : 0;
        if (size < 0)
            return fail_as_killed(error);
        body[size] = '\0';
        if (packet[0] == CHANNEL_END) {
            TEXT_FORMAT(transfer->checksum, "%.64s", body);
            return 0;
        }
        if (packet[0] == CHANNEL_PAUSE && size == sizeof(pause_ms)) {
            memcpy(&pause_ms, body, sizeof(pause_ms));
            atomic_store(&client->resume_ms, monotonic_ms() + pause_ms);
        } else if (packet[0] != CHANNEL_DATA) {
            return error_set(error,
                             packet[0] == CHANNEL_UNAVAILABLE ? ERROR_UNAVAILABLE : ERROR_DENIED,
                             "%s", body);
        }
        if (transfer->sink.write(transfer->sink.context, body,
                                 packet[0] == CHANNEL_DATA ? (size_t)size : 0, error) < 0)
            return -1;
    }
    return error_set(error, ERROR_DENIED, "canceled");
}

int source_client_list(struct source_client *client, const struct image_sink *sink,
                       struct error *error)
{
    return read_response(client, &(struct image_tree_transfer){.sink = *sink}, error);
}

int source_client_read(struct source_client *client, struct image_tree_transfer *transfer,
                       struct error *error)
{
    const struct channel_request request = {transfer->index, transfer->have_bytes};
    return send(client->fds[transfer->lane], &request, sizeof(request), MSG_DONTWAIT) < 0
               ? fail_as_killed(error)
               : read_response(client, transfer, error);
}

void source_clean_message(struct error *error)
{
    for (char *c = error->message; *c != '\0'; c++)
        *c = *c >= ' ' && *c <= '~' ? *c : '?';
}
