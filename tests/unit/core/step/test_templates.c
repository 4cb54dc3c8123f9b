/* Tests that pods keep their templates (proto/placement.md 19). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_search.h"
#include "model/load.h"
#include "tests/unit/core/step/cluster.h"

#define PLAN    "/w."
#define RECORDS "jobprogresses.shoal.dev/"
#define LATE    2 /* The peer that has not joined yet. */

/* An edit of these stops no old pod while the new ones are not Ready. */
static const struct kind {
    const char *name, *key, *spec;
} kinds[] = {
    {"Deployment", "deployments.apps/default/w",
     "replicas: 2, revisionHistoryLimit: 0, strategy: {rollingUpdate: {maxUnavailable: 0}}"},
    {"StatefulSet", "statefulsets.apps/default/w",
     "replicas: 2, serviceName: w, updateStrategy: {type: OnDelete}"},
    {"DaemonSet", "daemonsets.apps/default/w", "updateStrategy: {type: OnDelete}"},
    {"ReplicaSet", "replicasets.apps/default/w", "replicas: 2"},
};

static struct cluster c;
static const struct kind *kind;

/* Returns the template's hash. Each call writes a new version. */
static uint64_t apply(size_t peer, int image)
{
    char text[768];
    struct model_objects objects;
    struct model_issues issues;
    struct model_workload spec;
    struct error error = ERROR_INIT;
    TEXT_FORMAT(text,
                "{apiVersion: apps/v1, kind: %s, metadata: {name: w, labels: {write: w%d}}, "
                "spec: {%s, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: "
                "b}}, spec: {containers: [{name: c, image: 'web:%d'}]}}}}",
                kind->name, (int)c.requests, kind->spec, image);
    ck_assert_int_eq(model_load(text, strlen(text), NULL, NULL, &objects, &issues), 0);
    const char *body = objects.items[0].canonical;
    /* The controllers do not run, so consecutive calls are a burst. */
    cluster_step(&c, peer,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .pauses_control = true,
                                 .request = {.id = ++c.requests,
                                             .verb = CORE_APPLY,
                                             .key = kind->key,
                                             .body = bytes_of_string(body),
                                             .ack = CORE_ACK_LOCAL}});
    ck_assert_int_eq(model_workload_decode(bytes_of_string(body), &spec, &error), 0);
    const uint64_t hash = spec.template_hash;
    model_workload_fini(&spec);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    return hash;
}

static uint64_t roll_out(size_t peer, int image)
{
    const uint64_t hash = apply(peer, image);
    cluster_run(&c, 8000);
    return hash;
}

/* Starts a rollout that never finishes, and overflows the history. */
static void get_stuck(size_t peer)
{
    c.pods_stay_unready = true;
    for (int i = 0; i < 12; i++)
        (void)apply(peer, 9);
    cluster_run(&c, 3000);
}

struct census {
    struct core *core;
    char text[256];
    size_t count;
    struct store_object last;
};

/* Also asserts that the peer has the template of every pod. */
static size_t pods_with(size_t peer, int image)
{
    struct census census = {.core = c.peers[peer].core};
    TEXT_FORMAT(census.text, "web:%d", image);
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(census.core)) {
        const struct bytes body = core_assignment_body(census.core, assignment);
        ck_assert_uint_gt(body.size_bytes, 0);
        census.count += model_json_contains(body, census.text, 0);
    }
    return census.count;
}

/* `text` of the result is the key of the last match. */
static struct census records(size_t peer, const char *part)
{
    struct census census = {.last.key = ""};
    TEXT_COPY(census.text, part);
    CORE_OBJECTS_FOREACH (object, c.peers[peer].core, RECORDS) {
        if (strstr(object->key, census.text) != NULL) {
            census.count++;
            census.last = *object;
        }
    }
    TEXT_COPY(census.text, census.last.key);
    return census;
}

static void delete_record(size_t peer, const char *part)
{
    const struct census found = records(peer, part);
    ck_assert_uint_eq(found.count, 1);
    cluster_write(&c, peer, CORE_DELETE, found.text, "", CORE_ACK_LOCAL, 0);
}

static uint64_t stable_hash(size_t peer)
{
    json_auto_t *json = model_body_parse(records(peer, PLAN).last.body);
    return strtoull(field_text(json, "stableTemplate"), NULL, 16);
}

static void join(void)
{
    cluster_start(&c, LATE);
    cluster_run(&c, 3000);
}

