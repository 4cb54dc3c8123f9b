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

#include "netns.h"

struct scene {
    int world, node, pod, other;
    struct podnet *world_network, *network;
    struct address world_address, node_address, pod_address, other_address;
};

static void set_up(struct scene *scene, const struct podnet_port *ports, size_t ports_count)
{
    struct error error = ERROR_INIT;
    scene->world = place_new();
    scene->node = place_new();
    scene->pod = place_new();
    scene->other = place_new();
    place_enter(scene->world);
    scene->world_network = place_network("10.77.1.0/24");
    place_attach(scene->world_network, scene->node, 1, NULL, 0, &scene->node_address);
    place_unguard();
    podnet_gateway(scene->world_network, &scene->world_address);
    place_enter(scene->node);
    scene->network = place_network("10.77.2.0/24");
    ck_assert_msg(podnet_sync(scene->network, &error) == 0, "%s", error.message);
    place_attach(scene->network, scene->pod, 2, ports, ports_count, &scene->pod_address);
    place_attach(scene->network, scene->other, 3, NULL, 0, &scene->other_address);
}

static void tear_down(struct scene *scene)
{
    podnet_close(scene->network);
    podnet_close(scene->world_network);
}

START_TEST(outbound_traffic_is_masqueraded)
{
    struct scene scene;
    struct address peer;
    set_up(&scene, NULL, 0);
    int listener = place_listen(scene.world, &scene.world_address, SOCK_STREAM, 80);
    ck_assert_int_eq(place_connect(scene.pod, &scene.world_address, 80), 0);
    place_accept(listener, &peer);
    peer.port = 0;
    ck_assert(address_equal(&peer, &scene.node_address));
    tear_down(&scene);
}
END_TEST

/* The table would drop responses to those ports. */
START_TEST(masquerading_avoids_cluster_ports)
{
    struct scene scene;
    set_up(&scene, NULL, 0);
    ck_assert_int_eq(
        system("nft list chain ip shoal0 postrouting | grep -c 'masquerade to :7603-65535 "
               "fully-random' | grep -qx 2"),
        0);
    tear_down(&scene);
}
END_TEST

START_TEST(pod_to_pod_traffic_keeps_its_source)
{
    struct scene scene;
    struct address peer;
    set_up(&scene, NULL, 0);
    int listener = place_listen(scene.pod, &scene.pod_address, SOCK_STREAM, 80);
    ck_assert_int_eq(place_connect(scene.other, &scene.pod_address, 80), 0);
    place_accept(listener, &peer);
    peer.port = 0;
    ck_assert(address_equal(&peer, &scene.other_address));
    tear_down(&scene);
}
END_TEST

/* A host on the LAN adds a route to the pods, but only cluster nodes get through. */
START_TEST(a_neighbor_does_not_reach_pods)
{
    struct scene scene;
    struct error error = ERROR_INIT;
    set_up(&scene, NULL, 0);
    struct podnet_node route = {.node = scene.node_address};
    const struct podnet_node member = {.node = scene.world_address};
    place_listen(scene.pod, &scene.pod_address, SOCK_STREAM, 80);
    place_enter(scene.world);
    ck_assert_int_eq(podnet_parse_cidr("10.77.2.0/24", &route.subnet, &route.prefix_bits, &error),
                     0);
    ck_assert_int_eq(podnet_set_nodes(scene.world_network, &route, 1, &error), 0);
    ck_assert(place_is_cut_off(scene.world, &scene.pod_address, 80));
    place_enter(scene.node);
    ck_assert_int_eq(podnet_set_nodes(scene.network, &member, 1, &error), 0);
    ck_assert_int_eq(place_connect(scene.world, &scene.pod_address, 80), 0);
    ck_assert_int_eq(podnet_set_nodes(scene.network, NULL, 0, &error), 0);
    ck_assert(place_is_cut_off(scene.world, &scene.pod_address, 80));
    tear_down(&scene);
}
END_TEST

START_TEST(pods_do_not_reach_the_agents_of_other_nodes)
{
    struct scene scene;
    struct error error = ERROR_INIT;
    set_up(&scene, NULL, 0);
    struct podnet_node member = {.node = scene.world_address};
    member.node.port = 443;
    /* The default port is closed on any address, and a custom one on the node's. */
    ck_assert(place_is_cut_off(scene.pod, &scene.world_address, PODNET_GOSSIP_PORT));
    ck_assert(!place_is_cut_off(scene.pod, &scene.world_address, 443));
    place_enter(scene.node);
    ck_assert_int_eq(podnet_set_nodes(scene.network, &member, 1, &error), 0);
    ck_assert(place_is_cut_off(scene.pod, &scene.world_address, 443));
    ck_assert(!place_is_cut_off(scene.pod, &scene.world_address, 80));
    ck_assert(!place_is_cut_off(scene.node, &scene.world_address, 443));
    ck_assert(!place_is_cut_off(scene.node, &scene.world_address, PODNET_GOSSIP_PORT));
    ck_assert(!place_is_cut_off(scene.pod, &scene.other_address, PODNET_GOSSIP_PORT));
    tear_down(&scene);
}
END_TEST

