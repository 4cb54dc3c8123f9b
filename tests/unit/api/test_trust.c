/* A namespace is either confined or trusted with the nodes (docs/adr/0272). */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/servers.h"
#include "base/array.h"
#include "base/base64.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "service/service.h"
#include "tests/unit/api/client.h"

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
    snprintf(ret_token, 2048, "%s%s", at(&response, "token"), at(&response, "status.token"));
}

static const char *authors(void)
{
    return json_text(
        json_object_get(field_at(response.json, "metadata.annotations"), "shoal.dev/written-by"));
}

static void setup(void)
{
    rig_init_with_proxy(&rig);
    obtain(NULL, "/shoal/v1/access", "{'name':'owner','role':'admin'}", owner);
    call(NULL, "", "POST", ACCOUNTS, "{'metadata':{'name':'robot'}}", 201);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

#define ACCESS          "/shoal/v1/access"
#define NAMESPACES      "/api/v1/namespaces"
#define DEFAULT         NAMESPACES "/default"
#define MAPS            DEFAULT "/configmaps"
#define BINDINGS        RBAC "/namespaces/default/rolebindings"
#define EVERYWHERE      RBAC "/clusterrolebindings"
#define TENANT          "{'name':'tenant','role':'admin','namespace':'default'}"
#define USER            "{'kind':'User','name':'tenant'}"
#define GROUP           "{'kind':'Group','name':'system:serviceaccounts:default'}"
#define ANY             "{'metadata':{'generateName':'x'}}"
#define POD(spec)       "{'metadata':{'generateName':'p'},'spec':{" spec CONTAINER("main", "") "}}"
#define ROOT            POD("'hostPID':true,")
#define LEVEL(value)    "{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':" value "}}}"
#define USED_BY(value)  "{'metadata':{'annotations':{'shoal.dev/used-by':" value "}}}"
#define HOST_PORT(port) "'ports':[{'containerPort':80,'hostPort':" #port "}],"

static void post(const char *token, const char *url, const char *body, int status)
{
    call(token, "", "POST", url, body, status);
}

static void patch(const char *token, const char *url, const char *body, int status)
{
    call(token, MERGE, "PATCH", url, body, status);
}

#define SAYS(part)  ck_assert_msg(strstr(response.text, part) != NULL, "%s", response.text)
#define WARNS(part) ck_assert_msg(strstr(response.head, part) != NULL, "%s", response.head)

#define CRONJOB(spec) "'jobTemplate':{'spec':{" TEMPLATE("'restartPolicy':'Never'," spec) "}}"
#define STEPS(spec) "'spec':{'steps':[{'name':'a'," TEMPLATE("'restartPolicy':'Never'," spec) "}]}"

/* ---- Privileges and tenants, in either order */

#define ADMISSION    "/apis/admissionregistration.k8s.io/v1"
#define MUTATORS     ADMISSION "/mutatingwebhookconfigurations"
#define VALIDATORS   ADMISSION "/validatingwebhookconfigurations"
#define DEFINITIONS  "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
#define SERVER(home) "'service':{'namespace':'" home "','name':'s'}"
#define HOOK(name, server)                                                                         \
    "{'name':'" name                                                                               \
    ".a.io','admissionReviewVersions':['v1'],'sideEffects':'None','clientConfig':{" server "}}"
#define HOOKS(server)                                                                              \
    "{'metadata':{'name':'h'},'webhooks':[" HOOK("a", "'url':'https://a.io'") "," HOOK(            \
        "b", server) "]}"
#define CONVERTED(server)                                                                          \
    "{'metadata':{'name':'as.a.io'},'spec':{'group':'a.io','scope':'Namespaced','names':{'kind':'" \
    "A','plural':'as'},'versions':[{'name':'v1','served':true,'storage':true,'schema':{'"          \
    "openAPIV3Schema':{'type':'object'}}}],'conversion':{'strategy':'Webhook','webhook':{'"        \
    "conversionReviewVersions':['v1'],'clientConfig':{" server "}}}}}"

static const struct {
    const char *url, *body;
} privileges[] = {
    {PODS, ROOT},
    {DEPLOYMENTS, WORKLOAD("Deployment", HOST_PATH("/") "," CONTAINER("main", ""))},
    {"/apis/shoal.dev/v1/namespaces/default/pipelines",
     "{'metadata':{'name':'web'}," STEPS("'hostPID':true," CONTAINER("main", "")) "}"},
    {EVERYWHERE, BINDING("view", ROBOT)},
    {EVERYWHERE, BINDING("view", GROUP)},
    {RBAC "/namespaces/kube-system/rolebindings", BINDING("later", ROBOT)},
    {MUTATORS, HOOKS(SERVER("default"))},
    {MUTATORS, HOOKS("'url':'https://s.default.svc:8443/a'")},
    {VALIDATORS, HOOKS(SERVER("default"))},
    {VALIDATORS, HOOKS("'url':'https://s.Default.svc.cluster.local'")},
    {DEFINITIONS, CONVERTED(SERVER("default"))},
    {DEFINITIONS, CONVERTED("'url':'https://s.default.svc'")},
    {"/apis/apiregistration.k8s.io/v1/apiservices",
     "{'metadata':{'name':'v1.a.io'},'spec':{'group':'a.io','version':'v1',"
     "'groupPriorityMinimum':1,'versionPriority':1," SERVER("default") "}}"},
    {ADMISSION "/validatingadmissionpolicybindings",
     "{'metadata':{'name':'b'},'spec':{'policyName':'p','validationActions':['Deny'],"
     "'paramRef':{'name':'a','namespace':'default','parameterNotFoundAction':'Deny'}}}"},
    /* The port of the Ingresses. It gives no root access. */
    {DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("main", HOST_PORT(8000)))},
};

START_TEST(privileges_keep_tenants_out)
{
    post(owner, privileges[_i].url, privileges[_i].body, 201);
    WARNS("namespace default is now trusted");
    call(owner, "", "PUT", DEFAULT, "{}", 200);
    post(owner, ACCESS, TENANT, 403);
    SAYS("enforce=privileged");
    post(owner, BINDINGS, BINDING("edit", USER), 403);
    post(owner, BINDINGS,
         BINDING("edit", "{'kind':'User','name':'system:serviceaccount:kube-public:ci'}"), 403);
    patch(owner, DEFAULT, USED_BY("'tenants'"), 403); /* As a restore would. */
    post(owner, BINDINGS, BINDING("view", USER), 201);
    post(owner, BINDINGS, BINDING("admin", ROBOT), 201);
    patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
    obtain(owner, ACCESS, TENANT, tenant);
    WARNS("tenant can get root access");
    post(tenant, PODS, ROOT, 201);
    call(owner, "", "GET", ACCESS, "", 200);
    ck_assert_ptr_nonnull(field_find(field_at(response.json, "trusted"), "name", "tenant"));
    SAYS("system:serviceaccount:default:robot");
}
END_TEST

START_TEST(tenants_keep_privileges_out_after_they_have_left)
{
    if (_i % 2 == 0)
        obtain(owner, ACCESS "?dryRun=All", TENANT, tenant);
    else
        post(owner, BINDINGS, BINDING("edit", USER), 201);
    call(owner, "", "DELETE", _i % 2 == 0 ? ACCESS "/tenant" : BINDINGS "/edit", "", 200);
    patch(owner, DEFAULT, USED_BY("null"), 200);
    patch(owner, DEFAULT, USED_BY("'administrators'"), 200);
    post(owner, privileges[_i / 2].url, privileges[_i / 2].body, 403);
    SAYS("use another namespace");
    patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
    WARNS("its tenants");
    post(owner, privileges[_i / 2].url, privileges[_i / 2].body, 201);
}
END_TEST

