/* Privileges are judged by who wrote the pods, and can be granted one by one. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_text.h"
#include "base/memory_auto.h"
#include "client.h"
#include "model/encoding/json_field.h"

#define COUNT(array)          ((int)(sizeof(array) / sizeof((array)[0])))
#define RBAC                  "/apis/rbac.authorization.k8s.io/v1"
#define APPS                  "/apis/apps/v1/namespaces/default"
#define WEB                   DEPLOYMENTS "/web"
#define ACCOUNTS              "/api/v1/namespaces/default/serviceaccounts"
#define MERGE                 "Content-Type: application/merge-patch+json\r\n"
#define STRATEGIC             "Content-Type: application/strategic-merge-patch+json\r\n"
#define APPLY                 "Content-Type: application/apply-patch+yaml\r\n"
#define CONTAINER(name, more) "'containers':[{" more "'name':'" name "','image':'i'}]"
#define TEMPLATE(spec)        "'template':{'metadata':{'labels':{'a':'b'}},'spec':{" spec "}}"
#define WORKLOAD(kind, spec)                                                                       \
    "{'apiVersion':'apps/v1','kind':'" kind "','metadata':{'name':'web'},'spec':{"                 \
    "'selector':{'matchLabels':{'a':'b'}}," TEMPLATE(spec) "}}"
#define PATCH(spec)     "{'spec':{" TEMPLATE(spec) "}}"
#define HOST_PATH(path) "'volumes':[{'name':'v','hostPath':{'path':'" path "'}}]"
#define ADDS(names)     "'securityContext':{'capabilities':{'add':[" names "]}},"
#define BINDING(role, subject)                                                                     \
    "{'metadata':{'name':'" role "'},'roleRef':{'kind':'ClusterRole','name':'" role "'},"          \
    "'subjects':[" subject "]}"
#define ROBOT "{'kind':'ServiceAccount','name':'robot','namespace':'default'}"

static struct rig rig;
static struct response response;
/* A cluster administrator, an editor of all namespaces, an administrator of one, and an operator.
 */
static char owner[2048], editor[2048], tenant[2048], robot[2048];

/* The body has ' for ". */
static void call(const char *token, const char *headers, const char *method, const char *url,
                 const char *body, int status)
{
    MEM_AUTO char *text = strdup(body);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    response_free(&response);
    if (token == NULL)
        ask(&rig, method, url, NULL, text, &response);
    else
        ask_as(&rig, token, headers, method, url, text, &response);
    ck_assert_msg(response.status == status, "%s %s: %s", method, url, response.text);
}

static void obtain(const char *token, const char *url, const char *body,
                   char ret_token[static 2048])
{
    call(token, "", "POST", url, body, strstr(url, "/shoal/") != NULL ? 200 : 201);
    (void)snprintf(ret_token, 2048, "%s%s", at(&response, "token"), at(&response, "status.token"));
}

static const char *authors(void)
{
    return json_text(
        json_object_get(field_at(response.json, "metadata.annotations"), "shoal.dev/written-by"));
}

/* Returns the URL of the review that the last response has asked for. */
static const char *review_url(const char *object_url)
{
    static char url[300];
    const char *option = strstr(response.text, "--field-manager=");
    ck_assert_msg(option != NULL, "%s", response.text);
    option = strchr(option, '=') + 1;
    (void)snprintf(url, sizeof(url), "%.*s?fieldManager=%.*s", (int)strcspn(object_url, "?"),
                   object_url, (int)strcspn(option, "`"), option);
    return url;
}

