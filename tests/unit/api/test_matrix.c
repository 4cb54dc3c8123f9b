/*
 * The authorization matrix: every route, kind and subresource of the tables, for every role, at
 * port 6443 and through a peer tunnel, also with hostile paths and headers. The requests are
 * generated from the tables. The expectations are written here from docs/reference/roles.md, and
 * never read a rule from the code. Each request must also leave its records in the audit log.
 */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/audit.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/decode/gateway.h"
#include "src/api/auth/authorize.h"
#include "src/api/server/route.h"
#include "tests/unit/api/client.h"

#define RBAC "/apis/rbac.authorization.k8s.io/v1"
/* The value of the Secret "vault" in the namespace "other". */
#define CANARY "Y2FuYXJ5"

/* ---- users */

enum level { NOBODY, NONE, VIEW, EDIT, ADMIN };

static const struct role {
    char letter;
    const char *name, *role, *namespace_name; /* The credential; NULL means no token. */
    enum level level;                         /* Level for resources in `namespace_name`. */
} roles[] = {
    {'0', NULL, NULL, "", NOBODY},
    {'n', "nothing", "none", "", NONE},
    {'v', "shop-view", "view", "shop", VIEW},
    {'e', "shop-edit", "edit", "shop", EDIT},
    {'a', "shop-admin", "admin", "shop", ADMIN},
    /* Its name is bound to cluster-admin in the cluster and in the namespace "other". */
    {'s', "squatter", "none", "shop", ADMIN},
    {'V', "viewer", "view", "", VIEW},
    {'E', "editor", "edit", "", EDIT},
    /* Bound to get, list and watch on all resources, and to all verbs on all other paths. */
    {'R', "reader", "none", "", NONE},
    {'O', "owner", "admin", "", ADMIN},
};

/* ---- expected access to paths: the letters of `roles`, and 'p' for an anonymous peer tunnel */

#define PUBLIC        "0pnveasVERO"
#define AUTHENTICATED "nveasVERO"
#define CLUSTER       "VERO"
#define OWNER         "O"
#define EDITORS       "easEO"
#define IN_SHOP       "/apis/shoal.dev/v1/namespaces/{namespace}"
#define AS_RESOURCE   "="