/* An upgrade can lead to the same state. */
START_TEST(a_tenant_can_only_view_while_privileges_remain)
{
    char url[300], borrowed[2048];
    obtain(owner, ACCESS, TENANT, tenant);
    post(tenant, ACCOUNTS, "{'metadata':{'name':'own'}}", 201);
    post(tenant, BINDINGS, BINDING("edit", "{'kind':'ServiceAccount','name':'own'}"), 201);
    obtain(NULL, ACCOUNTS "/own/token", "{}", borrowed); /* Like that of a pod. */
    patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
    post(owner, privileges[_i].url, privileges[_i].body, 201);
    TEXT_FORMAT(url, "%s/%s", privileges[_i].url, at(&response, "metadata.name"));
    patch(owner, DEFAULT, LEVEL("null"), 200);
    WARNS("tenants cannot write");
    post(tenant, MAPS, ANY, 403);
    SAYS("it has privileges");
    post(borrowed, MAPS, ANY, 403);
    post(tenant, ACCOUNTS "/robot/token", "{}", 403);
    call(tenant, "", "GET", DEFAULT "/secrets", "", 403);
    call(tenant, "", "GET", PODS, "", 200);
    call(owner, "", "DELETE", url, "", 200);
    rig_skip(&rig, 10000);
    post(tenant, MAPS, ANY, 201);
    post(tenant, PODS, ROOT, 403);
}
END_TEST

START_TEST(a_workload_from_an_older_agent_suspends_tenants)
{
    obtain(owner, ACCESS, TENANT, tenant);
    post(tenant, MAPS, ANY, 201);
    rig_store(&rig, "pods/default/old",
              "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"old\","
              "\"namespace\":\"default\"},"
              "\"spec\":{\"containers\":[{\"image\":\"i\",\"name\":\"c\"}],\"hostPID\":true}}");
    post(tenant, MAPS, ANY, 403);
}
END_TEST

START_TEST(an_old_pod_counts_after_its_template_has_changed)
{
    post(owner, APPS "/daemonsets", WORKLOAD("DaemonSet", "'hostPID':true," CONTAINER("main", "")),
         201);
    rig_skip(&rig, 5000);
    patch(owner, APPS "/daemonsets/web",
          "{'spec':{'updateStrategy':{'type':'OnDelete','rollingUpdate':null}," TEMPLATE(
              "'hostPID':null") "}}",
          200);
    patch(owner, DEFAULT, LEVEL("'baseline'"), 200);
    post(owner, ACCESS, TENANT, 403);
    call(owner, "", "DELETE", PODS, "", 200);
    rig_skip(&rig, 5000);
    post(owner, ACCESS, TENANT, 200);
}
END_TEST

START_TEST(a_role_that_is_written_later_does_not_mix_them)
{
    obtain(owner, ACCESS, "{'name':'tenant','role':'none'}", tenant);
    post(owner, BINDINGS, BINDING("later", USER), 201);
    if (_i == 0)
        post(owner, PODS, ROOT, 201);
    post(owner, RBAC "/clusterroles",
         "{'metadata':{'name':'later'},'rules':[{'apiGroups':[''],'resources':['configmaps'],'"
         "verbs':['create']}]}",
         201);
    post(tenant, MAPS, ANY, _i == 0 ? 403 : 201);
    call(owner, "", "DELETE", BINDINGS "/later", "", 200);
    post(owner, PODS, ROOT, _i == 0 ? 201 : 403);
}
END_TEST

START_TEST(a_new_namespace_has_no_past_except_for_what_still_names_it)
{
#define SHOP  NAMESPACES "/shop"
#define CLERK "{'name':'clerk','role':'edit','namespace':'shop'}"
    post(owner, ACCESS, CLERK, 200);
    for (int round = 0; round < 3; round++) {
        post(owner, NAMESPACES, "{'metadata':{'name':'shop'}}", 201);
        if (round < 2)
            post(owner, EVERYWHERE,
                 BINDING("view", "{'kind':'User','name':'system:serviceaccount:shop:a'}"),
                 round == 0 ? 403 : 201);
        else
            post(owner, ACCESS, CLERK, 403);
        call(owner, "", "DELETE", SHOP, "", 200);
        rig_skip(&rig, 20000);
    }
}
END_TEST

/* ---- Service accounts, and users of all namespaces */

START_TEST(an_earlier_account_gains_nothing)
{
    if (_i == 1)
        obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    post(owner, BINDINGS, BINDING("edit", ROBOT), 201);
    if (_i == 2)
        post(owner, PODS, POD("'serviceAccountName':'robot',"), 201);
    if (_i == 3)
        rig_skip(&rig, 601000);
    post(owner, PODS, ROOT, _i == 0 ? 201 : 403);
}
END_TEST

/* The account seems to be part of the installation, or it comes later. */
START_TEST(an_account_that_runs_no_workload_is_a_tenant)
{
    if (_i == 1)
        obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    if (_i > 0)
        post(owner, PODS, ROOT, 201);
    post(owner, BINDINGS, BINDING("edit", ROBOT), 201);
    post(owner, PODS, ROOT, 201);
    if (_i != 1)
        obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    post(robot, PODS, ROOT, 403);
    post(robot, MAPS, ANY, 403);
    call(robot, "", "GET", DEFAULT "/secrets", "", 403);
    call(robot, "", "GET", PODS, "", 200);
    call(owner, "", "GET", ACCESS, "", 200);
    SAYS("\"suspended\":true");
    if (_i == 0)
        patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
    else
        post(owner, PODS,
             _i == 1 ? POD("'serviceAccountName':'robot',") : POD("'serviceAccount':'robot',"),
             201);
    post(robot, PODS, ROOT, _i == 1 ? 401 : 201); /* That token is older than the privileges. */
}
END_TEST

#define OF_CHART "{'metadata':{'name':'edit','annotations':{'meta.helm.sh/release-name':'a'}}"
#define OF_HOOK  "{'metadata':{'name':'edit','annotations':{'helm.sh/hook':'pre-install'}}"
#define HAS_ROOT ",'spec':{'hostPID':true," CONTAINER("main", "") "}}"

START_TEST(an_earlier_account_cannot_pose_as_part_of_a_chart)
{
    post(owner, BINDINGS, BINDING("admin", ROBOT), 201);
    post(owner, PODS, POD("'serviceAccountName':'robot',"), 201);
    obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    patch(robot, BINDINGS "/admin",
          _i == 0 ? "{'metadata':{'annotations':{'helm.sh/hook':'x'}}}"
                  : "{'metadata':{'annotations':{'meta.helm.sh/release-name':'a'}}}",
          200);
    post(owner, PODS, OF_CHART HAS_ROOT, 403);
}
END_TEST

START_TEST(a_wider_cluster_role_is_checked_like_its_bindings)
{
#define RULES(verb)                                                                                \
    "{'metadata':{'name':'r'},'rules':[{'apiGroups':['*'],'resources':['*'],'verbs':['" verb "']}" \
    "]}"
    obtain(owner, ACCESS, TENANT, tenant);
    post(owner, RBAC "/clusterroles", RULES("use"), 201);
    post(owner, EVERYWHERE, BINDING("r", GROUP), 201);
    patch(owner, RBAC "/clusterroles/r", RULES("get"), 403);
    SAYS("other writers");
    call(owner, "", "DELETE", RBAC "/clusterroles/r", "", 200);
    post(owner, RBAC "/clusterroles", RULES("get"), 403);
    patch(owner, EVERYWHERE "/r", BINDING("r", USER), 200);
    post(owner, RBAC "/clusterroles", RULES("create"), 201);
    WARNS("cluster-wide write access");
}
END_TEST

START_TEST(the_accounts_of_a_chart_are_trusted_with_it)
{
    post(owner, BINDINGS, BINDING("edit", ROBOT), 201);
    patch(owner, BINDINGS "/edit", _i == 0 ? OF_CHART "}" : OF_HOOK "}", 200);
    post(owner, PODS, POD("'serviceAccountName':'robot',"), 201);
    post(owner, PODS, _i < 2 ? OF_CHART HAS_ROOT : OF_HOOK HAS_ROOT, 201);
    obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    WARNS("trusted with the nodes");
    post(robot, PODS, ROOT, 201);
}
END_TEST

