/* Tests registers and leases on a few nodes (proto/registers.md 3 and 5). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/prng.h"
#include "base/text.h"
#include "tests/unit/core/register/group.h"

START_TEST(every_node_reads_what_one_wrote)
{
    struct group *group = group_new(5, 3); /* Two nodes are not voters. */
    ck_outcome(group_read(group, 4, "r/a"), REGISTER_DONE);
    ck_assert(!group->result.has_value);
    ck_outcome(group_write(group, 3, "r/a", "one", 0), REGISTER_DONE);
    for (uint32_t i = 0; i < 5; i++) {
        ck_outcome(group_read(group, i, "r/a"), REGISTER_DONE);
        ck_assert_str_eq(group_body(group), "one");
        ck_assert_uint_eq(group->result.value.sequence, 1);
    }
    group_free(group);
}
END_TEST

START_TEST(compare_and_set_requires_the_current_version)
{
    struct group *group = group_new(3, 3);
    ck_outcome(group_write(group, 0, "r/a", "one", 0), REGISTER_DONE);
    ck_outcome(group_write(group, 1, "r/a", "other", 0), REGISTER_CONFLICT);
    ck_assert_str_eq(group_body(group), "one");
    ck_assert_str_eq(group->text, "it has been modified: its version is 1, not 0");
    ck_outcome(group_write(group, 1, "r/a", "two", 1), REGISTER_DONE);
    ck_outcome(group_write(group, 2, "r/a", "three", -1), REGISTER_DONE);
    ck_assert_uint_eq(group->result.value.sequence, 3);
    group_free(group);
}
END_TEST

START_TEST(a_majority_that_has_responded_is_not_reported_missing)
{
    struct group *group = group_new(3, 3);
    group->nodes[1].slow_disk = group->nodes[2].cut = true;
    group_submit(group, 0,
                 (struct register_request){
                     .verb = REGISTER_WRITE, .key = text_bytes("r/a"), .body = text_bytes("one")});
    group_run(group, 1);
    group_sync(group, 1); /* The promise arrives, but the acceptance does not. */
    group_run(group, 1);
    group->nodes[1].cut = true;
    group_run(group, 60000);
    ck_outcome(group->result.outcome, REGISTER_UNKNOWN);
    ck_assert_ptr_nonnull(strstr(group->text, "a slow voter got in the way; the change may"));
    group_free(group);
}
END_TEST

START_TEST(operations_require_a_majority)
{
    struct group *group = group_new(3, 3);
    group->nodes[2].cut = true;
    ck_outcome(group_write(group, 0, "r/a", "one", -1), REGISTER_DONE);
    group->nodes[1].cut = true;
    ck_outcome(group_read(group, 0, "r/a"), REGISTER_UNAVAILABLE);
    ck_assert_str_eq(
        group->text,
        "1 of 3 voters responded, but a majority of 2 is required; nothing was changed");
    ck_outcome(group_write(group, 0, "r/a", "two", -1), REGISTER_UNAVAILABLE);
    group->nodes[2].cut = false; /* This node missed the write. */
    ck_outcome(group_read(group, 2, "r/a"), REGISTER_DONE);
    ck_assert_str_eq(group_body(group), "one");
    group_free(group);
}
END_TEST

START_TEST(two_nodes_have_one_voter_and_errors_suggest_a_fix)
{
    struct group *group = group_new(2, 1);
    group->nodes[1].cut = true;
    ck_outcome(group_write(group, 0, "r/a", "one", -1), REGISTER_DONE);
    group->nodes[1].cut = false;
    group->nodes[0].cut = true;
    ck_outcome(group_read(group, 1, "r/a"), REGISTER_UNAVAILABLE);
    ck_assert_ptr_nonnull(strstr(group->text, "as a witness so that any one can fail"));
    group_free(group);
}
END_TEST

