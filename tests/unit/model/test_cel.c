/* Tests CEL against the results of kube-apiserver, which tests/release/cel records, and its limits.
 */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/cel.h"
#include "tests/unit/model/support.h"

#define DIRECTORY MANIFESTS "/../cel/"
#define STEPS     20000000

static struct cel_budget budget;
static struct error error;

static void reset(void)
{
    budget = (struct cel_budget){.cost_left = CEL_OBJECT_COST_MAX, .steps_left = STEPS};
    error = ERROR_INIT;
}

/* Returns "true", "false" or the message of the error, for a rule. */
static const char *run(const char *source, const struct cel_variable *variables,
                       const json_t *const *values, size_t count)
{
    struct cel_program *program = NULL;
    json_t *result = NULL;
    if (cel_compile(source, variables, count, &budget, &program, &error) < 0)
        return error.message;
    const char *text = "cel expression must evaluate to a bool";
    struct cel_evaluation *evaluation = cel_evaluation_new(variables, values, count, &budget);
    if (variables->type_name != NULL &&
        cel_estimate_cost(program, variables, 1, &budget) > 10000000)
        text = "estimated rule cost exceeds";
    else if (string_equal(cel_program_type(program), "bool"))
        text = cel_evaluate(evaluation, program, &result, &error) < 0 ? error.message
               : json_is_true(result)                                 ? "true"
                                                                      : "false";
    json_decref(result);
    cel_evaluation_free(evaluation);
    cel_program_free(program);
    return text;
}

/* Returns true if Shoal agrees with a line of the table, and prints the difference otherwise. */
static bool agrees(const json_t *row, const json_t *self)
{
    const struct cel_variable variable = {
        .name = "self", .schema = json_object_get(self, "schema"), .type_name = "selfType"};
    const json_t *value = json_object_get(self, "value"), *recorded = json_array_get(row, 1);
    const char *expression = json_text(json_array_get(row, 0));
    const char *expected = json_is_string(recorded) ? json_text(recorded)
                           : json_is_true(recorded) ? "true"
                                                    : "false";
    reset();
    const char *result = run(expression, &variable, &value, 1);
    const long long cost = CEL_OBJECT_COST_MAX - budget.cost_left;
    const long long expected_cost = json_integer_value(json_array_get(row, 2));
    /* Shoal reports only the first syntax error. */
    const bool is_same = strstr(result, "Syntax error") != NULL
                             ? string_has_prefix(expected, result)
                             : string_equal(expected, result);
    if (is_same && (json_is_string(recorded) || cost == expected_cost))
        return true;
    fprintf(stderr, "%s\n  expected %s (cost %lld)\n  but got  %s (cost %lld)\n", expression,
            expected, expected_cost, result, cost);
    return false;
}

START_TEST(results_and_costs_are_those_of_kube_apiserver)
{
    size_t size_bytes = 0, rows_count = 0, failed_count = 0;
    char *table = read_file(DIRECTORY "results.jsonl", &size_bytes);
    json_t *self = json_load_file(DIRECTORY "self.json", 0, NULL);
    for (char *line = strtok(table, "\n"); line != NULL; line = strtok(NULL, "\n"), rows_count++) {
        json_t *row = json_loads(line, 0, NULL);
        ck_assert_msg(json_array_size(row) >= 2, "not recorded: %s", line);
        failed_count += !agrees(row, self);
        json_decref(row);
    }
    ck_assert_uint_eq(failed_count, 0);
    ck_assert_uint_ge(rows_count, 300);
    json_decref(self);
    mem_free(table);
}
END_TEST