/* Returns true if a datagram from the pod arrives at a port of its node. */
static bool arrives(const struct scene *scene, int client, uint16_t port)
{
    const struct address any = {.port = 0};
    struct pollfd listener = {place_listen(scene->node, &any, SOCK_DGRAM, port), POLLIN, 0};
    ck_assert_int_eq(write(client, "x", 1), 1);
    bool arrived = poll(&listener, 1, 200) == 1;
    close(listener.fd);
    return arrived;
}

START_TEST(pods_do_not_reach_the_ports_of_their_node)
{
    struct scene scene;
    struct address gateway;
    set_up(&scene, NULL, 0);
    podnet_gateway(scene.network, &gateway);
    const struct address *to = _i == 0 ? &gateway : &scene.node_address;
    for (uint16_t port = PODNET_GOSSIP_PORT; port <= PODNET_TUNNEL_PORT; port++)
        ck_assert(!arrives(&scene, place_client(scene.pod, to, port), port));
    ck_assert(arrives(&scene, place_client(scene.pod, to, 7603), 7603));
    ck_assert(place_is_cut_off(scene.pod, to, PODNET_GOSSIP_PORT));
    tear_down(&scene);
}
END_TEST

START_TEST(a_pod_cannot_forge_its_source_under_loose_rp_filter)
{
    struct scene scene;
    set_up(&scene, NULL, 0);
    place_enter(scene.node);
    ck_assert_int_eq(system("echo 2 >/proc/sys/net/ipv4/conf/all/rp_filter"), 0);
    ck_assert(arrives(&scene, place_client(scene.pod, &scene.node_address, 9), 9));
    place_enter(scene.pod);
    ck_assert_int_eq(system("ip address add 198.51.100.7/32 dev eth0 && "
                            "ip route replace default via 10.77.2.1 src 198.51.100.7"),
                     0);
    ck_assert(!arrives(&scene, place_client(scene.pod, &scene.node_address, 9), 9));
    tear_down(&scene);
}
END_TEST

static void expect_page(int from, const struct address *address, uint16_t port, int listener,
                        const struct address *seen)
{
    struct address peer;
    ck_assert_int_eq(place_connect(from, address, port), 0);
    place_accept(listener, &peer);
    peer.port = 0;
    ck_assert(seen == NULL || address_equal(&peer, seen));
}

START_TEST(a_host_port_forwards_to_the_pod)
{
    static const struct podnet_port ports[] = {
        {.host = {.port = 8080}, .pod_port = 80, .protocol = IPPROTO_TCP}};
    struct scene scene;
    struct address loopback, gateway, unpublished;
    struct error error = ERROR_INIT;
    set_up(&scene, ports, 1);
    podnet_gateway(scene.network, &gateway);
    ck_assert_int_eq(address_parse("127.0.0.1", 0, &loopback, &error), 0);
    int listener = place_listen(scene.pod, &scene.pod_address, SOCK_STREAM, 80);
    expect_page(scene.world, &scene.node_address, 8080, listener, &scene.world_address);
    expect_page(scene.node, &scene.node_address, 8080, listener, NULL);
    expect_page(scene.node, &loopback, 8080, listener, &gateway);
    expect_page(scene.other, &scene.node_address, 8080, listener, &scene.other_address);
    expect_page(scene.pod, &scene.node_address, 8080, listener, &gateway);
    unpublished = scene.node_address;
    ck_assert_int_eq(place_connect(scene.world, &unpublished, 8081), ECONNREFUSED);
    /* The same port on other hosts is not redirected. */
    int elsewhere = place_listen(scene.world, &scene.world_address, SOCK_STREAM, 8080);
    expect_page(scene.other, &scene.world_address, 8080, elsewhere, &scene.node_address);
    podnet_release(scene.network, &scene.pod_address);
    ck_assert_int_eq(place_connect(scene.world, &scene.node_address, 8080), ECONNREFUSED);
    tear_down(&scene);
}
END_TEST

