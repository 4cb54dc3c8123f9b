/* The forwarder of `shoal local`: an unprivileged process in the host's network namespace. It
 * forwards the API and Ingresses to the first node that accepts, and the nodes' DNS queries to the
 * host's name servers, which often listen only on loopback. Like inetd, it forks for each
 * connection or query. */
#include <errno.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/array.h"
#include "dns/config.h"
#include "network/local_network.h"
#include "os/file.h"
#include "os/sockaddr.h"
#include "runtime/nested.h"
#include "src/cmd/local/local.h"

#define TIMEOUT_S        2     /* For one node or name server, before the next is tried. */
#define BUFFER_BYTES     65536 /* Fits any datagram. */
#define REAP_INTERVAL_MS 1000

enum { DNS_TCP = LOCAL_PORTS_COUNT, DNS_UDP, LISTENERS_COUNT };

/* ---- One connection */

struct direction {
    uint8_t data[BUFFER_BYTES];
    size_t sent_bytes, size_bytes;
};

/* Copies without blocking, and sets `wait` to the event that it needs next. */
static bool copy_some(struct direction *direction, int from_fd, int to_fd, struct pollfd *wait)
{
    if (direction->sent_bytes == direction->size_bytes) {
        const ssize_t count = recv(from_fd, direction->data, BUFFER_BYTES, MSG_DONTWAIT);
        if (count < 0)
            return errno == EAGAIN;
        direction->sent_bytes = 0;
        direction->size_bytes = (size_t)count;
    }
    const ssize_t count =
        send(to_fd, direction->data + direction->sent_bytes,
             direction->size_bytes - direction->sent_bytes, MSG_DONTWAIT | MSG_NOSIGNAL);
    direction->sent_bytes += count > 0 ? (size_t)count : 0;
    if (direction->size_bytes == 0 || (count < 0 && errno != EAGAIN)) {
        shutdown(to_fd, SHUT_WR); /* The other direction may still have a response to deliver. */
        wait->fd = -1;
    } else if (direction->sent_bytes < direction->size_bytes) {
        *wait = (struct pollfd){.fd = to_fd, .events = POLLOUT};
    } else {
        *wait = (struct pollfd){.fd = from_fd, .events = POLLIN};
    }
    return true;
}

void local_relay(int client_fd, int server_fd, int cancel_fd)
{
    const int fds[2] = {client_fd, server_fd};
    struct direction directions[2];
    struct pollfd waits[3] = {[2] = {.fd = cancel_fd, .events = POLLIN}};
    for (int i = 0; i < 2; i++) {
        directions[i].sent_bytes = directions[i].size_bytes = 0;
        waits[i] = (struct pollfd){.fd = fds[i], .events = POLLIN};
        setsockopt(fds[i], IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    }
    while ((waits[0].fd >= 0 || waits[1].fd >= 0) && poll(waits, 3, -1) > 0 &&
           waits[2].revents == 0)
        for (int i = 0; i < 2; i++)
            if (waits[i].revents != 0 && !copy_some(&directions[i], fds[i], fds[1 - i], &waits[i]))
                return;
}

int local_connect(struct address address, const char *interface, int type)
{
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    union sockaddr_any target;
    const int fd = sockaddr_socket(&address, type, &target);
    if (!address_is_ipv4(&address))
        target.in6.sin6_scope_id = if_nametoindex(interface);
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) == 0 &&
        connect(fd, &target.sa, sizeof(target)) == 0)
        return fd;
    fd_close(fd);
    return -1;
}

/* Ingresses have 8080 by default, which many projects publish. Such a port comes first, because the
 * user has asked for that number. */
static int connect_node(const struct local *local, int node, int port)
{
    static const uint16_t targets[LOCAL_PORTS_COUNT] = {
        AGENT_API_PORT_DEFAULT, AGENT_HTTP_PORT_DEFAULT, AGENT_HTTPS_PORT_DEFAULT};
    const uint32_t ip = local_node_ip(local, node);
    const int fd = port != LOCAL_API
                       ? local_connect(local_address(ip, local->ports[port]), "", SOCK_STREAM)
                       : -1;
    return fd >= 0 ? fd : local_connect(local_address(ip, targets[port]), "", SOCK_STREAM);
}

/* Prefers the same node for all connections, so that clients of the API read their own writes. */
static void forward_to_node(const struct local *local, int client_fd, int port)
{
    for (int node = 1; node <= LOCAL_NODES_MAX; node++) {
        /* A pidfd, which ends the relay when the node exits. */
        fd_auto_t node_fd = local_process_open(local_node_name(node).text);
        fd_auto_t server_fd = node_fd < 0 ? -1 : connect_node(local, node, port);
        if (server_fd >= 0) {
            local_relay(client_fd, server_fd, node_fd);
            return;
        }
    }
}

/* Reads the file each time, because a laptop's servers change with its network. */
static int connect_name_server(size_t index, int type)
{
    buf_auto_t text = BUF_INIT;
    struct dns_config config;
    struct address address = {.port = 53};
    file_read_optional("/etc/resolv.conf", BUFFER_BYTES, &text, &ERROR_INIT);
    dns_config_parse((struct bytes){(const uint8_t *)buf_text(&text), text.size_bytes}, &config);
    if (index >= config.servers_count)
        return -1;
    ARRAY_COPY(address.ip, config.servers[index].ip);
    return local_connect(address, config.servers[index].interface, type);
}

