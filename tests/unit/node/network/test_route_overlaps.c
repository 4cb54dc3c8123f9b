/* Tests cluster subnets that overlap the host's routes, and the choice of the host's address. The
 * host's LAN is 10.77.0.0/24. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "network/host_address.h"
#include "tests/unit/node/network/netns.h"

#define OWN_SUBNET  "10.200.1.0/24"
#define PEER_SUBNET "10.200.2.0/24"

static void run(const char *command)
{
    ck_assert_msg(system(command) == 0, "failed: %s", command);
}

static void change_route(const char *verb, const char *route)
{
    char command[200];
    TEXT_FORMAT(command, "ip route %s %s", verb, route);
    run(command);
}

static void enter_node(void)
{
    netns_enter(netns_new());
    run("ip link add lan type veth peer name cable && ip link set cable up && "
        "ip link set lan up && ip address add 10.77.0.11/24 dev lan && "
        "ip route add default via 10.77.0.1");
}

/* Starts a pod network with one peer, 10.77.0.12. */
static struct podnet *start(void)
{
    struct error error = ERROR_INIT;
    struct podnet_node peer = {.node.ip = {[10] = 0xff, 0xff, 10, 77, 0, 12}};
    struct podnet *podnet = netns_network(OWN_SUBNET);
    ck_assert_int_eq(podnet_parse_cidr(PEER_SUBNET, &peer.subnet, &peer.prefix_bits, &error), 0);
    ck_assert_msg(podnet_set_nodes(podnet, &peer, 1, &error) == 0, "%s", error.message);
    ck_assert_msg(podnet_sync(podnet, &error) == 0, "%s", error.message);
    return podnet;
}

static const char *overlap_of(struct podnet *podnet)
{
    static struct podnet_changes changes;
    struct error error = ERROR_INIT;
    ck_assert_msg(podnet_reconcile(podnet, &changes, &error) == 0, "%s", error.message);
    return changes.overlap;
}

static const char *const same_subnets[] = {OWN_SUBNET, PEER_SUBNET, NETNS_SERVICE_CIDR};

/* The second half of the iterations uses NetworkManager's default metric. */
START_TEST(a_host_route_is_never_replaced)
{
    char route[100], is_used[200];
    const char *subnet = same_subnets[_i % 3];
    struct error error = ERROR_INIT;
    TEXT_FORMAT(route, "%s via 10.77.0.9 metric %d", subnet, _i / 3 * 100);
    TEXT_FORMAT(is_used, "ip route get %.*s | grep -q 'via 10.77.0.9 '", (int)strcspn(subnet, "/"),
                subnet);
    enter_node();
    change_route("add", route);
    struct podnet *podnet = start();
    run(is_used);
    ck_assert_msg(podnet_destroy(podnet, &error) == 0, "%s", error.message);
    run(is_used);
    run("test -z \"$(ip route show protocol 83)\"");
    podnet_close(podnet);
}
END_TEST

static const struct {
    const char *route, *text;
} overlaps[] = {
    {"10.96.7.0/24 via 10.77.0.1",
     "the Service range 10.96.0.0/16 overlaps the host route 10.96.7.0/24 via 10.77.0.1 "
     "dev lan"},
    {PEER_SUBNET " dev lan table 52",
     "the pod subnet 10.200.2.0/24 of 10.77.0.12 overlaps the host route 10.200.2.0/24 "
     "dev lan"},
    {"blackhole 10.200.1.128/25",
     "the pod subnet 10.200.1.0/24 overlaps the host route 10.200.1.128/25"},
    {"10.0.0.0/8 via 10.77.0.1",
     "the Service range 10.96.0.0/16 overlaps the host route 10.0.0.0/8 via 10.77.0.1 "
     "dev lan (and 2 more)"},
    {"10.200.3.0/24 via 10.77.0.1", ""},
    {"0.0.0.0/1 via 10.77.0.1", ""},
};

START_TEST(an_overlap_is_reported_while_the_route_exists)
{
    enter_node();
    struct podnet *podnet = start();
    ck_assert_str_eq(overlap_of(podnet), "");
    change_route("add", overlaps[_i].route);
    ck_assert_str_eq(overlap_of(podnet), overlaps[_i].text);
    podnet_close(podnet);
    podnet = start();
    ck_assert_str_eq(overlap_of(podnet), overlaps[_i].text);
    change_route("delete", overlaps[_i].route);
    ck_assert_str_eq(overlap_of(podnet), "");
    podnet_close(podnet);
}
END_TEST

