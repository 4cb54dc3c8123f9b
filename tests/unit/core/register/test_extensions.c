/* Tests lease extensions and slow disks (proto/registers.md 3.3 and 5.5). */
#include <stdlib.h>

#include "base/memory.h"
#include "tests/unit/core/register/group.h"

#define KEY      "pods/a/db-0"
#define LEASE_MS 5000

static struct wire_chosen_ballot acquire(struct group *group, uint32_t node)
{
    ck_outcome(group_acquire(group, node, KEY, "me", LEASE_MS), REGISTER_DONE);
    return group->result.ballot;
}

static enum register_outcome extend(struct group *group, uint32_t node,
                                    struct wire_chosen_ballot ballot)
{
    return group_ask(group, node,
                     (struct register_request){.verb = REGISTER_EXTEND,
                                               .key = text_bytes(KEY),
                                               .duration_ms = LEASE_MS,
                                               .ballot = ballot});
}

static void keep_extending(struct group *group, uint32_t node, struct wire_chosen_ballot ballot)
{
    for (int i = 0; i < 10; i++) {
        group_run(group, 1000);
        ck_outcome(extend(group, node, ballot), REGISTER_DONE);
    }
}

static enum register_outcome take(struct group *group, uint32_t node)
{
    return group_acquire(group, node, KEY, "you", LEASE_MS);
}

START_TEST(extensions_and_failed_takeovers_need_no_disk)
{
    struct group *group = group_new(3, 3);
    const struct wire_chosen_ballot ballot = acquire(group, 0);
    const uint64_t written = group->nodes[1].persist_sequence;
    for (uint32_t i = 0; i < 3; i++)
        group->nodes[i].slow_disk = true;
    keep_extending(group, 0, ballot);
    ck_assert_uint_gt(group->result.holds_until_boot_ms, group->now_ms + LEASE_MS / 2);
    ck_outcome(take(group, 1), REGISTER_CONFLICT);
    ck_outcome(extend(group, 0, ballot), REGISTER_DONE);
    ck_assert_uint_eq(group->nodes[1].persist_sequence, written);
    group_free(group);
}
END_TEST

START_TEST(another_node_releases_a_lease_only_once_its_extensions_have_stopped)
{
    struct group *group = group_new(3, 3);
    const struct wire_chosen_ballot ballot = acquire(group, 0);
    const struct register_request release = {.verb = REGISTER_RELEASE,
                                             .key = text_bytes(KEY),
                                             .token = group->result.value.lease.token,
                                             .age_ms_min = 2000};
    keep_extending(group, 0, ballot);
    ck_outcome(group_ask(group, 1, release), REGISTER_CONFLICT);
    ck_outcome(extend(group, 0, ballot), REGISTER_DONE);
    group_run(group, 2100);
    ck_outcome(take(group, 2), REGISTER_CONFLICT);
    ck_outcome(group_ask(group, 1, release), REGISTER_DONE);
    ck_outcome(extend(group, 0, ballot), REGISTER_CONFLICT);
    ck_outcome(take(group, 2), REGISTER_DONE);
    group_free(group);
}
END_TEST

/* Node 2 misses all extensions, and node 1 is the only other voter that it can ask. */
START_TEST(one_voter_of_a_quorum_upholds_an_extension)
{
    struct group *group = group_new(3, 3);
    const struct wire_chosen_ballot ballot = acquire(group, 0);
    group->nodes[2].cut = group->nodes[2].seems_live = true;
    keep_extending(group, 0, ballot);
    const boot_ms_t until_boot_ms = group->result.holds_until_boot_ms;
    group->nodes[0].cut = true;
    group->nodes[2].cut = false;
    if (_i == 1)
        group_restart(group, 1);
    while (take(group, 2) != REGISTER_DONE)
        group_run(group, 100);
    ck_assert_uint_gt(group->now_ms, until_boot_ms);
    ck_assert_uint_lt(group->now_ms, until_boot_ms + 1000);
    group->nodes[0].cut = false;
    if (_i == 1)
        group_restart(group, 1);
    ck_outcome(extend(group, 0, ballot), REGISTER_CONFLICT);
    group_free(group);
}
END_TEST

static bool always(void *context, const struct register_idle *idle)
{
    return true;
}

START_TEST(a_voter_that_missed_the_extensions_does_not_collect_the_lease)
{
    struct group *group = group_new(3, 3);
    const struct wire_chosen_ballot ballot = acquire(group, 0);
    group->nodes[2].seems_live = true;
    group->is_obsolete = always;
    for (int i = 0; i < 30; i++) {
        group->nodes[2].cut = true;
        ck_outcome(extend(group, 0, ballot), REGISTER_DONE);
        group->nodes[2].cut = false;
        group_run(group, 1000);
    }
    group_free(group);
}
END_TEST

