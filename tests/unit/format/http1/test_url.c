/* Tests the parsing of URLs from users and servers. */
#include "http1/url.h"

#include <check.h>
#include <string.h>

#include "base/address_scope.h"
#include "base/array.h"

static const struct {
    const char *text;
    bool tls;
    const char *host;
    uint16_t port;
    const char *target, *authority;
} good[] = {
    {"https://registry-1.docker.io", true, "registry-1.docker.io", 443, "/",
     "registry-1.docker.io"},
    {"HTTP://Host:5000/v2/?a=b#part", false, "host", 5000, "/v2/?a=b", "host:5000"},
    {"https://[fd00::1]:443/x", true, "fd00::1", 443, "/x", "[fd00::1]"},
    {"http://host?x", false, "host", 80, "/?x", "host"},
    {"http://host:", false, "host", 80, "/", "host"},
};

START_TEST(urls_are_parsed)
{
    struct error error = ERROR_INIT;
    struct http_url url;
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    ck_assert_int_eq(http_url_parse(good[_i].text, &url, &error), 0);
    ck_assert_int_eq(url.tls, good[_i].tls);
    ck_assert_str_eq(url.host, good[_i].host);
    ck_assert_uint_eq(url.port, good[_i].port);
    ck_assert_str_eq(url.target, good[_i].target);
    ck_assert_str_eq(http_url_authority(&url, authority), good[_i].authority);
}
END_TEST

static const char *const bad[] = {
    "",
    "ftp://host/",
    "host/path",
    "http://",
    "http:///path",
    "http://user:secret@host/",
    "http://host:0/",
    "http://host:65536/",
    "http://host:80x/",
    "http://ho st/",
    "http://host/a b",
    "http://host/a\r\nAuthorization: x",
    "http://host/\xc3\xa4",
    "http://[::1/",
    "http://[host]/",
    "http://h%6fst/",
};

START_TEST(invalid_urls_are_rejected)
{
    struct error error = ERROR_INIT;
    struct http_url url;
    ck_assert_msg(http_url_parse(bad[_i], &url, &error) == -1, "%s", bad[_i]);
    ck_assert_int_eq(error.code, ERROR_INVALID);
}
END_TEST

static const struct {
    const char *reference, *host, *target;
    bool tls;
    uint16_t port;
} references[] = {
    {"https://cdn.example/x", "cdn.example", "/x", true, 443},
    {"//cdn.example/x", "cdn.example", "/x", false, 80},
    {"/other", "host", "/other", false, 5000},
    {"more?q=1", "host", "/a/more?q=1", false, 5000},
    {"?q=2", "host", "/a/b?q=2", false, 5000},
};

START_TEST(references_are_resolved)
{
    struct error error = ERROR_INIT;
    struct http_url base;
    struct http_url url;
    ck_assert_int_eq(http_url_parse("http://host:5000/a/b?c=/d", &base, &error), 0);
    ck_assert_int_eq(http_url_resolve(&base, references[_i].reference, &url, &error), 0);
    ck_assert_str_eq(url.host, references[_i].host);
    ck_assert_str_eq(url.target, references[_i].target);
    ck_assert_int_eq(url.tls, references[_i].tls);
    ck_assert_uint_eq(url.port, references[_i].port);
}
END_TEST

static const struct {
    const char *address;
    enum address_scope scope;
} scopes[] = {
    {"127.0.0.1", ADDRESS_SCOPE_LOOPBACK},
    {"127.9.9.9", ADDRESS_SCOPE_LOOPBACK},
    {"0.0.0.0", ADDRESS_SCOPE_LOOPBACK},
    {"::1", ADDRESS_SCOPE_LOOPBACK},
    {"::ffff:127.0.0.1", ADDRESS_SCOPE_LOOPBACK},
    {"169.254.169.254", ADDRESS_SCOPE_LINK_LOCAL},
    {"64:ff9b::a9fe:a9fe", ADDRESS_SCOPE_LINK_LOCAL},
    {"fe80::1", ADDRESS_SCOPE_LINK_LOCAL},
    {"fd00:ec2::254", ADDRESS_SCOPE_LINK_LOCAL},
    {"100.100.100.200", ADDRESS_SCOPE_LINK_LOCAL},
    {"100.100.100.201", ADDRESS_SCOPE_GLOBAL},
    {"10.0.0.1", ADDRESS_SCOPE_GLOBAL},
    {"2001:db8::1", ADDRESS_SCOPE_GLOBAL},
    {"fd00::1", ADDRESS_SCOPE_GLOBAL},
    {"128.0.0.1", ADDRESS_SCOPE_GLOBAL},
};

START_TEST(loopback_and_link_local_addresses_are_recognized)
{
    struct error error = ERROR_INIT;
    struct address address;
    ck_assert_msg(address_parse(scopes[_i].address, 0, &address, &error) == 0, "%s", error.message);
    ck_assert_msg(address_scope_of(&address) == scopes[_i].scope, "%s", scopes[_i].address);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/http1/url");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, urls_are_parsed, 0, ARRAY_LENGTH(good));
    tcase_add_loop_test(tcase, invalid_urls_are_rejected, 0, ARRAY_LENGTH(bad));
    tcase_add_loop_test(tcase, references_are_resolved, 0, ARRAY_LENGTH(references));
    tcase_add_loop_test(tcase, loopback_and_link_local_addresses_are_recognized, 0,
                        ARRAY_LENGTH(scopes));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
