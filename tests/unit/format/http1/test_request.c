/* Tests the request writer. */
#include <check.h>

#include "base/bytes.h"
#include "http1/request.h"

START_TEST(the_parser_accepts_each_kind_of_body)
{
    static const char *const endings[] = {[HTTP1_BODY_NONE] = "",
                                          [HTTP1_BODY_SIZED] = "Content-Length: 0\r\n",
                                          [HTTP1_BODY_CHUNKED] = "Transfer-Encoding: chunked\r\n"};
    struct buf out = BUF_INIT, expected = BUF_INIT;
    struct http1_head head;
    unsigned status = 0;
    http1_request_begin(&out, "PUT", "h:80", "/a/%d", 7);
    ck_assert(http1_request_field(&out, "A", "b\tc") && http1_request_field(&out, "Absent", NULL));
    http1_request_end(&out, (enum http1_body)_i, 0);
    buf_printf(&expected, "PUT /a/7 HTTP/1.1\r\nHost: h:80\r\nA: b\tc\r\n%s\r\n", endings[_i]);
    ck_assert_str_eq(buf_text(&out), buf_text(&expected));
    ck_assert_int_eq(http1_read_request(bytes_of_buf(&out), &head, &status), HTTP1_COMPLETE);
    buf_fini(&out);
    buf_fini(&expected);
}
END_TEST

START_TEST(a_value_cannot_add_fields)
{
    struct buf out = BUF_INIT;
    ck_assert(!http1_request_field(&out, "A", "b\r\nC: d") &&
              !http1_request_field(&out, "A", "\n") && !http1_request_field(&out, "A", "\x7f"));
    ck_assert_uint_eq(out.size_bytes, 0);
}
END_TEST

START_TEST(bodies_are_framed)
{
    struct buf out = BUF_INIT;
    http1_request_end_with(&out, bytes_of_string(""));
    http1_request_end_with(&out, bytes_of_string("ab"));
    ck_assert_str_eq(buf_text(&out), "\r\nContent-Length: 2\r\n\r\nab");
    buf_clear(&out);
    http1_write_chunk(&out, bytes_of_string("0123456789"));
    http1_write_chunk(&out, (struct bytes){.data = NULL});
    ck_assert_str_eq(buf_text(&out), "a\r\n0123456789\r\n0\r\n\r\n");
    buf_fini(&out);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/http1/request");
    TCase *tcase = tcase_create("request");
    tcase_add_loop_test(tcase, the_parser_accepts_each_kind_of_body, HTTP1_BODY_NONE,
                        HTTP1_BODY_CHUNKED + 1);
    tcase_add_test(tcase, a_value_cannot_add_fields);
    tcase_add_test(tcase, bodies_are_framed);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
