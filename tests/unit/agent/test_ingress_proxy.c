/* Tests the DNS data that the agent generates for pods and for the ingress proxy. The code is pure,
 * so the tests need no process. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "dns/zone.h"
#include "ingress/feed.h"
#include "src/agent/ingress_proxy/request_counts.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"
#include "src/agent/ingress_proxy/table_cache.h"
#include "src/agent/podspec/resolv_conf.h"
#include "tests/unit/format/dns/name_text.h"

#define IP(a, b, c, d) ((uint32_t)(a) << 24 | (uint32_t)(b) << 16 | (uint32_t)(c) << 8 | (d))

/* ---- resolv.conf */

#define SERVERS "\"nameservers\":[\"10.0.0.53\"]"
#define NDOTS   "{\"name\":\"ndots\",\"value\":\"2\"}"
static const struct {
    enum kube_dns_policy policy;
    const char *config;
    const char *text;
} resolvers[] = {
    {KUBE_DNS_POLICY_CLUSTER_FIRST, "",
     "search shop.svc.cluster.local svc.cluster.local cluster.local\n"
     "nameserver 10.128.0.1\noptions ndots:5\n"},
    {KUBE_DNS_POLICY_CLUSTER_FIRST,
     "{" SERVERS ",\"searches\":[\"corp.example\"],\"options\":[" NDOTS ",{\"name\":\"edns0\"}]}",
     "search shop.svc.cluster.local svc.cluster.local cluster.local corp.example\n"
     "nameserver 10.128.0.1\nnameserver 10.0.0.53\noptions ndots:5\noptions ndots:2 edns0\n"},
    {KUBE_DNS_POLICY_NONE, "{" SERVERS "}", "\nnameserver 10.0.0.53\n"},
    {KUBE_DNS_POLICY_DEFAULT, "", NULL},
    {KUBE_DNS_POLICY_DEFAULT, "{\"options\":[" NDOTS "]}", "\noptions ndots:2\n"},
};

START_TEST(writes_resolv_conf)
{
    struct arena arena;
    arena_init(&arena, 4096);
    KUBE_LOCAL(pod_dns_config, config, bytes_of_string(resolvers[_i].config));
    const struct model_pod pod = {
        .namespace_name = "shop",
        .fields = {.dns_policy = resolvers[_i].policy, .dns_config = config}};
    const char *text = resolv_conf_build(&pod, "10.128.0.1", &arena);
    if (resolvers[_i].text == NULL)
        ck_assert_ptr_null(text);
    else
        ck_assert_str_eq(text, resolvers[_i].text);
    arena_fini(&arena);
}
END_TEST

/* ---- DNS names of a Service */

/* Appends one line of text for each frame. */
static void describe(const struct buf *frames, struct buf *text)
{
    struct ingress_frame frame;
    size_t size_bytes;
    for (size_t at = 0; at < frames->size_bytes; at += size_bytes) {
        ck_assert(ingress_take_frame((struct bytes){frames->data + at, frames->size_bytes - at},
                                     &frame, &size_bytes));
        ck_assert_uint_gt(size_bytes, 0);
        if (frame.kind == INGRESS_BACKEND) {
            buf_printf(text, "%.*s %zu\n", (int)frame.key.size_bytes, (const char *)frame.key.data,
                       frame.value.size_bytes / 7);
            continue;
        }
        struct dns_name name = {.size_bytes = (uint8_t)frame.key.size_bytes};
        char name_text[DNS_NAME_TEXT_BYTES_MAX];
        uint16_t type;
        struct bytes data;
        memcpy(name.data, frame.key.data, frame.key.size_bytes);
        buf_append_text(text, dns_name_format(&name, name_text));
        while (dns_record_take(&frame.value, &type, &data))
            buf_printf(text, " %u/%zu", type, data.size_bytes);
        buf_append_byte(text, '\n');
    }
}

static void expect_entries(const struct service *service, bool backends, const char *expected)
{
    struct buf frames = BUF_INIT, text = BUF_INIT;
    table_entries_of_service(service, backends, &frames);
    describe(&frames, &text);
    ck_assert_str_eq(buf_text(&text), expected);
    buf_fini(&frames);
    buf_fini(&text);
}

