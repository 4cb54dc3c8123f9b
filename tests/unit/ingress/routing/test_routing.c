/* Tests route matching, canary selection and load balancing. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/prng.h"
#include "base/text.h"
#include "routing/canary.h"
#include "routing/forward_auth.h"
#include "routing/load_balancing.h"
#include "routing/routes.h"

static struct bytes bytes_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* ---- routes */

static const struct {
    const char *host, *target;
    int order; /* Order of the matching route, or -1 for none. */
} wanted[] = {
    {"shop.example", "/", 1},
    {"SHOP.example:8080", "/?x", 1},
    {"shop.example", "/cart", 2},
    {"shop.example", "/cart/3?x", 2},
    {"shop.example", "/cartoon", 1},
    {"shop.example", "/exact", 3},
    {"shop.example", "/exact/", 1},
    {"shop.example", "/twice", 4}, /* The older route wins. */
    {"www.wild.example", "/", 6},
    {"a.b.wild.example", "/", -1}, /* A wildcard matches only one label. */
    {"wild.example", "/", -1},
    {"*.wild.example", "/x", 6},
    {"other.example", "/any/where", 7},
    {"other.example", "/", -1},
    {"", "/any", 7},
    {"shop.example", "/both", 9}, /* An exact match beats the prefix "/both/". */
    {"shop.example", "/both/", 8},
    {"d.example", "/other", 10}, /* The host's default backend. */
    {"d.example", "/any", 7},    /* Any matching route beats the default. */
};

START_TEST(finds_routes)
{
    static const struct canary rules = {"", "", "", 1, 100, false};
    struct route routes[] = {
        {"", "/any/", false, 7, NULL, "me", NULL, .canary = NULL},
        {"shop.example", "/twice", false, 5, NULL, "me", NULL, .canary = NULL},
        {"shop.example", "/", false, 1, NULL, "me", NULL, .canary = NULL},
        {"shop.example", "/cart", false, 2, NULL, "me", NULL, .canary = NULL},
        {"*.wild.example", "/", false, 6, NULL, "me", NULL, .canary = NULL},
        {"shop.example", "/exact", true, 3, NULL, "me", NULL, .canary = NULL},
        {"shop.example", "/twice", false, 4, NULL, "me", NULL, .canary = NULL},
        {"shop.example", "/both/", false, 8, NULL, "me", NULL, .canary = NULL},
        {"shop.example", "/both", true, 9, NULL, "me", NULL, .canary = NULL},
        {"shop.example", "", false, 0, NULL, "me", NULL, .canary = NULL},
        {"d.example", "", false, 10, NULL, "me", NULL, .canary = NULL},
        /* A canary without a main route. */
        {"shop.example", "/cart/3", false, 0, NULL, "me", &rules, .canary = NULL},
    };
    size_t count = routes_sort(routes, 0, ARRAY_LENGTH(routes));
    const struct route *route =
        routes_find(routes, count, bytes_of(wanted[_i].host), bytes_of(wanted[_i].target), NULL);
    ck_assert_int_eq(route != NULL ? (int)route->order : -1, wanted[_i].order);
}
END_TEST

static const struct {
    const char *request; /* The request line and any headers but Host. */
    const char *host;
    bool secure;
    int order;
} conditional[] = {
    {"GET / HTTP/1.1", "a.example", false, 1},
    {"GET / HTTP/1.1", "a.example", true, 7},
    {"GET /?x=1&q=a%20b HTTP/1.1", "a.example", false, 2},
    {"GET /?q=a+b&q=c HTTP/1.1", "a.example", false, 2},
    {"GET /?q=c&q=a+b HTTP/1.1", "a.example", false, 1}, /* Only the first one counts. */
    {"GET /?q=a+bc&Q=a+b HTTP/1.1", "a.example", false, 1},
    {"GET /?q=a+b HTTP/1.1\r\nv: 1", "a.example", false, 3},
    {"GET / HTTP/1.1\r\nV: 1\r\nW: 2=2", "a.example", false, 4},
    {"GET / HTTP/1.1\r\nV: 11", "a.example", false, 1},
    {"PUT / HTTP/1.1\r\nV: 1\r\nW: 2=2", "a.example", false, 5},
    {"PUT /long HTTP/1.1", "a.example", false, 6},
    {"GET / HTTP/1.1", "x.y.example", false, 7},
    {"GET / HTTP/1.1", "x.y.b.example", false, 8},
    {"GET / HTTP/1.1", "x.y.c.example", false, 7}, /* The wildcard of an Ingress has one label. */
    {"GET /other HTTP/1.1", "y.c.example", false, -1},
    {"GET / HTTP/1.1", "example", false, -1},
};

