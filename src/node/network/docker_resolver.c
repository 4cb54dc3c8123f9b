/* Makes 127.0.0.11, the address of Docker's DNS server, lead to the node's. The rules are in the
 * pod's own network namespace, so they need no process and outlive the agent. For a pod with the
 * address 10.1.2.7, in `nft list ruleset` syntax:
 *
 *   chain output { type nat hook output priority -100;
 *       ip daddr 127.0.0.11 th dport 53 dnat to 10.1.2.1 }   # TCP and UDP
 *   chain postrouting { type nat hook postrouting priority srcnat;
 *       ip saddr 127.0.0.0/8 ip daddr 10.1.2.1 snat to 10.1.2.7 } */
#include <arpa/inet.h>
#include <linux/netfilter_ipv4.h>

#include <netlink/socket.h>

#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

#define RESOLVER_IP          0x7f00000bu
#define LOOPBACK_PREFIX_BITS 8

static void put_rules(struct nft *nft, uint32_t gateway, uint32_t ip)
{
    static const uint8_t protocols[] = {IPPROTO_TCP, IPPROTO_UDP};
    nft_table(nft);
    nft_chain(nft, &(struct nft_chain){"output", "nat", NF_INET_LOCAL_OUT, NF_IP_PRI_NAT_DST});
    nft_chain(nft,
              &(struct nft_chain){"postrouting", "nat", NF_INET_POST_ROUTING, NF_IP_PRI_NAT_SRC});
    for (size_t i = 0; i < sizeof(protocols); i++) {
        nft_rule_begin(nft, "output");
        nft_match_address(nft, NFT_DESTINATION, RESOLVER_IP, 32, true);
        nft_match_port(nft, protocols[i], PODNET_DNS_PORT);
        nft_load_value(nft, &(uint32_t){htonl(gateway)}, sizeof(uint32_t), 0);
        nft_translate_destination_address(nft, 0);
        nft_rule_end(nft);
    }
    nft_rule_begin(nft, "postrouting");
    nft_match_address(nft, NFT_SOURCE, INADDR_LOOPBACK & IN_CLASSA_NET, LOOPBACK_PREFIX_BITS, true);
    nft_match_address(nft, NFT_DESTINATION, gateway, 32, true);
    nft_load_value(nft, &(uint32_t){htonl(ip)}, sizeof(uint32_t), 0);
    nft_translate_source(nft, 0);
    nft_rule_end(nft);
}

/* With route_localnet, the pod would also accept packets for its loopback addresses from outside.
 * The node routes none to it, and host_and_metadata_guard.c drops those that it receives. */
int podnet_add_docker_resolver(const char *interface, uint32_t gateway, uint32_t ip,
                               struct error *error)
{
    struct nl_sock *socket;
    struct nft nft;
    if (podnet_sysctl("ipv4", interface, "route_localnet", "1", error) < 0 ||
        podnet_open_socket(NETLINK_NETFILTER, &socket, error) < 0)
        return -1;
    nft_init(&nft, "shoal-resolver");
    put_rules(&nft, gateway, ip);
    const int result = nft_commit(&nft, socket, error);
    nft_fini(&nft);
    nl_socket_free(socket);
    return result;
}
