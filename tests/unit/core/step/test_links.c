/* The settled state of links, and the decisions that follow it (proto/gossip.md 2.4 and 2.5). */
#include <stdlib.h>
#include <string.h>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/load.h"
#include "shoal/coordinator.h"
#include "shoal/floating.h"
#include "shoal/paths.h"
#include "shoal/problems.h"
#include "shoal/volume_moves.h"
#include "tests/unit/core/step/cluster.h"

static struct cluster c;

/* Bit i of `nat_mask` puts peer i behind NAT. */
static void start(size_t count, unsigned nat_mask)
{
    cluster_init(&c, count, 1000);
    c.pods_run = c.keeps_disks = true;
    for (size_t i = 0; i < count; i++) {
        c.peers[i].behind_nat = nat_mask >> i & 1;
        cluster_start(&c, i);
    }
    cluster_agree(&c, 10000);
    cluster_run(&c, 40000);
}

static void end(void)
{
    cluster_fini(&c);
}

static void apply(const char *key, const char *text)
{
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(text, strlen(text), NULL, NULL, &objects, &issues), 0);
    cluster_write(&c, 0, CORE_APPLY, key, objects.items[0].canonical, CORE_ACK_LOCAL, 0);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    cluster_run(&c, 5000);
}

static struct core_link link_of(size_t from, size_t to)
{
    return core_link(c.peers[from].core, c.peers[to].node);
}

static bool warns(size_t peer, const char *text)
{
    const struct core_problem problem = core_problem(c.peers[peer].core, "LinkDegraded");
    return problem.level == PROBLEM_WARNING && problem.message[0] != '\0' &&
           strstr(problem.message, text) != NULL;
}

START_TEST(a_degraded_link_names_its_port_until_it_is_repaired)
{
    static const struct {
        enum core_path path;
        const char *remedy;
    } cases[] = {{CORE_PATH_RELAY, "open UDP and TCP port 7600"},
                 {CORE_PATH_RELAY, "open UDP and TCP port 7600"},
                 {CORE_PATH_STREAM, "open UDP port 7600"}};
    start(3, 0);
    c.cut[0][2] = _i < 2;
    c.cut[2][0] = _i == 0;
    c.peers[2].blocks_tcp = _i == 1; /* TCP needs both directions. */
    c.peers[2].blocks_udp = _i == 2;
    cluster_run(&c, 4000);
    ck_assert_int_eq(link_of(0, 2).path, CORE_PATH_DATAGRAM);
    cluster_run(&c, 16000);
    ck_assert_int_eq(link_of(0, 2).path, cases[_i].path);
    ck_assert_uint_eq(link_of(0, 2).relay, _i < 2 ? c.peers[1].node : 0);
    ck_assert_int_eq(link_of(2, 0).path, cases[_i].path);
    ck_assert(warns(0, cases[_i].remedy));
    if (_i == 0)
        ck_assert_uint_le(link_of(0, 2).direct_boot_ms, cluster_now(&c, 0).boot_ms - 20000);
    cluster_cut(&c, 0, 2, false);
    c.peers[2].blocks_udp = c.peers[2].blocks_tcp = false;
    cluster_run(&c, 4000);
    ck_assert_int_eq(link_of(0, 2).path, CORE_PATH_DATAGRAM);
    ck_assert_uint_eq(link_of(0, 2).relay, 0);
    ck_assert(!warns(0, ""));
}
END_TEST

START_TEST(loss_is_the_share_of_unanswered_pings)
{
    start(2, 0);
    ck_assert_uint_eq(link_of(0, 1).loss_percent, 0);
    for (size_t i = 0; i < 300; i++) {
        c.cut[0][1] = i % 3 == 0;
        cluster_run(&c, 70);
    }
    ck_assert_uint_gt(link_of(0, 1).loss_percent, 10);
    ck_assert_uint_lt(link_of(0, 1).loss_percent, 60);
    ck_assert(!warns(0, ""));
}
END_TEST

START_TEST(a_peer_that_is_down_keeps_its_relay_but_no_warning)
{
    start(4, 0);
    cluster_cut(&c, 0, 2, true);
    cluster_run(&c, 20000);
    const uint64_t relay = link_of(0, 2).relay;
    ck_assert_uint_eq(link_of(2, 0).relay, relay);
    ck_assert(warns(0, ""));
    cluster_kill(&c, 2);
    cluster_run(&c, 20000);
    ck_assert_uint_eq(link_of(0, 2).relay, relay);
    ck_assert(!warns(0, ""));
    cluster_cut(&c, 0, 2, false);
    cluster_start(&c, 2);
    cluster_run(&c, 5000);
    ck_assert_int_eq(link_of(0, 2).path, CORE_PATH_DATAGRAM);
}
END_TEST

