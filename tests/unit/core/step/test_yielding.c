/* Tests when a pod gives up its GPU. Unless a test adds one, three nodes have a single GPU. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/validation/canonical.h"
#include "shoal/autoscaling.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define NODES    3
#define TICK_MS  25
#define RECREATE "'strategy':{'type':'Recreate'},"

static struct cluster c;

/* The format has single quotes in place of double quotes, and a "@" for each use of the name. */
static void put(const char *resource, char name, const char *format)
{
    struct error error = ERROR_INIT;
    char key[100], text[1000] = "", *body = NULL;
    size_t size_bytes = 0;
    for (size_t i = 0; format[i] != '\0'; i++)
        text[i] = (char)(format[i] == '\'' ? '"' : format[i] == '@' ? name : format[i]);
    json_auto_t *json = json_loads(text, 0, NULL);
    TEXT_FORMAT(key, "%s/default/%s", resource,
                json_string_value(json_object_get(json_object_get(json, "metadata"), "name")));
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 1000);
    mem_free(body);
}

static void put_server(char name, const char *fields, const char *resource, int version)
{
    char text[600];
    TEXT_FORMAT(text,
                "{'apiVersion':'v1','kind':'Service','metadata':{'name':'@'},'spec':{"
                "'clusterIP':'10.96.1.%d','selector':{'app':'@'},'ports':[{'port':80}]}}",
                name);
    put("services", name, text);
    TEXT_FORMAT(text,
                "{'apiVersion':'apps/v1','kind':'Deployment','metadata':{'name':'@'},'spec':{%s"
                "'selector':{'matchLabels':{'app':'@'}},'template':{'metadata':{'labels':{"
                "'app':'@'}},'spec':{'containers':[{'name':'c','image':'a/b:%d','resources':{"
                "'limits':{'%s':'1'}}}]}}}}",
                fields, version, resource);
    put("deployments.apps", name, text);
}

static void put_models(void)
{
    for (char name = 'a'; name <= 'b'; name++) {
        put_server(name, "'progressDeadlineSeconds':40,", "example.com/gpu", 1);
        put("horizontalpodautoscalers.autoscaling", name,
            "{'apiVersion':'autoscaling/v2','kind':'HorizontalPodAutoscaler','metadata':{"
            "'name':'@'},'spec':{'scaleTargetRef':{'kind':'Deployment','name':'@'},"
            "'minReplicas':0,'maxReplicas':1,'metrics':[{'type':'Object','object':{"
            "'describedObject':{'kind':'Service','name':'@'},'metric':{'name':"
            "'concurrent-requests'},'target':{'type':'AverageValue','averageValue':'1'}}}]}}");
    }
}

