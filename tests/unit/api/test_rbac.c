/* Tests roles and bindings, service accounts and their tokens, and impersonation. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/unit/api/client.h"

#define RBAC          "/apis/rbac.authorization.k8s.io/v1"
#define ACCOUNTS      "/api/v1/namespaces/default/serviceaccounts"
#define TOKEN_REVIEWS "/apis/authentication.k8s.io/v1/tokenreviews"

static struct rig rig;
static struct response response;

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
}

static int as(const char *token, const char *method, const char *url, const char *body)
{
    return ask_as(&rig, token, "", method, url, body, &response);
}

static int as_user(const char *user, const char *method, const char *url, const char *body)
{
    char token[65], header[200];
    again("POST", "/shoal/v1/access", "{\"name\":\"owner\",\"role\":\"admin\",\"ttlSeconds\":1}",
          200);
    TEXT_COPY(token, at(&response, "token"));
    TEXT_FORMAT(header, "Impersonate-User: %s\r\n", user);
    int status = ask_as(&rig, token, header, method, url, body, &response);
    rig_turn(&rig, 1000);
    return status;
}

/* Returns a token for a service account in the default namespace. Valid until the next call. */
static const char *token_of(const char *account)
{
    static char token[4096];
    char url[200];
    TEXT_FORMAT(url, ACCOUNTS "/%s/token", account);
    again("POST", url, "{\"spec\":{\"expirationSeconds\":600}}", 201);
    TEXT_COPY(token, at(&response, "status.token"));
    return token;
}

#define BINDING(name, subject, role)                                                               \
    "{\"metadata\":{\"name\":\"" name "\"},\"subjects\":[" subject "],\"roleRef\":" role "}"
#define ROLE_REF(kind, name) "{\"kind\":\"" kind "\",\"name\":\"" name "\"}"
#define USER(name)           "{\"kind\":\"User\",\"name\":\"" name "\"}"
#define GROUP(name)          "{\"kind\":\"Group\",\"name\":\"" name "\"}"
#define ACCOUNT(name)                                                                              \
    "{\"kind\":\"ServiceAccount\",\"name\":\"" name "\",\"namespace\":\"default\"}"

/* ---- role rules */

#define GRANT BINDING("g", USER("joe"), ROLE_REF("ClusterRole", "admin"))

static const struct {
    const char *rule, *method, *url;
    int status;
} rules[] = {
    {"\"verbs\":[\"list\"],\"apiGroups\":[\"\"],\"resources\":[\"pods\"]", "GET", PODS, 200},
    {"\"verbs\":[\"get\"],\"apiGroups\":[\"\"],\"resources\":[\"pods\"]", "GET", PODS, 403},
    {"\"verbs\":[\"*\"],\"apiGroups\":[\"\"],\"resources\":[\"*\"]", "GET", PODS, 200},
    {"\"verbs\":[\"*\"],\"apiGroups\":[\"apps\"],\"resources\":[\"*\"]", "GET", PODS, 403},
    {"\"verbs\":[\"*\"],\"apiGroups\":[\"*\"],\"resources\":[\"*\"]", "GET", "/api/v1/nodes", 403},
    {"\"verbs\":[\"*\"],\"apiGroups\":[\"*\"],\"resources\":[\"*\"]", "GET",
     "/api/v1/namespaces/other/pods", 403},
    {"\"verbs\":[\"get\"],\"apiGroups\":[\"\"],\"resources\":[\"pods\"]", "GET", PODS "/x/log",
     403},
    {"\"verbs\":[\"get\"],\"apiGroups\":[\"\"],\"resources\":[\"pods/log\"]", "GET", PODS "/x/log",
     404},
    {"\"verbs\":[\"get\"],\"apiGroups\":[\"\"],\"resources\":[\"*/log\"]", "GET", PODS "/x/log",
     404},
    {"\"verbs\":[\"get\"],\"apiGroups\":[\"\"],\"resources\":[\"pods\"],\"resourceNames\":[\"x\"]",
     "GET", PODS "/x", 404},
    {"\"verbs\":[\"get\"],\"apiGroups\":[\"\"],\"resources\":[\"pods\"],\"resourceNames\":[\"x\"]",
     "GET", PODS "/y", 403},
    {"\"verbs\":[\"create\"],\"apiGroups\":[\"*\"],\"resources\":[\"rolebindings\"]", "POST",
     RBAC "/namespaces/default/rolebindings", 403},
    {"\"verbs\":[\"*\"],\"apiGroups\":[\"*\"],\"resources\":[\"rolebindings\"]", "POST",
     RBAC "/namespaces/default/rolebindings", 403},
    {"\"verbs\":[\"*\"],\"apiGroups\":[\"*\"],\"resources\":[\"rolebindings\",\"roles\"]", "POST",
     RBAC "/namespaces/default/rolebindings", 201},
    {"\"verbs\":[\"get\"],\"apiGroups\":[\"\"],\"resources\":[\"pods\"],\"resourceNames\":[\"*\"]",
     "GET", PODS "/x", 403},
    /* The older form of a watch, as another node forwards it. The bad timeout ends it. */
    {"\"verbs\":[\"watch\"],\"apiGroups\":[\"\"],\"resources\":[\"pods\"],\"resourceNames\":["
     "\"x\"]",
     "GET",
     "/api/v1/watch/namespaces/default/pods/x?fieldSelector=metadata.name%3Dx&timeoutSeconds=x",
     400},
    {"\"verbs\":[\"watch\"],\"apiGroups\":[\"\"],\"resources\":[\"pods\"],\"resourceNames\":["
     "\"x\"]",
     "GET",
     "/api/v1/watch/namespaces/default/pods/y?fieldSelector=metadata.name%3Dx&timeoutSeconds=x",
     403},
};

