/* Tests the parsing of fragmented and invalid HTTP responses. */
#include "http1/response.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"

struct got {
    struct buf body;
};

static void on_body(void *context, struct bytes data)
{
    struct got *got = context;
    buf_append(&got->body, data.data, data.size_bytes);
}

struct response_case {
    const char *text;
    int status;
    const char *body;
    const char *header; /* The value of the header X, or NULL. */
    size_t headers_count;
    bool complete;   /* Complete without waiting for EOF. */
    bool keep_alive; /* Applies only if it is complete. */
    bool eof_is_end;
};

static const struct response_case good[] = {
    {"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello", 200, "hello", NULL, 1, true, true, true},
    {"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", 200, "", NULL, 1, true, true, true},
    {"HTTP/1.1 204 None\r\n\r\n", 204, "", NULL, 0, true, true, true},
    {"HTTP/1.1 201 Created\r\nX: created\r\nContent-Length: 2\r\n\r\n{}", 201, "{}", "created", 2,
     true, true, true},
    {"HTTP/1.1 200 OK\r\nx:  two words \r\nX: second\r\nContent-Length: 0\r\n\r\n", 200, "",
     "two words", 3, true, true, true},
    {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n1\r\nd\r\n0\r\n\r\n", 200,
     "abcd", NULL, 1, true, true, true},
    {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n0\r\n\r\n", 200, "",
     NULL, 2, true, false, true},
    /* Without a length, the body extends to EOF. */
    {"HTTP/1.1 200 OK\r\n\r\nuntil the end", 200, "until the end", NULL, 0, false, false, true},
    {"HTTP/1.0 200 OK\r\n\r\nold", 200, "old", NULL, 0, false, false, true},
    /* Interim responses are skipped. */
    {"HTTP/1.1 100 Continue\r\nX: 1\r\n\r\nHTTP/1.1 404 No\r\nContent-Length: 2\r\n\r\nno", 404,
     "no", NULL, 1, true, true, true},
    /* Sloppy forms that simple servers send and Go's client accepts. */
    {"HTTP/1.1 200 OK\nX: bare\nContent-Length: 2\n\nok", 200, "ok", "bare", 2, true, true, true},
    {"HTTP/1.1 200 OK\r\nY: a\r\n b\r\nContent-Length: 0\r\n\r\n", 200, "", NULL, 2, true, true,
     true},
    {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\nok\r\n0\r\nY: z\r\n\r\n", 200,
     "ok", NULL, 1, true, true, true},
    /* Truncated responses. */
    {"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhel", 200, "hel", NULL, 1, false, false, false},
    {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nab", 200, "ab", NULL, 1, false,
     false, false},
    {"HTTP/1.1 200 OK\r\nConte", 200, "", NULL, 0, false, false, false},
    {"", 0, "", NULL, 0, false, false, false},
};

/* Parses each response whole and in fragments. */
START_TEST(test_valid_responses)
{
    const struct response_case *expected = &good[_i];
    for (size_t piece = 1; piece <= 4096; piece *= 64) {
        struct got got = {.body = BUF_INIT};
        struct error error = ERROR_INIT;
        struct http1_response response = {.status = 0};
        response.on_body = on_body;
        response.context = &got;
        size_t length = strlen(expected->text);
        for (size_t at = 0; at < length; at += piece) {
            size_t size_bytes = length - at < piece ? length - at : piece;
            struct bytes data = {(const uint8_t *)expected->text + at, size_bytes};
            ck_assert_int_eq(http1_response_feed(&response, data, &error), 0);
        }
        ck_assert_int_eq(response.complete, expected->complete);
        if (expected->complete)
            ck_assert_int_eq(response.keep_alive, expected->keep_alive);
        ck_assert_int_eq(http1_response_eof(&response, &error), expected->eof_is_end ? 0 : -1);
        if (!expected->eof_is_end)
            ck_assert_int_eq(error.code, ERROR_UNAVAILABLE);
        if (expected->eof_is_end)
            ck_assert_int_eq(response.status, expected->status);
        ck_assert_str_eq(buf_text(&got.body), expected->body);
        const char *header = http1_response_header(&response, "X", 0);
        ck_assert_str_eq(header != NULL ? header : "", expected->header ? expected->header : "");
        ck_assert_uint_eq(response.headers_count, expected->headers_count);
        http1_response_fini(&response);
        buf_fini(&got.body);
    }
}
END_TEST