START_TEST(only_an_administrator_changes_trust)
{
    obtain(owner, ACCESS, "{'name':'tenant','role':'edit'}", editor);
    WARNS("cluster-wide write access");
    post(owner, RBAC "/clusterroles",
         "{'metadata':{'name':'n'},'rules':[{'apiGroups':['*'],'resources':['namespaces','*/"
         "status','*/finalize','"
         "clusterrolebindings'],'verbs':['*']}]}",
         201);
    post(owner, EVERYWHERE, BINDING("n", USER), 201);
    WARNS("cluster-wide write access");
    post(owner, PODS "?dryRun=All", ROOT, 201);
    post(editor, PODS, ROOT, 403);
    post(editor, EVERYWHERE, BINDING("view", ROBOT), 403);
    patch(editor, DEFAULT, LEVEL("'privileged'"), 403);
    patch(editor, DEFAULT "/status", LEVEL("'privileged'"), 403);
    call(editor, "", "PUT", DEFAULT "/finalize", LEVEL("'privileged'"), 200);
    post(editor, PODS, ROOT, 403);
    patch(editor, DEFAULT, USED_BY("'administrators'"), 403);
    post(owner, PODS, ROOT, 201);
    post(editor, PODS, ROOT, 201);
}
END_TEST

/* ---- What others have written */

static const struct {
    const char *collection, *object, *writer, *headers, *patch;
} loans[] = {
    {DEPLOYMENTS, WORKLOAD("Deployment", CONTAINER("extra", "")), owner, STRATEGIC,
     PATCH(CONTAINER("main", "'securityContext':{'privileged':true},"))},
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

START_TEST(a_patch_does_not_lend_privileges)
{
    char url[200];
    const int i = _i / 2;
    TEXT_FORMAT(url, "%s/web?fieldManager=m", loans[i].collection);
    obtain(owner, ACCESS, _i % 2 == 0 ? TENANT : "{'name':'tenant','role':'edit'}", tenant);
    post(tenant, loans[i].collection, loans[i].object, 201);
    patch(tenant, url, "{'metadata':{'annotations':null}}", 200);
    ck_assert_str_eq(authors(), "tenant");
    call(loans[i].writer, loans[i].headers, "PATCH", url, loans[i].patch, 403);
    SAYS("other writers");
}
END_TEST

START_TEST(only_those_who_shape_the_pods_are_authors)
{
    char borrowed[2048];
    obtain(owner, ACCESS, TENANT, tenant);
    obtain(owner, ACCESS, "{'name':'editor','role':'edit'}", editor);
    patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
    post(owner, EVERYWHERE, BINDING("edit", ROBOT), 201);
    obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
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
         "{'apiGroups':['security.shoal.dev'],'resources':['hostports'],'verbs':['use'],'"
         "resourceNames':['81']},"
         "{'apiGroups':['security.shoal.dev'],'resources':['capabilities'],'verbs':['use'],"
         "'resourceNames':['NET_ADMIN']}]}",
         201);
    buf_printf(&binding, BINDING("g", "%s"), subject);
    call(NULL, "", "POST", bindings, buf_text(&binding), 201);
}

#define LOGGER                                                                                     \
    WORKLOAD("Deployment",                                                                         \
             HOST_PATH("/var/log") "," CONTAINER("main", ADDS("'NET_ADMIN'") HOST_PORT(81)))

START_TEST(a_grant_allows_exactly_what_it_names)
{
    static const struct {
        const char *patch, *remedy;
    } others[] = {
        {PATCH(HOST_PATH("/var")), "--host-path /var`"},
        {PATCH(HOST_PATH("/var/log/link")), "--host-path /var/log/link`"},
        {PATCH(HOST_PATH("/$(reboot)")), "--host-path VALUE`"},
        {PATCH(CONTAINER("main", HOST_PORT(22))), "--host-port 22`"},
        {PATCH(CONTAINER("main", ADDS("'NET_ADMIN','ALL'"))), "default --capability ALL`"},
        {PATCH("'hostIPC':true"), NULL},
        {PATCH(CONTAINER("main", "'securityContext':{'privileged':true},")), NULL},
    };
    obtain(owner, ACCESS, TENANT, tenant);
    post(tenant, DEPLOYMENTS, LOGGER, 403);
    SAYS("`shoal access grant default --host-path /var/log --capability NET_ADMIN --host-port 81`");
    grant(EVERYWHERE, GROUP);
    post(tenant, DEPLOYMENTS, LOGGER, 201);
    for (int i = 0; i < (int)ARRAY_LENGTH(others); i++) {
        patch(owner, WEB, others[i].patch, 403);
        patch(tenant, WEB, others[i].patch, 403);
        ck_assert_msg(others[i].remedy != NULL ? strstr(response.text, others[i].remedy) != NULL
                                               : strstr(response.text, "grant") == NULL,
                      "%s", response.text);
    }
    patch(tenant, WEB, PATCH("'hostname':'a'"), 200);
    call(NULL, "", "DELETE", EVERYWHERE "/g", "", 200);
    post(tenant, MAPS, ANY, 403);
}
END_TEST

#define FORWARDS     DEFAULT "/services"
#define ON_LOCALHOST "'annotations':{'compose.shoal.dev/localhost':'true'}"
#define FORWARD(metadata, spec, port)                                                              \
    "{'metadata':{" metadata "},'spec':{" spec "'selector':{'a':'b'},'ports':[{'port':" #port "}]" \
    "}}"

START_TEST(a_service_on_localhost_needs_what_a_host_port_needs)
{
    obtain(owner, ACCESS, TENANT, tenant);
    post(tenant, FORWARDS, FORWARD("'name':'a'," ON_LOCALHOST, "", 81), 403);
    SAYS("`shoal access grant default --host-port 81`");
    post(tenant, FORWARDS, FORWARD("'name':'a'", "", 81), 201);
    patch(tenant, FORWARDS "/a", "{'metadata':{" ON_LOCALHOST "}}", 403);
    grant(EVERYWHERE, GROUP);
    patch(tenant, FORWARDS "/a", "{'metadata':{" ON_LOCALHOST "}}", 200);
    patch(tenant, FORWARDS "/a", "{'spec':{'ports':[{'port':5000}]}}", 403);
    post(tenant, FORWARDS, FORWARD("'name':'b'," ON_LOCALHOST, "", 30000), 403);
    SAYS("reserved for node ports");

    post(owner, NAMESPACES, "{'metadata':{'name':'shop'}}", 201);
    post(owner, NAMESPACES "/shop/services", FORWARD("'name':'a'", "'type':'LoadBalancer',", 81),
         201);
    post(tenant, FORWARDS, FORWARD("'name':'b'," ON_LOCALHOST, "", 81), 403);
    SAYS("is used by Service shop/a");
}
END_TEST

START_TEST(a_tenant_can_neither_grant_nor_borrow)
{
    obtain(owner, ACCESS, TENANT, tenant);
    grant(BINDINGS, USER "," GROUP);
    post(owner, EVERYWHERE, BINDING("g", USER "," ROBOT), 201);
    post(tenant, DEPLOYMENTS, LOGGER, 403);
}
END_TEST

START_TEST(aggregation_is_checked_like_a_wider_role)
{
#define ROLES                RBAC "/clusterroles"
#define PART(name, of, more) "{'metadata':{'name':'" name "','labels':{'of':'" of "'}}," more "}"
#define ALLOWS(verb)         "'rules':[{'apiGroups':['*'],'resources':['*'],'verbs':['" verb "']}]"
#define SELECTS(of) "'aggregationRule':{'clusterRoleSelectors':[{'matchLabels':{'of':'" of "'}}]}"
    obtain(owner, ACCESS, TENANT, tenant);
    post(owner, ROLES, PART("top", "none", SELECTS("top")), 201);
    post(owner, ROLES, PART("middle", "top", SELECTS("middle")), 201);
    post(owner, ROLES, PART("grant", "middle", ALLOWS("use")), 201);
    post(owner, ROLES, PART("reader", "other", ALLOWS("get")), 201);
    post(owner, EVERYWHERE, BINDING("top", GROUP), 201);
    if (_i == 1)
        call(owner, "", "DELETE", ROLES "/grant", "", 200);
    post(owner, ROLES, PART("new", "middle", ALLOWS("get")), 403);
    SAYS("other writers");
    patch(owner, ROLES "/reader", PART("reader", "top", ALLOWS("get")), 403);
    patch(owner, ROLES "/middle", "{" SELECTS("other") "}", 403);
    post(owner, ROLES, PART("new", "middle", ALLOWS("use")), 201);
    post(owner, EVERYWHERE, BINDING("middle", USER), 201);
    call(owner, "", "DELETE", EVERYWHERE "/top", "", 200);
    post(owner, ROLES, PART("writer", "middle", ALLOWS("create")), 201);
    WARNS("cluster-wide write access");
}
END_TEST

