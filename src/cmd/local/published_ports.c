/* Opens the ports that a node publishes on the host's localhost, as Docker does. Each node has
 * one such process. They share a port with SO_REUSEPORT, so it works while any of them runs.
 *
 * The process needs root to create sockets in the host's network namespace. It reads nothing from
 * them, and forks an unprivileged child for each TCP connection and each UDP port. */
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/json/dump.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/object/local_ports.h"
#include "network/ports.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/sockaddr.h"
#include "registry/registry.h"
#include "src/cmd/installation.h"
#include "src/cmd/local/local.h"

#define REFRESH_MS     250
#define LIST_BYTES_MAX (1 << 20)

struct publisher {
    int node;
    uint32_t node_ip;
    int host_netns_fd, node_netns_fd;
    struct local_published ports;
    /* For each of `ports`; -1 if it is not open. For UDP, this is a socket pair to the child that
     * has the port. The child exits when the pair is closed, and its own exit closes the pair. */
    struct pollfd listeners[LOCAL_PUBLISHED_MAX];
    json_t *reported;
    int children_count;
};

/* ---- The list of ports */

static size_t find_published(const struct local_published *ports,
                             const struct local_published_port *wanted)
{
    size_t index = 0;
    while (index < ports->count && (ports->items[index].port != wanted->port ||
                                    ports->items[index].is_udp != wanted->is_udp))
        index++;
    return index;
}

static bool is_relayed(const struct podnet_local_ports *relayed, uint16_t port)
{
    for (size_t i = 0; i < relayed->count; i++)
        if (relayed->items[i] == port)
            return true;
    return false;
}

void local_published_parse(const char *text, uint32_t node_ip,
                           const struct podnet_local_ports *relayed,
                           struct local_published *ret_ports)
{
    unsigned protocol = 0, ip = 0, port = 0;
    ret_ports->count = 0;
    for (int length = 0; sscanf(text, "%u %u %u%n", &protocol, &ip, &port, &length) == 3;
         text += length) {
        const bool is_on_node = ip == INADDR_ANY || ip == node_ip;
        const struct local_published_port item = {.ip = is_on_node ? node_ip : ip,
                                                  .port = (uint16_t)port,
                                                  .is_udp = protocol == IPPROTO_UDP};
        const size_t index = find_published(ret_ports, &item);
        const bool is_first_on_loopback = ip >> 24 == IN_LOOPBACKNET && index == ret_ports->count;
        /* A pod must not take the place of a registry or a proxy while that is down. */
        const bool is_allowed =
            item.is_udp || (protocol == IPPROTO_TCP && !is_relayed(relayed, item.port));
        if (index == LOCAL_PUBLISHED_MAX || !is_allowed || !(is_on_node || is_first_on_loopback))
            continue;
        ret_ports->items[index] = item;
        ret_ports->count += index == ret_ports->count;
    }
}

static void read_published(const struct publisher *publisher, struct local_published *ret_ports)
{
    buf_auto_t text = BUF_INIT;
    struct podnet_local_ports relayed = {.count = 0};
    const struct local_string path = local_format(LOCAL_RUN_DIR "/%s/" PODNET_PUBLISHED_PORTS_FILE,
                                                  local_node_name(publisher->node).text);
    file_read_optional(path.text, LIST_BYTES_MAX, &text, &ERROR_INIT);
    if (text.size_bytes > 0)
        local_loopback_ports(REGISTRY_CONFIG_FILE, "/etc/hosts", &relayed);
    local_published_parse(buf_text(&text), publisher->node_ip, &relayed, ret_ports);
}

/* ---- Listeners */

/* Returns a socket that is bound to the port of the host, or -1. With UDP, SO_REUSEADDR would let
 * it take the datagrams of another program. */
static int bind_on_host(const struct publisher *publisher, uint16_t port, int type)
{
    union sockaddr_any own;
    const struct address address = local_address(INADDR_LOOPBACK, port);
    if (setns(publisher->host_netns_fd, CLONE_NEWNET) < 0)
        return -1;
    const int fd = sockaddr_socket(&address, type | SOCK_NONBLOCK, &own);
    if (setns(publisher->node_netns_fd, CLONE_NEWNET) < 0)
        _exit(1); /* Its children would connect to the host's ports instead of the node's. */
    if (fd >= 0 &&
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){type == SOCK_STREAM}, sizeof(int)) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int)) == 0 &&
        bind(fd, &own.sa, sizeof(own)) == 0 && (type != SOCK_STREAM || listen(fd, SOMAXCONN) == 0))
        return fd;
    fd_close(fd);
    return -1;
}

/* Leaves a child with these two descriptors as its stdin and stdout, and without privileges. It
 * must close the listeners, or it would keep their ports. */
static void confine_child(int in_fd, int out_fd)
{
    if (dup2(in_fd, STDIN_FILENO) < 0 || dup2(out_fd, STDOUT_FILENO) < 0)
        _exit(1);
    closefrom(STDERR_FILENO + 1);
    if (local_process_become(LOCAL_FORWARDER_ID, LOCAL_FORWARDER_ID, &ERROR_INIT) < 0)
        _exit(1);
}

