/* Tests indirect privilege escalation out of a namespace, and tokens that expire with their
 * pods. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/token.h"
#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/admission/port_conflicts.h"
#include "src/api/api_internal.h"
#include "tests/unit/api/client.h"

#define RBAC      "/apis/rbac.authorization.k8s.io/v1"
#define ACCOUNTS  "/api/v1/namespaces/default/serviceaccounts"
#define SECRETS   "/api/v1/namespaces/default/secrets"
#define ELSEWHERE "/api/v1/namespaces/kube-system/pods"
#define BINDING(name, subject, role)                                                               \
    "{\"metadata\":{\"name\":\"" name "\"},\"subjects\":[" subject                                 \
    "],\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":\"" role "\"}}"
#define NAMED(kind, name) "{\"kind\":\"" kind "\",\"name\":\"" name "\"}"
#define ROBOT "{\"kind\":\"ServiceAccount\",\"name\":\"robot\",\"namespace\":\"default\"}"
#define POD(name, spec)                                                                            \
    "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{" spec                                        \
    "\"containers\":[{\"name\":\"main\",\"image\":\"i\"}]}}"
#define AS_ROBOT "\"serviceAccountName\":\"robot\","
#define TOKEN_SECRET                                                                               \
    "{\"metadata\":{\"name\":\"t\",\"annotations\":{\"kubernetes.io/service-account.name\":"       \
    "\"robot\"}},\"type\":\"kubernetes.io/service-account-token\"}"

static struct rig rig;
static struct response response;
static char tenant[65]; /* Token of an administrator of the default namespace. */
static char token[4096];

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
}

static int as(const char *bearer, const char *method, const char *url, const char *body)
{
    return ask_as(&rig, bearer, "", method, url, body, &response);
}

static void keep_token(const char *field)
{
    TEXT_COPY(token, at(&response, field));
}

static void set_level(const char *value)
{
    char body[200];
    TEXT_FORMAT(body, "{\"metadata\":{\"labels\":{\"pod-security.kubernetes.io/enforce\":%s}}}",
                value);
    response_free(&response);
    ask(&rig, "PATCH", "/api/v1/namespaces/default", "application/merge-patch+json", body,
        &response);
    ck_assert_int_eq(response.status, 200);
}

/* Creates an object that a confined namespace rejects, as if that had been trusted once. */
static void plant(const char *url, const char *body)
{
    again("POST", url, body, 403);
    set_level("\"privileged\"");
    again("POST", url, body, 201);
    set_level("null");
}

static void setup(void)
{
    rig_init(&rig);
    again("POST", "/shoal/v1/access",
          "{\"name\":\"tenant\",\"role\":\"admin\",\"namespace\":\"default\"}", 200);
    TEXT_COPY(tenant, at(&response, "token"));
    again("POST", ACCOUNTS, "{\"metadata\":{\"name\":\"robot\"}}", 201);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* ---- credentials that a tenant creates */

static void mint(int way)
{
    struct buf decoded = BUF_INIT;
    if (way == 0) {
        ck_assert_int_eq(as(tenant, "POST", "/shoal/v1/access",
                            "{\"name\":\"carol\",\"role\":\"none\",\"namespace\":\"default\"}"),
                         200);
        keep_token("token");
    } else if (way == 1) {
        ck_assert_int_eq(as(tenant, "POST", ACCOUNTS "/robot/token", "{}"), 201);
        keep_token("status.token");
    } else {
        ck_assert_int_eq(as(tenant, "POST", SECRETS, TOKEN_SECRET), 201);
        base64_decode(at(&response, "data.token"), &decoded);
        TEXT_COPY(token, buf_text(&decoded));
    }
    buf_fini(&decoded);
}

START_TEST(a_later_binding_applies_only_in_the_namespace)
{
#define ALL NAMED("User", "carol") "," ROBOT "," NAMED("Group", "system:serviceaccounts:default")
    mint(_i);
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 403);
    plant(RBAC "/clusterrolebindings", BINDING("b", ALL, "cluster-admin"));
    plant(RBAC "/namespaces/kube-system/rolebindings", BINDING("b", ALL, "view"));
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 200);
    ck_assert_int_eq(as(token, "GET", ELSEWHERE, NULL), 403);
    ck_assert_int_eq(as(token, "GET", "/metrics", NULL), 403);
    ck_assert_int_eq(as(token, "DELETE", "/api/v1/namespaces/default/resourcequotas/q", NULL), 403);
    ck_assert_int_eq(as(token, "POST", PODS, POD("p", "\"hostPID\":true,")), 403);
    again("POST", RBAC "/clusterrolebindings",
          BINDING("all", NAMED("Group", "system:authenticated"), "view"), 201);
    ck_assert_int_eq(as(token, "GET", ELSEWHERE, NULL), 200);
}
END_TEST

