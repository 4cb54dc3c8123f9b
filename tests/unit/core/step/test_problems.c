/* Tests that a node's problems reach every other node, and disappear there when they are
 * cleared. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "shoal/problems.h"
#include "tests/unit/core/step/cluster.h"

static struct cluster cluster;

static void setup(void)
{
    cluster_init(&cluster, 3, 1000);
    for (size_t i = 0; i < 3; i++)
        cluster_start(&cluster, i);
    cluster_agree(&cluster, 10000);
}

static void teardown(void)
{
    cluster_fini(&cluster);
}

/* Waits for changes to spread, and returns peer 0 as `observer` sees it. */
static struct core_member_details seen_by(size_t observer)
{
    struct core_member member;
    cluster_run(&cluster, 3000);
    ck_assert(core_member(cluster.peers[observer].core, cluster.peers[0].node, &member));
    return core_member_details(cluster.peers[observer].core, member.node);
}

static bool equals(struct bytes bytes, const char *text)
{
    return bytes.size_bytes == strlen(text) && memcmp(bytes.data, text, bytes.size_bytes) == 0;
}

/* Reports a problem of peer 0. Returns true if the peer's problem has changed. */
static bool set_problem(const char *reason, enum problem_level level, const char *message)
{
    const struct core_problem before = core_problem(cluster.peers[0].core, reason);
    const struct core_problem problem = core_problem_of(reason, level, message);
    cluster_step(&cluster, 0, &(struct event){.kind = EVENT_PROBLEM, .problem = &problem});
    const struct core_problem after = core_problem(cluster.peers[0].core, reason);
    ck_assert(core_problem_equal(&after, &problem));
    return !core_problem_equal(&before, &after);
}

START_TEST(a_problem_spreads_changes_and_clears)
{
    ck_assert(set_problem("DiskFull", PROBLEM_WARNING, "nearly"));
    ck_assert(!set_problem("DiskFull", PROBLEM_WARNING, "nearly"));
    struct core_member_details member = seen_by(2);
    ck_assert_uint_eq(member.problems_count, 1);
    ck_assert(equals(member.problems[0].reason, "DiskFull") && member.problems[0].warning);

    ck_assert(set_problem("DiskFull", PROBLEM_ERROR, "completely"));
    member = seen_by(1);
    ck_assert_uint_eq(member.problems_count, 1);
    ck_assert(equals(member.problems[0].message, "completely") && !member.problems[0].warning);

    ck_assert(set_problem("DiskFull", PROBLEM_ERROR, NULL));
    ck_assert(!set_problem("DiskFull", PROBLEM_ERROR, ""));
    ck_assert_uint_eq(seen_by(2).problems_count, 0);
}
END_TEST

/* The status also no longer fits in a datagram. */
START_TEST(errors_are_published_when_there_are_too_many_problems)
{
    static char reasons[WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX][16];
    char message[2 * WIRE_PROBLEM_MESSAGE_BYTES_MAX] = "";
    memset(message, 'x', sizeof(message) - 1);
    for (size_t i = 0; i < WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX; i++) {
        TEXT_FORMAT(reasons[i], "Warning%zu", i);
        (void)set_problem(reasons[i], PROBLEM_WARNING, message);
    }
    (void)set_problem("Error", PROBLEM_ERROR, message);
    struct core_member_details member = seen_by(1);
    ck_assert_uint_eq(member.problems_count, WIRE_NODE_STATUS_PROBLEMS_COUNT_MAX);
    ck_assert(equals(member.problems[0].reason, "Error"));
    ck_assert_uint_eq(member.problems[0].message.size_bytes, WIRE_PROBLEM_MESSAGE_BYTES_MAX);
}
END_TEST

START_TEST(members_announce_their_schema)
{
    ck_assert(core_all_support(cluster.peers[1].core, CORE_SCHEMA));
    ck_assert(!core_all_support(cluster.peers[1].core, CORE_SCHEMA + 1));
}
END_TEST

static void announce_schema(uint16_t schema, uint32_t incarnation, enum wire_member_status status)
{
    struct buf payload = BUF_INIT;
    const struct wire_member member = {
        .node = 0x77,
        .generation = 1,
        .incarnation = incarnation,
        .status = status,
        .name = bytes_of_string("other"),
        .address = {.ip = {[10] = 0xff, 0xff, 10, 0, 0, 99}, .port = 1},
        .schema = schema};
    wire_put_member(&payload, &member);
    cluster_step(&cluster, 0,
                 &(struct event){.kind = EVENT_DATAGRAM,
                                 .node = member.node,
                                 .address = {.ip = {[10] = 0xff, 0xff, 10, 0, 0, 99}, .port = 1},
                                 .payload = {payload.data, payload.size_bytes}});
    buf_fini(&payload);
}

START_TEST(a_feature_is_off_until_an_older_member_is_upgraded_or_leaves)
{
    const struct core *core = cluster.peers[0].core;
    announce_schema(CORE_SCHEMA - 1, 0, WIRE_MEMBER_STATUS_ALIVE);
    ck_assert(!core_all_support(core, CORE_SCHEMA));
    ck_assert(core_all_support(core, CORE_SCHEMA - 1));
    if (_i == 0)
        announce_schema(CORE_SCHEMA + 1, 1, WIRE_MEMBER_STATUS_ALIVE);
    else
        announce_schema(CORE_SCHEMA - 1, 1, WIRE_MEMBER_STATUS_LEFT);
    ck_assert(core_all_support(core, CORE_SCHEMA));
    ck_assert(!core_all_support(core, CORE_SCHEMA + 1));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/problems");
    TCase *tcase = tcase_create("problems");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_problem_spreads_changes_and_clears);
    tcase_add_test(tcase, errors_are_published_when_there_are_too_many_problems);
    tcase_add_test(tcase, members_announce_their_schema);
    tcase_add_loop_test(tcase, a_feature_is_off_until_an_older_member_is_upgraded_or_leaves, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
