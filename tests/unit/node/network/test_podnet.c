/* Tests bridges, pods and routes in private network namespaces. */
#include <check.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "tests/unit/node/network/netns.h"

/* Creates a namespace and enters it. */
static int enter_new(void)
{
    int netns = netns_new();
    netns_enter(netns);
    return netns;
}

static void attach(struct podnet *podnet, int netns, unsigned number, struct address *ret_address)
{
    netns_attach(podnet, netns, number, NULL, 0, ret_address);
}

START_TEST(pods_reach_node_and_each_other)
{
    struct address a;
    struct address b;
    struct address gateway;
    int node = enter_new();
    struct podnet *podnet = netns_network("10.77.3.0/24");
    int pod_a = netns_new();
    int pod_b = netns_new();
    attach(podnet, pod_a, 1, &a);
    attach(podnet, pod_b, 2, &b);
    ck_assert(!address_equal(&a, &b));
    podnet_gateway(podnet, &gateway);
    netns_listen(pod_a, &a, SOCK_STREAM, 80);
    netns_listen(node, &gateway, SOCK_STREAM, 81);
    ck_assert_int_eq(netns_connect(-1, &a, 80), 0);
    ck_assert_int_eq(netns_connect(pod_b, &a, 80), 0);
    ck_assert_int_eq(netns_connect(pod_b, &gateway, 81), 0);
    ck_assert_int_eq(netns_connect(-1, &b, 80), ECONNREFUSED);
    podnet_close(podnet);
}
END_TEST

START_TEST(deleting_a_namespace_detaches_the_pod)
{
    struct address first;
    struct address again;
    struct error error = ERROR_INIT;
    enter_new();
    struct podnet *podnet = netns_network("10.77.3.0/24");
    for (int i = 0; i < 20; i++) {
        int pod = netns_new();
        attach(podnet, pod, 7, &first);
        close(pod);
        podnet_release(podnet, &first);
    }
    int pod = netns_new();
    ck_assert_int_eq(podnet_attach(podnet, pod,
                                   &(struct podnet_pod){.id = "00000000000000000000000000000007"},
                                   &first, &again, &error),
                     0);
    ck_assert(address_equal(&first, &again));
    podnet_close(podnet);
}
END_TEST

START_TEST(used_addresses_are_not_allocated)
{
    struct address a;
    struct address other;
    struct error error;
    const struct podnet_pod b = {.id = "b"};
    enter_new();
    struct podnet *podnet = netns_network("10.77.3.0/30");
    int pod = netns_new();
    attach(podnet, pod, 1, &a);
    ck_assert_int_eq(podnet_attach(podnet, netns_new(), &b, &a, &other, &error), -1);
    ck_assert_int_eq(error.code, ERROR_EXISTS);
    struct address any = {.port = 0};
    ck_assert_int_eq(podnet_attach(podnet, netns_new(), &b, &any, &other, &error), -1);
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    podnet_release(podnet, &a);
    podnet_adopt(podnet, &b, &a);
    ck_assert_int_eq(podnet_attach(podnet, netns_new(), &b, &any, &other, &error), -1);
    podnet_close(podnet);
}
END_TEST

/* Losing the first packet would add a one-second delay. */
START_TEST(first_connections_are_not_delayed)
{
    struct address gateway, pod_address;
    int node = enter_new();
    struct podnet *podnet = netns_network("10.77.3.0/24");
    podnet_gateway(podnet, &gateway);
    int listener = netns_listen(node, &gateway, SOCK_STREAM, 80);
    for (unsigned number = 1; number <= 40; number++) {
        struct tcp_info info;
        int pod = netns_new();
        attach(podnet, pod, number, &pod_address);
        int client = netns_stream(pod, &gateway, 80);
        ck_assert_int_eq(
            getsockopt(client, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)}), 0);
        ck_assert_uint_eq(info.tcpi_total_retrans, 0);
        /* The kernel's own measurement shows a lost ARP request, but not a busy host. */
        ck_assert_uint_lt(info.tcpi_rtt, 900000);
        close(client);
        netns_accept(listener, &pod_address);
    }
    podnet_close(podnet);
}
END_TEST

/* A second agent adopts the bridge. If the subnet differs, the old address is removed. */
START_TEST(the_bridge_is_adopted)
{
    struct address a;
    enter_new();
    struct podnet *podnet = netns_network("10.77.3.0/24");
    int pod = netns_new();
    attach(podnet, pod, 1, &a);
    podnet_close(podnet);
    podnet = netns_network("10.77.3.0/24");
    podnet_adopt(podnet, &(struct podnet_pod){.id = "00000000000000000000000000000001"}, &a);
    netns_listen(pod, &a, SOCK_STREAM, 80);
    ck_assert_int_eq(netns_connect(-1, &a, 80), 0);
    podnet_close(podnet);
    podnet = netns_network("10.78.0.0/16");
    ck_assert(netns_is_unreachable(-1, &a, 80));
    podnet_close(podnet);
}
END_TEST

