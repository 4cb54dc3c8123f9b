/* Tests authorization over HTTP, the wording of rejections, and token revocation. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/api/api_internal.h"
#include "tests/unit/api/client.h"
#include "tests/unit/core/existing_object.h"

#define ACCESS  "/shoal/v1/access"
#define REVIEWS "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"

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

static void give(const char *name, const char *role, const char *namespace_name, char token[65])
{
    char body[200];
    TEXT_FORMAT(body, "{\"name\":\"%s\",\"role\":\"%s\",\"namespace\":\"%s\",\"ttlSeconds\":60}",
                name, role, namespace_name);
    again("POST", ACCESS, body, 200);
    ck_assert_uint_eq(strlen(at(&response, "token")), 64);
    memcpy(token, at(&response, "token"), 65);
}

/* Creates and revokes a credential, and returns its token and the start of a request to restore it.
 */
static void save_and_revoke(char token[65], struct buf *saved)
{
    give("alice", "view", "", token);
    struct store_object object = existing_object(rig.core, "accesses.shoal.dev//alice");
    buf_printf(saved, "{\"value\":%.*s", (int)object.body.size_bytes,
               (const char *)object.body.data);
    again("DELETE", ACCESS "/alice", NULL, 200);
}

static void expect_restore(const struct buf *saved, const char *fields, const char *result)
{
    buf_auto_t body = BUF_INIT;
    buf_printf(&body, "%s,%s}", buf_text(saved), fields);
    again("POST", ACCESS "/alice/restore", buf_text(&body), 200);
    ck_assert_msg(strstr(at(&response, "result"), result) != NULL, "%s", response.text);
}

#define OTHER_CLUSTER "\"cluster\":\"ffffffff\""

START_TEST(a_restore_brings_back_no_token_that_this_cluster_has_revoked)
{
    char token[65];
    buf_auto_t saved = BUF_INIT;
    save_and_revoke(token, &saved);
    expect_restore(&saved, "\"cluster\":\"01234567\",\"overwrite\":true", "revoked");
    expect_restore(&saved, OTHER_CLUSTER ",\"dryRun\":true", "restored");
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 401);
    expect_restore(&saved, OTHER_CLUSTER, "restored");
    expect_restore(&saved, OTHER_CLUSTER, "unchanged");
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 200);
    again("DELETE", ACCESS "/alice", NULL, 200);
    expect_restore(&saved, OTHER_CLUSTER, "revoked");
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 401);
}
END_TEST

#define RECORD_PREFIX "backups.shoal.dev//restored."

static bool note_record(void *context, const struct store_object *record)
{
    buf_printf(context, "/shoal/v1/backups/records/%s/restore",
               record->key + strlen(RECORD_PREFIX));
    return false;
}

START_TEST(a_revocation_holds_in_a_cluster_that_is_restored_from_this_one)
{
    char token[65];
    buf_auto_t saved = BUF_INIT, url = BUF_INIT;
    save_and_revoke(token, &saved);
    expect_restore(&saved, OTHER_CLUSTER, "restored");
    CORE_OBJECTS_FOREACH (record, rig.core, RECORD_PREFIX)
        if (!note_record(&url, record))
            break;
    response_free(&response);
    rig_fini(&rig);
    rig_init(&rig);
    again("POST", "/shoal/v1/backups/records/x/restore", "{\"value\":{}}", 422);
    again("POST", buf_text(&url), "{\"value\":{}}", 200);
    expect_restore(&saved, OTHER_CLUSTER, "revoked");
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 401);
}
END_TEST

START_TEST(a_revocation_holds_against_a_cluster_that_was_restored_from_this_one)
{
    char token[65];
    buf_auto_t saved = BUF_INIT, url = BUF_INIT;
    save_and_revoke(token, &saved);
    rig.api->host.cluster_id = "ffffffffffffffffffffffffffffffff";
    expect_restore(&saved, "\"cluster\":\"01234567\"", "restored");
    CORE_OBJECTS_FOREACH (record, rig.core, RECORD_PREFIX)
        if (!note_record(&url, record))
            break;
    response_free(&response);
    rig_fini(&rig);
    rig_init(&rig); /* The first cluster again. */
    again("POST", buf_text(&url), "{\"value\":{}}", 200);
    expect_restore(&saved, OTHER_CLUSTER, "revoked");
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 401);
}
END_TEST

START_TEST(a_restored_credential_is_never_stored_without_its_record)
{
    char token[65];
    struct rig_connection connection;
    buf_auto_t saved = BUF_INIT, text = BUF_INIT, url = BUF_INIT;
    save_and_revoke(token, &saved);
    buf_append_text(&saved, "," OTHER_CLUSTER "}");
    buf_printf(&text, "POST " ACCESS "/alice/restore HTTP/1.1\r\nContent-Length: %zu\r\n\r\n%s",
               saved.size_bytes, buf_text(&saved));
    rig.disk_is_slow = true; /* Only the first write begins. */
    rig_connect_as(&rig, &connection, RIG_LOCAL);
    rig_put(&connection, text.data, text.size_bytes);
    rig_turn(&rig, 10);
    CORE_OBJECTS_FOREACH (record, rig.core, RECORD_PREFIX)
        if (!note_record(&url, record))
            break;
    ck_assert_uint_gt(url.size_bytes, 0);
    ck_assert(core_get(rig.core, "accesses.shoal.dev//alice") == NULL);
    rig.disk_is_slow = false;
    rig_hang_up(&connection);
    rig_turn(&rig, 10);
}
END_TEST

