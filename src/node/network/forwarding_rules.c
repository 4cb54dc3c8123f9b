/* Keeps a host that was not a router from becoming one (docs/adr/0154). Pods need IP forwarding,
 * which the kernel enables for all traffic. If it was off, this table drops what is neither
 * Shoal's nor that of another program's containers or virtual machines:
 *
 *   chain forward { type filter hook forward priority filter - 1;
 *       ct state established,related accept
 *       iifname "sh*" accept
 *       oifname "sh*" accept    # masquerade_and_dns_redirect.c decides
 *       ct status dnat accept   # Services, and ports that Docker has published
 *       ct mark & 0x1000 != 0 accept   # pods that this node relays (host_and_metadata_guard.c)
 *       meta iifkind "bridge" iif . iif != @uplinks accept   # docker0, virbr0
 *       iif . oif @uplinks accept   # bridged frames, which br_netfilter passes to this hook
 *       drop }
 *
 * An uplink is a bridge that other hosts can send to. The set lists those instead of the other
 * bridges, so that a new Docker network works at once, even while no agent runs. */
#include <stdio.h>
#include <string.h>

#include <arpa/inet.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter_ipv4.h>
#include <netlink/route/link.h>
#include <netlink/route/route.h>

#include "base/text.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

#define TABLE_NAME_BYTES (IFNAMSIZ + 16)
/* Used to look up the default route. The address is reserved for documentation (RFC 5737). */
#define DEFAULT_ROUTE_PROBE 0xc0000201u

/* ---- Bridges */

static bool has_type(struct rtnl_link *link, const char *type)
{
    return rtnl_link_get_type(link) != NULL && string_equal(rtnl_link_get_type(link), type);
}

/* Returns the interface of the default route, or 0. */
static int find_default_link(const struct podnet *podnet)
{
    struct rtnl_route *route = NULL;
    struct nl_addr *to = podnet_nl_addr(DEFAULT_ROUTE_PROBE, 32);
    int code = rtnl_route_lookup(podnet->socket, to, &route);
    nl_addr_put(to);
    if (code < 0 || route == NULL)
        return 0;
    struct rtnl_nexthop *hop = rtnl_route_nexthop_n(route, 0);
    int index = hop != NULL ? rtnl_route_nh_get_ifindex(hop) : 0;
    rtnl_route_put(route);
    return index;
}

/* Returns true if the bridge has a port that leads to neither a container nor a virtual machine. */
static bool has_external_port(struct nl_cache *links, int bridge_index)
{
    for (struct nl_object *at = nl_cache_get_first(links); at != NULL; at = nl_cache_get_next(at)) {
        struct rtnl_link *port = (struct rtnl_link *)at;
        if (rtnl_link_get_master(port) == bridge_index && !has_type(port, "veth") &&
            !has_type(port, "tun") && !has_type(port, "dummy"))
            return true;
    }
    return false;
}

int podnet_read_bridges(const struct podnet *podnet, struct podnet_bridges *ret_bridges,
                        struct error *error)
{
    struct nl_cache *links;
    int code = rtnl_link_alloc_cache(podnet->socket, AF_UNSPEC, &links);
    if (code < 0)
        return podnet_nl_error(error, code, "cannot list the network interfaces");
    const int default_index = find_default_link(podnet);
    *ret_bridges = (struct podnet_bridges){.has_internal = false};
    for (struct nl_object *at = nl_cache_get_first(links); at != NULL; at = nl_cache_get_next(at)) {
        const int index = rtnl_link_get_ifindex((struct rtnl_link *)at);
        if (!has_type((struct rtnl_link *)at, "bridge") || index == podnet->gateway_index)
            continue;
        if (index != default_index && !has_external_port(links, index))
            ret_bridges->has_internal = true;
        else if (ret_bridges->uplinks_count < PODNET_UPLINKS_MAX)
            ret_bridges->uplinks[ret_bridges->uplinks_count++] = index;
    }
    nl_cache_free(links);
    return 0;
}

/* ---- The table */

static void end_forwarding_rule(struct nft *nft, int verdict)
{
    nft_verdict(nft, verdict, NULL);
    nft_rule_end(nft);
}