START_TEST(a_foreign_link_with_the_same_name_is_left_alone)
{
    struct podnet_config config = {.name = "lo"};
    struct podnet *podnet;
    struct error error;
    enter_new();
    ck_assert_int_eq(podnet_parse_cidr("10.77.3.0/24", &config.subnet, &config.prefix_bits, &error),
                     0);
    ck_assert_int_eq(podnet_open(&config, &podnet, &error), -1);
    ck_assert_ptr_nonnull(strstr(error.message, "is not a bridge"));
    config.name = "a-name-that-is-too-long";
    ck_assert_int_eq(podnet_open(&config, &podnet, &error), -1);
    ck_assert_int_eq(error.code, ERROR_INVALID);
}
END_TEST

static struct podnet_node make_node(const struct address *host, const char *cidr)
{
    struct podnet_node node = {.node = *host};
    struct error error = ERROR_INIT;
    if (cidr != NULL)
        ck_assert_int_eq(podnet_parse_cidr(cidr, &node.subnet, &node.prefix_bits, &error), 0);
    return node;
}

/* Counts matching lines in /proc/net/route, where "00044D0A\t03034D0A" is 10.77.4.0 via
 * 10.77.3.3. */
static unsigned count_routes(const char *text)
{
    FILE *routes = fopen("/proc/thread-self/net/route", "re");
    char line[256];
    unsigned found = 0;
    while (fgets(line, sizeof(line), routes) != NULL)
        found += strstr(line, text) != NULL;
    fclose(routes);
    return found;
}

START_TEST(routes_are_set_replaced_and_removed)
{
    struct address one, two;
    struct error error = ERROR_INIT;
    enter_new();
    struct podnet *podnet = netns_network("10.77.3.0/24");
    attach(podnet, netns_new(), 1, &one);
    attach(podnet, netns_new(), 2, &two);
    struct podnet_node nodes[] = {make_node(&one, "10.77.4.0/24"), make_node(&two, "10.77.5.0/24")};
    ck_assert_msg(podnet_set_nodes(podnet, nodes, 2, &error) == 0, "%s", error.message);
    ck_assert_uint_eq(count_routes("00044D0A\t02034D0A"), 1);
    ck_assert_uint_eq(count_routes("00054D0A\t03034D0A"), 1);
    nodes[0].node = two;
    ck_assert_msg(podnet_set_nodes(podnet, nodes, 1, &error) == 0, "%s", error.message);
    ck_assert_uint_eq(count_routes("00044D0A\t03034D0A"), 1);
    ck_assert_uint_eq(count_routes("00054D0A"), 0);
    ck_assert_int_eq(podnet_destroy(podnet, &error), 0);
    podnet_close(podnet);
    ck_assert_uint_eq(if_nametoindex("shoal0"), 0);
    ck_assert_uint_eq(count_routes("00044D0A"), 0);
}
END_TEST

/* Connections survive an agent restart. */
START_TEST(routes_of_an_earlier_agent_stay_until_the_network_is_settled)
{
    struct address one, two;
    struct error error = ERROR_INIT;
    enter_new();
    struct podnet *podnet = netns_network("10.77.3.0/24");
    attach(podnet, netns_new(), 1, &one);
    attach(podnet, netns_new(), 2, &two);
    const struct podnet_node nodes[] = {make_node(&one, "10.77.4.0/24"),
                                        make_node(&two, "10.77.5.0/24")};
    ck_assert_msg(podnet_set_nodes(podnet, nodes, 2, &error) == 0, "%s", error.message);
    podnet_close(podnet);
    podnet = netns_network("10.77.3.0/24");
    ck_assert_uint_eq(count_routes("00044D0A\t02034D0A"), 1);
    ck_assert_uint_eq(count_routes("00054D0A\t03034D0A"), 1);
    ck_assert_msg(podnet_set_nodes(podnet, nodes, 1, &error) == 0, "%s", error.message);
    ck_assert_msg(podnet_sync(podnet, &error) == 0, "%s", error.message);
    ck_assert_uint_eq(count_routes("00044D0A\t02034D0A"), 1);
    ck_assert_uint_eq(count_routes("00054D0A"), 0);
    podnet_close(podnet);
}
END_TEST

START_TEST(the_first_of_two_nodes_with_one_subnet_wins)
{
    struct address one, two;
    struct error error = ERROR_INIT;
    enter_new();
    struct podnet *podnet = netns_network("10.77.3.0/24");
    attach(podnet, netns_new(), 1, &one);
    attach(podnet, netns_new(), 2, &two);
    const struct podnet_node nodes[] = {
        make_node(&two, "10.77.4.0/24"), make_node(&one, "10.77.4.0/23"),
        make_node(&one, "10.77.3.0/24") /* Our own subnet. */, make_node(&one, "10.77.6.0/24")};
    ck_assert_msg(podnet_set_nodes(podnet, nodes, 4, &error) == 0, "%s", error.message);
    ck_assert_uint_eq(count_routes("00044D0A\t03034D0A"), 1);
    ck_assert_uint_eq(count_routes("00044D0A"), 1);
    ck_assert_uint_eq(count_routes("00064D0A\t02034D0A"), 1);
    podnet_close(podnet);
}
END_TEST