/* Returns the port's entry for `publisher.listeners`. */
static int open_udp_port(struct publisher *publisher, const struct local_published_port *port)
{
    int pair[2];
    fd_auto_t fd = bind_on_host(publisher, port->port, SOCK_DGRAM);
    if (fd < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return -1;
    const pid_t child = fork();
    if (child == 0) {
        confine_child(fd, pair[1]);
        local_relay_datagrams(STDIN_FILENO, local_address(port->ip, port->port), STDOUT_FILENO);
        _exit(0);
    }
    publisher->children_count += child > 0;
    fd_close(pair[1]);
    return pair[0];
}

static void report_ports(struct publisher *publisher)
{
    json_auto_t *report = json_object();
    for (size_t i = 0; i < publisher->ports.count; i++) {
        const struct local_published_port *port = &publisher->ports.items[i];
        const struct local_string key =
            local_format(MODEL_LOCAL_PORT_KEY_FORMAT, port->port, port->is_udp ? "udp" : "tcp");
        json_object_set_new(report, key.text, json_boolean(publisher->listeners[i].fd >= 0));
    }
    if (json_equal(report, publisher->reported))
        return;
    MEM_AUTO char *text = json_dump_text(report, JSON_COMPACT);
    const struct local_string path =
        local_format(MODEL_LOCAL_PORTS_PATH_FORMAT, local_node_name(publisher->node).text);
    if (installation_write(path.text, text, strlen(text), 0644, &ERROR_INIT) < 0)
        return;
    json_decref(publisher->reported);
    publisher->reported = json_incref(report);
}

/* A port that another program has is tried again each time. While the forwarder restarts, its ports
 * only seem to be free. */
static void refresh_listeners(struct publisher *publisher)
{
    struct local_published wanted;
    struct pollfd listeners[LOCAL_PUBLISHED_MAX];
    read_published(publisher, &wanted);
    for (size_t i = 0; i < wanted.count; i++) {
        const struct local_published_port *port = &wanted.items[i];
        const size_t old = find_published(&publisher->ports, port);
        listeners[i] = (struct pollfd){.fd = -1, .events = POLLIN};
        /* The child of a UDP port cannot change the address that it was started with. */
        if (old < publisher->ports.count &&
            (!port->is_udp || publisher->ports.items[old].ip == port->ip)) {
            listeners[i].fd = publisher->listeners[old].fd;
            publisher->listeners[old].fd = -1;
        }
        if (listeners[i].fd < 0 && local_process_runs(LOCAL_FORWARDER))
            listeners[i].fd = port->is_udp ? open_udp_port(publisher, port)
                                           : bind_on_host(publisher, port->port, SOCK_STREAM);
    }
    for (size_t i = 0; i < publisher->ports.count; i++)
        fd_close(publisher->listeners[i].fd);
    publisher->ports = wanted;
    memcpy(publisher->listeners, listeners, wanted.count * sizeof(listeners[0]));
    report_ports(publisher);
}

/* ---- Connections */

static bool accept_client(const struct publisher *publisher, size_t index)
{
    fd_auto_t client_fd = accept(publisher->listeners[index].fd, NULL, NULL);
    const pid_t child = client_fd < 0 ? -1 : fork();
    if (child != 0)
        return child > 0;
    confine_child(client_fd, client_fd);
    const int server_fd = local_connect(
        local_address(publisher->ports.items[index].ip, publisher->ports.items[index].port), "",
        SOCK_STREAM);
    if (server_fd >= 0)
        local_relay(STDIN_FILENO, server_fd, -1);
    _exit(0);
}

static void serve_port(struct publisher *publisher, size_t index)
{
    if (!publisher->ports.items[index].is_udp) {
        publisher->children_count += accept_client(publisher, index);
        return;
    }
    /* The child of this UDP port has exited. The next refresh starts another. */
    fd_close(publisher->listeners[index].fd);
    publisher->listeners[index].fd = -1;
}

void local_publisher_start(const struct local *local, int node, int host_netns_fd)
{
    if (fork() != 0)
        return;
    prctl(PR_SET_NAME, "shoal-publisher");
    struct publisher publisher = {.node = node,
                                  .node_ip = local_node_ip(local, node),
                                  .host_netns_fd = host_netns_fd,
                                  .node_netns_fd = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC)};
    for (uint64_t refresh_ms = 0;;) {
        if (monotonic_ms() >= refresh_ms) {
            refresh_listeners(&publisher);
            refresh_ms = monotonic_ms() + REFRESH_MS;
        }
        poll(publisher.listeners, publisher.ports.count, REFRESH_MS);
        for (size_t i = 0; i < publisher.ports.count; i++)
            if (publisher.listeners[i].revents != 0)
                serve_port(&publisher, i);
        while (waitpid(-1, NULL, publisher.children_count < LOCAL_CHILDREN_MAX ? WNOHANG : 0) > 0)
            publisher.children_count--;
    }
}
