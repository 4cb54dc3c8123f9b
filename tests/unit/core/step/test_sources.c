/* Tests what the records of source volumes mean for placement, plans and garbage collection. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/dump.h"
#include "base/memory.h"
#include "base/text.h"
#include "shoal/autoscaling.h"
#include "shoal/sources.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS       4
#define DESCRIPTION "{\"url\":\"hf://a/b\"}"
#define NAMESPACE "{\"apiVersion\":\"v1\",\"kind\":\"Namespace\",\"metadata\":{\"name\":\"shop\"}}"

static struct cluster c;

static void write_object(size_t peer, enum core_verb verb, const char *key, const char *body)
{
    cluster_write(&c, peer, verb, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 1000);
}

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    c.pods_run = true;
    for (size_t i = 0; i < PEERS; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    write_object(0, CORE_APPLY, "namespaces//shop", NAMESPACE);
}

static void teardown(void)
{
    cluster_fini(&c);
}

static struct model_source_copy publish(size_t peer, enum model_copy_state state)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_source_copy copy = {.node = c.peers[peer].node,
                                     .state = state,
                                     .position = 1 + peer,
                                     .used_wall_ms = WALL_0,
                                     .listing = "a"};
    core_source_name(c.peers[peer].core, "shop", DESCRIPTION, copy.name);
    char *body = model_source_copy_encode(&copy);
    write_object(peer, CORE_APPLY, model_source_copy_key(copy.name, copy.node, key), body);
    mem_free(body);
    return copy;
}

/* `pod` and `container` are further members of those objects, each followed by a comma. */
static void deploy_with(int number, int replicas, const char *image, const char *pod,
                        const char *container)
{
    char key[64], body[1024];
    TEXT_FORMAT(key, "deployments.apps/shop/w%d", number);
    TEXT_FORMAT(
        body,
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"w%d\","
        "\"namespace\":\"shop\"},\"spec\":{\"replicas\":%d,\"selector\":{\"matchLabels\":{\"app\":"
        "\"w\"}},\"strategy\":{\"type\":\"Recreate\"},"
        "\"template\":{\"metadata\":{\"labels\":{\"app\":\"w\"}},\"spec\":{%s\"containers\":"
        "[{%s\"image\":\"%s\",\"name\":\"main\"}],\"volumes\":[{\"csi\":{\"driver\":"
        "\"" MODEL_SOURCE_DRIVER "\",\"volumeAttributes\":" DESCRIPTION "},\"name\":\"data\"}]}}}}",
        number, replicas, pod, container, image);
    json_auto_t *parsed = json_loads(body, 0, nullptr);
    MEM_AUTO char *sorted = json_dump_text(parsed, JSON_COMPACT | JSON_SORT_KEYS);
    write_object(0, CORE_APPLY, key, sorted);
}

static void deploy_image(int number, int replicas, const char *image)
{
    deploy_with(number, replicas, image, "", "");
}

static void deploy(int number, int replicas)
{
    deploy_image(number, replicas, "w");
}

START_TEST(a_complete_copy_attracts_pods_but_replicas_still_spread)
{
    (void)publish(1, MODEL_COPY_RECEIVING);
    (void)publish(2, MODEL_COPY_COMPLETE);
    for (int i = 0; i < 8; i++)
        deploy(i, 1);
    ck_assert_uint_eq(c.peers[2].pods_started, 8);
    deploy(8, PEERS);
    for (size_t i = 0; i < PEERS; i++)
        ck_assert_uint_eq(c.peers[i].pods_started, i == 2 ? 9 : 1);
}
END_TEST

START_TEST(a_partial_copy_attracts_pods)
{
    (void)publish(1, _i == 0 ? MODEL_COPY_RECEIVING : MODEL_COPY_FAILED);
    for (int i = 0; i < 8; i++)
        deploy(i, 1);
    ck_assert_uint_eq(c.peers[1].pods_started, 8);
}
END_TEST

START_TEST(a_pod_preempts_on_the_node_with_a_complete_copy)
{
    const char *whole_node = "\"ports\":[{\"containerPort\":80,\"hostPort\":80}],";
    deploy_with(0, PEERS, "w", "", whole_node);
    (void)publish((size_t)_i, MODEL_COPY_COMPLETE);
    deploy_with(1, 1, "w", "\"priorityClassName\":\"system-cluster-critical\",", whole_node);
    cluster_run(&c, 10000);
    for (size_t i = 0; i < PEERS; i++)
        ck_assert_uint_eq(c.peers[i].pods_started, i == (size_t)_i ? 2 : 1);
}
END_TEST

static void copy_watch(void *context, const struct pod_watch *watch)
{
    struct pod_use *use = context;
    memcpy(use->pod_uid, watch->pod_uid, sizeof(use->pod_uid));
    use->update_hash = watch->update_hash;
}

static void report_fetch(size_t peer, struct pod_use use)
{
    core_each_watched_pod(c.peers[peer].core, copy_watch, &use);
    cluster_step(&c, peer, &(struct event){.kind = EVENT_POD_USE, .pod_use = &use});
    cluster_run(&c, 3000);
}

START_TEST(recreate_stops_no_pod_while_a_live_node_lacks_the_data)
{
    deploy(0, PEERS);
    deploy_image(0, PEERS, "new");
    report_fetch(0, (struct pod_use){.missing = "no space"});
    for (size_t i = 1; i < PEERS; i++) {
        report_fetch(i, (struct pod_use){.missing = ""});
        ck_assert_uint_eq(c.peers[i].pods_stopped, 0);
    }
    if (_i == 0)
        report_fetch(0, (struct pod_use){.missing = ""});
    else
        cluster_kill(&c, 0);
    cluster_run(&c, 30000);
    for (size_t i = 1; i < PEERS; i++)
        ck_assert_uint_eq(c.peers[i].pods_stopped, 1);
}
END_TEST