START_TEST(an_empty_network_moves)
{
    struct address subnet, address;
    struct error error = ERROR_INIT;
    uint8_t bits;
    enter_new();
    struct podnet *podnet = netns_network("10.77.3.0/24");
    ck_assert_int_eq(podnet_sync(podnet, &error), 0);
    ck_assert_int_eq(podnet_parse_cidr("10.77.8.0/24", &subnet, &bits, &error), 0);
    ck_assert(!podnet_is_routed(&subnet, bits));
    ck_assert_msg(podnet_move(podnet, &subnet, bits, &error) == 0, "%s", error.message);
    ck_assert(podnet_is_routed(&subnet, bits));
    attach(podnet, netns_new(), 1, &address);
    ck_assert_uint_eq(address.ip[14], 8);
    ck_assert_int_eq(podnet_move(podnet, &subnet, bits, &error), -1);
    ck_assert_int_eq(error.code, ERROR_CONFLICT);
    podnet_close(podnet);
}
END_TEST

/* Two linked nodes, each with a route to the other's subnet. */
START_TEST(nodes_reach_each_others_pods)
{
    struct address pod_address, cable, gateway;
    struct error error = ERROR_INIT;
    int one = enter_new();
    struct podnet *podnet_one = netns_network("10.77.1.0/24");
    int two = enter_new();
    struct podnet *podnet_two = netns_network("10.77.2.0/24");
    /* Node two is attached to node one's bridge like a pod, which serves as the link. */
    netns_enter(one);
    attach(podnet_one, two, 99, &cable);
    int pod = netns_new();
    netns_enter(two);
    attach(podnet_two, pod, 1, &pod_address);
    netns_enter(one);
    netns_listen(pod, &pod_address, SOCK_STREAM, 80);
    ck_assert(netns_is_unreachable(-1, &pod_address, 80));
    podnet_gateway(podnet_one, &gateway);
    const struct podnet_node first = make_node(&gateway, NULL);
    const struct podnet_node second = make_node(&cable, "10.77.2.0/24");
    ck_assert_int_eq(podnet_set_nodes(podnet_two, &first, 1, &error), 0);
    ck_assert_int_eq(podnet_set_nodes(podnet_one, &second, 1, &error), 0);
    ck_assert_int_eq(netns_connect(-1, &pod_address, 80), 0);
    podnet_close(podnet_one);
    podnet_close(podnet_two);
}
END_TEST

static int forwards(void)
{
    FILE *file = fopen("/proc/sys/net/ipv4/ip_forward", "re");
    ck_assert_ptr_nonnull(file);
    int digit = fgetc(file);
    (void)fclose(file);
    return digit - '0';
}

START_TEST(forwarding_is_restored)
{
    struct error error = ERROR_INIT;
    netns_enter(netns_new());
    ck_assert_int_eq(system("echo 0 >/proc/sys/net/ipv4/ip_forward"), 0);
    podnet_close(netns_network("10.77.2.0/24")); /* Acts like a killed agent. */
    ck_assert_int_eq(forwards(), 1);
    struct podnet *network = netns_network("10.77.2.0/24");
    ck_assert_int_eq(podnet_destroy(network, &error), 0);
    podnet_close(network);
    ck_assert_int_eq(forwards(), 0);
    network = netns_network("10.77.2.0/24");
    ck_assert_int_eq(system("ip link add docker0 type bridge"), 0);
    ck_assert_int_eq(podnet_destroy(network, &error), 0);
    podnet_close(network);
    ck_assert_int_eq(forwards(), 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/podnet");
    TCase *tcase = tcase_create("podnet");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, pods_reach_node_and_each_other);
    tcase_add_test(tcase, deleting_a_namespace_detaches_the_pod);
    tcase_add_test(tcase, used_addresses_are_not_allocated);
    tcase_add_test(tcase, first_connections_are_not_delayed);
    tcase_add_test(tcase, the_bridge_is_adopted);
    tcase_add_test(tcase, a_foreign_link_with_the_same_name_is_left_alone);
    tcase_add_test(tcase, routes_are_set_replaced_and_removed);
    tcase_add_test(tcase, routes_of_an_earlier_agent_stay_until_the_network_is_settled);
    tcase_add_test(tcase, the_first_of_two_nodes_with_one_subnet_wins);
    tcase_add_test(tcase, an_empty_network_moves);
    tcase_add_test(tcase, nodes_reach_each_others_pods);
    tcase_add_test(tcase, forwarding_is_restored);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
