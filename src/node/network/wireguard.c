/* WireGuard tunnel to other nodes: one device, with one peer and pod subnet per node. The private
 * key exists only in the kernel and this process, and a restarted agent reads it from the device.
 * The kernel rotates session keys every two minutes. Uses generic netlink (linux/wireguard.h). */
#include "src/node/network/podnet_internal.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include <linux/wireguard.h>
#include <netlink/genl/ctrl.h>
#include <netlink/genl/genl.h>
#include <netlink/route/link.h>

#include "base/assert.h"
#include "base/memory.h"

#define IPV6_MTU_MIN 1280 /* RFC 8200 5; also applies inside the tunnel. */
/* Keeps a router's mapping open, and bounds the time until peers learn its new address. */
#define KEEPALIVE_S 10

static_assert(PODNET_KEY_BYTES == WG_KEY_LEN, "key sizes must match");

void podnet_name_wireguard(const struct podnet *podnet, char name[static IFNAMSIZ])
{
    snprintf(name, IFNAMSIZ, "wg%.13s", podnet->name);
}

/* ---- Messages */

static int open_socket(struct nl_sock **ret_socket, int *ret_family, struct error *error)
{
    struct nl_sock *socket = nl_socket_alloc();
    ASSERT(socket != NULL);
    int code = genl_connect(socket);
    int family = code == 0 ? genl_ctrl_resolve(socket, WG_GENL_NAME) : code;
    if (family < 0) {
        nl_socket_free(socket);
        return podnet_nl_error(error, family, "WireGuard");
    }
    *ret_socket = socket;
    *ret_family = family;
    return 0;
}

/* The kernel loads the module when its family is requested. */
bool podnet_has_wireguard(void)
{
    struct nl_sock *socket = NULL;
    const bool has_family = open_socket(&socket, &(int){0}, &ERROR_INIT) == 0;
    nl_socket_free(socket);
    return has_family;
}

static struct nl_msg *begin(const struct podnet *podnet, int family, uint8_t command, int flags)
{
    struct nl_msg *message = nlmsg_alloc();
    ASSERT(message != NULL && genlmsg_put(message, NL_AUTO_PORT, NL_AUTO_SEQ, family, 0, flags,
                                          command, WG_GENL_VERSION) != NULL);
    ASSERT(nla_put_u32(message, WGDEVICE_A_IFINDEX, (uint32_t)podnet->wireguard_index) == 0);
    return message;
}

/* Sends a WG_CMD_SET_DEVICE message that `fill` completes. */
static int change(const struct podnet *podnet,
                  void (*fill)(struct nl_msg *message, const void *context), const void *context,
                  struct error *error)
{
    struct nl_sock *socket = NULL;
    int family = 0;
    if (open_socket(&socket, &family, error) < 0)
        return -1;
    struct nl_msg *message = begin(podnet, family, WG_CMD_SET_DEVICE, NLM_F_ACK);
    fill(message, context);
    int code = nl_send_sync(socket, message); /* nl_send_sync() frees the message. */
    nl_socket_free(socket);
    return code < 0 ? podnet_nl_error(error, code, "WireGuard") : 0;
}

/* ---- Keys */

struct keys {
    uint8_t private[PODNET_KEY_BYTES], public[PODNET_KEY_BYTES];
};

static int take_keys(struct nl_msg *message, void *context)
{
    struct keys *keys = context;
    const struct nlattr *private =
        nlmsg_find_attr(nlmsg_hdr(message), GENL_HDRLEN, WGDEVICE_A_PRIVATE_KEY);
    const struct nlattr *public =
        nlmsg_find_attr(nlmsg_hdr(message), GENL_HDRLEN, WGDEVICE_A_PUBLIC_KEY);
    if (private != NULL && public != NULL && nla_len(private) == PODNET_KEY_BYTES &&
        nla_len(public) == PODNET_KEY_BYTES) {
        memcpy(keys->private, nla_data(private), PODNET_KEY_BYTES);
        memcpy(keys->public, nla_data(public), PODNET_KEY_BYTES);
    }
    return NL_OK;
}

/* Dumps the device and calls `take` for each message. */
static int read_device(const struct podnet *podnet, int (*take)(struct nl_msg *, void *),
                       void *context, struct error *error)
{
    struct nl_sock *socket = NULL;
    int family = 0;
    if (open_socket(&socket, &family, error) < 0)
        return -1;
    struct nl_msg *message = begin(podnet, family, WG_CMD_GET_DEVICE, NLM_F_DUMP);
    ASSERT(nl_socket_modify_cb(socket, NL_CB_VALID, NL_CB_CUSTOM, take, context) == 0);
    int code = nl_send_auto(socket, message);
    if (code >= 0)
        code = nl_recvmsgs_default(socket);
    nlmsg_free(message);
    nl_socket_free(socket);
    return code < 0 ? podnet_nl_error(error, code, "cannot read the WireGuard device") : 0;
}

/* Returns all zeros if the device has no key. */
static int read_keys(const struct podnet *podnet, struct keys *ret_keys, struct error *error)
{
    *ret_keys = (struct keys){.private = {0}};
    return read_device(podnet, take_keys, ret_keys, error);
}