START_TEST(a_restored_token_joins_only_a_credential_with_the_same_role)
{
    char token[65], newer[65];
    buf_auto_t saved = BUF_INIT;
    save_and_revoke(token, &saved);
    give("alice", _i == 0 ? "view" : "admin", "", newer);
    expect_restore(&saved, OTHER_CLUSTER, _i == 0 ? "restored" : "skipped");
    ck_assert_int_eq(as(token, "GET", PODS, NULL), _i == 0 ? 200 : 401);
    ck_assert_int_eq(as(newer, "GET", PODS, NULL), 200);
}
END_TEST

START_TEST(anonymous_clients_get_only_health_and_version)
{
    static const struct {
        const char *method, *url;
        int status;
    } table[] = {
        {"GET", "/healthz", 200},   {"GET", "/version", 200}, {"GET", "/api", 401},
        {"GET", PODS, 401},         {"GET", "/metrics", 401}, {"GET", "/shoal/v1/keys", 401},
        {"GET", "/", 401},          {"POST", PODS, 401},      {"POST", "/shoal/v1/images", 401},
        {"GET", "/%00", 401},       {"GET", ACCESS, 401},     {"GET", "/shoal/v1/backup", 401},
        {"DELETE", "/healthz", 401}};
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++) {
        ck_assert_msg(as(NULL, table[i].method, table[i].url, NULL) == table[i].status, "%s %s: %d",
                      table[i].method, table[i].url, response.status);
        ck_assert_int_eq(as("00", table[i].method, table[i].url, NULL), table[i].status);
    }
    ck_assert_str_eq(at(&response, "reason"), "Unauthorized");
    ck_assert_str_eq(at(&response, "kind"), "Status");
}
END_TEST

START_TEST(tenants_cannot_hold_all_connections)
{
    static const char *const namespaces[] = {"default", "default", "shop", "blog"};
    /* Each tenant gets half of what the others have left. */
    static const size_t counts[] = {384, 0, 192, 96};
    static struct rig_connection held[4][384];
    char tokens[4][65], name[] = "user0", request[256];
    for (size_t i = 0; i < 4; i++, name[4]++) {
        give(name, "view", namespaces[i], tokens[i]);
        TEXT_FORMAT(request,
                    "POST " REVIEWS
                    " HTTP/1.1\r\nAuthorization: Bearer %s\r\nContent-Length: 9\r\n\r\n",
                    tokens[i]);
        for (size_t j = 0; j < counts[i]; j++) {
            rig_connect_as(&rig, &held[i][j], RIG_GUARDED);
            rig_put(&held[i][j], request, strlen(request));
            ck_assert_uint_eq(held[i][j].output.size_bytes, 0);
        }
        ck_assert_int_eq(as(tokens[i], "GET", "/api", NULL), 429);
    }
    give("boss", "admin", "", tokens[0]);
    ck_assert_int_eq(as(tokens[0], "GET", "/api", NULL), 200);
    for (size_t i = 0; i < 4; i++)
        for (size_t j = 0; j < counts[i]; j++)
            rig_hang_up(&held[i][j]);
    ck_assert_int_eq(as(tokens[1], "GET", "/api", NULL), 200);
}
END_TEST

START_TEST(roles_are_enforced_on_every_path)
{
    static const struct {
        const char *method, *url, *body;
        int view, edit, shop; /* `shop` is an editor of the namespace "shop". */
    } table[] = {
        {"GET", DEPLOYMENTS, NULL, 200, 200, 403},
        {"GET", "/apis/apps/v1/deployments", NULL, 200, 200, 403},
        {"GET", "/apis/apps/v1/namespaces/shop/deployments", NULL, 200, 200, 200},
        {"GET", "/api/v1/nodes", NULL, 200, 200, 403},
        {"GET", "/api/v1/namespaces", NULL, 200, 200, 403},
        {"GET", "/api/v1/namespaces/shop", NULL, 200, 200, 200},
        {"GET", "/api/v1/namespaces/default", NULL, 200, 200, 403},
        {"GET", "/api/v1", NULL, 200, 200, 200},
        {"GET", "/metrics", NULL, 200, 200, 403},
        {"POST", DEPLOYMENTS, DEPLOYMENT("a", 1), 403, 201, 403},
        {"POST", "/apis/apps/v1/namespaces/shop/deployments", DEPLOYMENT("b", 1), 403, 201, 409},
        {"PATCH", DEPLOYMENTS "/a/scale", "{\"spec\":{\"replicas\":2}}", 403, 200, 403},
        {"DELETE", DEPLOYMENTS "/a", NULL, 403, 200, 403},
        {"DELETE", "/api/v1/namespaces/shop", NULL, 403, 403, 403},
        {"POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"x\"}}", 403, 403, 403},
        {"GET", "/api/v1/persistentvolumes", NULL, 200, 200, 403},
        {"POST", "/api/v1/persistentvolumes", "{\"metadata\":{\"name\":\"x\"}}", 403, 403, 403},
        {"GET", "/api/v1/namespaces/default/secrets", NULL, 403, 0, 403},
        {"GET", "/api/v1/namespaces/default/pods/a/exec", NULL, 403, 404, 403},
        {"GET", "/shoal/v1/backup", NULL, 403, 403, 403},
        {"GET", "/shoal/v1/blobs/x", NULL, 403, 403, 403},
        {"GET", "/shoal/v1/gossip/trace", NULL, 403, 403, 403},
        {"POST", "/shoal/v1/images", "x", 403, 403, 403},
        {"GET", "/shoal/v1/volumes/data", NULL, 403, 403, 403},
        {"POST", "/shoal/v1/volumes/move", "", 403, 403, 403},
        {"POST", "/shoal/v1/keys", "{\"action\":\"install\"}", 403, 403, 403},
        {"POST", ACCESS, "{\"name\":\"x\",\"role\":\"admin\"}", 403, 403, 403},
        {"PUT", "/shoal/v1/nodes/x/ban", NULL, 403, 403, 403},
        {"DELETE", "/api/v1/nodes/x", NULL, 403, 403, 403},
    };
    char view[65], edit[65], shop[65];
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"shop\"}}", 201);
    give("view", "view", "", view);
    give("edit", "edit", "", edit);
    give("shop", "edit", "shop", shop);
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++) {
        const char *tokens[] = {view, edit, shop};
        const int expected[] = {table[i].view, table[i].edit, table[i].shop};
        for (size_t j = 0; j < 3; j++) {
            int status = as(tokens[j], table[i].method, table[i].url, table[i].body);
            ck_assert_msg(status == expected[j] || (expected[j] == 0 && status != 403),
                          "%s %s as %zu: %d\n%s", table[i].method, table[i].url, j, status,
                          response.text);
        }
    }
}
END_TEST

