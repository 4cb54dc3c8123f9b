/* Tests which redirects an HTTP probe follows. */
#include <check.h>

#include "base/array.h"
#include "src/node/runtime/policy/probe_redirects.h"

static const struct redirect_chain start = {
    .url = {.host = "10.0.0.1", .port = 8080, .target = "/a/b?c"}};

static const struct {
    int status;
    const char *location;
    const char *target; /* NULL if the redirect is not followed. */
    uint16_t port;
    bool tls, is_absolute;
} responses[] = {
    {301, "/x", "/x", 8080, false, false},
    {302, "x y", "/a/x%20y", 8080, false, false},
    {303, "../x/./?y=/../", "/x/?y=/../", 8080, false, false},
    {303, "../../..", "/", 8080, false, false},
    {307, "//10.0.0.1:81/x", "/x", 81, false, false},
    {308, "HTTPS://10.0.0.1", "/", 443, true, true},
    {.status = 200, .location = "/x"},
    {.status = 300, .location = "/x"},
    {.status = 304, .location = "/x"},
    {.status = 302},
    {.status = 302, .location = ""},
    {.status = 302, .location = "http://localhost:8080/"},
    {.status = 302, .location = "//169.254.169.254/"},
    {.status = 302, .location = "http://10.0.0.1.example/"},
    {.status = 302, .location = "http://10.0.0.1@127.0.0.1/"},
    {.status = 302, .location = "file:///etc/shadow"},
};

START_TEST(only_redirects_to_the_same_host_are_followed)
{
    struct redirect_chain chain = start;
    const bool follows = responses[_i].target != NULL;
    ck_assert_int_eq(redirect_advance(&chain, responses[_i].status, responses[_i].location),
                     follows ? REDIRECT_FOLLOW : REDIRECT_FINAL);
    ck_assert_str_eq(chain.url.host, start.url.host);
    ck_assert_str_eq(chain.url.target, follows ? responses[_i].target : start.url.target);
    ck_assert_uint_eq(chain.url.port, follows ? responses[_i].port : start.url.port);
    ck_assert(chain.url.tls == responses[_i].tls);
    ck_assert(chain.was_absolute == responses[_i].is_absolute);
}
END_TEST

START_TEST(the_tenth_redirect_fails_unless_it_leaves_the_host)
{
    struct redirect_chain chain = start;
    for (int i = 0; i < 9; i++)
        ck_assert_int_eq(redirect_advance(&chain, 302, "/"), REDIRECT_FOLLOW);
    ck_assert_int_eq(redirect_advance(&chain, 302, "//other/"), REDIRECT_FINAL);
    ck_assert_int_eq(redirect_advance(&chain, 302, "/"), REDIRECT_TOO_MANY);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/probe_redirects");
    TCase *tcase = tcase_create("redirect");
    tcase_add_loop_test(tcase, only_redirects_to_the_same_host_are_followed, 0,
                        ARRAY_LENGTH(responses));
    tcase_add_test(tcase, the_tenth_redirect_fails_unless_it_leaves_the_host);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