static struct model_service_port ports[] = {
    {.name = "http", .protocol = MODEL_PROTOCOL_TCP, .port = 80}};
static const uint16_t pod_ports[] = {8080};
static const struct service_endpoint endpoints[] = {
    {.ip = IP(10, 1, 0, 2), .hostname = "db-0", .serving = true, .ready = true, .ports = pod_ports},
    {.ip = IP(10, 1, 0, 3), .hostname = "", .serving = true, .ready = true, .ports = pod_ports},
    {.ip = IP(10, 1, 0, 4),
     .hostname = "",
     .serving = true,
     .terminating = true,
     .ports = pod_ports},
};

START_TEST(names_pods_of_a_headless_service)
{
    const struct model_service spec = {.headless = true, .ports = ports, .ports_count = 1};
    const struct service service = {.spec = &spec,
                                    .namespace_name = "shop",
                                    .name = "db",
                                    .endpoints = endpoints,
                                    .endpoints_count = 3};
    expect_entries(&service, true,
                   "3.0.1.10.in-addr.arpa 12/36\n"
                   "10-1-0-3.db.shop.svc.cluster.local 1/4\n"
                   "2.0.1.10.in-addr.arpa 12/32\n"
                   "db-0.db.shop.svc.cluster.local 1/4\n"
                   "db.shop.svc.cluster.local 1/4 1/4 33/38 33/42\n"
                   "_http._tcp.db.shop.svc.cluster.local 33/38 33/42\n"
                   "shop/db:80 3\n"
                   "shop/db:http 3\n");
}
END_TEST

START_TEST(names_the_address_of_a_service)
{
    const struct model_service spec = {.ports = ports, .ports_count = 1};
    struct service service = {.spec = &spec,
                              .namespace_name = "shop",
                              .name = "web",
                              .cluster_ip = IP(10, 96, 0, 1),
                              .endpoints = &endpoints[2],
                              .endpoints_count = 1};
    /* If no other endpoint exists, a terminating one is used. */
    expect_entries(&service, true,
                   "web.shop.svc.cluster.local 1/4 33/34\n"
                   "1.0.96.10.in-addr.arpa 12/28\n"
                   "_http._tcp.web.shop.svc.cluster.local 33/34\n"
                   "shop/web:80 1\n"
                   "shop/web:http 1\n");
    service.cluster_ip = 0; /* Another Service holds the address. */
    service.endpoints_count = 0;
    expect_entries(&service, false, "");
}
END_TEST

START_TEST(names_the_tasks_of_a_compose_service)
{
    const struct model_service spec = {.all_ports = true, .has_tasks_name = true};
    const struct service_endpoint pods[] = {
        {.ip = IP(10, 1, 0, 2), .hostname = "", .ready = true},
        {.ip = IP(10, 1, 0, 3), .hostname = ""},
        {.ip = IP(10, 1, 0, 4), .hostname = "", .terminating = true}};
    const struct service service = {.spec = &spec,
                                    .namespace_name = "shop",
                                    .name = "web",
                                    .cluster_ip = IP(10, 96, 0, 1),
                                    .endpoints = pods,
                                    .endpoints_count = 3};
    expect_entries(&service, false,
                   "web.shop.svc.cluster.local 1/4\n"
                   "1.0.96.10.in-addr.arpa 12/28\n"
                   "tasks.web.shop.svc.cluster.local 1/4 1/4\n");
}
END_TEST

/* TCP and UDP ports with the same number count as one server. A port that the pod lacks is
 * skipped. */