static void setup(void)
{
    kind = &kinds[0];
    cluster_init(&c, 3, 1000);
    c.pods_run = c.peers[LATE].cordoned = true;
    for (size_t i = 0; i < LATE; i++)
        cluster_start(&c, i);
    cluster_run(&c, 20000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

START_TEST(old_pods_keep_their_template_on_every_node)
{
    kind = &kinds[_i];
    (void)roll_out(0, 1);
    (void)roll_out(0, 1);
    ck_assert_uint_eq(records(0, "").count, 0);
    get_stuck(0);
    cluster_run(&c, 40000);
    join();
    for (size_t i = 0; i <= LATE; i++)
        ck_assert_uint_eq(pods_with(i, 1), 2);
    ck_assert_uint_eq(records(LATE, ".template.").count, 1);
}
END_TEST

START_TEST(a_template_outlives_a_partition)
{
    (void)roll_out(0, 1);
    cluster_cut(&c, 0, 1, true);
    cluster_run(&c, 60000);
    if (_i == 0) /* This apply loses. Otherwise the other side collects the first template. */
        (void)roll_out(1, 2);
    (void)roll_out(0, 3);
    cluster_run(&c, 40000);
    ck_assert_uint_eq(records(0, ".template.").count, 0);
    get_stuck(0);
    c.pods_linger = true;
    cluster_cut(&c, 0, 1, false);
    cluster_run(&c, 40000);
    join();
    for (size_t i = 0; i <= LATE; i++)
        ck_assert_uint_gt(pods_with(i, _i == 0 ? 2 : 1), 0);
}
END_TEST

START_TEST(a_collected_template_is_restored_without_a_gap)
{
    (void)roll_out(0, 1);
    get_stuck(0);
    delete_record(0, ".template.");
    for (int i = 0; i < 200; i++) {
        ck_assert_uint_eq(pods_with(0, 1) + pods_with(1, 1), 4);
        cluster_run(&c, 10);
    }
    join();
    ck_assert_uint_eq(pods_with(LATE, 1), 2);
}
END_TEST

START_TEST(terminating_pods_of_a_deleted_workload_keep_their_templates)
{
    (void)roll_out(0, 1);
    get_stuck(0);
    c.pods_linger = true;
    cluster_step(&c, 0,
                 &(struct event){.kind = EVENT_REQUEST,
                                 .request = {.id = ++c.requests,
                                             .verb = CORE_DELETE,
                                             .key = kind->key,
                                             .foreground = _i == 1}});
    for (int i = 0; i < 80; i++) {
        ck_assert_uint_eq(pods_with(0, 1) + pods_with(1, 1), 4);
        cluster_run(&c, 100);
    }
    join();
    ck_assert_uint_eq(pods_with(LATE, 1), 2);
    ck_assert_uint_eq(pods_with(LATE, 9), 1);
    c.pods_linger = false;
    cluster_run(&c, 8000);
    ck_assert_uint_eq(records(0, "").count, 0);
    ck_assert(!cluster_has(&c, 0, kind->key));
}
END_TEST

START_TEST(a_new_node_learns_the_last_finished_template)
{
    (void)roll_out(0, 1);
    const uint64_t hash = roll_out(0, 2);
    cluster_run(&c, 40000);
    ck_assert_uint_eq(records(0, ".template.").count, 0);
    ck_assert_uint_eq(stable_hash(1), hash);
    get_stuck(0);
    join();
    /* It can restore the record only if it has loaded it. */
    delete_record(LATE, PLAN);
    cluster_kill(&c, 0);
    cluster_kill(&c, 1);
    ck_assert_uint_eq(records(LATE, PLAN).count, 0);
    cluster_run(&c, 20000);
    ck_assert_uint_eq(stable_hash(LATE), hash);
}
END_TEST

START_TEST(an_edit_that_is_not_reconciled_yet_changes_no_pod)
{
    (void)roll_out(0, 1);
    (void)apply(0, 2);
    ck_assert_uint_eq(pods_with(0, 1), 2);
}
END_TEST

#define DATABASE(replicas)                                                                         \
    "replicas: " replicas                                                                          \
    ", serviceName: w, podManagementPolicy: Parallel, updateStrategy: {rollingUpdate: "            \
    "{partition: 1}}, volumeClaimTemplates: [{metadata: {name: d}, spec: {accessModes: "           \
    "[ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}]"

START_TEST(an_old_template_does_not_return_to_updated_volumes)
{
    static struct kind database = {"StatefulSet", "statefulsets.apps/default/w", DATABASE("3")};
    uint64_t templates[3] = {0};
    kind = &database;
    const uint64_t old = roll_out(0, 1), new = roll_out(0, 2);
    database.spec = DATABASE("1");
    (void)roll_out(0, 2);
    c.pods_stay_unready = true;
    database.spec = DATABASE("3");
    (void)roll_out(0, 2);
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core))
        templates[assignment->slot.ordinal] = assignment->template_hash;
    ck_assert_uint_eq(templates[0], old);
    ck_assert_uint_eq(templates[1], new);
    ck_assert_uint_eq(templates[2], new);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/templates");
    TCase *tcase = tcase_create("templates");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, old_pods_keep_their_template_on_every_node, 0, 4);
    tcase_add_loop_test(tcase, a_template_outlives_a_partition, 0, 2);
    tcase_add_test(tcase, a_collected_template_is_restored_without_a_gap);
    tcase_add_loop_test(tcase, terminating_pods_of_a_deleted_workload_keep_their_templates, 0, 2);
    tcase_add_test(tcase, a_new_node_learns_the_last_finished_template);
    tcase_add_test(tcase, an_edit_that_is_not_reconciled_yet_changes_no_pod);
    tcase_add_test(tcase, an_old_template_does_not_return_to_updated_volumes);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