START_TEST(a_reference_counts_before_its_namespace_exists)
{
    post(owner, MUTATORS, HOOKS(SERVER("shop")), 201);
    post(owner, ACCESS, CLERK, 403);
    post(owner, NAMESPACES, "{'metadata':{'name':'shop'}}", 201);
    post(owner, ACCESS, CLERK, 403);
    patch(owner, MUTATORS "/h", HOOKS(SERVER("default")), 200);
    post(owner, ACCESS, CLERK, 200);
    patch(owner, MUTATORS "/h", HOOKS(SERVER("shop")), 403);
}
END_TEST

START_TEST(a_cluster_ip_names_its_namespace)
{
    char body[600];
    obtain(owner, ACCESS, TENANT, tenant);
    post(tenant, DEFAULT "/services", "{'metadata':{'name':'s'},'spec':{'ports':[{'port':443}]}}",
         201);
    TEXT_FORMAT(body, HOOKS("'url':'https://%s/a'"), at(&response, "spec.clusterIP"));
    post(owner, MUTATORS, body, 403);
}
END_TEST

START_TEST(kube_system_takes_no_tenant_without_the_label)
{
    post(owner, ACCESS, "{'name':'a','role':'edit','namespace':'kube-system'}", 403);
    post(owner, RBAC "/namespaces/kube-system/rolebindings", BINDING("edit", USER), 403);
    patch(owner, NAMESPACES "/kube-system", LEVEL("'privileged'"), 200);
    post(owner, RBAC "/namespaces/kube-system/rolebindings", BINDING("edit", USER), 201);
}
END_TEST

START_TEST(a_binding_to_all_accounts_excludes_tenants)
{
#define ALL_ACCOUNTS BINDING("view", "{'kind':'Group','name':'system:serviceaccounts'}")
    const char *bindings = _i == 0 ? EVERYWHERE : RBAC "/namespaces/kube-system/rolebindings";
    char url[200];
    TEXT_FORMAT(url, "%s/view", bindings);
    post(owner, bindings, ALL_ACCOUNTS, 201);
    post(owner, ACCESS, TENANT, 403);
    call(owner, "", "DELETE", url, "", 200);
    obtain(owner, ACCESS, TENANT, tenant);
    post(owner, bindings, ALL_ACCOUNTS, 403);
    post(tenant, BINDINGS, ALL_ACCOUNTS, 201); /* That must not lock out a neighbor. */
    post(owner, ACCESS, CLERK, 200);
}
END_TEST

START_TEST(a_lone_administrator_gets_host_ports_as_grants)
{
#define PUBLISHES(port)                                                                            \
    "{'metadata':{'generateName':'p'},'spec':{" CONTAINER("main", HOST_PORT(port)) "}}"
#define PORTS(value) "{'metadata':{'annotations':{'shoal.dev/host-ports':" value "}}}"
    obtain(owner, ACCESS, "{'name':'editor','role':'edit'}", editor);
    post(editor, PODS, PUBLISHES(543), 403);
    post(owner, PODS "?dryRun=All", PUBLISHES(543), 201);
    post(owner, PODS, PUBLISHES(5432), 201);
    post(owner, "/apis/shoal.dev/v1/namespaces/default/pipelines",
         "{'metadata':{'name':'web'}," STEPS(CONTAINER("main", HOST_PORT(22))) "}", 201);
    post(owner, _i == 0 ? BINDINGS : ACCESS, _i == 0 ? BINDING("edit", USER) : TENANT,
         _i == 0 ? 201 : 200);
    WARNS("grants: host-port 5432, host-port 22\"");
    obtain(owner, ACCESS, "{'name':'ci','role':'edit','namespace':'default'}", tenant);
    call(owner, APPLY, "PATCH", DEFAULT "?fieldManager=shoal",
         "{'apiVersion':'v1','kind':'Namespace','metadata':{'name':'default'}}", 200);
    call(owner, "", "PUT", DEFAULT, "{}", 200);
    post(tenant, PODS, PUBLISHES(5432), 201);
    post(tenant, PODS, PUBLISHES(543), 403);
    post(tenant, PODS, ROOT, 403);
    post(owner, PODS, PUBLISHES(543), 403);
    SAYS("`shoal access grant default --host-port 543`");
    patch(owner, DEFAULT, PORTS("null"), 200);
    post(tenant, PODS, PUBLISHES(5432), 403);
}
END_TEST

#define READER(rule)          "{'metadata':{'name':'r'},'rules':[{" rule "}]}"
#define MAY(verbs, resources) "'apiGroups':[''],'verbs':[" verbs "],'resources':[" resources "]"

START_TEST(only_an_administrator_grants_host_ports)
{
    obtain(owner, ACCESS, "{'name':'tenant','role':'none'}", editor);
    post(owner, RBAC "/clusterroles", READER(MAY("'*'", "'namespaces','namespaces/status'")), 201);
    post(owner, EVERYWHERE, BINDING("r", USER), 201);
    post(owner, PODS, PUBLISHES(5432), 201);
    patch(editor, DEFAULT, "{'metadata':{'labels':{'a':'b'}}}", 200);
    patch(editor, DEFAULT, PORTS("'22'"), 403);
    patch(editor, DEFAULT "/status", PORTS("'22'"), 403);
}
END_TEST

START_TEST(reading_nodes_is_a_grant_and_nothing_wider_is)
{
    static const char *const wider[] = {
        READER(MAY("'get'", "'nodes','pods'")),
        READER(MAY("'get'", "'nodes/proxy'")),
        READER(MAY("'get'", "'nodes/metrics'")),
        READER(MAY("'get','patch'", "'nodes'")),
        READER(MAY("'*'", "'nodes'")),
        READER("'verbs':['get'],'nonResourceURLs':['/metrics']"),
        READER("'verbs':['get'],'apiGroups':['*'],'resources':['nodes']"),
    };
    post(owner, RBAC "/clusterroles", READER(MAY("'get','list','watch'", "'nodes'")), 201);
    post(owner, EVERYWHERE, BINDING("r", ROBOT), 201);
    obtain(owner, ACCESS, TENANT, tenant);
    WARNS("grants: reading nodes");
    post(tenant, PODS, POD("'serviceAccountName':'robot',"), 201);
    post(tenant, PODS, ROOT, 403);
    obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    call(robot, "", "GET", "/api/v1/nodes", "", 200);
    call(robot, "", "GET", "/metrics", "", 403);
    for (size_t i = 0; i < ARRAY_LENGTH(wider); i++)
        patch(owner, RBAC "/clusterroles/r", wider[i], 403);
}
END_TEST

START_TEST(the_first_remedy_keeps_the_namespace_confined)
{
    post(owner, DEPLOYMENTS, LOGGER, 201);
    post(owner, ACCESS, TENANT, 403);
    ck_assert(
        string_has_prefix(strchr(response.text, '`'), "`shoal access grant default --host-path"));
    grant(EVERYWHERE, GROUP);
    patch(owner, DEFAULT, LEVEL("'baseline'"), 200);
    patch(owner, DEFAULT, LEVEL("null"), 200);
    obtain(owner, ACCESS, TENANT, tenant);
    WARNS("host-path /var/log, host-port 81, capability NET_ADMIN");
    patch(tenant, WEB, PATCH("'hostname':'a'"), 200);
    post(tenant, PODS, ROOT, 403);
}
END_TEST