static const char *const garbage[] = {
    "SSH-2.0-OpenSSH_9.2p1\r\n",
    "\x16\x03\x01\x02",
    "GET / HTTP/1.1\r\n\r\n",
    "HTTP/9.9 200 OK\r\n\r\n",
    "HTTP/1.1 OK\r\n\r\n",
    "HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n",
    "HTTP/1.1 200 OK\r\nContent-Length: 99999999999999999999\r\n\r\n",
    "HTTP/1.1 200 OK\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n",
    "HTTP/1.1 200 OK\r\nbad header\r\n\r\n",
    /* Extra bytes after the response. */
    "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}HTTP/1.1 200 OK\r\n",
};

START_TEST(test_invalid_responses)
{
    struct got got = {.body = BUF_INIT};
    struct error error = ERROR_INIT;
    struct http1_response response = {.status = 0};
    response.on_body = on_body;
    response.context = &got;
    struct bytes data = {(const uint8_t *)garbage[_i], strlen(garbage[_i])};
    ck_assert_int_eq(http1_response_feed(&response, data, &error), -1);
    ck_assert_int_eq(error.code, ERROR_CORRUPT);
    ck_assert_str_ne(error.message, "");
    ck_assert_int_eq(http1_response_feed(&response, bytes_of_string(""), &error), -1);
    ck_assert_int_eq(http1_response_eof(&response, &error), -1);
    http1_response_fini(&response);
    buf_fini(&got.body);
}
END_TEST

START_TEST(test_unterminated_head)
{
    struct error error = ERROR_INIT;
    struct http1_response response = {.status = 0};
    response.on_body = on_body;
    static const char begin[] = "HTTP/1.1 200 OK\r\nX-Long: ";
    int result = http1_response_feed(&response,
                                     (struct bytes){(const uint8_t *)begin, strlen(begin)}, &error);
    size_t fed_bytes = 0;
    for (; result == 0 && fed_bytes < 1 << 20; fed_bytes += 1024) {
        uint8_t piece[1024];
        memset(piece, 'x', sizeof(piece));
        result = http1_response_feed(&response, (struct bytes){piece, sizeof(piece)}, &error);
    }
    ck_assert_int_eq(result, -1);
    ck_assert_uint_lt(fed_bytes, 200 << 10);
    http1_response_fini(&response);
}
END_TEST

START_TEST(test_too_many_headers)
{
    struct got got = {.body = BUF_INIT};
    struct error error = ERROR_INIT;
    struct http1_response response = {.status = 0};
    struct buf text = BUF_INIT;
    buf_append_text(&text, "HTTP/1.1 200 OK\r\n");
    for (int i = 0; i < 1000; i++)
        buf_append_text(&text, "X: w\r\n");
    buf_append_text(&text, "Content-Length: 0\r\n\r\n");
    response.on_body = on_body;
    response.context = &got;
    ck_assert_int_eq(
        http1_response_feed(&response, (struct bytes){text.data, text.size_bytes}, &error), 0);
    ck_assert_uint_eq(response.headers_count, HTTP1_HEADERS_MAX);
    http1_response_fini(&response);
    buf_fini(&text);
}
END_TEST

START_TEST(test_collected_body_is_limited)
{
    static const char *const texts[] = {
        "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nabcd",
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nabcd\r\n0\r\n\r\n"};
    const bool fits = _i < 2;
    struct error error = ERROR_INIT;
    struct http1_response response = {.body.limit_bytes = fits ? 4 : 3};
    ck_assert_int_eq(http1_response_feed(&response, bytes_of_string(texts[_i % 2]), &error),
                     fits ? 0 : -1);
    ck_assert_int_eq(error.code, fits ? ERROR_NONE : ERROR_LIMIT);
    ck_assert_int_eq(response.complete, fits);
    ck_assert_str_eq(buf_text(&response.body), fits ? "abcd" : "");
    http1_response_fini(&response);
}
END_TEST

START_TEST(test_endless_interim_responses)
{
    const struct bytes interim = bytes_of_string("HTTP/1.1 100 Continue\r\n\r\n");
    struct http1_response response = {.status = 0};
    size_t fed_bytes = 0;
    while (fed_bytes < 1 << 20 && http1_response_feed(&response, interim, &ERROR_INIT) == 0)
        fed_bytes += interim.size_bytes;
    ck_assert_uint_le(fed_bytes, 2 * HTTP1_HEAD_BYTES_MAX);
    http1_response_fini(&response);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/http1/response");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, test_valid_responses, 0, ARRAY_LENGTH(good));
    tcase_add_loop_test(tcase, test_invalid_responses, 0, ARRAY_LENGTH(garbage));
    tcase_add_test(tcase, test_unterminated_head);
    tcase_add_test(tcase, test_too_many_headers);
    tcase_add_loop_test(tcase, test_collected_body_is_limited, 0, 4);
    tcase_add_test(tcase, test_endless_interim_responses);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