/* Three nodes could be the relay. Either end restarts, at once or after it was declared dead. */
START_TEST(a_restart_keeps_the_relay_at_both_ends)
{
    const size_t end = (size_t)_i % 2 * 2;
    start(5, 0);
    cluster_cut(&c, 0, 2, true);
    cluster_run(&c, 20000);
    const uint64_t relay = link_of(0, 2).relay;
    ck_assert_uint_ne(relay, 0);
    cluster_kill(&c, end);
    cluster_run(&c, (uint64_t)_i / 2 * 4000);
    cluster_start(&c, end);
    for (size_t i = 0; i < 400; i++) {
        ck_assert_int_eq(link_of(end, 2 - end).path, CORE_PATH_RELAY);
        ck_assert_uint_eq(link_of(0, 2).relay, relay);
        ck_assert_uint_eq(link_of(2, 0).relay, relay);
        cluster_run(&c, 50);
    }
    cluster_cut(&c, 0, 2, false);
    cluster_run(&c, 4000);
    cluster_kill(&c, end);
    cluster_start(&c, end);
    ck_assert_int_eq(link_of(end, 2 - end).path, CORE_PATH_DATAGRAM);
}
END_TEST

START_TEST(both_ends_keep_their_only_relay_while_its_agent_is_down)
{
    start(3, 0);
    cluster_cut(&c, 0, 2, true);
    cluster_run(&c, 20000);
    cluster_kill(&c, 1);
    cluster_run(&c, 60000);
    ck_assert_uint_eq(link_of(0, 2).relay, c.peers[1].node);
    ck_assert_uint_eq(link_of(2, 0).relay, c.peers[1].node);
}
END_TEST

START_TEST(only_a_node_behind_nat_is_followed_to_another_address)
{
    const struct address router = {.ip = {[15] = 99}, .port = 40000};
    buf_auto_t ping = BUF_INIT;
    start(3, 1 << 2);
    wire_put_ping(&ping, &(struct wire_ping){.seq = 1});
    for (size_t i = 1; i < 3; i++) {
        cluster_step(&c, 0,
                     &(struct event){.kind = EVENT_DATAGRAM,
                                     .node = c.peers[i].node,
                                     .address = router,
                                     .payload = bytes_of_buf(&ping)});
        ck_assert_uint_eq(link_of(0, i).endpoint.port, i == 2 ? router.port : 7600);
    }
}
END_TEST

START_TEST(a_node_behind_nat_keeps_its_connections_open)
{
    start(2, 1 << 1);
    for (size_t i = 0; i < 10; i++) {
        const uint64_t stream_bytes = c.peers[1].stream_bytes;
        cluster_run(&c, 5100);
        ck_assert_uint_gt(c.peers[1].stream_bytes, stream_bytes);
    }
}
END_TEST

/* Reports that the peer's first pod is Ready. */
static void give_address(size_t peer)
{
    struct core_pod pod = {.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                           .ready = true,
                           .ip = {[10] = 0xff, 0xff, 10, 1, 0, (uint8_t)(peer + 1)}};
    memcpy(pod.pod_uid, c.peers[peer].pods[0].uid, sizeof(pod.pod_uid));
    cluster_step(&c, peer, &(struct event){.kind = EVENT_POD_STATUS, .pod = pod});
    cluster_run(&c, 2000);
}

/* Returns a mask of the peers to whose pods peer 0 sends requests. */
static unsigned used_peers(void)
{
    const struct service *service = services_find(core_services(c.peers[0].core), "default", "w");
    unsigned mask = 0;
    for (size_t i = 0; i < service->endpoints_count; i++)
        if (service_endpoint_is_used(&service->endpoints[i]))
            mask |= 1u << ((service->endpoints[i].ip & 0xff) - 1);
    return mask;
}

/* Breaks or repairs the whole link between peers 0 and 2, or only that of their pods. */
static void separate(bool only_pods, bool is_broken)
{
    uint8_t id[8];
    store_be(id, c.peers[2].node, sizeof(id));
    if (only_pods)
        cluster_step(&c, 0,
                     &(struct event){.kind = EVENT_PODS_UNREACHABLE,
                                     .payload = {id, is_broken ? sizeof(id) : 0}});
    else
        cluster_cut(&c, 0, 2, is_broken);
}