static void put_forwarding_rules(struct nft *nft)
{
    nft_rule_begin(nft, "forward");
    nft_match_state(nft, NF_CT_STATE_BIT(IP_CT_ESTABLISHED) | NF_CT_STATE_BIT(IP_CT_RELATED));
    end_forwarding_rule(nft, NF_ACCEPT);

    nft_rule_begin(nft, "forward");
    nft_match_input(nft, PODNET_LINK_PREFIX);
    end_forwarding_rule(nft, NF_ACCEPT);

    nft_rule_begin(nft, "forward");
    nft_match_output_prefix(nft, PODNET_LINK_PREFIX);
    end_forwarding_rule(nft, NF_ACCEPT);

    nft_rule_begin(nft, "forward");
    nft_match_status(nft, IPS_DST_NAT);
    end_forwarding_rule(nft, NF_ACCEPT);

    nft_rule_begin(nft, "forward");
    nft_match_mark(nft, PODNET_CONNECTION_MARK);
    end_forwarding_rule(nft, NF_ACCEPT);

    nft_rule_begin(nft, "forward");
    nft_match_input_kind(nft, "bridge");
    nft_load_link(nft, NFT_SOURCE, 0);
    nft_load_link(nft, NFT_SOURCE, 1);
    nft_match_set(nft, "uplinks", 0, false);
    end_forwarding_rule(nft, NF_ACCEPT);

    nft_rule_begin(nft, "forward");
    nft_load_link(nft, NFT_SOURCE, 0);
    nft_load_link(nft, NFT_DESTINATION, 1);
    nft_match_set(nft, "uplinks", 0, true);
    end_forwarding_rule(nft, NF_ACCEPT);

    nft_rule_begin(nft, "forward");
    end_forwarding_rule(nft, NF_DROP);
}

static void name_forwarding_table(const struct podnet *podnet, char name[static TABLE_NAME_BYTES])
{
    snprintf(name, TABLE_NAME_BYTES, "%s-forwarding", podnet->name);
}

bool podnet_is_forwarding_table(const struct podnet *podnet, const char *table)
{
    char name[TABLE_NAME_BYTES];
    name_forwarding_table(podnet, name);
    return string_equal(name, table);
}

/* Replaces the table, or only removes it if `bridges` is NULL. */
static int replace_forwarding_table(struct podnet *podnet, const struct podnet_bridges *bridges,
                                    struct error *error)
{
    static const struct nft_set uplinks = {
        .name = "uplinks", .key_type = NFT_TYPE_2(NFT_TYPE_LINK, NFT_TYPE_LINK), .key_bytes = 8};
    static const struct nft_chain forward = {.name = "forward",
                                             .type = "filter",
                                             .hook = NF_INET_FORWARD,
                                             .priority = NF_IP_PRI_FILTER - 1};
    char name[TABLE_NAME_BYTES];
    struct nft nft;
    name_forwarding_table(podnet, name);
    nft_init(&nft, name);
    nft_table_delete(&nft);
    if (bridges == NULL)
        return podnet_commit(podnet, &nft, error);
    nft_table(&nft);
    nft_set(&nft, &uplinks);
    nft_chain(&nft, &forward);
    put_forwarding_rules(&nft);
    for (size_t i = 0; i < bridges->uplinks_count; i++) {
        const int key[2] = {bridges->uplinks[i], bridges->uplinks[i]};
        nft_element_add(&nft, uplinks.name,
                        &(struct nft_element){.key = key, .key_bytes = sizeof(key)});
    }
    return podnet_commit(podnet, &nft, error);
}

int podnet_restrict_forwarding(struct podnet *podnet, struct error *error)
{
    struct podnet_bridges bridges;
    struct error failure = ERROR_INIT;
    const bool restricts = podnet->forwarding_was_off;
    if (restricts && podnet_read_bridges(podnet, &bridges, error) < 0)
        return -1;
    /* podnet_sync() reports a kernel that lacks nf_tables or one of its modules. */
    if (replace_forwarding_table(podnet, restricts ? &bridges : NULL, &failure) < 0 &&
        failure.code != ERROR_UNSUPPORTED && failure.code != ERROR_NOT_FOUND) {
        *error = failure;
        return -1;
    }
    podnet->bridges_dirty = false;
    return 0;
}

int podnet_remove_forwarding_rules(struct podnet *podnet, struct error *error)
{
    return podnet->rules_socket == NULL ? 0 : replace_forwarding_table(podnet, NULL, error);
}
