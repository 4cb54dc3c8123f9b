/* Publishes host ports by adding elements to the nftables port maps. */
#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/memory_auto.h"
#include "network/dns_port.h"
#include "nft.h"
#include "podnet_internal.h"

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

static bool is_same_port(const struct podnet_port *a, const struct podnet_port *b)
{
    bool all = is_for_all_addresses(a);
    return a->protocol == b->protocol && a->host.port == b->host.port &&
           all == is_for_all_addresses(b) &&
           (all || podnet_ip_of(&a->host) == podnet_ip_of(&b->host));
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

/* Fails if a host process uses the port. Otherwise a pod could take over the SSH port or the
 * agent's own. */
int podnet_check_port(const struct podnet_port *port, struct error *error)
{
    const int on = 1;
    bool tcp = port->protocol == IPPROTO_TCP;
    bool all = is_for_all_addresses(port);
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port->host.port)};
    at.sin_addr.s_addr = all ? htonl(INADDR_ANY) : htonl(podnet_ip_of(&port->host));
    if (!tcp && port->protocol != IPPROTO_UDP)
        return 0;
    /* Reject the tunnel ports explicitly. Tunnels are created on demand, so the ports may still be
     * unbound. */
    if (!tcp && (port->host.port == PODNET_TUNNEL_PORT || port->host.port == PODNET_WIREGUARD_PORT))
        return error_set(error, ERROR_UNAVAILABLE,
                         "hostPort %u is reserved for tunnels between nodes; use another port",
                         port->host.port);
    int fd = socket(AF_INET, (tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot check port %u", port->host.port);
    if (tcp) /* Connections in TIME_WAIT must not make the port look busy. */
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    int errnum = bind(fd, (const struct sockaddr *)&at, sizeof(at)) == 0 ? 0 : errno;
    close(fd);
    if (errnum == EADDRINUSE)
        return error_set(error, ERROR_UNAVAILABLE, "hostPort %u is in use by a process on the node",
                         port->host.port);
    if (errnum == EADDRNOTAVAIL)
        return error_set(error, ERROR_UNAVAILABLE,
                         "the hostPort's hostIP is not an address of this node");
    return errnum == 0 ? 0
                       : error_set_errno(error, errnum, "cannot use hostPort %u", port->host.port);
}

int podnet_check_ports(const struct podnet_pod *pod, struct error *error)
{
    for (size_t i = 0; i < pod->ports_count; i++)
        if (podnet_check_port(&pod->ports[i], error) < 0)
            return -1;
    return 0;
}

bool podnet_is_port_held_at(uint32_t ip, uint8_t protocol, uint16_t number)
{
    struct error ignored = ERROR_INIT;
    struct podnet_port port = {.protocol = protocol};
    podnet_address_of(ip, &port.host);
    port.host.port = number;
    return podnet_check_port(&port, &ignored) < 0;
}

bool podnet_is_port_held(const struct podnet *podnet, uint8_t protocol, uint16_t port)
{
    struct ifaddrs *addresses;
    bool held = podnet_is_port_held_at(INADDR_ANY, protocol, port);
    if (!held || getifaddrs(&addresses) < 0)
        return held;
    held = false;
    for (const struct ifaddrs *at = addresses; at != NULL && !held; at = at->ifa_next) {
        if (at->ifa_addr == NULL || at->ifa_addr->sa_family != AF_INET)
            continue;
        uint32_t ip = ntohl(((const struct sockaddr_in *)(void *)at->ifa_addr)->sin_addr.s_addr);
        held = podnet_is_frontend_address(podnet, ip, port) &&
               podnet_is_port_held_at(ip, protocol, port);
    }
    freeifaddrs(addresses);
    return held;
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
        for (size_t j = podnet->published_count; j > 0; j--)
            if (is_same_port(&podnet->published[j - 1].port, &pod->ports[i]))
                drop_port(podnet, &nft, j - 1);
        MEM_GROW(podnet->published, podnet->published_count, podnet->published_capacity);
        podnet->published[podnet->published_count] =
            (struct podnet_published){.port = pod->ports[i], .ip = ip};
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

/* Both ports count as held while the gateway does not exist. */
uint16_t podnet_find_dns_port(const struct podnet *podnet)
{
    const uint32_t gateway = podnet_gateway_ip(podnet);
    return !podnet_is_port_held_at(gateway, IPPROTO_TCP, PODNET_DNS_SERVER_PORT) &&
                   podnet_is_port_held_at(gateway, IPPROTO_TCP, PODNET_DNS_PORT)
               ? PODNET_DNS_PORT
               : PODNET_DNS_SERVER_PORT;
}

uint16_t podnet_dns_port(const struct podnet *podnet)
{
    return podnet->dns_port;
}

bool podnet_follow_dns_port(struct podnet *podnet)
{
    const uint16_t port = podnet_find_dns_port(podnet);
    if (port == podnet->dns_port)
        return false;
    pthread_mutex_lock(&podnet->lock);
    podnet->dns_port = port;
    if (podnet->synced) /* After a failure, the agent's self-test reports that DNS is down. */
        (void)podnet_write_rules(podnet, &ERROR_INIT);
    pthread_mutex_unlock(&podnet->lock);
    return true;
}
