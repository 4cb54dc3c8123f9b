/* Tracks who uses the node's ports, and adds those that pods own to the nftables port maps. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

/* How long the ingress proxy may take to close a port. */
#define PROXY_CLOSING_MS 10000

/* A host port's key and value for either map. Each part is padded to a register. */
struct port_element {
    uint32_t ip; /* Used only in the "address_ports" map, not in "ports". */
    uint8_t protocol[4];
    uint16_t port[2];
    struct {
        uint32_t ip;
        uint16_t port[2];
    } data;
};

static bool is_for_all_addresses(const struct podnet_port *port)
{
    return !address_is_ipv4(&port->host) || podnet_ip_of(&port->host) == 0;
}

static const char *fill_element(const struct podnet_published *published,
                                struct port_element *storage, struct nft_element *ret_element)
{
    const struct podnet_port *port = &published->port;
    bool all = is_for_all_addresses(port);
    *storage = (struct port_element){
        .ip = htonl(podnet_ip_of(&port->host)),
        .protocol = {port->protocol},
        .port = {htons(port->host.port)},
        .data = {.ip = htonl(published->ip), .port = {htons(port->pod_port)}},
    };
    *ret_element = (struct nft_element){
        .key = all ? (const void *)storage->protocol : &storage->ip,
        .key_bytes = all ? 8 : 12,
        .data = &storage->data,
        .data_bytes = sizeof(storage->data),
    };
    return all ? "ports" : "address_ports";
}

static void put_port(struct nft *nft, const struct podnet_published *published, bool add)
{
    struct port_element storage;
    struct nft_element element;
    const char *map = fill_element(published, &storage, &element);
    if (published->obstacle != NULL)
        return;
    if (add) {
        nft_element_add(nft, map, &element);
        return;
    }
    element.data = NULL;
    nft_element_delete(nft, map, &element);
}

static void put_hairpin(struct nft *nft, uint32_t ip, bool add)
{
    const uint32_t key[2] = {htonl(ip), htonl(ip)};
    const struct nft_element element = {.key = key, .key_bytes = sizeof(key)};
    if (add)
        nft_element_add(nft, "hairpins", &element);
    else
        nft_element_delete(nft, "hairpins", &element);
}

static bool is_same_port(const struct port_owner *a, const struct port_owner *b)
{
    return a->protocol == b->protocol && a->port == b->port && a->ip == b->ip &&
           string_equal(a->namespace_name, b->namespace_name);
}

bool podnet_is_loopback_backend(const struct frontend *frontends, size_t count, uint32_t ip)
{
    for (const struct frontend *at = frontends; count > 0; at++, count--)
        for (uint32_t i = 0; at->ip == INADDR_LOOPBACK && !at->masqueraded && i < at->buckets_count;
             i++)
            if (at->buckets[i].ip == ip)
                return true;
    return false;
}

bool podnet_publishes_loopback(const struct podnet *podnet, uint32_t ip)
{
    for (size_t i = 0; i < podnet->published_count; i++) {
        const struct podnet_port *port = &podnet->published[i].port;
        if (podnet->published[i].ip == ip &&
            (is_for_all_addresses(port) || podnet_ip_of(&port->host) >> 24 == IN_LOOPBACKNET))
            return true;
    }
    return podnet_is_loopback_backend(podnet->frontends, podnet->frontends_count, ip);
}

static void drop_port(struct podnet *podnet, struct nft *nft, size_t index)
{
    put_port(nft, &podnet->published[index], false);
    podnet->published[index] = podnet->published[--podnet->published_count];
}

void podnet_put_ports(const struct podnet *podnet, struct nft *nft)
{
    for (size_t i = 0; i < podnet->published_count; i++)
        put_port(nft, &podnet->published[i], true);
    for (size_t i = 0; i < podnet->attached_count; i++)
        put_hairpin(nft, podnet->attached[i].ip, true);
}

/* ---- Owners */