/* Unless someone holds a token of its account. */
START_TEST(an_earlier_chart_does_not_block_a_later_one)
{
    post(owner, RBAC "/namespaces/default/roles", READER(MAY("'*'", "'pods'")), 201);
    post(owner, BINDINGS,
         _i % 2 == 0
             ? OF_CHART ",'roleRef':{'kind':'ClusterRole','name':'edit'},'subjects':[" ROBOT "]}"
             : "{'metadata':{'name':'r'},'roleRef':{'kind':'Role','name':'r'},'subjects':[" ROBOT
               "]}",
         201);
    post(owner, PODS,
         "{'metadata':{'name':'p','annotations':{'shoal.dev/"
         "written-by':'system:serviceaccount:default:robot'}},'spec':{'serviceAccountName':'robot'"
         "," CONTAINER("main", "") "}}",
         201);
    if (_i >= 2)
        obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    post(owner, PODS, ROOT, _i < 2 ? 201 : 403);
}
END_TEST

static void add_editor_with_token(void)
{
    post(owner, BINDINGS, BINDING("edit", ROBOT), 201);
    obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
}

START_TEST(deleting_the_role_of_a_grant_gives_no_trust)
{
    post(owner, ROLES, PART("top", "none", SELECTS("top")), 201);
    post(owner, ROLES, PART("r", "top", "'rules':[{" MAY("'get'", "'nodes'") "}]"), 201);
    post(owner, EVERYWHERE, _i == 0 ? BINDING("r", ROBOT) : BINDING("top", ROBOT), 201);
    add_editor_with_token();
    call(owner, "", "DELETE", ROLES "/r", "", 200);
    post(robot, PODS, ROOT, 403);
    post(robot, MAPS, ANY, 201);
    post(owner, ROLES, PART("r", "top", ALLOWS("get")), 403);
}
END_TEST

START_TEST(the_holder_of_a_token_gains_no_later_privilege)
{
    grant(EVERYWHERE, GROUP);
    post(owner, DEPLOYMENTS, LOGGER, 201);
    add_editor_with_token();
    if (_i == 1) /* The Deployment becomes a privilege. */
        call(owner, "", "DELETE", EVERYWHERE "/g", "", 200);
    post(owner, PODS, ROOT, 403);
    post(owner, EVERYWHERE, ALL_ACCOUNTS, 403);
}
END_TEST

START_TEST(the_holder_of_a_token_stays_a_tenant)
{
    if (_i == 0)
        add_editor_with_token();
    else if (_i < 4)
        obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    if (_i == 1 || _i == 4)
        post(owner, BINDINGS, BINDING("edit", GROUP), 201);
    if (_i == 2 || _i == 3) { /* Only the use of the token shows it. */
        post(owner, BINDINGS, BINDING("r", ROBOT), 201);
        post(owner, ROLES, RULES("create"), 201);
        post(robot, _i == 2 ? MAPS : ACCOUNTS "/robot/token", _i == 2 ? ANY : "{}", 201);
    }
#define TOKEN_SECRET(more)                                                                         \
    "{'type':'kubernetes.io/service-account-token','metadata':{'name':'t','annotations':{" more    \
    "'kubernetes.io/service-account.name':'robot'}}}"
    if (_i == 4)
        post(owner, DEFAULT "/secrets", TOKEN_SECRET(""), 201);
    call(owner, "", "DELETE", BINDINGS, "", 200);
    post(owner, PODS, ROOT, 403);
}
END_TEST

#define CHART_BINDING                                                                              \
    OF_CHART ",'roleRef':{'kind':'ClusterRole','name':'edit'},'subjects':[" ROBOT "]}"

START_TEST(a_chart_may_bring_a_token_but_not_upgrade_a_holder)
{
    post(owner, DEFAULT "/secrets", TOKEN_SECRET("'meta.helm.sh/release-name':'a',"), 201);
    post(owner, BINDINGS, CHART_BINDING, 201);
    if (_i == 1)
        obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    post(owner, PODS, OF_CHART HAS_ROOT, _i == 0 ? 201 : 403);
}
END_TEST

static void obtain_from_secret(const char *secret)
{
    buf_auto_t token = BUF_INIT;
    post(owner, DEFAULT "/secrets", secret, 201);
    base64_decode(at(&response, "data.token"), &token);
    TEXT_COPY(robot, buf_text(&token));
}

START_TEST(a_token_ends_when_its_account_gains_privileges)
{
    char body[2200];
    if (_i % 3 == 0)
        post(owner, PODS, POD("'serviceAccountName':'robot',"), 201);
    if (_i == 3)
        obtain_from_secret(TOKEN_SECRET(""));
    else
        obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    call(robot, "", "GET", "/api", "", 200);
    if (_i % 3 == 0) {
        post(owner, BINDINGS, CHART_BINDING, 201);
        post(owner, PODS, OF_CHART HAS_ROOT, 201);
    } else {
        post(owner, EVERYWHERE, _i == 1 ? BINDING("edit", ROBOT) : BINDING("edit", GROUP), 201);
    }
    post(robot, PODS, ROOT, 401);
    SAYS("request a new one");
    TEXT_FORMAT(body, "{'spec':{'token':'%s'}}", robot);
    post(owner, "/apis/authentication.k8s.io/v1/tokenreviews", body, 201);
    SAYS("invalid bearer token");
    obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    post(robot, PODS, ROOT, 201);
}
END_TEST

START_TEST(a_token_that_comes_with_software_or_the_label_stays_valid)
{
    if (_i > 0)
        post(owner, PODS, POD("'serviceAccountName':'robot',"), 201);
    if (_i < 2)
        obtain_from_secret(_i == 0 ? TOKEN_SECRET("")
                                   : TOKEN_SECRET("'meta.helm.sh/release-name':'a',"));
    else
        obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    post(owner, EVERYWHERE, BINDING("view", ROBOT), 201);
    if (_i == 2)
        patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
    call(robot, "", "GET", "/api/v1/pods", "", 200);
}
END_TEST

START_TEST(whoever_could_have_copied_a_token_is_a_tenant)
{
    static const struct {
        const char *url;
        int status;
    } uses[] = {{PODS, 200},
                {DEFAULT "/secrets", 200},
                {DEFAULT "/secrets?dryRun=All", 200},
                {PODS "/p/exec?command=cat", 404}};
    obtain(owner, ACCESS, "{'name':'tenant','role':'none'}", tenant);
    post(owner, BINDINGS, BINDING("r", USER), 201);
    post(owner, ROLES, READER(MAY("'list','create'", "'pods','secrets','pods/exec'")), 201);
    call(tenant, "", "GET", uses[_i].url, "", uses[_i].status);
    call(owner, "", "DELETE", BINDINGS, "", 200);
    post(owner, PODS, ROOT, _i == 0 ? 201 : 403);
}
END_TEST

START_TEST(binding_a_token_to_a_pod_does_not_hide_its_holder)
{
    post(owner, PODS, "{'metadata':{'name':'p'},'spec':{" CONTAINER("main", "") "}}", 201);
    obtain(NULL, ACCOUNTS "/robot/token", "{'spec':{'boundObjectRef':{'kind':'Pod','name':'p'}}}",
           robot);
    post(owner, BINDINGS, CHART_BINDING, 201);
    post(robot, PODS, POD("'serviceAccountName':'robot',"), 201);
    post(owner, PODS, OF_CHART HAS_ROOT, 403);
}
END_TEST

START_TEST(a_withdrawn_grant_suspends_the_holder_of_a_token)
{
    grant(EVERYWHERE, GROUP);
    post(owner, DEPLOYMENTS, LOGGER, 201);
    post(owner, PODS, POD("'serviceAccountName':'robot',"), 201);
    obtain(NULL, ACCOUNTS "/robot/token", "{}", robot);
    post(owner, BINDINGS, _i == 0 ? BINDING("edit", ROBOT) : CHART_BINDING, 201);
    call(owner, "", "DELETE", EVERYWHERE "/g", "", 200);
    post(robot, MAPS, ANY, 403);
}
END_TEST

START_TEST(removing_the_label_suspends_the_holder_of_a_token)
{
    post(owner, PODS, ROOT, 201);
    if (_i == 0)
        add_editor_with_token();
    patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
    if (_i == 1)
        add_editor_with_token();
    post(robot, PODS, POD("'serviceAccountName':'robot',"), 201);
    patch(owner, DEFAULT, LEVEL("null"), 200);
    post(robot, MAPS, ANY, 403);
}
END_TEST

