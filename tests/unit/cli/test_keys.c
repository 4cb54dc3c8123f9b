/* Tests the order of the steps of `key rotate` and `key retire`, and what they report. */
#include <stdlib.h>
#include <string.h>

#include "tests/unit/cli/fake.h"

#define RING         "{\"id\":2,\"settled\":true,\"keys\":[{\"id\":1,\"state\":\"opening\"}]}"
#define STEP(action) .request = "POST /shoal/v1/keys", .contains = "\"" action "\""
#define LIST         .request = "GET /shoal/v1/keys"
#define OK           .status = 200, .body = RING
#define RENEWED      .status = 200, .body = "{\"renewed\":true}"
#define UNTIL_REMOVAL                                                                              \
    {LIST, OK}, {STEP("install"), OK}, {STEP("use"), OK}, {STEP("reseal"), OK},                    \
    {                                                                                              \
        LIST, OK                                                                                   \
    }

/* A workstation cannot connect again after that step. */
START_TEST(the_authority_is_replaced_last)
{
    static const struct fake_exchange script[] = {
        UNTIL_REMOVAL, {STEP("remove"), OK}, {LIST, OK}, {STEP("renew"), RENEWED}};
    struct fake_run run = FAKE_RUN(script, "key", "rotate");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "certificate authority was replaced");
    fake_run_fini(&run);
}
END_TEST

START_TEST(an_offline_node_does_not_delay_the_new_authority)
{
    static const struct fake_exchange script[] = {
        UNTIL_REMOVAL,
        {STEP("remove"), .status = 409,
         .body = "{\"kind\":\"Status\",\"code\":409,\"reason\":\"Conflict\",\"message\":\"m3\"}"},
        {STEP("renew"), RENEWED}};
    struct fake_run run = FAKE_RUN(script, "key", "rotate");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.out, "certificate authority was replaced");
    EXPECT_HAS(run.err, "cannot remove key 1");
    fake_run_fini(&run);
}
END_TEST

START_TEST(an_interrupted_rotation_says_how_to_finish)
{
    static const struct fake_exchange script[] = {
        UNTIL_REMOVAL,
        {STEP("remove"), OK},
        {LIST, OK},
        {STEP("renew"), .body = "HTTP/1.1 200 OK\r\n", .hang_up = true}};
    struct fake_run run = FAKE_RUN(script, "key", "rotate");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "as root on a node");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_rotation_does_not_claim_that_old_tokens_are_invalid)
{
    static const struct fake_exchange script[] = {
        UNTIL_REMOVAL,       {STEP("remove"), OK},       {LIST, OK},
        {STEP("renew"), OK}, {STEP("overlap"), RENEWED}, {STEP("overlap"), OK}};
    struct fake_run run = FAKE_RUN(script, "key", "rotate");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "still accepted");
    EXPECT_HAS(run.out, "Earlier join tokens are no longer valid");
    fake_run_fini(&run);
}
END_TEST

#define OVERLAP(keys)                                                                              \
    {LIST, .status = 200,                                                                          \
     .body = "{\"keys\":" keys ",\"authorities\":{\"count\":2,\"signingForMs\":119000}}"}
#define CLIENTS(text) {.request = "GET /shoal/v1/keys/clients", .status = 200, .body = text}

START_TEST(keys_that_may_be_needed_are_not_retired_unasked)
{
    static const struct fake_exchange listed[] = {
        OVERLAP("[{}]"), CLIENTS("{\"complete\":true,\"items\":[{\"name\":\"ann\"}]}")};
    static const struct fake_exchange unknown[] = {OVERLAP("[{}]"), CLIENTS("{\"items\":[]}")};
    struct fake_run run =
        _i == 0 ? FAKE_RUN(listed, "key", "retire") : FAKE_RUN(unknown, "key", "retire");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "Waiting 1 s");
    EXPECT_HAS(run.out, _i == 0 ? "ann" : "incomplete");
    fake_run_fini(&run);
}
END_TEST

#define KEPT                                                                                       \
    .status = 409,                                                                                 \
    .body = "{\"kind\":\"Status\",\"code\":409,\"reason\":\"Conflict\",\"message\":\"m3\"}"

START_TEST(a_data_key_that_is_kept_does_not_keep_the_other_keys)
{
    static const struct fake_exchange script[] = {
        {LIST, OK}, {STEP("install"), OK}, {STEP("use"), OK},       {STEP("reseal"), KEPT},
        {LIST, OK}, {STEP("remove"), OK},  {STEP("renew"), RENEWED}};
    struct fake_run run = FAKE_RUN(script, "key", "rotate");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.out, "certificate authority was replaced");
    EXPECT_HAS(run.err, "shoal key retire");
    fake_run_fini(&run);
}
END_TEST

START_TEST(a_rotation_is_not_complete_while_an_old_cluster_key_remains)
{
    static const struct fake_exchange script[] = {
        OVERLAP("[{},{}]"), CLIENTS("{\"complete\":true}"), {STEP("reseal"), OK},
        {LIST, OK},         {STEP("remove"), KEPT},         {STEP("retire"), OK},
        {LIST, OK}};
    struct fake_run run = FAKE_RUN(script, "key", "retire", "--overlap", "0s");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.out, "No live node accepts the old CA");
    EXPECT_HAS(run.err, "shoal key revoke");
    fake_run_fini(&run);
}
END_TEST

START_TEST(retiring_again_removes_the_keys_of_a_node_that_has_returned)
{
    static const struct fake_exchange script[] = {
        {LIST, .status = 200, .body = "{\"keys\":[{},{}],\"authorities\":{\"count\":1}}"},
        {STEP("reseal"), OK},
        {LIST, OK},
        {STEP("remove"), OK},
        {LIST, OK}};
    struct fake_run run = FAKE_RUN(script, "key", "retire");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "key 1 is removed");
    fake_run_fini(&run);
}
END_TEST

START_TEST(retiring_again_reports_a_data_key_that_is_still_needed)
{
    static const struct fake_exchange refused_or_deferred[] = {
        {STEP("reseal"), KEPT},
        {STEP("reseal"), .status = 200, .body = "{\"hasOldDataKey\":true}"}};
    const struct fake_exchange script[] = {
        {LIST, .status = 200, .body = "{\"keys\":[{}],\"hasOldDataKey\":true}"},
        refused_or_deferred[_i],
        {LIST, .status = 200, .body = "{}"},
        {LIST, OK}};
    struct fake_run run = FAKE_RUN(script, "key", "retire");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "key of the Secrets is kept");
    fake_run_fini(&run);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/keys");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, the_authority_is_replaced_last);
    tcase_add_test(tcase, an_offline_node_does_not_delay_the_new_authority);
    tcase_add_test(tcase, an_interrupted_rotation_says_how_to_finish);
    tcase_add_test(tcase, a_rotation_does_not_claim_that_old_tokens_are_invalid);
    tcase_add_loop_test(tcase, keys_that_may_be_needed_are_not_retired_unasked, 0, 2);
    tcase_add_test(tcase, a_data_key_that_is_kept_does_not_keep_the_other_keys);
    tcase_add_test(tcase, a_rotation_is_not_complete_while_an_old_cluster_key_remains);
    tcase_add_test(tcase, retiring_again_removes_the_keys_of_a_node_that_has_returned);
    tcase_add_loop_test(tcase, retiring_again_reports_a_data_key_that_is_still_needed, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
