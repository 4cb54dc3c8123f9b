/* Tests PipelineRuns on two peers. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "src/core/controllers/state/members.h"
#include "src/features/pipelines/model/pipeline.h"
#include "store/loops.h"
#include "tests/lib/collisions.h"
#include "tests/unit/core/controllers/peers.h"

#define KEY    "pipelineruns.shoal.dev/default/r"
#define DIGEST "sha256:1111111111111111111111111111111111111111111111111111111111111111"
#define JOBS   "jobs.batch/default/"
#define SECOND 1000

/* A step. `more` holds the fields before its template, and `text` is the container's command. */
#define STEP(name, more, text)                                                                     \
    "{name: " name ", " more                                                                       \
    " template: {spec: {containers: [{name: c, image: i, command: ['" text "']}]}}}"

static void apply(const char *steps)
{
    struct buf text = BUF_INIT;
    buf_printf(&text,
               "{apiVersion: shoal.dev/v1, kind: PipelineRun, metadata: {name: r}, spec: "
               "{parameters: [{name: least, value: '0.9'}], steps: [%s]}}",
               steps);
    peers_apply(KEY, buf_text(&text));
    buf_fini(&text);
    peers_pass(SECOND);
}

static void end_step(const char *step, const char *result, const char *message)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, JOBS "r-%s", step);
    peers_end_job(key, result, message);
    peers_pass(SECOND);
}

/* Asserts the list of Jobs at both peers. */
static void expect_jobs(const char *expected)
{
    for (size_t i = 0; i < PEERS; i++) {
        struct buf names = BUF_INIT;
        STORE_OBJECTS_FOREACH (object, peers[i].store, JOBS)
            buf_printf(&names, "%s ", object->key + strlen(JOBS));
        ck_assert_str_eq(buf_text(&names), expected);
        buf_fini(&names);
    }
}

static void expect_in(const char *job, const char *text)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    TEXT_FORMAT(key, JOBS "%s", job);
    const struct store_object *object = store_object(peers[1].store, key);
    ck_assert_ptr_nonnull(object);
    char *body = mem_strndup((const char *)object->body.data, object->body.size_bytes);
    ck_assert_msg(strstr(body, text) != NULL, "%s", body);
    mem_free(body);
}

static json_t *status_at(const struct peer *peer)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    ck_assert(model_key_parse(KEY, &key));
    model_progress_key(&key, MODEL_KIND_PIPELINERUNPROGRESS, store_object(peer->store, KEY)->uid);
    const struct store_object *object = store_object(peer->store, model_key_format(&key, text));
    ck_assert_ptr_nonnull(object);
    json_t *json = json_loadb((const char *)object->body.data, object->body.size_bytes, 0, NULL);
    json_t *status = json_incref(json_object_get(json, "status"));
    json_decref(json);
    return status;
}

/* Asserts a status summary such as "Failed: why; a Succeeded, b Skipped (why)" at both peers. */
static void expect_status(const char *expected)
{
    for (size_t i = 0; i < PEERS; i++) {
        json_t *status = status_at(&peers[i]);
        const json_t *steps = json_object_get(status, "steps");
        struct buf text = BUF_INIT;
        buf_printf(&text, "%s: %s;", field_text(status, "phase"), field_text(status, "message"));
        for (size_t k = 0; k < json_array_size(steps); k++) {
            const json_t *step = json_array_get(steps, k);
            buf_printf(&text, " %s %s (%s)", field_text(step, "name"), field_text(step, "phase"),
                       field_text(step, "message"));
        }
        ck_assert_str_eq(buf_text(&text), expected);
        buf_fini(&text);
        json_decref(status);
    }
}

START_TEST(a_step_starts_when_its_dependencies_succeed)
{
    apply(STEP("deploy", "after: [train, test],", "run") "," STEP("train", "", "a") "," STEP(
        "test", "after: [train],", "b") "," STEP("report", "", "c"));
    expect_jobs("r-report r-train ");
    end_step("train", "Complete", "");
    expect_jobs("r-report r-test r-train ");
    end_step("test", "Complete", "");
    expect_jobs("r-deploy r-report r-test r-train ");
    end_step("deploy", "Complete", "");
    expect_status("Running: ; deploy Succeeded () train Succeeded () test Succeeded () report "
                  "Running ()");
    end_step("report", "Complete", "");
    expect_status("Succeeded: ; deploy Succeeded () train Succeeded () test Succeeded () report "
                  "Succeeded ()");
}
END_TEST