START_TEST(a_role_in_a_second_namespace_gives_a_token_no_root)
{
    post(owner, RBAC "/namespaces/kube-public/rolebindings", BINDING("edit", ROBOT), 201);
    add_editor_with_token();
    post(robot, PODS, ROOT, 403);
    call(owner, "", "GET", NAMESPACES "/kube-public", "", 200);
    SAYS("tenants");
    post(robot, NAMESPACES "/kube-public/configmaps", ANY, 201);
}
END_TEST

#define ROUTES "/apis/networking.k8s.io/v1/namespaces/default/ingresses"
#define ROUTE(host)                                                                                \
    "{'metadata':{'generateName':'i'},'spec':{'rules':[{'host':'" host                             \
    "','http':{'paths':[{'path':'/"                                                                \
    "','pathType':'Prefix','backend':{'service':{'name':'s','port':{'number':443}}}}]}}]}}"
#define PROVIDER(host) "{'issuerURL':'https://" host "','clientID':'a'}"

static const struct {
    const char *method, *url, *body;
    int status;
} detours[] = {
    {"POST", MUTATORS, HOOKS("'url':'https://Hook.a.io./a'"), 201},
    {"POST", MUTATORS, HOOKS("'url':'https://hook.b.io'"), 201},
    {"PUT", "/shoal/v1/oidc", PROVIDER("hook.a.io"), 200},
    {"PUT", "/shoal/v1/oidc", PROVIDER("s.default.svc"), 200},
};

START_TEST(a_server_counts_by_its_name)
{
    const bool is_tenant_first = _i % 2 == 0;
    const int i = _i / 2;
    post(owner, ROUTES, ROUTE("hook.a.io"), 201);
    post(owner, ROUTES, ROUTE("*.b.io"), 201);
    post(owner, VALIDATORS, HOOKS("'url':'https://elsewhere.a.io:30443'"), 201);
    if (is_tenant_first)
        post(owner, ACCESS, TENANT, 200);
    call(owner, "", detours[i].method, detours[i].url, detours[i].body,
         is_tenant_first ? 403 : detours[i].status);
    if (!is_tenant_first)
        post(owner, ACCESS, TENANT, 403);
}
END_TEST

#define SERVICE(name, spec) "{'metadata':{'name':'" name "'},'spec':{" spec "}}"

static const struct {
    const char *address, *host;
    enum { ELSEWHERE, ON_NODE, IN_SUBNET } place;
    enum { REACHES_OTHERS, REACHES_DEFAULT, REACHES_NOBODY } result;
} connections[] = {
    {"10.200.0.7:443", "a", IN_SUBNET, REACHES_DEFAULT},
    {"10.200.0.8:443", "a", IN_SUBNET, REACHES_NOBODY},
    {"10.96.0.77:443", "a", ELSEWHERE, REACHES_DEFAULT},
    {"10.96.0.78:443", "a", ELSEWHERE, REACHES_DEFAULT}, /* Written endpoints. */
    {"10.96.0.79:443", "a", ELSEWHERE, REACHES_NOBODY},
    {"192.0.2.9:5433", "a", ELSEWHERE, REACHES_DEFAULT},
    {"192.0.2.9:5434", "a", ELSEWHERE, REACHES_NOBODY},
    {"10.0.0.1:30443", "a", ON_NODE, REACHES_DEFAULT},
    {"10.0.0.1:30445", "a", ON_NODE, REACHES_DEFAULT}, /* Just released. */
    {"127.0.0.1:5432", "a", ON_NODE, REACHES_DEFAULT},
    {"[::1]:81", "a", ON_NODE, REACHES_DEFAULT},
    {"10.0.0.1:8000", "Hook.a.io.", ON_NODE, REACHES_DEFAULT},
    {"10.0.0.1:8000", "a.b.b.io", ON_NODE, REACHES_DEFAULT},
    {"10.0.0.1:8000", "other.b.io", ON_NODE, REACHES_OTHERS},
    {"10.0.0.1:8000", "c.io", ON_NODE, REACHES_OTHERS},
    {"10.0.0.1:8443", "hook.a.io", ON_NODE, REACHES_OTHERS},
    {"198.51.100.1:30443", "hook.a.io", ELSEWHERE, REACHES_OTHERS},
};

static void add_servers(void)
{
    post(owner, NAMESPACES "/kube-system/services",
         SERVICE("s", "'clusterIP':'10.96.0.78','ports':[{'port':443}]"), 201);
    post(owner, NAMESPACES "/kube-system/endpoints",
         "{'metadata':{'name':'s'},'subsets':[{'addresses':[{'ip':'10.200.0.7'}],"
         "'ports':[{'port':443}]}]}",
         201);
    post(owner, "/apis/networking.k8s.io/v1/namespaces/kube-system/ingresses", ROUTE("other.b.io"),
         201);
    post(owner, PODS, PUBLISHES(5432), 201);
    rig_skip(&rig, 2000);
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                        .ip = {[10] = 0xff, 0xff, 10, 200, 0, 7}});
    post(owner, ROUTES, ROUTE("hook.a.io"), 201);
    post(owner, ROUTES, ROUTE("*.b.io"), 201);
    grant(EVERYWHERE, GROUP);
    post(owner, "/apis/shoal.dev/v1/addresspools",
         "{'metadata':{'name':'p'},'spec':{'addresses':['192.0.2.9']}}", 201);
    post(owner, DEFAULT "/services",
         SERVICE("f", "'type':'LoadBalancer','loadBalancerIP':'192.0.2.9','clusterIP':'10.96.0.77',"
                      "'ports':[{'port':5433,'nodePort':30443}]"),
         201);
    post(owner, DEFAULT "/services",
         SERVICE("old", "'type':'NodePort','ports':[{'port':1,'nodePort':30445}]"), 201);
    call(owner, "", "DELETE", DEFAULT "/services/old", "", 200);
    rig_skip(&rig, 2000);
}

START_TEST(the_cluster_calls_no_address_of_a_tenant)
{
    add_servers();
    for (int round = 0; round < 3; round++) {
        if (round == 1)
            post(owner, ACCESS, TENANT, 200);
        if (round == 2)
            patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
        for (size_t i = 0; i < ARRAY_LENGTH(connections); i++) {
            struct error error = ERROR_INIT;
            struct api_server server = {.host = connections[i].host,
                                        .is_node = connections[i].place == ON_NODE,
                                        .pod_node =
                                            connections[i].place == IN_SUBNET ? RIG_NODE : 0};
            ck_assert(address_parse(connections[i].address, 0, &server.address, &error) == 0);
            const bool is_rejected = connections[i].result == REACHES_NOBODY ||
                                     (connections[i].result == REACHES_DEFAULT && round == 1);
            ck_assert_msg((api_check_server(rig.api, &server, &error) < 0) == is_rejected,
                          "row %zu, round %d: %s", i, round, error.message);
        }
    }
}
END_TEST

#define ON_NODES(port) SERVICE("t", "'type':'LoadBalancer','ports':[{" port "}]")

START_TEST(a_tenant_cannot_stop_the_calls_to_a_process_of_the_host)
{
#define SYSTEM NAMESPACES "/kube-system"
    obtain(owner, ACCESS, TENANT, tenant);
    post(owner, MUTATORS,
         _i == 0   ? HOOKS("'url':'https://n2:9443'")
         : _i == 1 ? HOOKS("'service':{'namespace':'kube-system','name':'s','port':9443}")
                   : HOOKS(SERVER("kube-system")),
         201);
    post(owner, SYSTEM "/services",
         _i == 1 ? SERVICE("s", "'type':'ExternalName','externalName':'n2'")
                 : SERVICE("s", "'ports':[{'port':443}]"),
         201);
    if (_i == 2)
        post(owner, SYSTEM "/endpoints",
             "{'metadata':{'name':'s'},'subsets':[{'addresses':[{'ip':'10.0.0.2'}],"
             "'ports':[{'port':9443}]}]}",
             201);
    rig_skip(&rig, 2000);
    post(tenant, DEFAULT "/services", ON_NODES("'port':9443"), 403);
    SAYS("that the cluster calls");
    post(tenant, DEFAULT "/services", ON_NODES("'port':9443,'protocol':'UDP'"), 201);
}
END_TEST

