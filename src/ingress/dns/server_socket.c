#include "src/ingress/dns/server_socket.h"

#include <errno.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/ioctl.h>

#include "base/array.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "os/file.h"
#include "os/sockaddr.h"

/* Over TCP, each message is prefixed with its size (RFC 1035 4.2.2). */
#define PREFIX_BYTES 2

struct server_socket {
    uv_poll_t poll;
    int fd;
    bool is_tcp;
    struct buf tcp_data; /* The query until the connection is established, then the response. */
    server_socket_fn *received;
    void *user;
};

static void on_closed(uv_handle_t *handle)
{
    struct server_socket *socket = handle->data;
    buf_fini(&socket->tcp_data);
    mem_free(socket);
}

void server_socket_close(struct server_socket *socket)
{
    if (socket == NULL)
        return;
    uv_close((uv_handle_t *)&socket->poll, on_closed);
    fd_close(socket->fd);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    static uint8_t data[DNS_MESSAGE_BYTES_MAX];
    struct server_socket *socket = poll->data;
    struct buf *input = &socket->tcp_data;
    ssize_t count = recv(socket->fd, data, sizeof(data), 0);
    if (status == 0 && count < 0 && errno == EAGAIN)
        return;
    if (status < 0 || count <= 0) {
        socket->received(socket->user, (struct bytes){0});
    } else if (!socket->is_tcp) {
        socket->received(socket->user, (struct bytes){data, (size_t)count});
    } else {
        buf_append(input, data, (size_t)count);
        size_t size_bytes =
            input->size_bytes >= PREFIX_BYTES ? load_be(input->data, PREFIX_BYTES) : 0;
        if (input->size_bytes >= PREFIX_BYTES + size_bytes)
            socket->received(socket->user, (struct bytes){input->data + PREFIX_BYTES, size_bytes});
    }
}

static bool send_whole(const struct server_socket *socket, struct bytes data)
{
    return send(socket->fd, data.data, data.size_bytes, MSG_NOSIGNAL) == (ssize_t)data.size_bytes;
}

/* A query always fits in the send buffer of a new connection. */
static void on_connected(uv_poll_t *poll, int status, int events)
{
    struct server_socket *socket = poll->data;
    bool is_sent = status == 0 && send_whole(socket, bytes_of_buf(&socket->tcp_data));
    buf_clear(&socket->tcp_data);
    if (!is_sent || uv_poll_start(poll, UV_READABLE, on_readable) < 0)
        socket->received(socket->user, (struct bytes){0});
}

bool server_socket_send(struct server_socket *socket, struct bytes message)
{
    if (!socket->is_tcp)
        return send_whole(socket, message) &&
               uv_poll_start(&socket->poll, UV_READABLE, on_readable) == 0;
    buf_append_be(&socket->tcp_data, message.size_bytes, PREFIX_BYTES);
    buf_append_bytes(&socket->tcp_data, message);
    return uv_poll_start(&socket->poll, UV_WRITABLE, on_connected) == 0;
}

uint16_t server_socket_port(const struct server_socket *socket)
{
    struct sockaddr_in6 address = {0}; /* An IPv4 address has its port at the same offset. */
    socklen_t size_bytes = sizeof(address);
    (void)getsockname(socket->fd, (struct sockaddr *)&address, &size_bytes);
    return ntohs(address.sin6_port);
}

/* Works like if_nametoindex(3), which would open a kind of socket that the sandbox forbids. */
static uint32_t interface_index(int fd, const struct dns_server_address *server)
{
    struct ifreq request = {0};
    memcpy(request.ifr_name, server->interface, sizeof(request.ifr_name));
    if (server->interface[0] != '\0' && ioctl(fd, SIOCGIFINDEX, &request) == 0)
        return (uint32_t)request.ifr_ifindex;
    return (uint32_t)strtoul(server->interface, NULL, 10);
}

/* Returns a socket that is connected or connecting, or -1. */
static int connect_to(const struct dns_server_address *server, int type)
{
    struct address address = {.port = DNS_PORT};
    union sockaddr_any to;
    ARRAY_COPY(address.ip, server->ip);
    int fd = sockaddr_socket(&address, type | SOCK_NONBLOCK, &to);
    if (fd < 0)
        return -1;
    if (to.sa.sa_family == AF_INET6)
        to.in6.sin6_scope_id = interface_index(fd, server);
    if (connect(fd, &to.sa, sizeof(to)) == 0 || errno == EINPROGRESS)
        return fd;
    fd_close(fd);
    return -1;
}

struct server_socket *server_socket_open(uv_loop_t *loop, const struct dns_server_address *server,
                                         bool is_tcp, server_socket_fn *received, void *user)
{
    int fd = connect_to(server, is_tcp ? SOCK_STREAM : SOCK_DGRAM);
    if (fd < 0)
        return NULL;
    struct server_socket *socket = MEM_NEW(struct server_socket);
    *socket =
        (struct server_socket){.fd = fd, .is_tcp = is_tcp, .received = received, .user = user};
    if (uv_poll_init(loop, &socket->poll, fd) < 0) {
        fd_close(fd);
        mem_free(socket);
        return NULL;
    }
    socket->poll.data = socket;
    return socket;
}
