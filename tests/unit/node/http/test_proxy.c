/* Tests the choice of a proxy. The expected results follow Go's x/net/http/httpproxy. */
#include <check.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/node/http/proxy.h"

static const char *const *variables; /* Names and values, terminated by NULL. */

static const char *environment(const char *name)
{
    for (const char *const *pair = variables; *pair != NULL; pair += 2)
        if (string_equal(pair[0], name))
            return pair[1];
    return NULL;
}

static int choose(const char *text, const char *const *given, struct proxy *ret_proxy,
                  struct error *error)
{
    struct http_url url;
    ck_assert_int_eq(http_url_parse(text, &url, error), 0);
    variables = given;
    return proxy_choose(&url, environment, ret_proxy, error);
}
#define VARIABLES(...) ((const char *const[]){__VA_ARGS__, NULL})

static const struct {
    const char *url, *no_proxy;
    bool is_used;
} exemptions[] = {
    {"https://example.com", "", true},
    {"https://localhost:5000", "", false},
    {"https://127.0.0.2", "", false},
    {"https://[::1]", "", false},
    {"https://example.com", "*", false},
    {"https://example.com", "a.test, EXAMPLE.com", false},
    {"https://www.example.com", "example.com", false},
    {"https://badexample.com", "example.com", true},
    {"https://example.com", ".example.com", true},
    {"https://example.com", "*.example.com", true},
    {"https://www.example.com", ".example.com", false},
    {"https://www.example.com", "*.example.com", false},
    {"https://example.com", "example.com:443", false},
    {"https://example.com:5000", "example.com:443", true},
    {"https://10.1.2.3:5000", "10.0.0.0/8", false},
    {"https://11.1.2.3", "10.0.0.0/8,,:80,2.3", true},
    {"https://10.1.2.3:5000", "10.1.2.3", false},
    {"https://10.1.2.3:5000", "10.1.2.3:443", true},
    {"https://[fd00::1]", "fd00::/64", false},
    {"https://[fd00::1]:5000", "[fd00::1]:5000", false},
    {"https://[fd00::1]", "fd00::1", false},
};

START_TEST(no_proxy_exempts_hosts)
{
    struct error error = ERROR_INIT;
    struct proxy proxy;
    ck_assert_int_eq(choose(exemptions[_i].url,
                            VARIABLES("HTTPS_PROXY", "p:3128", "no_proxy", exemptions[_i].no_proxy),
                            &proxy, &error),
                     0);
    ck_assert_int_eq(proxy.is_used, exemptions[_i].is_used);
}
END_TEST

START_TEST(the_scheme_selects_the_variable)
{
    struct error error = ERROR_INIT;
    struct proxy proxy;
    const char *const *given = VARIABLES("https_proxy", "lower", "HTTPS_PROXY", "http://upper:81/",
                                         "HTTP_PROXY", "", "http_proxy", "plain");
    ck_assert(choose("https://a", given, &proxy, &error) == 0 && proxy.is_used);
    ck_assert_str_eq(proxy.url.host, "upper");
    ck_assert_int_eq(proxy.url.port, 81);
    ck_assert_str_eq(proxy.authorization, "");
    ck_assert(choose("http://a", given, &proxy, &error) == 0 && proxy.is_used);
    ck_assert_str_eq(proxy.url.host, "plain");
    ck_assert(choose("http://a", VARIABLES("HTTPS_PROXY", "p"), &proxy, &error) == 0);
    ck_assert(!proxy.is_used);
}
END_TEST

START_TEST(a_password_is_decoded_and_never_shown)
{
    struct error error = ERROR_INIT;
    struct proxy proxy;
    ck_assert(choose("https://a", VARIABLES("HTTPS_PROXY", "http://u:p%40s@p"), &proxy, &error) ==
              0);
    ck_assert_str_eq(proxy.authorization, "Proxy-Authorization: Basic dTpwQHM=\r\n");
    ck_assert(choose("https://a", VARIABLES("HTTPS_PROXY", "u:secret@p:x"), &proxy, &error) < 0);
    ck_assert_str_eq(error.message, "HTTPS_PROXY: the URL \"http://p:x\" has an invalid port");
    ck_assert(choose("https://a", VARIABLES("HTTPS_PROXY", "socks5://p"), &proxy, &error) < 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/http/proxy");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, no_proxy_exempts_hosts, 0, ARRAY_LENGTH(exemptions));
    tcase_add_test(tcase, the_scheme_selects_the_variable);
    tcase_add_test(tcase, a_password_is_decoded_and_never_shown);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
