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

int main(void)
{
    Suite *suite = suite_create("core/step/inbox");
    TCase *tcase = tcase_create("inbox");
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, probes_leases_and_updates_take_turns);
    tcase_add_test(tcase, a_flood_displaces_only_the_oldest_of_its_class);
    tcase_add_test(tcase, stale_datagrams_are_dropped);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
