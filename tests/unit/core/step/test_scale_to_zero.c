/* Tests scaling to zero and back, and scaling on scraped gauges, with three nodes. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/validation/canonical.h"
#include "shoal/autoscaling.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define NODES      3
#define DEPLOYMENT "deployments.apps/default/web"
#define AUTOSCALER "horizontalpodautoscalers.autoscaling/default/web"
#define SERVICE    "services/default/web"
#define STEP_MS    15000
/* Enough for a few messages and disk writes, and shorter than any timer of placement. */
#define AT_ONCE_MS 30

#define SERVICE_METRIC(name)                                                                       \
    "{'type':'Object','object':{'describedObject':{'kind':'Service','name':'web'},'metric':{"      \
    "'name':'" name "'},'target':{'type':'AverageValue','averageValue':'10'}}}"
#define CONCURRENCY SERVICE_METRIC("concurrent-requests")
#define OTHER_METRIC(type, source)                                                                 \
    "{'type':'" type "','" source "':{'metric':{'name':'queue'},'target':{'type':'AverageValue',"  \
    "'averageValue':'5'}}}"

static struct cluster c;
static uint32_t open_counts[NODES]; /* The requests that are open on each node. */
static uint64_t gauge_total;        /* Split evenly among the pods. 0 if no pod exposes it. */

/* `text` has single quotes in place of double quotes. */
static void put(const char *key, char *text)
{
    struct error error = ERROR_INIT;
    char *body = NULL;
    size_t size_bytes = 0;
    for (char *letter = text; *letter != '\0'; letter++)
        *letter = *letter == '\'' ? '"' : *letter;
    json_t *json = json_loads(text, 0, NULL);
    ck_assert_ptr_nonnull(json);
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 1000);
    mem_free(body);
    json_decref(json);
}

static void put_autoscaler(int least, int window_seconds, const char *metrics)
{
    char text[1000];
    TEXT_FORMAT(text,
                "{'apiVersion':'autoscaling/v2','kind':'HorizontalPodAutoscaler','metadata':{"
                "'name':'web'},'spec':{'scaleTargetRef':{'apiVersion':'apps/v1','kind':"
                "'Deployment','name':'web'},'minReplicas':%d,'maxReplicas':8,'metrics':[%s],"
                "'behavior':{'scaleDown':{'stabilizationWindowSeconds':%d}}}}",
                least, metrics, window_seconds);
    put(AUTOSCALER, text);
}

static void put_deployment_with(int replicas, const char *strategy)
{
    char text[500];
    TEXT_FORMAT(text,
                "{'apiVersion':'apps/v1','kind':'Deployment','metadata':{'name':'web'},'spec':{"
                "'strategy':{'type':'%s'},"
                "'replicas':%d,'selector':{'matchLabels':{'app':'web'}},'template':{'metadata':{"
                "'labels':{'app':'web'}},'spec':{'containers':[{'name':'web','image':'w'}]}}}}",
                strategy, replicas);
    put(DEPLOYMENT, text);
}

static void put_deployment(int replicas)
{
    put_deployment_with(replicas, "RollingUpdate");
}

static size_t pods_count(void)
{
    size_t count = 0;
    for (size_t i = 0; i < NODES; i++)
        count += c.peers[i].core != NULL ? c.peers[i].pods_count : 0;
    return count;
}

static uint64_t stops_count(void)
{
    return c.peers[0].pods_stopped + c.peers[1].pods_stopped + c.peers[2].pods_stopped;
}

static size_t node_with_pod(void)
{
    ck_assert_uint_eq(pods_count(), 1);
    return c.peers[0].pods_count > 0 ? 0 : c.peers[1].pods_count > 0 ? 1 : 2;
}

static size_t coordinator(void)
{
    size_t node = 0;
    while (!core_coordinates_autoscaler(c.peers[node].core, AUTOSCALER))
        node++;
    return node;
}