/* Otherwise a step's completion would have to reach another node before the next step could
 * start. */
START_TEST(one_node_coordinates_a_run_and_its_jobs)
{
    struct control_member members[7];
    struct wire_member records[7] = {{0}};
    const struct control_view view = {
        .store = peers[0].store, .members = members, .members_count = 7};
    for (size_t i = 0; i < 7; i++)
        members[i] = (struct control_member){.node = i + 1, .record = &records[i]};
    apply(STEP("a", "", "a") "," STEP("b", "", "b") "," STEP("c", "", "c"));
    uint64_t node = object_coordinator(&view, store_object(peers[0].store, KEY));
    ck_assert_uint_eq(object_coordinator(&view, store_object(peers[0].store, JOBS "r-a")), node);
    ck_assert_uint_eq(object_coordinator(&view, store_object(peers[0].store, JOBS "r-b")), node);
    ck_assert_uint_eq(object_coordinator(&view, store_object(peers[0].store, JOBS "r-c")), node);
    /* A temporary node comes after all permanent ones. */
    for (size_t i = 0; i < 7; i++)
        records[i].temporary = true;
    ck_assert_uint_eq(object_coordinator(&view, store_object(peers[0].store, KEY)), node);
    records[node % 7].temporary = false;
    ck_assert_uint_eq(object_coordinator(&view, store_object(peers[0].store, KEY)), node % 7 + 1);
}
END_TEST

START_TEST(outputs_are_passed_to_later_steps)
{
    apply(STEP("train", "", "--least=$(params.least)") "," STEP(
        "test", "after: [train],", "$(steps.train.outputs.model) $HOME $$(params.least)"));
    end_step("train", "Complete", "epoch 3\nmodel=a$b=c\n");
    expect_in("r-train", "\"--least=0.9\"");
    /* Dollar signs are escaped, because the pod expands the string again. */
    expect_in("r-test", "\"a$$b=c $HOME $$(params.least)\"");
}
END_TEST

START_TEST(a_failure_skips_dependent_steps)
{
    apply(STEP("train", "", "a") "," STEP("test", "after: [train],", "b") "," STEP(
        "deploy", "after: [test],", "c") "," STEP("report", "", "d"));
    end_step("train", "BackoffLimitExceeded", "Error (exit code 3): no data");
    expect_jobs("r-report r-train ");
    end_step("report", "Complete", "");
    expect_status("Failed: step train failed: Error (exit code 3): no data; train Failed (Error "
                  "(exit code 3): no data) test Skipped (step train failed) deploy Skipped (step "
                  "test was skipped) report Succeeded ()");
}
END_TEST

START_TEST(conditions_select_steps)
{
    static const char steps[] = STEP("train", "", "a") "," STEP(
        "deploy", "after: [train], when: $(steps.train.outputs.accuracy) >= $(params.least),", "b");
    apply(steps);
    end_step("train", "Complete", "accuracy=0.89\n");
    expect_jobs("r-train ");
    expect_status("Succeeded: ; train Succeeded () deploy Skipped (condition is false: "
                  "$(steps.train.outputs.accuracy) >= $(params.least))");
    peers_delete(KEY);
    peers_pass(SECOND);
    expect_jobs("");
    apply(steps);
    end_step("train", "Complete", "accuracy=9.1e-1");
    expect_jobs("r-deploy r-train ");
}
END_TEST

START_TEST(a_missing_value_fails_the_step)
{
    apply(
        STEP("train", "", "a") "," STEP("test", "after: [train],", "$(steps.train.outputs.model)"));
    end_step("train", "Complete", "accuracy=0.89\n");
    expect_status("Failed: step test failed: step train did not write 'model=...' to "
                  "$SHOAL_OUTPUTS; train Succeeded () test Failed (step train did not write "
                  "'model=...' to $SHOAL_OUTPUTS)");
}
END_TEST

START_TEST(a_deleted_job_restarts_unless_it_had_finished)
{
    apply(STEP("train", "", "a") "," STEP("test", "after: [train],", "b"));
    peers_delete(JOBS "r-train");
    peers_pass(SECOND);
    expect_jobs("r-train ");
    end_step("train", "Complete", "");
    peers_delete(JOBS "r-train");
    peers_pass(SECOND);
    expect_jobs("r-test ");
}
END_TEST