START_TEST(a_restarted_holder_joins_its_lease_and_gets_no_time_from_that)
{
    struct group *group = group_new(3, 3);
    struct register_request request = {.verb = REGISTER_ACQUIRE,
                                       .key = text_bytes(KEY),
                                       .holder = text_bytes("me"),
                                       .duration_ms = LEASE_MS,
                                       .joins = true};
    ck_outcome(group_ask(group, 0, request), REGISTER_DONE);
    const uint64_t token = group->result.value.lease.token;
    group_restart(group, 0);
    ck_outcome(group_ask(group, 0, request), REGISTER_DONE);
    ck_assert_uint_eq(group->result.holds_until_boot_ms, 0);
    ck_assert_uint_eq(group->result.value.lease.token, token);
    request.ballot = group->result.ballot;
    ck_outcome(extend(group, 0, request.ballot), REGISTER_DONE);
    ck_outcome(group_ask(group, 0, request), REGISTER_DONE); /* There is no later ballot. */
    ck_assert_uint_gt(group->result.value.lease.token, token);
    group_free(group);
}
END_TEST

/* Node 0 has missed the last write, so only nodes 1 and 2 together show that it was chosen. */
START_TEST(a_read_needs_no_disk_after_one_lost_message)
{
    struct group *group = group_new(3, 3);
    ck_outcome(group_write(group, 0, KEY, "old", 0), REGISTER_DONE);
    group->nodes[0].cut = group->nodes[0].seems_live = true;
    ck_outcome(group_write(group, 1, KEY, "new", 1), REGISTER_DONE);
    group->nodes[0].cut = false;
    for (uint32_t i = 0; i < 3; i++)
        group->nodes[i].slow_disk = true;
    group_submit(group, 0,
                 (struct register_request){.verb = REGISTER_READ, .key = text_bytes(KEY)});
    group_lose_last(group);
    group_run(group, 1000);
    ck_assert(group->answered);
    ck_assert_str_eq(group_body(group), "new");
    ck_outcome(extend(group, 0, group->result.ballot), REGISTER_DONE);
    group_free(group);
}
END_TEST

START_TEST(only_the_holders_own_writes_let_extensions_continue)
{
    struct group *group = group_new(3, 3);
    ck_outcome(group_write(group, 0, KEY, "here", 0), REGISTER_DONE);
    const struct wire_chosen_ballot ballot = group->result.ballot;
    struct register_request write = {.verb = REGISTER_WRITE,
                                     .key = text_bytes(KEY),
                                     .body = text_bytes("changed"),
                                     .check_sequence = true,
                                     .sequence = 1,
                                     .preserves_lease = true};
    ck_outcome(group_ask(group, 0, write), REGISTER_DONE);
    keep_extending(group, 0, ballot);
    write.sequence = 2;
    write.preserves_lease = false;
    write.age_ms_min = LEASE_MS;
    ck_outcome(group_ask(group, 1, write), REGISTER_CONFLICT);
    group_run(group, LEASE_MS);
    ck_outcome(group_ask(group, 1, write), REGISTER_DONE);
    ck_outcome(extend(group, 0, ballot), REGISTER_CONFLICT);
    group_free(group);
}
END_TEST

START_TEST(a_new_roster_ends_extensions_and_waits_for_the_last_one)
{
    struct group *group = group_new(3, 3);
    const struct wire_chosen_ballot ballot = acquire(group, 0);
    group->nodes[2].cut = true;
    keep_extending(group, 0, ballot);
    group_reset(group, 2);
    ck_outcome(take(group, 2), REGISTER_CONFLICT);
    group->nodes[2].cut = false;
    group_run(group, 20000);
    ck_outcome(extend(group, 0, ballot), REGISTER_CONFLICT);
    group_free(group);
}
END_TEST

static void use(struct group *group, uint32_t node, enum register_verb verb, uint32_t duration_ms)
{
    const struct register_request request = {.verb = verb,
                                             .key = text_bytes(KEY),
                                             .holder = text_bytes("me"),
                                             .duration_ms = duration_ms,
                                             .joins = true};
    ck_outcome(group_ask(group, node, request), REGISTER_DONE);
}

