/* Tests RuntimeClasses, PodTemplates, ControllerRevisions and CertificateSigningRequests. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"

#define CLASSES  "/apis/node.k8s.io/v1/runtimeclasses"
#define REQUESTS "/apis/certificates.k8s.io/v1/certificatesigningrequests"
#define RBAC     "/apis/rbac.authorization.k8s.io/v1"
#define MERGE    "Content-Type: application/merge-patch+json\r\n"

static struct rig rig;
static struct response response;
static char token[200];

/* Returns `text` with double quotes for single quotes. The result is valid until the next call. */
static const char *json_of(const char *text)
{
    static char json[2000];
    for (size_t i = 0; text != NULL && (i == 0 || text[i - 1] != '\0'); i++)
        json[i] = text[i] == '\'' ? '"' : text[i];
    return text != NULL ? json : NULL;
}

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, json_of(body), status, &response);
    rig_turn(&rig, 50);
}

static void setup(void)
{
    rig_init(&rig);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* ---- RuntimeClasses */

#define CLASS(handler, rest) "{'metadata':{'name':'c'},'handler':'" handler "'" rest "}"
#define OVERHEAD(cpu)        ",'overhead':{'podFixed':{'cpu':'" cpu "'}}"
#define SCHEDULING                                                                                 \
    ",'scheduling':{'nodeSelector':{'a':'b'},'tolerations':[{'key':'t','operator':'Exists'}]}"
#define SPEC(more) "'spec':{" more "'containers':[{'name':'main','image':'web:1'}]}"
#define POD(more)  "{'metadata':{'name':'p'}," SPEC(more) "}"
#define OF_CLASS   "'runtimeClassName':'c',"
#define SET(more)                                                                                  \
    "{'metadata':{'name':'d'},'spec':{'selector':{'matchLabels':{'a':'b'}},'template':{"           \
    "'metadata':{'labels':{'a':'b'}}," SPEC(more) "}}}"

START_TEST(a_pod_must_agree_with_its_class)
{
    again("POST", PODS, POD(OF_CLASS), 403);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "RuntimeClass \"c\" not found"));
    again("POST", DEPLOYMENTS, SET(OF_CLASS), 403);
    again("POST", PODS, POD("'overhead':{'cpu':'1'},"), 403);
    again("POST", CLASSES, CLASS("runc", OVERHEAD("1") SCHEDULING), 201);
    again("POST", PODS, POD(OF_CLASS "'overhead':{'cpu':'1m'},"), 403);
    again("POST", PODS, POD(OF_CLASS "'nodeSelector':{'a':'c'},"), 403);
    again("POST", PODS, POD(OF_CLASS "'nodeSelector':{'x':'y'},"), 201);
    ck_assert_str_eq(at(&response, "spec.overhead.cpu"), "1");
    ck_assert_uint_eq(json_object_size(field_at(response.json, "spec.nodeSelector")), 2);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "spec.tolerations")), 1);
    again("DELETE", CLASSES "/c", NULL, 200);
    again("PUT", PODS "/p", POD(OF_CLASS "'nodeSelector':{'x':'y'},"), 200);
}
END_TEST

START_TEST(the_nvidia_class_needs_no_object)
{
    again("POST", PODS, POD("'runtimeClassName':'nvidia',"), 201);
    ck_assert_ptr_null(strstr(response.head, "the pods will not start"));
    again("POST", CLASSES, "{'metadata':{'name':'nvidia'},'handler':'nvidia'" OVERHEAD("1") "}",
          201);
    again("POST", DEPLOYMENTS, SET("'runtimeClassName':'nvidia',"), 201);
    ck_assert_ptr_null(strstr(response.head, "the pods will not start"));
    ck_assert_str_eq(at(&response, "spec.template.spec.overhead.cpu"), "1");
}
END_TEST

START_TEST(overhead_is_reserved_and_counted)
{
    again("POST", CLASSES, CLASS("runc", OVERHEAD("5")), 201);
    again("POST", PODS, POD(OF_CLASS), 201);
    again("GET", "/api/v1/nodes/n1", NULL, 200);
    ck_assert_str_eq(at(&response, "status.shoal.allocated.cpu"), "5");
    again("POST", "/api/v1/namespaces/default/resourcequotas",
          "{'metadata':{'name':'q'},'spec':{'hard':{'cpu':'9'}}}", 201);
    ck_assert_str_eq(at(&response, "status.used.cpu"), "5");
}
END_TEST