START_TEST(no_response_before_the_write_is_on_disk)
{
    struct group *group = group_new(1, 1);
    group->nodes[0].slow_disk = true;
    struct wire_register_prepare prepare = {
        .operation = 9,
        .epoch = 1,
        .has_ballot = true,
        .ballot = {.counter = (UINT64_C(1) << 40) + 5, .node = 0x102}};
    struct wire_register_accept accept = {
        .operation = 9,
        .epoch = 1,
        .ballot = prepare.ballot,
        .value = {.sequence = 1, .writer = 0x102, .operation = 9}};
    struct wire_register_prepare look = {.operation = 10, .epoch = 1};
    struct buf payloads[3] = {BUF_INIT, BUF_INIT, BUF_INIT};
    prepare.key = accept.key = look.key = text_bytes("r/a");
    wire_put_register_prepare(&payloads[0], &prepare);
    wire_put_register_accept(&payloads[1], &accept);
    wire_put_register_prepare(&payloads[2], &look); /* A value that is read must be durable too. */
    group_sync(group, 0);
    for (int i = 0; i < 3; i++) {
        uint64_t sent = group->sent;
        bool is_look = i == 2;
        if (is_look) /* Repeat the accept, so that an unsynced write is pending. */
            ck_assert(group_inject(group, 0, 0x102, &payloads[1]));
        ck_assert(group_inject(group, 0, 0x102, &payloads[i]));
        ck_assert_uint_eq(group->sent, sent);
        group_sync(group, 0);
        ck_assert_uint_eq(group->sent, sent + (is_look ? 2 : 1));
    }
    for (int i = 0; i < 3; i++)
        buf_fini(&payloads[i]);
    group_free(group);
}
END_TEST

START_TEST(a_promise_outlives_a_restart)
{
    struct group *group = group_new(3, 3);
    ck_outcome(group_write(group, 0, "r/a", "one", 0), REGISTER_DONE);
    for (uint32_t i = 0; i < 3; i++)
        group_restart(group, i);
    ck_outcome(group_read(group, 1, "r/a"), REGISTER_DONE);
    ck_assert_str_eq(group_body(group), "one");
    /* The proposer's counter restarts, so its ballots are rejected until it catches up. */
    ck_outcome(group_write(group, 0, "r/a", "two", 1), REGISTER_DONE);
    group_free(group);
}
END_TEST

static bool is_rejected(struct group *group, uint64_t epoch, uint64_t counter)
{
    struct wire_register_prepare prepare = {.operation = 9,
                                            .epoch = epoch,
                                            .has_ballot = true,
                                            .ballot = {.counter = counter, .node = 0x103}};
    struct buf payload = BUF_INIT;
    prepare.key = text_bytes("r/a");
    wire_put_register_prepare(&payload, &prepare);
    size_t before = group->queue_count;
    (void)group_inject(group, 0, 0x103, &payload);
    group_sync(group, 0);
    buf_fini(&payload);
    ck_assert_uint_eq(group->queue_count, before + 1);
    struct wire_message message;
    size_t consumed_bytes = 0;
    ck_assert_int_eq(
        wire_message_decode(group->queue[before].payload, &group->arena, &message, &consumed_bytes),
        WIRE_OK);
    return message.type == WIRE_MESSAGE_REGISTER_REJECT;
}

START_TEST(an_acceptor_promises_only_higher_ballots_of_its_epoch)
{
    struct group *group = group_new(3, 3);
    uint64_t base = UINT64_C(1) << 40;
    ck_assert(!is_rejected(group, 1, base + 7));
    ck_assert(is_rejected(group, 1, base + 7)); /* A proposer may repeat a ballot after a crash. */
    ck_assert(is_rejected(group, 1, base + 6));
    ck_assert(!is_rejected(group, 1, base + 8));
    ck_assert(is_rejected(group, 2, 2 * base + 1));
    group_free(group);
}
END_TEST

/* ---- leases */

START_TEST(a_lease_has_one_holder_until_it_is_released)
{
    struct group *group = group_new(3, 3);
    ck_outcome(group_acquire(group, 0, "l/a", "me", 5000), REGISTER_DONE);
    uint64_t token = group->result.value.lease.token;
    ck_outcome(group_acquire(group, 1, "l/a", "you", 5000), REGISTER_CONFLICT);
    ck_assert_ptr_nonnull(strstr(group->text, "held by me for at most another"));
    ck_outcome(group_renew(group, 1, "l/a", token + 1), REGISTER_CONFLICT);
    ck_outcome(group_renew(group, 0, "l/a", token), REGISTER_DONE);
    ck_assert_uint_eq(group->result.value.lease.token, token);
    ck_outcome(group_release(group, 0, "l/a", token), REGISTER_DONE);
    ck_outcome(group_renew(group, 0, "l/a", token), REGISTER_CONFLICT);
    ck_outcome(group_acquire(group, 1, "l/a", "you", 5000), REGISTER_DONE);
    ck_assert_uint_gt(group->result.value.lease.token, token);
    ck_assert_uint_eq(group->result.value.lease.transitions, 1);
    group_free(group);
}
END_TEST

