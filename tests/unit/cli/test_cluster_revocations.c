/* Tests that a revocation lasts: a node that has missed it gives nobody access, whether it has not
 * noticed the partition, knows of it, or has just returned. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "shoal/majority.h"
#include "shoal/quotas.h"
#include "src/api/auth/trust.h"
#include "src/api/server/route.h"
#include "tests/unit/cli/cluster.h"

#define STALE 5 /* The node that is cut off. */

#define RBAC       "/apis/rbac.authorization.k8s.io/v1/"
#define CORE       "/api/v1/namespaces/default/"
#define ACCESS     "/shoal/v1/access"
#define JSON       "application/json"
#define APPLY_TYPE "application/apply-patch+yaml"
/* JSON in these tests has single quotes. */
#define RBAC_VERSION "'apiVersion':'rbac.authorization.k8s.io/v1',"
#define ALL_RULES    "'rules':[{'apiGroups':['*'],'resources':['*'],'verbs':['*']}]"
#define BINDS(subject, role)                                                                       \
    "'subjects':[" subject "],'roleRef':{'kind':'ClusterRole','name':'" role "'}"
#define USER(name)  "{'kind':'User','name':'" name "'}"
#define NAMES_ROBOT "'annotations':{'kubernetes.io/service-account.name':'default'}"
#define TOKEN_TYPE  "'type':'kubernetes.io/service-account-token'"

/* ---- Requests that run concurrently */

#define CALLS_MAX 128

static struct call {
    struct rig_connection connection;
    char title[200];
} calls[CALLS_MAX];
static size_t calls_count;
static char token[2048]; /* Empty for root. */

static void send_call(int node, const char *bearer, const char *method, const char *url,
                      const char *type, const char *body)
{
    buf_auto_t text = BUF_INIT;
    ck_assert_uint_lt(calls_count, CALLS_MAX);
    struct call *call = &calls[calls_count++];
    TEXT_FORMAT(call->title, "%s %s (%s)", method, url, type);
    buf_printf(&text, "%s %s HTTP/1.1\r\nHost: x\r\nContent-Type: %s\r\n", method, url, type);
    if (bearer[0] != '\0')
        buf_printf(&text, "Authorization: Bearer %s\r\n", bearer);
    buf_printf(&text, "Content-Length: %zu\r\n\r\n%s", strlen(body), body);
    for (size_t i = 0; i < text.size_bytes; i++)
        text.data[i] = text.data[i] == '\'' ? '"' : text.data[i];
    rig_connect_as(&nodes[node].rig, &call->connection,
                   bearer[0] != '\0' ? RIG_GUARDED : RIG_LOCAL);
    cluster_put(&call->connection, bytes_of_buf(&text));
}

/* A node aborts the open requests of a user whose revocation arrives, which counts as 401. */
static int await_status(struct call *call)
{
    while (call->connection.output.size_bytes == 0 && !call->connection.aborted)
        cluster_run(1);
    return call->connection.output.size_bytes == 0
               ? 401
               : (int)strtol(buf_text(&call->connection.output) + strlen("HTTP/1.1 "), NULL, 10);
}

/* Ends all requests. `statuses` lists those that they may have. */
static void expect_statuses(const char *statuses)
{
    char status[8];
    for (size_t i = 0; i < calls_count; i++) {
        TEXT_FORMAT(status, "%d", await_status(&calls[i]));
        ck_assert_msg(strstr(statuses, status) != NULL, "%s: %.900s", calls[i].title,
                      buf_text(&calls[i].connection.output));
        rig_hang_up(&calls[i].connection);
    }
    calls_count = 0;
}

static void as_root(const char *method, const char *url, const char *body)
{
    send_call(1, "", method, url, JSON, body);
    expect_statuses("200 201");
}

/* Replaces `token` with the one in the response to a POST that uses it. */
static void obtain(const char *url, const char *body)
{
    send_call(1, token, "POST", url, JSON, body);
    ck_assert_int_lt(await_status(&calls[0]), 300);
    const char *found = strstr(buf_text(&calls[0].connection.output), "\"token\":\"");
    ck_assert_ptr_nonnull(found);
    found += strlen("\"token\":\"");
    TEXT_FORMAT(token, "%.*s", (int)strcspn(found, "\""), found);
    expect_statuses("200 201");
}

