/* Tests the announcements, requests and limits of the table of batches (proto/gossip.md 8.5). */
#include "gossip/batches.h"

#include <check.h>

#include "base/array.h"

static struct batches *batches;
static const uint8_t data[1024];
static const struct bytes small = {data, 1}, large = {data, sizeof(data)};
static uint32_t ids[4];
static uint64_t peer;

static void begin(void)
{
    batches = batches_new(NULL);
}

static void end(void)
{
    batches_validate(batches);
    batches_free(batches);
}

static bool holds(uint32_t id)
{
    return batches_find(batches, id).size_bytes > 0;
}

START_TEST(a_batch_is_announced_three_times_and_expires)
{
    batches_add(batches, 0, 7, small, true);
    batches_add(batches, 0, 8, small, false);
    for (boot_ms_t at = 10; at <= 110; at += 50) {
        ck_assert_uint_eq(batches_deadline(batches), at);
        ck_assert_uint_eq(batches_take_announcements(batches, at - 1, 4, ids), 0);
        ck_assert_uint_eq(batches_take_announcements(batches, at, 4, ids), 1);
        ck_assert_uint_eq(ids[0], 7);
    }
    ck_assert_uint_eq(batches_deadline(batches), BOOT_MS_NEVER);
    batches_expire(batches, BATCHES_KEPT_MS - 1);
    ck_assert(holds(7));
    batches_expire(batches, BATCHES_KEPT_MS);
    ck_assert(!holds(7));
}
END_TEST

START_TEST(a_missing_batch_is_requested_from_the_last_announcer_with_backoff)
{
    static const boot_ms_t times[] = {0, 15, 30, 45, 75, 105, 135, 195, 255, 315, 435, 555};
    for (size_t i = 0; i < ARRAY_LENGTH(times); i++) {
        batches_announced(batches, 0, 7, 100 + i);
        ck_assert_uint_eq(batches_deadline(batches), times[i]);
        ck_assert_uint_eq(batches_take_requests(batches, times[i], 4, ids, &peer), 1);
        ck_assert(ids[0] == 7 && peer == 100 + i && !holds(7));
    }
    ck_assert_uint_eq(batches_deadline(batches), BOOT_MS_NEVER);
}
END_TEST

START_TEST(a_request_names_the_missing_batches_of_one_peer)
{
    for (uint32_t id = 1; id <= 4; id++)
        batches_announced(batches, 0, id, id < 4 ? 100 : 101);
    batches_add(batches, 0, 1, small, false);
    batches_announced(batches, 0, 1, 100);
    ck_assert(batches_take_requests(batches, 0, 4, ids, &peer) == 2 && peer == 100);
    ck_assert(batches_take_requests(batches, 0, 4, ids, &peer) == 1 && peer == 101);
}
END_TEST

START_TEST(a_node_that_misses_its_deadlines_paces_its_requests)
{
    struct batches *late = batches_new(NULL);
    uint32_t id = 0;
    size_t requests_count = 0;
    for (uint32_t i = 1; i <= 1000; i++) {
        batches_announced(late, 1000, i, i);
        batches_note_late_timer(late, 1000, 300);
    }
    for (boot_ms_t now = 2000; now < 3000; now++)
        while (batches_deadline(late) <= now)
            requests_count += batches_take_requests(late, now, 1, &id, &peer);
    ck_assert(requests_count >= 16 && requests_count <= 20);
    batches_free(late);
}
END_TEST

START_TEST(an_unnecessary_request_delays_the_next_ones_for_a_while)
{
    batches_announced(batches, 1000, 1, 100);
    ck_assert_uint_eq(batches_take_requests(batches, 1000, 4, ids, &peer), 1);
    ck_assert(!batches_note_duplicate(batches, 1001, 1));
    for (uint32_t id = 1; id <= 2; id++) { /* The second was never requested. */
        batches_add(batches, 1200, id, small, false);
        ck_assert(batches_note_duplicate(batches, 1200, id));
    }
    batches_announced(batches, 1200, 3, 100);
    ck_assert_uint_eq(batches_deadline(batches), 1300);
    batches_add(batches, 1250, 3, small, false);
    batches_announced(batches, 3200, 4, 100);
    ck_assert_uint_eq(batches_deadline(batches), 3200);
}
END_TEST

START_TEST(a_full_table_drops_the_oldest_batch)
{
    for (uint32_t id = 0; id <= (_i == 0 ? BATCHES_MAX : BATCHES_BYTES_MAX / sizeof(data)); id++)
        batches_add(batches, 0, id, _i == 0 ? small : large, true);
    ck_assert(!holds(0) && holds(1));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/gossip/batches");
    TCase *tcase = tcase_create("batches");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, a_batch_is_announced_three_times_and_expires);
    tcase_add_test(tcase, a_missing_batch_is_requested_from_the_last_announcer_with_backoff);
    tcase_add_test(tcase, a_request_names_the_missing_batches_of_one_peer);
    tcase_add_test(tcase, a_node_that_misses_its_deadlines_paces_its_requests);
    tcase_add_test(tcase, an_unnecessary_request_delays_the_next_ones_for_a_while);
    tcase_add_loop_test(tcase, a_full_table_drops_the_oldest_batch, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