static const char *const outside[] = {RBAC "/clusterrolebindings",
                                      RBAC "/namespaces/kube-system/rolebindings"};

START_TEST(tenants_cannot_use_an_account_with_rights_elsewhere)
{
    again("POST", RBAC "/namespaces/default/rolebindings", BINDING("b", ROBOT, "edit"), 201);
    ck_assert_int_eq(as(tenant, "POST", PODS, POD("before", AS_ROBOT)), 201);
    plant(outside[_i], BINDING("b", ROBOT, "view"));
    again("POST", PODS, POD("robot", AS_ROBOT), 201);
    rig_turn(&rig, 2000);
    ck_assert_int_eq(as(tenant, "POST", ACCOUNTS "/robot/token", "{}"), 403);
    ck_assert_int_eq(as(tenant, "POST", SECRETS, TOKEN_SECRET), 403);
    ck_assert_int_eq(as(tenant, "POST", PODS, POD("p", AS_ROBOT)), 403);
    ck_assert_int_eq(as(tenant, "POST", PODS, POD("p", "\"serviceAccount\":\"robot\",")), 403);
    ck_assert_int_eq(as(tenant, "POST", PODS "/robot/exec?command=cat", NULL), 403);
    ck_assert_int_eq(as(tenant, "PATCH", PODS "/robot/ephemeralcontainers", "{}"), 403);
    /* The account itself keeps its rights, and may start pods like its own. */
    again("POST", ACCOUNTS "/robot/token", "{}", 201);
    keep_token("status.token");
    ck_assert_int_eq(as(token, "GET", ELSEWHERE, NULL), 200);
    ck_assert_int_eq(as(token, "POST", PODS, POD("child", AS_ROBOT)), 201);
}
END_TEST

/* ---- later writers of a token Secret */

#define SECRET_WITH(values)                                                                        \
    "{\"apiVersion\":\"v1\",\"kind\":\"Secret\",\"metadata\":{\"name\":\"t\",\"annotations\":{"    \
    "\"kubernetes.io/service-account.name\":\"robot\"}},"                                          \
    "\"type\":\"kubernetes.io/service-account-token\"" values "}"
#define MERGE "Content-Type: application/merge-patch+json\r\n"

static const char *const spellings[] = {
    SECRET_WITH(""),
    SECRET_WITH(",\"data\":{\"token\":\"\"}"),
    SECRET_WITH(",\"data\":{\"token\":\"\\n\"}"),
    SECRET_WITH(",\"data\":{\"token\":\"AAAA\"}"),
    SECRET_WITH(",\"stringData\":{\"token\":\"\"}"),
    SECRET_WITH(",\"data\":{\"token\":\"AAAA\"},\"stringData\":{\"token\":\"\"}"),
};
#define SPELLINGS_COUNT ((int)ARRAY_LENGTH(spellings))

enum later_write { LABEL, REPLACE, APPLY, RESTORE, RESTORE_WITHOUT_DATA, LATER_WRITES_COUNT };

static void write_as_administrator(enum later_write way)
{
    again("GET", SECRETS "/t", NULL, 200);
    json_t *secret = json_deep_copy(response.json);
    json_object_del(json_object_get(secret, "metadata"), "uid");
    json_object_del(json_object_get(secret, "metadata"), "resourceVersion");
    if (way == RESTORE_WITHOUT_DATA)
        json_object_del(secret, "data");
    char *text = json_dumps(secret, 0);
    response_free(&response);
    if (way == LABEL)
        ask(&rig, "PATCH", SECRETS "/t", "application/merge-patch+json",
            "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", &response);
    else if (way == REPLACE)
        ask(&rig, "PUT", SECRETS "/t", NULL, spellings[0], &response);
    else if (way == APPLY)
        ask(&rig, "PATCH", SECRETS "/t?fieldManager=m", "application/apply-patch+yaml",
            spellings[0], &response);
    else {
        again("DELETE", SECRETS "/t", NULL, 200);
        again("POST", SECRETS, text, 201);
    }
    ck_assert_int_eq(response.status / 100, 2);
    free(text);
    json_decref(secret);
}