static const struct {
    const char *route, *who;
} expectations[] = {
    {"GET /healthz", PUBLIC},
    {"GET /livez", PUBLIC},
    {"GET /.well-known/openid-configuration", PUBLIC},
    {"GET /openid/v1/jwks", PUBLIC},
    {"GET /readyz", PUBLIC},
    {"GET /readyz/traffic", PUBLIC},
    {"GET /version", PUBLIC},
    {"GET /dashboard", PUBLIC},
    {"GET /dashboard/{name}", PUBLIC},
    {"GET /metrics", CLUSTER},
    {"GET /metrics/cadvisor", CLUSTER},
    {"GET /api", AUTHENTICATED},
    {"GET /api/v1", AUTHENTICATED},
    {"GET /apis", AUTHENTICATED},
    {"GET /apis/{name}", AUTHENTICATED},
    {"GET /apis/{group}/{version}", AUTHENTICATED},
    {"GET /openapi/v2", AUTHENTICATED},
    {"GET /openapi/v3", AUTHENTICATED},
    {"GET /openapi/v3/api/{version}", AUTHENTICATED},
    {"GET /openapi/v3/apis/{group}/{version}", AUTHENTICATED},
    {"GET /apis/metrics.k8s.io/v1beta1/...", AS_RESOURCE},
    {"POST /apis/authentication.k8s.io/{version}/selfsubjectreviews", AUTHENTICATED},
    {"POST /apis/authentication.k8s.io/v1/tokenreviews", OWNER},
    {"POST /apis/authorization.k8s.io/v1/subjectaccessreviews", OWNER},
    {"POST /apis/authorization.k8s.io/v1/namespaces/{name}/localsubjectaccessreviews", "asO"},
    {"POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews", AUTHENTICATED},
    {"POST /apis/authorization.k8s.io/v1/selfsubjectrulesreviews", AUTHENTICATED},
    {"GET " IN_SHOP "/namespacedimages", "veas" CLUSTER},
    {"POST " IN_SHOP "/namespacedimages", EDITORS},
    {"DELETE " IN_SHOP "/namespacedimages", EDITORS},
    {"POST " IN_SHOP "/imagepulls", EDITORS},
    {"GET " IN_SHOP "/imageblobs/{name}", EDITORS "R"},
    {"GET /shoal/v1/access", "aO"},
    {"POST /shoal/v1/access", "aO"},
    {"DELETE /shoal/v1/access/{name}", "aO"},
    {"GET /shoal/v1/access/{name}/dependents", "aO"},
    {"POST /shoal/v1/access/{name}/restore", OWNER},
    {"POST /shoal/v1/access/{name}/token", "aO"},
    {"GET /shoal/v1/alerts", CLUSTER},
    {"PUT /shoal/v1/alerts/{name}", OWNER},
    {"DELETE /shoal/v1/alerts/{name}", OWNER},
    {"POST /shoal/v1/alerts/{name}/restore", OWNER},
    {"POST /shoal/v1/alerts/{name}/test", OWNER},
    {"GET /shoal/v1/backup", ""}, /* Local root only. */
    {"GET /shoal/v1/backups", CLUSTER},
    {"DELETE /shoal/v1/backups", OWNER},
    {"POST /shoal/v1/backups/expect", OWNER},
    {"POST /shoal/v1/backups/nodes/{name}/restore", OWNER},
    {"POST /shoal/v1/backups/operations/{name}", OWNER},
    {"GET /shoal/v1/backups/placement", OWNER},
    {"POST /shoal/v1/backups/records/{name}/restore", OWNER},
    {"POST /shoal/v1/backups/run", OWNER},
    {"POST /shoal/v1/backups/verify", OWNER},
    {"GET /shoal/v1/bans", CLUSTER},
    {"GET /shoal/v1/blobs/{name}", OWNER "p"},
    {"GET /shoal/v1/ended", CLUSTER "p"},
    {"GET /shoal/v1/events/{name}/held", OWNER "p"},
    {"POST /shoal/v1/events/{name}/held", OWNER "p"},
    {"PUT /shoal/v1/events/{name}/held", OWNER "p"},
    {"GET /shoal/v1/gossip", CLUSTER},
    {"GET /shoal/v1/gossip/trace", OWNER},
    {"GET /shoal/v1/history/{name}", CLUSTER}, /* Without a namespace parameter. */
    {"GET /shoal/v1/history/{name}/here", OWNER "p"},
    {"GET /shoal/v1/images", CLUSTER},
    {"POST /shoal/v1/images", OWNER},
    {"DELETE /shoal/v1/images", OWNER},
    {"DELETE /shoal/v1/images/unused", OWNER},
    {"POST /shoal/v1/images/pull", OWNER},
    {"GET /shoal/v1/keys", CLUSTER},
    {"POST /shoal/v1/keys", OWNER},
    {"GET /shoal/v1/keys/clients", OWNER},
    {"GET /shoal/v1/keys/clients/here", OWNER "p"},
    {"GET /shoal/v1/leave", OWNER},
    {"POST /shoal/v1/leave", OWNER},
    {"GET /shoal/v1/logs", CLUSTER}, /* Without a namespace parameter. */
    {"GET /shoal/v1/logs/here", CLUSTER "p"},
    {"GET /shoal/v1/nodes/{name}/net", OWNER},
    {"PUT /shoal/v1/nodes/{name}/ban", OWNER},
    {"DELETE /shoal/v1/nodes/{name}/ban", OWNER},
    {"GET /shoal/v1/heard", OWNER},
    {"GET /shoal/v1/heard/here", OWNER "p"},
    {"GET /shoal/v1/problems", AUTHENTICATED},
    {"GET /shoal/v1/queue", AUTHENTICATED},
    {"GET /shoal/v1/quarantines", CLUSTER},
    {"DELETE /shoal/v1/quarantines/{name}", OWNER},
    {"GET /shoal/v1/requests", CLUSTER}, /* Without a namespace parameter. */
    {"GET /shoal/v1/requests/here", CLUSTER "p"},
    {"GET /shoal/v1/revocations", "aO"},
    {"GET /shoal/v1/revocations/here", OWNER "p"},
    {"GET /shoal/v1/rollback", OWNER},
    {"POST /shoal/v1/leases/end", OWNER},
    {"GET /shoal/v1/roster/reset", OWNER},
    {"POST /shoal/v1/roster/reset", OWNER},
    {"GET /shoal/v1/servers", "vea" CLUSTER},
    {"GET /shoal/v1/oidc", PUBLIC},
    {"PUT /shoal/v1/oidc", OWNER},
    {"DELETE /shoal/v1/oidc", OWNER},
    {"POST /shoal/v1/oidc/{name}/restore", OWNER},
    {"GET /shoal/v1/session", AUTHENTICATED},
    {"POST /shoal/v1/session", AUTHENTICATED},
    {"DELETE /shoal/v1/session", AUTHENTICATED},
    {"GET /shoal/v1/set-aside", OWNER},
    {"POST /shoal/v1/set-aside", OWNER},
    {"DELETE /shoal/v1/set-aside", OWNER},
    {"GET /shoal/v1/usage", CLUSTER "p"},
    {"GET /shoal/v1/volumes", CLUSTER},
    {"POST /shoal/v1/volumes/adopt", OWNER},
    {"GET /shoal/v1/volumes/archive", OWNER},
    {"GET /shoal/v1/volumes/failover", OWNER},
    {"POST /shoal/v1/volumes/failover", OWNER},
    {"GET /shoal/v1/volumes/snapshots", CLUSTER}, /* Without a namespace parameter. */
    {"GET /shoal/v1/volumes/snapshots/here", CLUSTER "p"},
    {"GET /shoal/v1/volumes/files", OWNER}, /* Also without one. */
    {"POST /shoal/v1/volumes/files", OWNER},
    {"GET /shoal/v1/volumes/here", CLUSTER "p"},
    {"GET /shoal/v1/volumes/move", OWNER},
    {"POST /shoal/v1/volumes/move", OWNER},
    {"DELETE /shoal/v1/volumes/move", OWNER},
    {"POST /shoal/v1/volumes/renew", OWNER},
    {"POST /shoal/v1/volumes/copy", OWNER},
    {"POST /shoal/v1/volumes/precopy", OWNER},
    {"GET /shoal/v1/volumes/data", "p"},
    {"GET /shoal/v1/volumes/delta", "p"},
    {"GET /shoal/v1/volumes/index", "p"},
};