START_TEST(a_role_permits_exactly_its_rules)
{
    char body[400];
    TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"r\"},\"rules\":[{%s}]}", rules[_i].rule);
    again("POST", RBAC "/namespaces/default/roles", body, 201);
    ck_assert_int_eq(as_user("jane", rules[_i].method, rules[_i].url, GRANT), 403);
    again("POST", RBAC "/namespaces/default/rolebindings",
          BINDING("b", USER("jane"), ROLE_REF("Role", "r")), 201);
    int status = as_user("jane", rules[_i].method, rules[_i].url, GRANT);
    ck_assert_msg(status == rules[_i].status, "%s %s by {%s}: %d\n%s", rules[_i].method,
                  rules[_i].url, rules[_i].rule, status, response.text);
    again("DELETE", RBAC "/namespaces/default/rolebindings/b", NULL, 200);
    ck_assert_int_eq(as_user("jane", rules[_i].method, rules[_i].url, GRANT), 403);
}
END_TEST

/* ---- subjects and scopes of bindings */

static const struct {
    const char *bindings, *body, *user, *method, *url;
    int status;
} bindings[] = {
    {"rolebindings", BINDING("b", USER("jane"), ROLE_REF("ClusterRole", "view")), "jane", "GET",
     PODS, 200},
    {"rolebindings", BINDING("b", USER("jane"), ROLE_REF("ClusterRole", "view")), "jane", "POST",
     DEPLOYMENTS, 403},
    {"rolebindings", BINDING("b", USER("jane"), ROLE_REF("ClusterRole", "view")), "jane", "GET",
     "/api/v1/pods", 403},
    {"rolebindings", BINDING("b", USER("jane"), ROLE_REF("ClusterRole", "edit")), "jane", "POST",
     DEPLOYMENTS, 201},
    {"rolebindings", BINDING("b", USER("jane"), ROLE_REF("ClusterRole", "view")), "joe", "GET",
     PODS, 403},
    {"rolebindings", BINDING("b", GROUP("system:authenticated"), ROLE_REF("ClusterRole", "view")),
     "joe", "GET", PODS, 200},
    {"rolebindings",
     BINDING("b", GROUP("system:serviceaccounts:default"), ROLE_REF("ClusterRole", "view")),
     "system:serviceaccount:default:x", "GET", PODS, 200},
    {"rolebindings",
     BINDING("b", GROUP("system:serviceaccounts:def"), ROLE_REF("ClusterRole", "view")),
     "system:serviceaccount:default:x", "GET", PODS, 403},
    {"clusterrolebindings", BINDING("b", ACCOUNT("x"), ROLE_REF("ClusterRole", "view")),
     "system:serviceaccount:default:x", "GET", "/api/v1/pods", 200},
    {"clusterrolebindings", BINDING("b", ACCOUNT("x"), ROLE_REF("ClusterRole", "view")),
     "system:serviceaccount:default:y", "GET", "/api/v1/pods", 403},
    {"clusterrolebindings", BINDING("b", USER("jane"), ROLE_REF("ClusterRole", "admin")), "jane",
     "POST", "/api/v1/namespaces", 403},
    {"clusterrolebindings", BINDING("b", USER("jane"), ROLE_REF("ClusterRole", "cluster-admin")),
     "jane", "GET", "/shoal/v1/keys", 200},
    {"clusterrolebindings", BINDING("b", USER("jane"), ROLE_REF("ClusterRole", "nowhere")), "jane",
     "GET", PODS, 403},
};