START_TEST(conditions_have_the_precedence_of_the_gateway_api)
{
#define ROUTE(name, prefix, number, ...)                                                           \
    {                                                                                              \
        name, prefix, false, number, NULL, "me", .spans_labels = true, .conditions = {             \
            __VA_ARGS__                                                                            \
        }                                                                                          \
    }
    struct route routes[] = {
        ROUTE("a.example", "/", 1, .excludes_https = true),
        ROUTE("a.example", "/", 2, .parameters = "q=a b\n"),
        ROUTE("a.example", "/", 3, .headers = "V=1\n"),
        ROUTE("a.example", "/", 4, .headers = "v=1\nw=2=2\n"),
        ROUTE("a.example", "/", 5, .method = "PUT"),
        ROUTE("a.example", "/long", 6, .method = ""),
        ROUTE("*.example", "/", 7, .method = ""),
        ROUTE("*.b.example", "/", 8, .method = ""),
        {"*.c.example", "/c", false, 9, NULL, "other", .canary = NULL},
    };
    static struct http1_head head;
    char text[200];
    unsigned status;
    TEXT_FORMAT(text, "%s\r\nHost: %s\r\n\r\n", conditional[_i].request, conditional[_i].host);
    ck_assert_int_eq(http1_read_request(bytes_of(text), &head, &status), HTTP1_COMPLETE);
    const struct route *route =
        routes_find(routes, routes_sort(routes, 0, (int)ARRAY_LENGTH(routes)), head.host,
                    head.target, &(struct route_request){&head, conditional[_i].secure, 0});
    ck_assert_int_eq(route != NULL ? (int)route->order : -1, conditional[_i].order);
}
END_TEST

START_TEST(a_guest_gets_only_the_host_that_is_shared)
{
    static const struct {
        const char *host;
        int order;
    } requests[] = {{"admin.a.io", 1}, {"tls.a.io", 3}, {"x.a.io", 4}, {"b.io", 5}};
    struct route routes[] = {
        {"admin.a.io", "", false, 1, NULL, "me", .is_guest = false},
        {"tls.a.io", "/", false, 2, NULL, "me", .conditions.excludes_http = true},
        {"*.a.io", "", false, 3, NULL, "me", .is_guest = false},
        {"*.a.io", "/", false, 4, NULL, "me", .is_guest = true},
        {"", "/", false, 5, NULL, "me", .is_guest = true},
    };
    const size_t count = routes_sort(routes, 0, (int)ARRAY_LENGTH(routes));
    for (int i = 0; i < (int)ARRAY_LENGTH(requests); i++) {
        const struct route *route =
            routes_find(routes, count, bytes_of(requests[i].host), bytes_of("/"), NULL);
        ck_assert_int_eq(route != NULL ? (int)route->order : -1, requests[i].order);
    }
}
END_TEST

START_TEST(a_guest_cannot_authenticate_the_clients_of_its_host)
{
    static const struct access_policy policy = {.forward = {.path = "/auth", .host = ""}};
    const struct route protected = {.owner = "me", .access = &policy};
    struct route server = {"a.io", "/auth", .owner = "me"};
    ck_assert_ptr_nonnull(forward_auth_find_route(&server, 1, &protected, bytes_of("a.io")));
    server.is_guest = true;
    ck_assert_ptr_null(forward_auth_find_route(&server, 1, &protected, bytes_of("a.io")));
}
END_TEST

START_TEST(an_address_with_routes_has_no_others)
{
    struct route routes[] = {{"", "/", false, 9, NULL, "me", .ip = 9},
                             {"a.io", "/", false, 0, NULL, "me", .ip = 0},
                             {"a.io", "/", false, 5, NULL, "me", .ip = 5}};
    const size_t sorted_count = routes_sort(routes, 0, (int)ARRAY_LENGTH(routes));
    for (uint32_t ip = 0; ip <= 10; ip++) {
        size_t count = sorted_count;
        const struct route *own = routes_at(routes, &count, ip);
        ck_assert_uint_eq(count, 1);
        ck_assert_uint_eq(own->order, ip == 5 || ip == 9 ? ip : 0);
    }
}
END_TEST

