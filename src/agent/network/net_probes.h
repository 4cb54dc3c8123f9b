/* Runs a batch of connectivity probes in a worker, from the host or from a probe endpoint. */
#ifndef SHOAL_AGENT_NETWORK_NET_PROBES_H
#define SHOAL_AGENT_NETWORK_NET_PROBES_H

#include "network/firewall_advice.h"
#include "network/path_probe.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"

struct agent;

/* A name that every node's DNS server always has. */
#define NET_PROBE_NAME "kubernetes.default.svc." CLUSTER_DOMAIN

enum net_probe_method {
    NET_PROBE_CONNECT, /* Opens a TCP connection. */
    NET_PROBE_RESOLVE, /* Queries NET_PROBE_NAME over UDP. */
    NET_PROBE_ECHO,    /* Sends a request to a probe endpoint. */
};

struct net_probe {
    enum net_probe_method method;
    bool is_from_pod;
    enum path_kind kind; /* Selects the probe endpoint that sends. */
    uint32_t ip;         /* In host byte order. */
    uint16_t port;
    uint16_t size_bytes; /* Of the IP packet, for NET_PROBE_ECHO. */
    /* For the report: */
    const char *what;
    char to[320];
    const char *hint; /* May be NULL. */
    bool is_plain;    /* The path is a tunnel that can be read and forged in transit. */
    unsigned traffic; /* The `enum firewall_traffic` that the probe needs. */
    /* The result: 0, ETIMEDOUT without a response, EBADMSG for a wrong one, ENODEV without probe
     * endpoints, or the error of the socket. */
    int errnum;
    uint32_t took_ms;
};

/* Initialize it with zeros. */
struct net_probes {
    struct net_probe *items;
    size_t count, capacity;
    bool needs_firewalls; /* Read `firewalls` even if no probe fails. */
    struct firewall_survey firewalls;
};

/* Appends a copy of `probe`, and returns it. It is valid until the next call. */
struct net_probe *net_probes_add(struct net_probes *probes, const struct net_probe *probe);

/* The probes that stay on this node, in the order in which net_probes_add_local() appends them. */
enum net_local_probe {
    NET_LOCAL_POD,         /* From one pod to another. */
    NET_LOCAL_DNS_SERVER,  /* From the host, to tell a stopped server from a firewall. */
    NET_LOCAL_DNS,         /* From a pod. */
    NET_LOCAL_DNS_SERVICE, /* Omitted unless the built-in Service "kube-dns" is installed. */
};
void net_probes_add_local(const struct agent *agent, struct net_probes *probes);

/* Takes the contents of `probes`, and calls `done` with the results within about a second. */
void net_probes_run(struct agent *agent, const struct net_probes *probes,
                    void (*done)(void *user, const struct net_probes *results), void *user);

#endif
