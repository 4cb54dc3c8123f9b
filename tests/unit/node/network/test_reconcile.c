/* Tests recovery when an administrator's tools break the pod network. */
#include <check.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "tests/unit/node/network/netns.h"

/* Commands to run on the host. %s is the host side of the pod's interface. */
static const char *const disruptions[] = {
    "ip link delete shoal0",
    "ip -4 address flush dev shoal0",
    "ip link set shoal0 down",
    "ip route flush protocol 83",
    "ip link set %s down",
    "ip link add name other type bridge; ip link set %s master other",
    "nft flush ruleset",
    "nft flush chain ip shoal0 postrouting",
    "nft delete element ip shoal0 ports { 6 . 8080 }",
    "echo 0 >/proc/sys/net/ipv4/ip_forward",
};

static bool has_changes(const struct podnet *podnet)
{
    struct pollfd waits = {.fd = podnet_watch_fd(podnet), .events = POLLIN};
    return poll(&waits, 1, 100) == 1;
}

/* Processes change notifications until none are left. Returns true if anything was repaired. */
static bool reconcile_all(struct podnet *podnet)
{
    struct podnet_changes changes;
    struct error error = ERROR_INIT;
    bool repaired = false;
    for (int i = 0; has_changes(podnet); i++) {
        ck_assert_msg(i < 20, "its own changes trigger endless repairs");
        ck_assert_msg(podnet_reconcile(podnet, &changes, &error) == 0, "%s", error.message);
        repaired |= changes.repaired;
    }
    return repaired;
}

static void strike(const char *blow)
{
    char command[512];
    char link[32] = "";
    FILE *links = popen("ip -o link | grep -o 'sh[0-9a-f]\\{13\\}' | head -1", "r");
    ck_assert_ptr_nonnull(links);
    ck_assert_ptr_nonnull(fgets(link, sizeof(link), links));
    link[strcspn(link, "\n")] = '\0';
    pclose(links);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
    snprintf(command, sizeof(command), blow, link);
#pragma GCC diagnostic pop
    ck_assert_int_eq(system(command), 0);
}

START_TEST(removed_state_is_restored)
{
    static const struct podnet_port ports[] = {
        {.host = {.port = 8080}, .pod_port = 80, .protocol = 6}};
    struct address world_address, node_address, pod_address;
    struct error error = ERROR_INIT;
    int world = netns_new();
    int node = netns_new();
    int pod = netns_new();
    netns_enter(world);
    struct podnet *world_network = netns_network("10.77.1.0/24");
    netns_attach(world_network, node, 1, NULL, 0, &node_address);
    podnet_gateway(world_network, &world_address);
    netns_enter(node);
    struct podnet *network = netns_network("10.77.2.0/24");
    ck_assert_int_eq(podnet_sync(network, &error), 0);
    netns_attach(network, pod, 2, ports, 1, &pod_address);
    netns_listen(pod, &pod_address, SOCK_STREAM, 80);
    netns_listen(world, &world_address, SOCK_STREAM, 80);
    ck_assert_msg(!reconcile_all(network), "its own changes must not count as damage");
    strike(disruptions[_i]);
    (void)reconcile_all(network);
    ck_assert_int_eq(netns_connect(node, &pod_address, 80), 0);
    ck_assert_int_eq(netns_connect(pod, &world_address, 80), 0);
    ck_assert_int_eq(netns_connect(world, &node_address, 8080), 0);
    podnet_close(network);
    podnet_close(world_network);
}
END_TEST

/* The kernel reports thousands of elements, which could overflow the socket buffer. */
START_TEST(a_large_table_is_restored_once)
{
    enum { FRONTENDS_COUNT = 50, BACKENDS_COUNT = 10 };
    static struct podnet_backend backends[BACKENDS_COUNT];
    static struct podnet_frontend frontends[FRONTENDS_COUNT];
    const struct podnet_owner owner = {
        .id = {1}, .frontends = frontends, .frontends_count = FRONTENDS_COUNT};
    struct error error = ERROR_INIT;
    netns_enter(netns_new());
    struct podnet *network = netns_network("10.77.2.0/24");
    ck_assert_int_eq(podnet_sync(network, &error), 0);
    ck_assert_int_eq(podnet_sync_frontends(network, &error), 0);
    for (uint32_t i = 0; i < BACKENDS_COUNT; i++)
        backends[i] = (struct podnet_backend){.ip = 0x0a4d0202 + i, .port = 80};
    for (uint32_t i = 0; i < FRONTENDS_COUNT; i++)
        frontends[i] = (struct podnet_frontend){.ip = 0x0a600001 + i,
                                                .protocol = 6,
                                                .port = 80,
                                                .backends = backends,
                                                .backends_count = BACKENDS_COUNT};
    ck_assert_int_eq(podnet_set_frontends(network, &owner, 1, &error), 0);
    ck_assert_msg(!reconcile_all(network), "its own changes must not count as damage");
    ck_assert_int_eq(system("nft delete table ip shoal0-services"), 0);
    ck_assert(reconcile_all(network));
    podnet_close(network);
}
END_TEST

START_TEST(starting_many_pods_is_not_damage)
{
    struct address address;
    struct error error = ERROR_INIT;
    netns_enter(netns_new());
    struct podnet *network = netns_network("10.77.2.0/24");
    ck_assert_int_eq(podnet_sync(network, &error), 0);
    for (uint8_t i = 1; i <= 110; i++)
        netns_attach(network, netns_new(), i, NULL, 0, &address);
    ck_assert(!reconcile_all(network));
    podnet_close(network);
}
END_TEST

/* The update of the peers fails, so the whole table is written again. */
START_TEST(a_rewritten_table_is_not_an_error)
{
    struct error error = ERROR_INIT;
    struct podnet_node peer = {.prefix_bits = 0};
    ck_assert_int_eq(address_parse("192.0.2.7", 0, &peer.node, &error), 0);
    netns_enter(netns_new());
    struct podnet *network = netns_network("10.77.2.0/24");
    ck_assert_int_eq(podnet_sync(network, &error), 0);
    ck_assert_int_eq(system("nft flush ruleset"), 0);
    error = ERROR_INIT;
    ck_assert_int_eq(podnet_set_nodes(network, &peer, 1, &error), 0);
    ck_assert_msg(error.code == ERROR_NONE, "%s", error.message);
    ck_assert_int_eq(system("nft list table ip shoal0 >/dev/null"), 0);
    podnet_close(network);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/reconcile");
    TCase *tcase = tcase_create("reconcile");
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, removed_state_is_restored, 0, (int)ARRAY_LENGTH(disruptions));
    tcase_add_test(tcase, a_large_table_is_restored_once);
    tcase_add_test(tcase, starting_many_pods_is_not_damage);
    tcase_add_test(tcase, a_rewritten_table_is_not_an_error);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
