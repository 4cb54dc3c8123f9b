/* Tests the SPDY frame parser. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "spdy/spdy.h"

START_TEST(rejects_invalid_frames_and_accepts_valid_ones)
{
    struct spdy *spdy = spdy_new();
    struct spdy_event event;
    struct buf out = BUF_INIT;
    spdy_write_data(3, (struct bytes){(const uint8_t *)"hello", 5}, true, &out);
    spdy_write_ping(7, &out);
    spdy_write_reset(9, &out);
    for (size_t at = 0, seen = 0; at < out.size_bytes; at++) {
        struct bytes byte = {out.data + at, 1};
        int result = spdy_read(spdy, &byte, &event);
        ck_assert_int_ge(result, 0);
        seen += result > 0;
        if (result > 0 && event.kind == SPDY_DATA) {
            ck_assert_uint_eq(event.stream, 3);
            ck_assert_uint_eq(event.data.size_bytes, 1);
            ck_assert(event.last == (seen == 5));
        } else if (result > 0 && event.kind == SPDY_PING) {
            ck_assert_uint_eq(event.stream, 7);
        } else if (result > 0) {
            ck_assert(event.kind == SPDY_RESET && event.stream == 9);
        }
    }
    const uint8_t other_version[] = {0x80, 2, 0, 6, 0, 0, 0, 4, 0, 0, 0, 1};
    struct bytes data = {other_version, sizeof(other_version)};
    ck_assert_int_eq(spdy_read(spdy, &data, &event), -1);
    buf_fini(&out);
    spdy_free(spdy);
}
END_TEST

/* Two streams as a client opens them. The compressed headers of the second refer to the first. */
START_TEST(decompresses_headers)
{
    static const uint8_t frames[] = {
        0x80, 0x03, 0x00, 0x01, 0x00, 0x00, 0x00, 0x28, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00,
        0x00, 0x00, 0x00, 0x78, 0xbb, 0xe3, 0xc6, 0xa7, 0xc2, 0x02, 0xa6, 0x23, 0x46, 0x70, 0x3a,
        0x2b, 0x29, 0x4a, 0x4d, 0xcc, 0x85, 0x16, 0x25, 0xac, 0xa9, 0xa0, 0x80, 0x06, 0x00, 0x00,
        0x00, 0xff, 0xff, 0x80, 0x03, 0x00, 0x01, 0x00, 0x00, 0x00, 0x22, 0x00, 0x00, 0x00, 0x03,
        0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x02, 0x65, 0x1c, 0x4c, 0xa9, 0xe2, 0x12, 0x60, 0x76,
        0x81, 0x94, 0xd8, 0x45, 0xa0, 0xd4, 0xcd, 0x64, 0x61, 0x00, 0x00, 0x00, 0x00, 0xff, 0xff};
    struct spdy *spdy = spdy_new();
    struct spdy_event event;
    struct bytes data = {frames, sizeof(frames)};
    ck_assert_int_eq(spdy_read(spdy, &data, &event), 1);
    ck_assert(event.kind == SPDY_OPEN && event.stream == 1);
    ck_assert_str_eq(spdy_header(&event, "streamtype"), "error");
    ck_assert_int_eq(spdy_read(spdy, &data, &event), 1);
    ck_assert_uint_eq(event.stream, 3);
    ck_assert_str_eq(spdy_header(&event, "streamtype"), "stdin");
    ck_assert_str_eq(spdy_header(&event, "port"), "80");
    ck_assert_ptr_null(spdy_header(&event, "requestid"));
    ck_assert_int_eq(spdy_read(spdy, &data, &event), 0);
    spdy_free(spdy);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/spdy");
    TCase *tcase = tcase_create("spdy");
    tcase_add_test(tcase, rejects_invalid_frames_and_accepts_valid_ones);
    tcase_add_test(tcase, decompresses_headers);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
