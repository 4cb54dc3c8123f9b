/* Tests which permissions a user may grant, and role aggregation. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/unit/api/client.h"

#define RBAC          "/apis/rbac.authorization.k8s.io/v1"
#define CLUSTER_ROLES RBAC "/clusterroles"
#define CLUSTER_BINDS RBAC "/clusterrolebindings"
#define ROLES         RBAC "/namespaces/default/roles"
#define BINDS         RBAC "/namespaces/default/rolebindings"
#define SECRETS       "/api/v1/namespaces/default/secrets"

static struct rig rig;
static struct response response;
static char token[200];

/* Returns `text` with double quotes for single quotes. The result is valid until the next call. */
static const char *json_of(const char *text)
{
    static char json[1 << 16];
    ck_assert_uint_lt(strlen(text), sizeof(json));
    for (size_t i = 0; i == 0 || text[i - 1] != '\0'; i++)
        json[i] = text[i] == '\'' ? '"' : text[i];
    return json;
}

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body != NULL ? json_of(body) : NULL, status, &response);
}

static int as_user(const char *method, const char *url, const char *body)
{
    return ask_as(&rig, token, "", method, url, body != NULL ? json_of(body) : NULL, &response);
}

#define RULE(verbs, groups, resources)                                                             \
    "{'verbs':[" verbs "],'apiGroups':[" groups "],'resources':[" resources "]}"
#define CORE(verbs, resources) RULE(verbs, "''", resources)
#define NAMED(verbs, resources, names)                                                             \
    "{'verbs':[" verbs "],'apiGroups':['*'],'resources':[" resources "],'resourceNames':[" names   \
    "]}"
#define URLS(urls)        "{'verbs':['get'],'nonResourceURLs':[" urls "]}"
#define ROLE(name, rules) "{'metadata':{'name':'" name "'},'rules':[" rules "]}"
#define LABELED(name, label, rest)                                                                 \
    "{'metadata':{'name':'" name "','labels':{'" label "':'true'}}," rest "}"
#define SELECTING(label)                                                                           \
    "'aggregationRule':{'clusterRoleSelectors':[{'matchLabels':{'" label "':'true'}}]}"
#define BIND(name, role)                                                                           \
    "{'metadata':{'name':'" name "'},'subjects':[{'kind':'User','name':'u'}],"                     \
    "'roleRef':{'kind':'ClusterRole','name':'" role "'}}"
#define NEW(rules) ROLE("new", rules)

static void log_in(const char *role, const char *namespace_name)
{
    char body[200];
    TEXT_FORMAT(body, "{'name':'u','role':'%s','namespace':'%s'}", role, namespace_name);
    again("POST", "/shoal/v1/access", body, 200);
    TEXT_COPY(token, at(&response, "token"));
}