START_TEST(a_lease_expires_for_its_holder_before_others_can_take_it)
{
    struct group *group = group_new(3, 3);
    uint64_t asked_ms = group->now_ms;
    ck_outcome(group_acquire(group, 0, "l/a", "me", 5000), REGISTER_DONE);
    uint64_t token = group->result.value.lease.token;
    ck_assert_uint_eq(group->result.holds_until_boot_ms, asked_ms + lease_held_ms(5000));
    group_run(group, asked_ms + lease_held_ms(5000) - group->now_ms);
    ck_outcome(group_acquire(group, 1, "l/a", "you", 5000), REGISTER_CONFLICT);
    group_run(group, asked_ms + lease_expired_ms(5000) - group->now_ms);
    ck_outcome(group_acquire(group, 1, "l/a", "you", 5000), REGISTER_DONE);
    ck_assert_uint_gt(group->result.value.lease.token, token);
    ck_assert_uint_lt(lease_held_ms(5000) * 101, lease_expired_ms(5000) * 100);
    group_free(group);
}
END_TEST

START_TEST(restarting_all_voters_does_not_age_a_lease)
{
    struct group *group = group_new(3, 3);
    ck_outcome(group_acquire(group, 0, "l/a", "me", 5000), REGISTER_DONE);
    group_run(group, 4900);
    for (uint32_t i = 0; i < 3; i++)
        group_restart(group, i);
    group_run(group, 1000);
    ck_outcome(group_acquire(group, 1, "l/a", "you", 5000),
               REGISTER_CONFLICT); /* The lease's age is unknown after the restart. */
    group_run(group, 4200);
    ck_outcome(group_acquire(group, 1, "l/a", "you", 5000), REGISTER_DONE);
    group_free(group);
}
END_TEST

START_TEST(reading_a_lease_does_not_extend_it)
{
    struct group *group = group_new(3, 3);
    ck_outcome(group_acquire(group, 0, "l/a", "me", 2000), REGISTER_DONE);
    for (int i = 0; i < 21; i++) {
        group->nodes[i % 3].cut = true; /* Forces some reads to accept the value again. */
        ck_outcome(group_read(group, (uint32_t)(i + 1) % 3, "l/a"), REGISTER_DONE);
        group->nodes[i % 3].cut = false;
        group_run(group, 100);
    }
    ck_outcome(group_acquire(group, 1, "l/a", "you", 2000), REGISTER_DONE);
    group_free(group);
}
END_TEST

START_TEST(the_same_holder_gets_a_new_token_and_no_shorter_lease)
{
    struct group *group = group_new(1, 1);
    ck_outcome(group_acquire(group, 0, "l/a", "me", 60000), REGISTER_DONE);
    uint64_t token = group->result.value.lease.token;
    ck_outcome(group_acquire(group, 0, "l/a", "me", 1000), REGISTER_DONE);
    ck_assert_uint_gt(group->result.value.lease.token, token);
    ck_assert_uint_eq(group->result.value.lease.duration_ms, 60000);
    ck_assert_uint_eq(group->result.value.lease.transitions, 0);
    /* The old token is invalid. */
    ck_outcome(group_renew(group, 0, "l/a", token), REGISTER_CONFLICT);
    group_free(group);
}
END_TEST

START_TEST(leases_and_plain_registers_do_not_mix)
{
    struct group *group = group_new(1, 1);
    ck_outcome(group_write(group, 0, "a", "text", -1), REGISTER_DONE);
    ck_outcome(group_acquire(group, 0, "a", "me", 5000), REGISTER_CONFLICT);
    ck_assert_str_eq(group->text, "the register is not a lease");
    ck_outcome(group_acquire(group, 0, "b", "me", 5000), REGISTER_DONE);
    ck_outcome(group_write(group, 0, "b", "text", -1), REGISTER_CONFLICT);
    ck_assert_str_eq(group->text, "the register is a lease");
    ck_outcome(group_renew(group, 0, "c", 1), REGISTER_CONFLICT);
    ck_assert_str_eq(group->text, "lease not found");
    group_free(group);
}
END_TEST

static enum register_outcome replace(struct group *group, const char *holder, uint32_t duration_ms,
                                     int64_t sequence)
{
    return group_ask(group, 0,
                     (struct register_request){.verb = REGISTER_REPLACE,
                                               .key = text_bytes("l/a"),
                                               .holder = text_bytes(holder),
                                               .duration_ms = duration_ms,
                                               .check_sequence = sequence >= 0,
                                               .sequence = sequence >= 0 ? (uint64_t)sequence : 0});
}