/* ---- Every way to give access */

static const struct {
    const char *collection, *head, *metadata, *fields;
} kinds[] = {
    {RBAC "clusterroles", RBAC_VERSION "'kind':'ClusterRole'", "", "'rules':[]"},
    {RBAC "namespaces/default/roles", RBAC_VERSION "'kind':'Role'", "", "'rules':[]"},
    {RBAC "clusterrolebindings", RBAC_VERSION "'kind':'ClusterRoleBinding'", "",
     BINDS(USER("viewer"), "cluster-admin")},
    {RBAC "namespaces/default/rolebindings", RBAC_VERSION "'kind':'RoleBinding'", "",
     BINDS(USER("viewer"), "view")},
    {CORE "secrets", "'apiVersion':'v1','kind':'Secret'", NAMES_ROBOT ",", TOKEN_TYPE},
};

static void send_object(int node, const char *bearer, const char *method, size_t kind,
                        const char *name, const char *labels)
{
    char url[200], body[600];
    const bool creates = string_equal(method, "POST");
    TEXT_FORMAT(url, "%s%s%s?fieldManager=m", kinds[kind].collection, creates ? "" : "/",
                creates ? "" : name);
    TEXT_FORMAT(body, "{%s,'metadata':{%s'name':'%s','labels':{%s}},%s}", kinds[kind].head,
                kinds[kind].metadata, name, labels, kinds[kind].fields);
    send_call(node, bearer, method, url, string_equal(method, "PATCH") ? APPLY_TYPE : JSON, body);
}

static void send_each_verb(size_t kind)
{
    static const char label[] = "{'metadata':{'labels':{'a':'b'}}}";
    char url[200];
    send_object(STALE, token, "POST", kind, "created", "");
    send_object(STALE, token, "PATCH", kind, "applied", "");
    send_object(STALE, token, "PATCH", kind, "old", "'a':'b'");
    send_object(STALE, token, "PUT", kind, "old", "'a':'b'");
    TEXT_FORMAT(url, "%s/old", kinds[kind].collection);
    send_call(STALE, token, "PATCH", url, "application/merge-patch+json", label);
    send_call(STALE, token, "PATCH", url, "application/strategic-merge-patch+json", label);
    send_call(STALE, token, "PATCH", url, "application/json-patch+json",
              "[{'op':'add','path':'/metadata/labels','value':{'a':'b'}}]");
    send_call(STALE, token, "DELETE", url, JSON, "");
    send_call(STALE, token, "DELETE", kinds[kind].collection, JSON, "");
}

static void send_each_way(void)
{
    for (size_t kind = 0; kind < ARRAY_LENGTH(kinds); kind++)
        send_each_verb(kind);
    send_call(STALE, token, "POST", CORE "serviceaccounts/default/token", JSON, "{'spec':{}}");
    send_call(STALE, token, "POST", ACCESS, JSON, "{'name':'back','role':'admin'}");
    send_call(STALE, token, "POST", ACCESS "/viewer/token", JSON, "");
    send_call(STALE, token, "POST", "/shoal/v1/session", JSON, "");
    send_call(STALE, token, "PUT", "/shoal/v1/oidc", JSON,
              "{'issuerURL':'https://evil.example','clientID':'shoal'}");
}

static void create_old_objects(void)
{
    token[0] = '\0';
    as_root("POST", ACCESS, "{'name':'viewer','role':'view'}");
    /* Another node then decides the creation of a Secret, and takes this one's word for the user.
     */
    as_root("POST", CORE "resourcequotas",
            "{'metadata':{'name':'q'},'spec':{'hard':{'secrets':'9'}}}");
    ck_assert_uint_ne(core_quota_coordinator(nodes[1].rig.core, "default"), RIG_NODE + STALE - 1);
    for (size_t kind = 0; kind < ARRAY_LENGTH(kinds); kind++) {
        send_object(1, "", "PATCH", kind, "old", "");
        expect_statuses("201");
    }
}