START_TEST(rejections_are_worded_as_in_kubernetes)
{
    char token[65];
    give("alice", "view", "shop", token);
    ck_assert_int_eq(as(token, "GET", "/api/v1/pods", NULL), 403);
    ck_assert_str_eq(at(&response, "message"),
                     "pods is forbidden: User \"alice\" cannot list resource \"pods\" in API group "
                     "\"\" at the cluster scope");
    ck_assert_int_eq(as(token, "DELETE", "/apis/apps/v1/namespaces/shop/deployments/web", NULL),
                     403);
    ck_assert_str_eq(at(&response, "message"),
                     "deployments.apps \"web\" is forbidden: User \"alice\" cannot delete resource "
                     "\"deployments\" in API group \"apps\" in the namespace \"shop\"");
    ck_assert_str_eq(at(&response, "reason"), "Forbidden");
}
END_TEST

/* ---- pods that would have root on a node */

#define POD(spec)                                                                                  \
    "{\"metadata\":{\"name\":\"p\"},\"spec\":{" spec                                               \
    "\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}"
#define CONTAINER(more)                                                                            \
    "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":"          \
    "\"i\"," more "}]}}"

#define TEMPLATE(spec)                                                                             \
    "{\"selector\":{\"matchLabels\":{\"a\":\"b\"}},\"template\":{\"metadata\":{\"labels\":{\"a\":" \
    "\"b\"}},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i\"" spec "}]}}}"
#define CRONJOBS "/apis/batch/v1/namespaces/default/cronjobs"
#define CRONJOB(name, suspend)                                                                     \
    "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{\"schedule\":\"@daily\",\"suspend\":" suspend \
    ",\"jobTemplate\":{\"spec\":{\"template\":{\"spec\":{\"restartPolicy\":\"Never\","             \
    "\"containers\":["                                                                             \
    "{\"name\":\"c\",\"image\":\"i\"" PRIVILEGED "}]}}}}}}"
#define PRIVILEGED ",\"securityContext\":{\"privileged\":true}"
#define PIPELINES  "/apis/shoal.dev/v1/namespaces/default/pipelines"
#define RUNS       "/apis/shoal.dev/v1/namespaces/default/pipelineruns"
#define PIPELINE(name)                                                                             \
    "{\"metadata\":{\"name\":\"" name "\"},\"spec\":{\"steps\":[{\"name\":\"a\",\"template\":{"    \
    "\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i\"" PRIVILEGED "}]}}}]}}"

#define NFS_VOLUME      "\"volumes\":[{\"name\":\"v\",\"nfs\":{\"server\":\"s\",\"path\":\"/\"}}],"
#define SYSTEM_PRIORITY "\"priorityClassName\":\"system-node-critical\","
#define STEP(spec)                                                                                 \
    "{\"metadata\":{\"name\":\"r\"},\"spec\":{\"steps\":[{\"name\":\"a\",\"template\":" POD_SPEC(  \
        spec) "}]}}"
#define POD_SPEC(spec) "{\"spec\":{" spec "\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}"

static const char *const rooted[] = {
    POD("\"hostNetwork\":true,"),
    POD("\"volumes\":[{\"name\":\"v\",\"hostPath\":{\"path\":\"/etc\"}}],"),
    POD(NFS_VOLUME),
    POD(SYSTEM_PRIORITY),
    POD("\"priorityClassName\":\"system-cluster-critical\","),
    CONTAINER("\"securityContext\":{\"privileged\":true}"),
    CONTAINER("\"securityContext\":{\"capabilities\":{\"add\":[\"SYS_ADMIN\"]}}"),
};

