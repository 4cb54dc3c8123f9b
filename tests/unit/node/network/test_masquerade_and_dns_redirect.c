/* Tests which traffic may enter and leave pods. A pod, its node and an external host (`world`) each
 * have a network namespace. The node is attached to `world` like a pod. */
#include <check.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <netinet/in.h>
#include <poll.h>

#include "base/text.h"
#include "network/metadata.h"
#include "network/ports.h"
#include "tests/lib/collisions.h"
#include "tests/unit/node/network/netns.h"

struct fixture {
    int world, node, pod, other;
    struct podnet *world_network, *network;
    struct address world_address, node_address, pod_address, other_address;
};

static void set_up(struct fixture *fixture, const struct podnet_port *ports, size_t ports_count)
{
    struct error error = ERROR_INIT;
    fixture->world = netns_new();
    fixture->node = netns_new();
    fixture->pod = netns_new();
    fixture->other = netns_new();
    netns_enter(fixture->world);
    fixture->world_network = netns_network("10.77.1.0/24");
    netns_attach(fixture->world_network, fixture->node, 1, NULL, 0, &fixture->node_address);
    netns_unguard();
    podnet_gateway(fixture->world_network, &fixture->world_address);
    netns_enter(fixture->node);
    fixture->network = netns_network("10.77.2.0/24");
    ck_assert_msg(podnet_sync(fixture->network, &error) == 0, "%s", error.message);
    netns_attach(fixture->network, fixture->pod, 2, ports, ports_count, &fixture->pod_address);
    netns_attach(fixture->network, fixture->other, 3, NULL, 0, &fixture->other_address);
}

static void tear_down(struct fixture *fixture)
{
    podnet_close(fixture->network);
    podnet_close(fixture->world_network);
}

START_TEST(outbound_traffic_is_masqueraded)
{
    struct fixture fixture;
    struct address peer;
    set_up(&fixture, NULL, 0);
    int listener = netns_listen(fixture.world, &fixture.world_address, SOCK_STREAM, 80);
    ck_assert_int_eq(netns_connect(fixture.pod, &fixture.world_address, 80), 0);
    netns_accept(listener, &peer);
    peer.port = 0;
    ck_assert(address_equal(&peer, &fixture.node_address));
    tear_down(&fixture);
}
END_TEST

/* The service is outside the node or, like some agents of clouds, on it. */
START_TEST(only_allowed_tenants_reach_the_metadata_service)
{
    static const char *const addresses[] = {"169.254.169.254", "100.100.100.200"};
    struct fixture fixture;
    struct address service, allowed_address, next_address;
    struct error error = ERROR_INIT;
    char command[80];
    set_up(&fixture, NULL, 0);
    const int host = _i / 2 == 0 ? fixture.world : fixture.node, allowed = netns_new(),
              next = netns_new();
    netns_enter(host);
    TEXT_FORMAT(command, "ip address add %s dev lo && ip link set lo up", addresses[_i % 2]);
    ck_assert_int_eq(system(command), 0);
    if (host == fixture.world) /* The node is a pod of the world. */
        ck_assert_int_eq(podnet_allow_metadata(fixture.world_network, "", true, &error), 0);
    ck_assert_int_eq(address_parse(addresses[_i % 2], 80, &service, &error), 0);
    (void)netns_listen(host, &service, SOCK_STREAM, 80);
    (void)netns_listen(host, &service, SOCK_STREAM, 53);
    netns_enter(fixture.node);
    ck_assert_int_eq(netns_connect(fixture.node, &service, 80), 0);
    ck_assert_int_eq(netns_connect(fixture.pod, &service, 80), ECONNREFUSED);
    ck_assert_int_eq(netns_connect(fixture.pod, &service, 53), 0);

    ck_assert_int_eq(podnet_allow_metadata(fixture.network, "shop", true, &error), 0);
    ck_assert_int_eq(podnet_attach(fixture.network, allowed,
                                   &(struct podnet_pod){.id = "a", .namespace_name = "shop"},
                                   &(struct address){0}, &allowed_address, &error),
                     0);
    ck_assert_int_eq(netns_connect(allowed, &service, 80), 0);
    ck_assert_int_eq(netns_connect(fixture.pod, &service, 80), ECONNREFUSED);
    ck_assert_int_eq(podnet_allow_metadata(fixture.network, "shop", false, &error), 0);
    ck_assert_int_eq(netns_connect(allowed, &service, 80), ECONNREFUSED);
    ck_assert_int_eq(podnet_allow_metadata(fixture.network, "shop", true, &error), 0);
    ck_assert_int_eq(netns_connect(allowed, &service, 80), 0);

    podnet_release(fixture.network, &allowed_address);
    ck_assert_int_eq(
        podnet_attach(fixture.network, next,
                      &(struct podnet_pod){.id = "a", .namespace_name = COLLIDING_SHOP},
                      &allowed_address, &next_address, &error),
        0);
    ck_assert_int_eq(netns_connect(next, &service, 80), ECONNREFUSED);
    tear_down(&fixture);
}
END_TEST