/* Appends the versions of all objects that give access. */
static void describe_access(int node, struct buf *text)
{
    static const char *const prefixes[] = {"clusterrole", "role",       "secrets/",
                                           "accesses.",   "providers.", "sessions."};
    for (size_t i = 0; i < ARRAY_LENGTH(prefixes); i++)
        CORE_OBJECTS_FOREACH (object, nodes[node].rig.core, prefixes[i])
            buf_printf(text, "%s %llu\n", object->key, (unsigned long long)object->version.hlc);
}

/* Heals the partition, and checks that no rejected write surfaces. */
static void expect_access(const struct buf *expected)
{
    nodes[STALE].side = 0;
    cluster_run(40000);
    for (int n = 1; n <= NODES; n++) {
        buf_auto_t actual = BUF_INIT;
        describe_access(n, &actual);
        ck_assert_str_eq(buf_text(&actual), buf_text(expected));
    }
}

/* As root or with a token, and before or after the node has noticed the partition. */
START_TEST(a_minority_gives_no_access)
{
    buf_auto_t before = BUF_INIT;
    create_old_objects();
    if (_i % 2 == 1)
        obtain(ACCESS, "{'name':'eve','role':'admin'}");
    describe_access(1, &before);
    nodes[STALE].side = 1;
    cluster_run(_i / 2 == 1 ? 20000 : 0);
    ck_assert(core_sees_majority(nodes[STALE].rig.core) == (_i / 2 == 0));
    send_each_way();
    expect_statuses("503");
    expect_access(&before);
}
END_TEST

START_TEST(a_minority_accepts_a_manifest_whose_roles_are_unchanged)
{
    create_old_objects();
    obtain(ACCESS, "{'name':'eve','role':'admin'}");
    nodes[STALE].side = 1;
    cluster_run(20000);
    for (size_t kind = 0; kind < ARRAY_LENGTH(kinds); kind++)
        send_object(STALE, token, "PATCH", kind, "old", "");
    send_call(STALE, token, "PATCH", CORE "secrets/plain?fieldManager=m", APPLY_TYPE,
              "{'apiVersion':'v1','kind':'Secret'}");
    expect_statuses("200 201");
}
END_TEST

START_TEST(a_dry_run_returns_no_token)
{
    nodes[STALE].side = 1;
    send_call(STALE, "", "POST", CORE "secrets?dryRun=All", JSON,
              "{'metadata':{" NAMES_ROBOT ",'name':'dry'}," TOKEN_TYPE "}");
    ck_assert_int_eq(await_status(&calls[0]), 201);
    ck_assert_ptr_null(strstr(buf_text(&calls[0].connection.output), "\"token\":\""));
    expect_statuses("201");
}
END_TEST

/* A new route that writes fails this test until it needs a majority, or is listed here. */
START_TEST(a_token_can_use_only_the_routes_that_give_no_access_on_a_minority)
{
    static const char harmless[] =
        "^(POST /apis/auth.*reviews|POST /apis/shoal.dev/.*|.* /shoal/v1/(events|volumes)/.*|"
        "POST /shoal/v1/(images|images/pull|leave)|DELETE "
        "/shoal/v1/(images/unused|session|set-aside))$";
    char title[200], url[200];
    token[0] = '\0';
    obtain(ACCESS, "{'name':'eve','role':'admin'}");
    nodes[STALE].side = 1;
    cluster_run(_i == 1 ? 20000 : 0);
    for (size_t i = 0; i < route_tables.routes_count; i++) {
        const struct route *route = &route_tables.routes[i];
        const char *method = http1_method_str(route->method), *name = strchr(route->path, '{');
        TEXT_FORMAT(title, "%s %s", method, route->path);
        if (route->method == HTTP1_GET || text_matches(title, harmless))
            continue;
        TEXT_FORMAT(url, "%.*s%s%s", (int)strcspn(route->path, "{"), route->path,
                    name != NULL ? "default" : "", name != NULL ? strchr(name, '}') + 1 : "");
        send_call(STALE, token, method, url, JSON, "{}");
    }
    ck_assert_uint_gt(calls_count, 10);
    expect_statuses("503");
}
END_TEST

/* ---- Every way to lose access. The first function of each pair sets `token`. */