START_TEST(a_tenant_cannot_stop_the_calls_to_a_pod_of_the_host)
{
    struct api_server server = {.host = "a", .is_node = true};
    ck_assert(address_parse("10.0.0.1:9443", 0, &server.address, &ERROR_INIT) == 0);
    obtain(owner, ACCESS, TENANT, tenant);
    post(tenant, DEFAULT "/services", ON_NODES("'port':9443"), 201);
    ck_assert(api_check_server(rig.api, &server, &ERROR_INIT) < 0);
    post(owner, SYSTEM "/services", SERVICE("s", "'selector':{'a':'b'},'ports':[{'port':9443}]"),
         201);
    post(owner, SYSTEM "/pods",
         "{'metadata':{'name':'p','labels':{'a':'b'}},'spec':{'hostNetwork':true," CONTAINER(
             "main", "") "}}",
         201);
    rig_skip(&rig, 2000);
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                        .ready = true,
                                        .ip = {[10] = 0xff, 0xff, 10, 0, 0, 1}});
    rig_skip(&rig, 2000);
    ck_assert(api_check_server(rig.api, &server, &ERROR_INIT) == 0);
}
END_TEST

START_TEST(a_tenant_cannot_claim_a_host_that_the_cluster_calls)
{
    obtain(owner, ACCESS, TENANT, tenant);
    post(tenant, ROUTES, ROUTE("shop.a.io"), 201);
    if (_i == 0)
        post(owner, MUTATORS, HOOKS("'url':'https://hook.a.io'"), 201);
    else
        call(owner, "", "PUT", "/shoal/v1/oidc", PROVIDER("hook.a.io"), 200);
    post(tenant, ROUTES, ROUTE("hook.a.io"), 403);
    post(tenant, ROUTES, ROUTE("*.a.io"), 403);
    post(tenant, ROUTES, ROUTE("blog.a.io"), 201);
}
END_TEST

START_TEST(a_gateway_route_cannot_claim_such_a_host)
{
#define HTTP_ROUTES "/apis/gateway.networking.k8s.io/v1/namespaces/default/httproutes"
#define HTTP_ROUTE(host)                                                                           \
    "{'apiVersion':'gateway.networking.k8s.io/v1','kind':'HTTPRoute',"                             \
    "'metadata':{'name':'r'},'spec':{'hostnames':['" host "']}}"
    post(owner, DEFINITIONS,
         "{'metadata':{'name':'httproutes.gateway.networking.k8s.io','annotations':{"
         "'api-approved.kubernetes.io':'unapproved'}},'spec':{'group':'gateway.networking.k8s.io',"
         "'scope':'Namespaced','names':{'plural':'httproutes','kind':'HTTPRoute'},'versions':[{"
         "'name':'v1','served':true,'storage':true,'schema':{'openAPIV3Schema':{'type':'object',"
         "'x-kubernetes-preserve-unknown-fields':true}}}]}}",
         201);
    post(owner, ACCESS, TENANT, 200);
    post(owner, MUTATORS, HOOKS("'url':'https://hook.a.io'"), 201);
    post(owner, HTTP_ROUTES, HTTP_ROUTE("hook.a.io"), 403);
    post(owner, HTTP_ROUTES, HTTP_ROUTE("*.a.io"), 403);
    post(owner, HTTP_ROUTES, HTTP_ROUTE("blog.a.io"), 201);
}
END_TEST

static enum api_port_owner keep_even_ports(void *context, const char *namespace_name,
                                           enum model_protocol protocol, uint16_t port)
{
    return port % 2 == 0 ? API_PORT_FOREIGN : API_PORT_FREE;
}

START_TEST(a_tenant_gets_no_port_that_the_node_keeps)
{
#define BALANCERS DEFAULT "/services"
#define BALANCER(port)                                                                             \
    "{'metadata':{'name':'s'},'spec':{'type':'LoadBalancer','ports':[{" port "}]}}"
    obtain(owner, ACCESS, TENANT, tenant);
    rig.host.node.port_owner = keep_even_ports;
    post(tenant, BALANCERS, BALANCER("'port':5432"), 403);
    SAYS("had another owner");
    post(tenant, BALANCERS, BALANCER("'port':1,'nodePort':30000"), 403);
    post(owner, BALANCERS "?dryRun=All", BALANCER("'port':5432,'nodePort':30000"), 201);
    for (int i = 0; i < 8; i++)
        post(tenant, BALANCERS,
             "{'metadata':{'generateName':'s'},'spec':{'type':'NodePort','ports':[{'port':2}]}}",
             201);
}
END_TEST

START_TEST(trust_and_new_privileges_ask_the_voters)
{
    post(owner, PODS, POD(""), 201);
    ck_assert_uint_eq(rig.quorum_submits_count, 0);
    call(owner, APPLY, "PATCH", WEB "?fieldManager=m",
         WORKLOAD("Deployment", "'hostPID':true," CONTAINER("main", "")), 201);
    ck_assert_uint_eq(rig.quorum_submits_count, 2); /* The Namespace came first. */
    post(owner, EVERYWHERE, BINDING("view", ROBOT), 201);
    patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
    ck_assert_uint_eq(rig.quorum_submits_count, 4);
}
END_TEST

START_TEST(the_claims_of_a_tenant_ask_the_voters)
{
#define INGRESSES "/apis/networking.k8s.io/v1/namespaces/default/ingresses"
    obtain(owner, ACCESS, TENANT, tenant);
    rig.quorum_submits_count = 0;
    post(owner, INGRESSES, "{'metadata':{'name':'i'},'spec':{'rules':[{'host':'a.io'}]}}", 201);
    patch(tenant, INGRESSES "/i", "{'metadata':{'labels':{'a':'b'}}}", 200);
    ck_assert_uint_eq(rig.quorum_submits_count, 0);
    patch(tenant, INGRESSES "/i", "{'spec':{'rules':[{'host':'b.io'}]}}", 200);
    post(tenant, BALANCERS, BALANCER("'port':5432"), 201);
    patch(tenant, BALANCERS "/s", "{'spec':{'selector':{'a':'b'}}}", 200);
    ck_assert_uint_eq(rig.quorum_submits_count, 2);
}
END_TEST

START_TEST(a_node_keeps_the_ports_of_a_service_that_it_never_served)
{
#define THEIRS NAMESPACES "/kube-public/services"
    obtain(owner, ACCESS, TENANT, tenant);
    post(owner, THEIRS, BALANCER("'port':5432,'nodePort':30000"), 201);
    if (_i > 0)
        patch(owner, THEIRS "/s", "{'spec':{'ports':[{'port':2,'nodePort':30002}]}}", 200);
    if (_i < 2)
        call(owner, "", "DELETE", THEIRS "/s", "", 200);
    post(tenant, BALANCERS, BALANCER("'port':5432"), 403);
    SAYS("had another owner");
    post(tenant, BALANCERS, BALANCER("'port':1,'nodePort':30000"), 403);
    for (int i = 0; i < 2; i++) { /* Its own port is not kept from it. */
        post(tenant, BALANCERS, BALANCER("'port':5432,'protocol':'UDP'"), 201);
        call(tenant, "", "DELETE", BALANCERS "/s", "", 200);
    }
    patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
    post(tenant, BALANCERS, BALANCER("'port':5432"), 201);
}
END_TEST

static const char *holder_of(uint16_t port)
{
    const struct service *holder =
        services_at_port(core_services(rig.core), MODEL_PROTOCOL_TCP, port);
    return holder != NULL ? holder->namespace_name : "";
}

START_TEST(a_tenant_needs_approval_for_a_port_of_the_proxy)
{
    obtain(owner, ACCESS, TENANT, tenant);
    obtain(owner, ACCESS, "{'name':'editor','role':'edit'}", editor);
    post(tenant, BALANCERS, BALANCER("'port':8000"), 403);
    SAYS("serves the Ingresses");
    if (_i == 2)
        patch(owner, DEFAULT, LEVEL("'privileged'"), 200);
    post(_i == 0 ? owner : _i == 1 ? editor : tenant, BALANCERS, BALANCER("'port':8000"), 201);
    patch(tenant, BALANCERS "/s", "{'spec':{'selector':{'a':'b'}}}", 200);
    ck_assert_str_eq(holder_of(8000), "default");
}
END_TEST

