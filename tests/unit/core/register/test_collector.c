/* Tests the deletion and garbage collection of registers (proto/registers.md 6). */
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "tests/unit/core/register/group.h"

/* Longer than two passes of a collector that wakes only for the roster. */
#define PASSES_MS 20000

static void expect_records(const struct group *group, uint32_t voters_count, uint64_t count)
{
    for (uint32_t i = 0; i < voters_count; i++)
        ck_assert_uint_eq(group_records(group, i), count);
}

static void expect_absent(struct group *group, uint32_t node, const char *key)
{
    ck_outcome(group_read(group, node, key), REGISTER_DONE);
    ck_assert(!group->result.has_value);
}

static bool always(void *context, const struct register_idle *idle)
{
    return true;
}

START_TEST(a_deleted_register_is_freed_and_its_sequence_keeps_increasing)
{
    struct group *group = group_new(4, 3);
    uint64_t token = 0, sequence = 0;
    for (uint32_t i = 0; i < 12; i++) {
        ck_outcome(group_acquire(group, i % 4, "leases/a/b", "me", 5000), REGISTER_DONE);
        ck_assert_uint_gt(group->result.value.lease.token, token);
        ck_assert_uint_gt(group->result.value.sequence, sequence);
        token = group->result.value.lease.token;
        sequence = group->result.value.sequence;
        ck_outcome(group_delete(group, (i + 1) % 4, "leases/a/b"), REGISTER_DONE);
        group_run(group, 100);
        expect_records(group, 3, 0);
        for (uint32_t node = 0; node < 4 && i % 3 == 0; node++)
            group_restart(group, node);
    }
    ck_outcome(group_delete(group, 0, "leases/a/b"), REGISTER_CONFLICT);
    /* The failed request left a promise, which is kept for as long as its operation can last. */
    group_run(group, REGISTER_SLOW_MS_MAX + PASSES_MS);
    expect_records(group, 3, 0);
    group_free(group);
}
END_TEST

START_TEST(a_tombstone_stays_until_every_voter_has_it)
{
    struct group *group = group_new(3, 3);
    ck_outcome(group_write(group, 0, "r/a", "one", -1), REGISTER_DONE);
    group->nodes[2].slow_disk = true;
    ck_outcome(group_delete(group, 0, "r/a"), REGISTER_DONE);
    group_run(group, PASSES_MS);
    expect_records(group, 3, 1);
    expect_absent(group, 1, "r/a");
    group->nodes[2].slow_disk = false;
    group_run(group, PASSES_MS);
    expect_records(group, 3, 0);
    group_free(group);
}
END_TEST

START_TEST(a_delayed_write_does_not_revive_a_freed_register)
{
    struct group *group = group_new(3, 3);
    struct buf payload = BUF_INIT;
    const struct wire_register_accept accept = {
        .operation = 9,
        .epoch = 1,
        .key = text_bytes("r/a"),
        .ballot = {.counter = (UINT64_C(1) << 40) + 1, .node = 0x101},
        .value = {.sequence = 1, .writer = 0x101, .operation = 9, .body = text_bytes("one")}};
    wire_put_register_accept(&payload, &accept);
    ck_outcome(group_write(group, 0, "r/a", "one", -1), REGISTER_DONE);
    ck_outcome(group_delete(group, 0, "r/a"), REGISTER_DONE);
    group_run(group, 100);
    group_restart(group, 1);
    ck_assert(group_inject(group, 1, 0x101, &payload));
    expect_absent(group, 1, "r/a");
    buf_fini(&payload);
    group_free(group);
}
END_TEST

START_TEST(a_voter_that_returns_does_not_revive_what_was_freed_without_it)
{
    struct group *group = group_new(4, 3);
    ck_outcome(group_write(group, 0, "r/a", "one", -1), REGISTER_DONE);
    ck_outcome(group_write(group, 0, "r/kept", "two", -1), REGISTER_DONE);
    group->nodes[0].cut = group->nodes[0].gone = true;
    group_run(group, PASSES_MS);
    ck_outcome(group_delete(group, 1, "r/a"), REGISTER_DONE);
    group_run(group, 100);
    ck_assert_uint_eq(group_records(group, 1), 1);
    group->nodes[0].cut = group->nodes[0].gone = false;
    group->nodes[3].gone = true;
    group_run(group, PASSES_MS);
    ck_assert(register_roster_is_voter(registers_roster(group->nodes[0].registers), 0x101));
    group->nodes[2].cut = true;
    expect_absent(group, 0, "r/a");
    ck_outcome(group_read(group, 0, "r/kept"), REGISTER_DONE);
    ck_assert_str_eq(group_body(group), "two");
    group_free(group);
}
END_TEST

/* The node voted in epoch 1, and the next roster it receives is a later one in which it votes
 * again. */