static void setup(void)
{
    rig_init(&rig);
    obtain(NULL, "/shoal/v1/access", "{'name':'owner','role':'admin'}", owner);
    obtain(NULL, "/shoal/v1/access", "{'name':'editor','role':'edit'}", editor);
    obtain(NULL, "/shoal/v1/access", "{'name':'tenant','role':'admin','namespace':'default'}",
           tenant);
    call(NULL, "", "POST", ACCOUNTS, "{'metadata':{'name':'robot'}}", 201);
    call(NULL, "", "POST", RBAC "/clusterrolebindings", BINDING("edit", ROBOT), 201);
    obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* ---- Authors */

#define CRONJOB(spec) "'jobTemplate':{'spec':{" TEMPLATE("'restartPolicy':'Never'," spec) "}}"
#define STEPS(spec)   "'spec':{'steps':[{'name':'a'," TEMPLATE("'restartPolicy':'Never'," spec) "}]}"

#define UNLIST "{'metadata':{'annotations':{'shoal.dev/written-by':null}}}"

static const struct {
    const char *collection, *object, *writer, *headers, *patch;
} loans[] = {
    {DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("extra", "")), owner, STRATEGIC,
     PATCH(CONTAINER("main", "'securityContext':{'privileged':true},"))},
    {DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("extra", "")), editor, MERGE,
     PATCH("'serviceAccountName':'robot'")},
    {DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("extra", "")), robot, MERGE,
     PATCH("'serviceAccountName':'robot'")},
    {APPS "/statefulsets", WORKLOAD("StatefulSet", CONTAINER("extra", "")), owner, MERGE,
     PATCH(HOST_PATH("/"))},
    {APPS "/daemonsets", WORKLOAD("DaemonSet", CONTAINER("extra", "")), owner, APPLY,
     WORKLOAD("DaemonSet", "'hostPID':true")},
    {"/apis/batch/v1/namespaces/default/cronjobs",
     "{'metadata':{'name':'web'},'spec':{'schedule':'0 0 1 1 *'," CRONJOB(
         CONTAINER("extra", "")) "}}",
     owner, MERGE, "{'spec':{" CRONJOB("'hostNetwork':true") "}}"},
    {"/apis/shoal.dev/v1/namespaces/default/pipelines",
     "{'metadata':{'name':'web'}," STEPS(CONTAINER("extra", "")) "}", owner,
     "Content-Type: application/json-patch+json\r\n",
     "[{'op':'add','path':'/spec/steps/0/template/spec/hostPID','value':true}]"},
};

START_TEST(a_patch_does_not_lend_privileges_before_a_review)
{
    char url[200];
    (void)snprintf(url, sizeof(url), "%s/web?fieldManager=m", loans[_i].collection);
    call(tenant, "", "POST", loans[_i].collection, loans[_i].object, 201);
    call(tenant, MERGE, "PATCH", url, "{'metadata':{'annotations':null}}", 200);
    ck_assert_str_eq(authors(), "tenant");
    call(loans[_i].writer, loans[_i].headers, "PATCH", url, loans[_i].patch, 403);
    ck_assert_ptr_nonnull(strstr(response.text, "other users have written (tenant)"));
    const char *review = review_url(url);
    call(tenant, MERGE, "PATCH", review, UNLIST, 200);
    ck_assert_str_eq(authors(), "tenant");
    call(owner, MERGE, "PATCH", review, UNLIST, 200);
    call(loans[_i].writer, loans[_i].headers, "PATCH", url, loans[_i].patch, 200);
}
END_TEST

START_TEST(a_tenant_cannot_make_an_apply_skip_the_review)
{
#define DROPS                                                                                      \
    "'metadata':{'annotations':{'shoal.dev/written-by':null,'kubectl.kubernetes.io/"               \
    "last-applied-configuration':'{}'}}"
    call(tenant, "", "POST", DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("extra", "")), 201);
    call(owner, MERGE, "PATCH", WEB, "{" DROPS "}", 200);
    ck_assert_str_eq(authors(), "tenant");
    call(owner, MERGE, "PATCH", WEB, "{" DROPS ",'spec':{" TEMPLATE("'hostPID':true") "}}", 403);
}
END_TEST

/* What a tool may send if a tenant has forged its records, such as the Secret of a Helm release. */
static const struct {
    const char *method, *headers, *body;
} removals[] = {
    {"PATCH", STRATEGIC, UNLIST},
    {"PATCH", "Content-Type: application/json-patch+json\r\n",
     "[{'op':'replace','path':'/metadata/annotations','value':{}}]"},
    {"PATCH", APPLY, WORKLOAD("Deployment", CONTAINER("extra", ""))},
    {"PUT", "", WORKLOAD("Deployment", CONTAINER("extra", ""))},
    {"PUT", "", WORKLOAD("Deployment", "'hostname':'a'," CONTAINER("extra", ""))},
};

START_TEST(no_body_is_a_review)
{
    call(tenant, "", "POST", DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("extra", "")), 201);
    call(_i % 2 ? owner : robot, removals[_i / 2].headers, removals[_i / 2].method,
         WEB "?fieldManager=helm", removals[_i / 2].body, 200);
    ck_assert_str_eq(authors(), "tenant");
    call(owner, MERGE, "PATCH", WEB, PATCH("'hostPID':true"), 403);
}
END_TEST

START_TEST(a_review_covers_only_the_template_that_it_names)
{
    call(tenant, "", "POST", DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("main", "")), 201);
    call(owner, MERGE, "PATCH", WEB, PATCH("'hostPID':true"), 403);
    const char *review = review_url(WEB);
    call(tenant, STRATEGIC, "PATCH", WEB, PATCH(CONTAINER("extra", "")), 200);
    call(owner, MERGE, "PATCH", review, UNLIST, 409);
    call(owner, MERGE, "PATCH", WEB, PATCH("'hostPID':true"), 403);
}
END_TEST