START_TEST(an_endpoint_without_a_direct_path_is_used_only_as_the_last_one)
{
    start(3, 0);
    c.pods_stay_unready = true;
    apply("services/default/w", "{apiVersion: v1, kind: Service, metadata: {name: w}, spec: "
                                "{clusterIP: None, selector: {a: b}, ports: [{port: 80}]}}");
    apply("deployments.apps/default/w",
          "{apiVersion: apps/v1, kind: Deployment, metadata: {name: w}, spec: {replicas: 3, "
          "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {"
          "containers: [{name: c, image: i}]}}}}");
    give_address(2);
    separate(_i == 1, true);
    cluster_run(&c, 12000);
    ck_assert_uint_eq(used_peers(), 1 << 2);
    give_address(1);
    ck_assert_uint_eq(used_peers(), 1 << 1);
    separate(_i == 1, false);
    cluster_run(&c, 4000);
    ck_assert_uint_eq(used_peers(), 1 << 1 | 1 << 2);
    separate(_i == 1, true);
    cluster_run(&c, 12000);
    ck_assert_uint_eq(used_peers(), 1 << 1);
}
END_TEST

/* Peer `_i` is behind NAT, or reaches only one of the others. */
START_TEST(a_remote_node_gets_no_vote_and_no_floating_address)
{
    const size_t remote = (size_t)_i % 4;
    const bool has_nat = _i < 4;
    struct arena arena;
    start(4, has_nat ? 1u << remote : 0);
    for (size_t i = 0; i < 4; i++) {
        struct floating_report report = {
            .links = {{.ip = 0x0a000001 + (uint32_t)i, .prefix_bits = 24}}, .links_count = 1};
        cluster_step(&c, i, &(struct event){.kind = EVENT_FLOATING, .floating = &report});
        cluster_cut(&c, remote, i, !has_nat && (i + 4 - remote) % 4 > 1);
    }
    cluster_run(&c, 90000);
    ck_assert(!core_is_voter(c.peers[remote].core));
    arena_init(&arena, SIZE_MAX);
    const struct floating_nodes *nodes = core_floating_nodes(c.peers[0].core, &arena);
    for (uint32_t i = 0; i < 50; i++) {
        char key[40];
        const struct floating_choice choice =
            floating_choose(nodes, &(struct floating_address){.ip = 0x0a000064 + i});
        ck_assert(choice.node != 0 && choice.node != c.peers[remote].node);
        TEXT_FORMAT(key, "configmaps/default/c%u", i);
        ck_assert(!has_nat || core_coordinator(c.peers[0].core, key) != c.peers[remote].node);
    }
    arena_fini(&arena);
}
END_TEST

/* Peers 1 and 2 are at one site, and 3 to 5 at another. Each pod needs a whole node. */
START_TEST(a_gang_stays_at_one_site_if_it_fits)
{
    const int size = 2 + _i % 5;
    char key[40], text[512];
    start(6, 0x3e);
    for (size_t i = 0; i < 6; i++)
        cluster_cut(&c, 1 + i % 2, 3 + i / 2, true);
    cluster_run(&c, 30000);
    ck_assert(!warns(1, ""));
    TEXT_FORMAT(key, "jobs.batch/default/j%d", _i);
    TEXT_FORMAT(text,
                "{apiVersion: batch/v1, kind: Job, metadata: {name: j%d, annotations: {"
                "shoal.dev/gang: 'true'}}, spec: {completionMode: Indexed, completions: %d, "
                "parallelism: %d, template: {spec: {restartPolicy: Never, containers: [{name: c, "
                "image: i, resources: {requests: {cpu: 900m}}}]}}}}",
                _i, size, size);
    apply(key, text);
    const size_t first_count = c.peers[1].pods_count + c.peers[2].pods_count;
    const size_t second_count =
        c.peers[3].pods_count + c.peers[4].pods_count + c.peers[5].pods_count;
    ck_assert_uint_eq(c.peers[0].pods_count + first_count + second_count, (size_t)size);
    ck_assert(size > 4 || first_count == 0 || second_count == 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/links");
    TCase *tcase = tcase_create("links");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, NULL, end);
    tcase_add_loop_test(tcase, a_degraded_link_names_its_port_until_it_is_repaired, 0, 3);
    tcase_add_test(tcase, loss_is_the_share_of_unanswered_pings);
    tcase_add_test(tcase, a_peer_that_is_down_keeps_its_relay_but_no_warning);
    tcase_add_loop_test(tcase, a_restart_keeps_the_relay_at_both_ends, 0, 6);
    tcase_add_test(tcase, both_ends_keep_their_only_relay_while_its_agent_is_down);
    tcase_add_test(tcase, only_a_node_behind_nat_is_followed_to_another_address);
    tcase_add_test(tcase, a_node_behind_nat_keeps_its_connections_open);
    tcase_add_loop_test(tcase, an_endpoint_without_a_direct_path_is_used_only_as_the_last_one, 0,
                        2);
    tcase_add_loop_test(tcase, a_remote_node_gets_no_vote_and_no_floating_address, 0, 8);
    tcase_add_loop_test(tcase, a_gang_stays_at_one_site_if_it_fits, 0, 10);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