static void setup(void)
{
    rig_init(&rig);
    again("POST", CLUSTER_ROLES,
          ROLE("writer", RULE("'create'", "'rbac.authorization.k8s.io'", "'*'")), 201);
    again("POST", CLUSTER_BINDS, BIND("writer", "writer"), 201);
    again("POST", CLUSTER_ROLES, ROLE("pods", CORE("'get'", "'pods'")), 201);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static const struct {
    const char *role, *confined_to; /* The user's credential. */
    const char *held, *held_at;     /* Rules that are bound to the user; NULL for none. */
    const char *url, *body;
    int status;
} grants[] = {
    {"none", "", CORE("'get','list'", "'pods','secrets'"), BINDS, ROLES,
     NEW(CORE("'list'", "'pods'")), 201},
    {"none", "", CORE("'get'", "'pods'") "," CORE("'list'", "'pods'"), BINDS, ROLES,
     NEW(CORE("'get','list'", "'pods'")), 201},
    {"none", "", CORE("'get'", "'pods'"), BINDS, ROLES, NEW(CORE("'get'", "'pods','secrets'")),
     403},
    {"none", "", CORE("'get'", "'pods'"), BINDS, ROLES, NEW(CORE("'*'", "'pods'")), 403},
    {"none", "", CORE("'get'", "'pods'"), BINDS, ROLES, NEW(CORE("'get'", "'pods/log'")), 403},
    {"none", "", CORE("'get'", "'pods'"), BINDS, CLUSTER_ROLES, NEW(CORE("'get'", "'pods'")), 403},
    {"none", "", CORE("'*'", "'pods'"), BINDS, ROLES, NEW(CORE("'*'", "'pods'")), 201},
    {"none", "", CORE("'get'", "'*/log'"), CLUSTER_BINDS, CLUSTER_ROLES,
     NEW(CORE("'get'", "'pods/log','*/log'")), 201},
    {"none", "", NAMED("'get'", "'secrets'", "'a'"), BINDS, ROLES,
     NEW(NAMED("'get'", "'secrets'", "'a'")), 201},
    {"none", "", NAMED("'get'", "'secrets'", "'a'"), BINDS, ROLES,
     NEW(NAMED("'get'", "'secrets'", "'a','b'")), 403},
    {"none", "", NAMED("'get'", "'secrets'", "'a'"), BINDS, ROLES, NEW(CORE("'get'", "'secrets'")),
     403},
    {"none", "", URLS("'/a/*'"), CLUSTER_BINDS, CLUSTER_ROLES, NEW(URLS("'/a/b','/a/b*'")), 201},
    {"none", "", URLS("'/a'"), CLUSTER_BINDS, CLUSTER_ROLES, NEW(URLS("'/a*'")), 403},
    {"none", "", NULL, NULL, CLUSTER_ROLES, NEW(URLS("'/metrics'")), 403},
    {"none", "", NULL, NULL, CLUSTER_ROLES, LABELED("new", "a", SELECTING("b")), 403},
    {"none", "", NAMED("'escalate'", "'clusterroles'", "'new'"), CLUSTER_BINDS, CLUSTER_ROLES,
     LABELED("new", "a", SELECTING("b")), 201},
    /* A level is not a wildcard. */
    {"view", "", NULL, NULL, CLUSTER_ROLES, NEW(CORE("'list'", "'pods','nodes'")), 201},
    {"view", "", NULL, NULL, ROLES, NEW(RULE("'get'", "'*'", "'secrets'")), 403},
    {"view", "", NULL, NULL, ROLES, NEW(CORE("'get'", "'*'")), 403},
    {"view", "", NULL, NULL, CLUSTER_ROLES, NEW(CORE("'get'", "'pods/proxy'")), 403},
    {"edit", "", NULL, NULL, CLUSTER_ROLES, NEW(CORE("'create'", "'pods'")), 201},
    {"edit", "", NULL, NULL, CLUSTER_ROLES,
     NEW(RULE("'create'", "'scheduling.k8s.io'", "'priorityclasses'")), 403},
    {"edit", "", NULL, NULL, ROLES, NEW(CORE("'create'", "'endpoints'")), 403},
    {"edit", "default", CORE("'create'", "'endpoints'"), CLUSTER_BINDS, ROLES,
     NEW(CORE("'create'", "'endpoints'")), 403},
    /* Bindings. */
    {"none", "", CORE("'get'", "'pods'"), BINDS, BINDS, BIND("new", "pods"), 201},
    {"none", "", CORE("'get'", "'pods'"), BINDS, CLUSTER_BINDS, BIND("new", "pods"), 403},
    {"none", "", CORE("'get'", "'pods'"), BINDS, BINDS, BIND("new", "view"), 403},
    {"none", "", CORE("'get'", "'pods'"), BINDS, BINDS, BIND("new", "missing"), 404},
    {"none", "", RULE("'escalate'", "'*'", "'roles'"), BINDS, BINDS, BIND("new", "admin"), 403},
    {"none", "", RULE("'get','list','watch'", "'*'", "'*'"), CLUSTER_BINDS, BINDS,
     BIND("new", "view"), 201},
    {"none", "", RULE("'get','list','watch'", "'*'", "'*'"), CLUSTER_BINDS, CLUSTER_BINDS,
     BIND("new", "view"), 403},
    {"view", "", NULL, NULL, CLUSTER_BINDS, BIND("new", "view"), 201},
    {"view", "", NULL, NULL, BINDS, BIND("new", "edit"), 403},
    {"edit", "default", NULL, NULL, BINDS, BIND("new", "edit"), 201},
    {"edit", "default", NULL, NULL, BINDS, BIND("new", "admin"), 403},
    {"edit", "", NULL, NULL, CLUSTER_BINDS, BIND("new", "cluster-admin"), 403},
    {"admin", "default", NULL, NULL, BINDS, BIND("new", "cluster-admin"), 201},
};

START_TEST(users_grant_only_what_they_hold)
{
    char body[1000];
    log_in(grants[_i].role, grants[_i].confined_to);
    if (grants[_i].held != NULL) {
        TEXT_FORMAT(body, ROLE("held", "%s"), grants[_i].held);
        again("POST", CLUSTER_ROLES, body, 201);
        again("POST", grants[_i].held_at, BIND("held", "held"), 201);
    }
    int status = as_user("POST", grants[_i].url, grants[_i].body);
    ck_assert_msg(status == grants[_i].status, "%s", response.text);
    ck_assert(status != 403 || strstr(response.text, "not currently held") != NULL);
}
END_TEST

START_TEST(a_huge_rule_does_not_block_the_agent)
{
    struct buf words = BUF_INIT, body = BUF_INIT;
    log_in("edit", "");
    for (int i = 0; i < 1000; i++)
        buf_printf(&words, "%s'w%d'", i > 0 ? "," : "", i);
    buf_printf(&body, NEW(RULE("%s", "%s", "%s")), buf_text(&words), buf_text(&words),
               buf_text(&words));
    ck_assert_int_eq(as_user("POST", ROLES, buf_text(&body)), 403);
    ck_assert_ptr_nonnull(strstr(response.text, "too many"));
    buf_fini(&words);
    buf_fini(&body);
}
END_TEST

START_TEST(an_aggregated_role_follows_the_roles_that_it_selects)
{
    log_in("none", "");
    /* The two roles select each other, and their own rules do not count. */
    again("POST", CLUSTER_ROLES,
          LABELED("top", "b", SELECTING("a") ",'rules':[" CORE("'*'", "'*'") "]"), 201);
    again("POST", CLUSTER_ROLES, LABELED("middle", "a", SELECTING("b")), 201);
    again("POST", CLUSTER_BINDS, BIND("top", "top"), 201);
    ck_assert_int_eq(as_user("GET", SECRETS, NULL), 403);
    again("POST", CLUSTER_ROLES, LABELED("one", "b", "'rules':[" CORE("'list'", "'secrets'") "]"),
          201);
    again("POST", CLUSTER_ROLES, LABELED("two", "a", "'rules':[" CORE("'list'", "'secrets'") "]"),
          201);
    again("GET", CLUSTER_ROLES "/top", NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "rules")), 1);
    again("DELETE", CLUSTER_ROLES "/two", NULL, 200);
    ck_assert_int_eq(as_user("GET", SECRETS, NULL), 200);
    again("DELETE", CLUSTER_ROLES "/middle", NULL, 200);
    ck_assert_int_eq(as_user("GET", SECRETS, NULL), 403);
}
END_TEST

