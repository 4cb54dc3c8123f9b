/* Tests the limits on documents, fields, patches and expansion, and the shoal.dev/ annotations. */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/patch/patch.h"
#include "model/schema/limits.h"
#include "model/schema/schema.h"
#include "src/features/pipelines/model/pipeline.h"
#include "tests/unit/model/support.h"

#define DIGEST "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static json_t *job(void)
{
    return json_pack("{s:s, s:s, s:{s:s}, s:{s:{s:{}, s:{s:s, s:[{s:s, s:s}]}}}}", "apiVersion",
                     "batch/v1", "kind", "Job", "metadata", "name", "a", "spec", "template",
                     "metadata", "spec", "restartPolicy", "Never", "containers", "name", "c",
                     "image", "i");
}

static json_t *container_of(json_t *document)
{
    return json_array_get(field_at(document, "spec.template.spec.containers"), 0);
}

static json_t *repeated(const char *part, size_t count)
{
    struct buf text = BUF_INIT;
    for (size_t i = 0; i < count; i++)
        buf_append_text(&text, part);
    json_t *json = json_string(buf_text(&text));
    buf_fini(&text);
    return json;
}

static json_t *variables(size_t count)
{
    json_t *list = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(list, json_pack("{s:o}", "name", json_sprintf("v%zu", i)));
    return list;
}

/* Takes ownership of `document`. `said` is a substring of its only issue, or NULL if none is
 * expected. */
static void expect(json_t *document, bool accepted, const char *said)
{
    struct model_object object;
    struct model_issues issues;
    int result = model_load_json(document, NULL, &object, &issues);
    const char *first = issues.count > 0 ? issues.items[0].message : "";
    ck_assert_msg((result == 0) == accepted && issues.count == (said != NULL) &&
                      (said == NULL || strstr(first, said) != NULL),
                  "wanted '%s'; %zu issues, the first '%s'", said != NULL ? said : "", issues.count,
                  first);
    if (result == 0)
        model_object_fini(&object);
    model_issues_fini(&issues);
    json_decref(document);
}

/* ---- documents and fields */

START_TEST(values_and_depth_are_counted_before_parsing)
{
    static const char text[] = "{\"a\":[1,{},[]],\"b\":\"[[,,\\\",\"}";
    const struct bytes bytes = {(const uint8_t *)text, strlen(text)};
    struct error error = ERROR_INIT;
    json_t *json = model_parse_bounded(bytes, 6, &error);
    size_t count = 0;
    ck_assert_int_eq(model_measure(json, 0, 6, &count, &error), 0);
    ck_assert_uint_eq(count, 6);
    ck_assert_int_eq(model_measure(json, MODEL_DEPTH_MAX - 2, 100, &count, &error), -1);
    json_decref(json);
    ck_assert_ptr_null(model_parse_bounded(bytes, 5, &error));
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    uint8_t deep[MODEL_DEPTH_MAX + 1];
    memset(deep, '[', sizeof(deep));
    ck_assert_ptr_null(model_parse_bounded((struct bytes){deep, sizeof(deep)}, 1000, &error));
    ck_assert_int_eq(error.code, ERROR_LIMIT);
}
END_TEST

START_TEST(a_field_without_a_limit_has_the_default)
{
    json_t *document = job(), *labels = json_object();
    json_object_set_new(container_of(document), "workingDir", repeated("/a", 2049));
    expect(document, false, "is 4098 bytes long; the limit is 4096");
    for (int i = 0; i < 1001; i++) {
        json_t *key = json_sprintf("k%d", i);
        json_object_set_new(labels, json_string_value(key), key);
    }
    document = job();
    json_object_set_new(json_object_get(document, "metadata"), "labels", labels);
    expect(document, false, "at most 1000 items, not 1001");
}
END_TEST

START_TEST(lists_within_their_limits_can_exceed_the_object_limit)
{
    json_t *document = job();
    json_object_set_new(container_of(document), "env", variables(3000));
    expect(json_incref(document), true, NULL);
    json_t *second = json_deep_copy(container_of(document));
    json_object_set_new(second, "name", json_string("d"));
    json_array_append_new(field_at(document, "spec.template.spec.containers"), second);
    ck_assert_int_eq(model_patch_apply_fits(document, model_kind_job.schema, &ERROR_INIT), -1);
    expect(document, false, "the object has more than 4096 variables");
    json_t *words = json_array();
    for (int i = 0; i < 20000; i++)
        json_array_append_new(words, json_string("a"));
    document = job();
    json_object_set(container_of(document), "args", words);
    expect(json_incref(document), true, NULL);
    json_object_set_new(container_of(document), "command", words);
    expect(document, false, "the object has more than 32768 values");
}
END_TEST