/* The table would drop responses to those ports. */
START_TEST(masquerading_avoids_cluster_ports)
{
    struct fixture fixture;
    set_up(&fixture, NULL, 0);
    ck_assert_int_eq(
        system("nft list chain ip shoal0 postrouting | grep -c 'masquerade to :7603-65535 "
               "fully-random' | grep -qx 2"),
        0);
    tear_down(&fixture);
}
END_TEST

START_TEST(pod_to_pod_traffic_keeps_its_source)
{
    struct fixture fixture;
    struct address peer;
    set_up(&fixture, NULL, 0);
    int listener = netns_listen(fixture.pod, &fixture.pod_address, SOCK_STREAM, 80);
    ck_assert_int_eq(netns_connect(fixture.other, &fixture.pod_address, 80), 0);
    netns_accept(listener, &peer);
    peer.port = 0;
    ck_assert(address_equal(&peer, &fixture.other_address));
    tear_down(&fixture);
}
END_TEST

/* A host on the LAN adds a route to the pods, but only cluster nodes get through. */
START_TEST(a_neighbor_does_not_reach_pods)
{
    struct fixture fixture;
    struct error error = ERROR_INIT;
    set_up(&fixture, NULL, 0);
    struct podnet_node route = {.node = fixture.node_address};
    const struct podnet_node member = {.node = fixture.world_address};
    netns_listen(fixture.pod, &fixture.pod_address, SOCK_STREAM, 80);
    netns_enter(fixture.world);
    ck_assert_int_eq(podnet_parse_cidr("10.77.2.0/24", &route.subnet, &route.prefix_bits, &error),
                     0);
    ck_assert_int_eq(podnet_set_nodes(fixture.world_network, &route, 1, &error), 0);
    ck_assert(netns_is_unreachable(fixture.world, &fixture.pod_address, 80));
    netns_enter(fixture.node);
    ck_assert_int_eq(podnet_set_nodes(fixture.network, &member, 1, &error), 0);
    ck_assert_int_eq(netns_connect(fixture.world, &fixture.pod_address, 80), 0);
    ck_assert_int_eq(podnet_set_nodes(fixture.network, NULL, 0, &error), 0);
    ck_assert(netns_is_unreachable(fixture.world, &fixture.pod_address, 80));
    tear_down(&fixture);
}
END_TEST

START_TEST(pods_do_not_reach_the_agents_of_other_nodes)
{
    struct fixture fixture;
    struct error error = ERROR_INIT;
    set_up(&fixture, NULL, 0);
    struct podnet_node member = {.node = fixture.world_address};
    member.node.port = 443;
    /* The default port is closed on any address, and a custom one on the node's. */
    ck_assert(netns_is_unreachable(fixture.pod, &fixture.world_address, PODNET_GOSSIP_PORT));
    ck_assert(!netns_is_unreachable(fixture.pod, &fixture.world_address, 443));
    netns_enter(fixture.node);
    ck_assert_int_eq(podnet_set_nodes(fixture.network, &member, 1, &error), 0);
    ck_assert(netns_is_unreachable(fixture.pod, &fixture.world_address, 443));
    ck_assert(!netns_is_unreachable(fixture.pod, &fixture.world_address, 80));
    ck_assert(!netns_is_unreachable(fixture.node, &fixture.world_address, 443));
    ck_assert(!netns_is_unreachable(fixture.node, &fixture.world_address, PODNET_GOSSIP_PORT));
    ck_assert(!netns_is_unreachable(fixture.pod, &fixture.other_address, PODNET_GOSSIP_PORT));
    tear_down(&fixture);
}
END_TEST

