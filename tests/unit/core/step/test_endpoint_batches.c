/* Tests when a node without pods is notified that the pods of a Service have changed, and that a
 * terminating pod waits until the change is installed. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "model/validation/canonical.h"
#include "tests/unit/core/step/cluster.h"

#define OBSERVER 2
/* From docs/adr/0138. */
#define BATCH_MS       1000
#define BATCH_PODS_MIN 16

static struct cluster c;
static size_t notifications_count;

static void refresh_if_notified(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++)
        if (effects->items[i].kind == EFFECT_SERVICES) {
            notifications_count++;
            (void)core_services(c.peers[OBSERVER].core);
        }
}

static size_t notifications_in(uint64_t duration_ms)
{
    notifications_count = 0;
    cluster_run(&c, duration_ms);
    return notifications_count;
}

static void put(const char *key, const char *api_version, const char *kind, json_t *spec)
{
    struct error error = ERROR_INIT;
    char *body = NULL;
    size_t size_bytes = 0;
    json_t *json = json_pack("{s:s, s:s, s:{s:s}, s:o}", "apiVersion", api_version, "kind", kind,
                             "metadata", "name", "web", "spec", spec);
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 5000);
    mem_free(body);
    json_decref(json);
}

static void deploy(int replicas)
{
    put("deployments.apps/default/web", "apps/v1", "Deployment",
        json_pack("{s:i, s:{s:{s:s}}, s:{s:{s:{s:s}}, s:{s:[{s:s, s:s}]}}}", "replicas", replicas,
                  "selector", "matchLabels", "app", "web", "template", "metadata", "labels", "app",
                  "web", "spec", "containers", "name", "web", "image", "web:1"));
}

static void set_ready(size_t pod, bool ready)
{
    struct event event = {.kind = EVENT_POD_STATUS,
                          .pod = {.state = WIRE_ASSIGNMENT_STATE_RUNNING, .ready = ready}};
    memcpy(event.pod.pod_uid, c.peers[0].pods[pod].uid, sizeof(event.pod.pod_uid));
    cluster_step(&c, 0, &event);
}

static void setup(void)
{
    cluster_init(&c, 3, 1000);
    c.pods_run = c.peers[OBSERVER].cordoned = true;
    c.watched = OBSERVER;
    c.step_ended = refresh_if_notified;
    for (size_t i = 0; i < 3; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    put("services/default/web", "v1", "Service",
        json_pack("{s:s, s:{s:s}}", "clusterIP", "None", "selector", "app", "web"));
}

static void teardown(void)
{
    cluster_fini(&c);
}

START_TEST(a_large_service_loses_pods_at_once_and_gains_them_in_batches)
{
    deploy(BATCH_PODS_MIN + 3);
    for (size_t pod = 0; pod < 3; pod++) {
        set_ready(pod, false);
        ck_assert_uint_eq(notifications_in(100), 1);
    }
    for (size_t pod = 0; pod < 3; pod++) {
        set_ready(pod, true);
        ck_assert_uint_eq(notifications_in(100), 0);
    }
    if (_i == 1) /* A client of the API reads the table. */
        (void)core_services(c.peers[OBSERVER].core);
    if (_i == 2)
        set_ready(3, false);
    ck_assert_uint_eq(notifications_in(_i == 2 ? 100 : BATCH_MS - 250), 1);
    ck_assert_uint_eq(notifications_in(2 * BATCH_MS), 0);
}
END_TEST

START_TEST(a_small_service_or_a_policy_does_not_wait)
{
    deploy(BATCH_PODS_MIN + _i);
    if (_i == 1)
        put("networkpolicies.networking.k8s.io/default/web", "networking.k8s.io/v1",
            "NetworkPolicy", json_pack("{s:{}}", "podSelector"));
    set_ready(0, false);
    cluster_run(&c, 100);
    set_ready(0, true);
    ck_assert_uint_eq(notifications_in(100), 1);
}
END_TEST

START_TEST(a_pod_without_an_address_changes_no_service)
{
    deploy(2);
    set_ready(0, false);
    cluster_run(&c, 100);
    struct event event = {.kind = EVENT_POD_STATUS,
                          .pod = {.state = WIRE_ASSIGNMENT_STATE_STARTING}};
    memcpy(event.pod.pod_uid, c.peers[0].pods[0].uid, sizeof(event.pod.pod_uid));
    for (int step = 0; step < 3; step++) { /* It gets an address, and loses it again. */
        event.pod.ip[15] = step == 1;
        cluster_step(&c, 0, &event);
        ck_assert_uint_eq(notifications_in(100), step > 0);
    }
}
END_TEST

static void report_routed(size_t peer, uint64_t sequence)
{
    cluster_step(&c, peer, &(struct event){.kind = EVENT_ROUTED, .sequence = sequence});
}

/* The slow node is the pod's own, or another one. */
START_TEST(a_pod_stops_only_when_no_node_routes_to_it)
{
    const size_t slow = (size_t)_i;
    deploy(2);
    report_routed(slow, 0);
    deploy(0);
    ck_assert_uint_eq(c.peers[0].pods_stopped + c.peers[1].pods_stopped, 0);
    ck_assert_uint_eq(core_routing_sequence(c.peers[slow].core), 2);
    for (uint64_t sequence = 1; sequence <= 2; sequence++) {
        report_routed(slow, sequence);
        cluster_run(&c, 1050);
        ck_assert_uint_eq(c.peers[0].pods_stopped + c.peers[1].pods_stopped, sequence);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/endpoint_batches");
    TCase *tcase = tcase_create("endpoint_batches");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_large_service_loses_pods_at_once_and_gains_them_in_batches, 0, 3);
    tcase_add_loop_test(tcase, a_small_service_or_a_policy_does_not_wait, 0, 2);
    tcase_add_test(tcase, a_pod_without_an_address_changes_no_service);
    tcase_add_loop_test(tcase, a_pod_stops_only_when_no_node_routes_to_it, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
