/* A cluster on one host (docs/adr/0261). Its nodes are numbered from 1. Everything that it creates
 * has a fixed name, so it can be removed from any state. All functions block. */
#ifndef SHOAL_CMD_LOCAL_H
#define SHOAL_CMD_LOCAL_H

#include <limits.h>
#include <sys/types.h>

#include "base/address.h"
#include "base/buf.h"
#include "cli/cli.h"
#include "network/local_network.h"

#define LOCAL_DATA_DIR  "/var/lib/shoal-local"
#define LOCAL_SETTINGS  LOCAL_DATA_DIR "/cluster.json"
#define LOCAL_RUN_DIR   "/run/shoal-local"
#define LOCAL_TOKEN     LOCAL_RUN_DIR "/token"
#define LOCAL_CAPACITY  LOCAL_RUN_DIR "/capacity" /* The value of each agent's --capacity. */
#define LOCAL_PROGRAM   LOCAL_RUN_DIR "/shoal" /* A link to /proc/self/exe, for the name in ps. */
#define LOCAL_CGROUP    "shoal/local"
#define LOCAL_CONTEXT   "shoal-local"
#define LOCAL_FORWARDER "forwarder"
/* All namespaces share the host's 1,024 ARP entries, and a full mesh needs the square of this. */
#define LOCAL_NODES_MAX 16
/* The user and group of the processes that forward. The proxies and workers have the next three. */
#define LOCAL_FORWARDER_ID 64206
#define LOCAL_CHILDREN_MAX 1024 /* Of each of them. Further clients wait in the listen queue. */

enum local_port { LOCAL_API, LOCAL_HTTP, LOCAL_HTTPS, LOCAL_PORTS_COUNT };

struct local_user {
    uid_t uid;
    gid_t gid;
    char kubeconfig[PATH_MAX];
};

struct local {
    int nodes_count; /* 0 if there is no cluster. */
    /* A /16 in host byte order. Its first /24 is for the nodes, its Nth for the pods of node N, and
     * its upper half for Services. */
    uint32_t network;
    uint16_t ports[LOCAL_PORTS_COUNT];
    struct local_user user;
    bool is_exposed; /* The ports are published on all addresses. Not stored. */
    int lock_fd;     /* Serializes the commands that change the cluster. Not stored. */
};

/* A name, path or address. As a return value, it lasts until the end of the full expression. */
struct local_string {
    char text[128];
};

/* ---- settings.c */
extern const char *const local_port_options[LOCAL_PORTS_COUNT];
struct local_string local_format(const char *format, ...) __attribute__((format(printf, 1, 2)));
struct local_string local_node_name(int node);
/* Node 0 is the host. */
uint32_t local_node_ip(const struct local *local, int node);
struct address local_address(uint32_t ip, uint16_t port);
struct local_string local_format_ip(uint32_t ip);
/* Returns the first candidate that `is_routed` does not report, or 0. */
uint32_t local_choose_network(bool (*is_routed)(const struct address *subnet, uint8_t prefix_bits));
/* A missing file yields the defaults. Keeps the fields that are not stored. */
int local_read(struct local *local, const char *path, struct error *error);
int local_write(const struct local *local, const char *path, struct error *error);
/* Removes a file or a tree, if it exists. */
int local_remove(const char *directory, const char *name, struct error *error);

/* ---- process.c */
/* Calls `run` in a child process, and returns its result. If it calls local_process_detach(),
 * returns 0 at that point. */
int local_process_run(const struct local *local,
                      int (*run)(const struct local *local, const void *context,
                                 struct error *error),
                      const void *context, struct error *error);
/* Makes the calling process the one that is called `name`, until it exits. */
int local_process_register(const char *name, struct error *error);
/* Lets the command continue, and redirects the output to `log_fd` unless that is -1. */
void local_process_detach(int log_fd);
int local_process_become(uid_t uid, gid_t gid, struct error *error);
/* Returns a pidfd, or -1 if the process is not running. Both work without root, and the second also
 * in a node. */
