/* Tests what a PipelineRun inherits from its Pipeline, through the API of a single agent. */
#include <check.h>
#include <string.h>

#include "tests/unit/api/client.h"

#define PIPELINES "/apis/shoal.dev/v1/namespaces/default/pipelines"
#define RUNS      "/apis/shoal.dev/v1/namespaces/default/pipelineruns"
#define PIPELINE(epochs)                                                                           \
    "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"parameters\":[{\"name\":\"data\"},{\"name\":"      \
    "\"epochs\",\"value\":\"" epochs "\"}],\"steps\":[{\"name\":\"a\",\"template\":{\"spec\":{"    \
    "\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}}]}}"
#define RUN(name, parameters)                                                                      \
    "{\"apiVersion\":\"shoal.dev/v1\",\"kind\":\"PipelineRun\",\"metadata\":{\"name\":\"" name     \
    "\"},\"spec\":{\"pipeline\":\"p\",\"parameters\":[" parameters "]}}"
#define DATA "{\"name\":\"data\",\"value\":\"x\"}"

static struct rig rig;
static struct response response;

static void setup(void)
{
    rig_init(&rig);
}
static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

static void expect_text(const char *text)
{
    ck_assert_msg(strstr(response.text, text) != NULL, "no %s in\n%s", text, response.text);
}

START_TEST(a_run_keeps_its_initial_spec)
{
    again("POST", PIPELINES, PIPELINE("3"), 201);
    again("POST", RUNS, RUN("r", DATA), 201);
    expect_text("{\"name\":\"epochs\",\"value\":\"3\"}");
    expect_text("\"steps\":[{\"name\":\"a\"");
    expect_text("\"kind\":\"Pipeline\",\"name\":\"p\"");
    again("PUT", PIPELINES "/p", PIPELINE("4"), 200);
    again("PUT", RUNS "/r", RUN("r", DATA), 200); /* Applying it again changes nothing. */
    expect_text("{\"name\":\"epochs\",\"value\":\"3\"}");
    again("PUT", RUNS "/r", RUN("r", "{\"name\":\"data\",\"value\":\"y\"}"), 422);
    expect_text("field is immutable; start a new run");
}
END_TEST

START_TEST(parameters_are_validated)
{
    again("POST", RUNS, RUN("r", DATA), 422);
    expect_text("pipeline 'p' not found in this namespace");
    again("POST", PIPELINES, PIPELINE("3"), 201);
    again("POST", RUNS, RUN("r", ""), 422);
    expect_text("parameter 'data' has no default and must be set");
    again("POST", RUNS, RUN("r", DATA ",{\"name\":\"epoch\",\"value\":\"4\"}"), 422);
    expect_text("pipeline p has no parameter 'epoch'; did you mean 'epochs'?");
}
END_TEST

START_TEST(steps_get_the_defaults_of_the_namespace_and_obey_its_limits)
{
#define RANGE(more)                                                                                \
    "{\"metadata\":{\"name\":\"r\"},\"spec\":{\"limits\":[{\"type\":\"Container\",\"default\":{"   \
    "\"cpu\":\"500m\"}}" more "]}}"
#define RANGES "/api/v1/namespaces/default/limitranges"
    again("POST", RANGES, RANGE(",{\"type\":\"Pod\",\"max\":{\"cpu\":\"100m\"}}"), 201);
    again("POST", PIPELINES, PIPELINE("3"), 403);
    expect_text("maximum cpu usage per Pod is 100m, but limit is 500m");
    again("PUT", RANGES "/r", RANGE(""), 200);
    again("POST", PIPELINES, PIPELINE("3"), 201);
    expect_text("\"limits\":{\"cpu\":\"500m\"}");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/pipelines");
    TCase *tcase = tcase_create("pipelines");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_run_keeps_its_initial_spec);
    tcase_add_test(tcase, parameters_are_validated);
    tcase_add_test(tcase, steps_get_the_defaults_of_the_namespace_and_obey_its_limits);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