START_TEST(both_sides_of_a_partition_run_the_same_job)
{
    apply(STEP("train", "", "a") "," STEP("test", "after: [train],", "b"));
    peers_cut = true;
    end_step("train", "Complete", "");
    peers_join();
    peers_pass(SECOND);
    expect_jobs("r-test r-train ");
    end_step("test", "Complete", "");
    expect_status("Succeeded: ; train Succeeded () test Succeeded ()");
}
END_TEST

START_TEST(a_run_is_deleted_after_its_ttl)
{
    peers_apply(KEY, "{apiVersion: shoal.dev/v1, kind: PipelineRun, metadata: {name: r}, spec: "
                     "{ttlSecondsAfterFinished: 60, steps: [" STEP("a", "", "a") "]}}");
    peers_pass(100 * SECOND);
    end_step("a", "Complete", "");
    peers_pass(50 * SECOND);
    expect_jobs("r-a ");
    peers_pass(15 * SECOND);
    expect_jobs("");
    ck_assert_ptr_null(store_object(peers[1].store, KEY));
}
END_TEST

START_TEST(a_stale_status_is_corrected)
{
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    apply(STEP("a", "", "a"));
    ck_assert(model_key_parse(KEY, &key));
    model_progress_key(&key, MODEL_KIND_PIPELINERUNPROGRESS,
                       store_object(peers[0].store, KEY)->uid);
    const struct store_object *status = store_object(peers[0].store, model_key_format(&key, text));
    char *body = mem_strndup((const char *)status->body.data, status->body.size_bytes);
    end_step("a", "Complete", "");
    expect_status("Succeeded: ; a Succeeded ()");
    (void)peers_write(&peers[0], &(struct control_write){
                                     .key = text, .body = {(const uint8_t *)body, strlen(body)}});
    expect_status("Running: ; a Running ()");
    peers_pass(12 * SECOND);
    expect_status("Succeeded: ; a Succeeded ()");
    mem_free(body);
}
END_TEST

START_TEST(a_full_store_delays_a_step)
{
    apply(STEP("train", "", "a") "," STEP("test", "after: [train],", "b"));
    peers_end_job(JOBS "r-train", "Complete", "");
    peers_full = true;
    peers_pass(SECOND);
    expect_jobs("r-train ");
    peers_full = false;
    peers_pass(10 * SECOND);
    expect_jobs("r-test r-train ");
}
END_TEST

START_TEST(the_best_grid_result_is_passed_on)
{
    apply(STEP("train",
               "grid: [{name: rate, values: ['1', '2']}, {name: depth, values: ['3', '4']}], "
               "parallelism: 3, best: {min: loss},",
               "$(params.rate) $(params.least)") "," STEP("use", "after: [train],",
                                                          "$(steps.train.outputs.rate) "
                                                          "$(steps.train.outputs.depth)"));
    expect_in("r-train", "\"$(params.rate) 0.9\""); /* Expanded per pod. */
    expect_in("r-train", "\"completions\":4,");
    expect_in("r-train", "\"parallelism\":3,");
    peers_end_indexes(JOBS "r-train",
                      json_pack("{s:s, s:s, s:s}", "0", "loss=0.3\n", "1", "loss=2e-2", "3", "-"));
    peers_pass(SECOND);
    expect_in("r-use", "\"1 4\"");
}
END_TEST

#define OTHER "pipelineruns.shoal.dev/default/s"

static void apply_reusing(const char *key, const char *more, const char *data)
{
    struct buf text = BUF_INIT;
    buf_printf(&text,
               "{apiVersion: shoal.dev/v1, kind: PipelineRun, metadata: {name: %s}, spec: {%s "
               "parameters: [{name: data, value: '%s'}], steps: [" STEP(
                   "train", "reuse: true,", "$(params.data)") "," STEP("use", "after: [train],",
                                                                       "$(steps.train.outputs."
                                                                       "model)") "]}}",
               strrchr(key, '/') + 1, more, data);
    peers_apply(key, buf_text(&text));
    buf_fini(&text);
    peers_pass(SECOND);
}

