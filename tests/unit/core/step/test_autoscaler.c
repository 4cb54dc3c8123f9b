/* Tests that the autoscaler follows a load on three nodes, does not flap, and survives the failure
 * of its coordinator. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/scale_decision.h"
#include "model/validation/canonical.h"
#include "shoal/autoscaling.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define DEPLOYMENT "deployments.apps/default/web"
#define AUTOSCALER "horizontalpodautoscalers.autoscaling/default/web"
#define INGRESS    "ingresses.networking.k8s.io/default/web"
#define DECISION   "scaledecisions.shoal.dev/default/deployment.web"
#define STEP_MS    15000

static struct cluster c;
static uint32_t load_milli;      /* Total CPU usage of all pods. */
static uint32_t requests_milli;  /* Ingress requests per second on each node. */
static const char *queue_length; /* The external metric; NULL if the adapter is down. */

static void put(const char *key, const char *text)
{
    struct error error = ERROR_INIT;
    char *body = NULL;
    size_t size_bytes = 0;
    json_t *json = json_loads(text, 0, NULL);
    ck_assert_ptr_nonnull(json);
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 50);
    mem_free(body);
    json_decref(json);
}

/* `metric` is the metric and any following spec fields, with single quotes in place of double
 * quotes. */
static void put_autoscaler(const char *metric)
{
    char text[1000];
    TEXT_FORMAT(text,
                "{'apiVersion':'autoscaling/v2','kind':'HorizontalPodAutoscaler','metadata':{"
                "'name':'web'},'spec':{'scaleTargetRef':{'apiVersion':'apps/v1','kind':"
                "'Deployment','name':'web'},'minReplicas':1,'maxReplicas':8,'metrics':[{%s}],"
                "'behavior':{'scaleDown':{'stabilizationWindowSeconds':60}}}}",
                metric);
    for (char *letter = text; *letter != '\0'; letter++)
        *letter = *letter == '\'' ? '"' : *letter;
    put(AUTOSCALER, text);
}

static void put_deployment(int replicas)
{
    json_t *json =
        json_pack("{s:s, s:s, s:{s:s}, s:{s:i, s:{s:{s:s}}, s:{s:{s:{s:s}}, s:{s:[{s:s, s:s, "
                  "s:{s:{s:s}}}]}}}}",
                  "apiVersion", "apps/v1", "kind", "Deployment", "metadata", "name", "web", "spec",
                  "replicas", replicas, "selector", "matchLabels", "app", "web", "template",
                  "metadata", "labels", "app", "web", "spec", "containers", "name", "web", "image",
                  "web:1", "resources", "requests", "cpu", "100m");
    char *text = json_dumps(json, 0);
    put(DEPLOYMENT, text);
    free(text);
    json_decref(json);
}

