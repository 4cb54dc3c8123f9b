/* shoal run --image. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "tests/unit/cli/fake.h"

START_TEST(a_dry_run_prints_the_objects)
{
    struct fake_run run = FAKE_RUN_ALONE("run", "--dry-run", "--name=t", "--gpus=4", "--nodes=2",
                                         "--image=i", "--", "torchrun", "--nodes=9");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "name: results-t-1");
    EXPECT_HAS(run.out, "volume-per-index: results");
    EXPECT_HAS(run.out, "completions: 2");
    EXPECT_HAS(run.out, "- torchrun");
    EXPECT_HAS(run.out, "PET_NPROC_PER_NODE");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("run", "--dry-run", "--nodes=2", "--volume=nfs:/results",
                         "--toleration-seconds=15", "--image=i");
    EXPECT_HAS(run.out, "tolerationSeconds: 15");
    EXPECT_HAS(run.out, "claimName: nfs");
    EXPECT_HAS_NOT(run.out, "results-");
    fake_run_fini(&run);
}
END_TEST

static const char *const mistakes[][3] = {
    {"--nodes=2", "i", "--nodes requires --image"},
    {"--nodes=0", "--image=i", "--nodes must be"},
    {"--toleration-seconds=1m", "--image=i", "must be a number of seconds"},
    {"-i", "--image=i", "cannot be combined"},
    {"--volume=./a:/a", "--image=i", "must be PVC:PATH"},
    {"--volume=a:/a:ro", "--image=i", "must be PVC:PATH"},
    {"--image=i", "true", "is not sent"},
};

START_TEST(mistakes_send_nothing)
{
    ck_assert_int_eq(chdir("/"), 0);
    struct fake_run run = FAKE_RUN_ALONE("run", mistakes[_i][0], mistakes[_i][1]);
    ck_assert_int_ne(run.code, 0);
    EXPECT_HAS(run.err, mistakes[_i][2]);
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_job_outlives_an_error_of_the_client)
{
    static const struct fake_exchange script[] = {
        {.status = 201, .body = "{}"}, /* The dry run. */
        {.status = 200, .body = "{}"}, /* The PVC exists. */
        {.request = "POST /apis/batch/v1/namespaces/default/jobs", .status = 201, .body = "{}"},
        {.status = 200, .body = "{}"},
        {.status = 200, .body = "{\"items\":[]}"},
        {.status = 200, .body = "{\"queue\":{\"total\":3,\"items\":[{\"position\":2}]}}"},
        {.status = 401},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--rm", "--no-upload", "--image=i");
    ck_assert_int_eq(run.code, 125);
    EXPECT_HAS(run.err, "position 2 of 3");
    EXPECT_HAS(run.err, "The Job continues");
    fake_run_fini(&run);
}
END_TEST

START_TEST(the_result_survives_a_restart_of_the_agent)
{
    static const struct fake_exchange script[] = {
        {.status = 201, .body = "{}"},
        {.status = 200, .body = "{}"},
        {.status = 201, .headers = "Warning: 299 - \"no such class\"\r\n", .body = "{}"},
        {.body = "HTTP/1.1 200", .hang_up = true},
        {.status = 502},
        {.status = 200,
         .body = "{\"status\":{\"conditions\":[{\"type\":\"Complete\",\"status\":\"True\"}]}}"},
        {.status = 200, .body = "{\"items\":[]}"},
    };
    struct fake_run run = FAKE_RUN(script, "run", "--no-upload", "--image=i");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.err, "no such class");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_pod_outlives_the_connection_to_its_node)
{
    static const struct fake_exchange script[] = {
        {.status = 201, .body = "{\"metadata\":{\"name\":\"p\"}}"},
        {.status = 200, .body = "{\"status\":{\"phase\":\"Running\"}}"},
        {.body = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", .hang_up = true},
    };
    struct fake_run run = FAKE_RUN(script, "run", "i");
    ck_assert_int_eq(run.code, 125);
    EXPECT_HAS(run.err, "shoal logs -f p -n default");
    fake_run_fini(&run);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/run");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, a_dry_run_prints_the_objects);
    tcase_add_loop_test(tcase, mistakes_send_nothing, 0, ARRAY_LENGTH(mistakes));
    tcase_add_test(tcase, a_job_outlives_an_error_of_the_client);
    tcase_add_test(tcase, the_result_survives_a_restart_of_the_agent);
    tcase_add_test(tcase, a_pod_outlives_the_connection_to_its_node);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