START_TEST(edit_role_cannot_create_privileged_pods)
{
    char edit[65], admin[65], shop[65];
    give("edit", "edit", "", edit);
    give("admin", "admin", "", admin);
    give("shop", "admin", "default", shop);
    ck_assert_int_eq(as(edit, "POST", PODS, rooted[_i]), 403);
    ck_assert_int_eq(as(shop, "POST", PODS, rooted[_i]), 403);
    ck_assert_int_eq(as(admin, "POST", PODS, rooted[_i]), 403);
    ck_assert_int_eq(as(admin, "POST", "/api/v1/namespaces/kube-system/pods", rooted[_i]), 201);
}
END_TEST

/* Indirect ways to get such a pod: other kinds, updates of harmless objects, and objects that are
 * not pods. */
static const struct {
    const char *method, *url, *type, *body;
} detours[] = {
    {"POST", DEPLOYMENTS, "", "{\"metadata\":{\"name\":\"d\"},\"spec\":" TEMPLATE(PRIVILEGED) "}"},
    {"PUT", DEPLOYMENTS "/web", "",
     "{\"metadata\":{\"name\":\"web\"},\"spec\":" TEMPLATE(PRIVILEGED) "}"},
    {"PATCH", DEPLOYMENTS "/web", "Content-Type: application/merge-patch+json\r\n",
     "{\"spec\":{\"template\":{\"spec\":{\"hostNetwork\":true}}}}"},
    {"PATCH", DEPLOYMENTS "/web", "Content-Type: application/strategic-merge-patch+json\r\n",
     "{\"spec\":{\"template\":{\"spec\":{\"containers\":[{\"name\":\"c\"" PRIVILEGED "}]}}}}"},
    {"PATCH", DEPLOYMENTS "/web", "Content-Type: application/json-patch+json\r\n",
     "[{\"op\":\"add\",\"path\":\"/spec/template/spec/volumes\",\"value\":[{\"name\":\"v\","
     "\"hostPath\":{\"path\":\"/\"}}]}]"},
    {"PATCH", DEPLOYMENTS "/web?fieldManager=m&force=true",
     "Content-Type: application/apply-patch+yaml\r\n",
     "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"web\"},"
     "\"spec\":" TEMPLATE(PRIVILEGED) "}"},
    {"PATCH", DEPLOYMENTS "/root/scale", "Content-Type: application/merge-patch+json\r\n",
     "{\"spec\":{\"replicas\":2}}"},
    {"POST", CRONJOBS, "", CRONJOB("c", "true")},
    {"PATCH", CRONJOBS "/root", "Content-Type: application/merge-patch+json\r\n",
     "{\"spec\":{\"suspend\":false}}"},
    {"POST", PIPELINES, "", PIPELINE("p")},
    {"POST", RUNS, "", PIPELINE("r")},
    {"POST", RUNS, "", "{\"metadata\":{\"name\":\"r\"},\"spec\":{\"pipeline\":\"root\"}}"},
    {"PATCH", PIPELINES "/root", "Content-Type: application/merge-patch+json\r\n",
     "{\"spec\":{\"schedule\":\"@daily\"}}"},
    {"POST", PODS, "",
     "{\"apiVersion\":\"v1\",\"kind\":\"List\",\"items\":[" POD("\"hostNetwork\":true,") "]}"},
    {"POST", RUNS, "", STEP(NFS_VOLUME)},
    {"POST", RUNS, "", STEP(SYSTEM_PRIORITY)},
    {"PATCH", DEPLOYMENTS "/web", "Content-Type: application/merge-patch+json\r\n",
     "{\"spec\":{\"template\":{\"spec\":{" NFS_VOLUME "\"hostname\":null}}}}"},
    {"PATCH", DEPLOYMENTS "/web", "Content-Type: application/merge-patch+json\r\n",
     "{\"spec\":{\"template\":{\"spec\":{" SYSTEM_PRIORITY "\"hostname\":null}}}}"},
    {"POST", "/api/v1/persistentvolumes", "",
     "{\"metadata\":{\"name\":\"v\"},\"spec\":{\"capacity\":{\"storage\":\"1Gi\"},\"accessModes\":["
     "\"ReadWriteMany\"],\"nfs\":{\"server\":\"s\",\"path\":\"/\"}}}"},
    {"POST", "/apis/scheduling.k8s.io/v1/priorityclasses", "",
     "{\"metadata\":{\"name\":\"high\"},\"value\":1000000000}"},
    {"POST", "/apis/storage.k8s.io/v1/storageclasses", "",
     "{\"metadata\":{\"name\":\"s\"},\"provisioner\":\"shoal.dev/local\"}"},
    {"POST", PODS, "", POD("\"hostPID\":true,")},
    {"POST", PODS, "", POD("\"hostIPC\":true,")},
    {"POST", PODS, "", POD("\"initContainers\":[{\"name\":\"i\",\"image\":\"i\"" PRIVILEGED "}],")},
    {"POST", PODS, "",
     POD("\"ephemeralContainers\":[{\"name\":\"i\",\"image\":\"i\"" PRIVILEGED "}],")},
    {"POST", PODS, "", CONTAINER("\"securityContext\":{\"procMount\":\"Unmasked\"}")},
    {"POST", PODS, "",
     CONTAINER("\"securityContext\":{\"seccompProfile\":{\"type\":\"Unconfined\"}}")},
    {"PATCH", PODS "/p/ephemeralcontainers", "Content-Type: application/merge-patch+json\r\n",
     "{\"spec\":{\"ephemeralContainers\":[{\"name\":\"e\",\"image\":\"i\"" PRIVILEGED "}]}}"},
    {"POST", PODS, "", POD("\"serviceAccountName\":\"boss\",")},
    {"POST", "/api/v1/namespaces/default/serviceaccounts/boss/token", "", "{}"},
    {"PATCH", "/api/v1/namespaces/default", "Content-Type: application/merge-patch+json\r\n",
     "{\"metadata\":{\"labels\":{\"pod-security.kubernetes.io/enforce\":\"privileged\"}}}"},
    {"PATCH", "/api/v1/nodes/x", "Content-Type: application/merge-patch+json\r\n", "{}"},
    {"POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", "",
     "{\"metadata\":{\"name\":\"me\"},\"subjects\":[{\"kind\":\"User\",\"name\":\"edit\"}],"
     "\"roleRef\":"
     "{\"kind\":\"ClusterRole\",\"name\":\"cluster-admin\"}}"},
    {"GET", PODS, "Impersonate-User: root\r\n", NULL},
    {"GET", PODS, "Impersonate-Group: system:masters\r\n", NULL},
};