START_TEST(each_server_gets_one_record)
{
    static const struct model_service_port unnamed[] = {
        {.name = "", .protocol = MODEL_PROTOCOL_TCP, .port = 53},
        {.name = "", .protocol = MODEL_PROTOCOL_UDP, .port = 53},
        {.name = "", .port = 80},
        {.name = "", .port = 81}};
    static const uint16_t numbers[] = {5353, 5353, 0, 8081};
    const struct service_endpoint pod = {
        .ip = IP(10, 1, 0, 2), .hostname = "db-0", .ready = true, .ports = numbers};
    const struct model_service spec = {.headless = true, .ports = unnamed, .ports_count = 4};
    const struct service service = {.spec = &spec,
                                    .namespace_name = "shop",
                                    .name = "db",
                                    .endpoints = &pod,
                                    .endpoints_count = 1};
    expect_entries(&service, false,
                   "2.0.1.10.in-addr.arpa 12/32\n"
                   "db-0.db.shop.svc.cluster.local 1/4\n"
                   "db.shop.svc.cluster.local 1/4 33/38 33/38\n");
}
END_TEST

START_TEST(pods_with_one_hostname_share_its_entry)
{
    const struct service_endpoint pods[] = {
        {.ip = IP(10, 1, 0, 3), .hostname = "db-0", .ready = true},
        {.ip = IP(10, 1, 0, 2), .hostname = "db-0", .ready = true}};
    const struct model_service spec = {.headless = true};
    const struct service service = {.spec = &spec,
                                    .namespace_name = "shop",
                                    .name = "db",
                                    .endpoints = pods,
                                    .endpoints_count = 2};
    expect_entries(&service, false,
                   "2.0.1.10.in-addr.arpa 12/32\n"
                   "3.0.1.10.in-addr.arpa 12/32\n"
                   "db-0.db.shop.svc.cluster.local 1/4 1/4\n"
                   "db.shop.svc.cluster.local 1/4 1/4\n");
}
END_TEST

/* ---- change tracking */

static void put(struct buf *frames, const char *key, const char *value)
{
    ingress_put_frame(frames, INGRESS_BACKEND, (struct bytes){(const uint8_t *)key, strlen(key)},
                      (struct bytes){(const uint8_t *)value, strlen(value)});
}

static void expect_same(const struct buf *a, const struct buf *b)
{
    ck_assert_uint_eq(a->size_bytes, b->size_bytes);
    ck_assert_int_eq(memcmp(a->data, b->data, a->size_bytes), 0);
}

START_TEST(table_cache_reports_changes_and_replays_all)
{
    struct table_cache *cache = table_cache_new();
    struct buf frames = BUF_INIT, changes = BUF_INIT, expected = BUF_INIT;
    table_cache_mark(cache, "s/a");
    table_cache_mark(cache, "s/a");
    ck_assert_str_eq(table_cache_marked(cache), "s/a");
    put(&frames, "one", "1");
    put(&frames, "two", "2");
    put(&frames, "three", "3");
    table_cache_set(cache, "s/a", &frames, &changes);
    ck_assert_ptr_null(table_cache_marked(cache));
    buf_clear(&changes);
    table_cache_mark(cache, "s/a");
    put(&frames, "one", "1");
    put(&frames, "two", "4");
    table_cache_set(cache, "s/a", &frames, &changes);
    put(&expected, "two", "4");
    put(&expected, "three", "");
    expect_same(&changes, &expected);

    buf_clear(&changes);
    buf_clear(&expected);
    put(&expected, "one", "1");
    put(&expected, "two", "4");
    table_cache_rewind(cache);
    while (table_cache_next(cache, &changes))
        continue;
    expect_same(&changes, &expected);
    buf_fini(&changes);
    buf_fini(&expected);
    table_cache_free(cache);
}
END_TEST

/* Gives the object `mib` MiB of frames. Returns true if they fit the budget. */
static bool set_large(struct table_cache *cache, const char *object, uint8_t mib)
{
    static const uint8_t value[(1 << 20) - 100];
    struct buf frames = BUF_INIT, changes = BUF_INIT;
    for (uint8_t i = 0; i < mib; i++)
        ingress_put_frame(&frames, INGRESS_BACKEND, (struct bytes){&i, 1},
                          (struct bytes){value, sizeof(value)});
    table_cache_mark(cache, object);
    bool fits = table_cache_admit(cache, object, &frames);
    table_cache_set(cache, object, &frames, &changes);
    ck_assert(fits || changes.size_bytes == 0);
    buf_fini(&changes);
    return fits;
}

