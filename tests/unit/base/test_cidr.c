/* Tests CIDR parsing and containment, and the ranges that are not public. */
#include <check.h>
#include <stdlib.h>

#include "base/address_scope.h"
#include "base/array.h"
#include "base/cidr.h"

enum outcome { INVALID, INSIDE, OUTSIDE };

static const struct {
    const char *cidr, *address;
    enum outcome outcome;
} cases[] = {
    {"10.0.0.0/9", "10.127.255.255", INSIDE},
    {"10.0.0.0/9", "10.128.0.0", OUTSIDE},
    {"10.0.0.1", "10.0.0.1", INSIDE},
    {"10.0.0.1", "10.0.0.2", OUTSIDE},
    {"0.0.0.0/0", "192.0.2.1", INSIDE},
    {"0.0.0.0/0", "fd00::1", OUTSIDE},
    {"fd00::/8", "fdff::1", INSIDE},
    {"::/0", "2001:db8::1", INSIDE},
    {"10.0.0.0/33", "::1", INVALID},
    {"fd00::/129", "::1", INVALID},
    {"10.0.0.0/", "::1", INVALID},
    {"10.0.0.0/8x", "::1", INVALID},
    {"10.0.0.1:80", "::1", INVALID},
    {"proxy.example", "::1", INVALID},
};

START_TEST(parses_and_contains)
{
    struct cidr cidr;
    struct address address;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(address_parse(cases[_i].address, 0, &address, &error), 0);
    enum outcome outcome = INVALID;
    if (cidr_parse(cases[_i].cidr, &cidr, &error) == 0)
        outcome = cidr_contains(&cidr, address.ip) ? INSIDE : OUTSIDE;
    ck_assert_int_eq(outcome, cases[_i].outcome);
}
END_TEST

static const struct {
    const char *address;
    bool is_public;
} scopes[] = {
    {"203.0.113.1", true},  {"10.255.0.1", false}, {"172.31.0.1", false},    {"172.32.0.1", true},
    {"192.168.0.1", false}, {"100.64.0.1", false}, {"100.128.0.1", true},    {"169.254.0.1", false},
    {"127.0.0.2", false},   {"2001:db8::1", true}, {"fd00::808:808", false}, {"::", false},
};

START_TEST(only_routed_addresses_are_public)
{
    struct address address;
    ck_assert_int_eq(address_parse(scopes[_i].address, 0, &address, &ERROR_INIT), 0);
    ck_assert_int_eq(ip_is_public(address.ip), scopes[_i].is_public);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("base/cidr");
    TCase *tcase = tcase_create("cidr");
    tcase_add_loop_test(tcase, parses_and_contains, 0, ARRAY_LENGTH(cases));
    tcase_add_loop_test(tcase, only_routed_addresses_are_public, 0, ARRAY_LENGTH(scopes));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