/* API clients send the desired state of the lease. */
START_TEST(replacing_a_lease_renews_takes_or_releases_it)
{
    struct group *group = group_new(3, 3);
    ck_outcome(replace(group, "me", 5000, -1), REGISTER_CONFLICT);
    ck_assert_str_eq(group->text, "lease not found");
    ck_outcome(group_acquire(group, 1, "l/a", "me", 5000), REGISTER_DONE);
    uint64_t token = group->result.value.lease.token;
    uint64_t asked_ms = group->now_ms;
    ck_outcome(replace(group, "me", 5000, 1), REGISTER_DONE);
    ck_assert_uint_eq(group->result.value.lease.token, token);
    ck_assert_uint_eq(group->result.holds_until_boot_ms, asked_ms + lease_held_ms(5000));
    ck_outcome(replace(group, "me", 5000, 1), REGISTER_CONFLICT); /* The sequence is stale. */
    ck_outcome(replace(group, "you", 5000, 2), REGISTER_CONFLICT);
    ck_assert_ptr_nonnull(strstr(group->text, "held by me"));
    /* A different duration counts as a new grant. */
    ck_outcome(replace(group, "me", 9000, -1), REGISTER_DONE);
    ck_assert_uint_gt(group->result.value.lease.token, token);
    ck_outcome(replace(group, "", 0, 3), REGISTER_DONE);
    ck_assert(group->result.value.lease.released);
    ck_assert_uint_eq(group->result.holds_until_boot_ms, 0);
    ck_outcome(replace(group, "", 0, -1), REGISTER_DONE); /* Already released. */
    ck_assert_uint_eq(group->result.value.sequence, 4);
    ck_outcome(replace(group, "you", 5000, 4), REGISTER_DONE);
    group_free(group);
}
END_TEST

static enum register_outcome store(struct group *group, const char *holder, const char *object,
                                   uint64_t sequence)
{
    return group_ask(group, 0,
                     (struct register_request){.verb = REGISTER_REPLACE,
                                               .key = text_bytes("l/a"),
                                               .holder = text_bytes(holder),
                                               .duration_ms = 5000,
                                               .object = text_bytes(object),
                                               .overrides = true,
                                               .check_sequence = true,
                                               .sequence = sequence});
}

START_TEST(a_compare_and_set_stores_an_object_and_can_override_the_holder)
{
    struct group *group = group_new(3, 3);
    const struct wire_lease *lease = &group->result.value.lease;
    ck_outcome(store(group, "", "1", 0), REGISTER_DONE);
    ck_assert(lease->released);
    ck_outcome(store(group, "", "22", 1), REGISTER_DONE);
    ck_assert_uint_eq(lease->object.size_bytes, 2);
    ck_outcome(store(group, "me", "1", 2), REGISTER_DONE);
    uint64_t token = lease->token;
    ck_outcome(store(group, "you", "1", 2), REGISTER_CONFLICT);
    ck_outcome(store(group, "you", "1", 3), REGISTER_DONE);
    ck_assert_uint_gt(lease->token, token);
    ck_assert_uint_eq(lease->object_operation, group->result.value.operation);
    /* A writer that does not know about objects makes the object stale. */
    ck_outcome(group_renew(group, 0, "l/a", lease->token), REGISTER_DONE);
    ck_assert_uint_ne(lease->object_operation, group->result.value.operation);
    group_free(group);
}
END_TEST

/* ---- lists and limits */

START_TEST(a_list_has_all_keys_in_order)
{
    struct group *group = group_new(4, 3);
    char key[16];
    ck_outcome(group_write(group, 0, "b/x", "x", -1), REGISTER_DONE);
    group->nodes[2].cut = true;
    ck_outcome(group_acquire(group, 1, "l/two", "me", 5000), REGISTER_DONE);
    ck_outcome(group_acquire(group, 1, "l/one", "me", 5000), REGISTER_DONE);
    group->nodes[2].cut = false;
    group->nodes[0].cut = true;
    ck_outcome(group_ask(group, 3,
                         (struct register_request){.verb = REGISTER_LIST, .key = text_bytes("l/")}),
               REGISTER_DONE);
    ck_assert_str_eq(group->keys, "l/one l/two ");
    for (int i = 0; i < 150; i++) { /* More than two pages. */
        TEXT_FORMAT(key, "m/%03d", i);
        ck_outcome(group_write(group, 1, key, "x", -1), REGISTER_DONE);
    }
    ck_outcome(group_ask(group, 3, (struct register_request){.verb = REGISTER_LIST}),
               REGISTER_DONE);
    ck_assert_uint_eq(group->result.records_count, 153);
    group_free(group);
}
END_TEST

/* The last page of an earlier attempt arrives just after a new attempt starts. It says nothing
 * about earlier keys, and accepting it would make a roster change lose them. */