/* Returns the status of a GET with the token that the tenant finds in the Secret. */
static int use_secret(const char *url)
{
    struct buf decoded = BUF_INIT;
    if (as(tenant, "GET", SECRETS "/t", NULL) != 200)
        return response.status;
    base64_decode(at(&response, "data.token"), &decoded);
    int status = as(buf_text(&decoded)[0] != '\0' ? buf_text(&decoded) : "none", "GET", url, NULL);
    buf_fini(&decoded);
    return status;
}

START_TEST(no_spelling_of_a_secret_may_name_a_protected_account)
{
    plant(outside[0], BINDING("b", ROBOT, "cluster-admin"));
    ck_assert_int_eq(as(tenant, "POST", SECRETS, spellings[_i]), 403);
}
END_TEST

/* The account becomes protected either before or after the administrator's first write. */
START_TEST(a_later_writer_does_not_lend_its_rights_to_a_secret)
{
    const enum later_write way = (enum later_write)(_i / 2 % LATER_WRITES_COUNT);
    ck_assert_int_eq(as(tenant, "POST", SECRETS, spellings[_i / 2 / LATER_WRITES_COUNT]), 201);
    if (_i % 2 == 0)
        write_as_administrator(way);
    plant(outside[0], BINDING("b", ROBOT, "cluster-admin"));
    ck_assert_int_ne(use_secret(ELSEWHERE), 200);
    write_as_administrator(way);
    write_as_administrator(LABEL);
    ck_assert_int_ne(use_secret(ELSEWHERE), 200);
}
END_TEST

#define WEB "/apis/apps/v1/namespaces/default/deployments/web"
#define WEB_WITH(spec, container)                                                                  \
    "{\"apiVersion\":\"apps/"                                                                      \
    "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"web\"},\"spec\":{"                      \
    "\"selector\":{\"matchLabels\":{\"a\":\"b\"}},\"template\":{\"metadata\":{\"labels\":{\"a\":"  \
    "\"b\"}},\"spec\":{" spec "\"containers\":[{\"name\":\"" container "\",\"image\":\"i\"}]}}}}"
#define APPLY "Content-Type: application/apply-patch+yaml\r\n"

static const char *const later_applies[] = {WEB_WITH("", "main"),
                                            WEB_WITH("\"hostPID\":true,", "main")};

START_TEST(an_apply_does_not_lend_privileges_to_a_container_of_a_tenant)
{
    ck_assert_int_eq(ask_as(&rig, tenant, APPLY, "PATCH", WEB "?fieldManager=t",
                            WEB_WITH("", "extra"), &response),
                     201);
    response_free(&response);
    ask(&rig, "PATCH", WEB "?fieldManager=a", "application/apply-patch+yaml", later_applies[_i],
        &response);
    ck_assert_int_eq(response.status, _i == 0 ? 200 : 403);
}
END_TEST

#define REVISIONS "/api/v1/namespaces/default/configmaps"
#define REVISION(more)                                                                             \
    "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"name\":\"r\"," more             \
    "\"labels\":{\"shoal.dev/compose-revision\":\"1\"}}}"

static const struct {
    const char *before; /* What an administrator creates first, or NULL. */
    const char *headers, *method, *url, *body;
} revision_writes[] = {
    {NULL, "", "POST", REVISIONS, REVISION("")},
    {NULL, "", "POST", REVISIONS, REVISION("\"annotations\":null,")},
    {NULL, "Content-Type: application/apply-patch+yaml\r\n", "PATCH", REVISIONS "/r?fieldManager=m",
     REVISION("")},
    {REVISION(""), "", "PUT", REVISIONS "/r",
     REVISION("\"annotations\":{\"shoal.dev/written-by-tenant\":\"false\"},")},
    {REVISION(""), MERGE, "PATCH", REVISIONS "/r", "{\"data\":{\"snapshot\":\"{}\"}}"},
    {"{\"metadata\":{\"name\":\"r\"}}", MERGE, "PATCH", REVISIONS "/r", REVISION("")},
};

static const char *revision_mark(void)
{
    again("GET", REVISIONS "/r", NULL, 200);
    json_t *annotations =
        json_object_get(json_object_get(response.json, "metadata"), "annotations");
    return json_string_value(json_object_get(annotations, "shoal.dev/written-by-tenant"));
}