static void put_private_key(struct nl_msg *message, const void *context)
{
    ASSERT(nla_put(message, WGDEVICE_A_PRIVATE_KEY, PODNET_KEY_BYTES, context) == 0 &&
           nla_put_u16(message, WGDEVICE_A_LISTEN_PORT, PODNET_WIREGUARD_PORT) == 0);
}

/* Reuses the private key of a previous device or agent, or generates a random one. The kernel
 * clamps it to a valid Curve25519 key. */
static int ensure_keys(struct podnet *podnet, struct error *error)
{
    static const uint8_t none[PODNET_KEY_BYTES] = {0};
    struct keys keys;
    if (read_keys(podnet, &keys, error) < 0)
        return -1;
    if (memcmp(podnet->private_key, none, sizeof(none)) == 0)
        memcpy(podnet->private_key, keys.private, sizeof(podnet->private_key));
    if (memcmp(podnet->private_key, none, sizeof(none)) == 0)
        ASSERT(getrandom(podnet->private_key, sizeof(podnet->private_key), 0) ==
               sizeof(podnet->private_key));
    int result = change(podnet, put_private_key, podnet->private_key, error);
    if (result == 0)
        result = read_keys(podnet, &keys, error);
    if (result == 0) {
        memcpy(podnet->private_key, keys.private, sizeof(podnet->private_key));
        memcpy(podnet->public_key, keys.public, sizeof(podnet->public_key));
    }
    explicit_bzero(&keys, sizeof(keys));
    return result;
}

/* ---- Device */

static int create_device(struct podnet *podnet, const char *name, struct error *error)
{
    struct rtnl_link *link = rtnl_link_alloc();
    ASSERT(link != NULL);
    rtnl_link_set_name(link, name);
    ASSERT(rtnl_link_set_type(link, "wireguard") == 0);
    int code = rtnl_link_add(podnet->socket, link, NLM_F_CREATE | NLM_F_EXCL);
    rtnl_link_put(link);
    return code < 0 && code != -NLE_EXIST
               ? podnet_nl_error(error, code, "cannot create WireGuard device %s", name)
               : 0;
}

int podnet_open_wireguard(struct podnet *podnet, struct error *error)
{
    char name[IFNAMSIZ];
    podnet_name_wireguard(podnet, name);
    podnet->wireguard_index = 0;
    if (create_device(podnet, name, error) < 0)
        return -1;
    podnet->wireguard_index = (int)if_nametoindex(name);
    /* Give the device the gateway IP. Peers drop the host's own traffic unless its source is in the
     * pod subnet. */
    if (ensure_keys(podnet, error) < 0 || podnet_wireguard_up(podnet, name, error) < 0 ||
        podnet_add_address(podnet->socket, podnet->wireguard_index, podnet_gateway_ip(podnet),
                           error) < 0) {
        struct error ignored = ERROR_INIT;
        (void)podnet_remove_wireguard(podnet, &ignored);
        return -1;
    }
    return 0;
}

int podnet_remove_wireguard(struct podnet *podnet, struct error *error)
{
    char name[IFNAMSIZ];
    podnet_name_wireguard(podnet, name);
    podnet->wireguard_index = 0;
    return podnet_remove_link(podnet->socket, name, error);
}

/* Lowers the MTU so that packets fit the outgoing interface. */
static void limit_mtu(struct podnet *podnet, int index)
{
    unsigned outer = podnet_mtu_of(podnet, index);
    unsigned mtu = podnet_mtu_of(podnet, podnet->wireguard_index);
    if (outer <= IPV6_MTU_MIN || outer - WIREGUARD_HEADERS_BYTES >= mtu)
        return;
    struct rtnl_link *link, *wanted = rtnl_link_alloc();
    ASSERT(wanted != NULL);
    if (rtnl_link_get_kernel(podnet->socket, podnet->wireguard_index, NULL, &link) == 0) {
        rtnl_link_set_mtu(wanted, outer - WIREGUARD_HEADERS_BYTES);
        (void)rtnl_link_change(podnet->socket, link, wanted, 0);
        rtnl_link_put(link);
    }
    rtnl_link_put(wanted);
}

/* ---- Peers */

struct peer_change {
    const uint8_t *key;
    uint32_t flags;
    uint32_t endpoint; /* 0 keeps the source of the peer's last authenticated packet. */
    uint16_t keepalive_s;
    bool sets_keepalive;
    const struct podnet_peer *allowed; /* Its subnet is taken from any other peer. May be NULL. */
};

static void put_allowed(struct nl_msg *message, const struct podnet_peer *peer)
{
    uint32_t network = htonl(peer->network);
    struct nlattr *list = nla_nest_start(message, WGPEER_A_ALLOWEDIPS);
    struct nlattr *item = nla_nest_start(message, 1);
    ASSERT(list != NULL && item != NULL &&
           nla_put_u16(message, WGALLOWEDIP_A_FAMILY, AF_INET) == 0 &&
           nla_put(message, WGALLOWEDIP_A_IPADDR, sizeof(network), &network) == 0 &&
           nla_put_u8(message, WGALLOWEDIP_A_CIDR_MASK, peer->prefix_bits) == 0);
    nla_nest_end(message, item);
    nla_nest_end(message, list);
}