START_TEST(a_late_last_page_does_not_end_a_later_list)
{
    struct group *group = group_new(3, 3);
    group->nodes[0].cut = true;
    ck_outcome(group_write(group, 1, "r/a", "one", -1), REGISTER_DONE);
    group->nodes[0].cut = false;
    group->nodes[2].cut = true;
    group->holds_last_pages = true;
    group_submit(group, 0, (struct register_request){.verb = REGISTER_LIST});
    group_run(group, 300);
    ck_assert_uint_eq(group->held_count, 1);
    group->nodes[1].cut = true;
    group_run(group, 300); /* The first attempt times out. */
    group_deliver_held(group);
    group_run(group, 10);
    ck_assert(!group->answered);
    group->nodes[1].cut = false;
    group_run(group, 2000);
    ck_assert(group->answered);
    ck_outcome(group->result.outcome, REGISTER_DONE);
    ck_assert_str_eq(group->keys, "r/a ");
    group_free(group);
}
END_TEST

START_TEST(requests_over_a_limit_are_rejected)
{
    struct group *group = group_new(1, 1);
    char large[700];
    memset(large, 'x', sizeof(large));
    large[sizeof(large) - 1] = '\0';
    ck_outcome(group_write(group, 0, "a", large, -1), REGISTER_INVALID);
    ck_outcome(group_write(group, 0, large, "a", -1), REGISTER_INVALID);
    ck_outcome(group_write(group, 0, "", "a", -1), REGISTER_INVALID);
    ck_outcome(group_write(group, 0, "roster#1", "a", -1), REGISTER_INVALID);
    ck_outcome(group_write(group, 0, "a\xec", "a", -1), REGISTER_INVALID);
    ck_outcome(group_acquire(group, 0, "a", "me\xec", 5000), REGISTER_INVALID);
    ck_outcome(group_acquire(group, 0, "a", large, 5000), REGISTER_INVALID);
    ck_outcome(group_acquire(group, 0, "a", "", 5000), REGISTER_INVALID);
    ck_outcome(group_acquire(group, 0, "a", "me", 999), REGISTER_INVALID);
    ck_outcome(group_acquire(group, 0, "a", "me", 600001), REGISTER_INVALID);
    group_free(group);
}
END_TEST

/* ---- rosters */

START_TEST(one_node_creates_the_roster_and_it_grows)
{
    struct group *group = group_new(5, 0);
    group->nodes[3].gone = group->nodes[4].gone = true;
    ck_outcome(group_write(group, 0, "r/a", "one", -1), REGISTER_DONE);
    group_run(group, 6000);
    ck_assert_uint_eq(registers_roster(group->nodes[1].registers)->voters_count, 3);
    group->nodes[3].gone = group->nodes[4].gone = false;
    group_run(group, 16000);
    for (uint32_t i = 0; i < 5; i++) {
        const struct register_roster *roster = registers_roster(group->nodes[i].registers);
        ck_assert_uint_eq(roster->voters_count, 5);
        ck_assert_uint_eq(roster->next_count, 0);
    }
    group->nodes[0].cut = group->nodes[1].cut = true; /* The other three have the value too. */
    ck_outcome(group_read(group, 4, "r/a"), REGISTER_DONE);
    ck_assert_str_eq(group_body(group), "one");
    group_free(group);
}
END_TEST

START_TEST(a_non_voter_persists_only_the_first_roster)
{
    struct group *group = group_new(6, 0);
    group->nodes[4].gone = group->nodes[5].gone = true;
    while (registers_roster(group->nodes[5].registers)->epoch == 0)
        group_run(group, 100);
    uint64_t first_epoch = registers_roster(group->nodes[5].registers)->epoch;
    group_run(group, 40000);
    uint64_t epoch = registers_roster(group->nodes[5].registers)->epoch;
    ck_assert_uint_gt(epoch, first_epoch);
    uint32_t without_vote = 0;
    for (uint32_t i = 0; i < 6; i++) {
        const struct register_roster *roster = registers_roster(group->nodes[i].registers);
        ck_assert_uint_eq(roster->voters_count, 3);
        if (register_roster_is_voter(roster, group->nodes[i].id))
            continue;
        without_vote++;
        ck_assert_uint_eq(group->nodes[i].persist_sequence, 1);
    }
    ck_assert_uint_eq(without_vote, 3);
    group_restart(group, 5);
    ck_assert_uint_eq(registers_roster(group->nodes[5].registers)->epoch, first_epoch);
    /* It fetches the roster and continues. */
    ck_outcome(group_write(group, 5, "r/a", "one", -1), REGISTER_DONE);
    ck_assert_uint_eq(registers_roster(group->nodes[5].registers)->epoch, epoch);
    group_free(group);
}
END_TEST

/* Two non-voters restart while no voter is reachable. They must not create their own roster, or a
 * lease could have two holders. Fails if only voters persist the roster. */