START_TEST(affinity_rules_share_one_limit)
{
    json_t *document = job(), *values = json_array();
    for (int i = 0; i < 600; i++)
        json_array_append_new(values, json_string("a"));
    json_t *rules = json_pack("{s:[{s:s, s:{s:[{s:s, s:s, s:o}]}}]}",
                              "requiredDuringSchedulingIgnoredDuringExecution", "topologyKey", "a",
                              "labelSelector", "matchExpressions", "key", "a", "operator", "In",
                              "values", values);
    json_object_set_new(field_at(document, "spec.template.spec"), "affinity",
                        json_pack("{s:O}", "podAffinity", rules));
    expect(json_incref(document), true, NULL);
    json_object_set_new(field_at(document, "spec.template.spec.affinity"), "podAntiAffinity",
                        rules);
    expect(document, false, "more than 1024 values in total");
}
END_TEST

START_TEST(checks_between_fields_wait_until_the_fields_are_valid)
{
    json_t *document = job();
    json_object_set_new(field_at(document, "spec.template.spec"), "restartPolicy", json_integer(7));
    expect(document, false, "must be a string");
}
END_TEST

/* ---- annotations */

static const struct {
    const char *name, *value;
    bool accepted;
    const char *said;
} annotations[] = {
    {"shoal.dev/files", "{\"to\": \"a\", \"from\": {\"b\": \"" DIGEST "\"}}", true, NULL},
    {"shoal.dev/files", "{\"from\": {\"a\": 1}}", false, "must be JSON"},
    {"shoal.dev/files", "{\"from\": {\"../a\": \"" DIGEST "\"}}", false, "must be JSON"},
    {"shoal.dev/files", "{\"from\": {\"a\": \"sha256:../b\"}}", false, "must be JSON"},
    {"shoal.dev/files", "{\"to\": \"../../etc\"}", false, "must be JSON"},
    {"shoal.dev/files", "[]", false, "must be JSON"},
    {"shoal.dev/grid", "[{\"name\": \"a\", \"values\": [\"1\"]}]", true, NULL},
    {"shoal.dev/grid", "[{\"name\": \"a\", \"values\": [1]}]", false, "must be JSON"},
    {"shoal.dev/grid", "[{\"name\": \"a\", \"values\": []}]", false, "must be JSON"},
    {"shoal.dev/undo-on-failure", "yes", false, "must be true or false"},
    {"shoal.dev/slot", "-1", false, "an integer"},
    {"shoal.dev/placment", "pack", true, "did you mean shoal.dev/placement?"},
    {"Shoal.dev/placement", "pack", true, "unknown annotation"},
    {"shoal.dev/adopting", "true", true, NULL},
    {"example.com/files", "[]", true, NULL},
};

START_TEST(annotations_are_validated_in_objects_and_templates)
{
    static const char *const places[] = {"metadata", "spec.template.metadata"};
    for (size_t i = 0; i < 2; i++) {
        json_t *document = job();
        json_object_set_new(field_at(document, places[i]), "annotations",
                            json_pack("{s:s}", annotations[_i].name, annotations[_i].value));
        expect(document, annotations[_i].accepted, annotations[_i].said);
    }
}
END_TEST

/* ---- expansion */

START_TEST(a_grid_cannot_blow_up_its_template)
{
    json_t *document = job(), *value = repeated("x", 1000);
    json_t *grid =
        json_sprintf("[{\"name\": \"p\", \"values\": [\"a\", \"%s\"]}]", json_string_value(value));
    json_object_set_new(field_at(document, "spec.template.metadata"), "annotations",
                        json_pack("{s:o}", "shoal.dev/grid", grid));
    json_object_set_new(container_of(document), "args",
                        json_pack("[o]", repeated("$(params.p)", 1000)));
    expect(document, false, "too large after the grid values are substituted");
    json_decref(value);
}
END_TEST