static void count_verdict(void *context, const struct model_source_copy *copy,
                          enum core_copy_verdict verdict)
{
    ((int *)context)[verdict]++;
}

static void expect_verdicts(size_t peer, int kept_count, int orphaned_count)
{
    int counts[CORE_COPY_ORPHANED + 1] = {0};
    core_each_source_copy(c.peers[peer].core, count_verdict, counts);
    ck_assert_int_eq(counts[CORE_COPY_KEEP], kept_count);
    ck_assert_int_eq(counts[CORE_COPY_ORPHANED], orphaned_count);
}

START_TEST(dead_nodes_leave_the_queue)
{
    struct model_source_plan plan;
    (void)publish(1, MODEL_COPY_COMPLETE);
    (void)publish(2, MODEL_COPY_RECEIVING);
    const struct model_source_copy own = publish(3, MODEL_COPY_RECEIVING);
    for (size_t peer = 2; peer > 0; peer--) {
        core_source_plan(c.peers[3].core, &own, &plan);
        ck_assert(plan.step == MODEL_SOURCE_FOLLOW && plan.upstream.node == c.peers[peer].node);
        cluster_kill(&c, peer);
        cluster_run(&c, 30000);
        if (peer == 2)
            expect_verdicts(3, 1, 1);
    }
    core_source_plan(c.peers[3].core, &own, &plan);
    ck_assert_int_eq(plan.step, MODEL_SOURCE_DOWNLOAD);
}
END_TEST

START_TEST(a_dead_node_keeps_its_complete_copy)
{
    (void)publish(1, MODEL_COPY_COMPLETE);
    cluster_kill(&c, 1);
    cluster_run(&c, 30000);
    expect_verdicts(3, 0, 0);
}
END_TEST

START_TEST(a_node_that_is_alone_ends_no_download)
{
    (void)publish(1, MODEL_COPY_RECEIVING);
    for (size_t peer = 0; peer < PEERS - 1; peer++)
        cluster_kill(&c, peer);
    cluster_run(&c, 60000);
    expect_verdicts(PEERS - 1, 0, 0);
}
END_TEST

START_TEST(a_new_namespace_inherits_nothing)
{
    char name[MODEL_SOURCE_NAME_BYTES];
    const struct model_source_copy copy = publish(1, MODEL_COPY_COMPLETE);
    expect_verdicts(1, 1, 0);
    core_source_name(c.peers[1].core, "default", DESCRIPTION, name);
    ck_assert_str_ne(name, copy.name);
    write_object(0, CORE_DELETE, "namespaces//shop", "");
    cluster_run(&c, 10000);
    expect_verdicts(1, 0, 1);
    write_object(0, CORE_CREATE, "namespaces//shop", NAMESPACE);
    ck_assert(cluster_has(&c, 1, "namespaces//shop"));
    core_source_name(c.peers[1].core, "shop", DESCRIPTION, name);
    ck_assert_str_ne(name, copy.name);
    expect_verdicts(1, 0, 1);
}
END_TEST

START_TEST(a_workload_without_replicas_wants_its_source)
{
    const struct model_source_copy copy = publish(1, MODEL_COPY_RECEIVING);
    ck_assert(!core_source_is_wanted(c.peers[1].core, copy.name, DESCRIPTION));
    deploy(0, 0);
    ck_assert(core_source_is_wanted(c.peers[1].core, copy.name, DESCRIPTION));
    ck_assert(!core_source_is_wanted(c.peers[1].core, copy.name, "{}"));
}
END_TEST

START_TEST(holders_are_in_the_same_namespace)
{
    uint64_t node = 0;
    const struct model_source_copy copy = publish(1, MODEL_COPY_COMPLETE);
    ck_assert_uint_eq(core_source_holders(c.peers[2].core, "sho.1.2", &node, 1), 0);
    ck_assert_uint_eq(core_source_holders(c.peers[2].core, "shop.1.2", &node, 1), 1);
    ck_assert_uint_eq(node, copy.node);
}
END_TEST

START_TEST(invalid_records_are_ignored)
{
    static const char *const bodies[] = {"[]", "{\"position\":1,\"state\":3}",
                                         "{\"position\":-1,\"state\":1}"};
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_source_plan plan;
    const struct model_source_copy own = publish(3, MODEL_COPY_RECEIVING);
    write_object(1, CORE_APPLY, model_source_copy_key(own.name, c.peers[1].node, key), bodies[_i]);
    core_source_plan(c.peers[3].core, &own, &plan);
    ck_assert_int_eq(plan.step, MODEL_SOURCE_DOWNLOAD);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("sources");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_complete_copy_attracts_pods_but_replicas_still_spread);
    tcase_add_loop_test(tcase, a_partial_copy_attracts_pods, 0, 2);
    tcase_add_loop_test(tcase, a_pod_preempts_on_the_node_with_a_complete_copy, 0, PEERS);
    tcase_add_loop_test(tcase, recreate_stops_no_pod_while_a_live_node_lacks_the_data, 0, 2);
    tcase_add_test(tcase, dead_nodes_leave_the_queue);
    tcase_add_test(tcase, a_dead_node_keeps_its_complete_copy);
    tcase_add_test(tcase, a_node_that_is_alone_ends_no_download);
    tcase_add_test(tcase, a_new_namespace_inherits_nothing);
    tcase_add_test(tcase, a_workload_without_replicas_wants_its_source);
    tcase_add_test(tcase, holders_are_in_the_same_namespace);
    tcase_add_loop_test(tcase, invalid_records_are_ignored, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