START_TEST(non_voters_never_create_a_second_roster)
{
    struct group *group = group_new(6, 0);
    group->nodes[4].gone = group->nodes[5].gone = true;
    group_run(group, 20000);
    uint64_t origin = registers_roster(group->nodes[0].registers)->origin;
    for (uint32_t i = 0; i < 4; i++)
        group->nodes[i].cut = group->nodes[i].gone = true;
    group->nodes[4].gone = group->nodes[5].gone = false;
    group_restart(group, 4);
    group_restart(group, 5);
    group_run(group, 120000);
    for (uint32_t i = 4; i < 6; i++)
        ck_assert_uint_eq(registers_roster(group->nodes[i].registers)->origin, origin);
    ck_outcome(group_acquire(group, 4, "a", "me", 10000), REGISTER_UNAVAILABLE);
    group_free(group);
}
END_TEST

START_TEST(a_minority_never_changes_the_roster)
{
    struct group *group = group_new(5, 3);
    group->nodes[0].gone = group->nodes[1].gone =
        true; /* The view of node 2, which is partitioned with 3 and 4. */
    group->nodes[0].cut = group->nodes[1].cut = true;
    group_run(group, 60000);
    for (uint32_t i = 2; i < 5; i++)
        ck_assert_uint_eq(registers_roster(group->nodes[i].registers)->epoch, 1);
    ck_outcome(group_read(group, 2, "r/a"), REGISTER_UNAVAILABLE);
    group_free(group);
}
END_TEST

START_TEST(a_lost_voter_is_replaced_by_the_others)
{
    struct group *group = group_new(4, 3);
    ck_outcome(group_write(group, 0, "r/a", "one", -1), REGISTER_DONE);
    group->nodes[0].cut = group->nodes[0].gone = true;
    group_run(group, 20000);
    const struct register_roster *roster = registers_roster(group->nodes[3].registers);
    ck_assert_uint_eq(roster->voters_count, 3);
    ck_assert(register_roster_is_voter(roster, group->nodes[3].id));
    group->nodes[1].cut = true; /* Leaves the new voter and one old voter. */
    ck_outcome(group_read(group, 2, "r/a"), REGISTER_DONE);
    ck_assert_str_eq(group_body(group), "one");
    /* A returning node with the old roster is updated and does no harm. */
    group->nodes[0].cut = group->nodes[1].cut = false;
    ck_outcome(group_write(group, 0, "r/a", "two", 1), REGISTER_DONE);
    ck_assert_uint_eq(registers_roster(group->nodes[0].registers)->epoch, roster->epoch);
    group_free(group);
}
END_TEST

START_TEST(a_stalled_joint_roster_is_abandoned)
{
    struct group *group = group_new(3, 1);
    ck_outcome(group_write(group, 0, "r/a", "one", -1), REGISTER_DONE);
    group_run(group, 1990); /* Just before the second roster check. */
    while (registers_roster(group->nodes[0].registers)->next_count == 0)
        group_run(group, 1);
    group->nodes[1].cut = group->nodes[2].cut = true;
    group->nodes[1].seems_live = group->nodes[2].seems_live = true;
    ck_outcome(group_write(group, 0, "r/a", "two", -1), REGISTER_UNAVAILABLE);
    group_run(group, 70000);
    ck_assert_uint_eq(registers_roster(group->nodes[0].registers)->next_count, 0);
    ck_assert_uint_eq(registers_roster(group->nodes[0].registers)->voters_count, 1);
    ck_outcome(group_write(group, 0, "r/a", "three", 1), REGISTER_DONE);
    group_free(group);
}
END_TEST

START_TEST(an_operator_can_reset_the_roster)
{
    struct group *group = group_new(3, 3);
    ck_outcome(group_write(group, 0, "r/a", "one", -1), REGISTER_DONE);
    group->nodes[0].cut = group->nodes[1].cut = true;
    ck_outcome(group_read(group, 2, "r/a"), REGISTER_UNAVAILABLE);
    group->nodes[0].gone = group->nodes[1].gone = true;
    group_reset(group, 2);
    ck_outcome(group_read(group, 2, "r/a"), REGISTER_DONE);
    ck_assert_str_eq(group_body(group), "one");
    /* The voters presumed lost return and adopt the new roster. */
    group->nodes[0].cut = group->nodes[1].cut = false;
    ck_outcome(group_write(group, 0, "r/a", "two", 1), REGISTER_DONE);
    ck_assert_uint_eq(registers_roster(group->nodes[0].registers)->resets, 1);
    group_free(group);
}
END_TEST

/* ---- hostile peers */