START_TEST(edit_role_cannot_escalate_indirectly)
{
    char edit[65], tenant[65];
    give("tenant", "edit", "default", tenant);
    again("PUT", "/api/v1/namespaces/default",
          "{\"metadata\":{\"labels\":{\"pod-security.kubernetes.io/enforce\":\"privileged\"}}}",
          200);
    give("edit", "edit", "", edit);
    again("POST", "/api/v1/namespaces/default/serviceaccounts",
          "{\"metadata\":{\"name\":\"boss\"}}", 201);
    again("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
          "{\"metadata\":{\"name\":\"boss\"},\"subjects\":[{\"kind\":\"ServiceAccount\",\"name\":"
          "\"boss\",\"namespace\":\"default\"}],\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":"
          "\"cluster-admin\"}}",
          201);
    again("POST", DEPLOYMENTS,
          "{\"metadata\":{\"name\":\"root\"},\"spec\":" TEMPLATE(PRIVILEGED) "}", 201);
    again("POST", CRONJOBS, CRONJOB("root", "true"), 201);
    again("POST", PIPELINES, PIPELINE("root"), 201);
    ck_assert_int_eq(as(edit, "POST", DEPLOYMENTS,
                        "{\"metadata\":{\"name\":\"web\"},\"spec\":" TEMPLATE("") "}"),
                     201);
    again("PUT", "/api/v1/namespaces/default", "{}", 200);
    /* An editor of all namespaces is trusted with the privileges that remain, but can add none. */
    const bool uses_remains =
        strstr(detours[_i].url, "/root") != NULL || strstr(detours[_i].url, "boss") != NULL ||
        (detours[_i].body != NULL && strstr(detours[_i].body, "boss") != NULL);
    int status = ask_as(&rig, uses_remains ? tenant : edit, detours[_i].type, detours[_i].method,
                        detours[_i].url, detours[_i].body, &response);
    ck_assert_msg(status >= 400 && status < 500, "%s %s: %d\n%s\n%s", detours[_i].method,
                  detours[_i].url, status, detours[_i].body, response.text);
}
END_TEST

START_TEST(a_host_port_needs_a_grant)
{
    char edit[65];
    give("edit", "edit", "", edit);
    ck_assert_int_eq(
        as(edit, "POST", PODS, CONTAINER("\"ports\":[{\"containerPort\":80,\"hostPort\":81}]")),
        403);
}
END_TEST

/* ---- credential lifecycle */

START_TEST(a_revoked_or_expired_credential_is_rejected_and_its_watches_close)
{
    char first[65], second[65], header[200];
    struct rig_connection watch;
    give("bob", "view", "", first);
    again("POST", ACCESS "/bob/token", NULL, 200);
    memcpy(second, at(&response, "token"), 65);
    ck_assert_int_eq(as(first, "GET", PODS, NULL), 200);
    ck_assert_int_eq(as(second, "GET", PODS, NULL), 200);
    for (int turn = 0; turn < 2; turn++) {
        TEXT_FORMAT(header, "Authorization: Bearer %s\r\n", first);
        rig_connect_as(&rig, &watch, RIG_GUARDED);
        put_request(&watch, "GET", PODS "?watch=true", header, "");
        rig_turn(&rig, 1000);
        ck_assert(!watch.aborted);
        if (turn == 0)
            again("DELETE", ACCESS "/bob", NULL, 200);
        else
            rig_turn(&rig, 60000);
        rig_turn(&rig, 1);
        ck_assert(watch.aborted);
        ck_assert_int_eq(as(first, "GET", PODS, NULL), 401);
        if (turn == 0)
            ck_assert_int_eq(as(second, "GET", PODS, NULL), 401);
        if (turn == 0)
            give("bob", "view", "", first);
    }
}
END_TEST