/* Each expression is a start, `count` openings, a middle, `count` closings and an end. */
static const struct {
    const char *start, *opening, *middle, *closing, *end;
    int count;
    const char *result;
} hostile[] = {
    {"", "(", "true", ")", "", 200, "true"},
    {"", "(", "true", ")", "", 40000, "max recursion depth exceeded"},
    {"", "[", "", "]", "", 40000, "max recursion depth exceeded"},
    {"", "1+", "1", "", " > 0", 40000, "max recursion depth exceeded"},
    {"self", ".a", "", "", "", 40000, "max recursion depth exceeded"},
    {"", "true?true:", "true", "", "", 9000, "max recursion depth exceeded"},
    {"", "!", "true", "", "", 90000, "true"},
    {"", "true&&", "true", "", "", 15000, "true"},
    {"", " ", "true", "", "", CEL_SOURCE_BYTES_MAX, "at most 100000 bytes"},
    {"", "[1,2,3,4].all(x,", "true", ")", "", 30, "actual cost limit exceeded"},
    /* This loop has almost no cost. */
    {"", "self.list.exists_one(x,", "false", ")", "", 2, "work limit exceeded"},
    /* These double a type, a list and a value that is compared. */
    {"[1]", ".map(x,{x:x})", "", "", " == []", 60, "work limit exceeded"},
    {"[[1]]", ".map(x,x+x)", "", "", " == []", 60, "memory limit exceeded"},
    {"[1]", ".map(x,dyn([x,x]))", "", "", ".all(x, x == x)", 60, "work limit exceeded"},
    {"[1]", ".map(x,dyn({{{{x:1}:1}:1}:1}))", "", "", ".all(x, x == x)", 100,
     "max recursion depth exceeded"},
    {"self.text.replace('a', self.text) == ''", "", "", "", "", 0, "limit exceeded"},
    {"self.text.matches('^(a+)+b')", "", "", "", "", 0, "false"},
    {"self.text.matches('(a?){1000}b')", "", "", "", "", 0, "match limit exceeded"},
    {"self.text.findAll('a*b|a').size() > 0", "", "", "", "", 0, "work limit exceeded"},
    {"'a'.matches('((a{999}){999}){999}')", "", "", "", "", 0, "invalid matches argument"},
    {"format.uri().validate('/%aé').value()[0].endsWith('%a?\"')", "", "", "", "", 0, "true"},
    {"'a\\000!'.matches('^a$')", "", "", "", "", 0, "false"},
    {"quantity('1e999999999').add(1).isGreaterThan(quantity('1e-999999999'))", "", "", "", "", 0,
     "true"},
};

static json_t *large_value(void)
{
    enum { SIZE = 20000 };
    char text[SIZE];
    json_t *list = json_array();
    memset(text, 'a', SIZE);
    for (int i = 0; i < SIZE; i++)
        json_array_append_new(list, json_integer(i));
    return json_pack("{s:s#, s:o}", "text", text, SIZE, "list", list);
}

START_TEST(a_hostile_expression_meets_a_limit)
{
    struct buf source = BUF_INIT;
    json_t *self = large_value();
    buf_append_text(&source, hostile[_i].start);
    for (int i = 0; i < hostile[_i].count; i++)
        buf_append_text(&source, hostile[_i].opening);
    buf_append_text(&source, hostile[_i].middle);
    for (int i = 0; i < hostile[_i].count; i++)
        buf_append_text(&source, hostile[_i].closing);
    buf_append_text(&source, hostile[_i].end);
    const char *result =
        run(buf_text(&source), &(struct cel_variable){.name = "self"}, (const json_t *[]){self}, 1);
    ck_assert_msg(strstr(result, hostile[_i].result) != NULL, "%.200s", result);
    buf_fini(&source);
    json_decref(self);
}
END_TEST

START_TEST(the_budget_cannot_be_absorbed)
{
    const char *source = "self.list.all(x, x >= 0) || true";
    const struct cel_variable variable = {.name = "self"};
    json_t *self = large_value();
    budget.cost_left = 1000;
    run(source, &variable, (const json_t *[]){self}, 1);
    ck_assert_int_eq(error.code, ERROR_LIMIT);
    ck_assert_int_lt(budget.cost_left, 0);
    json_decref(self);
}
END_TEST

/* The work of each of these, in steps. Their cost in Kubernetes' terms is much lower. */
static const struct {
    const char *source;
    int64_t steps_min;
} slow[] = {
    {"duration(self.text.replace('a', '0h')) > duration('1s')", 300000},
    {"self.text", 5000},
    {"'a'.matches('[' + self.text.substring(16000).replace('a', '[:') + 'a]')", 200000},
    {"[ip('::1')].all(a, self.list.all(x, string(a) != ''))", 2000000},
    {"self.list.all(x, !format.named('').hasValue())", 800000},
};