/* Arbitrary messages cause no crash and no unauthorized change. */
START_TEST(arbitrary_messages_are_harmless)
{
    struct prng prng;
    struct group *group = group_new(3, 3);
    prng_seed(&prng, (uint64_t)_i + 1);
    ck_outcome(group_write(group, 0, "r/a", "one", 0), REGISTER_DONE);
    for (int i = 0; i < 3000; i++) {
        struct buf payload = BUF_INIT;
        uint64_t epoch = prng_below(&prng, 4) == 0 ? prng_below(&prng, 3) + 1 : 1;
        struct wire_ballot ballot = {.counter = (epoch << 40) + prng_below(&prng, 40) + 1,
                                     .node = 0x101 + prng_below(&prng, 3)};
        if (prng_below(&prng, 20) == 0)
            ballot.counter = UINT64_C(4611686018427387903);
        struct wire_register_value value = {
            .sequence = prng_below(&prng, 5) + 1, .writer = 0x102, .operation = 3};
        switch (prng_below(&prng, 6)) {
        case 0: {
            struct wire_register_prepare prepare = {
                .operation = 1 + prng_below(&prng, 9), .epoch = epoch, .has_ballot = true};
            prepare.ballot = ballot;
            prepare.key = text_bytes(prng_below(&prng, 2) == 0 ? "r/a" : "roster#1");
            wire_put_register_prepare(&payload, &prepare);
            break;
        }
        case 1: {
            struct wire_register_accept accept = {.operation = 1 + prng_below(&prng, 9),
                                                  .epoch = epoch};
            accept.ballot = ballot;
            accept.value = value;
            accept.key = text_bytes(prng_below(&prng, 2) == 0 ? "r/b" : "roster#1");
            wire_put_register_accept(&payload, &accept);
            break;
        }
        case 2: {
            struct wire_register_promise promise = {
                .operation = prng_next(&prng) | 1, .epoch = epoch, .has_accepted = true};
            promise.accepted = ballot;
            wire_put_register_promise(&payload, &promise);
            break;
        }
        case 3: {
            struct wire_register_reject reject = {.operation = prng_next(&prng) | 1,
                                                  .has_promised = true};
            reject.promised = ballot;
            wire_put_register_reject(&payload, &reject);
            break;
        }
        case 4: {
            struct wire_register_list list = {.operation = 1, .epoch = epoch};
            wire_put_register_list(&payload, &list);
            break;
        }
        default: {
            struct wire_roster_query query = {.origin = prng_below(&prng, 2), .epoch = epoch};
            wire_put_roster_query(&payload, &query);
            break;
        }
        }
        (void)group_inject(group, (uint32_t)prng_below(&prng, 3), 0x101 + prng_below(&prng, 3),
                           &payload);
        buf_fini(&payload);
        if (i % 100 == 0)
            group_run(group, 10);
    }
    group_run(group, 5000);
    ck_outcome(group_read(group, 1, "r/a"), REGISTER_DONE);
    ck_assert_str_eq(group_body(group), "one");
    group_free(group);
}
END_TEST

/* The losing cluster is notified once. A roster with the same origin is not reported
 * (proto/registers.md 4.5). */
START_TEST(a_separately_created_cluster_is_reported)
{
    struct group *group = group_new(3, 1);
    struct buf payload = BUF_INIT;
    struct register_roster theirs = {
        .origin = 2, .epoch = 9, .voters_count = 5, .voters = {0x301, 0x302, 0x303, 0x304, 0x305}};
    group_run(group, 120000); /* The roster grows to three voters. */
    ck_assert_uint_eq(group->foreign_count, 0);
    struct wire_roster wire = register_roster_to_wire(&theirs);
    wire_put_roster(&payload, &wire);
    (void)group_inject(group, 0, 0x301, &payload);
    group_run(group, 1000);
    ck_assert_uint_ge(group->foreign_count, 1);
    uint32_t told_count = group->foreign_count;
    (void)group_inject(group, 0, 0x301, &payload);
    group_run(group, 60000);
    ck_assert_uint_le(group->foreign_count, group->count);
    ck_assert_uint_ge(group->foreign_count, told_count);
    buf_fini(&payload);
    group_free(group);
}
END_TEST

/* A second roster could win against the first, and would then discard its registers. */
START_TEST(nodes_that_have_missed_the_roster_create_no_other)
{
    struct group *group = group_new(3, 0);
    group->nodes[0].cut = true;
    ck_outcome(group_write(group, 0, "r/a", "one", 0), REGISTER_DONE);
    group_run(group, 120000);
    ck_assert_uint_eq(registers_roster(group->nodes[1].registers)->epoch, 0);
    group->nodes[0].cut = false;
    group_run(group, 60000);
    ck_outcome(group_read(group, 1, "r/a"), REGISTER_DONE);
    ck_assert_str_eq(group_body(group), "one");
    group_free(group);
}
END_TEST

