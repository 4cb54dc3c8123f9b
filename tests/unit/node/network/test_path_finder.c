/* Runs path finders on a simulated network whose paths can fail, lose packets or be slow. */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "base/prng.h"
#include "network/path_finder.h"

#define NODES_MAX   40
#define PACKETS_MAX 4096
#define STEP_MS     10
#define DIRECT_MTU  1500
#define TUNNEL_MTU  1450

struct packet {
    size_t from, to;
    enum path_kind kind;
    struct path_probe probe;
    boot_ms_t arrival_boot_ms;
};

static struct network {
    struct path_finder *finders[NODES_MAX];
    size_t count;
    /* The conditions: */
    uint16_t mtus[PATH_KINDS];     /* 0 drops all packets. */
    bool drops_direct_requests[2]; /* Of the first two nodes, like a stateful firewall. */
    bool has_no_direct_path;       /* A router is between the nodes. */
    size_t routed_count;           /* A router is between the last nodes and all others. */
    uint32_t delay_ms, loss_percent;
    /* A queue, in the order of arrival: */
    struct packet packets[PACKETS_MAX];
    size_t head, tail;
    struct prng prng;
    boot_ms_t now_boot_ms;
    size_t sent_bytes, changes_count;
} net;

static uint32_t network_of(size_t node)
{
    return 0x0a800000u + ((uint32_t)node << 8);
}

static void transmit(size_t from, size_t to, enum path_kind kind, const struct path_probe *probe)
{
    net.sent_bytes += probe->size_bytes;
    if (probe->size_bytes > net.mtus[kind] || prng_next(&net.prng) % 100 < net.loss_percent ||
        (kind == PATH_DIRECT && !probe->is_response && from < 2 && net.drops_direct_requests[from]))
        return;
    ck_assert_uint_lt(net.tail - net.head, PACKETS_MAX);
    net.packets[net.tail++ % PACKETS_MAX] =
        (struct packet){from, to, kind, *probe, net.now_boot_ms + net.delay_ms};
}

static void on_send(void *user, enum path_kind kind, uint32_t ip, const struct path_probe *request)
{
    transmit((size_t)((struct path_finder **)user - net.finders), (ip >> 8) & 0xff, kind, request);
}

static void run(uint32_t duration_ms)
{
    for (uint32_t passed_ms = 0; passed_ms < duration_ms; passed_ms += STEP_MS) {
        net.now_boot_ms += STEP_MS;
        while (net.head < net.tail &&
               net.packets[net.head % PACKETS_MAX].arrival_boot_ms <= net.now_boot_ms) {
            const struct packet packet = net.packets[net.head++ % PACKETS_MAX];
            if (packet.probe.is_response) {
                path_finder_receive(net.finders[packet.to], &packet.probe, net.now_boot_ms);
                continue;
            }
            const struct path_probe response =
                path_finder_respond(net.finders[packet.to], network_of(packet.from), &packet.probe);
            transmit(packet.to, packet.from, packet.kind, &response);
        }
        for (size_t i = 0; i < net.count; i++) {
            bool has_changed = false;
            if (path_finder_advance(net.finders[i], net.now_boot_ms, &has_changed) <=
                net.now_boot_ms)
                ck_abort_msg("the timer would spin");
            net.changes_count += has_changed;
        }
    }
}

static bool is_routed(size_t from, size_t to)
{
    return net.has_no_direct_path || (from > to ? from : to) + net.routed_count >= net.count;
}

static void set_generation(uint64_t generation)
{
    for (size_t node = 0; node < net.count; node++) {
        struct path_peer peers[NODES_MAX];
        size_t count = 0;
        for (size_t i = 0; i < net.count; i++)
            if (i != node)
                peers[count++] = (struct path_peer){
                    .network = network_of(i),
                    .prefix_bits = 24,
                    .mtu_max = {is_routed(node, i) ? 0 : DIRECT_MTU, TUNNEL_MTU},
                    .choice.kind = is_routed(node, i) ? PATH_TUNNEL : PATH_DIRECT,
                    .generation = generation};
        path_finder_set_peers(net.finders[node], peers, count);
    }
}

