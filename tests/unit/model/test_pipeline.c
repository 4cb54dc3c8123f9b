/* Tests what runs inherit from their pipelines, and step conditions. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "model/encoding/json_field.h"
#include "src/features/pipelines/model/grid.h"
#include "src/features/pipelines/model/pipeline.h"

static json_t *parse(const char *text)
{
    json_t *json = json_loads(text, 0, NULL);
    ck_assert_ptr_nonnull(json);
    return json;
}

/* Returns "yes", "no", or an error message. */
static const char *decide(const char *when)
{
    static struct error error;
    bool wanted = false;
    json_t *run = parse("{\"spec\":{\"parameters\":[{\"name\":\"least\",\"value\":\"0.9\"}]}}");
    json_t *outputs = parse("{\"test\":{\"accuracy\":\"0.93\",\"name\":\"a > b\"}}");
    json_t *step = json_pack("{s:s}", "when", when);
    KUBE_LOCAL_TREE(pipeline_run, typed_run, run);
    KUBE_LOCAL_TREE(pipeline_step, typed_step, step);
    int result = model_pipeline_should_run(typed_run, typed_step, outputs, &wanted, &error);
    json_decref(run);
    json_decref(outputs);
    json_decref(step);
    return result < 0 ? error.message : wanted ? "yes" : "no";
}

static const struct {
    const char *when, *decision;
} conditions[] = {
    {"$(steps.test.outputs.accuracy) >= $(params.least)", "yes"},
    {"$(steps.test.outputs.accuracy) >= 0.930", "yes"},
    {"$(steps.test.outputs.accuracy) > 0.93", "no"},
    {"$(steps.test.outputs.accuracy)<9.4e-1", "yes"},
    {"$(steps.test.outputs.name) == 'a > b'", "yes"},
    {"$(steps.test.outputs.name) != \"a > b\"", "no"},
    {"$(steps.test.outputs.name) > 1", "'a > b' is not a number, which operator > requires"},
    {"1 <= $(steps.test.outputs.loss)", "step test did not write 'loss=...' to $SHOAL_OUTPUTS"},
    {"10 > 9", "yes"},
    {"-10 > -9", "no"},
    {"-1 < 0.0", "yes"},
    {"+0 == -0.00", "yes"},
    {"100.25 > 100.2", "yes"},
    {"100.25 < 100.2499999999999999999999", "no"},
    {"1e3 == 1000", "yes"},
    {"0.001 == 1E-3", "yes"},
    {"12e-1 == 1.2", "yes"},
    {"1.2.3 == 1.20.3", "no"},
    {"1e == 1", "no"},
    {". == 0", "no"},
    {"nan >= 0", "'nan' is not a number, which operator >= requires"},
    {"1e999999999999 > 0", "'1e999999999999' is not a number, which operator > requires"},
    {"yes == yes", "yes"},
    {"yes == ", "no"},
};

START_TEST(conditions_compare_numbers_exactly_and_strings_literally)
{
    ck_assert_str_eq(decide(conditions[_i].when), conditions[_i].decision);
}
END_TEST

START_TEST(outputs_are_named_lines)
{
    json_t *outputs = model_pipeline_outputs("epoch 1\naccuracy=0.9\n=x\nurl=a=b\nempty=\nlast=1");
    json_t *expected =
        parse("{\"accuracy\":\"0.9\",\"url\":\"a=b\",\"last\":\"1\",\"empty\":\"\"}");
    char *text = json_dumps(outputs, JSON_SORT_KEYS);
    ck_assert_msg(json_equal(outputs, expected), "%s", text);
    free(text);
    json_decref(outputs);
    json_decref(expected);
}
END_TEST

START_TEST(a_truncated_line_is_not_an_output)
{
    char text[MODEL_OUTPUTS_BYTES_MAX + 1] = "a=1\nb=";
    memset(text + strlen(text), 'x', sizeof(text) - 1 - strlen(text));
    json_t *outputs = model_pipeline_outputs(text);
    ck_assert_uint_eq(json_object_size(outputs), 1);
    json_decref(outputs);
}
END_TEST

static const char pipeline[] =
    "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"parameters\":[{\"name\":\"epochs\",\"value\":\"3\"}"
    ",{\"name\":\"data\"}],\"steps\":[{\"name\":\"train\"}]}}";

/* Asserts the run's contents after it inherits from the pipeline, or the error. */
static void expect_fill(const char *parameters, const char *expected)
{
    struct error error = ERROR_INIT;
    json_t *from = parse(pipeline),
           *run = json_pack("{s:{s:o}}", "spec", "parameters", parse(parameters));
    KUBE_LOCAL_TREE(pipeline, typed, from);
    int result = model_pipeline_fill(typed, run, &error);
    char *text = json_dumps(json_object_get(run, "spec"), JSON_SORT_KEYS | JSON_COMPACT);
    ck_assert_str_eq(result < 0 ? error.message : text, expected);
    free(text);
    json_decref(from);
    json_decref(run);
}

START_TEST(a_run_takes_steps_and_defaults_from_its_pipeline)
{
    expect_fill("[{\"name\":\"data\",\"value\":\"x\"}]",
                "{\"parameters\":[{\"name\":\"data\",\"value\":\"x\"},{\"name\":\"epochs\","
                "\"value\":\"3\"}],\"steps\":[{\"name\":\"train\"}]}");
    expect_fill("[{\"name\":\"epochs\",\"value\":\"4\"}]",
                "parameter 'data' has no default and must be set");
    expect_fill("[{\"name\":\"epoch\",\"value\":\"4\"}]",
                "pipeline p has no parameter 'epoch'; did you mean 'epochs'?");
}
END_TEST

START_TEST(each_pod_of_a_grid_has_its_combination)
{
    static const char *const expected[] = {"a 1 $(params.z)", "a 2 $(params.z)",
                                           "$$b 1 $(params.z)", "$$b 2 $(params.z)"};
    json_t *grid = parse("[{\"name\":\"x\",\"values\":[\"a\",\"$b\"]},{\"name\":\"y\",\"values\":["
                         "\"1\",\"2\"]}]");
    char *text = json_dumps(grid, 0);
    ck_assert_uint_eq(model_grid_size(grid), 4);
    for (uint32_t i = 0; i < 4; i++) {
        json_t *template = json_pack("{s:{s:{s:s}}, s:{s:[{s:[s]}]}}", "metadata", "annotations",
                                     MODEL_ANNOTATION_GRID, text, "spec", "containers", "args",
                                     "$(params.x) $(params.y) $(params.z)");
        model_grid_individualize(template, i);
        const json_t *container = json_array_get(field_at(template, "spec.containers"), 0);
        ck_assert_str_eq(json_string_value(json_array_get(json_object_get(container, "args"), 0)),
                         expected[i]);
        json_decref(template);
    }
    free(text);
    json_decref(grid);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/pipeline");
    TCase *tcase = tcase_create("pipeline");
    tcase_add_loop_test(tcase, conditions_compare_numbers_exactly_and_strings_literally, 0,
                        ARRAY_LENGTH(conditions));
    tcase_add_test(tcase, outputs_are_named_lines);
    tcase_add_test(tcase, a_truncated_line_is_not_an_output);
    tcase_add_test(tcase, a_run_takes_steps_and_defaults_from_its_pipeline);
    tcase_add_test(tcase, each_pod_of_a_grid_has_its_combination);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