static void forward_to_name_server(int client_fd)
{
    fd_auto_t server_fd = -1;
    for (size_t i = 0; i < DNS_SERVERS_MAX && server_fd < 0; i++)
        server_fd = connect_name_server(i, SOCK_STREAM);
    if (server_fd >= 0)
        local_relay(client_fd, server_fd, -1);
}

/* ---- The listeners. Both functions return true if they have started a child. */

static bool accept_connection(const struct local *local, int listener_fd, int listener)
{
    fd_auto_t client_fd = accept(listener_fd, NULL, NULL);
    const pid_t child = client_fd < 0 ? -1 : fork();
    if (child != 0)
        return child > 0;
    if (listener == DNS_TCP)
        forward_to_name_server(client_fd);
    else
        forward_to_node(local, client_fd, listener);
    _exit(0);
}

static bool accept_query(int listener_fd)
{
    uint8_t data[BUFFER_BYTES];
    union sockaddr_any client;
    socklen_t client_bytes = sizeof(client);
    const ssize_t query_bytes =
        recvfrom(listener_fd, data, sizeof(data), 0, &client.sa, &client_bytes);
    const pid_t child = query_bytes < 0 ? -1 : fork();
    if (child != 0)
        return child > 0;
    ssize_t response_bytes = -1;
    for (size_t i = 0; i < DNS_SERVERS_MAX && response_bytes < 0; i++) {
        fd_auto_t server_fd = connect_name_server(i, SOCK_DGRAM);
        if (server_fd >= 0 && send(server_fd, data, (size_t)query_bytes, 0) >= 0)
            response_bytes = recv(server_fd, data, sizeof(data), 0);
    }
    if (response_bytes >= 0)
        sendto(listener_fd, data, (size_t)response_bytes, 0, &client.sa, client_bytes);
    _exit(0);
}

static int open_listener(const struct local *local, int listener, int *ret_fd, struct error *error)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    union sockaddr_any own;
    const bool is_stream = listener != DNS_UDP;
    struct address address = local_address(local_node_ip(local, 0), PODNET_LOCAL_DNS_PORT);
    if (listener < LOCAL_PORTS_COUNT)
        address =
            local_address(local->is_exposed ? INADDR_ANY : INADDR_LOOPBACK, local->ports[listener]);
    const int fd =
        sockaddr_socket(&address, (is_stream ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK, &own);
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){is_stream}, sizeof(int)) < 0 ||
        bind(fd, &own.sa, sizeof(own)) < 0 || (is_stream && listen(fd, SOMAXCONN) < 0))
        return error_set(error, ERROR_UNAVAILABLE, "cannot listen on %s: %s%s%s",
                         address_format(&address, text), strerror(errno),
                         listener < LOCAL_PORTS_COUNT ? "; choose another port with --" : "",
                         listener < LOCAL_PORTS_COUNT ? local_port_options[listener] : "");
    *ret_fd = fd;
    return 0;
}

/* Browsers try ::1 first for localhost, where another user could collect login links. A socket that
 * is bound but does not listen prevents that, and makes clients fall back to IPv4. */
static int reserve_ipv6_port(const struct local *local, int port, struct error *error)
{
    union sockaddr_any own;
    const struct address address = {.ip[15] = 1, .port = local->ports[port]};
    const int fd = sockaddr_socket(&address, SOCK_STREAM, &own);
    if (fd >= 0 && bind(fd, &own.sa, sizeof(own)) < 0 && errno == EADDRINUSE)
        return error_set(error, ERROR_UNAVAILABLE,
                         "[::1]:%u is in use; choose another port with --%s", address.port,
                         local_port_options[port]);
    return 0; /* The host may have no IPv6. */
}

static int run_forwarder(const struct local *local, const void *context, struct error *error)
{
    struct pollfd listeners[LISTENERS_COUNT];
    for (int i = 0; i < LISTENERS_COUNT; i++) {
        listeners[i] = (struct pollfd){.fd = -1, .events = POLLIN};
        if (open_listener(local, i, &listeners[i].fd, error) < 0 ||
            (i < LOCAL_PORTS_COUNT && !local->is_exposed && reserve_ipv6_port(local, i, error) < 0))
            return -1;
    }
    if (runtime_nested_enter(LOCAL_CGROUP, LOCAL_FORWARDER, error) < 0 ||
        local_process_register(LOCAL_FORWARDER, error) < 0 ||
        local_process_become(LOCAL_FORWARDER_ID, LOCAL_FORWARDER_ID, error) < 0)
        return -1;
    local_process_detach(-1);
    for (int children_count = 0;;) {
        poll(listeners, LISTENERS_COUNT, children_count > 0 ? REAP_INTERVAL_MS : -1);
        for (int i = 0; i < LISTENERS_COUNT; i++)
            if (listeners[i].revents != 0)
                children_count += i == DNS_UDP ? accept_query(listeners[i].fd)
                                               : accept_connection(local, listeners[i].fd, i);
        while (waitpid(-1, NULL, children_count < LOCAL_CHILDREN_MAX ? WNOHANG : 0) > 0)
            children_count--;
    }
}

int local_forwarder_start(const struct local *local, struct error *error)
{
    if (local_process_kill(LOCAL_FORWARDER, error) < 0)
        return -1;
    return local_process_run(local, run_forwarder, NULL, error);
}