START_TEST(a_host_port_on_one_address)
{
    struct scene scene;
    struct podnet_port port = {.pod_port = 80, .protocol = IPPROTO_TCP};
    struct error error = ERROR_INIT;
    struct address loopback;
    ck_assert_int_eq(address_parse("127.0.0.1", 8080, &port.host, &error), 0);
    loopback = port.host;
    set_up(&scene, &port, 1);
    int listener = place_listen(scene.pod, &scene.pod_address, SOCK_STREAM, 80);
    expect_page(scene.node, &loopback, 8080, listener, NULL);
    ck_assert_int_eq(place_connect(scene.world, &scene.node_address, 8080), ECONNREFUSED);
    tear_down(&scene);
}
END_TEST

START_TEST(the_node_keeps_its_own_ports)
{
    static const int types[] = {SOCK_STREAM, SOCK_DGRAM};
    struct scene scene;
    struct address any = {.port = 0};
    struct address ignored;
    struct error error = ERROR_INIT;
    set_up(&scene, NULL, 0);
    for (size_t i = 0; i < 2; i++) {
        const struct podnet_port port = {
            .host = {.port = 7600}, .pod_port = 80, .protocol = i == 0 ? IPPROTO_TCP : IPPROTO_UDP};
        const struct podnet_pod thief = {.id = "thief", .ports = &port, .ports_count = 1};
        int own = place_listen(scene.node, &scene.node_address, types[i], 7600);
        ck_assert_int_eq(podnet_attach(scene.network, place_new(), &thief, &any, &ignored, &error),
                         -1);
        ck_assert_str_eq(error.message, "hostPort 7600 is in use by a process on the node");
        close(own);
        ck_assert_int_eq(podnet_attach(scene.network, place_new(), &thief, &any, &ignored, &error),
                         0);
    }
    tear_down(&scene);
}
END_TEST

/* Docker sets the FORWARD policy to drop. */
START_TEST(a_firewall_that_drops_is_noticed)
{
    struct scene scene;
    set_up(&scene, NULL, 0);
    place_listen(scene.world, &scene.world_address, SOCK_STREAM, 80);
    ck_assert_int_eq(place_connect(scene.pod, &scene.world_address, 80), 0);
    ck_assert_ptr_null(podnet_problem(scene.network));
    ck_assert_int_eq(system("nft 'add table ip filter; add chain ip filter FORWARD "
                            "{ type filter hook forward priority filter; policy drop; }'"),
                     0);
    for (int i = 0; i < 3; i++)
        ck_assert(place_is_cut_off(scene.pod, &scene.world_address, 80));
    ck_assert_ptr_nonnull(podnet_problem(scene.network));
    ck_assert_ptr_nonnull(podnet_problem(scene.network));
    ck_assert_int_eq(system("nft delete table ip filter"), 0);
    ck_assert_int_eq(place_connect(scene.pod, &scene.world_address, 80), 0);
    ck_assert_ptr_null(podnet_problem(scene.network));
    tear_down(&scene);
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
    struct scene scene;
    struct address first, second;
    set_up(&scene, NULL, 0);
    int client = place_client(scene.world, &scene.node_address, 5353);
    ck_assert_int_eq(send(client, "x", 1, 0), 1);
    int pod = place_new();
    place_attach(scene.network, pod, 7, &port, 1, &first);
    ck_assert(send_and_hear(client, place_listen(pod, &first, SOCK_DGRAM, 53)));
    podnet_release(scene.network, &first);
    int next = place_new();
    place_attach(scene.network, next, 8, &port, 1, &second);
    ck_assert(!address_equal(&first, &second));
    ck_assert(send_and_hear(client, place_listen(next, &second, SOCK_DGRAM, 53)));
    tear_down(&scene);
}
END_TEST

/* Otherwise a pod could become the host's default router. */
START_TEST(the_host_ignores_router_advertisements_from_pods)
{
    struct scene scene;
    char text[8] = "";
    set_up(&scene, NULL, 0);
    FILE *settings = popen("cat /proc/sys/net/ipv6/conf/sh[0-9a-f]*/accept_ra | sort -u", "r");
    ck_assert_ptr_nonnull(fgets(text, sizeof(text), settings));
    ck_assert_str_eq(text, "0\n");
    ck_assert_ptr_null(fgets(text, sizeof(text), settings));
    pclose(settings);
    tear_down(&scene);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/pod_rules");
    TCase *tcase = tcase_create("rules");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, outbound_traffic_is_masqueraded);
    tcase_add_test(tcase, masquerading_avoids_cluster_ports);
    tcase_add_test(tcase, pod_to_pod_traffic_keeps_its_source);
    tcase_add_test(tcase, a_neighbor_does_not_reach_pods);
    tcase_add_test(tcase, pods_do_not_reach_the_agents_of_other_nodes);
    tcase_add_test(tcase, a_host_port_forwards_to_the_pod);
    tcase_add_test(tcase, a_host_port_on_one_address);
    tcase_add_test(tcase, the_node_keeps_its_own_ports);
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