START_TEST(the_work_for_a_request_is_bounded)
{
    static uint8_t target[16 << 10] = "/?a=b&";
    static struct http1_head head = {.target = {target, sizeof(target)}};
    const struct route_conditions conditions = {.parameters = "a=b\n"};
    struct route_request request = {.head = &head};
    size_t count = 0;
    while (count < 1000 && route_conditions_hold(&conditions, &request))
        count++;
    ck_assert_uint_eq(count, ROUTE_REQUEST_WORK_MAX / sizeof(target));
}
END_TEST

START_TEST(routes_share_requests_by_weight)
{
    struct route routes[] = {{"", "/", .owner = "me", .weight = 3, .weight_total = 10},
                             {"", "/", .owner = "me", .weight = 1},
                             {"", "/", .owner = "me", .weight = 6},
                             {"", "/", .owner = "me", .weight = 1, .weight_total = 1}};
    const size_t count = routes_sort(routes, 0, (int)ARRAY_LENGTH(routes));
    size_t drawn[(int)ARRAY_LENGTH(routes)] = {0};
    for (uint64_t draw = 0; draw < 100; draw++)
        drawn[routes_draw(routes, count, routes, draw)->position]++;
    ck_assert(drawn[0] == 30 && drawn[1] == 10 && drawn[2] == 60);
}
END_TEST

static const struct {
    const char *target, *normal;
} spellings[] = {
    {"/a/b?c//%61", "/a/b?c//%61"},
    {"//a///b/", "/a/b/"},
    {"/./a/././b/.", "/a/b/"},
    {"/%61%7e%2E/%2e/b?c", "/a~./b?c"},
    {"/a%2Fb%20%2561", "/a%2Fb%20%2561"},
    {"/.well-known/a.", "/.well-known/a."},
    {"/%6", "/%6"},
    {"/%zz%00%C1", "/%zz%00%C1"},
    {"*", "*"},
    {"/%%32e/%32", "/%%32e/2"},
};

START_TEST(normalizes_paths)
{
    struct buf space = BUF_INIT;
    struct bytes normal = routes_normalize(bytes_of(spellings[_i].target), &space);
    ck_assert_uint_eq(normal.size_bytes, strlen(spellings[_i].normal));
    ck_assert_mem_eq(normal.data, spellings[_i].normal, normal.size_bytes);
    buf_fini(&space);
}
END_TEST

START_TEST(attaches_canaries_to_routes)
{
    static const struct canary rules = {"", "", "", 1, 100, false};
    struct route routes[] = {
        {"a.example", "/", false, 1, NULL, "me", &rules, .canary = NULL},
        {"b.example", "/x", false, 3, NULL, "me", &rules, .canary = NULL},
        {"b.example", "/x", false, 1, NULL, "another", &rules, .canary = NULL},
        {"b.example", "/x", false, 2, NULL, "me", &rules, .canary = NULL},
        {"b.example", "/x", false, 5, NULL, "me", NULL, .canary = NULL},
        {"b.example", "/x", true, 6, NULL, "me", NULL, .canary = NULL},
        {"b.example", "/", false, 7, NULL, "me", NULL, .canary = NULL},
        {"c.example", "/", false, 8, NULL, "me", &rules, .canary = NULL},
        {"c.example", "/", false, 9, NULL, "me", NULL, .canary = NULL},
    };
    static const uint64_t orders[] = {6, 5, 7, 9}, canaries[] = {0, 2, 0, 8};
    ck_assert_uint_eq(routes_sort(routes, 0, (int)ARRAY_LENGTH(routes)), (int)ARRAY_LENGTH(orders));
    for (size_t i = 0; i < (int)ARRAY_LENGTH(orders); i++) {
        const struct route *canary = routes[i].canary;
        ck_assert_uint_eq(routes[i].order, orders[i]);
        ck_assert_uint_eq(canary != NULL ? canary->order : 0, canaries[i]);
    }
}
END_TEST

static const struct {
    const char *path, *replacement;
    bool replaces_all;
    const char *target, *result;
} rewrites[] = {
    {"/a", "/", false, "/a/b?c", "/b?c"},  {"/a", "/", false, "/a", "/"},
    {"/a/", "/", false, "/a", "/"},        {"/a", "/x", false, "/a/b", "/x/b"},
    {"/a", "/x/", false, "/a?c", "/x/?c"}, {"/a", "/x", true, "/a/b?c", "/x?c"},
    {"/", "/x/", false, "/a/b", "/x/a/b"},
};

