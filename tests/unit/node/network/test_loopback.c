/* Tests that only the node itself can send packets to or from 127.0.0.0/8. */
#include <check.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <arpa/inet.h>
#include <poll.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/unit/node/network/netns.h"

#define HOST_PORT    8080 /* Published by the pod. */
#define PROCESS_PORT 9090 /* Bound by a process on the node. */

static const struct attack {
    const char *published;
    const char *source, *destination; /* NULL is the real address of the attacker or the node. */
    uint16_t port;
    bool routes_localnet; /* On all of the node's interfaces, as kube-proxy sets it. */
} attacks[] = {
    {"127.0.0.1", NULL, "127.0.0.1", HOST_PORT, false},
    {"127.255.0.9", NULL, "127.255.0.9", HOST_PORT, false},
    {"127.0.0.1", NULL, "127.0.0.1", PROCESS_PORT, true},
    {NULL, "127.0.0.2", NULL, HOST_PORT, true},
    {NULL, "127.0.0.2", NULL, PROCESS_PORT, true},
};
#define ATTACKS_COUNT ((int)ARRAY_LENGTH(attacks))

static struct address parse(const char *ip)
{
    struct address address;
    ck_assert_int_eq(address_parse(ip, HOST_PORT, &address, &ERROR_INIT), 0);
    return address;
}

static void run(int netns, const char *command)
{
    netns_enter(netns);
    ck_assert_msg(system(command) == 0, "%s", command);
}

static void route_localnet(int netns)
{
    run(netns, "cd /proc/sys/net/ipv4/conf && echo 1 >all/route_localnet && "
               "for file in */rp_filter; do echo 0 >$file; done");
}

/* Makes the namespace send loopback traffic through `gateway`. */
static void route_loopback(int netns, const struct address *gateway)
{
    char ip[INET_ADDRSTRLEN], command[256];
    inet_ntop(AF_INET, gateway->ip + 12, ip, sizeof(ip));
    TEXT_FORMAT(command,
                "nft flush ruleset && ip address flush dev lo && ip address add 127.0.0.2/32 "
                "dev lo && ip route add 127.0.0.0/8 via %s",
                ip);
    route_localnet(netns);
    run(netns, command);
}

/* Returns true if `observer`, a raw socket, sees a first packet. No reply needs to get back. */
static bool arrives(int netns, int type, const char *source, const struct address *destination,
                    uint16_t port, int observer)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    const struct sockaddr_in from = {.sin_family = AF_INET,
                                     .sin_addr.s_addr = source != NULL ? inet_addr(source) : 0};
    memcpy(&to.sin_addr, destination->ip + 12, sizeof(to.sin_addr));
    netns_enter(netns);
    const int fd = socket(AF_INET, type | SOCK_NONBLOCK, 0);
    ck_assert_int_eq(bind(fd, (const struct sockaddr *)&from, sizeof(from)), 0);
    if (connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0)
        ck_assert_int_eq(send(fd, "x", 1, 0), 1);
    else
        ck_assert_int_eq(errno, EINPROGRESS);
    return poll(&(struct pollfd){.fd = observer, .events = POLLIN}, 1, 100) == 1;
}

START_TEST(only_the_node_uses_loopback_addresses)
{
    const struct attack *attack = &attacks[_i / 4];
    const bool is_tcp = _i % 2 == 0, is_neighbor = _i % 4 < 2;
    const int type = is_tcp ? SOCK_STREAM : SOCK_DGRAM;
    const int neighbor = netns_new(), node = netns_new(), pod = netns_new(), other = netns_new();
    const struct podnet_port port = {.host = attack->published != NULL
                                                 ? parse(attack->published)
                                                 : (struct address){.port = HOST_PORT},
                                     .pod_port = 80,
                                     .protocol = is_tcp ? IPPROTO_TCP : IPPROTO_UDP};
    struct address node_address, gateway, ignored;
    netns_enter(neighbor);
    struct podnet *link = netns_network("10.77.1.0/24");
    netns_attach(link, node, 1, NULL, 0, &node_address);
    netns_enter(node);
    struct podnet *network = netns_network("10.77.2.0/24");
    netns_attach(network, pod, 2, &port, 1, &ignored);
    netns_attach(network, other, 3, NULL, 0, &ignored);
    podnet_gateway(network, &gateway);
    if (attack->routes_localnet)
        route_localnet(node);

    const int attacker = is_neighbor ? neighbor : other;
    const struct address to = attack->destination ? parse(attack->destination) : node_address;
    route_loopback(attacker, is_neighbor ? &node_address : &gateway);
    netns_enter(attack->port == HOST_PORT ? pod : node);
    const int observer = socket(AF_INET, SOCK_RAW, port.protocol);
    ck_assert(!arrives(attacker, type, attack->source, &to, attack->port, observer));
    (void)arrives(node, type, attack->source, &to, attack->port, observer);
    ck_assert_int_eq(poll(&(struct pollfd){.fd = observer, .events = POLLIN}, 1, 5000), 1);
    podnet_close(network);
    podnet_close(link);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/loopback");
    TCase *tcase = tcase_create("loopback");
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, only_the_node_uses_loopback_addresses, 0, 4 * ATTACKS_COUNT);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