static void start(size_t count)
{
    net.count = count;
    for (size_t i = 0; i < count; i++)
        net.finders[i] =
            path_finder_new(&(struct path_finder_host){&net.finders[i], on_send}, network_of(i), i);
    set_generation(1);
}

static void set_up(void)
{
    memset(&net, 0, sizeof(net));
    net.mtus[PATH_DIRECT] = DIRECT_MTU;
    net.mtus[PATH_TUNNEL] = TUNNEL_MTU;
    net.now_boot_ms = 1000;
    prng_seed(&net.prng, 1);
}

static void tear_down(void)
{
    for (size_t i = 0; i < net.count; i++)
        path_finder_free(net.finders[i]);
}

static void expect_all(enum path_kind kind, uint16_t mtu, bool is_unreachable)
{
    for (size_t node = 0; node < net.count; node++)
        for (size_t i = 0; i + 1 < net.count; i++) {
            const struct path_peer *peer = path_finder_peer(net.finders[node], i);
            ck_assert_int_eq(peer->choice.kind, kind);
            ck_assert_uint_eq(peer->choice.mtu, mtu);
            ck_assert_int_eq(peer->is_unreachable, is_unreachable);
        }
}

static const struct {
    uint16_t direct_mtu, tunnel_mtu;
    bool has_no_direct_path;
    uint32_t delay_ms;
    struct path_choice expected;
} networks[] = {
    {DIRECT_MTU, TUNNEL_MTU, false, 0, {PATH_DIRECT, 0}},
    {DIRECT_MTU, 0, false, 0, {PATH_DIRECT, 0}},
    {DIRECT_MTU, TUNNEL_MTU, false, 400, {PATH_DIRECT, 0}},
    {1400, 1350, false, 0, {PATH_DIRECT, 1400}},
    {1499, 1449, false, 100, {PATH_DIRECT, 1499}},
    {0, TUNNEL_MTU, false, 0, {PATH_TUNNEL, 0}},
    {0, 1350, false, 100, {PATH_TUNNEL, 1350}},
    {0, PATH_MTU_MIN, true, 0, {PATH_TUNNEL, PATH_MTU_MIN}},
};

START_TEST(the_path_is_found_at_first_contact_and_kept)
{
    net.mtus[PATH_DIRECT] = networks[_i].direct_mtu;
    net.mtus[PATH_TUNNEL] = networks[_i].tunnel_mtu;
    net.has_no_direct_path = networks[_i].has_no_direct_path;
    net.delay_ms = networks[_i].delay_ms;
    start(3);
    run(6000 + 150 * net.delay_ms);
    expect_all(networks[_i].expected.kind, networks[_i].expected.mtu, false);
    net.changes_count = 0;
    set_generation(2);
    run(700000);
    ck_assert_uint_eq(net.changes_count, 0);
}
END_TEST

START_TEST(both_nodes_use_the_tunnel_if_one_needs_it)
{
    net.drops_direct_requests[_i] = true;
    start(2);
    run(2000);
    expect_all(PATH_TUNNEL, 0, false);
    net.drops_direct_requests[_i] = false;
    run(PATH_SAMPLE_MS + 1000);
    expect_all(PATH_DIRECT, 0, false);
}
END_TEST

START_TEST(a_change_of_the_network_reaches_all_pairs)
{
    start(NODES_MAX);
    run(2000);
    net.mtus[PATH_DIRECT] = 0;
    run(PATH_SAMPLE_MS + 3000);
    expect_all(PATH_TUNNEL, 0, false);
    net.mtus[PATH_TUNNEL] = 1300;
    run(PATH_SIZE_SAMPLE_MS + 10000);
    expect_all(PATH_TUNNEL, 1300, false);
}
END_TEST

START_TEST(peers_behind_a_router_do_not_delay_a_change_on_the_link)
{
    net.routed_count = 7;
    start(10);
    run(2000 + (uint32_t)_i * PATH_SAMPLE_MS);
    net.mtus[PATH_DIRECT] = 0;
    run(2 * PATH_SAMPLE_MS);
    expect_all(PATH_TUNNEL, 0, false);
}
END_TEST

START_TEST(a_larger_mtu_is_tried_after_ten_minutes)
{
    net.mtus[PATH_DIRECT] = 1400;
    start(2);
    run(5000);
    net.mtus[PATH_DIRECT] = DIRECT_MTU;
    run(590000);
    expect_all(PATH_DIRECT, 1400, false);
    run(10000 + PATH_SIZE_SAMPLE_MS);
    expect_all(PATH_DIRECT, 0, false);
}
END_TEST