START_TEST(slow_functions_are_charged_for_their_work)
{
    const struct cel_variable variable = {.name = "self"};
    json_t *self = large_value(), *result = NULL;
    const json_t *values[] = {self};
    struct cel_program *program = NULL;
    ck_assert_int_eq(cel_compile(slow[_i].source, &variable, 1, &budget, &program, &error), 0);
    struct cel_evaluation *evaluation = cel_evaluation_new(&variable, values, 1, &budget);
    ck_assert_int_eq(cel_evaluate(evaluation, program, &result, &error), 0);
    ck_assert_int_ge(STEPS - budget.steps_left, slow[_i].steps_min);
    cel_evaluation_free(evaluation);
    cel_program_free(program);
    json_decref(result);
    json_decref(self);
}
END_TEST

START_TEST(a_transition_rule_sees_the_old_resource)
{
    json_t *self = json_pack("{s:s, s:{s:s}}", "kind", "Cat", "metadata", "name", "tom");
    json_t *schema = json_pack("{s:s}", "type", "object");
    const struct cel_variable variables[] = {
        {.name = "self", .schema = schema, .is_resource = true},
        {.name = "oldSelf", .schema = schema, .is_resource = true, .is_optional = true}};
    const char *source = "oldSelf.metadata.name.orValue('none') == 'tom'";
    struct cel_program *program = NULL;
    ck_assert_str_eq(run(source, variables, (const json_t *[]){self, self}, 2), "true");
    ck_assert_str_eq(run(source, variables, (const json_t *[]){self, NULL}, 2), "false");
    ck_assert_int_eq(cel_compile(source, variables, 2, &budget, &program, &error), 0);
    ck_assert(!cel_program_uses(program, 0) && cel_program_uses(program, 1));
    cel_program_free(program);
    json_decref(schema);
    json_decref(self);
}
END_TEST

START_TEST(a_policy_variable_is_evaluated_once_and_on_demand)
{
    json_t *object = large_value(), *message = NULL;
    struct cel_variable variables[] = {
        {.name = "object"}, {.name = "variables.count"}, {.name = "variables.broken"}};
    const char *sources[] = {"object.list.filter(x, x < 2).size()", "object.missing",
                             "'%d+%d'.format([variables.count, variables.count])"};
    const json_t *values[] = {object, NULL, NULL};
    struct cel_program *programs[3];
    for (size_t i = 0; i < 3; i++) {
        ck_assert_int_eq(cel_compile(sources[i], variables, i + 1, &budget, &programs[i], &error),
                         0);
        if (i < 2)
            variables[i + 1].definition = programs[i];
    }
    struct cel_evaluation *evaluation = cel_evaluation_new(variables, values, 3, &budget);
    ck_assert_int_eq(cel_evaluate(evaluation, programs[2], &message, &error), 0);
    ck_assert_str_eq(json_text(message), "2+2");
    ck_assert_int_lt(CEL_OBJECT_COST_MAX - budget.cost_left, 50000);
    ck_assert_str_eq(run("variables.broken == 1", variables, values, 3),
                     "composited variable \"broken\" fails to evaluate: no such key: missing");
    ck_assert_ptr_nonnull(
        strstr(run("variables.count == ''", variables, values, 3), "(int, string)"));
    cel_evaluation_free(evaluation);
    for (size_t i = 0; i < 3; i++)
        cel_program_free(programs[i]);
    json_decref(message);
    json_decref(object);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/cel");
    TCase *tcase = tcase_create("cel");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, reset, NULL);
    tcase_add_test(tcase, results_and_costs_are_those_of_kube_apiserver);
    tcase_add_loop_test(tcase, a_hostile_expression_meets_a_limit, 0, ARRAY_LENGTH(hostile));
    tcase_add_test(tcase, the_budget_cannot_be_absorbed);
    tcase_add_loop_test(tcase, slow_functions_are_charged_for_their_work, 0, ARRAY_LENGTH(slow));
    tcase_add_test(tcase, a_transition_rule_sees_the_old_resource);
    tcase_add_test(tcase, a_policy_variable_is_evaluated_once_and_on_demand);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