static void give_credential(void)
{
    obtain(ACCESS, "{'name':'eve','role':'admin'}");
}

static void give_created_credential(void)
{
    give_credential();
    obtain(ACCESS, "{'name':'accomplice','role':'admin'}");
}

static void give_session(void)
{
    give_credential();
    obtain("/shoal/v1/session", "");
}

static void revoke_credential(void)
{
    as_root("DELETE", ACCESS "/eve", "");
}

static void end_session(void)
{
    send_call(1, token, "DELETE", "/shoal/v1/session", JSON, "");
    expect_statuses("200");
}

static void give_aggregated_role(void)
{
    as_root("POST", RBAC "clusterroles",
            "{'metadata':{'name':'part','labels':{'in':'all'}}," ALL_RULES "}");
    as_root("POST", RBAC "clusterroles",
            "{'metadata':{'name':'all'},'aggregationRule':{'clusterRoleSelectors':"
            "[{'matchLabels':{'in':'all'}}]}}");
    as_root("POST", RBAC "clusterrolebindings",
            "{'metadata':{'name':'eve'}," BINDS(USER("eve"), "all") "}");
    obtain(ACCESS, "{'name':'eve','role':'none'}");
}

/* A confirmation fetches these bindings in several rounds, and "eve" in neither the first nor the
 * last. */
static void give_role_among_many(void)
{
    for (int i = 0; i < 20; i++) {
        as_root("POST", RBAC "clusterrolebindings",
                "{'metadata':{'generateName':'a'}," BINDS(USER("eve"), "view") "}");
        as_root("POST", RBAC "clusterrolebindings",
                "{'metadata':{'generateName':'z'}," BINDS(USER("eve"), "view") "}");
    }
    give_aggregated_role();
}

static void delete_binding(void)
{
    as_root("DELETE", RBAC "clusterrolebindings/eve", "");
}

static void delete_role(void)
{
    as_root("DELETE", RBAC "clusterroles/all", "");
}

static void remove_label(void)
{
    as_root("PUT", RBAC "clusterroles/part", "{'metadata':{'name':'part'}," ALL_RULES "}");
}

static void give_account(void)
{
    as_root("POST", "/api/v1/namespaces/kube-system/serviceaccounts", "{'metadata':{'name':'ci'}}");
    as_root("POST", RBAC "clusterrolebindings",
            "{'metadata':{'name':'eve'}," BINDS(
                "{'kind':'ServiceAccount','name':'ci','namespace':'kube-system'}",
                "cluster-admin") "}");
    obtain("/api/v1/namespaces/kube-system/serviceaccounts/ci/token", "{'spec':{}}");
}

static void delete_account(void)
{
    as_root("DELETE", "/api/v1/namespaces/kube-system/serviceaccounts/ci", "");
}

static void give_token_secret(void)
{
    buf_auto_t decoded = BUF_INIT;
    give_account();
    token[0] = '\0';
    obtain("/api/v1/namespaces/kube-system/secrets",
           "{'metadata':{'name':'ci','annotations':{'kubernetes.io/"
           "service-account.name':'ci'}}," TOKEN_TYPE "}");
    base64_decode(token, &decoded);
    TEXT_COPY(token, buf_text(&decoded));
}

static void delete_token_secret(void)
{
    as_root("DELETE", "/api/v1/namespaces/kube-system/secrets/ci", "");
}

/* Whoever has the token can add such a finalizer. */
static void delete_despite_finalizer(const char *url)
{
    send_call(1, token, "PATCH", url, "application/merge-patch+json",
              "{'metadata':{'finalizers':['example.com/keep']}}");
    expect_statuses("200");
    as_root("DELETE", url, "");
}

static void delete_kept_account(void)
{
    delete_despite_finalizer("/api/v1/namespaces/kube-system/serviceaccounts/ci");
}

static void delete_kept_token_secret(void)
{
    delete_despite_finalizer("/api/v1/namespaces/kube-system/secrets/ci");
}

static void replace_account(void)
{
    delete_account();
    as_root("POST", "/api/v1/namespaces/kube-system/serviceaccounts", "{'metadata':{'name':'ci'}}");
}