static void request_model(const char *key)
{
    struct wire_request_rate rate = {.concurrent_milli = 1000, .is_early = true};
    struct store_object service = existing_object(c.peers[0].core, key);
    memcpy(rate.object_uid, service.uid, sizeof(rate.object_uid));
    const struct wire_usage usage = {.rates = &rate, .rates_count = 1};
    cluster_step(&c, 0, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
}

static void note_watch(void *context, const struct pod_watch *watch)
{
    struct pod_use *use = context;
    memcpy(use->pod_uid, watch->pod_uid, sizeof(use->pod_uid));
    use->is_draining = watch->is_draining;
    use->update_hash = watch->update_hash;
}

/* Reports the use of the pod for a while. Returns true if a pod has stopped. */
static bool survey(uint64_t duration_ms, bool is_busy)
{
    for (uint64_t ms = 0; ms < duration_ms; ms += TICK_MS) {
        for (size_t i = 0; c.peers[i].has_gpu; i++) {
            struct pod_use use = {.listens = true, .is_busy = is_busy};
            core_each_watched_pod(c.peers[i].core, note_watch, &use);
            cluster_step(&c, i, &(struct event){.kind = EVENT_POD_USE, .pod_use = &use});
        }
        cluster_run(&c, TICK_MS);
    }
    return c.peers[0].pods_stopped > 0;
}

static void displace_idle_model(void)
{
    put_models();
    ck_assert(!survey(100, true) && !survey(3000, false));
    request_model("services/default/b");
}

/* The intent round takes 100 ms, and the drain 50 ms. */
START_TEST(an_idle_model_is_replaced_within_200_ms)
{
    displace_idle_model();
    ck_assert(survey(200, false));
    ck_assert_uint_eq(c.peers[0].pods_started, 2);
}
END_TEST

START_TEST(a_request_that_arrives_during_the_drain_finishes)
{
    displace_idle_model();
    ck_assert(!survey(150, false));
    cluster_run(&c, 2000);
    ck_assert(!survey(20000, true));
    ck_assert(survey(TICK_MS, false));
}
END_TEST

START_TEST(a_model_that_is_never_ready_yields_after_its_progress_deadline)
{
    c.pods_stay_unready = true;
    put_models();
    for (int second = 0; second <= 40; second++) {
        request_model("services/default/b");
        ck_assert(survey(1000, false) == (second == 40));
    }
}
END_TEST

START_TEST(recreate_fetches_and_finishes_requests_without_an_autoscaler)
{
    put_server('a', RECREATE, "example.com/gpu", 1);
    put_server('a', RECREATE, "example.com/gpu", 2);
    cluster_run(&c, 60000);
    ck_assert(!survey(20000, true));
    ck_assert(survey(TICK_MS, false));
}
END_TEST

static void count_waiting(void *context, const struct service *service, const uint8_t *counted_uid,
                          const char *target_key)
{
    ck_assert_str_eq(service->name, "a");
    ck_assert_ptr_null(counted_uid);
    (*(int *)context)++;
}

START_TEST(requests_wait_only_for_recreate_with_devices)
{
    struct core *core = c.peers[1].core;
    int count = 0;
    put_server('a', RECREATE, "example.com/gpu", 1);
    put_server('b', RECREATE, "cpu", 1);
    put_server('c', RECREATE "'replicas':0,", "example.com/gpu", 1);
    put_server('d', "", "example.com/gpu", 1);
    core_each_on_demand_service(core, core_services(core), NULL, count_waiting, &count);
    ck_assert_int_eq(count, 1);
}
END_TEST

static void start_cluster(bool has_second_gpu)
{
    cluster_init(&c, NODES, 1000);
    c.pods_run = c.peers[0].has_gpu = true;
    c.peers[1].has_gpu = has_second_gpu;
    for (size_t i = 0; i < NODES; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
}

static void put_gang(void)
{
    for (char rank = '0'; rank <= '1'; rank++)
        put("persistentvolumeclaims", rank,
            "{'apiVersion':'v1','kind':'PersistentVolumeClaim','metadata':{'name':'v-g-@'},'spec':{"
            "'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1Mi'}}}}");
    put("jobs.batch", 'g',
        "{'apiVersion':'batch/v1','kind':'Job','metadata':{'name':'g','annotations':{"
        "'shoal.dev/gang':'true'}},'spec':{'completionMode':'Indexed','completions':2,"
        "'parallelism':2,'template':{'metadata':{'annotations':{'shoal.dev/volume-per-index':'v'}},"
        "'spec':{'restartPolicy':'Never','priorityClassName':'shoal-preemptible','volumes':[{"
        "'name':'v','persistentVolumeClaim':{'claimName':'v-g-0'}}],'containers':[{'name':'c',"
        "'image':'a/b:1','resources':{'limits':{'example.com/gpu':'1'}}}]}}}}");
}

static size_t count_starts(void)
{
    return c.peers[0].pods_started + c.peers[1].pods_started;
}

START_TEST(a_gang_with_a_volume_per_rank_gives_up_both_gpus_and_gets_them_back)
{
    cluster_fini(&c);
    start_cluster(true);
    put_models();
    put_gang();
    (void)survey(45000, false);
    ck_assert_uint_eq(count_starts(), 4);
    request_model("services/default/a");
    (void)survey(4000, true);
    ck_assert_uint_eq(count_starts(), 5);
    request_model("services/default/b");
    (void)survey(2000, true);
    ck_assert_uint_eq(count_starts(), 6);
    (void)survey(40000, true);
    (void)survey(20000, false);
    ck_assert_uint_eq(count_starts(), 8);
}
END_TEST

static void setup(void)
{
    start_cluster(false);
}

static void teardown(void)
{
    cluster_fini(&c);
}

int main(void)
{
    Suite *suite = suite_create("core/step/yielding");
    TCase *tcase = tcase_create("yielding");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, an_idle_model_is_replaced_within_200_ms);
    tcase_add_test(tcase, a_request_that_arrives_during_the_drain_finishes);
    tcase_add_test(tcase, a_model_that_is_never_ready_yields_after_its_progress_deadline);
    tcase_add_test(tcase, recreate_fetches_and_finishes_requests_without_an_autoscaler);
    tcase_add_test(tcase, requests_wait_only_for_recreate_with_devices);
    tcase_add_test(tcase, a_gang_with_a_volume_per_rank_gives_up_both_gpus_and_gets_them_back);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