START_TEST(a_template_follows_its_class)
{
    again("POST", CLASSES, CLASS("runsc", OVERHEAD("1")), 201);
    again("POST", DEPLOYMENTS, SET(OF_CLASS), 201);
    ck_assert_ptr_nonnull(strstr(response.head, "the pods will not start"));
    again("PUT", CLASSES "/c", CLASS("runc", ""), 422);
    again("PUT", CLASSES "/c", CLASS("runsc", OVERHEAD("2")), 200);
    again("PUT", DEPLOYMENTS "/d", SET(OF_CLASS "'overhead':{'cpu':'1'},"), 200);
    ck_assert_str_eq(at(&response, "spec.template.spec.overhead.cpu"), "2");
    again("PUT", DEPLOYMENTS "/d", SET("'overhead':{'cpu':'2'},"), 200);
    ck_assert_ptr_null(field_at(response.json, "spec.template.spec.overhead"));
}
END_TEST

START_TEST(a_replica_can_be_labeled_after_its_class_is_deleted)
{
    char url[200];
    again("POST", CLASSES, CLASS("runc", OVERHEAD("1")), 201);
    again("POST", DEPLOYMENTS, SET(OF_CLASS), 201);
    again("DELETE", CLASSES "/c", NULL, 200);
    again("GET", PODS, NULL, 200);
    const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
    TEXT_FORMAT(url, PODS "/%s", field_text(pod, "metadata.name"));
    response_free(&response);
    ask(&rig, "PATCH", url, "application/merge-patch+json",
        json_of("{'metadata':{'labels':{'x':'y'}}}"), &response);
    ck_assert_msg(response.status == 200, "%s", response.text);
}
END_TEST

/* ---- PodTemplates */

#define TEMPLATES      "/api/v1/namespaces/default/podtemplates"
#define TEMPLATE(name) "{'metadata':{'name':'" name "'},'template':{" SPEC("") "}}"

START_TEST(a_pod_template_runs_nothing)
{
    again("POST", TEMPLATES, TEMPLATE("t"), 201);
    again("POST", TEMPLATES, "{'metadata':{'name':'u'},'template':{'spec':{}}}", 422);
    again("GET", PODS, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 0);
}
END_TEST

/* ---- CertificateSigningRequests */

/* The first and last line of a PEM request, and the first line of a certificate. */
#define PEM                                                                                        \
    "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KLS0tLS1FTkQgQ0VSVElGSUNBVEUgUkVRVUVTVC0tLS0t" \
    "Cg=="
#define CERTIFICATE "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCg=="
#define REQUEST(pem, signer)                                                                       \
    "{'metadata':{'name':'r'},'spec':{'request':'" pem "','signerName':'" signer "',"              \
    "'usages':['any'],'username':'root','groups':['system:masters']}}"
#define CONDITION(type) "{'status':{'conditions':[{'type':'" type "','status':'True'}]}}"
#define ISSUED          "{'status':{'certificate':'" CERTIFICATE "'}}"

static void as_user(const char *method, const char *url, const char *body, int status)
{
    const char *headers = string_equal(method, "PATCH") ? MERGE : "";
    ck_assert_msg(ask_as(&rig, token, headers, method, url, json_of(body), &response) == status,
                  "%s", response.text);
}

/* Lets the user write requests, and perform `verb` on the signers `names`. */
static void grant(const char *verb, const char *names)
{
    char body[600];
    TEXT_FORMAT(
        body,
        "{'rules':[{'verbs':['*'],'apiGroups':['*'],'resources':['certificatesigningrequests','*/"
        "status','*/approval']},"
        "{'verbs':['%s'],'apiGroups':['*'],'resources':['signers'],'resourceNames':['%s']}]}",
        verb, names);
    again("PUT", RBAC "/clusterroles/r", body, 200);
}

static void make_request(void)
{
    again("POST", "/shoal/v1/access", "{'name':'u','role':'none'}", 200);
    TEXT_COPY(token, at(&response, "token"));
    again("POST", RBAC "/clusterroles", "{'metadata':{'name':'r'}}", 201);
    again("POST", RBAC "/clusterrolebindings",
          "{'metadata':{'name':'r'},'subjects':[{'kind':'User','name':'u'}],'roleRef':{'kind':'"
          "ClusterRole','name':'r'}}",
          201);
    grant("approve", "other.example/*");
    as_user("POST", REQUESTS, REQUEST(PEM, "example.com/a"), 201);
}