START_TEST(every_write_of_a_tenant_marks_a_compose_revision)
{
    if (revision_writes[_i].before != NULL) {
        again("POST", REVISIONS, revision_writes[_i].before, 201);
        ck_assert_ptr_null(revision_mark());
    }
    ck_assert_int_eq(ask_as(&rig, tenant, revision_writes[_i].headers, revision_writes[_i].method,
                            revision_writes[_i].url, revision_writes[_i].body, &response) /
                         100,
                     2);
    ck_assert_pstr_eq(revision_mark(), "true");
    ck_assert_int_eq(ask_as(&rig, tenant, MERGE, "PATCH", REVISIONS "/r",
                            "{\"metadata\":{\"annotations\":null}}", &response),
                     200);
    ck_assert_pstr_eq(revision_mark(), "true");
}
END_TEST

START_TEST(a_restored_secret_gets_the_token_that_its_author_had)
{
    again("POST", RBAC "/namespaces/default/rolebindings", BINDING("b", ROBOT, "view"), 201);
    if (_i == 0) {
        ck_assert_int_eq(as(tenant, "POST", SECRETS, TOKEN_SECRET), 201);
    } else {
        set_level("\"privileged\"");
        again("POST", outside[0], BINDING("b", ROBOT, "view"), 201);
        again("POST", SECRETS, TOKEN_SECRET, 201);
    }
    ck_assert_int_eq(ask_as(&rig, tenant, MERGE, "PATCH", SECRETS "/t",
                            "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", &response),
                     200);
    write_as_administrator(RESTORE_WITHOUT_DATA);
    ck_assert_int_eq(use_secret(_i == 0 ? PODS : ELSEWHERE), 200);
}
END_TEST

START_TEST(a_tenant_cannot_point_a_secret_at_a_protected_account)
{
    again("POST", SECRETS, TOKEN_SECRET, 201);
    plant(outside[0],
          BINDING("b", "{\"kind\":\"ServiceAccount\",\"name\":\"later\",\"namespace\":\"default\"}",
                  "view"));
    ck_assert_int_eq(
        ask_as(
            &rig, tenant, MERGE, "PATCH", SECRETS "/t",
            "{\"metadata\":{\"annotations\":{\"kubernetes.io/service-account.name\":\"later\"}}}",
            &response),
        403);
}
END_TEST

/* ---- other privileges */

START_TEST(a_tenant_cannot_exec_into_a_privileged_pod)
{
    plant(PODS, POD("root", "\"hostPID\":true,"));
    again("POST", PODS, POD("plain", ""), 201);
    rig_turn(&rig, 2000);
    ck_assert_int_eq(as(tenant, "POST", PODS "/root/exec?command=sh", NULL), 403);
    ck_assert_int_eq(as(tenant, "PATCH", PODS "/root/ephemeralcontainers", "{}"), 403);
    again("DELETE", PODS "/root", NULL, 200);
    rig_turn(&rig, 2000);
    ck_assert_int_eq(as(tenant, "PATCH", PODS "/plain/ephemeralcontainers", "{}"), 200);
}
END_TEST

START_TEST(a_tenant_cannot_take_the_default_credential_name)
{
    ck_assert_int_eq(as(tenant, "POST", "/shoal/v1/access",
                        "{\"name\":\"admin\",\"role\":\"view\",\"namespace\":\"default\"}"),
                     403);
}
END_TEST

START_TEST(a_tenant_cannot_pin_an_image_manually)
{
#define REPLICASETS "/apis/apps/v1/namespaces/default/replicasets"
#define HEX16       "0123456789abcdef"
    static const char body[] =
        "{\"metadata\":{\"name\":\"r\",\"annotations\":{\"shoal.dev/images\":"
        "\"main=sha256:" HEX16 HEX16 HEX16 HEX16 "\"}},\"spec\":{\"selector\":{\"matchLabels\":"
        "{\"a\":\"b\"}},\"template\":{\"metadata\":{\"labels\":{\"a\":\"b\"}},\"spec\":{"
        "\"containers\":[{\"name\":\"main\",\"image\":\"i\"}]}}}}";
    ck_assert_int_eq(as(tenant, "POST", REPLICASETS, body), 403);
    again("POST", REPLICASETS, body, 201);
    ck_assert_int_eq(as(tenant, "PUT", REPLICASETS "/r", body), 200);
}
END_TEST