int local_process_open(const char *name);
bool local_process_runs(const char *name);
void local_process_signal(const char *name, int number);
/* Kills the process and its descendants, and removes their cgroups. */
int local_process_kill(const char *name, struct error *error);

/* ---- user.c */
/* Finds the user who ran sudo, or else root, and that user's kubeconfig. */
int local_user_find(struct local_user *ret_user, struct error *error);
/* Adds the output of `shoal kubeconfig` to that file, or removes the context if `text` is NULL. */
int local_user_set_context(const struct local *local, struct cli *cli, const struct buf *text,
                           struct error *error);

/* ---- forwarder.c */
/* Replaces a forwarder that is running. */
int local_forwarder_start(const struct local *local, struct error *error);
/* Copies between two stream sockets until both directions end, or `cancel_fd` becomes readable. */
void local_relay(int client_fd, int server_fd, int cancel_fd);
/* Returns a connected socket, or -1. `interface` is the zone of a link-local address, or "". */
int local_connect(struct address address, const char *interface, int type);

/* ---- datagram_relay.c */
#define LOCAL_FLOWS_MAX 256 /* The clients of one UDP port whose responses are relayed. */

/* Relays between the clients of a UDP socket and `server`, until `cancel_fd` becomes readable. */
void local_relay_datagrams(int listener_fd, struct address server, int cancel_fd);

/* ---- localhost_registries.c */
/* Finds the ports of the proxies in the environment, and of the registries in the file, that are on
 * the host's localhost. `hosts_path` is the file that may give localhost other names. */
void local_loopback_ports(const char *registries_path, const char *hosts_path,
                          struct podnet_local_ports *ret_ports);
/* Returns the relay's socket in the caller's network namespace, or -1. */
int local_loopback_listen(struct error *error);
/* Starts the relay as an unprivileged child. The caller keeps its descriptors. */
void local_loopback_start(int listener_fd, int host_netns_fd);

/* ---- published_ports.c */
#define LOCAL_PUBLISHED_MAX 512 /* Each takes one of 1,024 descriptors. */

struct local_published_port {
    uint32_t ip; /* The address in the node that leads to the port. */
    uint16_t port;
    bool is_udp;
};

struct local_published {
    struct local_published_port items[LOCAL_PUBLISHED_MAX];
    size_t count;
};

/* Parses PODNET_PUBLISHED_PORTS_FILE. `relayed` is from local_loopback_ports(). */
void local_published_parse(const char *text, uint32_t node_ip,
                           const struct podnet_local_ports *relayed,
                           struct local_published *ret_ports);
/* Starts a child that opens the calling node's published ports on the host's localhost. */
void local_publisher_start(const struct local *local, int node, int host_netns_fd);

/* ---- node.c. A node shuts down on SIGTERM, and restarts its agent on SIGHUP. */
bool local_node_is_on(int node);
/* Does nothing if the node is on. Does not wait for its agent. */
int local_node_power_on(const struct local *local, int node, struct error *error);
int local_node_power_off(int node, struct error *error);
/* Appends a node's resolv.conf: that of the host, with `server` as the only name server. */
void local_node_resolver(const char *host_text, const char *server, struct buf *text);

/* ---- cluster.c */
/* Starts whatever is not running, waits until it is ready, and writes the kubeconfig. */
int local_start(struct local *local, struct cli *cli, struct error *error);
/* Powers on a range of nodes, and waits until they are Ready. */
int local_start_nodes(const struct local *local, int first, int last, struct error *error);
/* Gives the pods time to exit. */
void local_shut_down_nodes(const struct local *local);
/* Kills all processes and undoes all changes to the host, except for the data and the context. */
int local_stop(struct cli *cli, struct error *error);
bool local_has_data(void);
int local_delete(const struct local *local, struct cli *cli, struct error *error);

#endif
