/* Tests rollout status over time, and the automatic rollback of failed rollouts. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/annotation.h"
#include "model/object/revision.h"
#include "model/validation/canonical.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define DEPLOYMENT       "deployments.apps/default/web"
#define DEADLINE_SECONDS 20

static struct cluster c;

/* `padding_bytes` go into an annotation that revisions do not copy. */
static void submit(size_t peer, int number, bool undo, int padding_bytes)
{
    struct error error = ERROR_INIT;
    char *body = NULL;
    size_t size_bytes = 0;
    json_t *json =
        json_pack("{s:s, s:s, s:{s:s, s:{s:s}}, s:{s:i, s:i, s:{s:{s:s}}, s:{s:{s:{s:s}}, "
                  "s:{s:[{s:s, s:o}]}}}}",
                  "apiVersion", "apps/v1", "kind", "Deployment", "metadata", "name", "web",
                  "annotations", "shoal.dev/undo-on-failure", undo ? "true" : "false", "spec",
                  "replicas", 3, "progressDeadlineSeconds", DEADLINE_SECONDS, "selector",
                  "matchLabels", "app", "web", "template", "metadata", "labels", "app", "web",
                  "spec", "containers", "name", "web", "image", json_sprintf("web:%d", number));
    ck_assert_ptr_nonnull(json);
    model_annotate(json, MODEL_ANNOTATION_APPLIED, json_sprintf("{%*s}", padding_bytes, ""));
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    cluster_write(&c, peer, CORE_APPLY, DEPLOYMENT, body, CORE_ACK_LOCAL, 0);
    mem_free(body);
    json_decref(json);
}

static void put(int number, bool undo)
{
    submit(0, number, undo, 0);
    cluster_run(&c, 50);
}

