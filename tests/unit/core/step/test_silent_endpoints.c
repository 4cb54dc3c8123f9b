/* Tests where traffic goes while the node of a pod is silent (docs/adr/0309). */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/load.h"
#include "service/policy.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define DEPLOYMENT "deployments.apps/default/w"
#define CLAIM      "persistentvolumeclaims/default/data"
#define NODES      3
#define NOBODY     SIZE_MAX

static struct cluster c;
static size_t home, other; /* The node of the first pod, and one that observes it. */

static void apply(const char *key, const char *text)
{
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(text, strlen(text), NULL, NULL, &objects, &issues), 0);
    cluster_write(&c, other, CORE_APPLY, key, objects.items[0].canonical, CORE_ACK_LOCAL, 0);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    cluster_run(&c, 3000);
}

static void apply_workload(bool is_stateful, int replicas, const char *pod)
{
    char text[1024];
    TEXT_FORMAT(text,
                "{apiVersion: apps/v1, kind: %s, metadata: {name: w}, spec: {replicas: %d, "
                "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {"
                "%scontainers: [{name: c, image: i}]}}}}",
                is_stateful ? "StatefulSet" : "Deployment", replicas, pod);
    apply(is_stateful ? "statefulsets.apps/default/w" : DEPLOYMENT, text);
}

static size_t runner_except(size_t excluded)
{
    size_t peer = 0;
    while (peer == excluded || c.peers[peer].pods_count == 0)
        ck_assert_uint_lt(++peer, NODES);
    return peer;
}

/* The pod's address is 10.1.0.PEER. */
static void set_ready(size_t peer, bool ready)
{
    struct core_pod pod = {.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                           .ready = ready,
                           .ip = {[10] = 0xff, 0xff, 10, 1, 0, (uint8_t)peer}};
    memcpy(pod.pod_uid, c.peers[peer].pods[0].uid, sizeof(pod.pod_uid));
    cluster_step(&c, peer, &(struct event){.kind = EVENT_POD_STATUS, .pod = pod});
    cluster_run(&c, 2000);
}

static void set_silent(bool is_silent)
{
    for (size_t i = 1; i < NODES; i++)
        cluster_cut(&c, home, (home + i) % NODES, is_silent);
    cluster_run(&c, 6000);
}

static void expect_target_at(int line, size_t peer, bool is_silent)
{
    const struct service *service =
        services_find(core_services(c.peers[other].core), "default", "w");
    size_t count = 0;
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        count += endpoint->ready;
        ck_assert_msg(!endpoint->ready ||
                          ((endpoint->ip & 0xff) == peer && endpoint->is_silent == is_silent),
                      "line %d: a wrong endpoint is ready", line);
    }
    ck_assert_msg(count == (peer != NOBODY), "line %d: %zu endpoints are ready", line, count);
}
#define EXPECT_TARGET(peer, is_silent) expect_target_at(__LINE__, peer, is_silent)

static void setup(void)
{
    cluster_init(&c, NODES, 1000);
    c.pods_run = c.pods_stay_unready = true;
    for (size_t i = 0; i < NODES; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 40000);
    other = 0;
    apply("services/default/w", "{apiVersion: v1, kind: Service, metadata: {name: w}, spec: "
                                "{clusterIP: None, selector: {a: b}, ports: [{port: 80}]}}");
}

static void teardown(void)
{
    cluster_fini(&c);
}

static void serve(bool is_stateful, const char *pod)
{
    apply_workload(is_stateful, 1, pod);
    home = runner_except(NOBODY);
    other = (home + 1) % NODES;
    set_ready(home, true);
    EXPECT_TARGET(home, false);
}

START_TEST(the_last_endpoint_stays_through_each_silence)
{
    serve(_i, "");
    for (int i = 0; i < 2; i++) {
        set_silent(true);
        EXPECT_TARGET(home, true);
        set_silent(false);
        EXPECT_TARGET(home, false);
    }
    set_ready(home, false);
    set_silent(true);
    EXPECT_TARGET(NOBODY, false);
}
END_TEST

START_TEST(a_ready_spare_takes_over_for_good)
{
    serve(false, "");
    set_silent(true);
    const size_t spare = runner_except(home);
    set_ready(spare, true);
    EXPECT_TARGET(spare, false);
    set_ready(spare, false);
    EXPECT_TARGET(NOBODY, false);
}
END_TEST

