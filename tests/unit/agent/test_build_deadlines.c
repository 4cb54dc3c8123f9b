#include <check.h>
#include <stdlib.h>

#include "src/features/builds/agent/build_deadlines.h"

#define MINUTE_MS ((uint64_t)60000)

START_TEST(only_the_builds_of_namespaces_have_a_time_limit)
{
    ck_assert(!build_is_overdue("shop", 119 * MINUTE_MS));
    ck_assert(build_is_overdue("shop", 121 * MINUTE_MS));
    ck_assert(!build_is_overdue(NULL, UINT64_MAX));
}
END_TEST

START_TEST(a_slow_start_does_not_count_against_the_client)
{
    struct runtime_container_status container = {.state = RUNTIME_CONTAINER_WAITING};
    const struct runtime_status pod = {.containers = &container, .containers_count = 1};
    ck_assert(!build_client_is_overdue(&pod, 5 * MINUTE_MS));
    ck_assert(build_client_is_overdue(&pod, 11 * MINUTE_MS));

    container.state = RUNTIME_CONTAINER_RUNNING;
    container.started_wall_ms = 4 * MINUTE_MS;
    ck_assert(!build_client_is_overdue(&pod, 4 * MINUTE_MS + 29000));
    ck_assert(build_client_is_overdue(&pod, 4 * MINUTE_MS + 31000));

    container.state = RUNTIME_CONTAINER_TERMINATED;
    container.last.finished_wall_ms = 5 * MINUTE_MS;
    ck_assert(!build_client_is_overdue(&pod, 5 * MINUTE_MS + 29000));
    ck_assert(build_client_is_overdue(&pod, 5 * MINUTE_MS + 31000));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("build_deadlines");
    TCase *tcase = tcase_create("deadlines");
    tcase_add_test(tcase, only_the_builds_of_namespaces_have_a_time_limit);
    tcase_add_test(tcase, a_slow_start_does_not_count_against_the_client);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