START_TEST(a_binding_gives_its_role_to_its_subjects)
{
    char url[200];
    bool whole = string_equal(bindings[_i].bindings, "clusterrolebindings");
    TEXT_FORMAT(url, RBAC "/%s%s", whole ? "" : "namespaces/default/", bindings[_i].bindings);
    again("POST", url, bindings[_i].body, 201);
    int status =
        as_user(bindings[_i].user, bindings[_i].method, bindings[_i].url, DEPLOYMENT("web", 1));
    ck_assert_msg(status == bindings[_i].status, "%s %s %s with %s: %d\n%s", bindings[_i].user,
                  bindings[_i].method, bindings[_i].url, bindings[_i].body, status, response.text);
}
END_TEST

START_TEST(builtin_roles_are_shown_and_never_change)
{
    again("GET", RBAC "/clusterroles", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "cluster-admin"));
    again("GET", RBAC "/clusterroles/view", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "deployments"));
    ck_assert_ptr_null(strstr(response.text, "secrets"));
    again("POST", RBAC "/clusterroles", "{\"metadata\":{\"name\":\"view\"},\"rules\":[]}", 409);
    again("PUT", RBAC "/clusterroles/view", "{\"metadata\":{\"name\":\"view\"},\"rules\":[]}", 403);
    again("DELETE", RBAC "/clusterroles/view", NULL, 403);
}
END_TEST

START_TEST(a_namespace_admin_can_bind_its_roles)
{
    again("POST", RBAC "/namespaces/default/rolebindings",
          BINDING("b", USER("jane"), ROLE_REF("ClusterRole", "admin")), 201);
    ck_assert_int_eq(as_user("jane", "POST", RBAC "/namespaces/default/rolebindings",
                             BINDING("c", USER("joe"), ROLE_REF("ClusterRole", "edit"))),
                     201);
    ck_assert_int_eq(as_user("jane", "POST", RBAC "/clusterrolebindings",
                             BINDING("c", USER("joe"), ROLE_REF("ClusterRole", "edit"))),
                     403);
}
END_TEST

/* ---- service accounts */

START_TEST(every_namespace_has_a_default_account_that_can_be_changed)
{
    again("GET", ACCOUNTS, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 1);
    again("GET", "/api/v1/namespaces/nowhere/serviceaccounts/default", NULL, 404);
    response_free(&response);
    ask(&rig, "PATCH", ACCOUNTS "/default", "application/merge-patch+json",
        "{\"imagePullSecrets\":[{\"name\":\"key\"}]}", &response);
    ck_assert_msg(response.status == 201 || response.status == 200, "%d %s", response.status,
                  response.text);
    again("GET", ACCOUNTS, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 1);
    ck_assert_ptr_nonnull(strstr(response.text, "imagePullSecrets"));
}
END_TEST

START_TEST(a_token_is_valid_until_it_expires_or_the_account_is_deleted)
{
    again("POST", ACCOUNTS, "{\"metadata\":{\"name\":\"ci\"}}", 201);
    again("POST", RBAC "/namespaces/default/rolebindings",
          BINDING("b", ACCOUNT("ci"), ROLE_REF("ClusterRole", "view")), 201);
    const char *token = token_of("ci");
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 200);
    ck_assert_int_eq(as(token, "GET", "/api/v1/nodes", NULL), 403);
    ck_assert_int_eq(as(token, "GET", "/api", NULL), 200);
    ck_assert_int_eq(as(token, "POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", "{}"),
                     201);
    ck_assert_str_eq(at(&response, "status.userInfo.username"), "system:serviceaccount:default:ci");
    rig_turn(&rig, 601000);
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 401);
    token = token_of("ci");
    again("DELETE", ACCOUNTS "/ci", NULL, 200);
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 401);
    /* A different account with the same name. */
    again("POST", ACCOUNTS, "{\"metadata\":{\"name\":\"ci\"}}", 201);
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 401);
}
END_TEST