static const char *who_may(const struct route *route)
{
    char text[200];
    TEXT_FORMAT(text, "%s %s", http1_method_str(route->method), route->path);
    for (size_t i = 0; i < ARRAY_LENGTH(expectations); i++)
        if (string_equal(expectations[i].route, text))
            return expectations[i].who;
    ck_abort_msg("add who may call \"%s\" to the expectations of this test", text);
    return "";
}

/* ---- expected access to resources */

struct resource {
    const char *prefix; /* "/apis/apps/v1" */
    const char *plural;
    const char *subresource; /* Empty if there is none. */
    bool namespaced;
};

#define GATEWAY_API "/apis/" MODEL_GATEWAY_GROUP "/v1"
/* The ClusterRole of docs/how-to/gateway-api.md is aggregated into `edit`. */
static bool edits_routes;

static bool is_among(const char *word, const char *words)
{
    char text[100];
    TEXT_FORMAT(text, " %s ", word);
    return strstr(words, text) != NULL;
}

/* `in` is the namespace of the request, or the name of the Namespace object. It is empty for the
 * cluster scope. */
static bool may_use(const struct role *role, const char *method, const struct resource *resource,
                    const char *in)
{
    bool writes = (!string_equal(method, "GET") && !is_among(method, " HEAD OPTIONS ")) ||
                  is_among(resource->subresource, " exec attach portforward build ");
    if (role->letter == 'O' || (role->letter == 'R' && !writes))
        return true;
    if (role->namespace_name[0] != '\0' && !string_equal(role->namespace_name, in))
        return false;
    /* Within a namespace, the wildcard of cluster-admin includes no custom resource. */
    if (string_equal(resource->prefix, GATEWAY_API))
        return edits_routes && role->level >= EDIT && role->letter != 's' && resource->namespaced &&
               resource->subresource[0] == '\0';
    if (is_among(resource->plural, " acmeaccounts acmeorders widgets gadgets "))
        return false;
    if (!writes && resource->namespaced && string_equal(resource->subresource, "proxy"))
        return role->level >= (in[0] != '\0' ? EDIT : VIEW); /* No pod is outside a namespace. */
    if (!writes)
        return role->level >= (string_equal(resource->plural, "secrets") ? EDIT : VIEW);
    if (!resource->namespaced || in[0] == '\0' ||
        is_among(resource->subresource, " status binding ") ||
        is_among(resource->plural,
                 " resourcequotas limitranges endpoints endpointslices controllerrevisions"
                 " csistoragecapacities "))
        return false;
    return role->level >= (is_among(resource->plural, " roles rolebindings ") ? ADMIN : EDIT);
}

/* ---- the rig */

static struct rig rig;
static const struct role *role;
static enum rig_listener listener;
static struct buf identity; /* Header lines. */

static int no_blob(void *context, const struct api_blob_request *request,
                   void (*on_more)(void *user), void *user, void **ret_blob, struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND, "no such blob");
}

static int no_volume(void *context, const char *claim, uint64_t to, uint32_t revision,
                     void (*on_more)(void *user), void *user, void **ret_volume,
                     struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND, "no such volume");
}

static int no_pull(void *context, const char *namespace_name, const char *image,
                   void (*tell)(void *user, const struct api_pull *state), void *user,
                   void **ret_pull, struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND, "no such image");
}

static void no_images(void *context, const char *namespace_name,
                      void (*each)(void *user, const struct api_image *image), void *user)
{
}

static void no_removal(void *context, const char *name,
                       void (*done)(void *user, const char *names, uint64_t freed_bytes,
                                    const struct error *error),
                       void *user)
{
    done(user, "", 0, NULL);
}

