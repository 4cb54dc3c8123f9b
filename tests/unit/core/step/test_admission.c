/* Tests which pods may start while an admission webhook is down (proto/placement.md 15). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/load.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define RECORDS "podadmissions.shoal.dev/"

static struct cluster c;
static uint64_t tickets[16]; /* Of the webhook calls that await their responses. */
static size_t tickets_count;
static const char *mutated; /* The Pod that the webhook returns, or "". */

static void note_call(const struct effects *effects)
{
    for (size_t i = 0; i < effects->count; i++)
        if (effects->items[i].kind == EFFECT_ADMIT) {
            ck_assert_uint_lt(tickets_count, ARRAY_LENGTH(tickets));
            tickets[tickets_count++] = effects->items[i].request;
        }
}

static void setup(void)
{
    cluster_init(&c, 1, 1000);
    c.pods_run = true;
    c.step_ended = note_call;
    tickets_count = 0;
    mutated = "";
    cluster_start(&c, 0);
    cluster_run(&c, 20000);
}

static void teardown(void)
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
    cluster_run(&c, 100);
}

static void apply_webhook(void)
{
    apply("mutatingwebhookconfigurations.admissionregistration.k8s.io//h",
          "{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, "
          "metadata: {name: h}, webhooks: [{name: h.example.com, sideEffects: None, "
          "admissionReviewVersions: [v1], clientConfig: {url: 'https://example.com'}, rules: "
          "[{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}]}");
}

static void apply_deployment(int replicas, const char *image, bool is_paused)
{
    char text[512];
    TEXT_FORMAT(text,
                "{apiVersion: apps/v1, kind: Deployment, metadata: {name: d}, spec: {replicas: "
                "%d, paused: %s, selector: {matchLabels: {a: b}}, template: {metadata: {labels: "
                "{a: b}}, spec: {containers: [{name: c, image: %s}]}}}}",
                replicas, is_paused ? "true" : "false", image);
    apply("deployments.apps/default/d", text);
}

/* Runs for `duration_ms`, during which the webhook either admits every pod or is down. */
static void run_webhook(uint64_t duration_ms, bool is_down)
{
    for (uint64_t ms = 0; ms < duration_ms; ms += 10) {
        const struct admit_response response = {
            .ticket = tickets_count > 0 ? tickets[--tickets_count] : 0,
            .message = is_down ? "no response" : NULL,
            .object = bytes_of_string(mutated),
            .is_incomplete = is_down};
        if (response.ticket != 0)
            cluster_step(&c, 0,
                         &(struct event){.kind = EVENT_ADMIT_RESPONSE, .admitted = &response});
        cluster_run(&c, 10);
    }
}

START_TEST(a_pod_older_than_the_webhook_is_replaced_while_it_is_down)
{
    apply_deployment(1, "i", false);
    apply_webhook();
    ck_assert_uint_eq(c.peers[0].pods_started, 1);
    c.peers[0].pods[0].stopped = true;
    run_webhook(30000, true);
    ck_assert_uint_eq(c.peers[0].pods_started, 2);
}
END_TEST

/* The node knows of an assignment that never starts, but lacks its record, as when a peer's
 * assignment overtakes the record. That pod is not older than the webhook. */
START_TEST(an_assignment_without_its_record_admits_no_replacement)
{
    char key[256] = "";
    apply_webhook();
    apply_deployment(1, "i", false);
    c.peers[0].disk_stuck = true;
    run_webhook(100, false);
    CORE_OBJECTS_FOREACH (object, c.peers[0].core, RECORDS)
        snprintf(key, 256, "%s", object->key);
    cluster_write(&c, 0, CORE_DELETE, key, "", CORE_ACK_LOCAL, 0);
    ck_assert(key[0] != '\0' && !cluster_has(&c, 0, key));
    run_webhook(10000, true);
    c.peers[0].disk_stuck = false;
    run_webhook(60000, true);
    ck_assert_uint_eq(c.peers[0].pods_started, 0);
    run_webhook(70000, false);
    ck_assert_uint_eq(c.peers[0].pods_started, 1);
}
END_TEST

