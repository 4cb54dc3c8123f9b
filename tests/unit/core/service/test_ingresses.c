/* Tests the ownership of Ingress hosts, and per-namespace budgets. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "service/ingress.h"
#include "service/refresh.h"
#include "tests/unit/core/store/lib.h"

#define BACKEND "{\"service\":{\"name\":\"s\",\"port\":{\"number\":1}}}"

static struct store *store;
static struct services *services;
static uint64_t clock_ms;

static void setup(void)
{
    store = make_store(1);
    services = services_new(MODEL_SERVICE_RANGE_DEFAULT);
}

static void teardown(void)
{
    services_free(services);
    store_free(store);
}

/* An Ingress with one rule. */
struct ingress {
    const char *namespace_name, *name;
    const char *host; /* NULL for no rule. */
    uint64_t created_ms;
    size_t paths_count; /* Number of additional paths. */
    bool has_default;
    const char *annotation;
};

static const char *key_of(const struct ingress *ingress)
{
    static char key[100];
    TEXT_FORMAT(key, "ingresses.networking.k8s.io/%s/%s", ingress->namespace_name, ingress->name);
    return key;
}

static void put_body(const struct ingress *ingress, struct buf *body)
{
    buf_printf(body,
               "{\"metadata\":{\"namespace\":\"%s\",\"name\":\"%s\",\"annotations\":{\"%s\":\"x\"}}"
               ",\"spec\":{",
               ingress->namespace_name, ingress->name,
               ingress->annotation != NULL ? ingress->annotation : "a");
    buf_append_text(body, ingress->has_default ? "\"defaultBackend\":" BACKEND ",\"rules\":["
                                               : "\"rules\":[");
    if (ingress->host != NULL) {
        buf_printf(body, "{\"host\":\"%s\",\"http\":{\"paths\":[", ingress->host);
        for (size_t i = 0; i <= ingress->paths_count; i++)
            buf_printf(body, "%s{\"path\":\"/%zu\",\"backend\":" BACKEND "}", i > 0 ? "," : "", i);
        buf_append_text(body, "]}}");
    }
    buf_append_text(body, "]}}");
}

static void refresh(const char *key)
{
    const struct services_source source = {.store = store};
    services_object_changed(services, key);
    while (!services_refresh(services, &source, 1))
        continue;
}

/* Stores the Ingress without validation, as if it came from a peer. */
static void store_ingress(const struct ingress *ingress)
{
    struct buf body = BUF_INIT;
    put_body(ingress, &body);
    struct wire_object object = make_object(key_of(ingress), 1000 + ++clock_ms, 1, 0,
                                            (uint8_t)ingress->created_ms, buf_text(&body));
    object.created_wall_ms = WALL_0 + ingress->created_ms;
    (void)put_object(store, &object);
    refresh(key_of(ingress));
    buf_fini(&body);
}

static void delete_ingress(const struct ingress *ingress)
{
    struct wire_object object =
        make_tombstone(key_of(ingress), 1000 + ++clock_ms, 1, 1, (uint8_t)ingress->created_ms);
    (void)put_object(store, &object);
    refresh(key_of(ingress));
}

static bool is_allowed(const struct ingress *ingress)
{
    struct buf body = BUF_INIT, reason = BUF_INIT;
    struct model_ingress decoded;
    struct error error = ERROR_INIT;
    put_body(ingress, &body);
    ck_assert_int_eq(
        model_ingress_decode((struct bytes){body.data, body.size_bytes}, &decoded, &error), 0);
    bool allowed =
        services_ingress_allows(services, key_of(ingress), &decoded, body.size_bytes, &reason);
    ck_assert(allowed == (reason.size_bytes == 0));
    model_ingress_fini(&decoded);
    buf_fini(&body);
    buf_fini(&reason);
    return allowed;
}

static void note_reason(void *context, const char *reason, const char *message)
{
    *(const char **)context = reason;
}

static const char *problem_of(const struct ingress *ingress)
{
    const char *reason = "";
    services_each_ingress_problem(services, key_of(ingress), note_reason, &reason);
    return reason;
}

static void count_key(void *context, const char *key)
{
    ++*(int *)context;
}