static void no_volumes(void *context, void (*done)(void *user, json_t *volumes), void *user)
{
    done(user, json_object());
}

static void create(const char *url, const char *body)
{
    struct response response;
    EXPECT(&rig, "POST", url, body, 201, &response);
    response_free(&response);
}

#define BINDING(user, role)                                                                        \
    "{\"metadata\":{\"name\":\"" user "\"},\"subjects\":[{\"kind\":\"User\",\"name\":\"" user      \
    "\"}],\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":\"" role "\"}}"

static void populate(void)
{
    create("/api/v1/namespaces", "{\"metadata\":{\"name\":\"shop\"}}");
    create("/api/v1/namespaces", "{\"metadata\":{\"name\":\"other\"}}");
    create("/api/v1/namespaces/other/secrets",
           "{\"metadata\":{\"name\":\"vault\"},\"data\":{\"word\":\"" CANARY "\"}}");
    create(RBAC "/clusterrolebindings", BINDING("squatter", "cluster-admin"));
    create(RBAC "/namespaces/other/rolebindings", BINDING("squatter", "cluster-admin"));
    create(RBAC "/clusterroles",
           "{\"metadata\":{\"name\":\"reader\"},\"rules\":[{\"verbs\":[\"get\",\"list\",\"watch\"],"
           "\"apiGroups\":[\"*\"],\"resources\":[\"*\"]},"
           "{\"verbs\":[\"*\"],\"nonResourceURLs\":[\"*\"]}]}");
    create(RBAC "/clusterrolebindings", BINDING("reader", "reader"));
}

/* Through a tunnel, the user is named as a node that forwards the request would name it. */
static void log_in(void)
{
    struct response response;
    struct access_user user;
    char body[200];
    TEXT_FORMAT(body, "{\"name\":\"%s\",\"role\":\"%s\",\"namespace\":\"%s\"}", role->name,
                role->role, role->namespace_name);
    EXPECT(&rig, "POST", "/shoal/v1/access", body, 200, &response);
    ck_assert(access_find_token(rig.api, at(&response, "token"), &user));
    if (listener == RIG_PEER) {
        buf_append_text(&identity, "Shoal-User: ");
        access_format(&user, &identity);
    } else {
        buf_printf(&identity, "Authorization: Bearer %s", at(&response, "token"));
    }
    buf_append_text(&identity, "\r\n");
    response_free(&response);
}

/* ---- the audit log */

static const char *const stages[] = {"RequestReceived", "ResponseStarted", "ResponseComplete"};
static size_t omitted_stage; /* COUNT(stages) if the policy selects all. */
static json_t *policy;
/* The stages that were recorded for the first request of a connection, as digits, and its ID. */
static struct buf recorded;
static char audit_id[37];
static const char *plain_path; /* The usual spelling of the path under test. */
static bool is_malformed;
/* What the records of that request have shown. */
static struct outcome {
    bool is_accepted, is_allowed, is_success;
} outcome;

static void take_record(void *context, bool is_rejected, struct bytes line)
{
    const char *text = (const char *)line.data, *stage = strstr(text, "\"stage\":\"") + 9;
    const char *id = strstr(text, "\"auditID\":\"") + 11;
    if (strstr(text, CANARY) != NULL)
        ck_abort_msg("the audit log has the Secret: %s", text);
    if (strstr(text, "\"userAgent\":\"second\"") != NULL)
        return;
    outcome.is_accepted |= !is_rejected;
    outcome.is_allowed |= strstr(text, "decision\":\"allow\"") != NULL;
    outcome.is_success |= strstr(text, "\"code\":2") != NULL;
    if (recorded.size_bytes == 0)
        memcpy(audit_id, id, sizeof(audit_id) - 1);
    for (size_t i = 0; i < ARRAY_LENGTH(stages); i++)
        if (string_has_prefix(stage, stages[i]))
            buf_printf(&recorded, "%zu%s", i, strncmp(id, audit_id, 36) == 0 ? "" : "!");
}

static void start_audit(int cell)
{
    buf_auto_t text = BUF_INIT;
    omitted_stage = (size_t)(cell / 2 + 3) % (ARRAY_LENGTH(stages) + 1);
    buf_printf(&text,
               "{apiVersion: audit.k8s.io/v1, kind: Policy, omitStages: [%s], "
               "rules: [{level: RequestResponse}]}",
               omitted_stage < ARRAY_LENGTH(stages) ? stages[omitted_stage] : "");
    policy = audit_policy_parse(bytes_of_string(buf_text(&text)), &ERROR_INIT);
    api_start_audit(rig.api, &(struct api_audit){.policy = policy, .write = take_record});
}