static void setup(void)
{
    cluster_init(&c, 3, 1000);
    c.pods_run = true;
    for (size_t i = 0; i < 3; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
    put_deployment(2);
    put_autoscaler("'type':'Resource','resource':{'name':'cpu','target':{'type':'Utilization',"
                   "'averageUtilization':50}}");
    requests_milli = 0;
    queue_length = NULL;
    cluster_run(&c, 3000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

static size_t pods_count(void)
{
    size_t count = 0;
    for (size_t i = 0; i < 3; i++)
        count += c.peers[i].core != NULL ? c.peers[i].pods_count : 0;
    return count;
}

/* Reports the usage of each node's pods to its core, as the agent does. */
static void meter(void)
{
    size_t count = pods_count();
    for (size_t i = 0; i < 3; i++) {
        const struct peer *peer = &c.peers[i];
        struct wire_pod_usage uses[RUNNING_PODS_MAX];
        struct wire_pod_metric gauges[RUNNING_PODS_MAX];
        for (size_t pod = 0; pod < peer->pods_count; pod++) {
            uses[pod] = (struct wire_pod_usage){.cpu_milli = load_milli / (uint32_t)count,
                                                .memory_kib = 1024};
            memcpy(uses[pod].pod_uid, peer->pods[pod].uid, sizeof(uses[pod].pod_uid));
            gauges[pod] =
                (struct wire_pod_metric){/* Other containers use the rest. */
                                         .metric_hash = model_container_metric_hash("web", "cpu"),
                                         .value_milli = uses[pod].cpu_milli / 2};
            memcpy(gauges[pod].pod_uid, peer->pods[pod].uid, sizeof(gauges[pod].pod_uid));
        }
        struct wire_request_rate rate = {.requests_milli = requests_milli};
        const struct store_object *ingress = NULL;
        bool counts = peer->core != NULL && (ingress = core_get(peer->core, INGRESS)) != NULL;
        if (counts)
            memcpy(rate.object_uid, ingress->uid, sizeof(rate.object_uid));
        const struct wire_usage usage = {.usages = uses,
                                         .usages_count = peer->pods_count,
                                         .metrics = gauges,
                                         .metrics_count = peer->pods_count,
                                         .rates = &rate,
                                         .rates_count = counts ? 1 : 0};
        if (peer->core != NULL && usage.usages_count + usage.rates_count > 0)
            cluster_step(&c, i, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
    }
}

/* Reports `queue_length` to the coordinator, as its API does after it has read an adapter. */
static void poll_adapter(void)
{
    for (size_t i = 0; i < 3 && queue_length != NULL; i++) {
        if (c.peers[i].core == NULL || !core_coordinates_autoscaler(c.peers[i].core, AUTOSCALER))
            continue;
        struct store_object object = existing_object(c.peers[i].core, AUTOSCALER);
        json_t *json = json_loadb((const char *)object.body.data, object.body.size_bytes, 0, NULL);
        json_t *report = json_pack("{s:s, s:O, s:[[s, s]]}", "autoscaler", AUTOSCALER, "metric",
                                   json_array_get(field_at(json, "spec.metrics"), 0), "values", "",
                                   queue_length);
        cluster_step(&c, i, &(struct event){.kind = EVENT_METRIC, .metric = report});
        json_decref(report);
        json_decref(json);
    }
}

/* Returns how often the number of pods changed. */
static unsigned run(uint32_t milli, unsigned steps)
{
    unsigned changes = 0;
    load_milli = milli;
    for (unsigned i = 0; i < steps; i++) {
        size_t before = pods_count();
        meter();
        poll_adapter();
        cluster_run(&c, STEP_MS);
        changes += pods_count() != before;
    }
    return changes;
}

START_TEST(replicas_follow_cpu_usage)
{
    ck_assert_uint_eq(pods_count(), 2);
    ck_assert_uint_eq(run(100, 4), 0); /* 50m per pod, which is the target. */
    (void)run(290, 6);
    ck_assert_uint_eq(pods_count(), 6);
    ck_assert_uint_eq(run(290, 4), 0);
    (void)run(60, 3);
    ck_assert_uint_eq(pods_count(), 6); /* No scale-down within the first minute. */
    (void)run(60, 6);
    ck_assert_uint_eq(pods_count(), 2);
    ck_assert_uint_eq(run(60, 8), 0);
    (void)run(5000, 8);
    ck_assert_uint_eq(pods_count(), 8);
}
END_TEST

START_TEST(replicas_follow_the_usage_of_one_container)
{
    put_autoscaler("'type':'ContainerResource','containerResource':{'name':'cpu','container':'web',"
                   "'target':{'type':'Utilization','averageUtilization':50}}");
    ck_assert_uint_eq(run(200, 4), 0);
    (void)run(490, 6);
    ck_assert_uint_eq(pods_count(), 5);
    put_autoscaler("'type':'ContainerResource','containerResource':{'name':'cpu','container':'no',"
                   "'target':{'type':'Utilization','averageUtilization':50}}");
    ck_assert_uint_eq(run(5000, 8), 0);
}
END_TEST

/* All nodes receive requests, and the autoscaler uses their sum. */
START_TEST(replicas_follow_the_request_rate)
{
    put(INGRESS, "{\"apiVersion\":\"networking.k8s.io/v1\",\"kind\":\"Ingress\",\"metadata\":{"
                 "\"name\":\"web\"},\"spec\":{\"defaultBackend\":{\"service\":{\"name\":\"web\","
                 "\"port\":{\"number\":80}}}}}");
    put_autoscaler("'type':'Object','object':{'describedObject':{'apiVersion':"
                   "'networking.k8s.io/v1','kind':'Ingress','name':'web'},'metric':{'name':"
                   "'requests-per-second'},'target':{'type':'AverageValue','averageValue':'10'}}");
    requests_milli = 20000;
    (void)run(100, 6);
    ck_assert_uint_eq(pods_count(), 6);
    ck_assert_uint_eq(run(100, 4), 0);
    requests_milli = 6000;
    (void)run(100, 3);
    ck_assert_uint_eq(pods_count(), 6); /* No scale-down within the first minute. */
    (void)run(100, 6);
    ck_assert_uint_eq(pods_count(), 2);
    ck_assert_uint_eq(run(100, 8), 0);
}
END_TEST

START_TEST(replicas_follow_an_external_metric)
{
    put_autoscaler("'type':'External','external':{'metric':{'name':'queue'},'target':{'type':"
                   "'AverageValue','averageValue':'10'}}");
    queue_length = "55";
    (void)run(0, 3);
    ck_assert_uint_eq(pods_count(), 6);
    queue_length = "0"; /* This value expires before the stabilization window has passed. */
    (void)run(0, 1);
    queue_length = NULL;
    ck_assert_uint_eq(run(0, 8), 0);
    queue_length = "junk";
    ck_assert_uint_eq(run(0, 6), 0);
    queue_length = "15";
    (void)run(0, 6);
    ck_assert_uint_eq(pods_count(), 2);
    for (size_t i = 0; i < 3; i++)
        if (core_coordinates_autoscaler(c.peers[i].core, AUTOSCALER))
            cluster_kill(&c, i);
    queue_length = "40";
    (void)run(0, 4);
    ck_assert_uint_eq(pods_count(), 4);
}
END_TEST

/* Without a seeded first recommendation, the new coordinator would scale down immediately. */
START_TEST(the_next_coordinator_takes_over)
{
    for (size_t victim = 0; victim < 2; victim++) { /* One of the two is the coordinator. */
        (void)run(290, 6);
        ck_assert_uint_eq(pods_count(), 6);
        cluster_kill(&c, victim);
        cluster_run(&c, 10000);
        (void)run(290, 4);
        ck_assert_uint_eq(pods_count(), 6);
        cluster_start(&c, victim);
        cluster_agree(&c, 60000);
    }
}
END_TEST

START_TEST(scaling_to_zero_disables_autoscaling)
{
    (void)run(290, 6);
    put_deployment(0);
    (void)run(290, 2);
    ck_assert_uint_eq(pods_count(), 0);
    put_deployment(1);
    cluster_run(&c, 1000);
    ck_assert_uint_eq(pods_count(), 1);
    (void)run(290, 6);
    ck_assert_uint_eq(pods_count(), 6);
    cluster_write(&c, 1, CORE_DELETE, AUTOSCALER, "", CORE_ACK_LOCAL, 0);
    (void)run(290, 2);
    ck_assert_uint_eq(pods_count(), 6);
    cluster_write(&c, 1, CORE_DELETE, DEPLOYMENT, "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 5000);
    ck_assert(!cluster_has(&c, 2, DECISION));
}
END_TEST

/* The other side decides later, but has not seen the edit. */
START_TEST(a_decision_from_a_partition_does_not_undo_an_edit)
{
    cluster_cut(&c, 0, 2, true);
    cluster_cut(&c, 1, 2, true);
    cluster_run(&c, 20000);
    put_deployment(3);
    cluster_run(&c, 20000);
    for (int step = 0; step < 3; step++) {
        struct wire_pod_usage use = {.cpu_milli = 5000};
        memcpy(use.pod_uid, c.peers[2].pods[0].uid, sizeof(use.pod_uid));
        const struct wire_usage usage = {.usages = &use, .usages_count = 1};
        cluster_step(&c, 2, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
        cluster_run(&c, STEP_MS);
    }
    cluster_run(&c, 4 * STEP_MS); /* The usage expires. */
    ck_assert_uint_eq(c.peers[2].pods_count, 8);
    cluster_cut(&c, 0, 2, false);
    cluster_cut(&c, 1, 2, false);
    cluster_run(&c, 90000);
    ck_assert_uint_eq(pods_count(), 3);
}
END_TEST

START_TEST(a_decision_may_arrive_before_its_basis)
{
    KUBE_LOCAL(scale_decision, decision,
               bytes_of_string("{\"spec\":{\"basis\":5000000000,\"replicas\":7}}"));
    ck_assert_uint_eq(model_decided_replicas(decision, 2, 2), 7);
    ck_assert_uint_eq(model_decided_replicas(decision, 5000000001, 2), 2);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/autoscaler");
    TCase *tcase = tcase_create("autoscaler");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, replicas_follow_cpu_usage);
    tcase_add_test(tcase, replicas_follow_the_usage_of_one_container);
    tcase_add_test(tcase, replicas_follow_the_request_rate);
    tcase_add_test(tcase, replicas_follow_an_external_metric);
    tcase_add_test(tcase, the_next_coordinator_takes_over);
    tcase_add_test(tcase, scaling_to_zero_disables_autoscaling);
    tcase_add_test(tcase, a_decision_from_a_partition_does_not_undo_an_edit);
    tcase_add_test(tcase, a_decision_may_arrive_before_its_basis);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