static void put_peer(struct nl_msg *message, const void *context)
{
    const struct peer_change *change = context;
    const struct sockaddr_in endpoint = {.sin_family = AF_INET,
                                         .sin_port = htons(PODNET_WIREGUARD_PORT),
                                         .sin_addr.s_addr = htonl(change->endpoint)};
    struct nlattr *list = nla_nest_start(message, WGDEVICE_A_PEERS);
    struct nlattr *item = nla_nest_start(message, 1);
    ASSERT(list != NULL && item != NULL &&
           nla_put(message, WGPEER_A_PUBLIC_KEY, PODNET_KEY_BYTES, change->key) == 0 &&
           nla_put_u32(message, WGPEER_A_FLAGS, change->flags) == 0);
    if (change->endpoint != 0)
        ASSERT(nla_put(message, WGPEER_A_ENDPOINT, sizeof(endpoint), &endpoint) == 0);
    if (change->sets_keepalive)
        ASSERT(nla_put_u16(message, WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL, change->keepalive_s) ==
               0);
    if (change->allowed != NULL)
        put_allowed(message, change->allowed);
    nla_nest_end(message, item);
    nla_nest_end(message, list);
}

/* A peer behind NAT sends first, unless this node is behind NAT too and may share its site. */
int podnet_add_wireguard_peer(struct podnet *podnet, const struct podnet_peer *peer, int index,
                              struct error *error)
{
    const struct peer_change addition = {
        .key = peer->key,
        .endpoint = peer->behind_nat && !podnet->behind_nat ? 0 : peer->node,
        .keepalive_s = podnet->behind_nat && !peer->behind_nat ? KEEPALIVE_S : 0,
        .sets_keepalive = true,
        .allowed = peer};
    if (podnet_mtu_of(podnet, podnet->wireguard_index) == 0 && /* Recreate a deleted device. */
        podnet_open_wireguard(podnet, error) < 0)
        return -1;
    limit_mtu(podnet, index);
    return change(podnet, put_peer, &addition, error);
}

int podnet_relay_wireguard_peer(struct podnet *podnet, const struct podnet_peer *peer,
                                const struct podnet_peer *relay, struct error *error)
{
    return change(podnet, put_peer, &(struct peer_change){.key = relay->key, .allowed = peer},
                  error);
}

void podnet_remove_wireguard_peer(struct podnet *podnet, const struct podnet_peer *peer)
{
    const struct peer_change removal = {.key = peer->key, .flags = WGPEER_F_REMOVE_ME};
    struct error ignored = ERROR_INIT; /* Ignore errors; the device may have been deleted. */
    (void)change(podnet, put_peer, &removal, &ignored);
}

/* ---- Peers left by a previous agent */

struct leftovers {
    const struct podnet *podnet;
    struct podnet_peer *peers; /* Only `key` is set. */
    size_t count, capacity;
};

static bool is_known(const struct podnet *podnet, const uint8_t key[static PODNET_KEY_BYTES])
{
    for (size_t i = 0; i < podnet->peers_count; i++)
        if (podnet->peers[i].prefix_bits != 0 &&
            memcmp(podnet->peers[i].key, key, PODNET_KEY_BYTES) == 0)
            return true;
    return false;
}

static int take_leftovers(struct nl_msg *message, void *context)
{
    struct leftovers *leftovers = context;
    struct nlattr *list = nlmsg_find_attr(nlmsg_hdr(message), GENL_HDRLEN, WGDEVICE_A_PEERS);
    struct nlattr *item = NULL;
    int rest_bytes = 0;
    if (list == NULL)
        return NL_OK;
    nla_for_each_nested(item, list, rest_bytes)
    {
        const struct nlattr *key = nla_find(nla_data(item), nla_len(item), WGPEER_A_PUBLIC_KEY);
        if (key == NULL || nla_len(key) != PODNET_KEY_BYTES ||
            is_known(leftovers->podnet, nla_data(key)))
            continue;
        MEM_GROW(leftovers->peers, leftovers->count, leftovers->capacity);
        struct podnet_peer *peer = &leftovers->peers[leftovers->count++];
        *peer = (struct podnet_peer){.node = 0};
        memcpy(peer->key, nla_data(key), PODNET_KEY_BYTES);
    }
    return NL_OK;
}

int podnet_forget_wireguard_peers(struct podnet *podnet, struct error *error)
{
    struct leftovers leftovers = {.podnet = podnet};
    if (podnet->wireguard_index == 0)
        return 0;
    int result = read_device(podnet, take_leftovers, &leftovers, error);
    for (size_t i = 0; i < leftovers.count; i++)
        podnet_remove_wireguard_peer(podnet, &leftovers.peers[i]);
    mem_free(leftovers.peers);
    return result;
}