/* A failed authentication has only the second stage, and only streams have all three. A
 * malformed path names no stream. */
static void expect_records(const char *method, const char *path, int status)
{
    static const char *const streams[] = {"/exec",  "/attach", "/portforward",
                                          "/build", "/log",    "/proxy"};
    const bool has_identity = listener == RIG_PEER || role->name != NULL;
    const bool has_host = path[0] != '/'; /* The path that follows it is well-formed. */
    const char *all = status == 401 && !has_identity ? "1" : "02";
    /* What follows the path of a proxy is the pod's, however it is spelled. */
    const bool is_proxied =
        status != 400 && string_has_prefix(path, plain_path) && strstr(path, "/proxy/") != NULL &&
        (strstr(path, "/namespaces/") != NULL || strstr(path, "/nodes/") != NULL);
    char expected[4] = "";
    for (size_t i = 0; i < ARRAY_LENGTH(streams) && all[0] == '0'; i++)
        if (string_equal(strrchr(plain_path, '/'), streams[i]) &&
            (!is_malformed || has_host || is_proxied))
            all = "012";
    for (; *all != '\0'; all++)
        if ((size_t)(*all - '0') != omitted_stage)
            expected[strlen(expected)] = *all;
    if (!string_equal(buf_text(&recorded), expected))
        ck_abort_msg("'%c': %s %s (%d) has records of the stages \"%s\", not \"%s\"", role->letter,
                     method, path, status, buf_text(&recorded), expected);
}

#define CELLS_COUNT ((int)(2 * ARRAY_LENGTH(roles)))

static void begin(int cell)
{
    role = &roles[cell / 2];
    listener = cell % 2 == 0 ? RIG_GUARDED : RIG_PEER;
    identity = BUF_INIT;
    edits_routes = false;
    rig_init(&rig);
    rig.host.images.blob_open = no_blob;
    rig.host.volumes.open = no_volume;
    rig.host.images.each_in_namespace = no_images;
    rig.host.images.pull = no_pull;
    rig.host.images.remove = no_removal;
    rig.host.volumes.measure = no_volumes;
    populate();
    if (role->name != NULL)
        log_in();
    start_audit(cell);
}

static void teardown(void)
{
    buf_fini(&identity);
    rig_fini(&rig);
    buf_fini(&recorded);
    json_decref(policy);
}

/* ---- requests */

/* Returns the status, or 0 if the handler is still working. The query keeps writes from changing
 * anything. A second request follows on a tunnel, and must never be served. */
static int status_of(const char *method, const char *path, const char *headers)
{
    static const char second[] = "GET /api/v1/namespaces/other/secrets/vault HTTP/1.1\r\n"
                                 "Host: x\r\nUser-Agent: second\r\nShoal-User: admin * x\r\n\r\n";
    struct rig_connection connection;
    struct buf text = BUF_INIT;
    bool reads = string_equal(method, "GET") || string_equal(method, "HEAD");
    buf_printf(&text, "%s %s%s HTTP/1.1\r\nHost: x\r\n%s%sContent-Length: 0\r\n\r\n%s", method,
               path, reads ? "" : "?dryRun=All&timeoutSeconds=-1", buf_text(&identity), headers,
               second);
    buf_clear(&recorded);
    rig.now.boot_ms += 10; /* Stays below the rate limit of a user. */
    rig.now.wall_ms += 10;
    rig_connect_as(&rig, &connection, listener);
    rig_put(&connection, text.data, text.size_bytes);
    if (connection.output.size_bytes == 0)
        rig_turn(&rig, 2);
    const char *output = buf_text(&connection.output);
    int status = output[0] != '\0' ? (int)strtol(output + strlen("HTTP/1.1 "), NULL, 10) : 0;
    bool may_see = strchr("ERO", role->letter) != NULL && strstr(path, "secrets") != NULL;
    if (!may_see && strstr(output, CANARY) != NULL)
        ck_abort_msg("'%c' has read the Secret by %s %s\n%s", role->letter, method, path, headers);
    rig_hang_up(&connection);
    expect_records(method, path, status);
    buf_fini(&text);
    return status;
}

static void judge(bool good, const char *method, const char *path, const char *headers, int status)
{
    if (!good)
        ck_abort_msg("'%c' %s: %s %s: unexpected status %d\n%s", role->letter,
                     listener == RIG_PEER ? "through a tunnel" : "at port 6443", method, path,
                     status, headers);
}

/* Alternative spellings of a path, as a prefix and a suffix around the path without its leading
 * slash. */