START_TEST(rewrites_paths)
{
    const struct route route = {.host = "", .path = rewrites[_i].path};
    struct buf out = BUF_INIT;
    routes_rewrite(&route, rewrites[_i].replacement, rewrites[_i].replaces_all,
                   bytes_of(rewrites[_i].target), &out);
    ck_assert_str_eq(buf_text(&out), rewrites[_i].result);
    buf_fini(&out);
}
END_TEST

/* ---- canaries */

static const struct {
    struct canary canary;
    const char *fields;
    int draw;
    bool taken;
} canary_cases[] = {
    {{"", "", "", 20, 100, false}, "", 119, true},
    {{"", "", "", 20, 100, false}, "", 120, false},
    {{"", "", "", 0, 100, false}, "", 0, false},
    {{"", "", "", 100, 100, false}, "", 99, true},
    {{"", "", "", 1, 1000, false}, "", 1, false},
    {{"X-New", "", "v", 0, 100, false}, "x-new: always\r\nCookie: v=never\r\n", 0, true},
    {{"X-New", "", "v", 100, 100, false}, "X-New: never\r\nCookie: v=always\r\n", 0, false},
    {{"X-New", "", "v", 0, 100, false}, "X-New: other\r\nCookie: v=always\r\n", 0, true},
    {{"X-New", "", "v", 20, 100, false}, "X-New: Always\r\n", 20, false},
    {{"X-New", "beta", "", 0, 100, false}, "X-New: beta\r\n", 0, true},
    {{"X-New", "beta", "", 0, 100, false}, "X-New: always\r\n", 0, false},
    {{"X-New", "beta", "", 100, 100, false}, "X-New: never\r\n", 0, true},
    {{"", "", "v", 0, 100, false}, "Cookie: xv=never; vv=never; v=always\r\n", 0, true},
    {{"", "", "v", 0, 100, false}, "Cookie: a=1\r\nCookie: v=always\r\n", 0, true},
    {{"", "", "v", 0, 100, false}, "Cookie: a=v=always\r\n", 0, false},
    {{"", "", "v", 100, 100, false}, "Cookie: v=never;a=1\r\n", 0, false},
    {{"", "", "v", 50, 100, false}, "Cookie: v\r\n", 50, false},
};

static struct http1_head head_with(const char *fields, char text[static 256])
{
    struct http1_head head;
    unsigned status;
    snprintf(text, 256, "GET / HTTP/1.1\r\nHost: a\r\n%s\r\n", fields);
    ck_assert_int_eq(http1_read_request(bytes_of(text), &head, &status), HTTP1_COMPLETE);
    return head;
}

START_TEST(chooses_a_version)
{
    char text[256];
    struct http1_head head = head_with(canary_cases[_i].fields, text);
    ck_assert_int_eq(
        canary_selects(&canary_cases[_i].canary, &head, (uint64_t)canary_cases[_i].draw),
        canary_cases[_i].taken);
}
END_TEST

/* The cookie overrides the random draw, and a canary user stays on the canary when its weight
 * grows. */
START_TEST(keeps_users_on_their_version)
{
    struct canary canary = {"", "", "user", 20, 100, false};
    int users_count = 0;
    for (int user = 0; user < 1000; user++) {
        char text[256], cookie[64];
        TEXT_FORMAT(cookie, "Cookie: user=%d\r\n", user);
        struct http1_head head = head_with(cookie, text);
        canary.weight = 20;
        bool taken = canary_selects(&canary, &head, 0);
        ck_assert_int_eq(canary_selects(&canary, &head, 99), taken);
        canary.weight = 40;
        ck_assert(!taken || canary_selects(&canary, &head, 99));
        users_count += taken;
    }
    ck_assert_int_gt(users_count, 150);
    ck_assert_int_lt(users_count, 250);
}
END_TEST

START_TEST(chooses_the_least_busy_pod)
{
    struct balance_pod a = {.open_count = 2}, b = {.open_count = 1}, c = {.open_count = 1};
    struct balance_pod *const pods[3] = {&a, &b, &c};
    ck_assert_uint_eq(balance_choose(pods, 3, 0, 0, 5), 1);
    ck_assert_uint_eq(balance_choose(pods, 3, 0, 2, 5), 2);
    b.avoid_until_boot_ms = 9;
    c.tried = 4;
    ck_assert_uint_eq(balance_choose(pods, 3, 4, 0, 5), 0);
    a.tried = 4;
    ck_assert_uint_eq(balance_choose(pods, 3, 4, 0, 5), 1); /* Used as a last resort. */
    b.tried = 4;
    ck_assert_uint_eq(balance_choose(pods, 3, 4, 0, 5), BALANCE_NONE);
    ck_assert_uint_eq(balance_choose(pods, 0, 0, 0, 5), BALANCE_NONE);
}
END_TEST

