/* Tests the flow control windows of HTTP/2 uploads with clients that send all they may. */
#include <check.h>
#include <stdlib.h>

#include "routing/upload_window.h"

#define UPLOADS_COUNT 40
#define ROUND_TRIP_MS 50

static struct upload {
    struct upload_window window;
    struct upload_pool connection;
    size_t promised_bytes;
} uploads[UPLOADS_COUNT];
static struct upload_pool namespaces[2], total;
static uint64_t now_ms;

static void setup(void)
{
    for (size_t i = 0; i < UPLOADS_COUNT; i++) {
        upload_window_init(&uploads[i].window, now_ms);
        uploads[i].promised_bytes = UPLOAD_WINDOW_BYTES_MIN;
    }
}

/* Delivers the whole window of an upload. Even and odd uploads are in different namespaces. */
static void deliver(size_t index)
{
    struct upload *upload = &uploads[index];
    struct upload_pool *const pools[] = {&upload->connection, &namespaces[index % 2], &total};
    upload_window_note(&upload->window, upload->promised_bytes, now_ms);
    upload->promised_bytes = upload_window_refill(&upload->window, pools, 0);
}

/* Runs every `step`th of the first `count` uploads, and returns the sum of their windows' growth.
 */
static size_t run(size_t count, size_t step, int round_trips)
{
    size_t grown_bytes = 0;
    for (; round_trips > 0; round_trips--, now_ms += ROUND_TRIP_MS) {
        grown_bytes = 0;
        for (size_t i = 0; i < count; i += step) {
            deliver(i);
            grown_bytes += uploads[i].promised_bytes - UPLOAD_WINDOW_BYTES_MIN;
        }
        ck_assert_uint_le(grown_bytes,
                          upload_pool_bytes_max[step == 1 ? UPLOAD_TOTAL : UPLOAD_NAMESPACE]);
    }
    return grown_bytes;
}

START_TEST(grows_within_three_round_trips)
{
    ck_assert_uint_gt(run(1, 1, 3), upload_pool_bytes_max[UPLOAD_CONNECTION] / 10 * 9);
    ck_assert_uint_le(run(1, 1, 10), upload_pool_bytes_max[UPLOAD_CONNECTION]);
}
END_TEST

START_TEST(later_uploads_get_an_equal_share)
{
    (void)run(UPLOADS_COUNT / 2, 2, 10);
    (void)run(UPLOADS_COUNT, 1, 10);
    for (size_t i = 0; i < UPLOADS_COUNT; i++) {
        ck_assert_uint_eq(uploads[i].promised_bytes - UPLOAD_WINDOW_BYTES_MIN,
                          upload_pool_bytes_max[UPLOAD_TOTAL] / UPLOADS_COUNT);
        upload_window_release(&uploads[i].window);
    }
    ck_assert(total.charged_bytes == 0 && total.uploads_count == 0);
}
END_TEST

START_TEST(a_stalled_namespace_leaves_room_for_another)
{
    (void)run(UPLOADS_COUNT, 2, 10);
    for (int i = 0; i < 3; i++)
        deliver(1);
    ck_assert_uint_gt(uploads[1].promised_bytes, (size_t)1 << 20);
}
END_TEST

START_TEST(a_slow_upload_returns_its_share)
{
    (void)run(1, 1, 3);
    for (int i = 0; i < 7; i++) {
        now_ms += 2000;
        deliver(0);
    }
    ck_assert_uint_eq(total.charged_bytes, 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ingress/routing/upload_window");
    TCase *tcase = tcase_create("upload_window");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, grows_within_three_round_trips);
    tcase_add_test(tcase, later_uploads_get_an_equal_share);
    tcase_add_test(tcase, a_stalled_namespace_leaves_room_for_another);
    tcase_add_test(tcase, a_slow_upload_returns_its_share);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