START_TEST(table_cache_has_a_budget_per_namespace)
{
    struct table_cache *cache = table_cache_new();
    ck_assert(set_large(cache, "s/a/one", 15));
    ck_assert(!set_large(cache, "s/a/two", 2));
    ck_assert(set_large(cache, "s/b/one", 2));
    ck_assert_ptr_null(table_cache_marked(cache));
    ck_assert(set_large(cache, "s/a/one", 0));
    ck_assert_str_eq(table_cache_marked(cache), "s/a/two");
    ck_assert(set_large(cache, "s/a/two", 2));
    table_cache_free(cache);
}
END_TEST

/* Expects the last reverse name in `frames` to have these records, as `describe` writes them. */
static void expect_pointer(struct buf *frames, const char *expected)
{
    static const char suffix[] = ".in-addr.arpa";
    struct buf text = BUF_INIT;
    describe(frames, &text);
    const char *last = strstr(buf_text(&text), suffix);
    ck_assert_ptr_nonnull(last);
    for (const char *at = last; at != NULL; at = strstr(at + 1, suffix))
        last = at;
    last += strlen(suffix);
    ck_assert_msg(string_has_prefix(last, expected), "%s", buf_text(&text));
    buf_fini(&text);
    buf_clear(frames);
}

/* Gives the headless Service `name` one pod at 10.1.0.2; none if `hostname` is NULL. */
static void set_headless(struct table_cache *cache, const char *name, const char *hostname,
                         struct buf *changes)
{
    const struct model_service spec = {.headless = true};
    const struct service_endpoint pod = {
        .ip = IP(10, 1, 0, 2), .hostname = hostname, .ready = true};
    const struct service service = {.spec = &spec,
                                    .namespace_name = "shop",
                                    .name = name,
                                    .endpoints = &pod,
                                    .endpoints_count = hostname != NULL};
    struct buf frames = BUF_INIT;
    table_entries_of_service(&service, false, &frames);
    table_cache_mark(cache, name);
    table_cache_set(cache, name, &frames, changes);
}

START_TEST(services_share_the_reverse_name_of_a_pod)
{
    static const char hostname[] = " 12/32\n"; /* db-0.db.shop... */
    static const char dashed[] = " 12/39\n";   /* 10-1-0-2.peers.shop... */
    struct table_cache *cache = table_cache_new();
    struct buf changes = BUF_INIT;
    set_headless(cache, "db", "db-0", &changes);
    set_headless(cache, "peers", "", &changes);
    expect_pointer(&changes, hostname);
    table_cache_rewind(cache);
    while (table_cache_next(cache, &changes))
        continue;
    expect_pointer(&changes, hostname);
    set_headless(cache, "db", NULL, &changes);
    expect_pointer(&changes, dashed);
    set_headless(cache, "peers", NULL, &changes);
    expect_pointer(&changes, "\n");
    set_headless(cache, "peers", "", &changes);
    expect_pointer(&changes, dashed);
    buf_fini(&changes);
    table_cache_free(cache);
}
END_TEST

/* ---- request counts */

static void tell_counts(struct request_counts *counts, uint64_t good_count, uint64_t failed_count)
{
    static const char key[] = "default/canary * / default/web:80";
    struct buf value = BUF_INIT, frame = BUF_INIT;
    for (size_t i = 0; i < INGRESS_CODES_COUNT; i++)
        ingress_put_u64(&value, i == 2 ? good_count : i == 5 ? failed_count : 0);
    for (size_t i = 0; i < INGRESS_BUCKETS_COUNT + 5; i++)
        ingress_put_u64(&value, 0);
    ingress_put_frame(&frame, INGRESS_COUNTS, (struct bytes){(const uint8_t *)key, strlen(key)},
                      (struct bytes){value.data, value.size_bytes});
    ck_assert(request_counts_parse(counts, frame.data, frame.size_bytes));
    buf_fini(&value);
    buf_fini(&frame);
}