START_TEST(a_joined_lease_only_grows_and_ends_with_its_last_user)
{
    struct group *group = group_new(3, 3);
    use(group, 0, REGISTER_ACQUIRE, LEASE_MS);
    use(group, 0, REGISTER_ACQUIRE, 2 * LEASE_MS);
    group_run(group, 3 * LEASE_MS);
    use(group, 1, REGISTER_ACQUIRE, LEASE_MS);
    ck_assert_uint_eq(group->result.value.lease.duration_ms, 2 * LEASE_MS);
    const struct wire_chosen_ballot ballot = group->result.ballot;
    use(group, 1, REGISTER_RELEASE, 0);
    use(group, 1, REGISTER_RELEASE, 0);
    ck_outcome(extend(group, 1, ballot), REGISTER_CONFLICT);
    ck_outcome(take(group, 2), REGISTER_CONFLICT);
    use(group, 0, REGISTER_RELEASE, 0);
    ck_outcome(take(group, 2), REGISTER_DONE);
    group_free(group);
}
END_TEST

/* Node 2 misses the extensions. In the end, it and the new voter are the only quorum. */
START_TEST(new_voters_neither_prolong_nor_shorten_a_lease)
{
    struct group *group = group_new(4, 3);
    use(group, 0, REGISTER_ACQUIRE, 60000);
    group->nodes[2].cut = group->nodes[2].seems_live = true;
    keep_extending(group, 0, group->result.ballot);
    const boot_ms_t end_ms = group->now_ms + 60000;
    group->nodes[2].cut = false;
    group->nodes[0].cut = group->nodes[0].gone = true;
    group_run(group, 30000);
    ck_assert(
        register_roster_is_voter(registers_roster(group->nodes[3].registers), group->nodes[3].id));
    group->nodes[1].cut = true;
    while (take(group, 3) != REGISTER_DONE)
        group_run(group, 100);
    ck_assert_uint_gt(group->now_ms, end_ms);
    ck_assert_uint_lt(group->now_ms, end_ms + 2000);
    group_free(group);
}
END_TEST

/* The same holds for a new voter that has missed the copy of the lease. */
START_TEST(one_restarted_voter_does_not_prolong_a_lease)
{
    struct group *group = group_new(3, 3);
    use(group, 0, REGISTER_ACQUIRE, 60000);
    keep_extending(group, 0, group->result.ballot);
    group_run(group, 50000);
    group_restart(group, (uint32_t)_i);
    group_run(group, 9000);
    ck_outcome(take(group, 1), REGISTER_CONFLICT);
    group_run(group, 2000);
    ck_outcome(take(group, 1), REGISTER_DONE);
    group_free(group);
}
END_TEST

START_TEST(an_operation_waits_for_slow_disks_but_not_forever)
{
    struct group *group = group_new(4, 3);
    const struct register_request request = {
        .verb = REGISTER_WRITE, .key = text_bytes(KEY), .body = text_bytes("one")};
    for (uint32_t i = 0; i < 3; i++)
        group->nodes[i].slow_disk = true;
    group_submit(group, 3, request);
    for (int round = 0; round < 2; round++) {
        group_run(group, 8000);
        for (uint32_t i = 0; i < 3; i++)
            group_sync(group, i);
    }
    group_run(group, 10);
    ck_assert(group->answered);
    ck_outcome(group->result.outcome, REGISTER_DONE);
    group->answered = false;
    group_submit(group, 3, request);
    group_run(group, REGISTER_SLOW_MS_MAX + 10);
    ck_assert(group->answered);
    ck_outcome(group->result.outcome, REGISTER_UNAVAILABLE);
    group_free(group);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/register/extensions");
    TCase *tcase = tcase_create("extensions");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, extensions_and_failed_takeovers_need_no_disk);
    tcase_add_test(tcase, another_node_releases_a_lease_only_once_its_extensions_have_stopped);
    tcase_add_loop_test(tcase, one_voter_of_a_quorum_upholds_an_extension, 0, 2);
    tcase_add_test(tcase, a_voter_that_missed_the_extensions_does_not_collect_the_lease);
    tcase_add_test(tcase, a_restarted_holder_joins_its_lease_and_gets_no_time_from_that);
    tcase_add_test(tcase, a_read_needs_no_disk_after_one_lost_message);
    tcase_add_test(tcase, only_the_holders_own_writes_let_extensions_continue);
    tcase_add_test(tcase, a_new_roster_ends_extensions_and_waits_for_the_last_one);
    tcase_add_test(tcase, an_operation_waits_for_slow_disks_but_not_forever);
    tcase_add_test(tcase, a_joined_lease_only_grows_and_ends_with_its_last_user);
    tcase_add_test(tcase, new_voters_neither_prolong_nor_shorten_a_lease);
    tcase_add_loop_test(tcase, one_restarted_voter_does_not_prolong_a_lease, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