START_TEST(another_replica_is_preferred_while_it_is_ready)
{
    serve(_i, "");
    apply_workload(_i, 2, "");
    const size_t second = runner_except(home);
    set_ready(second, true);
    set_silent(true);
    EXPECT_TARGET(second, false);
    set_ready(second, false);
    EXPECT_TARGET(home, true);
}
END_TEST

enum { NODE_RESTARTS, NODE_IS_BANNED, WORKLOAD_IS_DELETED, WORKLOAD_IS_SCALED, ENDS_COUNT };

START_TEST(evidence_removes_the_endpoint)
{
    char ban[64];
    serve(false, "");
    cluster_kill(&c, home);
    cluster_run(&c, 6000);
    EXPECT_TARGET(home, true);
    TEXT_FORMAT(ban, CORE_BAN_PREFIX "%016llx", (unsigned long long)c.peers[home].node);
    if (_i == NODE_RESTARTS)
        cluster_start(&c, home);
    else if (_i == NODE_IS_BANNED)
        cluster_write(&c, other, CORE_APPLY, ban, "{}", CORE_ACK_LOCAL, 0);
    else if (_i == WORKLOAD_IS_DELETED)
        cluster_write(&c, other, CORE_DELETE, DEPLOYMENT, "", CORE_ACK_LOCAL, 0);
    for (int replicas = 0; _i == WORKLOAD_IS_SCALED && replicas <= 1; replicas++)
        apply_workload(false, replicas, "");
    cluster_run(&c, 6000);
    EXPECT_TARGET(NOBODY, false);
}
END_TEST

START_TEST(a_pod_whose_volume_fails_over_gets_no_traffic)
{
    char text[512];
    TEXT_FORMAT(text,
                "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: "
                "{shoal.dev/replicas: '1', shoal.dev/failover: %s}}, spec: {accessModes: "
                "[ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}",
                _i ? "automatic" : "manual");
    apply(CLAIM, text);
    serve(true, "volumes: [{name: d, persistentVolumeClaim: {claimName: data}}], ");
    cluster_run(&c, 10000);
    set_silent(true);
    EXPECT_TARGET(_i ? NOBODY : home, true);
    struct core *core = c.peers[other].core;
    const struct store_object object = existing_object(core, "statefulsets.apps/default/w");
    (void)core_why_pending(core, object.uid, 0, text, sizeof(text));
    ck_assert_msg(string_has_prefix(text, "the data of claim"), "%s", text);
}
END_TEST

static bool admits_home(size_t peer)
{
    struct arena arena;
    const uint32_t ip = 0x0a010000u | (uint32_t)home;
    bool found = false;
    arena_init(&arena, SIZE_MAX);
    const struct policy_result result = core_network_policies(c.peers[peer].core, &arena);
    for (size_t i = 0; i < result.sets_count; i++)
        for (size_t j = 0; j < result.sets[i].count; j++)
            found |= result.sets[i].ranges[j].first <= ip && ip <= result.sets[i].ranges[j].last;
    arena_fini(&arena);
    return found;
}

START_TEST(policies_know_a_replaced_pod_for_five_minutes)
{
    serve(false, "");
    apply("networkpolicies.networking.k8s.io/default/p",
          "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: p}, spec: "
          "{podSelector: {}, ingress: [{from: [{podSelector: {matchLabels: {a: b}}}]}]}}");
    set_silent(true);
    const size_t spare = runner_except(home);
    set_ready(spare, true);
    cluster_run(&c, 280000);
    ck_assert(admits_home(spare));
    cluster_run(&c, 20000);
    ck_assert(!admits_home(spare));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("silent_endpoints");
    TCase *tcase = tcase_create("silent_endpoints");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, the_last_endpoint_stays_through_each_silence, 0, 2);
    tcase_add_test(tcase, a_ready_spare_takes_over_for_good);
    tcase_add_loop_test(tcase, another_replica_is_preferred_while_it_is_ready, 0, 2);
    tcase_add_loop_test(tcase, evidence_removes_the_endpoint, 0, ENDS_COUNT);
    tcase_add_loop_test(tcase, a_pod_whose_volume_fails_over_gets_no_traffic, 0, 2);
    tcase_add_test(tcase, policies_know_a_replaced_pod_for_five_minutes);
    suite_add_tcase(suite, tcase);
    SRunner *tests = srunner_create(suite);
    srunner_run_all(tests, CK_NORMAL);
    int failed_count = srunner_ntests_failed(tests);
    srunner_free(tests);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