START_TEST(a_rollback_brings_the_authors_back)
{
    static const char *const kinds[][2] = {
        {DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("extra", ""))},
        {APPS "/daemonsets", WORKLOAD("DaemonSet", CONTAINER("extra", ""))}};
    char url[200];
    (void)snprintf(url, sizeof(url), "%s/web", kinds[_i][0]);
    call(tenant, "", "POST", kinds[_i][0], kinds[_i][1], 201);
    rig_turn(&rig, 3000);
    call(owner, MERGE, "PATCH", url, PATCH("'hostPID':true"), 403);
    call(owner, MERGE, "PATCH", review_url(url), "{'spec':{'minReadySeconds':1}}", 200);
    ck_assert_str_eq(authors(), "tenant");
    call(owner, "", "PUT", url,
         _i == 0 ? WORKLOAD("Deployment", "'hostPID':true," CONTAINER("main", ""))
                 : WORKLOAD("DaemonSet", "'hostPID':true," CONTAINER("main", "")),
         200);
    ck_assert_str_eq(authors(), "");
    /* The defaults of a LimitRange must not disguise the old template. */
    call(owner, "", "POST", "/api/v1/namespaces/default/limitranges",
         "{'metadata':{'name':'l'},'spec':{'limits':[{'type':'Container','default':{'cpu':1}}]}}",
         201);
    call(owner, MERGE, "PATCH", url, PATCH("'hostPID':null," CONTAINER("extra", "")), 200);
    ck_assert_str_eq(authors(), "tenant");
}
END_TEST

START_TEST(replacing_the_template_needs_no_review)
{
    call(tenant, "", "POST", DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("extra", "")), 201);
    call(owner, _i == 0 ? APPLY : "", _i == 0 ? "PATCH" : "PUT", WEB "?fieldManager=m",
         WORKLOAD("Deployment", "'hostPID':true," CONTAINER("main", "")), 200);
    ck_assert_str_eq(authors(), "");
    ck_assert_ptr_null(strstr(response.text, "\"name\":\"extra\""));
}
END_TEST

START_TEST(a_json_patch_replaces_the_template_only_if_its_url_says_so)
{
    static const char headers[] = "Content-Type: application/json-patch+json\r\n";
    static const char patch[] = "[{'op':'replace','path':'/spec/template/spec','value':{"
                                "'hostPID':true," CONTAINER("main", "") "}}]";
    call(tenant, "", "POST", DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("extra", "")), 201);
    call(owner, headers, "PATCH", WEB "?fieldManager=shoal", patch, 403);
    call(tenant, headers, "PATCH", WEB "?replacesTemplate=true", patch, 403);
    call(owner, headers, "PATCH", WEB "?replacesTemplate=true", patch, 200);
    ck_assert_str_eq(authors(), "");
}
END_TEST

START_TEST(only_those_who_shape_the_pods_are_authors)
{
    char borrowed[2048];
    call(robot, "", "POST", DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("main", "")), 201);
    call(tenant, MERGE, "PATCH", WEB, "{'spec':{'replicas':0}}", 200);
    ck_assert_str_eq(authors(), "");
    call(editor, MERGE, "PATCH", WEB, PATCH("'hostname':'a'"), 200);
    call(owner, MERGE, "PATCH", WEB, PATCH("'hostname':'b'"), 200);
    call(NULL, "", "POST", RBAC "/namespaces/default/rolebindings",
         BINDING("edit", "{'kind':'ServiceAccount','name':'default'}"), 201);
    obtain(tenant, ACCOUNTS "/default/token", "{}", borrowed);
    call(borrowed, MERGE, "PATCH", WEB, PATCH("'hostname':'c'"), 200);
    ck_assert_str_eq(authors(), "editor,tenant");
    call(tenant, "", "POST", PODS, "{'metadata':{'name':'p'},'spec':{" CONTAINER("main", "") "}}",
         201);
    ck_assert_str_eq(authors(), "tenant");
    call(tenant, "", "POST", RBAC "/namespaces/default/rolebindings",
         BINDING("view", "{'kind':'User','name':'friend'}"), 201);
    ck_assert_str_eq(authors(), "tenant");
}
END_TEST

/* ---- Grants */

static void grant(const char *bindings, const char *subject)
{
    buf_auto_t binding = BUF_INIT;
    call(NULL, "", "POST", RBAC "/clusterroles",
         "{'metadata':{'name':'g'},'rules':["
         "{'apiGroups':['security.shoal.dev'],'resources':['hostpaths'],'verbs':['use'],"
         "'resourceNames':['/var/log']},"
         "{'apiGroups':['security.shoal.dev'],'resources':['capabilities'],'verbs':['use'],"
         "'resourceNames':['NET_ADMIN']}]}",
         201);
    buf_printf(&binding, BINDING("g", "%s"), subject);
    call(NULL, "", "POST", bindings, buf_text(&binding), 201);
}