START_TEST(limits_are_reported_once_and_counted_across_proxy_processes)
{
    struct request_counts *counts = request_counts_new();
    for (uint64_t i = 1; i <= 2; i++) {
        buf_auto_t frames = BUF_INIT;
        ingress_limit_note_reached(INGRESS_LIMIT_MEMORY);
        ingress_limit_note_reached(INGRESS_LIMIT_MEMORY);
        ingress_limits_take(&frames);
        ingress_limits_take(&frames);
        request_counts_clear(counts);
        ck_assert(request_counts_parse(counts, frames.data, frames.size_bytes));
        ck_assert_uint_eq(request_counts_limit_reached(counts, INGRESS_LIMIT_MEMORY), 2 * i);
        ck_assert(request_counts_take_limit(counts, INGRESS_LIMIT_MEMORY));
        for (enum ingress_limit limit = 0; limit < INGRESS_LIMITS_COUNT; limit++)
            ck_assert(!request_counts_take_limit(counts, limit));
    }
    request_counts_free(counts);
}
END_TEST

static void describe_keys(void *user, const struct api_requests *requests)
{
    buf_printf(user, "%s: %d wrong", requests->model, (int)requests->wrong_keys_count);
    for (size_t i = 0; i < requests->keys_count; i++)
        buf_printf(user, ", %s %d", requests->keys[i].name, (int)requests->keys[i].count);
}

START_TEST(the_latest_report_of_keys_counts)
{
    struct request_counts *counts = request_counts_new();
    buf_auto_t frames = BUF_INIT, value = BUF_INIT, text = BUF_INIT;
    ingress_put_string(&value, "chat");
    ingress_put_u64(&value, 3);
    for (uint64_t i = 1; i <= 2; i++) {
        ingress_put_string(&value, i == 1 ? "ann" : "\377");
        ingress_put_u64(&value, i);
        ingress_put_frame(&frames, INGRESS_KEY_COUNTS, bytes_of_string("a/b host / a/c:80"),
                          bytes_of_buf(&value));
    }
    ck_assert(request_counts_parse(counts, frames.data, frames.size_bytes));
    request_counts_each(counts, describe_keys, &text);
    ck_assert_str_eq(buf_text(&text), "chat: 3 wrong, ann 1, ? 2");
    request_counts_free(counts);
}
END_TEST

struct judgment {
    uint64_t requests_count, failed_count;
    bool too_many;
};

static bool judge(void *user, const char *ingress, uint64_t requests_count, uint64_t failed_count)
{
    struct judgment *judgment = user;
    ck_assert_str_eq(ingress, "default/canary");
    judgment->requests_count = requests_count;
    judgment->failed_count = failed_count;
    return judgment->too_many;
}

START_TEST(error_rate_covers_recent_requests)
{
    static const struct {
        uint64_t good_count, failed_count; /* Totals since the process started. */
        bool too_many;
        uint64_t asked_count, asked_failed_count; /* 0 if no check is expected. */
    } steps[] = {
        {1000, 900, false, 0, 0}, /* The first sample covers an unknown interval. */
        {1050, 900, false, 0, 0}, {1060, 902, false, 62, 2}, {1100, 903, false, 103, 3},
        {1110, 904, true, 11, 1}, {1120, 905, false, 11, 1},
    };
    struct request_counts *counts = request_counts_new();
    for (size_t i = 0; i < ARRAY_LENGTH(steps); i++) {
        struct judgment judgment = {.too_many = steps[i].too_many};
        tell_counts(counts, steps[i].good_count, steps[i].failed_count);
        request_counts_check_canaries(counts, judge, &judgment);
        ck_assert_uint_eq(judgment.requests_count, steps[i].asked_count);
        ck_assert_uint_eq(judgment.failed_count, steps[i].asked_failed_count);
    }
    request_counts_free(counts);
}
END_TEST

static void note_delta(void *user, const struct request_delta *delta)
{
    *(struct request_delta *)user = *delta;
}

/* Appends the number of routes as a decimal digit. */
static void note_urgent(void *user, const struct request_delta *deltas, size_t count)
{
    size_t *digits = user;
    *digits = *digits * 10 + count;
}