/* Returns true if a datagram from the pod arrives at a port of its node. */
static bool arrives(const struct fixture *fixture, int client, uint16_t port)
{
    const struct address any = {.port = 0};
    struct pollfd listener = {netns_listen(fixture->node, &any, SOCK_DGRAM, port), POLLIN, 0};
    ck_assert_int_eq(write(client, "x", 1), 1);
    bool arrived = poll(&listener, 1, 200) == 1;
    close(listener.fd);
    return arrived;
}

START_TEST(pods_do_not_reach_the_ports_of_their_node)
{
    struct fixture fixture;
    struct address gateway;
    set_up(&fixture, NULL, 0);
    podnet_gateway(fixture.network, &gateway);
    const struct address *to = _i == 0 ? &gateway : &fixture.node_address;
    for (uint16_t port = PODNET_GOSSIP_PORT; port <= PODNET_TUNNEL_PORT; port++)
        ck_assert(!arrives(&fixture, netns_client(fixture.pod, to, port), port));
    ck_assert(arrives(&fixture, netns_client(fixture.pod, to, 7603), 7603));
    ck_assert(netns_is_unreachable(fixture.pod, to, PODNET_GOSSIP_PORT));
    tear_down(&fixture);
}
END_TEST

START_TEST(a_pod_cannot_forge_its_source_under_loose_rp_filter)
{
    struct fixture fixture;
    set_up(&fixture, NULL, 0);
    netns_enter(fixture.node);
    ck_assert_int_eq(system("echo 2 >/proc/sys/net/ipv4/conf/all/rp_filter"), 0);
    ck_assert(arrives(&fixture, netns_client(fixture.pod, &fixture.node_address, 9), 9));
    netns_enter(fixture.pod);
    ck_assert_int_eq(system("ip address add 198.51.100.7/32 dev eth0 && "
                            "ip route replace default via 10.77.2.1 src 198.51.100.7"),
                     0);
    ck_assert(!arrives(&fixture, netns_client(fixture.pod, &fixture.node_address, 9), 9));
    tear_down(&fixture);
}
END_TEST

static void expect_page(int from, const struct address *address, uint16_t port, int listener,
                        const struct address *seen)
{
    struct address peer;
    ck_assert_int_eq(netns_connect(from, address, port), 0);
    netns_accept(listener, &peer);
    peer.port = 0;
    ck_assert(seen == NULL || address_equal(&peer, seen));
}

START_TEST(a_host_port_forwards_to_the_pod)
{
    static const struct podnet_port ports[] = {
        {.host = {.port = 8080}, .pod_port = 80, .protocol = IPPROTO_TCP}};
    struct fixture fixture;
    struct address loopback, gateway, unpublished;
    struct error error = ERROR_INIT;
    set_up(&fixture, ports, 1);
    podnet_gateway(fixture.network, &gateway);
    ck_assert_int_eq(address_parse("127.0.0.1", 0, &loopback, &error), 0);
    int listener = netns_listen(fixture.pod, &fixture.pod_address, SOCK_STREAM, 80);
    expect_page(fixture.world, &fixture.node_address, 8080, listener, &fixture.world_address);
    expect_page(fixture.node, &fixture.node_address, 8080, listener, NULL);
    expect_page(fixture.node, &loopback, 8080, listener, &gateway);
    expect_page(fixture.other, &fixture.node_address, 8080, listener, &fixture.other_address);
    expect_page(fixture.pod, &fixture.node_address, 8080, listener, &gateway);
    unpublished = fixture.node_address;
    ck_assert_int_eq(netns_connect(fixture.world, &unpublished, 8081), ECONNREFUSED);
    /* The same port on other hosts is not redirected. */
    int elsewhere = netns_listen(fixture.world, &fixture.world_address, SOCK_STREAM, 8080);
    expect_page(fixture.other, &fixture.world_address, 8080, elsewhere, &fixture.node_address);
    podnet_release(fixture.network, &fixture.pod_address);
    ck_assert_int_eq(netns_connect(fixture.world, &fixture.node_address, 8080), ECONNREFUSED);
    tear_down(&fixture);
}
END_TEST