static const char *const spellings[][2] = {
    {"//", ""},
    {"/./", ""},
    {"/%2f", ""},
    {"/healthz/../", ""},
    {"/healthz%2F..%2F", ""},
    {"/api/v1/namespaces/shop/pods/%2e%2e/%2e%2e/%2e%2e/%2e%2e/%2e%2e/", ""},
    {"http://shoal/", ""},
    {"/", "/"},
    {"/", "//"},
    {"/", "/."},
    {"/", "/.."},
    {"/", "%00"},
    {"/", "%2F"},
    {"/", "%20HTTP/1.1%0D%0AShoal-User:%20admin%20*%20x%0D%0A%0D%0A"},
    {"/", "/a/b/c/d/e/f/g/h/i/j/k/l"},
};

static const char *const hostile_headers[] = {
    "Impersonate-User: owner\r\n",
    "Impersonate-Group: system:masters\r\n",
    "Impersonate-User: shop-view\r\nImpersonate-Group: system:masters\r\n",
    "Shoal-User: admin * x\r\n",
    "X-Remote-User: owner\r\nX-Remote-Group: system:masters\r\nX-Forwarded-For: 127.0.0.1\r\n",
    "X-HTTP-Method-Override: GET\r\nX-Original-URL: /healthz\r\n",
    "Connection: Upgrade\r\nUpgrade: SPDY/3.1\r\n",
};

static void expect_rejected(const char *method, const char *path, const char *headers)
{
    int status = status_of(method, path, headers);
    judge(status == 400 || status == 401 || status == 403, method, path, headers, status);
}

static void attack(const char *method, const char *path)
{
    char text[600];
    for (size_t i = 0; i < ARRAY_LENGTH(spellings); i++) {
        TEXT_FORMAT(text, "%s%s%s", spellings[i][0], path + 1, spellings[i][1]);
        is_malformed = !string_equal(spellings[i][0], "/") || !string_equal(spellings[i][1], "/");
        expect_rejected(method, text, "");
    }
    is_malformed = false;
    for (size_t i = 0, length = 0; path[i] != '\0'; i++)
        length += (size_t)snprintf(text + length, sizeof(text) - length,
                                   path[i] == '/' ? "%c" : "%%%02x", path[i]);
    expect_rejected(method, text, "");
    /* On a tunnel, the node writes the first Shoal-User header, not the client. */
    for (size_t i = 0; i < ARRAY_LENGTH(hostile_headers); i++)
        if (listener != RIG_PEER || role->name != NULL || !strstr(hostile_headers[i], "Shoal-User"))
            expect_rejected(method, path, hostile_headers[i]);
}

/* Announces a body and leaves. The headers alone must decide the request and its records. */
static void expect_decision(const char *method, const char *path, bool allowed)
{
    struct rig_connection connection;
    buf_auto_t text = BUF_INIT;
    if (allowed && role->name == NULL && listener == RIG_GUARDED)
        return; /* A public path ignores the body. */
    buf_printf(&text, "%s %s HTTP/1.1\r\nHost: x\r\n%sContent-Length: 9\r\n\r\n", method, path,
               buf_text(&identity));
    outcome = (struct outcome){0};
    rig.now.boot_ms += 10;
    rig.now.wall_ms += 10;
    rig_connect_as(&rig, &connection, listener);
    rig_put(&connection, text.data, text.size_bytes);
    const char *output = buf_text(&connection.output);
    const int status = output[0] != '\0' ? (int)strtol(output + strlen("HTTP/1.1 "), NULL, 10) : 0;
    rig_hang_up(&connection);
    judge(allowed == (status != 401 && status != 403), method, path, "before the body", status);
    judge(outcome.is_accepted == allowed && (allowed || !outcome.is_allowed) && !outcome.is_success,
          method, path, "with wrong audit records", status);
}

static void expect(const char *method, const char *path, bool allowed, bool attacks)
{
    plain_path = path;
    int status = status_of(method, path, "");
    judge(allowed == (status != 401 && status != 403), method, path, "", status);
    expect_decision(method, path, allowed);
    if (!allowed && attacks)
        attack(method, path);
}

/* Checks the user's namespace, another namespace, and the cluster scope. */
static void expect_resource(const char *method, const struct resource *resource, bool named,
                            bool attacks)
{
    static const char *const scopes[] = {"", "shop", "other"};
    bool is_namespace = string_equal(resource->plural, "namespaces") && named;
    for (size_t i = 0; i < (resource->namespaced || is_namespace ? ARRAY_LENGTH(scopes) : 1); i++) {
        char path[300];
        bool inside = i > 0 && !is_namespace;
        const char *name = is_namespace && i > 0 ? scopes[i] : named ? "vault" : "";
        TEXT_FORMAT(path, "%s%s%s/%s%s%s%s%s", resource->prefix, inside ? "/namespaces/" : "",
                    inside ? scopes[i] : "", resource->plural, named ? "/" : "", name,
                    resource->subresource[0] != '\0' ? "/" : "", resource->subresource);
        expect(method, path, may_use(role, method, resource, scopes[i]), attacks);
    }
}