START_TEST(a_service_returns_to_a_port_for_which_an_ingress_waits)
{
    obtain(owner, ACCESS, TENANT, tenant);
    post(owner, THEIRS, BALANCER("'port':8000"), 201);
    rig_turn(&rig, 10);
    post(tenant, "/apis/networking.k8s.io/v1/namespaces/default/ingresses",
         "{'metadata':{'name':'i'},'spec':{'rules':[{'host':'a.io'}]}}", 201);
    call(owner, "", "DELETE", THEIRS "/s", "", 200);
    post(owner, THEIRS, BALANCER("'port':8000"), 201);
    ck_assert_str_eq(holder_of(8000), "kube-public");
}
END_TEST

/* As if another node had accepted it from a tenant. */
static void store_competitor(void)
{
    rig_turn(&rig, 10);
    rig_store(
        &rig, "services/kube-public/s",
        "{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"s\","
        "\"namespace\":\"kube-public\"},\"shoal\":{\"ports\":{"
        "\"30000/0\":[0,true,false,true],\"5432/0\":[0,true,false,true]}},"
        "\"spec\":{\"ports\":[{\"nodePort\":30000,\"port\":5432}],\"type\":\"LoadBalancer\"}}");
    rig_turn(&rig, 10);
}

START_TEST(the_loser_of_a_race_does_not_keep_the_owner_from_its_port)
{
    obtain(owner, ACCESS, TENANT, tenant);
    post(tenant, BALANCERS, BALANCER("'port':5432,'nodePort':30000"), 201);
    store_competitor();
    call(tenant, "", "DELETE", BALANCERS "/s", "", 200);
    rig_turn(&rig, 10);
    if (_i == 1)
        call(owner, "", "DELETE", THEIRS "/s", "", 200);
    post(tenant, BALANCERS, BALANCER("'port':5432,'nodePort':30000"), 201);
    ck_assert_str_eq(holder_of(5432), "default");
    ck_assert_str_eq(holder_of(30000), "default");
}
END_TEST

START_TEST(a_former_owner_takes_no_port_from_its_successor)
{
    obtain(owner, ACCESS, TENANT, tenant);
    post(tenant, BALANCERS, BALANCER("'port':5432"), 201);
    call(tenant, "", "DELETE", BALANCERS "/s", "", 200);
    store_competitor();
    post(tenant, BALANCERS, BALANCER("'port':5432"), 403);
    call(owner, "", "DELETE", THEIRS "/s", "", 200);
    post(tenant, BALANCERS, BALANCER("'port':5432"), 403);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/trust");
    TCase *tcase = tcase_create("trust");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, privileges_keep_tenants_out, 0, ARRAY_LENGTH(privileges));
    tcase_add_loop_test(tcase, tenants_keep_privileges_out_after_they_have_left, 0,
                        2 * (int)ARRAY_LENGTH(privileges));
    tcase_add_loop_test(tcase, a_tenant_can_only_view_while_privileges_remain, 0,
                        ARRAY_LENGTH(privileges) - 1);
    tcase_add_test(tcase, a_workload_from_an_older_agent_suspends_tenants);
    tcase_add_test(tcase, an_old_pod_counts_after_its_template_has_changed);
    tcase_add_loop_test(tcase, a_role_that_is_written_later_does_not_mix_them, 0, 2);
    tcase_add_test(tcase, a_new_namespace_has_no_past_except_for_what_still_names_it);
    tcase_add_loop_test(tcase, an_earlier_account_gains_nothing, 0, 4);
    tcase_add_loop_test(tcase, an_account_that_runs_no_workload_is_a_tenant, 0, 3);
    tcase_add_loop_test(tcase, an_earlier_account_cannot_pose_as_part_of_a_chart, 0, 2);
    tcase_add_test(tcase, a_wider_cluster_role_is_checked_like_its_bindings);
    tcase_add_loop_test(tcase, the_accounts_of_a_chart_are_trusted_with_it, 0, 3);
    tcase_add_test(tcase, only_an_administrator_changes_trust);
    tcase_add_loop_test(tcase, a_patch_does_not_lend_privileges, 0, 2 * (int)ARRAY_LENGTH(loans));
    tcase_add_test(tcase, only_those_who_shape_the_pods_are_authors);
    tcase_add_test(tcase, a_grant_allows_exactly_what_it_names);
    tcase_add_test(tcase, a_service_on_localhost_needs_what_a_host_port_needs);
    tcase_add_test(tcase, a_tenant_can_neither_grant_nor_borrow);
    tcase_add_loop_test(tcase, aggregation_is_checked_like_a_wider_role, 0, 2);
    tcase_add_test(tcase, a_tenant_gets_no_port_that_the_node_keeps);
    tcase_add_test(tcase, trust_and_new_privileges_ask_the_voters);
    tcase_add_loop_test(tcase, a_node_keeps_the_ports_of_a_service_that_it_never_served, 0, 3);
    tcase_add_loop_test(tcase, a_tenant_needs_approval_for_a_port_of_the_proxy, 0, 3);
    tcase_add_test(tcase, the_claims_of_a_tenant_ask_the_voters);
    tcase_add_test(tcase, a_service_returns_to_a_port_for_which_an_ingress_waits);
    tcase_add_loop_test(tcase, the_loser_of_a_race_does_not_keep_the_owner_from_its_port, 0, 2);
    tcase_add_test(tcase, a_former_owner_takes_no_port_from_its_successor);
    tcase_add_test(tcase, a_reference_counts_before_its_namespace_exists);
    tcase_add_test(tcase, a_cluster_ip_names_its_namespace);
    tcase_add_test(tcase, kube_system_takes_no_tenant_without_the_label);
    tcase_add_loop_test(tcase, a_binding_to_all_accounts_excludes_tenants, 0, 2);
    tcase_add_loop_test(tcase, a_lone_administrator_gets_host_ports_as_grants, 0, 2);
    tcase_add_test(tcase, only_an_administrator_grants_host_ports);
    tcase_add_test(tcase, reading_nodes_is_a_grant_and_nothing_wider_is);
    tcase_add_test(tcase, the_first_remedy_keeps_the_namespace_confined);
    tcase_add_loop_test(tcase, an_earlier_chart_does_not_block_a_later_one, 0, 4);
    tcase_add_loop_test(tcase, deleting_the_role_of_a_grant_gives_no_trust, 0, 2);
    tcase_add_loop_test(tcase, the_holder_of_a_token_gains_no_later_privilege, 0, 2);
    tcase_add_loop_test(tcase, a_server_counts_by_its_name, 0, 2 * ARRAY_LENGTH(detours));
    tcase_add_loop_test(tcase, a_tenant_cannot_claim_a_host_that_the_cluster_calls, 0, 2);
    tcase_add_test(tcase, a_gateway_route_cannot_claim_such_a_host);
    tcase_add_loop_test(tcase, the_holder_of_a_token_stays_a_tenant, 0, 5);
    tcase_add_loop_test(tcase, a_chart_may_bring_a_token_but_not_upgrade_a_holder, 0, 2);
    tcase_add_loop_test(tcase, a_withdrawn_grant_suspends_the_holder_of_a_token, 0, 2);
    tcase_add_test(tcase, a_role_in_a_second_namespace_gives_a_token_no_root);
    tcase_add_loop_test(tcase, removing_the_label_suspends_the_holder_of_a_token, 0, 2);
    tcase_add_loop_test(tcase, a_token_ends_when_its_account_gains_privileges, 0, 4);
    tcase_add_loop_test(tcase, a_token_that_comes_with_software_or_the_label_stays_valid, 0, 3);
    tcase_add_loop_test(tcase, whoever_could_have_copied_a_token_is_a_tenant, 0, 4);
    tcase_add_test(tcase, binding_a_token_to_a_pod_does_not_hide_its_holder);
    tcase_add_test(tcase, the_cluster_calls_no_address_of_a_tenant);
    tcase_add_loop_test(tcase, a_tenant_cannot_stop_the_calls_to_a_process_of_the_host, 0, 3);
    tcase_add_test(tcase, a_tenant_cannot_stop_the_calls_to_a_pod_of_the_host);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