START_TEST(parameters_cannot_blow_up_a_step)
{
    struct error error = ERROR_INIT;
    json_t *document = job(), *outputs = json_object();
    json_object_set_new(container_of(document), "args",
                        json_pack("[o]", repeated("$(params.p)", 1000)));
    json_t *step =
        json_pack("{s:s, s:O, s:o}", "name", "s", "template", field_at(document, "spec.template"),
                  "when", json_string("$(params.p)$(params.p)$(params.p) == 1"));
    json_t *run = json_pack("{s:{s:[{s:s, s:o}]}}", "spec", "parameters", "name", "p", "value",
                            repeated("x", 100000));
    KUBE_LOCAL_TREE(pipeline_run, typed_run, run);
    KUBE_LOCAL_TREE(pipeline_step, typed_step, step);
    ck_assert_ptr_null(model_pipeline_job(typed_run, typed_step, outputs, &error));
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    error = ERROR_INIT;
    ck_assert_int_eq(
        model_pipeline_should_run(typed_run, typed_step, outputs, &(bool){false}, &error), -1);
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    json_decref(run);
    json_decref(step);
    json_decref(outputs);
    json_decref(document);
}
END_TEST

/* ---- patches */

/* Takes ownership of `containers`. */
static enum error_code merge_containers(json_t *containers)
{
    struct error error = ERROR_INIT;
    json_t *document = job();
    json_t *patch =
        json_pack("{s:{s:{s:{s:o}}}}", "spec", "template", "spec", "containers", containers);
    json_object_set_new(container_of(document), "env", variables(3000));
    (void)model_patch_strategic(document, patch, model_kind_job.schema, &error);
    json_decref(patch);
    json_decref(document);
    return error.code;
}

START_TEST(long_lists_are_rejected_before_they_are_merged)
{
    ck_assert_int_eq(
        merge_containers(json_pack("[{s:s, s:o}]", "name", "c", "env", variables(3000))),
        ERROR_NONE);
    ck_assert_int_eq(
        merge_containers(json_pack("[{s:s, s:o}]", "name", "c", "env", variables(6002))),
        ERROR_LIMIT);
    json_t *again = json_array();
    for (int i = 0; i < 32; i++)
        json_array_append_new(again, json_pack("{s:s, s:o}", "name", "c", "env", variables(1)));
    ck_assert_int_eq(merge_containers(again), ERROR_LIMIT);
}
END_TEST

START_TEST(a_json_patch_cannot_nest_without_limit)
{
    struct error error = ERROR_INIT;
    json_t *document = json_pack("{s:{}}", "x"), *patch = json_array();
    for (int i = 0; i < MODEL_DEPTH_MAX; i++) {
        json_array_append_new(patch,
                              json_pack("{s:s, s:s, s:{}}", "op", "add", "path", "/y", "value"));
        json_array_append_new(
            patch, json_pack("{s:s, s:s, s:s}", "op", "move", "from", "/x", "path", "/y/a"));
        json_array_append_new(
            patch, json_pack("{s:s, s:s, s:s}", "op", "move", "from", "/y", "path", "/x"));
    }
    ck_assert_int_eq(model_patch_json(&document, patch, &error), -1);
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    json_decref(patch);
    json_decref(document);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/bounds");
    TCase *tcase = tcase_create("bounds");
    tcase_add_test(tcase, values_and_depth_are_counted_before_parsing);
    tcase_add_test(tcase, a_field_without_a_limit_has_the_default);
    tcase_add_test(tcase, lists_within_their_limits_can_exceed_the_object_limit);
    tcase_add_test(tcase, affinity_rules_share_one_limit);
    tcase_add_test(tcase, checks_between_fields_wait_until_the_fields_are_valid);
    tcase_add_loop_test(tcase, annotations_are_validated_in_objects_and_templates, 0,
                        ARRAY_LENGTH(annotations));
    tcase_add_test(tcase, a_grid_cannot_blow_up_its_template);
    tcase_add_test(tcase, parameters_cannot_blow_up_a_step);
    tcase_add_test(tcase, long_lists_are_rejected_before_they_are_merged);
    tcase_add_test(tcase, a_json_patch_cannot_nest_without_limit);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