/* The other side of a partition deletes the record once it has forgotten the pod's node. */
START_TEST(the_record_of_a_mutated_pod_lasts_until_the_pod_is_gone)
{
    char key[256] = "";
    mutated = "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"labels\":{\"a\":\"b\"}},"
              "\"spec\":{\"containers\":[{\"image\":\"m\",\"name\":\"c\"}]}}";
    apply_webhook();
    apply_deployment(1, "i", false);
    run_webhook(3000, false);
    ck_assert_uint_eq(c.peers[0].pods_started, 1);
    CORE_OBJECTS_FOREACH (object, c.peers[0].core, RECORDS)
        snprintf(key, 256, "%s", object->key);
    c.pods_linger = true;
    cluster_write(&c, 0, CORE_DELETE, key, "", CORE_ACK_LOCAL, 0);
    cluster_write(&c, 0, CORE_DELETE, "deployments.apps/default/d", "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 5000);
    ck_assert(cluster_has(&c, 0, key));
    c.pods_linger = false;
    cluster_run(&c, 5000);
    ck_assert(!cluster_has(&c, 0, key));
}
END_TEST

/* Proportional scaling gives the added slot the old template, which it has never run. */
START_TEST(a_replica_added_during_a_rollout_waits_for_the_webhook)
{
    apply_deployment(1, "i", false);
    cluster_run(&c, 5000);
    apply_webhook();
    apply_deployment(1, "j", true);
    apply_deployment(2, "j", true);
    run_webhook(30000, true);
    ck_assert_uint_eq(c.peers[0].pods_started, 1);
    run_webhook(70000, false);
    ck_assert_uint_eq(c.peers[0].pods_started, 2);
}
END_TEST

/* The replicas that are added during a pause keep their shares, even after a long wait. */
START_TEST(added_replicas_keep_their_templates)
{
    apply_deployment(2, "i", false);
    cluster_run(&c, 5000);
    c.pods_stay_unready = true;
    apply_deployment(2, "j", false);
    cluster_run(&c, 5000);
    if (_i == 1)
        apply_webhook();
    apply_deployment(8, "j", true);
    run_webhook(30000, true);
    run_webhook(70000, false);
    struct store_object object = existing_object(c.peers[0].core, "deployments.apps/default/d");
    json_auto_t *status = core_workload_status(c.peers[0].core, object.uid);
    ck_assert_int_eq(field_number(status, "replicas", 0), 10);
    ck_assert_int_eq(field_number(status, "updatedReplicas", 0), 3);
}
END_TEST

static void apply_replica_set(const char *name, const char *cpu)
{
    char key[64], text[512];
    TEXT_FORMAT(key, "replicasets.apps/default/%s", name);
    TEXT_FORMAT(text,
                "{apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: %s}, spec: {selector: "
                "{matchLabels: {a: %s}}, template: {metadata: {labels: {a: %s}}, spec: "
                "{containers: [{name: c, image: i, resources: {requests: {cpu: %s}}}]}}}}",
                name, name, name, cpu);
    apply(key, text);
    run_webhook(5000, false);
}

/* In the second run, the pod's record has to outlast several sweeps. */
START_TEST(a_pending_pod_outlasts_a_template_that_fits_nowhere)
{
    if (_i == 1)
        apply_webhook();
    apply_replica_set("first", "600m");
    apply_replica_set("second", "600m");
    apply_replica_set("second", "64");
    run_webhook(100000, false);
    ck_assert_uint_eq(c.peers[0].pods_started, 1);
    cluster_write(&c, 0, CORE_DELETE, "replicasets.apps/default/first", "", CORE_ACK_LOCAL, 0);
    run_webhook(20000, false);
    ck_assert_uint_eq(c.peers[0].pods_started, 2);
}
END_TEST

START_TEST(an_edit_replaces_a_pending_pod_that_is_not_admitted)
{
    apply_replica_set("r", "64");
    apply_webhook();
    run_webhook(20000, true);
    apply_replica_set("r", "600m");
    run_webhook(70000, false);
    ck_assert_uint_eq(c.peers[0].pods_started, 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/admission");
    TCase *tcase = tcase_create("admission");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_pod_older_than_the_webhook_is_replaced_while_it_is_down);
    tcase_add_test(tcase, an_assignment_without_its_record_admits_no_replacement);
    tcase_add_test(tcase, the_record_of_a_mutated_pod_lasts_until_the_pod_is_gone);
    tcase_add_test(tcase, a_replica_added_during_a_rollout_waits_for_the_webhook);
    tcase_add_loop_test(tcase, added_replicas_keep_their_templates, 0, 2);
    tcase_add_loop_test(tcase, a_pending_pod_outlasts_a_template_that_fits_nowhere, 0, 2);
    tcase_add_test(tcase, an_edit_replaces_a_pending_pod_that_is_not_admitted);
    suite_add_tcase(suite, tcase);
    SRunner *tests = srunner_create(suite);
    srunner_run_all(tests, CK_NORMAL);
    int failed_count = srunner_ntests_failed(tests);
    srunner_free(tests);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