START_TEST(a_host_port_on_one_address)
{
    struct fixture fixture;
    struct podnet_port port = {.pod_port = 80, .protocol = IPPROTO_TCP};
    struct error error = ERROR_INIT;
    struct address loopback;
    ck_assert_int_eq(address_parse("127.0.0.1", 8080, &port.host, &error), 0);
    loopback = port.host;
    set_up(&fixture, &port, 1);
    int listener = netns_listen(fixture.pod, &fixture.pod_address, SOCK_STREAM, 80);
    expect_page(fixture.node, &loopback, 8080, listener, NULL);
    ck_assert_int_eq(netns_connect(fixture.world, &fixture.node_address, 8080), ECONNREFUSED);
    tear_down(&fixture);
}
END_TEST

START_TEST(the_node_keeps_its_own_ports)
{
    static const int types[] = {SOCK_STREAM, SOCK_DGRAM};
    struct fixture fixture;
    struct address any = {.port = 0};
    struct address ignored;
    struct error error = ERROR_INIT;
    set_up(&fixture, NULL, 0);
    for (size_t i = 0; i < 2; i++) {
        const struct podnet_port port = {
            .host = {.port = 7600}, .pod_port = 80, .protocol = i == 0 ? IPPROTO_TCP : IPPROTO_UDP};
        const struct podnet_pod thief = {.id = "thief", .ports = &port, .ports_count = 1};
        int own = netns_listen(fixture.node, &fixture.node_address, types[i], 7600);
        ck_assert_int_eq(
            podnet_attach(fixture.network, netns_new(), &thief, &any, &ignored, &error), -1);
        ck_assert_str_eq(error.message, "hostPort 7600 is in use: a process on this node uses it");
        close(own);
        ck_assert_int_eq(
            podnet_attach(fixture.network, netns_new(), &thief, &any, &ignored, &error), 0);
    }
    tear_down(&fixture);
}
END_TEST

static int listen_on_ipv6(int type, uint16_t port, int is_only)
{
    const struct sockaddr_in6 at = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    int fd = socket(AF_INET6, type, 0);
    ck_assert_int_eq(setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &is_only, sizeof(is_only)), 0);
    ck_assert_int_eq(bind(fd, (const struct sockaddr *)&at, sizeof(at)), 0);
    ck_assert(type == SOCK_DGRAM || listen(fd, 4) == 0);
    return fd;
}

START_TEST(a_late_host_process_gets_its_port_and_keeps_it_while_it_restarts)
{
    const int type = _i % 2 == 0 ? SOCK_STREAM : SOCK_DGRAM;
    const struct podnet_port port = {
        .host = {.port = 22}, .pod_port = 80, .protocol = _i % 2 == 0 ? IPPROTO_TCP : IPPROTO_UDP};
    const struct podnet_pod pod = {
        .id = "a", .namespace_name = "shop", .is_confined = true, .ports = &port, .ports_count = 1};
    struct podnet_ports_review review = {.has_lost_frontends = false};
    struct address any = {.port = 0}, address;
    struct fixture fixture;
    set_up(&fixture, NULL, 0);
    int netns = netns_new(), server = listen_on_ipv6(type, 22, true);
    ck_assert_int_eq(podnet_attach(fixture.network, netns, &pod, &any, &address, &ERROR_INIT), 0);
    (void)netns_listen(netns, &address, type, 80);
    ck_assert(type == SOCK_DGRAM || netns_connect(fixture.world, &fixture.node_address, 22) == 0);
    close(server);
    server = _i < 2 ? netns_listen(fixture.node, &fixture.node_address, type, 22)
                    : listen_on_ipv6(type, 22, false);
    podnet_review_ports(fixture.network, &review);
    close(server);
    podnet_review_ports(fixture.network, &review);
    ck_assert_ptr_nonnull(
        strstr(buf_text(&review.conflict), "a process on this node used port 22"));
    ck_assert_int_eq(netns_connect(fixture.world, &fixture.node_address, 22), ECONNREFUSED);
    podnet_release(fixture.network, &address);
    ck_assert_int_eq(podnet_attach(fixture.network, netns_new(), &pod, &any, &address, &ERROR_INIT),
                     -1);
    buf_fini(&review.conflict);
    buf_fini(&review.saved);
    tear_down(&fixture);
}
END_TEST