START_TEST(the_oldest_ingress_wins_in_any_order_of_arrival)
{
    const struct ingress all[] = {
        {.namespace_name = "b", .name = "x", .host = "h.org", .created_ms = 1},
        {.namespace_name = "a", .name = "x", .host = "h.org", .created_ms = 2},
        {.namespace_name = "b", .name = "y", .host = "h.org", .created_ms = 3}};
    int changed_count = 0;
    for (int i = 0; i < 3; i++)
        store_ingress(&all[(_i + (_i < 3 ? i : 3 - i)) % 3]);
    ck_assert_str_eq(services_host_owner(services, "h.org"), "b");
    ck_assert_str_eq(problem_of(&all[1]), "HostTaken");
    ck_assert_str_eq(problem_of(&all[2]), "");
    ck_assert(is_allowed(&all[1])); /* The losing Ingress can still be edited. */
    uint64_t revision = services_each_changed_ingress(services, 0, count_key, &changed_count);
    changed_count = 0;
    delete_ingress(&all[0]);
    ck_assert_str_eq(services_host_owner(services, "h.org"), "a");
    (void)services_each_changed_ingress(services, revision, count_key, &changed_count);
    ck_assert_int_eq(changed_count, 2);
}
END_TEST

static const struct {
    const char *theirs, *mine; /* Hosts; NULL means only a default backend. */
    bool defaults, allowed;
} writes[] = {
    {"a.org", "a.org", false, false},
    {"a.org", "b.org", false, true},
    {"*.a.org", "x.a.org", false, false},
    {"*.a.org", "*.a.org", false, false},
    {"*.a.org", "y.x.a.org", false, true},
    {"*.a.org", "a.org", false, true},
    {"x.a.org", "*.a.org", false, true},
    {"", "", false, false},
    {"", "a.org", true, true},
    {NULL, "", true, false},
    {"", NULL, true, false},
    {"a.org", "", true, true},
    {"a.org", "b.org", true, true},
};

START_TEST(an_older_ingress_cannot_add_a_host_of_another_namespace)
{
    struct ingress mine = {.namespace_name = "me", .name = "x", .host = "old.org", .created_ms = 1};
    store_ingress(&mine);
    store_ingress(&(struct ingress){.namespace_name = "them",
                                    .name = "x",
                                    .host = writes[_i].theirs,
                                    .created_ms = 2,
                                    .has_default = writes[_i].defaults});
    mine.host = writes[_i].mine;
    mine.has_default = writes[_i].defaults;
    ck_assert(is_allowed(&mine) == writes[_i].allowed);
    mine.namespace_name = "them";
    ck_assert(is_allowed(&mine));
}
END_TEST

START_TEST(a_namespace_exhausts_only_its_own_budget)
{
    struct ingress full = {.namespace_name = "a",
                           .name = "z",
                           .host = "a.org",
                           .created_ms = 1,
                           .paths_count = INGRESS_ROUTES_MAX - 1};
    struct ingress extra = {.namespace_name = "a", .name = "y", .host = "y.org", .created_ms = 2};
    struct ingress other = {.namespace_name = "b", .name = "x", .host = "b.org", .created_ms = 3};
    ck_assert(is_allowed(&full));
    store_ingress(&full);
    ck_assert(is_allowed(&full) && !is_allowed(&extra) && is_allowed(&other));
    store_ingress(&extra);
    store_ingress(&other);
    ck_assert(services_ingress_is_admitted(services, key_of(&full)));
    ck_assert(services_ingress_is_admitted(services, key_of(&other)));
    ck_assert_str_eq(problem_of(&extra), "OverBudget");
    ck_assert_str_eq(services_host_owner(services, "y.org"), "a");
    delete_ingress(&full);
    ck_assert(services_ingress_is_admitted(services, key_of(&extra)));
}
END_TEST

START_TEST(protection_that_is_not_enforced_is_rejected_or_reported)
{
    const struct ingress ingress = {.namespace_name = "a",
                                    .name = "x",
                                    .host = "a.org",
                                    .created_ms = 1,
                                    .annotation = "haproxy.org/auth-type"};
    ck_assert(!is_allowed(&ingress));
    store_ingress(&ingress);
    ck_assert_str_eq(problem_of(&ingress), "NotEnforced");
    ck_assert(is_allowed(&ingress));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/service/ingresses");
    TCase *tcase = tcase_create("ingresses");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 30);
    tcase_add_loop_test(tcase, the_oldest_ingress_wins_in_any_order_of_arrival, 0, 6);
    tcase_add_loop_test(tcase, an_older_ingress_cannot_add_a_host_of_another_namespace, 0,
                        ARRAY_LENGTH(writes));
    tcase_add_test(tcase, a_namespace_exhausts_only_its_own_budget);
    tcase_add_test(tcase, protection_that_is_not_enforced_is_rejected_or_reported);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