/* A client can take hours to send a body. `_i` is 0 for a revocation, and 1 for an expiry. */
START_TEST(a_request_does_not_outlast_its_credential_by_withholding_its_body)
{
    static const char body[] = "{\"name\":\"eve\",\"role\":\"admin\",\"ttlSeconds\":60}";
    char token[65], head[256];
    struct rig_connection slow;
    give("bob", "admin", "", token);
    TEXT_FORMAT(
        head, "POST " ACCESS " HTTP/1.1\r\nAuthorization: Bearer %s\r\nContent-Length: %zu\r\n\r\n",
        token, strlen(body));
    rig_connect_as(&rig, &slow, RIG_GUARDED);
    rig_put(&slow, head, strlen(head));
    again("POST", ACCESS "/bob/token", NULL, 200);
    ck_assert(!slow.aborted);
    if (_i == 0)
        again("DELETE", ACCESS "/bob", NULL, 200);
    rig_skip(&rig, _i == 0 ? 2000 : 62000);
    if (!slow.aborted)
        rig_put(&slow, body, strlen(body));
    rig_turn(&rig, 10);
    again("GET", ACCESS, NULL, 200);
    ck_assert_msg(strstr(response.text, "\"eve\"") == NULL, "%s", response.text);
    ck_assert(slow.aborted);
}
END_TEST

START_TEST(a_forbidden_request_gets_its_403_although_credentials_change_before_its_body)
{
    static const char body[] = "{\"name\":\"eve\",\"role\":\"admin\"}";
    char token[65], head[256];
    struct rig_connection slow;
    give("bob", "view", "", token);
    TEXT_FORMAT(
        head, "POST " ACCESS " HTTP/1.1\r\nAuthorization: Bearer %s\r\nContent-Length: %zu\r\n\r\n",
        token, strlen(body));
    rig_connect_as(&rig, &slow, RIG_GUARDED);
    rig_put(&slow, head, strlen(head));
    give("carol", "view", "", token);
    rig_skip(&rig, 2000);
    ck_assert(!slow.aborted);
    rig_put(&slow, body, strlen(body));
    rig_turn(&rig, 10);
    ck_assert_ptr_nonnull(strstr(buf_text(&slow.output), " 403 "));
    rig_hang_up(&slow);
}
END_TEST

/* The API proxy reuses a channel until a response announces that it closes. */
START_TEST(a_reused_channel_closes_when_its_credential_is_revoked)
{
    static const char *const urls[] = {PODS, "/healthz"}, *const statuses[] = {" 401 ", " 200 "};
    char token[65], header[200];
    struct rig_connection channel;
    give("bob", "view", "", token);
    TEXT_FORMAT(header, "Authorization: Bearer %s\r\n", token);
    rig_connect_as(&rig, &channel, RIG_GUARDED);
    put_request(&channel, "GET", "/api", header, "");
    again("DELETE", ACCESS "/bob", NULL, 200);
    ck_assert(!channel.close_asked && !channel.aborted);
    buf_clear(&channel.output);
    put_request(&channel, "GET", urls[_i], header, "");
    ck_assert_ptr_nonnull(strstr(buf_text(&channel.output), statuses[_i]));
    ck_assert_ptr_nonnull(strstr(buf_text(&channel.output), "Connection: close\r\n"));
    ck_assert(channel.close_asked);
    rig_hang_up(&channel);
}
END_TEST

START_TEST(a_streamed_response_to_head_announces_the_close)
{
    struct rig_connection connection;
    rig_connect(&rig, &connection);
    put_request(&connection, "HEAD", PODS "?watch=true", "", "");
    ck_assert_ptr_nonnull(strstr(buf_text(&connection.output), "chunked\r\nConnection: close\r\n"));
    rig_hang_up(&connection);
}
END_TEST

START_TEST(a_response_before_the_end_of_the_body_announces_the_close)
{
    char token[65], request[256];
    struct rig_connection channel;
    give("bob", "view", "", token);
    TEXT_FORMAT(request,
                "POST " PODS " HTTP/1.1\r\nAuthorization: Bearer %s0\r\nContent-Length: 9\r\n\r\n",
                token);
    rig_connect_as(&rig, &channel, RIG_GUARDED);
    rig_put(&channel, request, strlen(request));
    ck_assert_ptr_nonnull(strstr(buf_text(&channel.output), "Connection: close\r\n"));
    ck_assert(channel.close_asked);
    rig_hang_up(&channel);
}
END_TEST

START_TEST(a_token_is_returned_once_every_live_node_has_it)
{
    char token[65];
    give("alice", "view", "", token);
    ck_assert_int_eq(rig.last_ack, CORE_ACK_SHOWN);
}
END_TEST

START_TEST(credentials_are_listed_without_their_secrets)
{
    char token[65];
    give("eve", "edit", "shop", token);
    again("POST", ACCESS, "{\"name\":\"eve\",\"role\":\"view\"}", 409);
    again("GET", ACCESS, NULL, 200);
    ck_assert_ptr_null(strstr(response.text, token));
    ck_assert_ptr_null(strstr(response.text, "hash"));
    ck_assert_ptr_nonnull(strstr(response.text, "eve"));
    rig_turn(&rig, 61000);
    give("eve", "view", "", token); /* Replaces the expired credential. */
    ck_assert_int_eq(as(token, "GET", PODS, NULL), 200);
}
END_TEST

static const char *const nonsense[] = {
    "",
    "{}",
    "{\"name\":\"x\"}",
    "{\"name\":\"\",\"role\":\"view\"}",
    "{\"name\":\"a b\",\"role\":\"view\"}",
    "{\"name\":\"root\",\"role\":\"view\"}",
    "{\"name\":\"system:node\",\"role\":\"view\"}",
    "{\"name\":\"x\",\"role\":\"view\",\"namespace\":\"*\"}",
    "{\"name\":\"a/b\",\"role\":\"view\"}",
    "{\"name\":\"x\",\"role\":\"root\"}",
    "{\"name\":\"x\",\"role\":\"view\",\"namespace\":\"A/b\"}",
    "{\"name\":\"x\",\"role\":\"view\",\"ttlSeconds\":0}",
    "{\"name\":\"x\",\"role\":\"view\",\"ttlSeconds\":99999999999}",
    "{\"name\":\"1234567890123456789012345678901234567890123456789012345678901234\",\"role\":"
    "\"view\"}",
};

