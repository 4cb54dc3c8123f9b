/* Tests the parsing of real and malformed WWW-Authenticate headers. */
#include "src/node/registry/challenge.h"

#include <check.h>
#include <string.h>

#include "base/array.h"

static const struct {
    const char *value, *scheme;
    const char *realm, *service, *scope; /* `realm` is NULL if there is no challenge. */
} rows[] = {
    {"Bearer realm=\"https://auth.docker.io/token\",service=\"registry.docker.io\","
     "scope=\"repository:library/nginx:pull\"",
     "Bearer", "https://auth.docker.io/token", "registry.docker.io",
     "repository:library/nginx:pull"},
    {"basic Realm = \"a \\\"b\\\"\"", "Basic", "a \"b\"", "", ""},
    {"Basic realm=one, Bearer realm=\"two\" , scope=x", "Bearer", "two", "", "x"},
    {"Basic realm=one, Bearer realm=\"two\" , scope=x", "Basic", "one", "", ""},
    {"Negotiate abc==, Basic realm=\"r\"", "Basic", "r", "", ""},
    {"Negotiate, Basic", "Basic", "", "", ""},
    {"Digest realm=\"Basic realm=x\"", "Basic", NULL, NULL, NULL},
    {"Bearer realm=\"unfinished", "Bearer", NULL, NULL, NULL},
    {"Bearer realm=\"a\r\nX: y\"", "Bearer", NULL, NULL, NULL},
    {"Bearer realm=\"end\\", "Bearer", NULL, NULL, NULL},
    {"Bearer \x01", "Bearer", NULL, NULL, NULL},
    {"", "Bearer", NULL, NULL, NULL},
};

START_TEST(challenges_are_found)
{
    struct challenge challenge;
    bool found = challenge_find(rows[_i].value, rows[_i].scheme, &challenge);
    ck_assert_msg(found == (rows[_i].realm != NULL), "%s", rows[_i].value);
    if (!found)
        return;
    ck_assert_str_eq(challenge.realm, rows[_i].realm);
    ck_assert_str_eq(challenge.service, rows[_i].service);
    ck_assert_str_eq(challenge.scope, rows[_i].scope);
}
END_TEST

START_TEST(an_unterminated_value_is_rejected)
{
    char value[CHALLENGE_TEXT_BYTES_MAX * 2] = "Bearer realm=\"";
    struct challenge challenge;
    size_t begin_bytes = strlen(value);
    memset(value + begin_bytes, 'x', sizeof(value) - begin_bytes - 2);
    value[sizeof(value) - 2] = '"';
    value[sizeof(value) - 1] = '\0';
    ck_assert(!challenge_find(value, "Bearer", &challenge));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/registry/challenge");
    TCase *tcase = tcase_create("all");
    tcase_add_loop_test(tcase, challenges_are_found, 0, ARRAY_LENGTH(rows));
    tcase_add_test(tcase, an_unterminated_value_is_rejected);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
