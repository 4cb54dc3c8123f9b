/* Tests address lists, rate limits, and paths that could evade them. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/bytes.h"
#include "routing/routes.h"

static struct cidr range_of(const char *text)
{
    struct cidr range;
    struct error error = ERROR_INIT;
    ck_assert_int_eq(cidr_parse(text, &range, &error), 0);
    return range;
}

/* ---- Addresses */

START_TEST(address_families_are_separate)
{
    const struct cidr v6 = range_of("::/0"), v4 = range_of("0.0.0.0/0");
    const struct cidr a = range_of("192.0.2.1"), b = range_of("2001:db8::1");
    ck_assert(access_ranges_contain((struct access_ranges){&v6, 1}, b.ip));
    ck_assert(!access_ranges_contain((struct access_ranges){&v6, 1}, a.ip));
    ck_assert(access_ranges_contain((struct access_ranges){&v4, 1}, a.ip));
    ck_assert(!access_ranges_contain((struct access_ranges){&v4, 1}, b.ip));
}
END_TEST

/* The trusted proxies are in 10.0.0.0/8. */
static const struct {
    const char *peer, *first, *second, *client;
} hops[] = {
    {"192.0.2.1", "10.0.0.2", "", "192.0.2.1"},
    {"10.0.0.1", "", "", "10.0.0.1"},
    {"10.0.0.1", "10.0.0.9, 192.0.2.1", "", "192.0.2.1"},
    {"10.0.0.1", "192.0.2.9", "192.0.2.1,10.0.0.2", "192.0.2.1"},
    {"10.0.0.1", "[2001:db8::1]:4711", "10.0.0.2", "2001:db8::1"},
    {"10.0.0.1", "192.0.2.1, unknown", "", "10.0.0.1"},
};

START_TEST(only_trusted_proxies_name_the_client)
{
    static struct http1_head head = {.fields_count = 2};
    const struct cidr trusted = range_of("10.0.0.0/8"), client = range_of(hops[_i].client);
    struct cidr peer = range_of(hops[_i].peer);
    head.fields[0].name = head.fields[1].name = bytes_of_string("X-Forwarded-For");
    head.fields[0].value = bytes_of_string(hops[_i].first);
    head.fields[1].value = bytes_of_string(hops[_i].second);
    access_find_client(&head, (struct access_ranges){&trusted, 1}, peer.ip);
    ck_assert_mem_eq(peer.ip, client.ip, sizeof(peer.ip));
}
END_TEST

/* ---- Rate limits */

/* Returns how many of 100 simultaneous requests are accepted. */
static int accepted(struct rate_limiter *limiter, const struct rate_limits *limits,
                    const char *address, uint64_t now_ms)
{
    const struct cidr client = range_of(address);
    int count = 0;
    for (int i = 0; i < 100; i++) {
        struct rate_client *request = rate_limiter_begin(limiter, limits, client.ip, now_ms);
        count += request != NULL;
        if (request != NULL)
            rate_limiter_end(limiter, request);
    }
    return count;
}

START_TEST(a_rate_has_a_burst)
{
    struct rate_limiter *limiter = rate_limiter_new();
    struct rate_limits limits = {.per_second = 3, .per_minute = 6, .burst_multiplier = 5};
    ck_assert_int_eq(accepted(limiter, &limits, "192.0.2.1", 1000), 16);
    ck_assert_int_eq(accepted(limiter, &limits, "192.0.2.1", 1333), 0);
    ck_assert_int_eq(accepted(limiter, &limits, "192.0.2.1", 2000), 3);
    ck_assert_int_eq(accepted(limiter, &limits, "192.0.2.1", 9000), 12); /* 31 in the minute. */
    ck_assert_int_eq(accepted(limiter, &limits, "192.0.2.2", 9000), 16);
    ck_assert_int_eq(accepted(limiter, &limits, "2001:db8::1", 9000), 16);
    ck_assert_int_eq(accepted(limiter, &limits, "2001:db8::2", 9000), 0);
    ck_assert_int_eq(accepted(limiter, &limits, "2001:db8:0:1::1", 9000), 16);
    limits.zone++;
    ck_assert_int_eq(accepted(limiter, &limits, "192.0.2.1", 9000), 16);
    rate_limiter_sweep(limiter, 200000);
    ck_assert_uint_eq(rate_limiter_idle_count(limiter), 1);
    rate_limiter_free(limiter);
}
END_TEST

