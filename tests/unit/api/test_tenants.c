/* Tests that the allowed writes of one tenant do not affect another, and that they cannot make
 * authorization expensive. The administrator of "shop" writes, and the editor of "bank" observes.
 */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/auth/rbac.h"
#include "src/api/auth/trust.h"
#include "tests/unit/api/client.h"

#define RBAC            "/apis/rbac.authorization.k8s.io/v1"
#define ROLES           RBAC "/namespaces/shop/roles"
#define BINDINGS        RBAC "/namespaces/shop/rolebindings"
#define RULES_REVIEW    "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews"
#define SHOP_PODS       "/api/v1/namespaces/shop/pods"
#define BANK            "/api/v1/namespaces/bank"
#define MERGE           "Content-Type: application/merge-patch+json\r\n"
#define APPLY           "Content-Type: application/apply-patch+yaml\r\n"
#define ACCOUNT         "{'kind':'ServiceAccount','name':'default','namespace':'bank'}"
#define PROBE           "{'kind':'User','name':'probe'}"
#define VIEW            "'roleRef':{'kind':'ClusterRole','name':'view'}"
#define GUEST(subjects) "{'metadata':{'name':'guest'},'subjects':[" subjects "]," VIEW "}"

static struct rig rig;
static struct response response;
static char root[65], manager[65], teller[65], probe[65];

/* Returns a static copy of `text` with double quotes for single quotes. */
static const char *quoted(const char *text)
{
    static char json[1 << 20];
    ck_assert(strlen(text) < sizeof(json));
    for (size_t i = 0; i == 0 || text[i - 1] != '\0'; i++)
        json[i] = text[i] == '\'' ? '"' : text[i];
    return json;
}

static int send_with(const char *token, const char *headers, const char *method, const char *url,
                     const char *body)
{
    return ask_as(&rig, token, headers, method, url, body != NULL ? quoted(body) : NULL, &response);
}

static void expect(const char *token, const char *method, const char *url, const char *body,
                   int status)
{
    const int got = send_with(token, string_equal(method, "PATCH") ? MERGE : "", method, url, body);
    ck_assert_msg(got == status, "%s %s: %d %.500s", method, url, got, response.text);
}

static void add_user(const char *body, char ret_token[static 65])
{
    response_free(&response);
    EXPECT(&rig, "POST", "/shoal/v1/access", quoted(body), 200, &response);
    snprintf(ret_token, 65, "%s", at(&response, "token"));
}