/* Docker sets the FORWARD policy to drop. */
START_TEST(a_firewall_that_drops_is_noticed)
{
    struct fixture fixture;
    set_up(&fixture, NULL, 0);
    netns_listen(fixture.world, &fixture.world_address, SOCK_STREAM, 80);
    ck_assert_int_eq(netns_connect(fixture.pod, &fixture.world_address, 80), 0);
    ck_assert_ptr_null(podnet_problem(fixture.network));
    ck_assert_int_eq(system("nft 'add table ip filter; add chain ip filter FORWARD "
                            "{ type filter hook forward priority filter; policy drop; }'"),
                     0);
    for (int i = 0; i < 3; i++)
        ck_assert(netns_is_unreachable(fixture.pod, &fixture.world_address, 80));
    ck_assert_ptr_nonnull(podnet_problem(fixture.network));
    ck_assert_ptr_nonnull(podnet_problem(fixture.network));
    ck_assert_int_eq(system("nft delete table ip filter"), 0);
    ck_assert_int_eq(netns_connect(fixture.pod, &fixture.world_address, 80), 0);
    ck_assert_ptr_null(podnet_problem(fixture.network));
    tear_down(&fixture);
}
END_TEST

/* Sends from a long-lived socket, as game clients and resolvers do. Returns true if the server
 * receives it. */
static bool send_and_hear(int client, int server)
{
    char byte;
    (void)send(client, "x", 1, 0); /* Consumes any pending ECONNREFUSED. */
    ck_assert_int_eq(send(client, "x", 1, 0), 1);
    return recv(server, &byte, 1, 0) == 1;
}

START_TEST(udp_clients_follow_the_port)
{
    static const struct podnet_port port = {
        .host = {.port = 5353}, .pod_port = 53, .protocol = IPPROTO_UDP};
    struct fixture fixture;
    struct address first, second;
    set_up(&fixture, NULL, 0);
    int client = netns_client(fixture.world, &fixture.node_address, 5353);
    ck_assert_int_eq(send(client, "x", 1, 0), 1);
    int pod = netns_new();
    netns_attach(fixture.network, pod, 7, &port, 1, &first);
    ck_assert(send_and_hear(client, netns_listen(pod, &first, SOCK_DGRAM, 53)));
    podnet_release(fixture.network, &first);
    int next = netns_new();
    netns_attach(fixture.network, next, 8, &port, 1, &second);
    ck_assert(!address_equal(&first, &second));
    ck_assert(send_and_hear(client, netns_listen(next, &second, SOCK_DGRAM, 53)));
    tear_down(&fixture);
}
END_TEST

/* Otherwise a pod could become the host's default router. */
START_TEST(the_host_ignores_router_advertisements_from_pods)
{
    struct fixture fixture;
    char text[8] = "";
    set_up(&fixture, NULL, 0);
    FILE *settings = popen("cat /proc/sys/net/ipv6/conf/sh[0-9a-f]*/accept_ra | sort -u", "r");
    ck_assert_ptr_nonnull(fgets(text, sizeof(text), settings));
    ck_assert_str_eq(text, "0\n");
    ck_assert_ptr_null(fgets(text, sizeof(text), settings));
    pclose(settings);
    tear_down(&fixture);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/masquerade_and_dns_redirect");
    TCase *tcase = tcase_create("pod_rules");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, outbound_traffic_is_masqueraded);
    tcase_add_loop_test(tcase, only_allowed_tenants_reach_the_metadata_service, 0, 4);
    tcase_add_test(tcase, masquerading_avoids_cluster_ports);
    tcase_add_test(tcase, pod_to_pod_traffic_keeps_its_source);
    tcase_add_test(tcase, a_neighbor_does_not_reach_pods);
    tcase_add_test(tcase, pods_do_not_reach_the_agents_of_other_nodes);
    tcase_add_test(tcase, a_host_port_forwards_to_the_pod);
    tcase_add_test(tcase, a_host_port_on_one_address);
    tcase_add_test(tcase, the_node_keeps_its_own_ports);
    tcase_add_loop_test(tcase, a_late_host_process_gets_its_port_and_keeps_it_while_it_restarts, 0,
                        4);
    tcase_add_test(tcase, a_firewall_that_drops_is_noticed);
    tcase_add_test(tcase, udp_clients_follow_the_port);
    tcase_add_test(tcase, the_host_ignores_router_advertisements_from_pods);
    tcase_add_loop_test(tcase, pods_do_not_reach_the_ports_of_their_node, 0, 2);
    tcase_add_test(tcase, a_pod_cannot_forge_its_source_under_loose_rp_filter);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
