/* Tests the order in which a busy node processes datagrams (proto/gossip.md 2.1). */
#include <check.h>

#include "base/bytes.h"
#include "shoal/inbox.h"

#define BUSY_MS (1000 + INBOX_SLICE_MS)

static struct inbox *inbox;

/* The message follows one that says nothing about the datagram's class. */
static bool defer(boot_ms_t now_boot_ms, uint64_t node, enum wire_message_type type)
{
    buf_auto_t payload = BUF_INIT;
    wire_put_encoded(&payload, WIRE_MESSAGE_MEMBER, bytes_of_string("\x81\x01\x01"));
    wire_put_encoded(&payload, type, bytes_of_string("\x80"));
    return inbox_defer(inbox, now_boot_ms,
                       &(struct event){.node = node, .payload = bytes_of_buf(&payload)});
}

/* Returns the sender of the next datagram, or 0. */
static uint64_t take(boot_ms_t now_boot_ms)
{
    struct event event;
    return inbox_take(inbox, now_boot_ms, &event) ? event.node : 0;
}

/* Uses up a time slice, which leaves a datagram from node 1 waiting. */
static void begin(void)
{
    inbox = inbox_new();
    ck_assert(!defer(BUSY_MS - INBOX_SLICE_MS, 1, WIRE_MESSAGE_BATCH));
    ck_assert(!defer(BUSY_MS - 1, 1, WIRE_MESSAGE_BATCH));
    ck_assert(defer(BUSY_MS, 1, WIRE_MESSAGE_BATCH));
    ck_assert_uint_eq(take(BUSY_MS), 0);
}

static void end(void)
{
    inbox_free(inbox);
}

START_TEST(a_datagram_on_a_stream_waits_in_its_class)
{
    buf_auto_t ping = BUF_INIT, packet = BUF_INIT;
    wire_put_ping(&ping, &(struct wire_ping){.seq = 1});
    wire_put_detour(
        &packet, &(struct wire_detour){.origin = 2, .target = 3, .payload = bytes_of_buf(&ping)});
    struct event event = {.kind = EVENT_STREAM, .node = 2, .payload = bytes_of_buf(&packet)}, taken;
    ck_assert(inbox_takes_stream(&event) && inbox_defer(inbox, BUSY_MS, &event));
    ck_assert(inbox_take(inbox, BUSY_MS, &taken));
    ck_assert(taken.node == 2 && taken.kind == EVENT_STREAM);
    event.by_token = true; /* The inbox would forget that the sender is not a member. */
    ck_assert(!inbox_takes_stream(&event));
    ck_assert(!inbox_takes_stream(&(struct event){.payload = bytes_of_buf(&ping)}));
}
END_TEST

START_TEST(probes_leases_and_updates_take_turns)
{
    for (uint64_t i = 1; i < 100; i++)
        ck_assert(defer(BUSY_MS, 1 + i, WIRE_MESSAGE_BATCH));
    for (uint64_t i = 0; i < 100; i++) {
        ck_assert(defer(BUSY_MS, 200 + i, WIRE_MESSAGE_REGISTER_EXTEND));
        ck_assert(defer(BUSY_MS, 300 + i, WIRE_MESSAGE_PING));
    }
    for (uint64_t i = 0; i < 100; i++) {
        ck_assert_uint_eq(take(BUSY_MS), 300 + i);
        ck_assert_uint_eq(take(BUSY_MS), 200 + i);
        ck_assert_uint_eq(take(BUSY_MS), 1 + i);
    }
    ck_assert_uint_eq(take(BUSY_MS), 0);
    ck_assert(!defer(2 * BUSY_MS, 1, WIRE_MESSAGE_BATCH));
}
END_TEST

START_TEST(a_flood_displaces_only_the_oldest_of_its_class)
{
    ck_assert(defer(BUSY_MS, 2, WIRE_MESSAGE_ACK));
    for (size_t i = 0; i < INBOX_DATAGRAMS_MAX; i++)
        ck_assert(defer(BUSY_MS, 3, WIRE_MESSAGE_BATCH));
    ck_assert_uint_eq(inbox_dropped_count(inbox), 1);
    ck_assert_uint_eq(take(BUSY_MS), 2);
    ck_assert_uint_eq(take(BUSY_MS), 3);
    ck_assert_uint_eq(take(BUSY_MS + INBOX_SLICE_MS), 0);
    ck_assert_uint_eq(take(BUSY_MS + INBOX_SLICE_MS), 3);
}
END_TEST

START_TEST(stale_datagrams_are_dropped)
{
    ck_assert(inbox_defer(inbox, BUSY_MS + 1, &(struct event){.node = 2}));
    ck_assert_uint_eq(take(BUSY_MS + 1 + INBOX_WAIT_MS_MAX), 2);
    ck_assert_uint_eq(inbox_dropped_count(inbox), 1);
}
END_TEST

/* Each iteration of the event loop has a slice, and then 1 ms or `turn_ms` of other work. */
START_TEST(a_lasting_backlog_leaves_other_work_a_fifth_of_the_time)
{
    const uint64_t turn_ms = _i == 0 ? 50 : 1000, duration_ms = 60000;
    uint64_t turns_count = 0;
    for (boot_ms_t now_boot_ms = BUSY_MS; now_boot_ms < BUSY_MS + duration_ms;) {
        const bool has_turn = !inbox_takes_precedence(inbox, now_boot_ms);
        turns_count += has_turn;
        now_boot_ms += has_turn ? turn_ms : 1;
        ck_assert(defer(now_boot_ms, 1, WIRE_MESSAGE_BATCH));
        ck_assert(defer(now_boot_ms, 1, WIRE_MESSAGE_BATCH));
        ck_assert_uint_eq(take(now_boot_ms), 1);
        now_boot_ms += INBOX_SLICE_MS;
        ck_assert_uint_eq(take(now_boot_ms), 0);
    }
    const uint64_t cycle_ms = turn_ms + (_i == 0 ? 4 * turn_ms : INBOX_PRECEDENCE_MS_MAX);
    ck_assert_uint_le(turns_count, duration_ms / cycle_ms + 1);
    ck_assert_uint_ge(turns_count, duration_ms / (cycle_ms + INBOX_SLICE_MS + 1));
}
END_TEST

/* In a busy iteration, the driver pauses the controllers and does not ask. */
START_TEST(precedence_needs_a_backlog_and_an_earlier_turn_of_the_controllers)
{
    const bool had_turn = _i == 0;
    ck_assert(defer(BUSY_MS, 2, WIRE_MESSAGE_BATCH));
    ck_assert(!had_turn || !inbox_takes_precedence(inbox, BUSY_MS));
    ck_assert_uint_eq(take(BUSY_MS + 100), 1);
    ck_assert(inbox_takes_precedence(inbox, BUSY_MS + 100) == had_turn);
    ck_assert_uint_eq(take(BUSY_MS + 100), 2);
    ck_assert(!inbox_takes_precedence(inbox, BUSY_MS + 100));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/inbox");
    TCase *tcase = tcase_create("inbox");
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, probes_leases_and_updates_take_turns);
    tcase_add_test(tcase, a_flood_displaces_only_the_oldest_of_its_class);
    tcase_add_test(tcase, a_datagram_on_a_stream_waits_in_its_class);
    tcase_add_test(tcase, stale_datagrams_are_dropped);
    tcase_add_loop_test(tcase, a_lasting_backlog_leaves_other_work_a_fifth_of_the_time, 0, 2);
    tcase_add_loop_test(tcase, precedence_needs_a_backlog_and_an_earlier_turn_of_the_controllers, 0,
                        2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