START_TEST(silence_is_reported_and_changes_no_route)
{
    start(3);
    run(2000);
    net.mtus[PATH_DIRECT] = net.mtus[PATH_TUNNEL] = 0;
    run(PATH_UNREACHABLE_MS);
    expect_all(PATH_DIRECT, 0, false);
    run(25000);
    expect_all(PATH_DIRECT, 0, true);
    net.mtus[PATH_DIRECT] = DIRECT_MTU;
    run(6000);
    expect_all(PATH_DIRECT, 0, false);
}
END_TEST

START_TEST(packet_loss_changes_nothing)
{
    net.loss_percent = 5;
    start(3);
    run(3600000);
    ck_assert_uint_eq(net.changes_count, 0);
}
END_TEST

/* Every node gets the CPU only twice a second, and each response takes two seconds. At the
 * normal rate, each pair would exchange four requests of full size. */
START_TEST(starved_nodes_repeat_few_requests_and_recover)
{
    const size_t pairs_count = 10 * 9;
    net.delay_ms = 1000;
    start(10);
    for (int i = 0; i < 16; i++) {
        net.now_boot_ms += 500 - STEP_MS;
        run(STEP_MS);
    }
    ck_assert_uint_le(net.sent_bytes, pairs_count * 3 * DIRECT_MTU);
    net.delay_ms = 0;
    run(30000);
    expect_all(PATH_DIRECT, 0, false);
    net.mtus[PATH_DIRECT] = 0;
    run(PATH_SAMPLE_MS + 3000);
    expect_all(PATH_TUNNEL, 0, false);
}
END_TEST

START_TEST(a_peer_that_is_down_is_not_probed)
{
    start(2);
    set_generation(0);
    run(60000);
    ck_assert_uint_eq(net.sent_bytes, 0);
}
END_TEST

START_TEST(forged_probes_change_nothing)
{
    const struct path_probe forged = {.direct_fails = true, .size_bytes = PATH_PROBE_BYTES_MIN};
    net.delay_ms = 50;
    start(2);
    for (int i = 0; i < 100; i++) {
        (void)path_finder_respond(net.finders[0], network_of(1) + 7, &forged);
        (void)path_finder_respond(net.finders[0], network_of(9), &forged);
        path_finder_receive(net.finders[0], &forged, net.now_boot_ms);
        run(30);
    }
    ck_assert_uint_eq(net.changes_count, 0);
}
END_TEST

START_TEST(idle_traffic_does_not_grow_with_the_cluster)
{
    const uint32_t duration_s = 180;
    start(_i == 0 ? 2 : NODES_MAX);
    run(2000);
    net.sent_bytes = 0;
    run(duration_s * 1000);
    ck_assert_uint_le(net.sent_bytes / net.count / duration_s, 45);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/network/path_finder");
    TCase *tcase = tcase_create("path_finder");
    tcase_add_checked_fixture(tcase, set_up, tear_down);
    tcase_set_timeout(tcase, 30);
    tcase_add_loop_test(tcase, the_path_is_found_at_first_contact_and_kept, 0,
                        ARRAY_LENGTH(networks));
    tcase_add_loop_test(tcase, both_nodes_use_the_tunnel_if_one_needs_it, 0, 2);
    tcase_add_test(tcase, a_change_of_the_network_reaches_all_pairs);
    tcase_add_loop_test(tcase, peers_behind_a_router_do_not_delay_a_change_on_the_link, 0, 9);
    tcase_add_test(tcase, a_larger_mtu_is_tried_after_ten_minutes);
    tcase_add_test(tcase, silence_is_reported_and_changes_no_route);
    tcase_add_test(tcase, packet_loss_changes_nothing);
    tcase_add_test(tcase, starved_nodes_repeat_few_requests_and_recover);
    tcase_add_test(tcase, a_peer_that_is_down_is_not_probed);
    tcase_add_test(tcase, forged_probes_change_nothing);
    tcase_add_loop_test(tcase, idle_traffic_does_not_grow_with_the_cluster, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed != 0;
}