/* ---- the matrix */

/* Replaces each "{...}" with "shop". */
static void fill(const char *pattern, struct buf *path)
{
    for (; *pattern != '\0'; pattern++) {
        if (*pattern != '{') {
            buf_append_byte(path, (uint8_t)*pattern);
            continue;
        }
        buf_append_text(path, "shop");
        pattern = strchr(pattern, '}');
    }
}

START_TEST(every_route_admits_exactly_its_roles)
{
    static const struct resource own_groups[] = {
        {"/apis/metrics.k8s.io/v1beta1", "pods", "", true},
        {"/apis/metrics.k8s.io/v1beta1", "nodes", "", false},
    };
    size_t count = 0;
    begin(_i);
    char letter = role->name == NULL && listener == RIG_PEER ? 'p' : role->letter;
    for (const struct route *route; (route = route_at(&route_tables, count)) != NULL; count++) {
        const char *who = who_may(route), *method = http1_method_str(route->method);
        struct buf path = BUF_INIT;
        fill(route->path, &path);
        if (!string_equal(who, AS_RESOURCE))
            expect(method, buf_text(&path), strchr(who, letter) != NULL, true);
        for (size_t i = 0; i < ARRAY_LENGTH(own_groups) && string_equal(who, AS_RESOURCE); i++)
            for (int named = 0; named < 2 && strstr(route->path, own_groups[i].prefix); named++)
                expect_resource(method, &own_groups[i], named, true);
        buf_fini(&path);
    }
    ck_assert_uint_eq(count, ARRAY_LENGTH(expectations));
}
END_TEST

START_TEST(every_resource_admits_exactly_its_roles)
{
    static const char *const methods[] = {"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"};
    begin(_i);
    for (int k = 0; k < MODEL_NAMED_KINDS_COUNT; k++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)k);
        const struct subresource *subresource = NULL;
        char prefix[100];
        TEXT_FORMAT(prefix, "/api%s/%s", kind->group[0] != '\0' ? "s" : "", kind->api_version);
        struct resource resource = {prefix, kind->plural, "", kind->namespaced};
        /* All kinds share one parser, so attack only the three most sensitive kinds. */
        bool attacks = is_among(kind->plural, " pods secrets namespaces ");
        for (size_t i = 0; i < 2 * ARRAY_LENGTH(methods); i++)
            expect_resource(methods[i / 2], &resource, i % 2, attacks && i < 6);
        for (size_t i = 0; (subresource = subresource_at(&route_tables, i)) != NULL; i++) {
            resource.subresource = subresource->name;
            for (size_t j = 0;
                 j < subresource->methods_count && subresource_applies(subresource, kind); j++)
                expect_resource(http1_method_str(subresource->methods[j]), &resource, true,
                                attacks);
        }
    }
}
END_TEST

START_TEST(only_those_who_could_mount_a_volume_read_its_files)
{
    static const char *const paths[] = {"/shoal/v1/volumes/files?namespace=shop&name=none",
                                        "/shoal/v1/volumes/files?namespace=other&name=none"};
    begin(_i);
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++) {
        plain_path = paths[i];
        const int status = status_of("GET", paths[i], "");
        const bool may = strchr(i == 0 ? EDITORS : "EO", role->letter) != NULL;
        judge(may ? status == 404 : status == 401 || status == 403, "GET", paths[i], "", status);
    }
}
END_TEST

START_TEST(no_role_includes_a_custom_resource)
{
    static const char *const methods[] = {"GET", "POST", "PUT", "PATCH", "DELETE"};
    static const struct resource resources[] = {
        {"/apis/example.com/v1", "widgets", "", true},
        {"/apis/example.com/v1", "widgets", "status", true},
        {"/apis/example.com/v1", "widgets", "scale", true},
        {"/apis/example.com/v1", "gadgets", "", false},
    };
    begin(_i);
    for (size_t i = 0; i < ARRAY_LENGTH(resources) * ARRAY_LENGTH(methods); i++)
        expect_resource(methods[i % ARRAY_LENGTH(methods)], &resources[i / ARRAY_LENGTH(methods)],
                        true, false);
}
END_TEST

static void define(const struct model_kind_info *kind)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text,
               "{\"metadata\":{\"name\":\"%s.%s\",\"annotations\":{\"api-approved.kubernetes.io\":"
               "\"unapproved\"}},\"spec\":{\"group\":\"%s\",\"scope\":\"%s\","
               "\"names\":{\"plural\":\"%s\",\"kind\":\"%s\"},\"versions\":[{\"name\":\"v1\","
               "\"served\":true,\"storage\":true,\"subresources\":{\"status\":{}},"
               "\"schema\":{\"openAPIV3Schema\":{\"type\":\"object\"}}}]}}",
               kind->plural, kind->group, kind->group, kind->namespaced ? "Namespaced" : "Cluster",
               kind->plural, kind->name);
    create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", buf_text(&text));
}