static const struct {
    const char *subnet, *message;
} choices[] = {
    {"10.77.0.0/24", "10.77.0.0/24 overlaps the host route 10.77.0.0/24 dev lan"},
    {"10.77.0.128/25", "10.77.0.128/25 overlaps the host route 10.77.0.0/24 dev lan"},
    {"10.77.0.0/16", "10.77.0.0/16 overlaps the host route 10.77.0.0/24 dev lan"},
    {"10.5.0.0/16", "10.5.0.0/16 overlaps the host route 10.5.0.0/16 via 10.77.0.1 dev lan"},
    {"10.5.1.0/24", ""}, /* Part of a network behind the router. */
    {"10.77.1.0/24", ""},
    {OWN_SUBNET, ""}, /* An agent restart. */
};

START_TEST(pod_subnets_avoid_host_routes)
{
    struct address subnet;
    uint8_t prefix_bits;
    struct error error = ERROR_INIT;
    enter_node();
    change_route("add", "10.5.0.0/16 via 10.77.0.1");
    podnet_close(start());
    ck_assert_int_eq(podnet_parse_cidr(choices[_i].subnet, &subnet, &prefix_bits, &error), 0);
    int result = podnet_check_subnet(&subnet, prefix_bits, &error);
    ck_assert_str_eq(error.message, choices[_i].message);
    ck_assert_int_eq(result, choices[_i].message[0] != '\0' ? -1 : 0);
}
END_TEST

#define NO_LAN "ip address flush dev lan && "
#define DOCKER "ip link add docker0 up type bridge && ip address add 172.17.0.1/16 dev docker0"

static const struct {
    const char *command, *interface;
    const char *expected; /* An address, or a part of the error. */
} addresses[] = {
    {"ip address add 192.168.9.1/24 dev cable", "cable", "192.168.9.1"},
    {":", "cable", "cable has no IPv4 address"},
    {":", "eth7", "no interface eth7"},
    {NO_LAN DOCKER, NULL, "this host has no IPv4 address"},
    {NO_LAN "ip address add 169.254.1.1/16 dev lan", "lan", "lan has no IPv4 address"},
    {NO_LAN "ip address add fd77::1/64 dev lan nodad", "lan", "cannot use IPv6 alone"},
};

START_TEST(only_a_usable_address_is_found)
{
    struct address address;
    struct error error = ERROR_INIT;
    enter_node();
    run(addresses[_i].command);
    if (podnet_find_host_address(addresses[_i].interface, &address, &error) == 0)
        address_format_ip(address.ip, error.message);
    ck_assert_msg(strstr(error.message, addresses[_i].expected) != NULL, "%s", error.message);
}
END_TEST

/* The agent then checks whether another of its addresses leads to the peers. */
START_TEST(only_a_route_of_another_program_is_a_change_of_the_host)
{
    struct podnet_changes changes;
    struct address address;
    struct error error = ERROR_INIT;
    enter_node();
    struct podnet *podnet = start();
    ck_assert_int_eq(podnet_reconcile(podnet, &changes, &error), 0);
    netns_attach(podnet, netns_new(), 1, NULL, 0, &address);
    ck_assert_int_eq(podnet_reconcile(podnet, &changes, &error), 0);
    ck_assert(!changes.host_changed);
    change_route("add", "100.64.0.2 dev cable table 52");
    ck_assert_int_eq(podnet_reconcile(podnet, &changes, &error), 0);
    ck_assert(changes.host_changed);
    podnet_close(podnet);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/route_overlaps");
    TCase *tcase = tcase_create("route_overlaps");
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, a_host_route_is_never_replaced, 0, 6);
    tcase_add_loop_test(tcase, an_overlap_is_reported_while_the_route_exists, 0,
                        (int)ARRAY_LENGTH(overlaps));
    tcase_add_loop_test(tcase, pod_subnets_avoid_host_routes, 0, (int)ARRAY_LENGTH(choices));
    tcase_add_loop_test(tcase, only_a_usable_address_is_found, 0, (int)ARRAY_LENGTH(addresses));
    tcase_add_test(tcase, only_a_route_of_another_program_is_a_change_of_the_host);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
