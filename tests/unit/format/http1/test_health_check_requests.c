/* Tests which requests count as the use of a server. */
#include "http1/health_check_requests.h"

#include <check.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"

#define SCRAPER "Host: a\r\n" HTTP1_SCRAPE_FIELD ": 10\r\n\r\n"

static const struct {
    const char *start;
    enum http1_purpose purpose;
} requests[] = {
    {"GET /health HTTP/1.1\r\n", HTTP1_PURPOSE_CHECK},
    {"HEAD /healthz?verbose HTTP/1.0\r\n", HTTP1_PURPOSE_CHECK},
    {"GET /v2/health/ready HTTP/1.1\r\n", HTTP1_PURPOSE_CHECK},
    {"GET /metrics HTTP/1.1\r\n", HTTP1_PURPOSE_CHECK},
    {"GET /gauges HTTP/1.1\r\n" SCRAPER, HTTP1_PURPOSE_CHECK},
    {"GET /v1/models HTTP/1.1\r\n", HTTP1_PURPOSE_LISTING},
    {"GET /api/tags HTTP/1.1\r\n", HTTP1_PURPOSE_LISTING},
    {"GET / HTTP/1.1\r\n", HTTP1_PURPOSE_USE},
    {"GET /health_generate HTTP/1.1\r\n", HTTP1_PURPOSE_USE},
    {"GET /generate?next=/health HTTP/1.1\r\n", HTTP1_PURPOSE_USE},
    {"POST /v1/models/m:predict HTTP/1.1\r\n", HTTP1_PURPOSE_USE},
    {"POST /v1/completions HTTP/1.1\r\n" SCRAPER, HTTP1_PURPOSE_USE},
    {"GET /health", HTTP1_PURPOSE_USE},
    {"GET ", HTTP1_PURPOSE_USE},
    {"\x16\x03\x01", HTTP1_PURPOSE_USE},
};

/* The copy has no terminator, so a sanitizer sees any read past its end. */
START_TEST(requests_have_a_purpose)
{
    const size_t size_bytes = strlen(requests[_i].start);
    MEM_AUTO uint8_t *copy = MEM_NEW_ARRAY(uint8_t, size_bytes);
    memcpy(copy, requests[_i].start, size_bytes);
    ck_assert_int_eq(http1_purpose_of((struct bytes){copy, size_bytes}), requests[_i].purpose);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/http1/health_check_requests");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, requests_have_a_purpose, 0, ARRAY_LENGTH(requests));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
