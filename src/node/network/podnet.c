/* Opens, closes, moves and destroys the pod network. */
#include <stdio.h>
#include <string.h>

#include <netlink/route/link.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/network/podnet_internal.h"

static int check(const struct podnet_config *config, const char *name, struct error *error)
{
    if (strlen(name) >= IFNAMSIZ || name[0] == 0 || strpbrk(name, "/ \t\n") != NULL)
        return error_set(error, ERROR_INVALID, "\"%s\" is not a valid bridge name", name);
    if (!address_is_ipv4(&config->subnet) || config->prefix_bits < PODNET_PREFIX_BITS_MIN ||
        config->prefix_bits > PODNET_PREFIX_BITS_MAX)
        return error_set(error, ERROR_INVALID,
                         "the pod subnet must be IPv4 with a prefix length from /%d to /%d",
                         PODNET_PREFIX_BITS_MIN, PODNET_PREFIX_BITS_MAX);
    return 0;
}

int podnet_open(const struct podnet_config *config, struct podnet **ret_podnet, struct error *error)
{
    const char *name = config->name ? config->name : PODNET_NAME_DEFAULT;
    if (check(config, name, error) < 0)
        return -1;
    struct podnet *podnet = MEM_NEW(struct podnet);
    TEXT_COPY(podnet->name, name);
    podnet->network = podnet_ip_of(&config->subnet);
    podnet->prefix_bits = config->prefix_bits;
    podnet->mtu = config->mtu;
    podnet->agents_port = config->agents_port;
    podnet->encrypts = config->encrypts;
    podnet->behind_nat = config->behind_nat;
    podnet->virtual_network = podnet_ip_of(&config->virtual_network);
    podnet->virtual_bits = config->virtual_bits;
    podnet->watch_fd = -1;
    podnet->has_policies = true;
    podnet->was_adopted = if_nametoindex(name) != 0;
    ASSERT(pthread_mutex_init(&podnet->lock, NULL) == 0);
    ASSERT(pthread_mutex_init(&podnet->reviewed_lock, NULL) == 0);
    pool_init(&podnet->pool, UINT32_C(1) << (32 - config->prefix_bits));
    (void)podnet_open_socket(NETLINK_NETFILTER, &podnet->rules_socket, error);
    (void)podnet_open_socket(NETLINK_NETFILTER, &podnet->flows_socket, error);
    if (podnet_open_socket(NETLINK_ROUTE, &podnet->socket, error) < 0 ||
        podnet_open_socket(NETLINK_ROUTE, &podnet->floating_socket, error) < 0 ||
        podnet_create_gateway(podnet, error) < 0 || podnet_open_watch(podnet, error) < 0) {
        podnet_close(podnet);
        return error_prefix(error, "pod network");
    }
    if (podnet_open_wireguard(podnet, error) < 0)
        *error = ERROR_INIT; /* Fall back to VXLAN. */
    *ret_podnet = podnet;
    return 0;
}

bool podnet_was_adopted(const struct podnet *podnet)
{
    return podnet->was_adopted;
}

void podnet_close(struct podnet *podnet)
{
    if (podnet == NULL)
        return;
    nl_socket_free(podnet->socket);
    nl_socket_free(podnet->floating_socket);
    nl_socket_free(podnet->rules_socket);
    nl_socket_free(podnet->flows_socket);
    podnet_close_watch(podnet);
    for (size_t i = 0; i < podnet->endpoints_count; i++)
        fd_close(podnet->endpoint_fds[i]);
    podnet_forget_policies(podnet);
    pool_fini(&podnet->pool);
    mem_free(podnet->attached);
    mem_free(podnet->metadata_namespaces);
    mem_free(podnet->published);
    mem_free(podnet->ports.owners);
    mem_free(podnet->reviewed.owners);
    pthread_mutex_destroy(&podnet->reviewed_lock);
    mem_free(podnet->peers);
    podnet_free_frontends(podnet);
    explicit_bzero(podnet->private_key, sizeof(podnet->private_key));
    pthread_mutex_destroy(&podnet->lock);
    mem_free(podnet);
}

