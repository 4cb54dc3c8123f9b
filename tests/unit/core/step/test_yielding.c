/* Tests when a pod gives up its GPU. Unless a test adds one, three nodes have a single GPU. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "effect/replica_task.h"
#include "model/validation/canonical.h"
#include "shoal/autoscaling.h"
#include "shoal/queue.h"
#include "store/loops.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define NODES    3
#define TICK_MS  25
#define RECREATE "'strategy':{'type':'Recreate'},"

static struct cluster c;

/* The namespace of the objects that are written next. */
static const char *space;
/* More fields for the pods of the servers that are written next. */
static const char *server_pod_fields;

/* The format has single quotes in place of double quotes, and a "@" for each use of the name. */
static void put(const char *resource, char name, const char *format)
{
    struct error error = ERROR_INIT;
    char key[100], text[1000] = "", *body = NULL;
    size_t size_bytes = 0;
    for (size_t i = 0; format[i] != '\0'; i++)
        text[i] = (char)(format[i] == '\'' ? '"' : format[i] == '@' ? name : format[i]);
    json_auto_t *json = json_loads(text, 0, NULL);
    json_t *metadata = json_object_get(json, "metadata");
    if (space[0] != '\0')
        json_object_set_new(metadata, "namespace", json_string(space));
    TEXT_FORMAT(key, "%s/%s/%s", resource, space,
                json_string_value(json_object_get(metadata, "name")));
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 1000);
    mem_free(body);
}

static void put_server_with(char name, const char *fields, const char *resource, int count,
                            int version)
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
                "'app':'@'}},'spec':{%s'containers':[{'name':'c','image':'a/b:%d','resources':{"
                "'limits':{'%s':'%d'}}}]}}}}",
                fields, server_pod_fields, version, resource, count);
    put("deployments.apps", name, text);
}

static void put_server(char name, const char *fields, const char *resource, int version)
{
    put_server_with(name, fields, resource, 1, version);
}

static void put_autoscaler(char name)
{
    put("horizontalpodautoscalers.autoscaling", name,
        "{'apiVersion':'autoscaling/v2','kind':'HorizontalPodAutoscaler','metadata':{"
        "'name':'@'},'spec':{'scaleTargetRef':{'kind':'Deployment','name':'@'},"
        "'minReplicas':0,'maxReplicas':1,'metrics':[{'type':'Object','object':{"
        "'describedObject':{'kind':'Service','name':'@'},'metric':{'name':"
        "'concurrent-requests'},'target':{'type':'AverageValue','averageValue':'1'}}}]}}");
}

static void put_model(char name)
{
    put_server(name, "'progressDeadlineSeconds':40,", "example.com/gpu", 1);
    put_autoscaler(name);
}

static void put_models(void)
{
    put_model('a');
    put_model('b');
}

static void put_job(char name, const char *pod_fields)
{
    char text[600];
    TEXT_FORMAT(text,
                "{'apiVersion':'batch/v1','kind':'Job','metadata':{'name':'@'},'spec':{'template':{"
                "'spec':{%s'restartPolicy':'Never','containers':[{'name':'c','image':'a/b:1',"
                "'resources':{'limits':{'cpu':'10m','example.com/gpu':'1'}}}]}}}}",
                pod_fields);
    put("jobs.batch", name, text);
}

/* Creates the namespace "t" and a letter, and writes the next objects there. */
static void enter_tenant(char name)
{
    static char text[3] = "t";
    space = "";
    put("namespaces", name,
        "{'apiVersion':'v1','kind':'Namespace','metadata':{'name':'t@','annotations':{"
        "'shoal.dev/used-by':'tenants'}}}");
    text[1] = name;
    space = text;
}

static void delete_object(const char *key)
{
    cluster_write(&c, 0, CORE_DELETE, key, "", CORE_ACK_LOCAL, 0);
}

/* Returns the workload's pod that is not stopping, or NULL. */
static const struct wire_assignment *pod_of(const char *key)
{
    const struct store_object workload = existing_object(c.peers[2].core, key);
    const struct store *store = core_store(c.peers[2].core);
    STORE_BRIEFS_FOREACH (pod, store, .workload_uid = workload.uid)
        if (pod->state != WIRE_ASSIGNMENT_STATE_STOPPING)
            return store_assignment(store, pod->node, pod->pod_uid);
    return NULL;
}

static bool runs(const char *key)
{
    return pod_of(key) != NULL && pod_of(key)->state == WIRE_ASSIGNMENT_STATE_RUNNING;
}

static void expect_why(const char *key, const char *field, const char *part)
{
    const struct store_object workload = existing_object(c.peers[2].core, key);
    json_auto_t *slots = core_explain(c.peers[2].core, workload.uid, NULL);
    const char *text = json_string_value(json_object_get(json_array_get(slots, 0), field));
    ck_assert_msg(text != NULL && strstr(text, part) != NULL, "%s", text);
}

static bool awaits_turn(const char *key)
{
    const struct store_object workload = existing_object(c.peers[2].core, key);
    return core_awaits_turn(c.peers[2].core, workload.uid);
}