START_TEST(a_modified_token_is_rejected)
{
    char token[4096];
    TEXT_COPY(token, token_of("default"));
    ck_assert_int_eq(as(token, "GET", "/api", NULL), 200);
    for (size_t i = 0; i < strlen(token); i += 7) {
        char before = token[i];
        token[i] = before == 'A' ? 'B' : 'A';
        ck_assert_msg(as(token, "GET", "/api", NULL) == 401, "letter %zu of %s", i, token);
        token[i] = before;
    }
    ck_assert_int_eq(as("..", "GET", "/api", NULL), 401);
    ck_assert_int_eq(as("a.b.c", "GET", "/api", NULL), 401);
}
END_TEST

START_TEST(a_watch_closes_when_its_binding_is_deleted)
{
    struct rig_connection watch;
    struct buf header = BUF_INIT;
    again("POST", RBAC "/namespaces/default/rolebindings",
          BINDING("b", ACCOUNT("default"), ROLE_REF("ClusterRole", "view")), 201);
    buf_printf(&header, "Authorization: Bearer %s\r\n", token_of("default"));
    rig_connect_as(&rig, &watch, RIG_GUARDED);
    put_request(&watch, "GET", PODS "?watch=true", buf_text(&header), "");
    again("POST", RBAC "/namespaces/default/rolebindings",
          BINDING("other", USER("x"), ROLE_REF("ClusterRole", "view")), 201);
    rig_turn(&rig, 1000);
    ck_assert(!watch.aborted);
    again("DELETE", RBAC "/namespaces/default/rolebindings/b", NULL, 200);
    rig_turn(&rig, 1);
    ck_assert(watch.aborted);
    rig_hang_up(&watch);
    buf_fini(&header);
}
END_TEST

START_TEST(token_review_identifies_the_user)
{
    char body[4200];
    const char *token = token_of("default");
    TEXT_FORMAT(body, "{\"spec\":{\"token\":\"%s\"}}", token);
    again("POST", TOKEN_REVIEWS, body, 201);
    ck_assert_str_eq(at(&response, "status.user.username"),
                     "system:serviceaccount:default:default");
    TEXT_FORMAT(body, "{\"spec\":{\"token\":\"%s\",\"audiences\":[\"vault\"]}}", token);
    again("POST", TOKEN_REVIEWS, body, 201);
    ck_assert(
        !json_is_true(json_object_get(json_object_get(response.json, "status"), "authenticated")));
    again("POST", ACCOUNTS "/default/token", "{\"spec\":{\"audiences\":[\"vault\"]}}", 201);
    TEXT_FORMAT(body, "{\"spec\":{\"token\":\"%s\",\"audiences\":[\"vault\"]}}",
                at(&response, "status.token"));
    ck_assert_int_eq(as(at(&response, "status.token"), "GET", "/api", NULL), 401);
    again("POST", TOKEN_REVIEWS, body, 201);
    ck_assert(
        json_is_true(json_object_get(json_object_get(response.json, "status"), "authenticated")));
    again("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews",
          "{\"spec\":{\"user\":\"joe\",\"resourceAttributes\":{\"verb\":\"list\",\"resource\":"
          "\"pods\"}}}",
          201);
    ck_assert(!json_is_true(json_object_get(json_object_get(response.json, "status"), "allowed")));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/rbac");
    TCase *tcase = tcase_create("rbac");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_role_permits_exactly_its_rules, 0, ARRAY_LENGTH(rules));
    tcase_add_loop_test(tcase, a_binding_gives_its_role_to_its_subjects, 0, ARRAY_LENGTH(bindings));
    tcase_add_test(tcase, builtin_roles_are_shown_and_never_change);
    tcase_add_test(tcase, a_namespace_admin_can_bind_its_roles);
    tcase_add_test(tcase, every_namespace_has_a_default_account_that_can_be_changed);
    tcase_add_test(tcase, a_token_is_valid_until_it_expires_or_the_account_is_deleted);
    tcase_add_test(tcase, a_modified_token_is_rejected);
    tcase_add_test(tcase, a_watch_closes_when_its_binding_is_deleted);
    tcase_add_test(tcase, token_review_identifies_the_user);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