START_TEST(a_flood_of_addresses_is_bounded_and_spares_open_requests)
{
    struct rate_limiter *limiter = rate_limiter_new();
    struct rate_limits limits = {.open_requests = 1};
    const struct cidr client = range_of("192.0.2.1");
    struct rate_client *open = rate_limiter_begin(limiter, &limits, client.ip, 0);
    for (limits.zone = 1; limits.zone < RATE_LIMITER_IDLE_MAX + 10; limits.zone++)
        rate_limiter_end(limiter, rate_limiter_begin(limiter, &limits, client.ip, 0));
    ck_assert_uint_eq(rate_limiter_idle_count(limiter), RATE_LIMITER_IDLE_MAX);
    limits.zone = 0;
    ck_assert_int_eq(accepted(limiter, &limits, "192.0.2.1", 0), 0);
    rate_limiter_end(limiter, open);
    ck_assert_int_eq(accepted(limiter, &limits, "192.0.2.1", 0), 100);
    rate_limiter_free(limiter);
}
END_TEST

/* ---- Paths */

static const struct {
    const char *target;
    bool is_evasive;
} targets[] = {
    {"/", false},
    {"/admin/a%2Fb;c", false},
    {"/admin/public/a%2Fb", false},
    {"/administrator", false},
    {"/a%2Fadmin", false},
    {"/x?/admin/..", false},
    {"/exact/", false},
    {"/admin%2Fusers", true},
    {"/%2fadmin", true},
    {"/admin\\users", true},
    {"/admin%5Cusers", true},
    {"/ADMIN", true},
    {"/admin;x=1/users", true},
    {"/;x/.;y/admin", true},
    {"/admin#x", true},
    {"/admin%00", true},
    {"/x/..;/admin", true},
    {"/admin/public/..\\users", true},
    {"/x/%00\\..\\..\\admin", true},
    {"/;%2fx/admin", true},
    {"/;\\x/admin", true},
    {"/x;y/a%3Bb%2Fc", false},
    {"/admin\xa0", true},
    {"/admin\x85", true},
    {"/x\xc0\xaf", true},
    {"/admin%C2%A0", true},
    {"/admin%20/users", true},
    {"/exact%0A", true},
    {"/admin%3Fx", true},
    {"/x/..%09/admin", true},
    {"/a%20b/%C3%A0[1]|?\xa0", false},
    {"/%u0061dmin", true},
    {"/x/%%32e%%32e/admin", true},
    {"/100%25?%", false},
    {"/exact;x", true},
    {"/caf%c3%a9", true},
};

START_TEST(no_spelling_evades_the_rules_of_a_path)
{
    static const struct access_policy policy = {.is_closed = true};
    struct route routes[] = {
        {.path = "/"},
        {.path = "/admin/public"},
        {.path = "/admin", .access = &policy, .folded_path = "/admin"},
        {.path = "/exact", .exact = true, .folded_path = "/exact"}, /* It refuses all requests. */
        {.path = "/caf%C3%A9", .access = &policy, .folded_path = "/caf\xc3\xa9"},
    };
    struct buf space = BUF_INIT;
    for (int i = 0; i < (int)ARRAY_LENGTH(routes); i++)
        routes[i].host = routes[i].owner = "";
    size_t count = routes_sort(routes, 0, (int)ARRAY_LENGTH(routes));
    const struct bytes host = bytes_of_string("a.example");
    const struct bytes target = routes_normalize(bytes_of_string(targets[_i].target), &space);
    const struct route *matched = routes_find(routes, count, host, target, NULL);
    ck_assert_msg(routes_is_evasive(routes, count, host, target, matched) == targets[_i].is_evasive,
                  "%s", targets[_i].target);
    buf_fini(&space);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ingress/routing/address_lists_and_basic_auth");
    TCase *tcase = tcase_create("access");
    tcase_add_test(tcase, address_families_are_separate);
    tcase_add_loop_test(tcase, only_trusted_proxies_name_the_client, 0, ARRAY_LENGTH(hops));
    tcase_add_test(tcase, a_rate_has_a_burst);
    tcase_add_test(tcase, a_flood_of_addresses_is_bounded_and_spares_open_requests);
    tcase_add_loop_test(tcase, no_spelling_evades_the_rules_of_a_path, 0, ARRAY_LENGTH(targets));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