START_TEST(invalid_requests_are_rejected)
{
    again("POST", ACCESS, nonsense[_i], 400);
    again("DELETE", ACCESS "/nobody", NULL, 404);
    again("POST", ACCESS "/nobody/token", NULL, 404);
}
END_TEST

START_TEST(a_namespace_admin_grants_access_only_to_that_namespace)
{
    char shop[65], other[65];
    give("boss", "admin", "shop", shop);
    give("other", "view", "", other);
    ck_assert_int_eq(
        as(shop, "POST", ACCESS, "{\"name\":\"a\",\"role\":\"edit\",\"namespace\":\"shop\"}"), 200);
    ck_assert_int_eq(as(shop, "POST", ACCESS, "{\"name\":\"b\",\"role\":\"view\"}"), 403);
    ck_assert_int_eq(as(shop, "DELETE", ACCESS "/other", NULL), 404);
    ck_assert_int_eq(as(shop, "GET", ACCESS, NULL), 200);
    ck_assert_ptr_null(strstr(response.text, "other"));
    ck_assert_int_eq(as(shop, "DELETE", ACCESS "/a", NULL), 200);
}
END_TEST

START_TEST(a_role_does_not_reach_beyond_its_namespace)
{
#define SHOP      "/api/v1/namespaces/shop"
#define SHOP_RBAC "/apis/rbac.authorization.k8s.io/v1/namespaces/shop"
#define BINDING(kind, role)                                                                        \
    "{\"metadata\":{\"name\":\"b\"},\"subjects\":[{\"kind\":\"User\",\"name\":\"boss\"}],"         \
    "\"roleRef\":{\"kind\":\"" kind "\",\"name\":\"" role "\"}}"
    static const struct {
        const char *method, *url, *body;
        int status;
    } table[] = {
        {"POST", SHOP_RBAC "/roles",
         "{\"metadata\":{\"name\":\"all\"},\"rules\":[{\"verbs\":[\"*\"],\"apiGroups\":[\"*\"],"
         "\"resources\":[\"*\"]}]}",
         201},
        {"POST", SHOP_RBAC "/rolebindings", BINDING("Role", "all"), 201},
        {"POST", SHOP_RBAC "/clusterrolebindings", BINDING("ClusterRole", "cluster-admin"), 403},
        {"POST", "/apis/networking.k8s.io/v1/namespaces/shop/ingressclasses",
         "{\"metadata\":{\"name\":\"x\"}}", 404},
        {"GET", SHOP "/nodes", NULL, 404},
        {"GET", "/apis/metrics.k8s.io/v1beta1/namespaces/shop/nodes", NULL, 404},
        {"GET", SHOP "/namespaces", NULL, 404},
        {"DELETE", SHOP "/namespaces/other", NULL, 403},
        {"PATCH", SHOP, "{\"metadata\":{\"labels\":{\"a\":\"b\"}}}", 403},
        {"DELETE", SHOP "/resourcequotas/q", NULL, 403},
        {"DELETE", SHOP "/limitranges/l", NULL, 403},
    };
    char boss[65];
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"shop\"}}", 201);
    give("boss", "admin", "shop", boss);
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++)
        ck_assert_msg(as(boss, table[i].method, table[i].url, table[i].body) == table[i].status,
                      "%s %s: %s", table[i].method, table[i].url, response.text);
}
END_TEST

/* ---- impersonation and self reviews */

START_TEST(a_forwarding_peer_identifies_the_user)
{
    static const struct {
        const char *header;
        int status;
    } table[] = {{"", 401},
                 {"Shoal-User: view * alice\r\n", 200},
                 {"Shoal-User: edit default alice\r\n", 200},
                 {"Shoal-User: view shop alice\r\n", 403},
                 {"Shoal-User: nonsense\r\n", 401},
                 {"Shoal-User: view\r\nShoal-User: admin * x\r\n", 401}};
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++) {
        struct rig_connection connection;
        rig_connect_as(&rig, &connection, RIG_PEER);
        put_request(&connection, "GET", PODS, table[i].header, "");
        response_free(&response);
        take_response(&connection, &response);
        ck_assert_msg(response.status == table[i].status, "%s: %d", table[i].header,
                      response.status);
        rig_hang_up(&connection);
    }
    ck_assert_int_eq(as(NULL, "GET", PODS, NULL), 401); /* The header is trusted only from peers. */
}
END_TEST

