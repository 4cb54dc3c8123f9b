/* Opens the TCP ports that a node publishes on the host's localhost, as Docker does. Each node has
 * one such process. They share a port with SO_REUSEPORT, so it works while any of them runs.
 *
 * The process needs root to create sockets in the host's network namespace. It reads nothing from
 * them, and forks an unprivileged child for each connection. */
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
    struct pollfd listeners[LOCAL_PUBLISHED_MAX]; /* For each of `ports`; -1 if it is not open. */
    json_t *reported;
    int children_count;
};

/* ---- The list of ports */

static size_t find_published(const struct local_published *ports, uint16_t port)
{
    size_t index = 0;
    while (index < ports->count && ports->items[index].port != port)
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
    unsigned ip = 0, port = 0;
    ret_ports->count = 0;
    for (int length = 0; sscanf(text, "%u %u%n", &ip, &port, &length) == 2; text += length) {
        const size_t index = find_published(ret_ports, (uint16_t)port);
        const bool is_on_node = ip == INADDR_ANY || ip == node_ip;
        const bool is_first_on_loopback = ip >> 24 == IN_LOOPBACKNET && index == ret_ports->count;
        /* A pod must not take the place of a registry or a proxy while that is down. */
        if (index == LOCAL_PUBLISHED_MAX || is_relayed(relayed, (uint16_t)port) ||
            !(is_on_node || is_first_on_loopback))
            continue;
        ret_ports->items[index].port = (uint16_t)port;
        ret_ports->items[index].ip = is_on_node ? node_ip : ip;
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

/* Returns a listening socket, or -1. */
static int listen_on_host(const struct publisher *publisher, uint16_t port)
{
    union sockaddr_any own;
    const struct address address = local_address(INADDR_LOOPBACK, port);
    if (setns(publisher->host_netns_fd, CLONE_NEWNET) < 0)
        return -1;
    const int fd = sockaddr_socket(&address, SOCK_STREAM | SOCK_NONBLOCK, &own);
    if (setns(publisher->node_netns_fd, CLONE_NEWNET) < 0)
        _exit(1); /* Its children would connect to the host's ports instead of the node's. */
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
        setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int)) == 0 &&
        bind(fd, &own.sa, sizeof(own)) == 0 && listen(fd, SOMAXCONN) == 0)
        return fd;
    fd_close(fd);
    return -1;
}

static void report_ports(struct publisher *publisher)
{
    json_auto_t *report = json_object();
    for (size_t i = 0; i < publisher->ports.count; i++)
        json_object_set_new(report, local_format("%u", publisher->ports.items[i].port).text,
                            json_boolean(publisher->listeners[i].fd >= 0));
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
        const size_t old = find_published(&publisher->ports, wanted.items[i].port);
        listeners[i] = (struct pollfd){.fd = -1, .events = POLLIN};
        if (old < publisher->ports.count) {
            listeners[i].fd = publisher->listeners[old].fd;
            publisher->listeners[old].fd = -1;
        }
        if (listeners[i].fd < 0 && local_process_runs(LOCAL_FORWARDER))
            listeners[i].fd = listen_on_host(publisher, wanted.items[i].port);
    }
    for (size_t i = 0; i < publisher->ports.count; i++)
        fd_close(publisher->listeners[i].fd);
    publisher->ports = wanted;
    memcpy(publisher->listeners, listeners, wanted.count * sizeof(listeners[0]));
    report_ports(publisher);
}

/* ---- Connections */

/* The child closes the listeners, or a long connection would keep their ports. */
static bool accept_client(const struct publisher *publisher, size_t index)
{
    fd_auto_t client_fd = accept(publisher->listeners[index].fd, NULL, NULL);
    const pid_t child = client_fd < 0 ? -1 : fork();
    if (child != 0)
        return child > 0;
    if (dup2(client_fd, STDIN_FILENO) < 0)
        _exit(1);
    closefrom(STDERR_FILENO + 1);
    if (local_process_become(LOCAL_FORWARDER_ID, LOCAL_FORWARDER_ID, &ERROR_INIT) < 0)
        _exit(1);
    const int server_fd = local_connect(
        local_address(publisher->ports.items[index].ip, publisher->ports.items[index].port), "",
        SOCK_STREAM);
    if (server_fd >= 0)
        local_relay(STDIN_FILENO, server_fd, -1);
    _exit(0);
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
                publisher.children_count += accept_client(&publisher, i);
        while (waitpid(-1, NULL, publisher.children_count < LOCAL_CHILDREN_MAX ? WNOHANG : 0) > 0)
            publisher.children_count--;
    }
}