START_TEST(a_label_extends_the_built_in_roles)
{
    log_in("none", "");
    again("POST", CLUSTER_BINDS, BIND("edit", "edit"), 201);
    ck_assert_int_eq(as_user("DELETE", "/api/v1/namespaces/default/endpoints/a", NULL), 403);
    again("POST", CLUSTER_ROLES,
          LABELED("more", "rbac.authorization.k8s.io/aggregate-to-view",
                  "'rules':[" CORE("'delete'", "'endpoints'") "]"),
          201);
    ck_assert_int_eq(as_user("DELETE", "/api/v1/namespaces/default/endpoints/a", NULL), 404);
    again("POST", CLUSTER_ROLES,
          LABELED("copy", "a", SELECTING("rbac.authorization.k8s.io/aggregate-to-view")), 201);
    ck_assert_ptr_nonnull(strstr(response.text, "deployments"));
    ck_assert_ptr_null(strstr(response.text, "secrets"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/delegation");
    TCase *tcase = tcase_create("delegation");
    tcase_set_timeout(tcase, 30);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, users_grant_only_what_they_hold, 0, ARRAY_LENGTH(grants));
    tcase_add_test(tcase, a_huge_rule_does_not_block_the_agent);
    tcase_add_test(tcase, an_aggregated_role_follows_the_roles_that_it_selects);
    tcase_add_test(tcase, a_label_extends_the_built_in_roles);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