START_TEST(an_unchanged_step_is_reused)
{
    apply_reusing(KEY, "", "a");
    end_step("train", "Complete", "model=m\n");
    expect_jobs("r-train r-use ");
    apply_reusing(OTHER, "", "a");
    expect_jobs("r-train r-use s-use ");
    expect_in("s-use", "\"m\"");
    peers_delete(OTHER);
    peers_pass(SECOND);
    apply_reusing(OTHER, "", "b"); /* A different input. */
    expect_jobs("r-train r-use s-train ");
    peers_delete(OTHER);
    peers_pass(SECOND);
    apply_reusing(OTHER, "fresh: true,", "a");
    expect_jobs("r-train r-use s-train ");
}
END_TEST

START_TEST(failed_or_deleted_steps_are_not_reused)
{
    apply_reusing(KEY, "", "a");
    end_step("train", "BackoffLimitExceeded", "");
    apply_reusing(OTHER, "", "a");
    expect_jobs("r-train s-train ");
    peers_end_job(JOBS "s-train", "Complete", "model=m\nfiles=" DIGEST "\n");
    peers_pass(SECOND);
    peers_delete(KEY);
    peers_pass(SECOND);
    apply_reusing(KEY, "", "a"); /* No node has the files anymore. */
    expect_jobs("r-train s-train s-use ");
}
END_TEST

START_TEST(files_are_passed_by_digest)
{
    apply(STEP("make", "", "a") "," STEP("use", "after: [make], files: [make],", "b"));
    expect_in("r-make", "{\\\"to\\\":\\\"make\\\"}");
    expect_in("r-make", "{\"name\":\"SHOAL_FILES\",\"value\":\"/files/make\"}");
    end_step("make", "Complete", "files=" DIGEST "\nfiles=sha256:2\n");
    expect_in("r-use", "{\\\"from\\\":{\\\"make\\\":\\\"" DIGEST "\\\"}}");
}
END_TEST

static json_t *owners_of(const char *key)
{
    const struct store_object *object = store_object(peers[1].store, key);
    json_t *json = object == NULL ? NULL
                                  : json_loadb((const char *)object->body.data,
                                               object->body.size_bytes, 0, NULL);
    json_t *owners = json_incref(field_at(json, "metadata.ownerReferences"));
    json_decref(json);
    return owners;
}

static void load_image(const char *name, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key parts;
    buf_auto_t body = BUF_INIT;
    buf_printf(&body, "{\"image\":\"%s\",\"metadata\":{\"namespace\":\"default\"}}", name);
    model_loaded_image_key(name, &parts);
    model_key_format(&parts, ret_key);
    (void)peers_write(&peers[0], &(struct control_write){
                                     .key = ret_key, .body = bytes_of_buf(&body), .uid = {9}});
}

START_TEST(a_forged_digest_does_not_delete_another_image)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    load_image(COLLIDING_FILES_IMAGE, key);
    apply_reusing(KEY, "", "a");
    end_step("train", "Complete", "model=m\nfiles=sha256:" COLLIDING_FILES_DIGEST "\n");
    peers_delete(KEY);
    peers_pass(SECOND);
    ck_assert_ptr_nonnull(store_object(peers[1].store, key));
}
END_TEST

START_TEST(files_are_deleted_with_their_last_run)
{
    char name[MODEL_FILES_IMAGE_BYTES_MAX], key[MODEL_KEY_TEXT_BYTES_MAX];
    model_files_image("default", DIGEST, name);
    load_image(name, key);
    apply_reusing(KEY, "", "a");
    end_step("train", "Complete", "model=m\nfiles=" DIGEST "\n");
    apply_reusing(OTHER, "", "a"); /* Reuses the step. */
    json_t *owners = owners_of(key);
    ck_assert_uint_eq(json_array_size(owners), 2);
    json_decref(owners);
    peers_delete(KEY);
    peers_pass(SECOND);
    ck_assert_ptr_nonnull(store_object(peers[1].store, key));
    peers_delete(OTHER);
    peers_pass(SECOND);
    ck_assert_ptr_null(store_object(peers[1].store, key));
}
END_TEST

/* Returns the number of tracking requests that the peers have issued. */
static size_t count_sendings(void)
{
    size_t count = 0;
    for (size_t i = 0; i < PEERS; i++)
        for (size_t k = 0; k < peers[i].effects.count; k++)
            count += peers[i].effects.items[k].kind == EFFECT_FEATURE;
    return count;
}

