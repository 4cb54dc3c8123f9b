/* Tests nodes with different object limits (proto/state.md 7). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "shoal/problems.h"
#include "tests/unit/core/step/cluster.h"

static struct cluster cluster;

static const struct response *write_object(enum core_verb verb, unsigned number)
{
    char key[40];
    TEXT_FORMAT(key, "configmaps/n%u/a", number);
    uint64_t request =
        cluster_write(&cluster, 0, verb, key, verb == CORE_DELETE ? "" : "{}", CORE_ACK_LOCAL, 0);
    cluster_run(&cluster, 20);
    return cluster_response(&cluster, request);
}

static struct limit_usage objects(void)
{
    struct limits limits = {0};
    core_measure_limits(cluster.peers[0].core, &limits);
    return limits.of[LIMIT_OBJECTS];
}

/* Returns true if peer 0 reports a problem that starts with `text`. */
static bool reports(const char *text)
{
    cluster_run(&cluster, 3000);
    const struct core_member_details member =
        core_member_details(cluster.peers[0].core, cluster.peers[0].node);
    for (size_t i = 0; i < member.problems_count; i++) {
        struct bytes message = member.problems[i].message;
        if (message.size_bytes >= strlen(text) && memcmp(message.data, text, strlen(text)) == 0)
            return true;
    }
    return false;
}

START_TEST(the_smallest_limit_applies_and_a_node_that_is_too_small_is_reported)
{
    cluster_init(&cluster, 2, 1000);
    cluster_start(&cluster, 0);
    ck_assert_uint_eq(objects().max, 100000);
    for (unsigned i = 0; i < 6; i++)
        ck_assert_int_eq(write_object(CORE_CREATE, i)->code, ERROR_NONE);

    cluster.peers[1].objects_max = 5;
    cluster_start(&cluster, 1);
    ck_assert(reports("node p1 can hold 5 objects"));
    ck_assert_uint_eq(objects().used, 6);
    ck_assert_int_eq(write_object(CORE_DELETE, 0)->code, ERROR_NONE);
    ck_assert(!reports("node p1"));
    ck_assert_ptr_nonnull(strstr(write_object(CORE_CREATE, 6)->text, "limit of 5 objects"));

    cluster_kill(&cluster, 1);
    cluster.peers[1].objects_max = 50;
    cluster_start(&cluster, 1);
    cluster_agree(&cluster, 20000);
    ck_assert_int_eq(write_object(CORE_CREATE, 6)->code, ERROR_NONE);
    cluster_fini(&cluster);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/capacity");
    TCase *tcase = tcase_create("capacity");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, the_smallest_limit_applies_and_a_node_that_is_too_small_is_reported);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