static void report_requests(size_t node, bool is_early)
{
    struct wire_request_rate rate = {.concurrent_milli = open_counts[node] * 1000,
                                     .is_early = is_early};
    struct store_object service = existing_object(c.peers[node].core, SERVICE);
    memcpy(rate.object_uid, service.uid, sizeof(rate.object_uid));
    const struct wire_usage usage = {.rates = &rate, .rates_count = 1};
    cluster_step(&c, node, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
}

static void request_arrives(size_t node)
{
    open_counts[node] = 1;
    report_requests(node, true);
}

static void scrape(void *context, const uint8_t pod_uid[static 16],
                   const struct kube_metric_identifier *identifier, uint64_t hash)
{
    struct wire_pod_metric **next = context;
    ck_assert_str_eq(identifier->name, "queue");
    **next = (struct wire_pod_metric){.metric_hash = hash,
                                      .value_milli = gauge_total * 1000 / pods_count()};
    memcpy((*next)++->pod_uid, pod_uid, 16);
}

static void report_gauges(size_t node)
{
    struct wire_pod_metric metrics[RUNNING_PODS_MAX], *end = metrics;
    core_each_scrape(c.peers[node].core, scrape, &end);
    const struct wire_usage usage = {.metrics = metrics, .metrics_count = (size_t)(end - metrics)};
    if (gauge_total > 0 && end > metrics)
        cluster_step(&c, node, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
}

static void run(unsigned steps)
{
    for (unsigned step = 0; step < steps; step++) {
        for (size_t i = 0; i < NODES; i++)
            if (c.peers[i].core != NULL) {
                report_requests(i, false);
                report_gauges(i);
            }
        cluster_run(&c, STEP_MS);
    }
}

static void fall_idle(void)
{
    memset(open_counts, 0, sizeof(open_counts));
    run(5);
    ck_assert_uint_eq(pods_count(), 0);
}

static void note_on_demand(void *context, const char *key, const char *target_key)
{
    ck_assert_str_eq(key, SERVICE);
    ck_assert_str_eq(target_key, DEPLOYMENT);
    *(bool *)context = true;
}

static bool holds_requests(void)
{
    bool found = false;
    core_each_on_demand(c.peers[1].core, "default", note_on_demand, &found);
    return found;
}

static void setup(void)
{
    char service[] = "{'apiVersion':'v1','kind':'Service','metadata':{'name':'web'},'spec':{"
                     "'clusterIP':'10.96.1.1','selector':{'app':'web'},'ports':[{'port':80}]}}";
    memset(open_counts, 0, sizeof(open_counts));
    gauge_total = 0;
    cluster_init(&c, NODES, 1000);
    c.pods_run = true;
    for (size_t i = 0; i < NODES; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
    put_deployment(1);
    put(SERVICE, service);
    put_autoscaler(0, 0, CONCURRENCY);
}

static void teardown(void)
{
    cluster_fini(&c);
}

/* Each round moves the pod to another node, by killing the one that had it. */
START_TEST(any_node_wakes_the_pod_where_it_last_ran)
{
    for (size_t round = 0; round < NODES; round++) {
        const size_t warm = node_with_pod();
        fall_idle();
        request_arrives((warm + round) % NODES);
        cluster_run(&c, AT_ONCE_MS);
        ck_assert_uint_eq(node_with_pod(), warm);
        fall_idle();
        cluster_kill(&c, warm);
        request_arrives((warm + 1) % NODES);
        cluster_run(&c, 1000);
        ck_assert_uint_eq(pods_count(), 1);
        cluster_start(&c, warm);
        cluster_agree(&c, 60000);
    }
}
END_TEST

/* The second Deployment does not allow two pods at once. */
START_TEST(a_wake_up_does_not_wait_for_a_terminating_pod)
{
    const size_t warm = node_with_pod();
    put_deployment_with(1, _i == 0 ? "RollingUpdate" : "Recreate");
    c.pods_linger = true;
    run(5);
    ck_assert_uint_eq(stops_count(), 1);
    request_arrives((warm + 1) % NODES);
    cluster_run(&c, AT_ONCE_MS);
    ck_assert_uint_eq(c.peers[warm].pods_count, _i == 0 ? 2 : 1);
    c.pods_linger = false;
    run(2);
    ck_assert_uint_eq(node_with_pod(), warm);
    ck_assert_uint_eq(stops_count(), 1);
}
END_TEST

static void count_scrape(void *context, const uint8_t pod_uid[static 16],
                         const struct kube_metric_identifier *identifier, uint64_t hash)
{
    (*(size_t *)context)++;
}

/* Adds an autoscaler with one gauge, and returns the number of gauges that the pod is asked for. */
static size_t add_gauge_autoscaler(int number, int gauge, int labels_count)
{
    char key[100], text[4000];
    struct buf labels = BUF_INIT;
    size_t count = 0;
    for (int i = 0; i < labels_count; i++)
        buf_printf(&labels, "%s'label%d':'value'", i > 0 ? "," : "", i);
    TEXT_FORMAT(key, AUTOSCALER "%d", number);
    TEXT_FORMAT(text,
                "{'apiVersion':'autoscaling/v2','kind':'HorizontalPodAutoscaler','metadata':{"
                "'name':'web%d'},'spec':{'scaleTargetRef':{'apiVersion':'apps/v1','kind':"
                "'Deployment','name':'web'},'maxReplicas':1,'metrics':[{'type':'Pods','pods':{"
                "'metric':{'name':'g%d','selector':{'matchLabels':{%s}}},'target':{'type':"
                "'AverageValue','averageValue':'5'}}}]}}",
                number, gauge, buf_text(&labels));
    put(key, text);
    buf_fini(&labels);
    core_each_scrape(c.peers[node_with_pod()].core, count_scrape, &count);
    return count;
}

START_TEST(autoscalers_cannot_multiply_the_cost_of_a_scrape)
{
    ck_assert_uint_eq(add_gauge_autoscaler(99, 0, 100), 0);
    for (int i = 0; i < 18; i++)
        ck_assert_uint_eq(add_gauge_autoscaler(i, i / 2, 1), i < 16 ? (size_t)i / 2 + 1 : 8);
}
END_TEST

START_TEST(concurrent_wake_ups_start_one_pod)
{
    fall_idle();
    const uint64_t stops = stops_count();
    for (size_t i = 0; i < NODES; i++)
        request_arrives(i);
    run(3);
    ck_assert_uint_eq(pods_count(), 1);
    ck_assert_uint_eq(stops_count(), stops);
}
END_TEST

START_TEST(a_wake_up_does_not_need_the_coordinator)
{
    const size_t dead = coordinator();
    fall_idle();
    cluster_kill(&c, dead);
    request_arrives((dead + 1) % NODES);
    cluster_run(&c, 1000);
    ck_assert_uint_eq(pods_count(), 1);
    run(4);
    ck_assert_uint_eq(pods_count(), 1);
    fall_idle();
}
END_TEST

static void isolate(size_t node, bool cut)
{
    cluster_cut(&c, node, (node + 1) % NODES, cut);
    cluster_cut(&c, node, (node + 2) % NODES, cut);
}

START_TEST(one_side_of_a_partition_wakes_and_keeps_its_pod)
{
    const size_t lone = coordinator();
    fall_idle();
    const uint64_t stops = stops_count();
    isolate(lone, true);
    request_arrives((lone + 1) % NODES);
    cluster_run(&c, 1000);
    ck_assert_uint_eq(pods_count(), 1);
    run(6);
    isolate(lone, false);
    run(4);
    ck_assert_uint_eq(pods_count(), 1);
    ck_assert_uint_eq(stops_count(), stops);
}
END_TEST

/* The idle side decides on 0, which wins when the partition ends. */
START_TEST(a_decision_from_an_idle_side_is_undone)
{
    const size_t lone = (node_with_pod() + 1) % NODES;
    request_arrives((lone + 1) % NODES);
    run(1);
    isolate(lone, true);
    run(9);
    isolate(lone, false);
    cluster_agree(&c, 60000);
    report_requests((lone + 1) % NODES, true);
    run(1);
    ck_assert_uint_eq(pods_count(), 1);
}
END_TEST

/* No request finishes, so the rate is 0. */
START_TEST(an_open_request_keeps_the_last_pod)
{
    put_autoscaler(0, 0, _i == 0 ? CONCURRENCY : SERVICE_METRIC("requests-per-second"));
    open_counts[(coordinator() + 1) % NODES] = 1;
    run(8);
    ck_assert_uint_eq(stops_count(), 0);
    fall_idle();
}
END_TEST

/* The request arrives after every node has reported that it is idle. */
START_TEST(a_request_just_before_the_decision_prevents_it)
{
    run(1);
    cluster_run(&c, 10000);
    ck_assert_uint_eq(stops_count(), 0);
    request_arrives((coordinator() + 1) % NODES);
    cluster_run(&c, 30000);
    ck_assert_uint_eq(stops_count(), 0);
}
END_TEST

/* The node's next report replaces the early one before the coordinator decides. */
START_TEST(a_wake_up_starts_a_new_window)
{
    const size_t node = (coordinator() + 1) % NODES;
    fall_idle();
    put_autoscaler(0, 120, CONCURRENCY);
    run(9);
    request_arrives(node);
    open_counts[node] = 0;
    run(7);
    ck_assert_uint_eq(pods_count(), 1);
    fall_idle();
}
END_TEST

START_TEST(replicas_follow_the_open_requests_of_all_nodes)
{
    fall_idle();
    open_counts[0] = open_counts[1] = open_counts[2] = 20;
    run(4);
    ck_assert_uint_eq(pods_count(), 6);
    fall_idle();
}
END_TEST

START_TEST(a_deployment_that_a_user_scaled_to_zero_stays_there)
{
    fall_idle();
    ck_assert(holds_requests());
    put_deployment(0);
    ck_assert(!holds_requests());
    request_arrives(1);
    run(3);
    ck_assert_uint_eq(pods_count(), 0);
    put_deployment(1);
    run(1);
    ck_assert_uint_eq(pods_count(), 1);
}
END_TEST

START_TEST(a_higher_minimum_wakes_the_deployment)
{
    fall_idle();
    put_autoscaler(2, 0, CONCURRENCY);
    ck_assert_uint_eq(pods_count(), 2);
    ck_assert(!holds_requests());
}
END_TEST

START_TEST(a_deployment_that_loses_its_autoscaler_runs_again)
{
    char other[] = "{'apiVersion':'autoscaling/v2','kind':'HorizontalPodAutoscaler','metadata':{"
                   "'name':'web'},'spec':{'scaleTargetRef':{'apiVersion':'apps/v1','kind':"
                   "'Deployment','name':'other'},'maxReplicas':1}}";
    fall_idle();
    if (_i == 0)
        put(AUTOSCALER, other);
    else
        cluster_write(&c, 0, CORE_DELETE, AUTOSCALER, "", CORE_ACK_LOCAL, 0);
    run(1);
    ck_assert_uint_eq(pods_count(), 1);
}
END_TEST

static void run_with_external(const char *value, unsigned steps)
{
    struct store_object object = existing_object(c.peers[0].core, AUTOSCALER);
    json_t *json = json_loadb((const char *)object.body.data, object.body.size_bytes, 0, NULL);
    json_t *metrics = json_object_get(json_object_get(json, "spec"), "metrics");
    json_t *report = json_pack("{s:s, s:O, s:[[s, s]]}", "autoscaler", AUTOSCALER, "metric",
                               json_array_get(metrics, 0), "values", "", value);
    for (unsigned i = 0; i < steps; i++) {
        cluster_step(&c, coordinator(), &(struct event){.kind = EVENT_METRIC, .metric = report});
        run(1);
    }
    json_decref(report);
    json_decref(json);
}

START_TEST(an_external_metric_scales_to_zero_and_back)
{
    put_autoscaler(0, 0, OTHER_METRIC("External", "external"));
    ck_assert(!holds_requests());
    run_with_external("0", 5);
    ck_assert_uint_eq(pods_count(), 0);
    run_with_external("2", 2);
    ck_assert_uint_eq(pods_count(), 1);
}
END_TEST

START_TEST(replicas_follow_a_scraped_gauge)
{
    put_autoscaler(1, 0, OTHER_METRIC("Pods", "pods"));
    gauge_total = 30;
    run(5);
    ck_assert_uint_eq(pods_count(), 6);
    gauge_total = 0; /* Without values, nothing changes. */
    run(5);
    ck_assert_uint_eq(pods_count(), 6);
    gauge_total = 10;
    run(6);
    ck_assert_uint_eq(pods_count(), 2);
}
END_TEST

static void wake_with_slow_start(void)
{
    fall_idle();
    c.pods_stay_unready = true;
    request_arrives(0);
    cluster_run(&c, 1000);
    open_counts[0] = 0;
}

START_TEST(the_idle_window_starts_when_the_pod_is_ready)
{
    wake_with_slow_start();
    const uint64_t stops = stops_count();
    run(8);
    cluster_run(&c, (uint64_t)_i * 7000);
    c.pods_stay_unready = false;
    c.peers[node_with_pod()].pods[0].told = false;
    run(2); /* The shortest window. */
    ck_assert_uint_eq(stops_count(), stops);
    fall_idle();
}
END_TEST

START_TEST(a_pod_that_never_becomes_ready_stops_after_the_progress_deadline)
{
    wake_with_slow_start();
    run(39);
    ck_assert_uint_eq(pods_count(), 1);
    run(1);
    fall_idle();
}
END_TEST

static void keep_service(void *context, const struct service *service, const uint8_t *counted_uid,
                         const char *target_key)
{
    const struct service **found = context;
    ck_assert_str_eq(target_key, DEPLOYMENT);
    ck_assert_ptr_null(*found);
    *found = service;
}

static const struct service *on_demand_service(void)
{
    const struct service *found = NULL;
    core_each_on_demand_service(c.peers[1].core, core_services(c.peers[1].core), NULL, keep_service,
                                &found);
    return found;
}

START_TEST(an_autoscaler_of_an_ingress_counts_the_services_of_its_pods)
{
    char ingress[] =
        "{'apiVersion':'networking.k8s.io/v1','kind':'Ingress','metadata':{'name':'web'},"
        "'spec':{'defaultBackend':{'service':{'name':'web','port':{'number':80}}}}}";
    char other[] = "{'apiVersion':'v1','kind':'Service','metadata':{'name':'other'},'spec':{"
                   "'clusterIP':'10.96.1.2','selector':{'app':'other'},'ports':[{'port':80}]}}";
    char headless[] = "{'apiVersion':'v1','kind':'Service','metadata':{'name':'peers'},'spec':{"
                      "'clusterIP':'None','selector':{'app':'web'},'ports':[{'port':80}]}}";
    put("ingresses.networking.k8s.io/default/web", ingress);
    put("services/default/other", other);
    put("services/default/peers", headless);
    put_autoscaler(
        0, 0,
        "{'type':'Object','object':{'describedObject':{'apiVersion':'networking.k8s.io/v1',"
        "'kind':'Ingress','name':'web'},'metric':{'name':'concurrent-requests'},"
        "'target':{'type':'AverageValue','averageValue':'10'}}}");
    ck_assert_str_eq(on_demand_service()->name, "web");
    put_autoscaler(1, 0, CONCURRENCY);
    ck_assert_ptr_null(on_demand_service());
}
END_TEST

/* The client is 192.0.2.7, and its node is 198.51.100.1. */
static const struct {
    const char *app, *rules;
    bool may_wake;
} waking_policies[] = {
    {"web", "", false},
    {"other", "", true},
    {"web", "{'from':[{'podSelector':{}}]}", false},
    {"web", "{'from':[{'ipBlock':{'cidr':'192.0.2.0/24'}}]}", true},
    {"web", "{'from':[{'ipBlock':{'cidr':'192.0.2.0/24','except':['192.0.2.7/32']}}]}", false},
    {"web", "{'from':[{'ipBlock':{'cidr':'198.51.100.0/24'}}]}", true},
    {"web", "{'ports':[{'port':80}]}", true},
    {"web", "{'ports':[{'port':81}]}", false},
};

START_TEST(a_client_that_policies_deny_wakes_nothing)
{
    char text[500];
    TEXT_FORMAT(text,
                "{'apiVersion':'networking.k8s.io/v1','kind':'NetworkPolicy','metadata':{'name':"
                "'p'},'spec':{'podSelector':{'matchLabels':{'app':'%s'}},'ingress':[%s]}}",
                waking_policies[_i].app, waking_policies[_i].rules);
    put("networkpolicies.networking.k8s.io/default/p", text);
    const struct waking_connection connection = {on_demand_service(), 0, DEPLOYMENT, 0xc0000207,
                                                 0xc6336401};
    ck_assert(core_may_wake(c.peers[1].core, core_services(c.peers[1].core), &connection) ==
              waking_policies[_i].may_wake);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/scale_to_zero");
    TCase *tcase = tcase_create("scale_to_zero");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, any_node_wakes_the_pod_where_it_last_ran);
    tcase_add_loop_test(tcase, a_wake_up_does_not_wait_for_a_terminating_pod, 0, 2);
    tcase_add_test(tcase, autoscalers_cannot_multiply_the_cost_of_a_scrape);
    tcase_add_test(tcase, concurrent_wake_ups_start_one_pod);
    tcase_add_test(tcase, a_wake_up_does_not_need_the_coordinator);
    tcase_add_test(tcase, one_side_of_a_partition_wakes_and_keeps_its_pod);
    tcase_add_test(tcase, a_decision_from_an_idle_side_is_undone);
    tcase_add_loop_test(tcase, an_open_request_keeps_the_last_pod, 0, 2);
    tcase_add_test(tcase, a_request_just_before_the_decision_prevents_it);
    tcase_add_test(tcase, a_wake_up_starts_a_new_window);
    tcase_add_test(tcase, replicas_follow_the_open_requests_of_all_nodes);
    tcase_add_test(tcase, a_deployment_that_a_user_scaled_to_zero_stays_there);
    tcase_add_test(tcase, a_higher_minimum_wakes_the_deployment);
    tcase_add_loop_test(tcase, a_deployment_that_loses_its_autoscaler_runs_again, 0, 2);
    tcase_add_test(tcase, an_external_metric_scales_to_zero_and_back);
    tcase_add_test(tcase, replicas_follow_a_scraped_gauge);
    tcase_add_loop_test(tcase, the_idle_window_starts_when_the_pod_is_ready, 0, 2);
    tcase_add_test(tcase, a_pod_that_never_becomes_ready_stops_after_the_progress_deadline);
    tcase_add_test(tcase, an_autoscaler_of_an_ingress_counts_the_services_of_its_pods);
    tcase_add_loop_test(tcase, a_client_that_policies_deny_wakes_nothing, 0,
                        ARRAY_LENGTH(waking_policies));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
