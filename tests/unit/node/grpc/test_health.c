/* Tests gRPC health checks against responses recorded from gRPC 1.51 (C core). */
#include "grpc/health.h"

#include <check.h>
#include <string.h>

#include "base/array.h"

#define SETTINGS                                                                                   \
    "\x00\x00\x18\x04\x00\x00\x00\x00\x00\x00\x04\x00\x3f\xff\xff\x00\x05\x00\x3f\xff\xff\x00\x06" \
    "\x00\x00\x20\x00\xfe\x03\x00\x00\x00\x01\x00\x00\x04\x08\x00\x00\x00\x00\x00\x00\x3f\x00\x00" \
    "\x00\x00\x00\x04\x01\x00\x00\x00\x00\x00\x00\x04\x08\x00\x00\x00\x00\x00\x00\x00\x00\x05\x00" \
    "\x00\x08\x06\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"
#define HEADERS(flags) "\x00\x00\x01\x01" flags "\x00\x00\x00\x01\x88"
#define DATA(status)   "\x00\x00\x07\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x02\x08" status

static const struct {
    const char *response;
    size_t size_bytes;
    bool is_serving;
    const char *message; /* A substring of the message. */
} responses[] = {
#define RESPONSE(text) text, sizeof(text) - 1
    {RESPONSE(SETTINGS HEADERS("\x04") DATA("\x01")), true, "SERVING"},
    {RESPONSE(SETTINGS HEADERS("\x04") DATA("\x02")), false, "NOT_SERVING"},
    /* The default status is omitted from the message, and padding is skipped. */
    {RESPONSE(SETTINGS HEADERS("\x04") "\x00\x00\x05\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00"),
     false, "UNKNOWN"},
    {RESPONSE(SETTINGS HEADERS(
         "\x04") "\x00\x00\x09\x00\x08\x00\x00\x00\x01\x01\x00\x00\x00\x00\x02\x08\x01\x00"),
     true, "SERVING"},
    /* A trailers-only response, as for an unknown service or method. */
    {RESPONSE(SETTINGS HEADERS("\x05")), false, "without a gRPC status"},
    {RESPONSE(SETTINGS "\x00\x00\x08\x07\x00\x00\x00\x00\x00\0\0\0\0\0\0\0\0"), false,
     "without a gRPC status"},
    {RESPONSE("HTTP/1.1 400 Bad Request\r\n"), false, "not speak HTTP/2"},
    {RESPONSE(SETTINGS HEADERS(
         "\x04") "\x00\x00\x07\x00\x00\x00\x00\x00\x01\x01\x00\x00\x00\x02\x08\x01"),
     false, "compressed or larger"},
    {RESPONSE(SETTINGS HEADERS(
         "\x04") "\x00\x00\x07\x00\x00\x00\x00\x00\x01\x00\xff\x00\x00\x02\x08\x01"),
     false, "compressed or larger"},
    {RESPONSE(SETTINGS), false, "incomplete"},
    {RESPONSE(SETTINGS HEADERS("\x04") DATA("\x04")), false, "invalid grpc.health"},
};

/* Parses each response whole and byte by byte. */
START_TEST(responses_parse_in_any_fragmentation)
{
    for (size_t piece_bytes = 1; piece_bytes <= responses[_i].size_bytes;
         piece_bytes += responses[_i].size_bytes - 1) {
        buf_auto_t request = BUF_INIT;
        struct grpc_session *session = grpc_health_begin("localhost", "", &request);
        const char *message = NULL;
        bool is_serving = false;
        for (size_t at = 0; at < responses[_i].size_bytes && message == NULL; at += piece_bytes)
            message = grpc_health_feed(
                session, (struct bytes){(const uint8_t *)responses[_i].response + at, piece_bytes},
                &is_serving);
        message = message != NULL ? message : "incomplete";
        ck_assert_msg(strstr(message, responses[_i].message) != NULL, "%s", message);
        ck_assert_int_eq(is_serving, responses[_i].is_serving);
        grpc_session_free(session);
    }
}
END_TEST

START_TEST(the_request_names_the_service)
{
    static const char end[] =
        "\x00\x00\x0b\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00\x06\x0a\x04shop";
    char longest[301];
    struct buf question = BUF_INIT;
    grpc_session_free(grpc_health_begin("10.1.2.3:5000", "shop", &question));
    ck_assert_mem_eq(question.data, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 24);
    ck_assert_mem_eq(question.data + question.size_bytes - sizeof(end) + 1, end, sizeof(end) - 1);
    buf_clear(&question);
    memset(longest, 's', sizeof(longest) - 1);
    longest[sizeof(longest) - 1] = '\0';
    grpc_session_free(grpc_health_begin("10.1.2.3:5000", longest, &question));
    ck_assert_mem_eq(question.data + question.size_bytes - 300 - 8,
                     "\x00\x00\x00\x01\x2f\x0a\xac\x02", 8);
    buf_fini(&question);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/grpc/health");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, responses_parse_in_any_fragmentation, 0, ARRAY_LENGTH(responses));
    tcase_add_test(tcase, the_request_names_the_service);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