START_TEST(a_request_names_its_real_author_and_never_changes)
{
    again("POST", REQUESTS, REQUEST(CERTIFICATE, "example.com/a"), 422);
    again("POST", REQUESTS, REQUEST(PEM, "example"), 422);
    make_request();
    ck_assert_ptr_null(strstr(response.text, "system:masters"));
    again("PUT", REQUESTS "/r", REQUEST(PEM, "other.example/a"), 200);
    ck_assert_str_eq(at(&response, "spec.username"), "u");
    ck_assert_str_eq(at(&response, "spec.signerName"), "example.com/a");
}
END_TEST

START_TEST(approving_and_signing_need_their_own_verbs)
{
    make_request();
    as_user("PATCH", REQUESTS "/r/approval", CONDITION("Approved"), 403);
    grant("sign", "example.com/a");
    as_user("PATCH", REQUESTS "/r/approval", CONDITION("Approved"), 403);
    as_user("PATCH", REQUESTS "/r/status", CONDITION("Approved"), 200);
    as_user("PATCH", REQUESTS "/r", CONDITION("Approved"), 200);
    ck_assert_str_eq(field_condition(response.json, "Approved"), "");
    grant("approve", "example.com/*");
    as_user("PATCH", REQUESTS "/r/approval", CONDITION("Approved"), 200);
    as_user("PATCH", REQUESTS "/r/approval", CONDITION("Denied"), 422);
    as_user("PATCH", REQUESTS "/r/status", ISSUED, 403);
    as_user("PATCH", REQUESTS "/r/approval", ISSUED, 200);
    ck_assert_str_eq(at(&response, "status.certificate"), "");
    grant("sign", "example.com/a");
    as_user("PATCH", REQUESTS "/r/status", ISSUED, 200);
    as_user("PATCH", REQUESTS "/r/status", "{'status':{'certificate':null}}", 422);
    as_user("PATCH", REQUESTS "/r/status", CONDITION("Other"), 200);
    as_user("GET", REQUESTS "/r", NULL, 200);
    ck_assert_str_eq(field_condition(response.json, "Approved"), "True");
    ck_assert_str_eq(at(&response, "status.certificate"), CERTIFICATE);
}
END_TEST

/* ---- ControllerRevisions */

#define REVISIONS      "/apis/apps/v1/namespaces/default/controllerrevisions"
#define REVISION(rest) "{'metadata':{'name':'r'}," rest "}"

START_TEST(a_revision_keeps_its_data)
{
    again("POST", REVISIONS, REVISION("'revision':1"), 422);
    again("POST", REVISIONS, REVISION("'data':[1]"), 422);
    again("POST", REVISIONS, REVISION("'data':{'a':[0,'']},'revision':1"), 201);
    again("PUT", REVISIONS "/r", REVISION("'data':{'a':[1]},'revision':1"), 422);
    again("PUT", REVISIONS "/r", REVISION("'data':{'a':[0,'']},'revision':2"), 200);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "data.a")), 2);
    again("DELETE", REVISIONS "/r", NULL, 200);
}
END_TEST

START_TEST(a_namespace_administrator_cannot_forge_a_revision)
{
    again("POST", "/shoal/v1/access", "{'name':'u','role':'admin','namespace':'default'}", 200);
    TEXT_COPY(token, at(&response, "token"));
    as_user("GET", REVISIONS, NULL, 200);
    as_user("POST", REVISIONS, REVISION("'data':{}"), 403);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/kinds");
    TCase *tcase = tcase_create("kinds");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_pod_must_agree_with_its_class);
    tcase_add_test(tcase, the_nvidia_class_needs_no_object);
    tcase_add_test(tcase, overhead_is_reserved_and_counted);
    tcase_add_test(tcase, a_template_follows_its_class);
    tcase_add_test(tcase, a_replica_can_be_labeled_after_its_class_is_deleted);
    tcase_add_test(tcase, a_pod_template_runs_nothing);
    tcase_add_test(tcase, a_request_names_its_real_author_and_never_changes);
    tcase_add_test(tcase, approving_and_signing_need_their_own_verbs);
    tcase_add_test(tcase, a_revision_keeps_its_data);
    tcase_add_test(tcase, a_namespace_administrator_cannot_forge_a_revision);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