/* Returns 0, or the errno value of binding a socket. */
static int try_bind(uint32_t ip, uint8_t protocol, uint16_t port)
{
    const bool tcp = protocol == IPPROTO_TCP;
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(ip)};
    int fd = socket(AF_INET, (tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno;
    if (tcp) /* Connections in TIME_WAIT must not make the port look busy. */
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    int errnum = bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0 ? 0 : errno;
    close(fd);
    return errnum;
}

void podnet_note_proxy(struct podnet *podnet, size_t index, enum podnet_proxy_state state)
{
    if (state != PODNET_PROXY_CLOSED)
        podnet->proxy_until_ms[index] = state == PODNET_PROXY_OPEN ? UINT64_MAX : 0;
    else if (podnet->proxy_until_ms[index] == UINT64_MAX)
        podnet->proxy_until_ms[index] = monotonic_ms() + PROXY_CLOSING_MS;
}

bool podnet_is_proxy_port_taken(struct podnet *podnet, size_t index)
{
    bool is_taken = false;
    pthread_mutex_lock(&podnet->reviewed_lock);
    for (enum port_kind kind = 0; kind < PORT_SHOAL; kind++)
        is_taken |= port_table_has_tcp(&podnet->reviewed, kind, podnet->proxy_ports[index]);
    pthread_mutex_unlock(&podnet->reviewed_lock);
    return is_taken;
}

bool podnet_find_port_owner(struct podnet *podnet, uint8_t protocol, uint16_t port,
                            char ret_name[static PODNET_NAMESPACE_BYTES])
{
    pthread_mutex_lock(&podnet->reviewed_lock);
    const struct port_owner *owner = port_table_find_shared(&podnet->reviewed, protocol, port);
    if (owner != NULL)
        memcpy(ret_name, owner->namespace_name, PODNET_NAMESPACE_BYTES);
    pthread_mutex_unlock(&podnet->reviewed_lock);
    return owner != NULL;
}

static void copy_reviewed_ports(struct podnet *podnet)
{
    const struct port_table *ports = &podnet->ports;
    pthread_mutex_lock(&podnet->reviewed_lock);
    mem_free(podnet->reviewed.owners);
    podnet->reviewed.owners = mem_dup(ports->owners, ports->count * sizeof(ports->owners[0]));
    podnet->reviewed.count = ports->count;
    pthread_mutex_unlock(&podnet->reviewed_lock);
}

static void note_listener(void *context, const struct port_owner *listener)
{
    struct podnet *podnet = context;
    struct port_owner owner = *listener;
    for (size_t i = 0; i < 2 && owner.protocol == IPPROTO_TCP; i++) {
        if (owner.port != podnet->proxy_ports[i] || monotonic_ms() >= podnet->proxy_until_ms[i])
            continue;
        podnet->has_proxy_socket[i] = true;
        if (port_table_has_tcp(&podnet->ports, PORT_POD, owner.port))
            return; /* The pod's rule keeps the traffic from the proxy. */
        owner.kind = PORT_SHOAL;
        podnet_name_owner(&owner, "(proxy)");
    }
    if (owner.ip != podnet_gateway_ip(podnet) || owner.port != PODNET_DNS_PORT)
        (void)port_table_take(&podnet->ports, &owner, monotonic_ms());
}

/* Once the proxy is seen to have closed a port, the next socket on it is the host's. */
static void note_listeners(struct podnet *podnet)
{
    uint64_t until_ms[] = {podnet->proxy_until_ms[0], podnet->proxy_until_ms[1]};
    memset(podnet->has_proxy_socket, 0, sizeof(podnet->has_proxy_socket));
    podnet->lacks_listeners = !podnet_each_listener(podnet, note_listener) ||
                              podnet->ports.counts[PORT_HOST] >= PORT_OWNERS_MAX;
    for (size_t i = 0; i < 2 && !podnet->lacks_listeners; i++)
        if (until_ms[i] != UINT64_MAX && !podnet->has_proxy_socket[i])
            (void)atomic_compare_exchange_strong(&podnet->proxy_until_ms[i], &until_ms[i], 0);
}

/* Without a list of sockets, only the ports that someone asks for can be examined. */
static void probe_listener(struct podnet *podnet, const struct port_owner *wanted)
{
    if (podnet->lacks_listeners && wanted->protocol != IPPROTO_SCTP &&
        try_bind(wanted->ip, wanted->protocol, wanted->port) == EADDRINUSE)
        note_listener(podnet, &(struct port_owner){.kind = PORT_HOST,
                                                   .ip = wanted->ip,
                                                   .protocol = wanted->protocol,
                                                   .port = wanted->port});
}

const char *podnet_take_port(struct podnet *podnet, const struct port_owner *wanted)
{
    probe_listener(podnet, wanted);
    return port_table_take(&podnet->ports, wanted, monotonic_ms());
}

static void update_published(struct podnet *podnet, struct podnet_published *published)
{
    struct nft nft;
    const char *obstacle = podnet_take_port(podnet, &published->owner);
    if ((obstacle == NULL) == (published->obstacle == NULL)) {
        published->obstacle = obstacle;
        return;
    }
    nft_init(&nft, podnet->name);
    put_port(&nft, published, false);
    published->obstacle = obstacle;
    put_port(&nft, published, true);
    podnet->rules_dirty |= podnet_commit_elements(podnet, &nft, &ERROR_INIT) < 0;
    if (published->port.protocol == IPPROTO_UDP)
        podnet_forget_flows(podnet, published->port.host.port);
}

bool podnet_update_ports(struct podnet *podnet)
{
    /* Tunnels are created on demand. Shoal's other ports have sockets, like the host's. */
    static const struct port_owner tunnels[] = {
        {.kind = PORT_SHOAL, .protocol = IPPROTO_UDP, .port = PODNET_TUNNEL_PORT},
        {.kind = PORT_SHOAL, .protocol = IPPROTO_UDP, .port = PODNET_WIREGUARD_PORT}};
    bool has_lost = false;
    port_table_idle(&podnet->ports);
    for (size_t i = 0; i < ARRAY_LENGTH(tunnels); i++)
        (void)port_table_take(&podnet->ports, &tunnels[i], monotonic_ms());
    note_listeners(podnet);
    /* Pods that have their ports come before those that wait. */
    for (int waits = 0; waits < 2; waits++)
        for (size_t i = 0; i < podnet->published_count; i++)
            if ((podnet->published[i].obstacle != NULL) == waits)
                update_published(podnet, &podnet->published[i]);
    for (size_t i = 0; i < podnet->frontends_count; i++)
        has_lost |= podnet->frontends[i].port_owner != NULL &&
                    podnet_take_port(podnet, podnet->frontends[i].port_owner) != NULL;
    return has_lost;
}

void podnet_load_ports(struct podnet *podnet, const char *saved,
                       const uint16_t proxy_ports[static 2])
{
    pthread_mutex_lock(&podnet->lock);
    memcpy(podnet->proxy_ports, proxy_ports, sizeof(podnet->proxy_ports));
    port_table_load(&podnet->ports, saved, monotonic_ms());
    copy_reviewed_ports(podnet);
    pthread_mutex_unlock(&podnet->lock);
}

void podnet_review_ports(struct podnet *podnet, struct podnet_ports_review *review)
{
    pthread_mutex_lock(&podnet->lock);
    review->has_lost_frontends = podnet_update_ports(podnet);
    port_table_expire(&podnet->ports, &review->declared, monotonic_ms());
    copy_reviewed_ports(podnet);
    port_table_next_idle(&podnet->ports, review->declared.namespace_name);
    buf_clear(&review->conflict);
    for (size_t i = 0; i < podnet->published_count && review->conflict.size_bytes == 0; i++) {
        const struct podnet_published *published = &podnet->published[i];
        if (published->obstacle != NULL)
            buf_printf(&review->conflict, "%s port %u, the hostPort of a pod in namespace %s",
                       published->obstacle, published->owner.port, published->owner.namespace_name);
    }
    buf_clear(&review->published);
    port_table_list_published(&podnet->ports, &review->published);
    if (podnet->ports.is_unsaved) {
        buf_clear(&review->saved);
        port_table_save(&podnet->ports, &review->saved);
    }
    pthread_mutex_unlock(&podnet->lock);
}

void podnet_name_owner(struct port_owner *owner, const char *namespace_name)
{
    TEXT_COPY(owner->namespace_name,
              namespace_name != NULL && namespace_name[0] != '\0' ? namespace_name : "-");
}

/* ---- Pods */

static struct port_owner owner_of_port(const struct podnet_pod *pod, const struct podnet_port *port)
{
    struct port_owner owner = {.kind = PORT_POD,
                               .ip = is_for_all_addresses(port) ? 0 : podnet_ip_of(&port->host),
                               .port = port->host.port,
                               .protocol = port->protocol,
                               .is_confined = pod->is_confined};
    podnet_name_owner(&owner, pod->namespace_name);
    return owner;
}

static int check_owners(struct podnet *podnet, const struct podnet_pod *pod, struct error *error)
{
    for (size_t i = 0; i < pod->ports_count; i++) {
        const struct port_owner wanted = owner_of_port(pod, &pod->ports[i]);
        probe_listener(podnet, &wanted);
        const char *obstacle = port_table_obstacle(&podnet->ports, &wanted);
        if (obstacle != NULL)
            return error_set(error, ERROR_UNAVAILABLE, "hostPort %u is in use: %s it", wanted.port,
                             obstacle);
    }
    return 0;
}

int podnet_check_owners(struct podnet *podnet, const struct podnet_pod *pod, struct error *error)
{
    pthread_mutex_lock(&podnet->lock);
    const int result = check_owners(podnet, pod, error);
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

int podnet_check_ports(struct podnet *podnet, const struct podnet_pod *pod, struct error *error)
{
    if (pod->ports_count == 0)
        return 0;
    (void)podnet_update_ports(podnet);
    if (pod->is_confined &&
        port_table_count_of(&podnet->ports, pod->namespace_name) + pod->ports_count >
            PORT_CONFINED_MAX)
        return error_set(error, ERROR_UNAVAILABLE,
                         "the namespace has too many host ports on this node; use a Service");
    for (size_t i = 0; i < pod->ports_count; i++)
        if (!is_for_all_addresses(&pod->ports[i]) &&
            try_bind(podnet_ip_of(&pod->ports[i].host), IPPROTO_TCP, 0) == EADDRNOTAVAIL)
            return error_set(error, ERROR_UNAVAILABLE,
                             "the hostPort's hostIP is not an address of this node");
    return check_owners(podnet, pod, error);
}

int podnet_publish(struct podnet *podnet, const struct podnet_pod *pod, uint32_t ip,
                   struct error *error)
{
    struct nft nft;
    if (podnet->unsupported && pod->ports_count == 0)
        return 0;
    if (podnet->unsupported)
        return error_set(
            error, ERROR_UNSUPPORTED,
            "hostPort requires nf_tables and its NAT modules, which this node's kernel lacks");
    nft_init(&nft, podnet->name);
    for (size_t i = 0; i < pod->ports_count; i++) {
        const struct port_owner owner = owner_of_port(pod, &pod->ports[i]);
        const char *obstacle = port_table_take(&podnet->ports, &owner, monotonic_ms());
        for (size_t j = podnet->published_count; j > 0; j--)
            if (is_same_port(&podnet->published[j - 1].owner, &owner))
                drop_port(podnet, &nft, j - 1);
        MEM_GROW(podnet->published, podnet->published_count, podnet->published_capacity);
        podnet->published[podnet->published_count] = (struct podnet_published){
            .port = pod->ports[i], .ip = ip, .owner = owner, .obstacle = obstacle};
        put_port(&nft, &podnet->published[podnet->published_count++], true);
    }
    put_hairpin(&nft, ip, true);
    if (podnet_commit_elements(podnet, &nft, error) < 0)
        return -1;
    for (size_t i = 0; i < pod->ports_count; i++)
        if (pod->ports[i].protocol == IPPROTO_UDP)
            podnet_forget_flows(podnet, pod->ports[i].host.port);
    return 0;
}

void podnet_unpublish(struct podnet *podnet, uint32_t ip)
{
    struct nft nft;
    struct error ignored = ERROR_INIT; /* Ignore errors; podnet_repair() retries later. */
    MEM_AUTO uint16_t *udp_ports = MEM_NEW_ARRAY(uint16_t, podnet->published_count + 1);
    size_t udp_ports_count = 0;
    nft_init(&nft, podnet->name);
    for (size_t i = podnet->published_count; i > 0; i--) {
        const struct podnet_published *published = &podnet->published[i - 1];
        if (published->ip != ip)
            continue;
        if (published->port.protocol == IPPROTO_UDP)
            udp_ports[udp_ports_count++] = published->port.host.port;
        drop_port(podnet, &nft, i - 1);
    }
    put_hairpin(&nft, ip, false);
    (void)podnet_commit_elements(podnet, &nft, &ignored);
    for (size_t i = 0; i < udp_ports_count; i++)
        podnet_forget_flows(podnet, udp_ports[i]);
}