static void replace_credential(void)
{
    revoke_credential();
    as_root("POST", ACCESS, "{'name':'eve','role':'admin'}");
}

/* These nodes have no identity provider, so the records of its user are written directly. */
#define PROVIDER_USER_ID "8000000000000001"

static void store_on_majority(const char *key, const char *body)
{
    const struct core_request write = {
        .id = INT64_MAX, .verb = CORE_APPLY, .key = key, .body = bytes_of_string(body)};
    cluster_event(1, &(struct event){.kind = EVENT_REQUEST, .request = write});
}

static void give_credential_of_provider_user(void)
{
    static const char key[] = "accesses.shoal.dev//eve";
    buf_auto_t body = BUF_INIT;
    give_credential();
    json_auto_t *credential = model_body_parse(core_get(nodes[1].rig.core, key)->body);
    json_object_set_new(json_array_get(json_object_get(credential, "tokens"), 0), "creators",
                        json_string(PROVIDER_USER_ID));
    model_json_write(credential, &body);
    store_on_majority(key, buf_text(&body));
}

static void revoke_provider_user(void)
{
    store_on_majority("providers.shoal.dev//user." PROVIDER_USER_ID, "{\"id\":\"2\"}");
}

static const struct {
    void (*give)(void), (*take)(void);
} revocations[] = {
    {give_credential, revoke_credential},
    {give_credential, replace_credential},
    {give_created_credential, revoke_credential},
    {give_session, revoke_credential},
    {give_session, end_session},
    {give_aggregated_role, delete_binding},
    {give_aggregated_role, delete_role},
    {give_aggregated_role, remove_label},
    {give_role_among_many, delete_binding},
    {give_account, delete_binding},
    {give_account, delete_account},
    {give_account, delete_kept_account},
    {give_account, replace_account},
    {give_token_secret, delete_token_secret},
    {give_token_secret, delete_kept_token_secret},
    {give_credential_of_provider_user, revoke_provider_user},
};

/* Ends the partition, and returns when the node has a majority again, but has not caught up. */
static void reconnect(void)
{
    nodes[STALE].side = 0;
    while (!core_sees_majority(nodes[STALE].rig.core))
        cluster_run(1);
}

START_TEST(a_returning_node_does_not_rely_on_its_own_copy)
{
    buf_auto_t expected = BUF_INIT;
    create_old_objects();
    revocations[_i].give();
    cluster_run(2000);
    send_object(STALE, token, "POST", 0, "allowed", "");
    expect_statuses("201");
    nodes[STALE].side = 1;
    revocations[_i].take();
    cluster_run(1000);
    describe_access(1, &expected);
    reconnect();
    send_call(STALE, token, "GET", CORE "secrets/old", JSON, "");
    expect_statuses("200");
    for (size_t kind = 0; kind < ARRAY_LENGTH(kinds); kind++)
        send_each_verb(kind);
    send_call(STALE, token, "POST", CORE "serviceaccounts/default/token", JSON, "{'spec':{}}");
    send_call(STALE, token, "POST", ACCESS, JSON, "{'name':'back','role':'admin'}");
    expect_statuses("401 403");
    expect_access(&expected);
}
END_TEST

/* The node that enforces the quotas gets these writes before this one can tell that they give
 * access: the first changes a Secret that this node lacks, and the second awaits its mutation. */
static void send_forwarded_write(int which, const char *name)
{
    char url[200], body[400];
    if (which == 0) {
        TEXT_FORMAT(url, CORE "secrets/%s?fieldManager=m2&force=true", name);
        send_call(STALE, token, "PATCH", url, APPLY_TYPE,
                  "{'apiVersion':'v1','kind':'Secret','data':{'token':''}}");
    } else {
        TEXT_FORMAT(body,
                    "{'metadata':{'name':'%s'},'spec':{'containers':[{'name':'c','image':'i',"
                    "'securityContext':{'privileged':true}}]}}",
                    name);
        send_call(STALE, token, "POST", CORE "pods", JSON, body);
    }
}