/* ---- templates with the same hash */

/* The linker routes hash64() here, so that all pod specs with this image collide. */
uint64_t __real_hash64(const void *data, size_t size_bytes, uint64_t seed);
uint64_t __wrap_hash64(const void *data, size_t size_bytes, uint64_t seed);
uint64_t __wrap_hash64(const void *data, size_t size_bytes, uint64_t seed)
{
    bool collides = size_bytes > 0 && *(const char *)data == '{' &&
                    memmem(data, size_bytes, "collision", strlen("collision")) != NULL;
    return collides ? 42 : __real_hash64(data, size_bytes, seed);
}

#define COLLIDING(spec)                                                                            \
    "{\"metadata\":{\"name\":\"d\"},\"spec\":{\"selector\":{\"matchLabels\":{\"a\":\"b\"}},"       \
    "\"template\":{\"metadata\":{\"labels\":{\"a\":\"b\"}},\"spec\":{" spec                        \
    "\"containers\":[{\"name\":\"main\",\"image\":\"collision\"}]}}}}"

START_TEST(an_equal_hash_does_not_make_templates_equal)
{
    again("POST", DEPLOYMENTS, COLLIDING("\"hostname\":\"a\","), 201);
    rig_turn(&rig, 2000);
    ck_assert_int_eq(as(tenant, "PUT", DEPLOYMENTS "/d", COLLIDING("\"hostname\":\"a\",")), 200);
    ck_assert_int_eq(as(tenant, "PUT", DEPLOYMENTS "/d", COLLIDING("\"hostIPC\":true,")), 403);
    ck_assert_int_eq(as(tenant, "PUT", DEPLOYMENTS "/d", COLLIDING("")), 409);
}
END_TEST

/* ---- rules that must not grant more than they appear to */

static void become(const char *rules)
{
    char body[600];
    TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"r\"},\"rules\":[%s]}", rules);
    again("POST", RBAC "/clusterroles", body, 201);
    set_level("\"privileged\"");
    again("POST", RBAC "/clusterrolebindings", BINDING("r", ROBOT, "r"), 201);
    again("POST", ACCOUNTS "/robot/token", "{}", 201);
    keep_token("status.token");
}

#define RULE(verbs, resources, more)                                                               \
    "{\"verbs\":[" verbs "],\"apiGroups\":[\"*\"],\"resources\":[" resources "]" more "}"

START_TEST(binding_a_role_requires_the_bind_verb)
{
    become(RULE("\"*\"", "\"clusterrolebindings\"", "") "," RULE(
        "\"create\",\"bind\"", "\"clusterroles\"", ",\"resourceNames\":[\"view\"]"));
    ck_assert_int_eq(as(token, "POST", outside[0], BINDING("b", ROBOT, "cluster-admin")), 403);
    ck_assert_int_eq(as(token, "POST", outside[0], BINDING("b", ROBOT, "view")), 201);
}
END_TEST

START_TEST(writing_a_role_requires_the_escalate_verb)
{
    become(RULE("\"update\",\"bind\"", "\"clusterroles\"", ""));
    ck_assert_int_eq(
        as(token, "PUT", RBAC "/clusterroles/r", "{\"rules\":[" RULE("\"*\"", "\"*\"", "") "]}"),
        403);
}
END_TEST

START_TEST(patch_does_not_create_and_status_shows_no_secret)
{
    become(RULE("\"patch\"", "\"configmaps\"", "") "," RULE("\"get\"", "\"*/status\"", ""));
    ck_assert_int_eq(ask_as(&rig, token, "Content-Type: application/apply-patch+yaml\r\n", "PATCH",
                            "/api/v1/namespaces/default/configmaps/c?fieldManager=m",
                            "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\"}", &response),
                     403);
    again("POST", SECRETS, "{\"metadata\":{\"name\":\"s\"}}", 201);
    ck_assert_int_eq(as(token, "GET", SECRETS "/s/status", NULL), 404);
}
END_TEST

/* ---- pod tokens */

/* Creates the token that the node would mount into the most recently started pod. */
static void take_pod_token(const char *name)
{
    struct buf text = BUF_INIT;
    char uid[MODEL_UID_TEXT_BYTES];
    const struct token_claims claims = {.namespace_name = "default",
                                        .account = "default",
                                        .account_uid = "",
                                        .pod_name = name,
                                        .pod_uid = model_uid_format(rig.pod_uid, uid),
                                        .expires_wall_s = rig.now.wall_ms / 1000 + 3607};
    ck_assert(token_issue(rig.api, &claims, "", &text));
    TEXT_COPY(token, buf_text(&text));
    buf_fini(&text);
}