static void request_model(const char *key)
{
    struct wire_request_rate rate = {.concurrent_milli = 1000, .is_early = true};
    struct store_object service = existing_object(c.peers[0].core, key);
    memcpy(rate.object_uid, service.uid, sizeof(rate.object_uid));
    const struct wire_usage usage = {.rates = &rate, .rates_count = 1};
    cluster_step(&c, 0, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
}

static const char *download;
static bool has_download_failed;

struct uses {
    struct pod_use items[8];
    size_t count;
};

static void note_watch(void *context, const struct pod_watch *watch)
{
    struct uses *uses = context;
    struct pod_use *use = &uses->items[uses->count++];
    *use = (struct pod_use){.is_draining = watch->is_draining,
                            .needs_files = watch->needs_files,
                            .update_hash = watch->update_hash};
    memcpy(use->pod_uid, watch->pod_uid, sizeof(use->pod_uid));
    if (watch->needs_files && c.lacks_files)
        TEXT_COPY(use->missing, download);
    use->has_failed = use->missing[0] != '\0' && has_download_failed;
    TEXT_COPY(use->reason, use->has_failed ? "ErrImagePull" : "");
}

static bool is_loading;

/* Reports the use of the pods for a while. Returns true if a pod has stopped. */
static bool survey(uint64_t duration_ms, bool is_busy)
{
    for (uint64_t ms = 0; ms < duration_ms; ms += TICK_MS) {
        for (size_t i = 0; c.peers[i].has_gpu; i++) {
            struct uses uses = {.count = 0};
            if (c.peers[i].core != NULL)
                core_each_watched_pod(c.peers[i].core, note_watch, &uses);
            for (struct pod_use *use = uses.items; use < uses.items + uses.count; use++) {
                use->listens = !is_loading;
                use->is_busy = is_busy;
                cluster_step(&c, i, &(struct event){.kind = EVENT_POD_USE, .pod_use = use});
            }
        }
        cluster_run(&c, TICK_MS);
    }
    return c.peers[0].pods_stopped > 0;
}

/* Has requests wait for a Service until a pod stops. Returns the seconds that this took. */
static int wait_for_stop(const char *key, int seconds_max, bool is_busy)
{
    const size_t stopped_count = c.peers[0].pods_stopped;
    int seconds = 0;
    for (; seconds < seconds_max && c.peers[0].pods_stopped == stopped_count; seconds++) {
        request_model(key);
        (void)survey(1000, is_busy);
    }
    return seconds;
}

static void displace_idle_model(void)
{
    put_models();
    ck_assert(!survey(100, true) && !survey(6000, false)); /* It took 5 s to load. */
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
    ck_assert_int_eq(wait_for_stop("services/default/b", 60, false), 36); /* It has run for 5 s. */
}
END_TEST

/* The first model has run for 5 s when both exist. */
static void load_slowly(uint64_t load_ms)
{
    is_loading = true;
    put_models();
    (void)survey(load_ms - 5000, false);
    is_loading = false;
    (void)survey(100, true);
}

START_TEST(an_idle_model_yields_during_its_turn)
{
    load_slowly(_i == 0 ? 20000 : 35000);
    ck_assert_int_eq(wait_for_stop("services/default/b", 60, false), _i == 0 ? 3 : 4);
}
END_TEST

START_TEST(a_lower_model_takes_only_an_idle_gpu_and_only_within_its_tenant)
{
    put_model('a');
    if (_i == 1)
        enter_tenant('b');
    server_pod_fields = "'priorityClassName':'shoal-preemptible',";
    put_model('b');
    const char *service = _i == 1 ? "services/tb/b" : "services/default/b";
    ck_assert_int_eq(wait_for_stop(service, 40, true), 40);
    if (_i == 0)
        expect_why("deployments.apps/default/b", "reason", "deployment/a to become idle");
    ck_assert_int_eq(wait_for_stop(service, 20, false), _i == 0 ? 3 : 20);
}
END_TEST

START_TEST(the_turn_of_a_busy_model_follows_its_load_time)
{
    load_slowly(20000);
    ck_assert_int_eq(wait_for_stop("services/default/b", 10, true), 10);
    expect_why("deployments.apps/default/b", "reason",
               "waiting for deployment/a to finish its turn");
    expect_why("deployments.apps/default/b", "next", "the turn has at most 31 s left");
    ck_assert(awaits_turn("deployments.apps/default/b"));
    (void)wait_for_stop("services/default/b", 29, true);
    ck_assert(runs("deployments.apps/default/a"));
    (void)wait_for_stop("services/default/b", 3, true);
    ck_assert_ptr_null(pod_of("deployments.apps/default/a"));
}
END_TEST

START_TEST(a_request_that_was_abandoned_displaces_nothing)
{
    put_models();
    (void)wait_for_stop("services/default/b", 2, true);
    ck_assert(!survey(8000, true) && pod_of("deployments.apps/default/b") == NULL);
    ck_assert(!survey(20000, false));
}
END_TEST

START_TEST(nothing_is_displaced_or_reserved_during_a_download)
{
    put_models();
    c.lacks_files = true;
    ck_assert_int_eq(wait_for_stop("services/default/b", 30, false), 30);
    ck_assert_uint_eq(pod_of("deployments.apps/default/b")->requests.devices_count, 0);
    expect_why("deployments.apps/default/b", "reason", "1 of 2 MB");
    c.lacks_files = false;
    ck_assert_int_eq(wait_for_stop("services/default/b", 30, false), 1);
    ck_assert(runs("deployments.apps/default/b"));
}
END_TEST

START_TEST(a_model_whose_download_fails_backs_off)
{
    wall_ms_t until_wall_ms = 0;
    put_models();
    c.lacks_files = true;
    (void)wait_for_stop("services/default/b", 30, false);
    download = "the last download failed: HTTP status 404";
    has_download_failed = true;
    (void)wait_for_stop("services/default/b", 15, false);
    ck_assert_ptr_null(
        core_model_backoff(c.peers[2].core, "deployments.apps/default/b", &until_wall_ms));
    ck_assert_int_eq(wait_for_stop("services/default/b", 10, false), 10);
    ck_assert_pstr_eq(
        core_model_backoff(c.peers[2].core, "deployments.apps/default/b", &until_wall_ms),
        "it cannot start (ErrImagePull)");
}
END_TEST

START_TEST(one_pod_downloads_for_all_that_need_the_same_files_and_keeps_its_name)
{
    uint8_t uid[16];
    c.lacks_files = true;
    put_job('i', "");
    put_job('j', "");
    (void)survey(5000, false);
    memcpy(uid, pod_of("jobs.batch/default/i")->pod_uid, sizeof(uid));
    expect_why("jobs.batch/default/j", "reason", "still downloading the same files");
    c.lacks_files = false;
    (void)survey(3000, false);
    ck_assert(runs("jobs.batch/default/i") && pod_of("jobs.batch/default/j") == NULL);
    ck_assert_mem_eq(pod_of("jobs.batch/default/i")->pod_uid, uid, sizeof(uid));
}
END_TEST

START_TEST(the_turn_of_a_job_doubles_when_it_is_cut_short)
{
    put_model('a');
    put_job('j', "'priorityClassName':'shoal-preemptible',");
    for (int turn_s = 20; turn_s <= 80; turn_s *= 2) {
        for (int tick = 0; tick < 2000 && !runs("jobs.batch/default/j"); tick++)
            (void)survey(TICK_MS, false);
        const int seconds = wait_for_stop("services/default/a", 100, false);
        ck_assert(seconds > turn_s && seconds <= turn_s + 2); /* The pod drains for a second. */
    }
}
END_TEST

/* A connection to its Service wakes a model, whatever it is for. */
START_TEST(a_model_that_is_woken_while_it_yields_waits_for_the_turn_of_the_job)
{
    put_model('a');
    put_job('j', "'priorityClassName':'shoal-preemptible',");
    for (int tick = 0; tick < 2000 && pod_of("deployments.apps/default/a") != NULL; tick++)
        (void)survey(TICK_MS, false);
    (void)wait_for_stop("services/default/a", 3, true);
    ck_assert_uint_eq(c.peers[0].pods_stopped, 0);
    (void)wait_for_stop("services/default/a", 3, false);
    ck_assert_int_eq(wait_for_stop("services/default/a", 15, false), 15);
    ck_assert(runs("jobs.batch/default/j"));
    (void)wait_for_stop("services/default/a", 10, false);
    (void)survey(2000, false);
    ck_assert(runs("deployments.apps/default/a"));
}
END_TEST

START_TEST(a_job_of_equal_priority_is_named_as_a_problem)
{
    put_job('j', "");
    put_model('a');
    ck_assert_int_eq(wait_for_stop("services/default/a", 30, false), 30);
    expect_why("deployments.apps/default/a", "reason", "job/j, which yields only to a higher");
    ck_assert(!awaits_turn("deployments.apps/default/a"));
}
END_TEST

START_TEST(a_job_that_cannot_start_yields_to_equal_priority)
{
    put_job('j', "");
    put_model('a');
    struct event event = {
        .kind = EVENT_POD_STATUS,
        .pod = {.state = WIRE_ASSIGNMENT_STATE_WAITING, .reason = "CreateContainerConfigError"}};
    memcpy(event.pod.pod_uid, pod_of("jobs.batch/default/j")->pod_uid, sizeof(event.pod.pod_uid));
    cluster_step(&c, 0, &event);
    cluster_run(&c, 500);
    ck_assert_int_le(wait_for_stop("services/default/a", 30, false), 2);
}
END_TEST

START_TEST(a_job_that_lacks_a_secret_takes_no_gpu)
{
    put_model('a');
    put_job('i', _i == 0 ? "'volumes':[{'name':'v','secret':{'secretName':'s'}},{'name':'o','"
                           "secret':{'secretName':'o','optional':true}},"
                           "{'name':'ca','configMap':{'name':'kube-root-ca.crt'}}],"
                         : "'initContainers':[{'name':'i','image':'a/"
                           "b:1','envFrom':[{'configMapRef':{'name':'s'}}]}],");
    ck_assert(!survey(30000, false));
    expect_why("jobs.batch/default/i", "reason", "\"s\" not found");
    if (_i == 0)
        put("secrets", 's', "{'apiVersion':'v1','kind':'Secret','metadata':{'name':'@'}}");
    else
        put("configmaps", 's', "{'apiVersion':'v1','kind':'ConfigMap','metadata':{'name':'@'}}");
    (void)survey(3000, false);
    ck_assert(runs("jobs.batch/default/i"));
}
END_TEST

static void crash_twice(const char *key)
{
    struct wire_container_status container = {.name = bytes_of_string("c"),
                                              .restarts = 1,
                                              .last_reason = bytes_of_string("Error"),
                                              .last_exit_code = 7};
    struct event event = {.kind = EVENT_POD_STATUS,
                          .pod = {.state = WIRE_ASSIGNMENT_STATE_WAITING,
                                  .containers = &container,
                                  .containers_count = 1}};
    memcpy(event.pod.pod_uid, pod_of(key)->pod_uid, sizeof(event.pod.pod_uid));
    cluster_step(&c, 0, &event);
    (void)survey(1000, false);
}

START_TEST(a_model_that_crashes_backs_off_without_a_pod)
{
    wall_ms_t until_wall_ms = 0;
    is_loading = true;
    put_models();
    crash_twice("deployments.apps/default/a");
    is_loading = false;
    ck_assert_int_eq(wait_for_stop("services/default/b", 5, false), 1);
    ck_assert_str_eq(
        core_model_backoff(c.peers[2].core, "deployments.apps/default/a", &until_wall_ms),
        "it crashes with exit code 7 (Error)");
    ck_assert_int_ge(wait_for_stop("services/default/a", 70, false), 58);
    (void)survey(2000, false);
    ck_assert(runs("deployments.apps/default/a"));
    ck_assert_ptr_null(
        core_model_backoff(c.peers[2].core, "deployments.apps/default/a", &until_wall_ms));
}
END_TEST

START_TEST(an_idle_model_yields_to_other_namespaces_unless_either_has_tenants)
{
    if (_i == 1)
        enter_tenant('a');
    put_model('a');
    space = "kube-public";
    if (_i == 2)
        enter_tenant('b');
    put_model('b');
    const int seconds =
        wait_for_stop(_i == 2 ? "services/tb/b" : "services/kube-public/b", 20, false);
    ck_assert_int_eq(seconds == 20, _i > 0);
}
END_TEST

START_TEST(a_tenant_does_not_skip_the_queue)
{
    static const char *const competitors[] = {"deployments.apps", "daemonsets.apps"};
    char text[600];
    put_job('i', "");
    put_job('j', "");
    enter_tenant('b');
    TEXT_FORMAT(
        text,
        "{'apiVersion':'apps/v1','kind':'%s','metadata':{'name':'@'},'spec':{'selector':{"
        "'matchLabels':{'app':'@'}},'template':{'metadata':{'labels':{'app':'@'}},'spec':{%s"
        "'containers':[{'name':'c','image':'a/b:1','resources':{'limits':{"
        "'example.com/gpu':'1'}}}]}}}}",
        _i == 0 ? "Deployment" : "DaemonSet", _i == 0 ? "'nodeName':'p0'," : "");
    if (_i < 2) {
        put(competitors[_i], 'b', text);
    } else {
        put_model('b');
        request_model("services/tb/b");
    }
    delete_object("jobs.batch/default/i");
    (void)survey(5000, false);
    ck_assert(runs("jobs.batch/default/j"));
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

static void put_job_for_all_gpus(char name)
{
    char text[600];
    TEXT_FORMAT(text,
                "{'apiVersion':'batch/v1','kind':'Job','metadata':{'name':'@'},'spec':{'template':{"
                "'spec':{'restartPolicy':'Never','containers':[{'name':'c','image':'a/b:1',"
                "'resources':{'limits':{'example.com/gpu':'%d'}}}]}}}}",
                1 + c.peers[0].more_gpus);
    put("jobs.batch", name, text);
}

/* The tenant's model has one of two GPUs, and the other is reserved for the neighbor. In the second
 * run, the node has only the model's. */
START_TEST(a_tenant_takes_no_reserved_gpu_by_displacing_its_own_model)
{
    cluster_fini(&c);
    cluster_init(&c, NODES, 1000);
    c.pods_run = c.peers[0].has_gpu = true;
    c.peers[0].more_gpus = _i == 0;
    for (size_t i = 0; i < NODES; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    enter_tenant('a');
    put_model('a');
    enter_tenant('b');
    put_job_for_all_gpus('n');
    space = "ta";
    put_job_for_all_gpus('j');
    (void)survey(40000, false);
    ck_assert(runs("jobs.batch/ta/j") == (_i == 1));
    delete_object("jobs.batch/tb/n");
    (void)survey(5000, false);
    ck_assert(runs("jobs.batch/ta/j"));
}
END_TEST

/* The first node has the model that has been idle for longest, and a Job in its turn. It is kept
 * for the earlier request, which needs both of its GPUs. */
START_TEST(a_model_passes_over_a_node_that_is_kept_for_an_earlier_request)
{
    cluster_fini(&c);
    cluster_init(&c, NODES, 1000);
    c.pods_run = c.peers[0].has_gpu = c.peers[1].has_gpu = true;
    c.peers[0].more_gpus = 1;
    for (size_t i = 0; i < NODES; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    for (int i = 0; i < 2; i++) {
        server_pod_fields = i == 0 ? "'nodeName':'p0'," : "'nodeName':'p1',";
        put_model(i == 0 ? 'a' : 'c');
        (void)survey(20000, false);
    }
    server_pod_fields = "";
    put_job('j', "'priorityClassName':'shoal-preemptible',");
    put_server_with('e', "", "example.com/gpu", 2, 1);
    put_autoscaler('e');
    put_model('b');
    (void)survey(4000, false);
    for (int seconds = 0; seconds < 15; seconds++) {
        request_model("services/default/e");
        (void)survey(500, false);
        request_model("services/default/b");
        (void)survey(500, false);
        if (seconds == 1)
            ck_assert(runs("deployments.apps/default/b") && runs("deployments.apps/default/a") &&
                      runs("jobs.batch/default/j"));
    }
    ck_assert(runs("deployments.apps/default/e"));
}
END_TEST

static void put_sized_job(char name, const char *fields, int gpus, int cpu_milli)
{
    char text[700];
    TEXT_FORMAT(text,
                "{'apiVersion':'batch/v1','kind':'Job','metadata':{'name':'@','annotations':{"
                "'shoal.dev/gang':'%s'}},'spec':{%s'template':{'spec':{'restartPolicy':'Never',"
                "'containers':[{'name':'c','image':'a/b:1','resources':{'limits':{"
                "'example.com/gpu':'%d','cpu':'%dm'}}}]}}}}",
                fields[0] != '\0' ? "true" : "false", fields, gpus, cpu_milli);
    put("jobs.batch", name, text);
}

/* A Job of a third namespace delays the neighbor's, for which the rest of the node is reserved. The
 * tenant's gang has two ranks that each need no more GPUs than its model has. In the second run,
 * its Job needs the model's GPU, and the reserved CPU. */
START_TEST(displacing_its_own_model_gains_a_tenant_nothing_that_is_reserved)
{
    const bool is_gang = _i == 0;
    cluster_fini(&c);
    cluster_init(&c, NODES, 1000);
    c.pods_run = c.peers[0].has_gpu = true;
    c.peers[0].more_gpus = is_gang ? 4 : 1;
    for (size_t i = 0; i < NODES; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    enter_tenant('c');
    put_sized_job('t', "", 1, 10);
    enter_tenant('a');
    put_server_with('a', "", "example.com/gpu", is_gang ? 3 : 1, 1);
    put_autoscaler('a');
    enter_tenant('b');
    put_sized_job('n', "", is_gang ? 2 : 1, 900);
    space = "ta";
    put_sized_job('j', is_gang ? "'completionMode':'Indexed','completions':2,'parallelism':2," : "",
                  is_gang ? 2 : 1, is_gang ? 0 : 500);
    (void)survey(40000, false);
    delete_object("jobs.batch/tc/t");
    (void)survey(5000, false);
    ck_assert(runs("jobs.batch/tb/n"));
    delete_object("jobs.batch/tb/n");
    (void)survey(10000, false);
    ck_assert(runs("jobs.batch/ta/j"));
}
END_TEST

static void put_update(const char *resource)
{
    char text[700];
    TEXT_FORMAT(text,
                "{'apiVersion':'apps/v1','kind':'Deployment','metadata':{'name':'@'},'spec':{"
                "'replicas':4,'strategy':{'rollingUpdate':{'maxSurge':0,'maxUnavailable':4}},"
                "'selector':{'matchLabels':{'app':'@'}},'template':{'metadata':{'labels':{"
                "'app':'@'}},'spec':{'containers':[{'name':'c','image':'a/b:1','ports':[{"
                "'containerPort':80,'hostPort':80}],'resources':{'limits':{'%s':'1'}}}]}}}}",
                resource);
    put("deployments.apps", 'b', text);
}

/* The tenant updates a Deployment that never had all of its pods, or one that keeps its GPU. */
START_TEST(a_tenant_does_not_skip_the_queue_with_an_update)
{
    if (_i == 1) {
        cluster_fini(&c);
        start_cluster(true);
    }
    put_job('i', "");
    enter_tenant('b');
    if (_i == 1)
        put_server('b', "", "example.com/gpu", 1);
    space = "kube-public";
    put_job('j', "");
    space = "tb";
    c.pods_stay_unready = true;
    if (_i == 0) {
        put_update("cpu");
        put_update("example.com/gpu");
    } else {
        put_server('b', "", "example.com/gpu", 2);
    }
    (void)survey(10000, false);
    delete_object("jobs.batch/default/i");
    (void)survey(5000, false);
    ck_assert(runs("jobs.batch/kube-public/j"));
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

START_TEST(only_a_tenant_has_a_limit_on_its_grace_period)
{
    if (_i == 1)
        enter_tenant('a');
    put_job('j', "'terminationGracePeriodSeconds':86400,");
    c.pods_linger = true;
    space = "kube-system";
    put_job('k', "'priorityClassName':'system-node-critical',");
    ck_assert(survey(5000, false));
    const struct store_object job =
        existing_object(c.peers[0].core, _i == 1 ? "jobs.batch/ta/j" : "jobs.batch/default/j");
    uint32_t grace_s = 0;
    STORE_ASSIGNMENTS_FOREACH (pod, core_store(c.peers[0].core), .workload_uid = job.uid)
        grace_s = pod->grace_s;
    ck_assert_uint_eq(grace_s, _i == 1 ? 600 : 86400);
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

START_TEST(a_displaced_gang_frees_its_other_gpu)
{
    cluster_fini(&c);
    start_cluster(true);
    put_model('a');
    put_gang();
    (void)survey(45000, false);
    request_model("services/default/a");
    (void)survey(4000, true);
    put_job('j', "'priorityClassName':'shoal-preemptible',");
    (void)survey(20000, true);
    ck_assert(runs("jobs.batch/default/j"));
}
END_TEST

START_TEST(jobs_wait_for_their_quota)
{
    cluster_fini(&c);
    start_cluster(true);
    put("resourcequotas", 'q',
        _i == 0 ? "{'apiVersion':'v1','kind':'ResourceQuota','metadata':{'name':'q'},'spec':{"
                  "'hard':{'requests.example.com/gpu':'1'}}}"
                : "{'apiVersion':'v1','kind':'ResourceQuota','metadata':{'name':'q'},'spec':{"
                  "'hard':{'limits.cpu':'10m'},'scopes':['NotTerminating']}}");
    put_job('i', "");
    put_job('j', "");
    (void)survey(5000, false);
    ck_assert(count_starts() == 1 && pod_of("jobs.batch/default/j") == NULL);
    expect_why("jobs.batch/default/j", "reason", "ResourceQuota");
    put_job('k', "");
    delete_object("jobs.batch/default/i");
    (void)survey(20000, false);
    ck_assert(count_starts() == 2 && runs("jobs.batch/default/j"));
    delete_object("resourcequotas/default/q");
    (void)survey(20000, false);
    ck_assert_uint_eq(count_starts(), 3);
}
END_TEST

/* The second run has a free GPU. In the third, the Job has the priority of the model. */
START_TEST(a_model_takes_its_quota_back_from_a_lower_priority)
{
    cluster_fini(&c);
    start_cluster(_i > 0);
    put_job('j', _i < 2 ? "'priorityClassName':'shoal-preemptible'," : "");
    put("resourcequotas", 'q',
        "{'apiVersion':'v1','kind':'ResourceQuota','metadata':{'name':'q'},'spec':{"
        "'hard':{'requests.example.com/gpu':'1'}}}");
    put_autoscaler('a'); /* Otherwise it starts as a service, which respects no turn. */
    put_model('a');
    int seconds = 0;
    for (; seconds < 40 && !runs("deployments.apps/default/a"); seconds++) {
        request_model("services/default/a");
        (void)survey(1000, false);
    }
    ck_assert_msg(_i < 2 ? seconds > 12 && seconds < 22 : seconds == 40, "%d s", seconds);
    ck_assert_int_eq(runs("jobs.batch/default/j"), _i == 2);
}
END_TEST

/* Returns true if the neighbor's Job gets the GPU, and the other workload never has a pod. */
static bool neighbor_goes_first(const char *other_key)
{
    for (int ms = 0; ms < 5000; ms += TICK_MS) {
        (void)survey(TICK_MS, false);
        if (pod_of(other_key) != NULL)
            return false;
    }
    return runs("jobs.batch/tb/n");
}

static void put_neighbor(void)
{
    enter_tenant('b');
    put_job('n', "");
    space = "ta";
}

/* The Job of the higher class fits none of these, but is older than the quota. */
static const char *const forbidding[] = {
    "'hard':{'pods':'0'},'scopeSelector':{'matchExpressions':[{'scopeName':'PriorityClass',"
    "'operator':'In','values':['u']}]}",
    "'hard':{'count/pods':'0'},'scopes':['Terminating']",
    "'hard':{'limits.cpu':'1m'},'scopes':['NotBestEffort']",
    "'hard':{'limits.ephemeral-storage':'1'}"};

START_TEST(a_job_that_a_quota_forbids_never_has_a_place)
{
    char text[400];
    put_job('i', "");
    space = "";
    put("priorityclasses.scheduling.k8s.io", 'u',
        "{'apiVersion':'scheduling.k8s.io/v1','kind':'PriorityClass','metadata':{'name':'u'},"
        "'value':1,'preemptionPolicy':'Never'}");
    enter_tenant('a');
    put_job('j', "'priorityClassName':'u','activeDeadlineSeconds':999,'initContainers':[{"
                 "'name':'i','image':'i','resources':{'limits':{'ephemeral-storage':'2'},"
                 "'requests':{'ephemeral-storage':'0'}}}],");
    TEXT_FORMAT(text,
                "{'apiVersion':'v1','kind':'ResourceQuota','metadata':{'name':'q'},'spec':{%s}}",
                forbidding[_i]);
    put("resourcequotas", 'q', text);
    put_neighbor();
    delete_object("jobs.batch/default/i");
    ck_assert(neighbor_goes_first("jobs.batch/ta/j"));
}
END_TEST

/* The class becomes the default only after the Job and the quota were written. */
START_TEST(a_job_that_gets_a_forbidden_class_by_default_never_has_a_place)
{
    put_job('i', "'priorityClassName':'system-node-critical',");
    enter_tenant('a');
    put_job('j', "");
    put("resourcequotas", 'q',
        "{'apiVersion':'v1','kind':'ResourceQuota','metadata':{'name':'q'},'spec':{'hard':{"
        "'pods':'0'},'scopeSelector':{'matchExpressions':[{'scopeName':'PriorityClass',"
        "'operator':'In','values':['u']}]}}}");
    space = "";
    put("priorityclasses.scheduling.k8s.io", 'u',
        "{'apiVersion':'scheduling.k8s.io/v1','kind':'PriorityClass','metadata':{'name':'u'},"
        "'value':1,'globalDefault':true}");
    put_neighbor();
    delete_object("jobs.batch/default/i");
    ck_assert(neighbor_goes_first("jobs.batch/ta/j"));
}
END_TEST

/* A terminating pod has the quota that a Job or a Deployment needs. It has no GPU. */
START_TEST(a_pod_that_waits_for_a_terminating_one_holds_no_gpu)
{
    const char *key = _i == 0 ? "jobs.batch/ta/w" : "deployments.apps/ta/w";
    enter_tenant('a');
    put("resourcequotas", 'q',
        "{'apiVersion':'v1','kind':'ResourceQuota','metadata':{'name':'q'},'spec':{"
        "'hard':{'pods':'1'}}}");
    put_server('s', "", "cpu", 1);
    c.pods_linger = true;
    delete_object("deployments.apps/ta/s");
    if (_i == 0)
        put_job('w', "");
    else
        put_server('w', "", "example.com/gpu", 1);
    put_neighbor();
    ck_assert(neighbor_goes_first(key));
    expect_why(key, "reason", "ResourceQuota q is used up (pods)");
}
END_TEST

/* The tenant has deleted its Job, whose pod keeps the first GPU. Then a node gets a second one. */
START_TEST(a_terminating_pod_counts_toward_the_share)
{
    enter_tenant('a');
    put_job('h', "");
    (void)survey(1000, false);
    put_job('j', "");
    put_neighbor();
    c.pods_linger = true;
    delete_object("jobs.batch/ta/h");
    (void)survey(1000, false);
    cluster_kill(&c, 1);
    c.peers[1].has_gpu = true;
    cluster_start(&c, 1);
    cluster_agree(&c, 10000);
    ck_assert(neighbor_goes_first("jobs.batch/ta/j"));
}
END_TEST

START_TEST(a_tenant_that_updates_its_pod_waits_for_its_turn)
{
    enter_tenant('a');
    put_server('a', RECREATE, "example.com/gpu", 1);
    (void)survey(2000, false);
    put_neighbor();
    put_server('a', RECREATE, "example.com/gpu", 2);
    (void)survey(10000, false);
    ck_assert(runs("jobs.batch/tb/n"));
}
END_TEST

START_TEST(the_replica_that_a_tenant_lost_with_its_node_goes_first)
{
    cluster_fini(&c);
    start_cluster(true);
    put_job('i', "'nodeName':'p0',");
    enter_tenant('a');
    put_server('a', "", "example.com/gpu", 1);
    put_neighbor();
    put_server('a', "'minReadySeconds':1,", "example.com/gpu", 1); /* It now loses a tie. */
    cluster_kill(&c, 1);
    (void)survey(30000, false);
    delete_object("jobs.batch/default/i");
    (void)survey(5000, false);
    ck_assert(pod_of("jobs.batch/tb/n") == NULL && runs("deployments.apps/ta/a"));
}
END_TEST

/* The tenant gives up the replacement while the dead node is still known. */
START_TEST(a_lost_replica_goes_first_only_once)
{
    cluster_fini(&c);
    start_cluster(true);
    put_job('i', "'nodeName':'p0',");
    enter_tenant('a');
    put_server('a', "", "example.com/gpu", 1);
    cluster_kill(&c, 1);
    (void)survey(30000, false);
    delete_object("jobs.batch/default/i");
    (void)survey(5000, false);
    ck_assert(runs("deployments.apps/ta/a"));
    put_server('a', "'replicas':0,", "example.com/gpu", 1);
    space = "default";
    put_job('k', "");
    (void)survey(10000, false);
    ck_assert(runs("jobs.batch/default/k"));
    put_neighbor();
    put_server('a', "", "example.com/gpu", 1);
    delete_object("jobs.batch/default/k");
    (void)survey(5000, false);
    ck_assert(runs("jobs.batch/tb/n"));
}
END_TEST

/* The GPU's node declines the tenant's Job, because another pod has its host port. */
START_TEST(a_declined_pod_counts_toward_the_share)
{
#define ON_PORT_80                                                                                 \
    "'nodeName':'p0','hostNetwork':true,'restartPolicy':'Never','containers':[{'name':'c','image'" \
    ":'i','ports':[{'containerPort':80}]"
    put("pods", 'p',
        "{'apiVersion':'v1','kind':'Pod','metadata':{'name':'p'},'spec':{" ON_PORT_80 "}]}}");
    enter_tenant('a');
    put("jobs.batch", 'j',
        "{'apiVersion':'batch/"
        "v1','kind':'Job','metadata':{'name':'j'},'spec':{'template':{'spec':{" ON_PORT_80
        ",'resources':{'limits':{'example.com/gpu':'1'}}}]}}}}");
    space = "default";
    put_job('i', "");
    enter_tenant('a');
    put_job('k', "");
    put_neighbor();
    delete_object("jobs.batch/default/i");
    ck_assert(neighbor_goes_first("jobs.batch/ta/k"));
}
END_TEST

START_TEST(a_job_that_exceeds_its_quota_says_so)
{
    put("resourcequotas", 'q',
        "{'apiVersion':'v1','kind':'ResourceQuota','metadata':{'name':'q'},'spec':{"
        "'hard':{'limits.cpu':'5m'}}}");
    put_job('j', "");
    expect_why("jobs.batch/default/j", "reason", "ResourceQuota q is too small for the Job");
    ck_assert(!awaits_turn("jobs.batch/default/j"));
}
END_TEST

START_TEST(a_model_that_lost_its_node_takes_an_idle_gpu_at_once)
{
    cluster_fini(&c);
    start_cluster(true);
    put_models();
    const bool has_a = pod_of("deployments.apps/default/a")->node == c.peers[1].node;
    (void)survey(100, true);
    cluster_kill(&c, 1);
    ck_assert_int_lt(wait_for_stop(has_a ? "services/default/a" : "services/default/b", 60, false),
                     15);
}
END_TEST

static struct replica_report copied;

static void note_copy(const struct effects *effects)
{
    for (const struct effect *effect = effects->items; effect < effects->items + effects->count;
         effect++)
        if (effect->kind == EFFECT_REPLICA_TASK &&
            effect->replica_task->verb == REPLICA_LAST_COPY) {
            copied.number = effect->replica_task->number;
            memcpy(copied.claim_uid, effect->replica_task->claim_uid, sizeof(copied.claim_uid));
        }
}

/* In the second run, the volume belongs to another Job. In the third, its node is down. */
START_TEST(the_volume_of_a_displaced_job_moves_to_a_free_gpu)
{
    cluster_fini(&c);
    start_cluster(true);
    for (size_t i = 0; i < 2; i++)
        cluster_step(
            &c, i,
            &(struct event){.kind = EVENT_VOLUME,
                            .volume = &(struct volume_event){.kind = VOLUME_REPLICAS_LOADED}});
    put("persistentvolumeclaims", _i == 1 ? 'x' : 'j',
        "{'apiVersion':'v1','kind':'PersistentVolumeClaim','metadata':{'name':'v','labels':{"
        "'job-name':'@'}},'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{"
        "'storage':'1Mi'}}}}");
    put_job('j', "'volumes':[{'name':'v','persistentVolumeClaim':{'claimName':'v'}}],");
    cluster_run(&c, 5000);
    const size_t first = pod_of("jobs.batch/default/j")->node == c.peers[1].node;
    copied = (struct replica_report){.claim_key = "persistentvolumeclaims/default/v", .volume = ""};
    c.watched = 1 - first;
    c.step_ended = note_copy;
    if (_i == 2)
        cluster_kill(&c, first);
    else
        put_job('k', first == 0 ? "'nodeName':'p0','priorityClassName':'system-node-critical',"
                                : "'nodeName':'p1','priorityClassName':'system-node-critical',");
    cluster_run(&c, _i == 2 ? 120000 : 8000);
    ck_assert_int_eq(copied.number != 0, _i == 0);
    if (_i > 0)
        return;
    const struct volume_event event = {.kind = VOLUME_REPLICA_REPORTED, .replica = &copied};
    cluster_step(&c, 1 - first, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
    cluster_run(&c, 5000);
    ck_assert(runs("jobs.batch/default/j"));
    ck_assert_uint_eq(pod_of("jobs.batch/default/j")->node, c.peers[1 - first].node);
}
END_TEST

static void setup(void)
{
    space = "default";
    server_pod_fields = "";
    is_loading = false;
    download = "1 of 2 MB";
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
    tcase_add_loop_test(tcase, an_idle_model_yields_during_its_turn, 0, 2);
    tcase_add_loop_test(tcase, a_lower_model_takes_only_an_idle_gpu_and_only_within_its_tenant, 0,
                        2);
    tcase_add_test(tcase, the_turn_of_a_busy_model_follows_its_load_time);
    tcase_add_test(tcase, a_request_that_was_abandoned_displaces_nothing);
    tcase_add_test(tcase, nothing_is_displaced_or_reserved_during_a_download);
    tcase_add_test(tcase, a_model_whose_download_fails_backs_off);
    tcase_add_test(tcase, one_pod_downloads_for_all_that_need_the_same_files_and_keeps_its_name);
    tcase_add_test(tcase, the_turn_of_a_job_doubles_when_it_is_cut_short);
    tcase_add_test(tcase, a_model_that_is_woken_while_it_yields_waits_for_the_turn_of_the_job);
    tcase_add_test(tcase, a_job_of_equal_priority_is_named_as_a_problem);
    tcase_add_test(tcase, a_model_that_crashes_backs_off_without_a_pod);
    tcase_add_test(tcase, a_model_that_lost_its_node_takes_an_idle_gpu_at_once);
    tcase_add_loop_test(tcase, an_idle_model_yields_to_other_namespaces_unless_either_has_tenants,
                        0, 3);
    tcase_add_loop_test(tcase, a_tenant_does_not_skip_the_queue_with_an_update, 0, 2);
    tcase_add_loop_test(tcase, a_tenant_does_not_skip_the_queue, 0, 3);
    tcase_add_loop_test(tcase, a_tenant_takes_no_reserved_gpu_by_displacing_its_own_model, 0, 2);
    tcase_add_loop_test(tcase, displacing_its_own_model_gains_a_tenant_nothing_that_is_reserved, 0,
                        2);
    tcase_add_test(tcase, a_model_passes_over_a_node_that_is_kept_for_an_earlier_request);
    tcase_add_loop_test(tcase, jobs_wait_for_their_quota, 0, 2);
    tcase_add_loop_test(tcase, a_model_takes_its_quota_back_from_a_lower_priority, 0, 3);
    tcase_add_loop_test(tcase, a_job_that_a_quota_forbids_never_has_a_place, 0, 4);
    tcase_add_test(tcase, a_job_that_gets_a_forbidden_class_by_default_never_has_a_place);
    tcase_add_loop_test(tcase, a_pod_that_waits_for_a_terminating_one_holds_no_gpu, 0, 2);
    tcase_add_test(tcase, a_terminating_pod_counts_toward_the_share);
    tcase_add_test(tcase, a_tenant_that_updates_its_pod_waits_for_its_turn);
    tcase_add_test(tcase, the_replica_that_a_tenant_lost_with_its_node_goes_first);
    tcase_add_test(tcase, a_lost_replica_goes_first_only_once);
    tcase_add_test(tcase, a_declined_pod_counts_toward_the_share);
    tcase_add_test(tcase, a_job_that_exceeds_its_quota_says_so);
    tcase_add_loop_test(tcase, the_volume_of_a_displaced_job_moves_to_a_free_gpu, 0, 3);
    tcase_add_test(tcase, a_job_that_cannot_start_yields_to_equal_priority);
    tcase_add_loop_test(tcase, a_job_that_lacks_a_secret_takes_no_gpu, 0, 2);
    tcase_add_test(tcase, a_displaced_gang_frees_its_other_gpu);
    tcase_add_test(tcase, recreate_fetches_and_finishes_requests_without_an_autoscaler);
    tcase_add_loop_test(tcase, only_a_tenant_has_a_limit_on_its_grace_period, 0, 2);
    tcase_add_test(tcase, requests_wait_only_for_recreate_with_devices);
    tcase_add_test(tcase, a_gang_with_a_volume_per_rank_gives_up_both_gpus_and_gets_them_back);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