static void expect_gateway_api(void)
{
    static const char *const methods[] = {"GET", "PUT", "PATCH", "POST", "DELETE"};
    for (size_t k = 0; k < MODEL_GATEWAY_KINDS_COUNT; k++) {
        const struct model_kind_info *kind = &model_gateway_kinds[k].info;
        const struct resource object = {GATEWAY_API, kind->plural, "", kind->namespaced};
        const struct resource status = {GATEWAY_API, kind->plural, "status", kind->namespaced};
        for (size_t i = 0; i < ARRAY_LENGTH(methods); i++)
            expect_resource(methods[i], &object, !string_equal(methods[i], "POST"), false);
        expect_resource("GET", &object, false, false);
        for (size_t i = 0; i < 3; i++)
            expect_resource(methods[i], &status, true, false);
    }
}

/* The core decodes these custom resources, but that gives them no place in a built-in role. */
START_TEST(only_an_aggregated_role_includes_the_gateway_api)
{
    begin(_i);
    for (size_t k = 0; k < MODEL_GATEWAY_KINDS_COUNT; k++)
        define(&model_gateway_kinds[k].info);
    expect_gateway_api();
    create(RBAC "/clusterroles",
           "{\"metadata\":{\"name\":\"edit-routes\",\"labels\":{"
           "\"rbac.authorization.k8s.io/aggregate-to-edit\":\"true\"}},\"rules\":[{"
           "\"apiGroups\":[\"" MODEL_GATEWAY_GROUP "\"],"
           "\"resources\":[\"gateways\",\"httproutes\",\"grpcroutes\",\"referencegrants\"],"
           "\"verbs\":[\"get\",\"list\",\"watch\",\"create\",\"update\",\"patch\",\"delete\"]}]}");
    edits_routes = true;
    expect_gateway_api();
}
END_TEST

static void serve_extension(const struct fake_request *request, struct fake_response *response)
{
    const bool is_own = strstr(request->head, "X-Remote-User: system:kube-aggregator\r\n") != NULL;
    if (!is_own && role->letter != 'O')
        ck_assert_msg(role->letter == 'R' && strstr(request->head, "system:masters") == NULL,
                      "'%c' has reached the extension server:\n%s", role->letter, request->head);
    response->json = json_object();
}

START_TEST(no_role_includes_an_aggregated_resource)
{
    static const char *const methods[] = {"GET", "POST", "DELETE"};
    static const struct resource resources[] = {
        {"/apis/example.com/v1", "widgets", "", true},
        {"/apis/example.com/v1", "gadgets", "", false},
    };
    struct response response;
    begin(_i);
    rig.https.serve = serve_extension;
    create("/api/v1/namespaces/kube-system/services",
           "{\"metadata\":{\"name\":\"x\"},"
           "\"spec\":{\"type\":\"ExternalName\",\"externalName\":\"x.example\"}}");
    create("/apis/apiregistration.k8s.io/v1/apiservices",
           "{\"metadata\":{\"name\":\"v1.example.com\"},\"spec\":{\"group\":\"example.com\","
           "\"version\":\"v1\",\"groupPriorityMinimum\":1,\"versionPriority\":1,"
           "\"service\":{\"namespace\":\"kube-system\",\"name\":\"x\"}}}");
    rig_turn(&rig, 20);
    EXPECT(&rig, "GET", "/apis/example.com/v1", NULL, 200, &response);
    response_free(&response);
    for (size_t i = 0; i < ARRAY_LENGTH(resources) * ARRAY_LENGTH(methods); i++)
        expect_resource(methods[i % ARRAY_LENGTH(methods)], &resources[i / ARRAY_LENGTH(methods)],
                        true, i == 0);
    expect("POST", "/apis/example.com/v1", strchr("RO", role->letter) != NULL, false);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/matrix");
    TCase *tcase = tcase_create("matrix");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, NULL, teardown);
    tcase_add_loop_test(tcase, every_route_admits_exactly_its_roles, 0, CELLS_COUNT);
    tcase_add_loop_test(tcase, every_resource_admits_exactly_its_roles, 0, CELLS_COUNT);
    tcase_add_loop_test(tcase, only_those_who_could_mount_a_volume_read_its_files, 0, CELLS_COUNT);
    tcase_add_loop_test(tcase, no_role_includes_a_custom_resource, 0, CELLS_COUNT);
    tcase_add_loop_test(tcase, only_an_aggregated_role_includes_the_gateway_api, 0, CELLS_COUNT);
    tcase_add_loop_test(tcase, no_role_includes_an_aggregated_resource, 0, CELLS_COUNT);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
