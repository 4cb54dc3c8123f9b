/* Tests how commands in a project's directory understand names, and respond to wrong ones. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/unit/cli/fake.h"

#define NOTHING {.status = 200, .body = "{\"items\":[]}"}
#define MISSING {.status = 404, .body = "{\"kind\":\"Status\",\"message\":\"pods not found\"}"}
/* The pod, and then each kind of workload. */
#define NO_SUCH_NAME MISSING, MISSING, MISSING, MISSING
#define DEPLOYMENTS  "/apis/apps/v1/namespaces/default/deployments"
#define API                                                                                        \
    "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"api\","          \
    "\"namespace\":\"default\",\"labels\":{\"shoal.dev/compose-project\":\"shop\"}}}"
#define WORKLOADS {.status = 200, .body = "{\"items\":[" API "]}"}, NOTHING, NOTHING, NOTHING
#define REACHED(what)                                                                              \
    {.request = (what), .status = 403, .body = "{\"kind\":\"Status\",\"message\":\"reached\"}"}

static void setup(void)
{
    (void)fake_file("compose.yaml", "{name: shop, services: {api: {image: a}, db: {image: d}}}");
    ck_assert_int_eq(chdir(fake_directory()), 0);
}

static void expect_failure(struct fake_run run, const char *part)
{
    ck_assert_int_ne(run.code, 0);
    EXPECT_HAS(run.err, part);
    fake_run_fini(&run);
}

START_TEST(a_misspelled_service_gets_the_list_of_services)
{
    static const struct fake_exchange lookup[] = {NO_SUCH_NAME},
                                      listed[] = {WORKLOADS, NO_SUCH_NAME};
    const char *const hint = "no service ap; did you mean api? Its services are: api, db";
    expect_failure(FAKE_RUN(lookup, "logs", "ap"), hint);
    expect_failure(FAKE_RUN(lookup, "exec", "ap", "ls"), hint);
    expect_failure(FAKE_RUN(listed, "restart", "-n", "default", "ap"), hint);
    expect_failure(FAKE_RUN_ALONE("compose", "logs", "worker"), "its services are: api, db");
}
END_TEST

START_TEST(a_compose_file_is_not_taken_for_a_manifest)
{
    expect_failure(FAKE_RUN_ALONE("apply", "-f", "compose.yaml"), "`shoal up -f compose.yaml`");
    expect_failure(FAKE_RUN_ALONE("delete", "-f", "compose.yaml"), "`shoal down -f compose.yaml`");
    expect_failure(FAKE_RUN_ALONE("apply", "-f", fake_file("other.yaml", "spec: {}")), "kind");
}
END_TEST

START_TEST(rollback_takes_a_service_unless_a_project_has_its_name)
{
    static const struct fake_exchange service[] = {NOTHING, WORKLOADS,
                                                   REACHED("GET " DEPLOYMENTS "/api")};
    static const struct fake_exchange neither[] = {NOTHING};
    expect_failure(FAKE_RUN(service, "rollback", "api"), "reached");
    expect_failure(FAKE_RUN(neither, "rollback", "blog"), "no revisions of project blog");
}
END_TEST

START_TEST(restart_and_rollback_take_a_kind_and_a_name)
{
    static const struct fake_exchange site[] = {WORKLOADS, REACHED("GET " DEPLOYMENTS "/site")},
                                      none[] = {WORKLOADS};
    expect_failure(FAKE_RUN(site, "restart", "-n", "default", "deploy/site"), "reached");
    expect_failure(FAKE_RUN(site, "rollback", "deployment/site"), "reached");
    expect_failure(FAKE_RUN(none, "rm", "-n", "default", "pvc/data"), "not a pod or a workload");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/names");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, a_misspelled_service_gets_the_list_of_services);
    tcase_add_test(tcase, a_compose_file_is_not_taken_for_a_manifest);
    tcase_add_test(tcase, rollback_takes_a_service_unless_a_project_has_its_name);
    tcase_add_test(tcase, restart_and_rollback_take_a_kind_and_a_name);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