static void prepare_forwarding(void)
{
    create_old_objects();
    as_root("POST", "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations",
            "{'metadata':{'name':'a'},'webhooks':[{'name':'a.example.com','clientConfig':{'url':"
            "'https://hooks.example.com'},'sideEffects':'None','failurePolicy':'Ignore',"
            "'admissionReviewVersions':['v1'],'rules':[{'operations':['CREATE'],'apiGroups':[''],"
            "'apiVersions':['v1'],'resources':['pods']}]}]}");
    give_aggregated_role();
    cluster_run(2000);
}

/* The loop covers both writes, by a user who has lost the access and by one who has kept it. */
START_TEST(a_returning_node_confirms_the_writes_that_it_forwards)
{
    const bool is_revoked = _i / 2 == 0;
    prepare_forwarding();
    nodes[STALE].side = 1;
    if (is_revoked)
        delete_binding();
    if (_i % 2 == 0) {
        send_object(1, "", "POST", 4, "new", "");
        expect_statuses("201");
    }
    cluster_run(1000);
    reconnect();
    send_call(STALE, token, "GET", CORE "secrets/old", JSON, "");
    expect_statuses("200");
    send_forwarded_write(_i % 2, "new");
    expect_statuses(is_revoked ? "401 403" : "200 201");
}
END_TEST

static size_t containers_count;

static void add_container(void *context, const uint8_t pod_uid[static 16], const char *key,
                          struct bytes body, const char *target, const char *text,
                          void (*done)(void *user, const struct error *error), void *user)
{
    containers_count++;
    done(user, NULL);
}

/* The pod's node adds the container without a commit. The loop covers a pod on this node and on
 * another, and a user who has lost the access and one who has kept it. */
START_TEST(a_returning_node_confirms_a_debug_container_that_brings_trust)
{
    const bool is_revoked = _i / 2 == 0;
    const int node = _i % 2 == 0 ? STALE : 2;
    char pod[200];
    containers_count = 0;
    nodes[node].rig.host.exec.add_container = add_container;
    TEXT_FORMAT(pod,
                "{'metadata':{'name':'p'},'spec':{'nodeName':'n%d','containers':[{'name':'c',"
                "'image':'i'}]}}",
                node);
    as_root("POST", CORE "pods", pod);
    token[0] = '\0';
    give_credential();
    cluster_run(2000);
    nodes[STALE].side = 1;
    if (is_revoked)
        revoke_credential();
    cluster_run(1000);
    reconnect();
    send_call(STALE, token, "GET", CORE "pods/p", JSON, "");
    expect_statuses("200");
    send_call(STALE, token, "PATCH", CORE "pods/p/ephemeralcontainers",
              "application/strategic-merge-patch+json",
              "{'spec':{'ephemeralContainers':[{'name':'d','image':'i','securityContext':"
              "{'privileged':true}}]}}");
    expect_statuses(is_revoked ? "401" : "200");
    cluster_run(2000);
    ck_assert_uint_eq(containers_count, !is_revoked);
    ck_assert(trust_is_granted(nodes[1].rig.api, "default") == !is_revoked);
}
END_TEST

/* The apply changes nothing on this node, but would restore what the majority has removed. */
START_TEST(a_returning_node_does_not_apply_its_old_binding_again)
{
    static const char url[] = RBAC "clusterrolebindings/eve?fieldManager=m";
    static const char binding[] =
        "{" RBAC_VERSION "'kind':'ClusterRoleBinding'," BINDS(USER("eve"), "cluster-admin") "}";
    buf_auto_t expected = BUF_INIT;
    token[0] = '\0';
    obtain(ACCESS, "{'name':'eve','role':'none'}");
    send_call(1, "", "PATCH", url, APPLY_TYPE, binding);
    expect_statuses("201");
    cluster_run(2000);
    nodes[STALE].side = 1;
    if (_i == 0)
        delete_binding();
    else
        as_root("PUT", url, "{'metadata':{'name':'eve'}," BINDS("", "cluster-admin") "}");
    cluster_run(1000);
    describe_access(1, &expected);
    reconnect();
    send_call(STALE, token, "PATCH", url, APPLY_TYPE, binding);
    expect_statuses("401 403");
    expect_access(&expected);
}
END_TEST

/* The write learns of the deletion from the coordinator, and could then create the binding again.
 * The loop covers an apply and a creation on each node. */