#define LOGGER                                                                                     \
    WORKLOAD("Deployment", HOST_PATH("/var/log") "," CONTAINER("main", ADDS("'NET_ADMIN'")))

START_TEST(a_grant_allows_exactly_what_it_names)
{
    static const struct {
        const char *patch, *remedy;
    } others[] = {
        {PATCH(HOST_PATH("/var")), "--host-path /var`"},
        {PATCH(HOST_PATH("/var/log/link")), "--host-path /var/log/link`"},
        {PATCH(HOST_PATH("/$(reboot)")), "--host-path PATH`"},
        {PATCH(CONTAINER("main", ADDS("'NET_ADMIN','ALL'"))), "robot --capability ALL`"},
        {PATCH("'hostNetwork':true"), NULL},
        {PATCH(CONTAINER("main", "'securityContext':{'privileged':true},")), NULL},
    };
    call(robot, "", "POST", DEPLOYMENTS, LOGGER, 403);
    ck_assert_msg(strstr(response.text, "`shoal access grant default:robot --host-path /var/log "
                                        "--capability NET_ADMIN`") != NULL,
                  "%s", response.text);
    grant(RBAC "/clusterrolebindings", ROBOT);
    call(robot, "", "POST", DEPLOYMENTS, LOGGER, 201);
    for (int i = 0; i < COUNT(others); i++) {
        call(robot, MERGE, "PATCH", WEB, others[i].patch, 403);
        ck_assert_msg(others[i].remedy != NULL ? strstr(response.text, others[i].remedy) != NULL
                                               : strstr(response.text, "grant") == NULL,
                      "%s", response.text);
    }
    call(tenant, MERGE, "PATCH", WEB, PATCH("'hostname':'a'"), 403);
    call(robot, "", "GET", "/shoal/v1/access", "", 403);
    call(NULL, "", "DELETE", RBAC "/clusterrolebindings/g", "", 200);
    call(robot, MERGE, "PATCH", WEB, PATCH("'hostname':'a'"), 403);
}
END_TEST

START_TEST(a_tenant_can_neither_grant_nor_borrow)
{
    char borrowed[2048];
    obtain(editor, ACCOUNTS "/robot/token", "{}", borrowed);
    grant(RBAC "/namespaces/default/rolebindings", "{'kind':'User','name':'tenant'}," ROBOT);
    call(tenant, "", "POST", DEPLOYMENTS, LOGGER, 403);
    call(robot, "", "POST", DEPLOYMENTS, LOGGER, 403);
    call(NULL, "", "POST", RBAC "/clusterrolebindings",
         BINDING("g", "{'kind':'User','name':'tenant'}," ROBOT), 201);
    call(tenant, "", "POST", DEPLOYMENTS, LOGGER, 403);
    call(borrowed, "", "POST", DEPLOYMENTS, LOGGER, 403);
}
END_TEST

START_TEST(a_granted_author_gets_no_further_privileges)
{
    grant(RBAC "/clusterrolebindings", "{'kind':'User','name':'editor'}");
    call(editor, "", "POST", DEPLOYMENTS, LOGGER, 201);
    call(editor, MERGE, "PATCH", WEB, PATCH("'hostname':'a'"), 200);
    call(owner, MERGE, "PATCH", WEB, PATCH("'hostPID':true"), 403);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/authors");
    TCase *tcase = tcase_create("authors");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_patch_does_not_lend_privileges_before_a_review, 0, COUNT(loans));
    tcase_add_loop_test(tcase, replacing_the_template_needs_no_review, 0, 2);
    tcase_add_test(tcase, a_tenant_cannot_make_an_apply_skip_the_review);
    tcase_add_loop_test(tcase, no_body_is_a_review, 0, 2 * COUNT(removals));
    tcase_add_test(tcase, a_review_covers_only_the_template_that_it_names);
    tcase_add_loop_test(tcase, a_rollback_brings_the_authors_back, 0, 2);
    tcase_add_test(tcase, a_json_patch_replaces_the_template_only_if_its_url_says_so);
    tcase_add_test(tcase, only_those_who_shape_the_pods_are_authors);
    tcase_add_test(tcase, a_grant_allows_exactly_what_it_names);
    tcase_add_test(tcase, a_tenant_can_neither_grant_nor_borrow);
    tcase_add_test(tcase, a_granted_author_gets_no_further_privileges);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