#define BOUND(more) "{\"spec\":{\"boundObjectRef\":{\"kind\":\"Pod\",\"name\":\"web\"" more "}}}"

START_TEST(a_token_and_its_watches_expire_with_the_pod)
{
    struct rig_connection watch;
    struct buf header = BUF_INIT;
    again("POST", RBAC "/namespaces/default/rolebindings",
          BINDING("b", NAMED("Group", "system:serviceaccounts"), "view"), 201);
    again("POST", ACCOUNTS "/default/token", BOUND(""), 404);
    again("POST", PODS, POD("web", ""), 201);
    rig_turn(&rig, 2000);
    again("POST", ACCOUNTS "/default/token", BOUND(",\"uid\":\"1\""), 409);
    again("POST", ACCOUNTS "/default/token", BOUND(""), 201);
    if (_i == 0)
        keep_token("status.token");
    else
        take_pod_token("web");
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 200);
    buf_printf(&header, "Authorization: Bearer %s\r\n", token);
    rig_connect_as(&rig, &watch, RIG_GUARDED);
    put_request(&watch, "GET", PODS "?watch=true", buf_text(&header), "");
    rig_turn(&rig, 100);
    ck_assert(!watch.aborted);
    again("DELETE", PODS "/web", NULL, 200);
    rig_turn(&rig, 2000);
    ck_assert(watch.aborted);
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 401);
    again("POST", PODS, POD("web", ""), 201); /* A different pod with the same name. */
    rig_turn(&rig, 2000);
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 401);
    buf_fini(&header);
}
END_TEST

START_TEST(the_token_of_a_replica_expires_with_it)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 1), 201);
    rig_turn(&rig, 2000);
    again("GET", PODS, NULL, 200);
    const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
    take_pod_token(field_text(pod, "metadata.name"));
    ck_assert_int_eq(as(token, "GET", "/api", NULL), 200);
    again("DELETE", DEPLOYMENTS "/web", NULL, 200);
    rig_turn(&rig, 2000);
    ck_assert_int_eq(as(token, "GET", "/api", NULL), 401);
}
END_TEST

#define HOST_PORT(spec, port)                                                                      \
    "\"spec\":{" spec "\"containers\":[{\"name\":\"main\",\"image\":\"i\",\"ports\":[{"            \
    "\"containerPort\":80,\"hostPort\":" #port "}]}]}"
#define PUBLISHING(name, port) "{\"metadata\":{\"name\":\"" name "\"}," HOST_PORT("", port) "}"
#define PUBLISHING_SET(replicas, port)                                                             \
    "{\"metadata\":{\"name\":\"web\"},\"spec\":{\"replicas\":" #replicas ",\"selector\":{"         \
    "\"matchLabels\":{\"a\":\"b\"}},\"template\":{\"metadata\":{\"labels\":{\"a\":\"b\"}}"         \
    "," HOST_PORT("", port) "}}}"
#define BALANCER(name, port)                                                                       \
    "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{\"type\":\"LoadBalancer\",\"ports\":[{"       \
    "\"port\":" #port "}]}}"

START_TEST(a_host_port_does_not_take_the_port_of_a_service)
{
    set_level("\"privileged\"");
    ck_assert_int_eq(as(tenant, "POST", DEPLOYMENTS, PUBLISHING_SET(1, 6379)), 201);
    again("POST", "/api/v1/namespaces/kube-system/services", BALANCER("db", 5432), 201);
    again("POST", "/api/v1/namespaces/kube-system/services", BALANCER("later", 6379), 201);
    again("POST", "/api/v1/namespaces/default/services", BALANCER("own", 8080), 201);
    rig_turn(&rig, 1000);
    ck_assert_int_eq(as(tenant, "POST", PODS, PUBLISHING("a", 5432)), 403);
    ck_assert_int_eq(as(tenant, "POST", PODS, PUBLISHING("b", 30432)), 403);
    ck_assert_int_eq(as(tenant, "POST", PODS, PUBLISHING("api", 6443)), 403);
    ck_assert_int_eq(as(tenant, "POST", PODS, PUBLISHING("c", 8080)), 201);
    ck_assert_int_eq(as(tenant, "POST", "/apis/batch/v1/namespaces/default/cronjobs",
                        "{\"metadata\":{\"name\":\"c\"},\"spec\":{\"schedule\":\"* * * * *\","
                        "\"jobTemplate\":{\"spec\":{\"template\":{" HOST_PORT(
                            "\"restartPolicy\":\"Never\",", 5432) "}}}}}"),
                     403);
    again("POST", PODS, PUBLISHING("d", 5432), 201);
    ck_assert_int_eq(as(tenant, "PUT", DEPLOYMENTS "/web", PUBLISHING_SET(2, 6379)), 200);
    ck_assert_int_eq(as(tenant, "PUT", DEPLOYMENTS "/web", PUBLISHING_SET(2, 5432)), 403);
}
END_TEST