static void setup(void)
{
    cluster_init(&c, 3, 1000);
    c.pods_run = true;
    for (size_t i = 0; i < 3; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
    put(1, true);
    cluster_run(&c, 5000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

/* Asserts the reason of the Progressing condition on every running peer. */
static void expect_progress(const char *reason)
{
    for (size_t i = 0; i < 3; i++) {
        if (c.peers[i].core == NULL)
            continue;
        struct store_object object = existing_object(c.peers[i].core, DEPLOYMENT);
        json_t *status = core_workload_status(c.peers[i].core, object.uid);
        const json_t *condition =
            field_find(json_object_get(status, "conditions"), "type", "Progressing");
        ck_assert_msg(string_equal(field_text(condition, "reason"), reason), "peer %zu: %s: %s", i,
                      field_text(condition, "reason"), field_text(condition, "message"));
        json_decref(status);
    }
}

static void expect_image(const char *image)
{
    struct store_object object = existing_object(c.peers[1].core, DEPLOYMENT);
    json_t *json = json_loadb((const char *)object.body.data, object.body.size_bytes, 0, NULL);
    const json_t *containers = field_at(json, "spec.template.spec.containers");
    ck_assert_str_eq(field_text(json_array_get(containers, 0), "image"), image);
    json_decref(json);
}

START_TEST(a_successful_rollout_stays_complete)
{
    expect_progress("NewReplicaSetAvailable");
    put(2, true);
    cluster_run(&c, 5000);
    expect_progress("NewReplicaSetAvailable");
    /* Later pod failures do not fail the rollout. */
    c.pods_run = false;
    cluster_kill(&c, 2);
    cluster_run(&c, 3 * DEADLINE_SECONDS * 1000);
    expect_progress("NewReplicaSetAvailable");
    expect_image("web:2");
}
END_TEST

START_TEST(a_failed_rollout_is_reported)
{
    c.pods_run = false;
    put(2, false);
    cluster_run(&c, DEADLINE_SECONDS * 1000 / 2);
    expect_progress("ReplicaSetUpdated");
    cluster_run(&c, DEADLINE_SECONDS * 1000);
    expect_progress("ProgressDeadlineExceeded");
    expect_image("web:2");
    c.pods_run = true;
    put(3, false);
    cluster_run(&c, 5000);
    expect_progress("NewReplicaSetAvailable");
}
END_TEST

START_TEST(a_failed_rollout_is_rolled_back)
{
    c.pods_run = false;
    put(2, true);
    cluster_run(&c, DEADLINE_SECONDS * 1000 / 2);
    expect_image("web:2");
    cluster_run(&c, DEADLINE_SECONDS * 1000);
    expect_image("web:1");
    expect_progress("ProgressDeadlineExceeded"); /* The requested version is not running. */
    /* The next change is evaluated independently. */
    c.pods_run = true;
    put(3, true);
    cluster_run(&c, 5000);
    expect_image("web:3");
    expect_progress("NewReplicaSetAvailable");
}
END_TEST

/* The coordinator is dead, so another node performs the rollback. */
START_TEST(any_node_can_roll_back)
{
    c.pods_run = false;
    put(2, true);
    cluster_run(&c, 1000);
    cluster_kill(&c, (size_t)_i == 1 ? 2 : 0);
    cluster_run(&c, 2 * DEADLINE_SECONDS * 1000);
    expect_image("web:1");
}
END_TEST

static void run_with_slow_streams(uint64_t duration_ms)
{
    for (uint64_t end_ms = c.now_ms + duration_ms; c.now_ms < end_ms; cluster_run(&c, 1))
        for (size_t i = 0; i < c.packets_count; i++)
            if (c.packets[i].stream && c.packets[i].due_ms < end_ms)
                c.packets[i].due_ms = end_ms;
}

/* A revision fits in a datagram, and overtakes a workload that needs a stream. A node must not take
 * that for a rollback to the template that it still has. */
START_TEST(each_update_takes_one_revision_number)
{
    for (int update = 1; update <= 12; update++) {
        submit((size_t)update % 3, _i == 0 ? 1 + update : 1 + update % 2, false, 2000);
        run_with_slow_streams(1500); /* Long enough for other nodes to reconcile. */
        cluster_run(&c, 200);
    }
    cluster_run(&c, 10000);
    for (size_t i = 0; i < 3; i++) {
        struct store_object object = existing_object(c.peers[i].core, DEPLOYMENT);
        json_auto_t *status = core_workload_status(c.peers[i].core, object.uid);
        ck_assert_int_eq(field_number(status, "revision", 0), 13);
    }
}
END_TEST

/* ---- Scaling during a rollout, and pods that their node rejects */

/* Applies a Deployment. `container` and `pod` are further fields, with single quotes. */
static void apply(int replicas, const char *container, const char *pod)
{
    struct error error = ERROR_INIT;
    char text[1024], *body = NULL;
    size_t size_bytes = 0;
    TEXT_FORMAT(text,
                "{'apiVersion':'apps/v1','kind':'Deployment','metadata':{'name':'web'},'spec':{"
                "'replicas':%d,'strategy':{'rollingUpdate':{'maxSurge':3,'maxUnavailable':2}},"
                "'selector':{'matchLabels':{'app':'web'}},'template':{'metadata':{'labels':{"
                "'app':'web'}},'spec':{%s'containers':[{'name':'web',%s}]}}}}",
                replicas, pod, container);
    for (char *at = text; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    json_t *json = json_loads(text, 0, NULL);
    ck_assert_msg(model_canonicalize(json, &body, &size_bytes, &error) == 0, "%s", error.message);
    cluster_write(&c, 0, CORE_APPLY, DEPLOYMENT, body, CORE_ACK_LOCAL, 0);
    cluster_run(&c, 10000);
    mem_free(body);
    json_decref(json);
}

static void expect_replicas(int all, int updated)
{
    struct store_object object = existing_object(c.peers[1].core, DEPLOYMENT);
    json_t *status = core_workload_status(c.peers[1].core, object.uid);
    ck_assert_int_eq(field_number(status, "replicas", 0), all);
    ck_assert_int_eq(field_number(status, "updatedReplicas", 0), updated);
    json_decref(status);
}

/* The old template gets its share, unless it has another service account. */
START_TEST(added_replicas_are_divided_between_the_templates)
{
    const char *pod = _i == 0 ? "" : "'serviceAccountName':'other',";
    apply(10, "'image':'web:1'", "");
    c.pods_stay_unready = true;
    apply(10, "'image':'web:2'", pod);
    expect_replicas(13, 5);
    apply(15, "'image':'web:2'", pod);
    expect_replicas(18, _i == 0 ? 7 : 10); /* The example of Kubernetes' documentation. */
    cluster_run(&c, 10000);
    expect_replicas(18, _i == 0 ? 7 : 10);
}
END_TEST

START_TEST(a_full_node_fails_only_the_pods_that_name_it)
{
    int rejected_count = 0;
    apply(0, "'image':'web:1'", "");
    apply(4, "'image':'web:1','ports':[{'containerPort':80,'hostPort':80}]",
          _i == 0 ? "" : "'nodeName':'p1',");
    cluster_run(&c, 60000);
    STORE_ASSIGNMENTS_FOREACH (assignment, core_store(c.peers[0].core))
        rejected_count += assignment->state == WIRE_ASSIGNMENT_STATE_FAILED &&
                          bytes_equal_string(assignment->reason, "NodePorts");
    ck_assert_int_eq(rejected_count, _i == 0 ? 0 : 3);
    struct store_object object = existing_object(c.peers[1].core, DEPLOYMENT);
    json_auto_t *status = core_workload_status(c.peers[1].core, object.uid);
    ck_assert_int_eq(field_number(status, "readyReplicas", 0), _i == 0 ? 3 : 1);
    if (_i == 0) /* Otherwise, the replicas alternate between Pending and failed pods. */
        expect_replicas(4, 4);
    core_validate(c.peers[1].core);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/rollout");
    TCase *tcase = tcase_create("results");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_successful_rollout_stays_complete);
    tcase_add_test(tcase, a_failed_rollout_is_reported);
    tcase_add_test(tcase, a_failed_rollout_is_rolled_back);
    tcase_add_loop_test(tcase, any_node_can_roll_back, 0, 2);
    tcase_add_loop_test(tcase, each_update_takes_one_revision_number, 0, 2);
    tcase_add_loop_test(tcase, added_replicas_are_divided_between_the_templates, 0, 2);
    tcase_add_loop_test(tcase, a_full_node_fails_only_the_pods_that_name_it, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