START_TEST(a_finished_run_is_sent_to_its_tracking_server)
{
    peers_apply(KEY, "{apiVersion: shoal.dev/v1, kind: PipelineRun, metadata: {name: r}, spec: "
                     "{ttlSecondsAfterFinished: 1, mlflow: {uri: 'http://m'}, steps: [" STEP(
                         "a", "", "a") "]}}");
    peers_pass(SECOND);
    ck_assert_uint_eq(count_sendings(), 0);
    end_step("a", "Complete", "");
    peers_pass(60 * SECOND);
    ck_assert_uint_eq(count_sendings(), 1);
    /* The run is kept while it is being sent. */
    ck_assert_ptr_nonnull(store_object(peers[1].store, KEY));
    peers_pass(60 * SECOND); /* The sender reports no result. */
    ck_assert_uint_eq(count_sendings(), 2);
}
END_TEST

static void expect_runs(const char *expected)
{
    struct buf minutes = BUF_INIT;
    /* Appends the scheduled minute of a run, relative to PEERS_WALL_0. */
    STORE_OBJECTS_FOREACH (object, peers[1].store, "pipelineruns.shoal.dev/") {
        unsigned long long minute = strtoull(strrchr(object->key, '-') + 1, NULL, 10);
        buf_printf(&minutes, "%llu ", minute - PEERS_WALL_0 / 60000);
    }
    ck_assert_str_eq(buf_text(&minutes), expected);
    buf_fini(&minutes);
}

START_TEST(a_schedule_starts_runs)
{
    char job[MODEL_KEY_TEXT_BYTES_MAX];
    peers_apply("pipelines.shoal.dev/default/p",
                "{apiVersion: shoal.dev/v1, kind: Pipeline, metadata: {name: p}, spec: {schedule: "
                "'*/5 * * * *', concurrencyPolicy: Forbid, successfulRunsHistoryLimit: 1, "
                "parameters: [{name: x, value: '1'}], steps: [" STEP("a", "", "$(params.x)") "]}}");
    for (unsigned minute = 5; minute <= 15; minute += 5) {
        peers_pass(5 * 60 * SECOND + SECOND);
        TEXT_FORMAT(job, JOBS "p-%llu-a", (unsigned long long)(PEERS_WALL_0 / 60000 + minute));
        if (minute < 15)
            peers_end_job(job, "Complete", "");
        peers_pass(SECOND);
    }
    expect_runs("10 15 ");
    peers_pass(10 * 60 * SECOND);
    expect_runs("10 15 "); /* The last run is still active. */
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/pipeline");
    TCase *tcase = tcase_create("pipeline");
    tcase_add_checked_fixture(tcase, peers_setup, peers_teardown);
    tcase_add_test(tcase, a_step_starts_when_its_dependencies_succeed);
    tcase_add_test(tcase, one_node_coordinates_a_run_and_its_jobs);
    tcase_add_test(tcase, outputs_are_passed_to_later_steps);
    tcase_add_test(tcase, a_failure_skips_dependent_steps);
    tcase_add_test(tcase, conditions_select_steps);
    tcase_add_test(tcase, a_missing_value_fails_the_step);
    tcase_add_test(tcase, a_deleted_job_restarts_unless_it_had_finished);
    tcase_add_test(tcase, both_sides_of_a_partition_run_the_same_job);
    tcase_add_test(tcase, a_run_is_deleted_after_its_ttl);
    tcase_add_test(tcase, a_stale_status_is_corrected);
    tcase_add_test(tcase, a_full_store_delays_a_step);
    tcase_add_test(tcase, the_best_grid_result_is_passed_on);
    tcase_add_test(tcase, an_unchanged_step_is_reused);
    tcase_add_test(tcase, failed_or_deleted_steps_are_not_reused);
    tcase_add_test(tcase, files_are_passed_by_digest);
    tcase_add_test(tcase, a_forged_digest_does_not_delete_another_image);
    tcase_add_test(tcase, files_are_deleted_with_their_last_run);
    tcase_add_test(tcase, a_finished_run_is_sent_to_its_tracking_server);
    tcase_add_test(tcase, a_schedule_starts_runs);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