START_TEST(a_concurrent_write_does_not_restore_the_binding_of_its_user)
{
    static const char url[] = RBAC "clusterrolebindings/eve?fieldManager=m&force=true";
    static const char binding[] =
        "{" RBAC_VERSION "'kind':'ClusterRoleBinding','metadata':{'name':'eve'}," BINDS(
            USER("eve"), "cluster-admin") "}";
    const int node = 1 + _i % NODES;
    token[0] = '\0';
    obtain(ACCESS, "{'name':'eve','role':'none'}");
    for (uint64_t offset_ms = 0; offset_ms < 8; offset_ms++) {
        as_root("POST", RBAC "clusterrolebindings", binding);
        cluster_run(1000);
        send_call(1, "", "DELETE", url, JSON, "");
        cluster_run(offset_ms);
        if (_i < NODES)
            send_call(node, token, "PATCH", url, APPLY_TYPE, binding);
        else
            send_call(node, token, "POST", RBAC "clusterrolebindings", JSON, binding);
        ck_assert_int_eq(await_status(&calls[0]), 200);
        expect_statuses("200 401 403 409");
        cluster_run(1000);
        send_call(node, token, "GET", CORE "secrets", JSON, "");
        expect_statuses("403");
    }
}
END_TEST

/* Only the origin of a forwarded write has the token, and it closes the tunnel when that is
 * revoked. The loop covers a tunnel that stays open, and one that closes while the write waits. */
START_TEST(a_forwarded_write_ends_when_its_origin_closes_the_tunnel)
{
    static const char body[] = "{\"metadata\":{\"name\":\"r\"},\"rules\":[]}";
    const bool is_closed = _i == 1;
    struct rig_connection tunnel;
    buf_auto_t text = BUF_INIT;
    buf_printf(&text,
               "POST " RBAC "clusterroles HTTP/1.1\r\nHost: x\r\nShoal-User: admin * eve\r\n"
               "Content-Type: " JSON "\r\nContent-Length: %zu\r\n\r\n%s",
               strlen(body), body);
    rig_connect_as(&nodes[1].rig, &tunnel, RIG_PEER);
    cluster_put(&tunnel, bytes_of_buf(&text));
    if (is_closed)
        api_connection_eof(tunnel.connection);
    cluster_run(1000);
    rig_hang_up(&tunnel);
    send_call(1, "", "GET", RBAC "clusterroles/r", JSON, "");
    expect_statuses(is_closed ? "404" : "200");
}
END_TEST

/* Any node would accept such a Secret. */
START_TEST(an_ordinary_secret_does_not_revive_a_token)
{
    char body[sizeof(token) + 100];
    give_token_secret();
    delete_token_secret();
    TEXT_FORMAT(body, "{'metadata':{'name':'ci'},'stringData':{'token':'%s'}}", token);
    as_root("POST", "/api/v1/namespaces/kube-system/secrets", body);
    send_call(1, token, "GET", CORE "secrets", JSON, "");
    expect_statuses("401");
}
END_TEST

START_TEST(a_tenant_with_many_bindings_does_not_hold_up_other_users)
{
    char tenant[sizeof(token)];
    token[0] = '\0';
    obtain(ACCESS, "{'name':'viewer','role':'admin','namespace':'default'}");
    TEXT_COPY(tenant, token);
    token[0] = '\0';
    give_credential();
    for (int i = 0; i < 40; i++)
        as_root("POST", RBAC "namespaces/default/rolebindings",
                "{'metadata':{'generateName':'b'}," BINDS(USER("viewer"), "view") "}");
    for (int i = 0; i < 40; i++)
        send_call(1, tenant, "POST", CORE "serviceaccounts/default/token", JSON, "{'spec':{}}");
    send_object(1, token, "POST", 0, "new", "");
    expect_statuses("201");
}
END_TEST

/* ---- The command */