int podnet_destroy(struct podnet *podnet, struct error *error)
{
    pthread_mutex_lock(&podnet->lock);
    int result = podnet_remove_floating(podnet, error) < 0 ||
                         podnet_remove_rules(podnet, error) < 0 ||
                         podnet_remove_frontends(podnet, error) < 0 ||
                         podnet_remove_policies(podnet, error) < 0 ||
                         podnet_forget_routes(podnet, true, error) < 0 ||
                         podnet_remove_endpoints(podnet, error) < 0 ||
                         podnet_remove_tunnel(podnet, error) < 0 ||
                         podnet_remove_wireguard(podnet, error) < 0 ||
                         podnet_restore_settings(podnet, error) < 0 ||
                         podnet_remove_forwarding_rules(podnet, error) < 0 ||
                         podnet_remove_link(podnet->socket, podnet->name, error) < 0
                     ? -1
                     : 0;
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

/* Works without knowing the subnet. Removing the gateway IP also removes the routes, because it is
 * their source address. */
int podnet_purge(const char *name, struct error *error)
{
    struct podnet *podnet = MEM_NEW(struct podnet);
    TEXT_COPY(podnet->name, name);
    podnet->watch_fd = -1;
    podnet->gateway_index = (int)if_nametoindex(name);
    ASSERT(pthread_mutex_init(&podnet->lock, NULL) == 0);
    ASSERT(pthread_mutex_init(&podnet->reviewed_lock, NULL) == 0);
    (void)podnet_open_socket(NETLINK_NETFILTER, &podnet->rules_socket, error);
    int result = podnet_open_socket(NETLINK_ROUTE, &podnet->socket, error);
    if (result == 0)
        result = podnet_open_socket(NETLINK_ROUTE, &podnet->floating_socket, error);
    if (result == 0 && podnet->gateway_index != 0)
        result = podnet_note_settings(podnet, error);
    if (result == 0)
        result = podnet_destroy(podnet, error);
    podnet_close(podnet);
    return result;
}

int podnet_move(struct podnet *podnet, const struct address *subnet, uint8_t prefix_bits,
                struct error *error)
{
    const struct podnet_config config = {.subnet = *subnet, .prefix_bits = prefix_bits};
    if (check(&config, podnet->name, error) < 0)
        return -1;
    pthread_mutex_lock(&podnet->lock);
    int result = 0;
    if (podnet->attached_count > 0)
        result = error_set(
            error, ERROR_CONFLICT,
            "cannot change the pod subnet: %zu pods still have addresses in the old subnet",
            podnet->attached_count);
    else
        result = podnet_forget_routes(podnet, true, error);
    if (result == 0) {
        podnet->network = podnet_ip_of(subnet);
        podnet->prefix_bits = prefix_bits;
        podnet_forget_policies(podnet);
        pool_fini(&podnet->pool);
        pool_init(&podnet->pool, UINT32_C(1) << (32 - prefix_bits));
        for (size_t i = 0; i < podnet->peers_count; i++)
            podnet->peers[i].dirty = true;
        /* The Services table must be rewritten, because it contains the gateway IP. */
        podnet->frontends_dirty = true;
        result = podnet_create_gateway(podnet, error);
        /* Recreate the device, which has the old gateway IP. */
        if (podnet->wireguard_index != 0 && result == 0)
            result = podnet_remove_wireguard(podnet, error) < 0 ||
                             podnet_open_wireguard(podnet, error) < 0
                         ? -1
                         : 0;
    }
    for (size_t i = 0; i < podnet->endpoints_count && result == 0; i++)
        result = podnet_wire_endpoint(podnet, (enum path_kind)i, error);
    if (result == 0 && podnet->synced)
        result = podnet_sync_all(podnet, error);
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

bool podnet_key(struct podnet *podnet, uint8_t ret_key[static PODNET_KEY_BYTES])
{
    pthread_mutex_lock(&podnet->lock);
    bool found = podnet->wireguard_index != 0;
    if (found)
        memcpy(ret_key, podnet->public_key, PODNET_KEY_BYTES);
    pthread_mutex_unlock(&podnet->lock);
    return found;
}

void podnet_gateway(const struct podnet *podnet, struct address *ret_address)
{
    podnet_address_of(podnet_gateway_ip(podnet), ret_address);
}