START_TEST(host_ports_that_cannot_be_read_are_not_allowed)
{
    static const char pod[] =
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\"," HOST_PORT("\"nodeName\":7,", 6443) "}";
    buf_auto_t reason = BUF_INIT;
    ck_assert(exposure_is_gained(rig.api, bytes_of_string("{}"), bytes_of_string(pod), &reason));
    ck_assert_ptr_nonnull(strstr(buf_text(&reason), "cannot be checked"));
}
END_TEST

#define OLD_BALANCER "/api/v1/namespaces/default/services/old"

START_TEST(a_tenant_cannot_wait_for_the_port_of_a_service)
{
    ck_assert_int_eq(as(tenant, "POST", "/api/v1/namespaces/default/services", BALANCER("old", 81)),
                     201);
    again("POST", "/api/v1/namespaces/kube-system/services", BALANCER("db", 5432), 201);
    rig_turn(&rig, 1000);
    ck_assert_int_eq(
        as(tenant, "POST", "/api/v1/namespaces/default/services", BALANCER("new", 5432)), 403);
    ck_assert_int_eq(as(tenant, "PUT", OLD_BALANCER, BALANCER("old", 5432)), 403);
    again("PUT", OLD_BALANCER, BALANCER("old", 5432), 200);
    again("GET", OLD_BALANCER, NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "is used by Service kube-system/db"));
    ck_assert_ptr_null(json_object_get(response.json, "shoal"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/escalation");
    TCase *tcase = tcase_create("escalation");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_later_binding_applies_only_in_the_namespace, 0, 3);
    tcase_add_loop_test(tcase, tenants_cannot_use_an_account_with_rights_elsewhere, 0, 2);
    tcase_add_loop_test(tcase, no_spelling_of_a_secret_may_name_a_protected_account, 0,
                        SPELLINGS_COUNT);
    tcase_add_loop_test(tcase, every_write_of_a_tenant_marks_a_compose_revision, 0,
                        ARRAY_LENGTH(revision_writes));
    tcase_add_loop_test(tcase, a_later_writer_does_not_lend_its_rights_to_a_secret, 0,
                        2 * LATER_WRITES_COUNT * SPELLINGS_COUNT);
    tcase_add_loop_test(tcase, a_restored_secret_gets_the_token_that_its_author_had, 0, 2);
    tcase_add_test(tcase, a_tenant_cannot_point_a_secret_at_a_protected_account);
    tcase_add_test(tcase, a_tenant_cannot_exec_into_a_privileged_pod);
    tcase_add_test(tcase, a_tenant_cannot_take_the_default_credential_name);
    tcase_add_test(tcase, a_tenant_cannot_pin_an_image_manually);
    tcase_add_test(tcase, an_equal_hash_does_not_make_templates_equal);
    tcase_add_test(tcase, binding_a_role_requires_the_bind_verb);
    tcase_add_test(tcase, writing_a_role_requires_the_escalate_verb);
    tcase_add_test(tcase, patch_does_not_create_and_status_shows_no_secret);
    tcase_add_loop_test(tcase, a_token_and_its_watches_expire_with_the_pod, 0, 2);
    tcase_add_loop_test(tcase, an_apply_does_not_lend_privileges_to_a_container_of_a_tenant, 0, 2);
    tcase_add_test(tcase, the_token_of_a_replica_expires_with_it);
    tcase_add_test(tcase, a_host_port_does_not_take_the_port_of_a_service);
    tcase_add_test(tcase, host_ports_that_cannot_be_read_are_not_allowed);
    tcase_add_test(tcase, a_tenant_cannot_wait_for_the_port_of_a_service);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