START_TEST(as_editor_of_only_lowers_a_role)
{
    static const struct {
        const char *user, *path;
        int status;
    } table[] = {
        {"admin * x", "/api/v1/namespaces/default/secrets?asEditorOf=default", 200},
        {"admin * x", "/api/v1/namespaces/default/secrets?asEditorOf=shop", 403},
        {"admin * x", "/api/v1/namespaces/default/secrets?asEditorOf=", 401},
        {"admin * x", "/shoal/v1/set-aside?asEditorOf=default", 403},
        {"view * x", "/api/v1/namespaces/default/secrets?asEditorOf=default", 403},
        {"admin shop x", "/api/v1/namespaces/default/secrets?asEditorOf=default", 403},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++) {
        struct rig_connection connection;
        char header[64];
        TEXT_FORMAT(header, "Shoal-User: %s\r\n", table[i].user);
        rig_connect_as(&rig, &connection, RIG_PEER);
        put_request(&connection, "GET", table[i].path, header, "");
        response_free(&response);
        take_response(&connection, &response);
        ck_assert_msg(response.status == table[i].status, "row %zu: %d", i, response.status);
        rig_hang_up(&connection);
    }
}
END_TEST

START_TEST(self_subject_access_review)
{
    static const struct {
        const char *attributes;
        bool allowed;
    } table[] = {
        {"\"verb\":\"list\",\"resource\":\"pods\",\"namespace\":\"shop\"", true},
        {"\"verb\":\"list\",\"resource\":\"pods\",\"namespace\":\"default\"", false},
        {"\"verb\":\"create\",\"resource\":\"pods\",\"namespace\":\"shop\"", true},
        {"\"verb\":\"get\",\"resource\":\"nodes\",\"namespace\":\"shop\"", false},
        {"\"verb\":\"*\",\"resource\":\"*\",\"namespace\":\"shop\"", false},
    };
    char token[65], body[300];
    give("shop", "edit", "shop", token);
    for (size_t i = 0; i < ARRAY_LENGTH(table); i++) {
        TEXT_FORMAT(body, "{\"spec\":{\"resourceAttributes\":{%s}}}", table[i].attributes);
        ck_assert_int_eq(as(token, "POST", REVIEWS, body), 201);
        const json_t *status = json_object_get(response.json, "status");
        ck_assert_msg(json_is_true(json_object_get(status, "allowed")) == table[i].allowed, "%s",
                      table[i].attributes);
    }
    ck_assert_int_eq(as(token, "POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", "{}"),
                     201);
    ck_assert_str_eq(at(&response, "status.userInfo.username"), "shoal:namespace:shop:shop");
    ck_assert_int_eq(as(token, "POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews",
                        "{\"spec\":{\"namespace\":\"shop\"}}"),
                     201);
    ck_assert_ptr_nonnull(strstr(response.text, "deployments"));
    ck_assert_ptr_null(strstr(response.text, "nodes"));
}
END_TEST

START_TEST(writes_are_logged_with_their_user)
{
    char token[65];
    give("carol", "edit", "", token);
    ck_assert_int_eq(as(token, "POST", DEPLOYMENTS, DEPLOYMENT("web", 1)), 201);
    ck_assert_str_eq(rig.logged, "POST deployments.apps/default/web by carol");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/credentials");
    TCase *tcase = tcase_create("credentials");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, anonymous_clients_get_only_health_and_version);
    tcase_add_test(tcase, roles_are_enforced_on_every_path);
    tcase_add_test(tcase,
                   a_forbidden_request_gets_its_403_although_credentials_change_before_its_body);
    tcase_add_loop_test(tcase, a_reused_channel_closes_when_its_credential_is_revoked, 0, 2);
    tcase_add_loop_test(tcase, a_request_does_not_outlast_its_credential_by_withholding_its_body, 0,
                        2);
    tcase_add_test(tcase, a_response_before_the_end_of_the_body_announces_the_close);
    tcase_add_test(tcase, a_streamed_response_to_head_announces_the_close);
    tcase_add_test(tcase, tenants_cannot_hold_all_connections);
    tcase_add_test(tcase, rejections_are_worded_as_in_kubernetes);
    tcase_add_loop_test(tcase, edit_role_cannot_create_privileged_pods, 0, ARRAY_LENGTH(rooted));
    tcase_add_loop_test(tcase, edit_role_cannot_escalate_indirectly, 0, ARRAY_LENGTH(detours));
    tcase_add_test(tcase, a_host_port_needs_a_grant);
    tcase_add_test(tcase, a_revoked_or_expired_credential_is_rejected_and_its_watches_close);
    tcase_add_test(tcase, a_token_is_returned_once_every_live_node_has_it);
    tcase_add_test(tcase, credentials_are_listed_without_their_secrets);
    tcase_add_loop_test(tcase, invalid_requests_are_rejected, 0, ARRAY_LENGTH(nonsense));
    tcase_add_test(tcase, a_role_does_not_reach_beyond_its_namespace);
    tcase_add_test(tcase, a_namespace_admin_grants_access_only_to_that_namespace);
    tcase_add_test(tcase, a_forwarding_peer_identifies_the_user);
    tcase_add_test(tcase, as_editor_of_only_lowers_a_role);
    tcase_add_test(tcase, self_subject_access_review);
    tcase_add_test(tcase, a_revocation_holds_in_a_cluster_that_is_restored_from_this_one);
    tcase_add_test(tcase, a_revocation_holds_against_a_cluster_that_was_restored_from_this_one);
    tcase_add_test(tcase, a_restored_credential_is_never_stored_without_its_record);
    tcase_add_test(tcase, a_restore_brings_back_no_token_that_this_cluster_has_revoked);
    tcase_add_loop_test(tcase, a_restored_token_joins_only_a_credential_with_the_same_role, 0, 2);
    tcase_add_test(tcase, writes_are_logged_with_their_user);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
