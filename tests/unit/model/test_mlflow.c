/* Tests the conversion of pipeline runs to MLflow requests. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/features/pipelines/model/mlflow.h"

#define NOW UINT64_C(1780315200000) /* 2026-06-01T12:00Z */

static json_t *run, *status;
static struct model_arena arena;

static json_t *parse(const char *text)
{
    json_t *json = json_loads(text, 0, NULL);
    ck_assert_ptr_nonnull(json);
    return json;
}

static void setup(void)
{
    run = parse(
        "{\"metadata\":{\"name\":\"one\"},\"spec\":{\"pipeline\":\"churn\",\"mlflow\":{\"uri\":"
        "\"http://m\"},\"parameters\":[{\"name\":\"epochs\",\"value\":\"3\"}]}}");
    status =
        parse("{\"phase\":\"Succeeded\",\"startTime\":\"2026-06-01T12:00:00Z\","
              "\"completionTime\":\"2026-06-01T12:00:05Z\",\"steps\":[{\"name\":\"train\","
              "\"completionTime\":\"2026-06-01T12:00:04Z\",\"images\":[\"sha256:1\"],"
              "\"outputs\":{\"loss\":\"1e-2\",\"model\":\"a\",\"none\":\"\",\"odd\":\"1-2\"}}]}");
}

static const struct kube_pipeline_run *typed_run(void)
{
    KUBE_LOCAL_TREE(pipeline_run, value, run);
    return KUBE_COPY(&arena, value);
}

static const struct kube_pipeline_run_status *typed_status(void)
{
    KUBE_LOCAL_TREE(pipeline_run_status, value, status);
    return KUBE_COPY(&arena, value);
}

static void set_status(json_t *next)
{
    json_decref(status);
    status = next;
}

static void teardown(void)
{
    model_arena_free(arena.chunks);
    arena = (struct model_arena){.chunks = NULL};
    json_decref(run);
    json_decref(status);
}

static void expect(json_t *json, const char *expected)
{
    char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);
    ck_assert_str_eq(text, expected);
    free(text);
    json_decref(json);
}

START_TEST(a_run_becomes_requests)
{
    expect(model_mlflow_create(typed_run(), typed_status(), "7", "u"),
           "{\"experiment_id\":\"7\",\"run_name\":\"one\",\"start_time\":1780315200000,\"tags\":[{"
           "\"key\":\"shoal.uid\",\"value\":\"u\"},{\"key\":\"mlflow.source.name\",\"value\":"
           "\"churn\"}]}");
    expect(model_mlflow_batch(typed_run(), typed_status(), "r", 0),
           "{\"metrics\":[{\"key\":\"train/loss\",\"step\":0,\"timestamp\":1780315204000,\"value\":"
           "0.01}],\"params\":[{\"key\":\"epochs\",\"value\":\"3\"}],\"run_id\":\"r\",\"tags\":[{"
           "\"key\":\"train/model\",\"value\":\"a\"},{\"key\":\"train/none\",\"value\":\"\"},{"
           "\"key\":\"train/odd\",\"value\":\"1-2\"},{\"key\":\"train/image\",\"value\":"
           "\"sha256:1\"}]}");
    ck_assert_ptr_null(model_mlflow_batch(typed_run(), typed_status(), "r", 1));
    expect(model_mlflow_end(typed_status(), "r"),
           "{\"end_time\":1780315205000,\"run_id\":\"r\",\"status\":\"FINISHED\"}");
    json_object_set_new(status, "phase", json_string("Failed"));
    expect(model_mlflow_end(typed_status(), "r"),
           "{\"end_time\":1780315205000,\"run_id\":\"r\",\"status\":\"FAILED\"}");
    ck_assert_str_eq(model_mlflow_experiment(typed_run()), "churn");
}
END_TEST

START_TEST(many_values_are_batched)
{
    json_t *outputs = field_at(json_array_get(json_object_get(status, "steps"), 0), "outputs");
    for (int i = 0; i < 150; i++) {
        char name[16];
        TEXT_FORMAT(name, "x%d", i);
        json_object_set_new(outputs, name, json_string("1"));
    }
    json_t *second = model_mlflow_batch(typed_run(), typed_status(), "r", 1);
    ck_assert_uint_eq(json_array_size(json_object_get(second, "metrics")), 51);
    ck_assert_uint_eq(json_array_size(json_object_get(second, "params")), 0);
    ck_assert_ptr_null(model_mlflow_batch(typed_run(), typed_status(), "r", 2));
    json_decref(second);
}
END_TEST

START_TEST(an_unresponsive_server_is_abandoned)
{
    static const uint64_t pauses_ms[] = {10000, 40000, 160000, 640000, 2560000};
    wall_ms_t now = NOW;
    ck_assert_uint_eq(model_mlflow_due(typed_run(), typed_status()), 0);
    for (size_t i = 0; i < 5; i++) {
        set_status(model_mlflow_begin(typed_status(), now));
        ck_assert_uint_eq(model_mlflow_due(typed_run(), typed_status()),
                          now + MODEL_MLFLOW_SENDING_MS);
        set_status(model_mlflow_note(typed_status(), NULL, "nobody answers", now));
        ck_assert_uint_eq(model_mlflow_due(typed_run(), typed_status()), now + pauses_ms[i]);
        now += pauses_ms[i];
    }
    set_status(model_mlflow_begin(typed_status(), now));
    set_status(model_mlflow_note(typed_status(), NULL, "nobody answers", now));
    ck_assert_uint_eq(model_mlflow_due(typed_run(), typed_status()), MODEL_MLFLOW_NEVER);
    ck_assert_str_eq(field_text(status, "mlflow.message"), "nobody answers; giving up");
    expect(json_incref(json_object_get(status, "conditions")),
           "[{\"message\":\"nobody answers; giving up\",\"reason\":\"GivenUp\",\"status\":"
           "\"False\",\"type\":\"SentToMLflow\"}]");
}
END_TEST

START_TEST(a_run_is_sent_once)
{
    set_status(model_mlflow_begin(typed_status(), NOW));
    set_status(model_mlflow_note(typed_status(), "abc", "", NOW));
    ck_assert_uint_eq(model_mlflow_due(typed_run(), typed_status()), MODEL_MLFLOW_NEVER);
    json_object_del(status, "mlflow");
    json_object_del(json_object_get(run, "spec"), "mlflow");
    ck_assert_uint_eq(model_mlflow_due(typed_run(), typed_status()), MODEL_MLFLOW_NEVER);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/mlflow");
    TCase *tcase = tcase_create("mlflow");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_run_becomes_requests);
    tcase_add_test(tcase, many_values_are_batched);
    tcase_add_test(tcase, an_unresponsive_server_is_abandoned);
    tcase_add_test(tcase, a_run_is_sent_once);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