START_TEST(a_voter_that_missed_a_whole_change_drops_its_records)
{
    struct group *group = group_new(3, 3);
    struct buf payload = BUF_INIT;
    struct register_roster roster = *registers_roster(group->nodes[0].registers);
    ck_outcome(group_write(group, 0, "r/a", "one", -1), REGISTER_DONE);
    for (uint32_t node = 0; node < 2; node++) {
        roster.epoch = 5;
        roster.copied = node == 0 ? 4 : 0; /* 0 means that both changes were abandoned. */
        struct wire_roster wire = register_roster_to_wire(&roster);
        buf_clear(&payload);
        wire_put_roster(&payload, &wire);
        ck_assert(group_inject(group, node, 0x103, &payload));
        group_restart(group, node);
        ck_assert_uint_eq(group_records(group, node), node);
    }
    buf_fini(&payload);
    group_free(group);
}
END_TEST

START_TEST(abandoned_voters_revive_nothing)
{
    struct group *group = group_new(3, 3);
    ck_outcome(group_acquire(group, 0, "leases/a/b", "me", 5000), REGISTER_DONE);
    uint64_t token = group->result.value.lease.token;
    group->nodes[0].cut = group->nodes[1].cut = true;
    group_reset(group, 2);
    ck_outcome(group_delete(group, 2, "leases/a/b"), REGISTER_DONE);
    group_run(group, 100);
    ck_assert_uint_eq(group_records(group, 2), 0);
    group->nodes[0].cut = group->nodes[1].cut = false;
    group_run(group, PASSES_MS);
    ck_assert_uint_eq(registers_roster(group->nodes[0].registers)->voters_count, 3);
    expect_absent(group, 0, "leases/a/b");
    ck_outcome(group_acquire(group, 1, "leases/a/b", "you", 5000), REGISTER_DONE);
    ck_assert_uint_gt(group->result.value.lease.token, token);
    group_free(group);
}
END_TEST

START_TEST(a_lease_is_only_obsolete_once_it_has_expired)
{
    struct group *group = group_new(3, 3);
    char key[32];
    group->is_obsolete = always;
    ck_outcome(group_acquire(group, 0, "leases/a/held", "me", 600000), REGISTER_DONE);
    for (unsigned i = 0; i < 200; i++) {
        TEXT_FORMAT(key, "leases/a/%u", i);
        ck_outcome(group_acquire(group, 0, key, "me", 1000), REGISTER_DONE);
    }
    group_run(group, 2 * PASSES_MS);
    expect_records(group, 3, 1);
    ck_outcome(group_acquire(group, 1, "leases/a/held", "you", 1000), REGISTER_CONFLICT);
    group_free(group);
}
END_TEST

/* One voter holds a short lease that was never granted, with the same sequence as the granted
 * one. */
START_TEST(an_undecided_value_does_not_expire_the_decided_one)
{
    struct group *group = group_new(3, 3);
    struct buf payload = BUF_INIT;
    const struct wire_register_accept accept = {
        .operation = 9,
        .epoch = 1,
        .key = text_bytes("leases/a/b"),
        .ballot = {.counter = (UINT64_C(1) << 40) + 1, .node = 0x100},
        .value = {.sequence = 1,
                  .writer = 0x102,
                  .operation = 9,
                  .has_lease = true,
                  .lease = {.holder = text_bytes("you"), .token = 1, .duration_ms = 1000}}};
    wire_put_register_accept(&payload, &accept);
    group->nodes[2].cut = true;
    ck_assert(group_inject(group, 2, 0x102, &payload));
    ck_outcome(group_acquire(group, 0, "leases/a/b", "me", 600000), REGISTER_DONE);
    group->nodes[2].cut = false;
    group->is_obsolete = always;
    group_run(group, PASSES_MS);
    ck_outcome(group_acquire(group, 1, "leases/a/b", "you", 1000), REGISTER_CONFLICT);
    buf_fini(&payload);
    group_free(group);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/register/collector");
    TCase *tcase = tcase_create("collector");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, a_deleted_register_is_freed_and_its_sequence_keeps_increasing);
    tcase_add_test(tcase, a_tombstone_stays_until_every_voter_has_it);
    tcase_add_test(tcase, a_delayed_write_does_not_revive_a_freed_register);
    tcase_add_test(tcase, a_voter_that_returns_does_not_revive_what_was_freed_without_it);
    tcase_add_test(tcase, a_voter_that_missed_a_whole_change_drops_its_records);
    tcase_add_test(tcase, abandoned_voters_revive_nothing);
    tcase_add_test(tcase, a_lease_is_only_obsolete_once_it_has_expired);
    tcase_add_test(tcase, an_undecided_value_does_not_expire_the_decided_one);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