START_TEST(urgent_routes_are_reported_once_per_namespace)
{
    static const char *const keys[] = {"a/x * /1 a/x:80", "ab/x * / ab/x:80", "a/y * / a/y:80",
                                       "a/x * /2 a/x:80"};
    uint8_t value[8 * (INGRESS_CODES_COUNT + INGRESS_BUCKETS_COUNT + 5)];
    struct request_counts *counts = request_counts_new();
    struct buf frames = BUF_INIT;
    size_t digits = 0;
    memset(value, 1, sizeof(value));
    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++)
        ingress_put_frame(&frames, INGRESS_COUNTS,
                          (struct bytes){(const uint8_t *)keys[i], strlen(keys[i])},
                          (struct bytes){value, sizeof(value)});
    ck_assert(request_counts_parse(counts, frames.data, frames.size_bytes));
    request_counts_each_urgent(counts, note_urgent, &digits);
    ck_assert_uint_eq(digits, 31);
    buf_fini(&frames);
    request_counts_free(counts);
}
END_TEST

START_TEST(only_new_activity_and_held_requests_are_urgent)
{
    static const struct {
        uint64_t admitted_count, open_ms; /* Totals since the process started. */
        uint32_t open_count, waiting_count;
        bool is_urgent, ends_period, is_active;
    } steps[] = {
        {5, 100, 0, 0, false, true, false}, /* The first sample covers an unknown interval. */
        {6, 100, 0, 0, true, false, false}, {7, 100, 0, 0, false, true, true},
        {8, 100, 1, 0, false, true, true},  {8, 900, 1, 1, true, true, true},
        {8, 950, 0, 0, false, true, true},  {8, 950, 0, 0, false, true, false},
        {9, 950, 1, 0, true, false, false},
    };
    static const char key[] = "default/web * / default/web:80";
    struct request_counts *counts = request_counts_new();
    for (size_t i = 0; i < ARRAY_LENGTH(steps); i++) {
        struct buf value = BUF_INIT, frame = BUF_INIT;
        struct request_delta period = {.service = NULL};
        size_t urgent = 0;
        for (size_t j = 0; j < INGRESS_CODES_COUNT + INGRESS_BUCKETS_COUNT + 2; j++)
            ingress_put_u64(&value, 0);
        ingress_put_u64(&value, steps[i].admitted_count);
        ingress_put_u64(&value, steps[i].open_ms);
        ingress_put_u32(&value, steps[i].open_count);
        ingress_put_u32(&value, steps[i].waiting_count);
        ingress_put_frame(&frame, INGRESS_COUNTS, (struct bytes){(const uint8_t *)key, strlen(key)},
                          (struct bytes){value.data, value.size_bytes});
        ck_assert(request_counts_parse(counts, frame.data, frame.size_bytes));
        request_counts_each_urgent(counts, note_urgent, &urgent);
        if (steps[i].ends_period)
            request_counts_each_delta(counts, note_delta, &period);
        ck_assert_msg((urgent > 0) == steps[i].is_urgent, "step %zu", i);
        ck_assert_msg(period.is_active == steps[i].is_active, "step %zu", i);
        buf_fini(&value);
        buf_fini(&frame);
    }
    request_counts_free(counts);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/ingress_proxy");
    TCase *cases = tcase_create("names");
    tcase_add_loop_test(cases, writes_resolv_conf, 0, (int)ARRAY_LENGTH(resolvers));
    tcase_add_test(cases, names_pods_of_a_headless_service);
    tcase_add_test(cases, names_the_address_of_a_service);
    tcase_add_test(cases, names_the_tasks_of_a_compose_service);
    tcase_add_test(cases, each_server_gets_one_record);
    tcase_add_test(cases, pods_with_one_hostname_share_its_entry);
    tcase_add_test(cases, table_cache_reports_changes_and_replays_all);
    tcase_add_test(cases, table_cache_has_a_budget_per_namespace);
    tcase_add_test(cases, services_share_the_reverse_name_of_a_pod);
    tcase_add_test(cases, urgent_routes_are_reported_once_per_namespace);
    tcase_add_test(cases, limits_are_reported_once_and_counted_across_proxy_processes);
    tcase_add_test(cases, the_latest_report_of_keys_counts);
    tcase_add_test(cases, error_rate_covers_recent_requests);
    tcase_add_test(cases, only_new_activity_and_held_requests_are_urgent);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