/* Returns how many of 240 requests go to `pods[1]`. */
static size_t count_choices(struct balance_pod *const pods[static 3])
{
    size_t count = 0;
    for (size_t turn = 0; turn < 240; turn++)
        count += balance_choose(pods, 3, 0, turn, 5) == 1;
    return count;
}

START_TEST(a_failing_pod_gets_fewer_requests_but_never_none)
{
    static const size_t shares[] = {80, 40, 20, 10, 10, 10};
    struct balance_pod a = {.open_count = 50}, idle = {.open_count = 0}, c = {.open_count = 50};
    struct balance_pod *const pods[3] = {&a, &idle, &c};
    for (size_t i = 0; i < ARRAY_LENGTH(shares); i++) {
        balance_note_response(&idle, true);
        ck_assert_uint_eq(count_choices(pods), shares[i]);
    }
    balance_note_response(&a, true);
    balance_note_response(&c, true);
    ck_assert_uint_eq(balance_choose(pods, 3, 0, 4, 5), 1); /* All fail, and it is nobody's turn. */
    a.failures_count = c.failures_count = 0;
    balance_note_response(&idle, false);
    ck_assert_uint_eq(count_choices(pods), 240);
}
END_TEST

START_TEST(merging_gives_the_same_order_as_sorting)
{
    enum { SOURCES = 6, EACH = 3, COUNT = SOURCES * EACH };
    static const char *const names[SOURCES] = {"/a", "/b", "/c", "/d", "/e", "/f"};
    static const struct canary canary;
    struct route given[COUNT], merged[COUNT], sorted[COUNT];
    struct prng prng;
    prng_seed(&prng, 1);
    for (size_t round = 0, count = 0; round < 300; round++) {
        const size_t source = round < SOURCES ? round : prng_below(&prng, SOURCES);
        size_t kept = 0;
        for (size_t i = 0; i < count; i++)
            if (merged[i].source != names[source])
                merged[kept++] = merged[i];
        count = kept;
        for (size_t i = source * EACH; i < (source + 1) * EACH; i++)
            merged[count++] = given[i] =
                (struct route){.host = names[prng_below(&prng, 2)] + 1,
                               .path = names[prng_below(&prng, 2)],
                               .order = prng_below(&prng, 2),
                               .rules = prng_below(&prng, 4) == 0 ? &canary : NULL,
                               .owner = "",
                               .source = names[source],
                               .target = &given[i]};
        memcpy(sorted, given, count * sizeof(given[0]));
        ck_assert_uint_eq(routes_sort(merged, kept, count), routes_sort(sorted, 0, count));
        for (size_t i = 0; i < count; i++)
            ck_assert(merged[i].target == sorted[i].target &&
                      merged[i].canary ==
                          (sorted[i].canary != NULL ? merged + (sorted[i].canary - sorted) : NULL));
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("ingress/routing");
    TCase *tcase = tcase_create("routing");
    tcase_add_loop_test(tcase, finds_routes, 0, ARRAY_LENGTH(wanted));
    tcase_add_loop_test(tcase, conditions_have_the_precedence_of_the_gateway_api, 0,
                        ARRAY_LENGTH(conditional));
    tcase_add_test(tcase, a_guest_gets_only_the_host_that_is_shared);
    tcase_add_test(tcase, a_guest_cannot_authenticate_the_clients_of_its_host);
    tcase_add_test(tcase, an_address_with_routes_has_no_others);
    tcase_add_test(tcase, the_work_for_a_request_is_bounded);
    tcase_add_test(tcase, routes_share_requests_by_weight);
    tcase_add_loop_test(tcase, normalizes_paths, 0, ARRAY_LENGTH(spellings));
    tcase_add_loop_test(tcase, rewrites_paths, 0, ARRAY_LENGTH(rewrites));
    tcase_add_test(tcase, attaches_canaries_to_routes);
    tcase_add_loop_test(tcase, chooses_a_version, 0, ARRAY_LENGTH(canary_cases));
    tcase_add_test(tcase, keeps_users_on_their_version);
    tcase_add_test(tcase, chooses_the_least_busy_pod);
    tcase_add_test(tcase, a_failing_pod_gets_fewer_requests_but_never_none);
    tcase_add_test(tcase, merging_gives_the_same_order_as_sorting);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