START_TEST(a_namespace_cannot_use_up_the_registers)
{
    struct group *group = group_new(1, 1);
    char key[32];
    unsigned count = 0;
    group->registers_max = 50;
    group_restart(group, 0);
    do
        snprintf(key, sizeof(key), "leases/a/%u", count++);
    while (group_acquire(group, 0, key, "me", 5000) == REGISTER_DONE);
    ck_assert_uint_gt(count, 35);
    ck_outcome(group_acquire(group, 0, "pods/a/db-0", "me", 5000), REGISTER_DONE);
    ck_outcome(group_acquire(group, 0, "leases/a/0", "me", 5000), REGISTER_DONE);
    ck_outcome(group_acquire(group, 0, "leases/ab/0", "me", 5000), REGISTER_DONE);
    /* Leases in many namespaces cannot exhaust the registers either. */
    for (unsigned i = 0; i < 50; i++) {
        TEXT_FORMAT(key, "leases/n%u/a", i);
        (void)group_acquire(group, 0, key, "me", 5000);
    }
    ck_outcome(group->result.outcome, REGISTER_LIMIT);
    ck_outcome(group_write(group, 0, "volume/a/data", "here", -1), REGISTER_DONE);
    group_free(group);
}
END_TEST

START_TEST(operations_are_reserved_for_pod_leases)
{
    struct group *group = group_new(3, 3);
    group->nodes[0].cut = true;
    for (size_t i = 0; i < REGISTER_OPERATIONS_MAX; i++)
        group_submit(
            group, 0,
            (struct register_request){.verb = REGISTER_READ, .key = text_bytes("leases/a/b")});
    group->answered = false;
    group_submit(
        group, 0,
        (struct register_request){.verb = REGISTER_READ, .key = text_bytes("pods/b/db-0")});
    ck_assert(!group->answered);
    group_free(group);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/register");
    TCase *tcase = tcase_create("register");
    tcase_set_timeout(tcase, 120);
    tcase_add_test(tcase, a_separately_created_cluster_is_reported);
    tcase_add_test(tcase, nodes_that_have_missed_the_roster_create_no_other);
    tcase_add_test(tcase, every_node_reads_what_one_wrote);
    tcase_add_test(tcase, compare_and_set_requires_the_current_version);
    tcase_add_test(tcase, a_majority_that_has_responded_is_not_reported_missing);
    tcase_add_test(tcase, operations_require_a_majority);
    tcase_add_test(tcase, two_nodes_have_one_voter_and_errors_suggest_a_fix);
    tcase_add_test(tcase, no_response_before_the_write_is_on_disk);
    tcase_add_test(tcase, a_promise_outlives_a_restart);
    tcase_add_test(tcase, an_acceptor_promises_only_higher_ballots_of_its_epoch);
    tcase_add_test(tcase, a_lease_has_one_holder_until_it_is_released);
    tcase_add_test(tcase, a_lease_expires_for_its_holder_before_others_can_take_it);
    tcase_add_test(tcase, restarting_all_voters_does_not_age_a_lease);
    tcase_add_test(tcase, reading_a_lease_does_not_extend_it);
    tcase_add_test(tcase, the_same_holder_gets_a_new_token_and_no_shorter_lease);
    tcase_add_test(tcase, leases_and_plain_registers_do_not_mix);
    tcase_add_test(tcase, replacing_a_lease_renews_takes_or_releases_it);
    tcase_add_test(tcase, a_compare_and_set_stores_an_object_and_can_override_the_holder);
    tcase_add_test(tcase, a_list_has_all_keys_in_order);
    tcase_add_test(tcase, a_late_last_page_does_not_end_a_later_list);
    tcase_add_test(tcase, requests_over_a_limit_are_rejected);
    tcase_add_test(tcase, a_namespace_cannot_use_up_the_registers);
    tcase_add_test(tcase, operations_are_reserved_for_pod_leases);
    tcase_add_test(tcase, one_node_creates_the_roster_and_it_grows);
    tcase_add_test(tcase, a_non_voter_persists_only_the_first_roster);
    tcase_add_test(tcase, non_voters_never_create_a_second_roster);
    tcase_add_test(tcase, a_minority_never_changes_the_roster);
    tcase_add_test(tcase, a_lost_voter_is_replaced_by_the_others);
    tcase_add_test(tcase, a_stalled_joint_roster_is_abandoned);
    tcase_add_test(tcase, an_operator_can_reset_the_roster);
    tcase_add_loop_test(tcase, arbitrary_messages_are_harmless, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