START_TEST(a_revocation_names_the_nodes_that_have_not_confirmed_it)
{
    token[0] = '\0';
    give_credential();
    EXPECT_MATCH(shoal_exits(1, 1, NULL, "access revoke eve --check"), "knows of no revocation");
    nodes[STALE].side = 1;
    EXPECT_MATCH(SHOAL(1, "access revoke eve"),
                 "not confirmed the revocation: n5\n.*hostile.*\n  shoal node ban n5\n.*--check");
    EXPECT_MATCH(shoal_exits(1, 2, NULL, "access revoke eve --check"), "revocation: n5\n");
    nodes[STALE].side = 0;
    cluster_run(30000);
    EXPECT_MATCH(SHOAL(2, "access revoke eve --check"), "All nodes have confirmed");
    EXPECT_MATCH(shoal_exits(1, 2, NULL, "access revoke eva --check"), "knows of no revocation");
}
END_TEST

START_TEST(a_ban_keeps_out_what_the_user_has_applied)
{
    token[0] = '\0';
    give_credential();
    nodes[STALE].side = 1;
    SHOAL(1, "access revoke eve");
    send_call(STALE, token, "PATCH", CORE "configmaps/evil?fieldManager=m", APPLY_TYPE,
              "{'apiVersion':'v1','kind':'ConfigMap'}");
    expect_statuses("201");
    SHOAL(1, "node ban n5");
    EXPECT_MATCH(SHOAL(1, "access revoke eve --check"), "All nodes have confirmed");
    nodes[STALE].side = 0;
    cluster_run(60000);
    for (int n = 1; n < STALE; n++)
        EXPECT_MATCH(GET(n, CORE "configmaps/evil", ""), "^HTTP/1.1 404");
}
END_TEST

START_TEST(root_can_revoke_on_a_minority_and_is_not_told_to_ban_the_majority)
{
    token[0] = '\0';
    give_credential();
    nodes[STALE].side = 1;
    cluster_run(20000);
    const char *output = SHOAL(STALE, "access revoke eve");
    EXPECT_MATCH(output, "They include a majority of the voters");
    ck_assert_ptr_null(strstr(output, "shoal node ban"));
    send_call(STALE, token, "GET", CORE "secrets", JSON, "");
    expect_statuses("401");
}
END_TEST

START_TEST(a_user_who_revokes_their_own_credential_gets_a_response)
{
    token[0] = '\0';
    give_credential();
    nodes[1].rig.disk_is_slow = true;
    send_call(1, token, "DELETE", ACCESS "/eve", JSON, "");
    cluster_run(100);
    nodes[1].rig.disk_is_slow = false;
    expect_statuses("200");
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("revocations");
    tcase_add_loop_test(tcase, a_minority_gives_no_access, 0, 4);
    tcase_add_test(tcase, a_minority_accepts_a_manifest_whose_roles_are_unchanged);
    tcase_add_test(tcase, a_dry_run_returns_no_token);
    tcase_add_loop_test(tcase, a_token_can_use_only_the_routes_that_give_no_access_on_a_minority, 0,
                        2);
    tcase_add_loop_test(tcase, a_returning_node_does_not_rely_on_its_own_copy, 0,
                        ARRAY_LENGTH(revocations));
    tcase_add_loop_test(tcase, a_returning_node_confirms_the_writes_that_it_forwards, 0, 4);
    tcase_add_loop_test(tcase, a_returning_node_confirms_a_debug_container_that_brings_trust, 0, 4);
    tcase_add_loop_test(tcase, a_returning_node_does_not_apply_its_old_binding_again, 0, 2);
    tcase_add_loop_test(tcase, a_concurrent_write_does_not_restore_the_binding_of_its_user, 0,
                        2 * NODES);
    tcase_add_loop_test(tcase, a_forwarded_write_ends_when_its_origin_closes_the_tunnel, 0, 2);
    tcase_add_test(tcase, an_ordinary_secret_does_not_revive_a_token);
    tcase_add_test(tcase, a_tenant_with_many_bindings_does_not_hold_up_other_users);
    tcase_add_test(tcase, a_revocation_names_the_nodes_that_have_not_confirmed_it);
    tcase_add_test(tcase, a_ban_keeps_out_what_the_user_has_applied);
    tcase_add_test(tcase, root_can_revoke_on_a_minority_and_is_not_told_to_ban_the_majority);
    tcase_add_test(tcase, a_user_who_revokes_their_own_credential_gets_a_response);
    return cluster_main("cli/cluster_revocations", tcase);
}