static void setup(void)
{
    rig_init(&rig);
    add_user("{'name':'boss','role':'admin'}", root);
    expect(root, "POST", "/api/v1/namespaces", "{'metadata':{'name':'shop'}}", 201);
    expect(root, "POST", "/api/v1/namespaces", "{'metadata':{'name':'bank'}}", 201);
    add_user("{'name':'manager','role':'admin','namespace':'shop'}", manager);
    add_user("{'name':'probe','role':'none','namespace':'shop'}", probe);
    add_user("{'name':'teller','role':'none','namespace':'bank'}", teller);
    expect(root, "POST", RBAC "/namespaces/bank/rolebindings",
           "{'metadata':{'name':'teller'},'subjects':[{'kind':'User','name':'teller'}],"
           "'roleRef':{'kind':'ClusterRole','name':'edit'}}",
           201);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static uint64_t work(void)
{
    return rbac_index_charge(rig.api, 0);
}

/* ---- Noninterference */

/* Returns what bank's editor may do, whether its pods may run, and what the checks cost. */
static char *observe_bank(void)
{
    static const struct {
        const char *method, *url, *body;
    } requests[] = {
        {"POST", "/apis/apps/v1/namespaces/bank/deployments?dryRun=All", DEPLOYMENT("web", 1)},
        {"POST", BANK "/pods?dryRun=All",
         "{'metadata':{'name':'p'},'spec':{'containers':[{'name':'c','image':'i'}]}}"},
        {"POST", BANK "/serviceaccounts/default/token", "{}"},
        {"GET", BANK "/secrets", NULL},
        {"POST", RULES_REVIEW, "{'spec':{'namespace':'bank'}}"},
    };
    struct buf seen = BUF_INIT;
    expect(teller, "GET", BANK "/pods", NULL,
           200); /* The first check after a change finds roles. */
    const uint64_t before = work();
    for (size_t i = 0; i < ARRAY_LENGTH(requests); i++) {
        const int status =
            send_with(teller, "", requests[i].method, requests[i].url, requests[i].body);
        ck_assert_msg(status < 300, "%s: %.500s", requests[i].url, response.text);
    }
    buf_printf(&seen, "protected %d, work %llu, rules %zu", trust_excludes_tenants(rig.api, "bank"),
               (unsigned long long)(work() - before),
               json_array_size(field_at(response.json, "status.resourceRules")));
    char *text = strdup(buf_text(&seen));
    buf_fini(&seen);
    return text;
}

static void expect_unchanged(const char *before, const char *what)
{
    rig_turn(&rig, 10);
    char *after = observe_bank();
    ck_assert_msg(string_equal(before, after), "after %s: %s, not %s", what, after, before);
    free(after);
}

static const char *const subjects[] = {
    ACCOUNT,
    "{'kind':'User','name':'system:serviceaccount:bank:default'}",
    "{'kind':'User','name':'teller'}",
    "{'kind':'Group','name':'system:serviceaccounts:bank'}",
    "{'kind':'Group','name':'system:serviceaccounts'}",
    "{'kind':'Group','name':'system:authenticated'}",
};
static const char *const role_refs[] = {VIEW, "'roleRef':{'kind':'Role','name':'missing'}"};

START_TEST(a_binding_does_not_affect_the_namespace_that_it_names)
{
    char *before = observe_bank(), body[400];
    TEXT_FORMAT(body, "{'metadata':{'name':'guest'},'subjects':[%s],%s}", subjects[_i / 2],
                role_refs[_i % 2]);
    expect(manager, "POST", BINDINGS, body, 201);
    expect_unchanged(before, "a creation");
    expect(manager, "PUT", BINDINGS "/guest", body, 200);
    expect(manager, "PATCH", BINDINGS "/guest", "{'metadata':{'annotations':null}}", 200);
    expect_unchanged(before, "an attempt to remove the annotation");
    expect(root, "PATCH", BINDINGS "/guest", "{'metadata':{'labels':{'a':'b'}}}", 200);
    expect_unchanged(before, "an administrator's change");

    expect(root, "GET", BINDINGS "/guest", NULL, 200);
    json_object_del(json_object_get(response.json, "metadata"), "resourceVersion");
    char *backup = json_dumps(response.json, 0);
    expect(manager, "DELETE", BINDINGS "/guest", NULL, 200);
    expect(root, "POST", BINDINGS, backup, 201);
    expect_unchanged(before, "a restore");

    expect(manager, "DELETE", BINDINGS "/guest", NULL, 200);
    ck_assert_int_eq(send_with(manager, APPLY, "PATCH", BINDINGS "/guest?fieldManager=m", body),
                     201);
    expect_unchanged(before, "an apply");

    expect(manager, "DELETE", BINDINGS "/guest", NULL, 200);
    expect(root, "POST", BINDINGS, GUEST(PROBE), 201);
    TEXT_FORMAT(body, "{'subjects':[%s]}", subjects[_i / 2]);
    expect(manager, "PATCH", BINDINGS "/guest", body, 200);
    expect_unchanged(before, "a change of an administrator's binding");
    free(backup);
    free(before);
}
END_TEST

/* A new kind is covered as soon as it has a sample. */
START_TEST(no_kind_affects_another_namespace)
{
    static char sample[1 << 16];
    char *before = observe_bank(), path[400];
    size_t created_count = 0;
    for (int kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        TEXT_FORMAT(path, SAMPLES "/%s.yaml", info->plural);
        FILE *file = info->namespaced && info->writable ? fopen(path, "r") : NULL;
        if (file == NULL)
            continue;
        sample[fread(sample, 1, sizeof(sample) - 1, file)] = '\0';
        (void)fclose(file);
        TEXT_FORMAT(path, "/%s/%s/namespaces/shop/%s", info->group[0] != '\0' ? "apis" : "api",
                    info->api_version, info->plural);
        created_count += ask_as(&rig, manager, "Content-Type: application/yaml\r\n", "POST", path,
                                sample, &response) == 201;
        expect_unchanged(before, info->plural);
    }
    ck_assert_uint_ge(created_count, 15);
    free(before);
}
END_TEST

START_TEST(a_grant_to_a_neighbor_works_and_warns)
{
    char token[4096];
    expect(manager, "POST", BINDINGS,
           _i == 0 ? GUEST(ACCOUNT)
                   : GUEST("{'kind':'Group','name':'system:serviceaccounts:bank'}"),
           201);
    ck_assert_ptr_nonnull(strstr(response.head, "can create pods in namespace bank"));
    ck_assert_ptr_null(strstr(response.head, "unknown annotation"));
    /* An administrator's request yields what a pod gets. A tenant's token stays confined. */
    expect(root, "POST", BANK "/serviceaccounts/default/token", "{}", 201);
    TEXT_COPY(token, at(&response, "status.token"));
    expect(token, "GET", SHOP_PODS, NULL, 200);
    expect(teller, "POST", BANK "/serviceaccounts/default/token", "{}", 201);
    TEXT_COPY(token, at(&response, "status.token"));
    expect(token, "GET", SHOP_PODS, NULL, 403);
}
END_TEST

START_TEST(a_tenant_does_not_lift_a_protection_with_an_annotation)
{
    expect(root, "POST", BINDINGS, GUEST(ACCOUNT), 403);
    expect(root, "PATCH", BANK, "{'metadata':{'labels':{'" TRUST_LABEL_KEY "':'privileged'}}}",
           200);
    expect(root, "POST", BINDINGS, GUEST(ACCOUNT), 201);
    expect(manager, "PATCH", BINDINGS "/guest",
           "{'metadata':{'annotations':{'shoal.dev/granted-by-tenant':'true'}},"
           "'subjects':[" PROBE "," ACCOUNT "]}",
           200);
    expect(manager, "POST", BINDINGS, "{'metadata':{'name':'a'},'subjects':[" ACCOUNT "]," VIEW "}",
           201);
    expect(root, "PATCH", BANK, "{'metadata':{'labels':null}}", 200);
    expect(teller, "POST", BANK "/serviceaccounts/default/token", "{}", 403);
    expect(manager, "DELETE", BINDINGS "/guest", NULL, 200);
    ck_assert(!trust_excludes_tenants(rig.api, "bank"));
}
END_TEST

/* ---- Cost */

/* Returns a Role whose rules match every request, except for its name. */
static const char *role_of(const char *name, size_t rules_count)
{
    static char role[1 << 17];
    struct buf text = BUF_INIT;
    buf_printf(&text, "{'metadata':{'name':'%s'},'rules':[", name);
    for (size_t i = 0; i < rules_count; i++)
        buf_printf(&text,
                   "%s{'apiGroups':['*'],'resourceNames':['%s'],'resources':['*'],'verbs':['*']}",
                   i > 0 ? "," : "", name);
    TEXT_FORMAT(role, "%s]}", buf_text(&text));
    buf_fini(&text);
    return role;
}

static void bind_probe(const char *name, const char *role)
{
    char body[300];
    TEXT_FORMAT(body,
                "{'metadata':{'name':'%s'},'subjects':[" PROBE "," PROBE
                "],'roleRef':{'kind':'Role','name':'%s'}}",
                name, role);
    expect(manager, "POST", BINDINGS, body, 201);
}

static uint64_t work_of_request(const char *url, int status)
{
    expect(probe, "GET", url, NULL, status);
    const uint64_t before = work();
    expect(probe, "GET", url, NULL, status);
    return work() - before;
}

START_TEST(more_bindings_do_not_multiply_the_rules)
{
    char *bank = observe_bank(), name[16];
    expect(manager, "POST", ROLES, role_of("big", 1000), 201);
    bind_probe("first", "big");
    const uint64_t with_one = work_of_request(SHOP_PODS "/x", 403), before = work();
    for (int i = 0; i < 50; i++) {
        TEXT_FORMAT(name, "b%d", i);
        bind_probe(name, "big");
    }
    ck_assert_uint_lt(work() - before, 50 * 5000); /* A write parses only its own object. */
    ck_assert_uint_lt(work_of_request(SHOP_PODS "/x", 403), with_one + with_one / 10);
    expect_unchanged(bank, "large roles");
    free(bank);
}
END_TEST

START_TEST(a_rules_review_stops_at_its_budget)
{
    expect(manager, "POST", ROLES, role_of("a", 1000), 201);
    bind_probe("a", "a");
    expect(probe, "POST", RULES_REVIEW, "{'spec':{'namespace':'shop'}}", 201);
    ck_assert(json_is_false(field_at(response.json, "status.incomplete")));
    for (const char *const *name = (const char *const[]){"b", "c", "d", NULL}; *name != NULL;
         name++) {
        char body[200];
        expect(root, "POST", RBAC "/clusterroles", role_of(*name, 1000), 201);
        TEXT_FORMAT(body,
                    "{'metadata':{'name':'%s'},'subjects':[" PROBE
                    "],'roleRef':{'kind':'ClusterRole','name':'%s'}}",
                    *name, *name);
        expect(manager, "POST", BINDINGS, body, 201);
    }
    const uint64_t before = work();
    expect(probe, "POST", RULES_REVIEW, "{'spec':{'namespace':'shop'}}", 201);
    ck_assert(json_is_true(field_at(response.json, "status.incomplete")));
    ck_assert_uint_lt(work() - before, RBAC_WORK_MAX + RBAC_WORK_MAX / 10);
}
END_TEST

START_TEST(small_writes_do_not_each_recheck_expensive_watches)
{
    static struct rig_connection watches[80];
    const size_t count = ARRAY_LENGTH(watches);
    char text[200];
    expect(manager, "POST", ROLES, role_of("big", 1000), 201);
    bind_probe("big", "big");
    expect(manager, "POST", BINDINGS, GUEST(PROBE), 201);
    TEXT_FORMAT(text, "Authorization: Bearer %s\r\n", probe);
    for (size_t i = 0; i < count; i++) {
        rig_connect_as(&rig, &watches[i], RIG_GUARDED);
        put_request(&watches[i], "GET", SHOP_PODS "?watch=true", text, "");
    }
    const uint64_t pass = count * work_of_request(SHOP_PODS, 200), before = work();
    for (int i = 0; i < 10; i++) {
        TEXT_FORMAT(text, "{'metadata':{'labels':{'a':'%d'}}}", i);
        expect(manager, "PATCH", BINDINGS "/guest", text, 200);
        rig_turn(&rig, 1);
    }
    ck_assert_uint_lt(work() - before, 3 * pass);
    ck_assert(!watches[0].aborted);
    expect(manager, "DELETE", BINDINGS "/guest", NULL, 200);
    rig_turn(&rig, 500);
    for (size_t i = 0; i < count; i++) {
        ck_assert(watches[i].aborted);
        rig_hang_up(&watches[i]);
    }
}
END_TEST

START_TEST(the_rules_of_a_namespace_are_limited)
{
    expect(manager, "POST", ROLES, role_of("a", 1000), 201);
    expect(manager, "POST", ROLES, role_of("b", 1000), 201);
    expect(manager, "POST", ROLES, role_of("c", 0), 403);
    ck_assert_ptr_nonnull(strstr(response.text, "2000 rules"));
    expect(root, "POST", ROLES, role_of("c", 1), 403);
    expect(root, "POST", RBAC "/namespaces/bank/roles", "{'metadata':{'name':'c'}}", 201);
    expect(manager, "PUT", ROLES "/a", role_of("a", 999), 200);
    expect(manager, "POST", ROLES, role_of("c", 1), 201);
}
END_TEST

START_TEST(the_bytes_of_a_namespace_are_limited)
{
    struct buf body = BUF_INIT;
    for (int i = 0; i <= 8; i++) {
        buf_clear(&body);
        buf_printf(&body, "{'metadata':{'name':'b%d','annotations':{'a':'%0250000d'}}," VIEW "}", i,
                   0);
        expect(manager, "POST", BINDINGS, buf_text(&body), i < 8 ? 201 : 403);
    }
    buf_fini(&body);
}
END_TEST

/* Concurrent writes can exceed the limit. */
START_TEST(objects_beyond_the_limit_have_no_effect)
{
    bind_probe("c", "c");
    rig_store(&rig, "roles.rbac.authorization.k8s.io/shop/c", quoted(role_of("c", 1000)));
    rig_store(&rig, "roles.rbac.authorization.k8s.io/shop/b", quoted(role_of("b", 1000)));
    expect(probe, "GET", SHOP_PODS "/c", NULL, 404);
    rig_store(&rig, "roles.rbac.authorization.k8s.io/shop/a", quoted(role_of("a", 1000)));
    expect(probe, "GET", SHOP_PODS "/c", NULL, 403);
    ck_assert_ptr_nonnull(strstr(rig.logged, "shop/c and those after it have no effect"));
    expect(manager, "DELETE", ROLES "/a", NULL, 200);
    expect(probe, "GET", SHOP_PODS "/c", NULL, 404);
}
END_TEST

START_TEST(the_tenants_of_an_earlier_release_are_recorded)
{
    rig_store(&rig, "accesses.shoal.dev//old",
              quoted("{'namespace':'default','role':'edit','tokens':[]}"));
    rig.api->trust_survey_boot_ms = 0; /* As after a start. */
    rig_skip(&rig, 5000);
    ck_assert_int_eq(trust_of(rig.api, "default").usage, USED_BY_TENANTS);
    ck_assert(trust_survey_deadline(rig.api) == BOOT_MS_NEVER);
}
END_TEST

START_TEST(a_new_index_finds_the_stored_objects)
{
    expect(manager, "POST", ROLES, role_of("a", 1), 201);
    bind_probe("a", "a");
    expect(root, "POST", BINDINGS,
           GUEST("{'kind':'User','name':'system:serviceaccount:default:a'}"), 201);
    rbac_index_close(rig.api);
    rbac_index_open(rig.api);
    expect(probe, "GET", SHOP_PODS "/a", NULL, 404);
    ck_assert(rbac_index_find_outside(rig.api, "default") != NULL);
    expect(manager, "DELETE", ROLES "/a", NULL, 200);
    expect(probe, "GET", SHOP_PODS "/a", NULL, 403);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/tenants");
    TCase *tcase = tcase_create("tenants");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_binding_does_not_affect_the_namespace_that_it_names, 0,
                        2 * ARRAY_LENGTH(subjects));
    tcase_add_test(tcase, no_kind_affects_another_namespace);
    tcase_add_loop_test(tcase, a_grant_to_a_neighbor_works_and_warns, 0, 2);
    tcase_add_test(tcase, a_tenant_does_not_lift_a_protection_with_an_annotation);
    tcase_add_test(tcase, more_bindings_do_not_multiply_the_rules);
    tcase_add_test(tcase, a_rules_review_stops_at_its_budget);
    tcase_add_test(tcase, small_writes_do_not_each_recheck_expensive_watches);
    tcase_add_test(tcase, the_rules_of_a_namespace_are_limited);
    tcase_add_test(tcase, the_bytes_of_a_namespace_are_limited);
    tcase_add_test(tcase, objects_beyond_the_limit_have_no_effect);
    tcase_add_test(tcase, a_new_index_finds_the_stored_objects);
    tcase_add_test(tcase, the_tenants_of_an_earlier_release_are_recorded);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
