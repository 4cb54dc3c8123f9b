/* Tests gRPC health checks against responses recorded from gRPC 1.51 (C core). */
#include "policy/grpc_health.h"

#include <check.h>
#include <string.h>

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
    enum grpc_health_verdict verdict;
    const char *message; /* A substring of the message. */
} responses[] = {
#define RESPONSE(text) text, sizeof(text) - 1
    {RESPONSE(SETTINGS HEADERS("\x04") DATA("\x01")), GRPC_HEALTH_SERVING, "SERVING"},
    {RESPONSE(SETTINGS HEADERS("\x04") DATA("\x02")), GRPC_HEALTH_FAILED, "NOT_SERVING"},
    /* The default status is omitted from the message, and padding is skipped. */
    {RESPONSE("\x00\x00\x05\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00"), GRPC_HEALTH_FAILED,
     "UNKNOWN"},
    {RESPONSE("\x00\x00\x09\x00\x08\x00\x00\x00\x01\x01\x00\x00\x00\x00\x02\x08\x01\x00"),
     GRPC_HEALTH_SERVING, "SERVING"},
    /* A trailers-only response, as for an unknown service or method. */
    {RESPONSE(SETTINGS HEADERS("\x05")), GRPC_HEALTH_FAILED, "rejected"},
    {RESPONSE("\x00\x00\x08\x07\x00\x00\x00\x00\x00"), GRPC_HEALTH_FAILED, "rejected"},
    {RESPONSE("HTTP/1.1 400 Bad Request\r\n"), GRPC_HEALTH_FAILED, "not HTTP/2"},
    {RESPONSE("\x00\x00\x07\x00\x00\x00\x00\x00\x01\x01\x00\x00\x00\x02\x08\x01"),
     GRPC_HEALTH_FAILED, "invalid grpc.health"},
    {RESPONSE("\x00\x00\x07\x00\x00\x00\x00\x00\x01\x00\xff\x00\x00\x02\x08\x01"),
     GRPC_HEALTH_FAILED, "invalid grpc.health"},
    {RESPONSE(SETTINGS), GRPC_HEALTH_MORE, ""},
};

/* Parses each response whole and byte by byte. */
START_TEST(responses_parse_in_any_fragmentation)
{
    for (size_t piece_bytes = 1; piece_bytes <= responses[_i].size_bytes;
         piece_bytes += responses[_i].size_bytes - 1) {
        struct grpc_health health = {.header_bytes = 0};
        enum grpc_health_verdict verdict = GRPC_HEALTH_MORE;
        const char *message = "";
        for (size_t at = 0; at < responses[_i].size_bytes && verdict == GRPC_HEALTH_MORE;
             at += piece_bytes)
            verdict = grpc_health_feed(
                &health, (struct bytes){(const uint8_t *)responses[_i].response + at, piece_bytes},
                &message);
        ck_assert_int_eq(verdict, responses[_i].verdict);
        if (verdict != GRPC_HEALTH_MORE)
            ck_assert_msg(strstr(message, responses[_i].message) != NULL, "%s", message);
    }
}
END_TEST

START_TEST(the_request_names_the_service)
{
    static const char end[] =
        "\x00\x00\x0b\x00\x01\x00\x00\x00\x01\x00\x00\x00\x00\x06\x0a\x04shop";
    char longest[301];
    struct buf question = BUF_INIT;
    grpc_health_request("10.1.2.3:5000", "shop", &question);
    ck_assert_mem_eq(question.data, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 24);
    ck_assert_mem_eq(question.data + question.size_bytes - sizeof(end) + 1, end, sizeof(end) - 1);
    buf_clear(&question);
    memset(longest, 's', sizeof(longest) - 1);
    longest[sizeof(longest) - 1] = '\0';
    grpc_health_request("10.1.2.3:5000", longest, &question);
    ck_assert_mem_eq(question.data + question.size_bytes - 300 - 8,
                     "\x00\x00\x00\x01\x2f\x0a\xac\x02", 8);
    buf_fini(&question);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/grpc_health");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, responses_parse_in_any_fragmentation, 0,
                        sizeof(responses) / sizeof(responses[0]));
    tcase_add_test(tcase, the_request_names_the_service);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
