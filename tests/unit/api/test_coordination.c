/* Tests how the API responds when an object's coordinator is another node. That node is a second
 * core, whose own writes the test keeps from spreading. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/object/status_register.h"
#include "shoal/coordinator.h"
#include "src/api/events/events_internal.h"
#include "tests/unit/api/client.h"
#include "tests/unit/core/existing_object.h"

#define PEER_NODE   UINT64_C(0x22)
#define PACKETS_MAX 256
#define MAPS        "/api/v1/namespaces/default/configmaps"
#define JSON        "Content-Type: application/json\r\n"
#define MERGE       "Content-Type: application/merge-patch+json\r\n"
#define APPLY       "Content-Type: application/apply-patch+yaml\r\n"

static struct rig rig;
static struct core *peer;
static bool peer_is_silent;
static struct packet {
    bool stream;
    struct buf payload;
} packets[PACKETS_MAX]; /* On their way to the peer. */
static size_t packets_count;
static struct response response;
/* An object that the peer coordinates. */
static char name[16], key[100], url[200];

static struct address address_of(uint8_t number)
{
    return (struct address){.ip = {[10] = 0xff, 0xff, 10, 0, 0, number}, .port = 7600};
}

static void on_send(const struct effect *effect)
{
    if (peer_is_silent)
        return;
    ck_assert_uint_lt(packets_count, PACKETS_MAX);
    struct packet *packet = &packets[packets_count++];
    *packet = (struct packet){.stream = effect->kind == EFFECT_STREAM};
    buf_append(&packet->payload, effect->payload.data, effect->payload.size_bytes);
}

static void step_peer(const struct event *event, bool sends)
{
    struct effects effects;
    uint64_t sequence = 0;
    effects_init(&effects);
    core_step(peer, rig.now, event, &effects);
    for (size_t i = 0; i < effects.count; i++) {
        const struct effect *effect = &effects.items[i];
        bool stream = effect->kind == EFFECT_STREAM;
        if (effect->kind == EFFECT_PERSIST)
            sequence = effect->sequence;
        if (sends && (stream || effect->kind == EFFECT_DATAGRAM))
            rig_event(&rig, &(struct event){.kind = stream ? EVENT_STREAM : EVENT_DATAGRAM,
                                            .node = PEER_NODE,
                                            .address = address_of(2),
                                            .payload = effect->payload});
    }
    effects_fini(&effects);
    if (sequence != 0)
        step_peer(&(struct event){.kind = EVENT_PERSISTED, .sequence = sequence}, sends);
}

static void run(uint64_t duration_ms)
{
    for (uint64_t ms = 0; ms < duration_ms; ms++) {
        for (size_t i = 0; i < packets_count; i++) {
            const struct buf *payload = &packets[i].payload;
            step_peer(&(struct event){.kind = packets[i].stream ? EVENT_STREAM : EVENT_DATAGRAM,
                                      .node = RIG_NODE,
                                      .address = address_of(1),
                                      .payload = {payload->data, payload->size_bytes}},
                      true);
            buf_fini(&packets[i].payload);
        }
        packets_count = 0;
        if (!peer_is_silent && core_deadline(peer) <= rig.now.boot_ms)
            step_peer(&(struct event){.kind = EVENT_TIMER}, true);
        rig_turn(&rig, 1);
    }
}

/* Chooses an object of the resource that the peer coordinates. */
static void choose(const char *plural)
{
    for (int i = 0; i == 0 || core_coordinator(rig.core, key) != PEER_NODE; i++) {
        ck_assert_int_lt(i, 100);
        TEXT_FORMAT(name, "x%d", i);
        TEXT_FORMAT(key, "%s/default/%s", plural, name);
    }
    TEXT_FORMAT(url, "/api/v1/namespaces/default/%s/%s?fieldManager=test", plural, name);
}

static void setup(void)
{
    struct core_config config = {
        .self = {.node = PEER_NODE, .generation = 1, .name = {(const uint8_t *)"n2", 2}},
        .seeds = {address_of(1)},
        .seeds_count = 1};
    memcpy(config.self.address.ip, address_of(2).ip, 16);
    config.self.address.port = 7600;
    rig_init(&rig);
    rig.on_send = on_send;
    peer_is_silent = false;
    peer = core_new(&config, rig.now);
    step_peer(&(struct event){.kind = EVENT_START}, true);
    step_peer(&(struct event){.kind = EVENT_ADOPTION_DONE}, true);
    run(1500);
    ck_assert(core_has_synchronized(peer) && core_has_coordinators(rig.core));
    choose("configmaps");
}

static void teardown(void)
{
    run(1);
    rig.on_send = NULL;
    response_free(&response);
    core_free(peer);
    rig_fini(&rig);
    while (packets_count > 0)
        buf_fini(&packets[--packets_count].payload);
}

static void begin(struct rig_connection *connection, const char *method, const char *to,
                  const char *headers, const char *body)
{
    struct buf request = BUF_INIT;
    rig_connect(&rig, connection);
    buf_printf(&request, "%s %s HTTP/1.1\r\nHost: x\r\n%sContent-Length: %zu\r\n\r\n%s", method, to,
               headers, strlen(body), body);
    rig_put(connection, request.data, request.size_bytes);
    buf_fini(&request);
}

static void finish(struct rig_connection *connection, uint64_t at_most_ms, int status)
{
    for (uint64_t ms = 0; ms < at_most_ms && connection->output.size_bytes == 0; ms++)
        run(1);
    response_free(&response);
    take_response(connection, &response);
    rig_hang_up(connection);
    ck_assert_msg(response.status == status, "%d\n%s", response.status, response.text);
}

static void expect(const char *method, const char *to, const char *headers, const char *body,
                   int status)
{
    struct rig_connection connection;
    begin(&connection, method, to, headers, body);
    finish(&connection, 20, status);
}

/* Writes a version at the peer that the API's node does not receive. */
static void write_unseen(void)
{
    char body[200];
    int length = snprintf(body, sizeof(body),
                          "{\"apiVersion\":\"v1\",\"data\":{\"peer\":\"1\"},\"kind\":\"ConfigMap\","
                          "\"metadata\":{\"name\":\"%s\",\"namespace\":\"default\"}}",
                          name);
    run(500); /* Lets the gossip about earlier writes finish. */
    step_peer(&(struct event){.kind = EVENT_REQUEST,
                              .request = {.id = 1,
                                          .verb = CORE_APPLY,
                                          .key = key,
                                          .body = {(const uint8_t *)body, (size_t)length}}},
              false);
}

static void create(void)
{
    expect("PATCH", url, APPLY, "{apiVersion: v1, kind: ConfigMap}", 201);
    ck_assert_ptr_null(strstr(response.head, "Warning"));
}

START_TEST(a_patch_is_applied_again_to_the_newer_version)
{
    create();
    write_unseen();
    expect("PATCH", url, MERGE, "{\"data\":{\"own\":\"2\"}}", 200);
    ck_assert_str_eq(at(&response, "data.peer"), "1");
    ck_assert_str_eq(at(&response, "data.own"), "2");
}
END_TEST

/* The peer has admitted a tenant or a privileged pod, and this node has not heard of it. */
START_TEST(a_grant_and_a_change_of_trust_do_not_both_succeed)
{
    char body[300];
    struct rig_connection connection;
    const bool grants = _i % 2 == 0;
    for (int i = 0; i == 0 || core_coordinator(rig.core, key) != PEER_NODE; i++) {
        TEXT_FORMAT(name, "x%d", i);
        TEXT_FORMAT(key, "namespaces//%s", name);
    }
    TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"%s\"}}", name);
    expect("POST", "/api/v1/namespaces", JSON, body, 201);
    run(500);
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"v1\",\"kind\":\"Namespace\",\"metadata\":{\"annotations\":{"
                "\"shoal.dev/used-by\":\"%s\"},\"name\":\"%s\"}}",
                grants ? "administrators" : "tenants", name);
    step_peer(&(struct event){.kind = EVENT_REQUEST,
                              .request = {.id = 1,
                                          .verb = CORE_APPLY,
                                          .key = key,
                                          .body = {(const uint8_t *)body, strlen(body)}}},
              false);
    TEXT_FORMAT(url, "/api/v1/namespaces/%s/pods", name);
    TEXT_FORMAT(body, "{\"name\":\"e\",\"role\":\"edit\",\"namespace\":\"%s\"}", name);
    begin(&connection, "POST", grants ? "/shoal/v1/access" : url, JSON,
          grants ? body
                 : "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"hostPID\":true,\"containers\":[{"
                   "\"name\":\"c\",\"image\":\"i\"}]}}");
    finish(&connection, 20, 403);
}
END_TEST

START_TEST(an_outdated_resource_version_is_a_conflict)
{
    static const char *const formats[][3] = {
        {"PUT", JSON, "{\"metadata\":{\"resourceVersion\":\"@\"},\"data\":{\"own\":\"2\"}}"},
        {"PATCH", MERGE, "{\"metadata\":{\"resourceVersion\":\"@\"},\"data\":{\"own\":\"2\"}}"},
        {"DELETE", JSON, "{\"preconditions\":{\"resourceVersion\":\"@\"}}"},
    };
    char body[200];
    const char *format = formats[_i][2], *mark = strchr(format, '@');
    create();
    TEXT_FORMAT(body, "%.*s%s%s", (int)(mark - format), format,
                at(&response, "metadata.resourceVersion"), mark + 1);
    write_unseen();
    expect(formats[_i][0], url, formats[_i][1], body, 409);
    ck_assert_str_eq(at(&response, "reason"), "Conflict");
}
END_TEST

START_TEST(an_object_that_only_its_coordinator_has_exists)
{
    char body[100];
    expect("GET", url, "", "", 404);
    write_unseen();
    TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"%s\"}}", name);
    if (_i == 0)
        expect("GET", url, "", "", 200);
    else if (_i == 1)
        expect("PATCH", url, MERGE, "{\"data\":{\"own\":\"2\"}}", 200);
    else if (_i == 2)
        expect("DELETE", url, "", "", 200);
    else
        expect("POST", MAPS, JSON, body, 409);
}
END_TEST

START_TEST(a_plain_apply_outlasts_its_coordinator)
{
    struct rig_connection connection;
    peer_is_silent = true;
    begin(&connection, "PATCH", url, APPLY, "{apiVersion: v1, kind: ConfigMap}");
    run(500);
    ck_assert_uint_eq(connection.output.size_bytes, 0);
    finish(&connection, 5000, 201);
}
END_TEST

START_TEST(an_apply_can_insist_on_its_coordinator)
{
    struct rig_connection connection;
    char insisting[250];
    TEXT_FORMAT(insisting, "%s&coordinated=true", url);
    peer_is_silent = true;
    begin(&connection, "PATCH", insisting, APPLY, "{apiVersion: v1, kind: ConfigMap}");
    run(500);
    ck_assert_uint_eq(connection.output.size_bytes, 0);
    peer_is_silent = false;
    finish(&connection, 2000, 201);
    ck_assert_ptr_null(strstr(response.head, "Warning: 299"));
}
END_TEST

START_TEST(a_claim_waits_until_its_coordinator_is_declared_dead)
{
    struct rig_connection connection;
    choose("persistentvolumeclaims");
    peer_is_silent = true;
    begin(&connection, "PATCH", url, APPLY,
          "{apiVersion: v1, kind: PersistentVolumeClaim, spec: {accessModes: [ReadWriteOnce], "
          "resources: {requests: {storage: 1Gi}}}}");
    run(500);
    ck_assert_uint_eq(connection.output.size_bytes, 0);
    finish(&connection, 15000, 201);
}
END_TEST

/* ---- An object and its status */

#define CONDITION "\"status\":{\"conditions\":[{\"type\":\"Seen\",\"status\":\"True\"}]}"
#define LABEL     "\"labels\":{\"x\":\"y\"}"

static char version[24], status_key[MODEL_KEY_TEXT_BYTES_MAX], status_url[220];

/* Creates a Service that the peer coordinates, although the key of its status hashes to this node.
 */
static void create_service(void)
{
    choose("services");
    for (int i = 0; i == 0 || core_coordinator(rig.core, status_key) != RIG_NODE; i++) {
        ck_assert_int_lt(i, 30);
        if (i > 0)
            expect("DELETE", url, "", "", 200);
        expect("PATCH", url, APPLY, "{apiVersion: v1, kind: Service, spec: {ports: [{port: 80}]}}",
               201);
        (void)model_status_key("default", at(&response, "metadata.uid"), status_key);
    }
    run(500);
    expect("GET", url, "", "", 200);
    TEXT_COPY(version, at(&response, "metadata.resourceVersion"));
    TEXT_FORMAT(status_url, "/api/v1/namespaces/default/services/%s/status", name);
}

/* Starts a patch of the Service or of its status. An empty `precondition` is none. */
static void begin_patch(struct rig_connection *connection, bool of_status, const char *precondition)
{
    char body[200];
    TEXT_FORMAT(body, "{\"metadata\":{\"resourceVersion\":\"%s\"%s", precondition,
                of_status ? "}," CONDITION "}" : "," LABEL "}}");
    begin(connection, "PATCH", of_status ? status_url : url, MERGE, body);
}

static void assert_written(bool object, bool status)
{
    run(500);
    expect("GET", url, "", "", 200);
    ck_assert((strstr(response.text, LABEL) != NULL) == object);
    ck_assert((strstr(response.text, "Seen") != NULL) == status);
}

START_TEST(an_update_and_a_status_update_of_one_version_have_one_winner)
{
    struct rig_connection first, second;
    bool status_first = _i % 2 == 1, is_conditional = _i < 2;
    create_service();
    begin_patch(&first, status_first, version);
    begin_patch(&second, !status_first, is_conditional ? version : "");
    finish(&first, 20, 200);
    finish(&second, 20, is_conditional ? 409 : 200);
    assert_written(!status_first || !is_conditional, status_first || !is_conditional);
}
END_TEST

static void write_unseen_status(void)
{
    char body[300];
    TEXT_FORMAT(body, "{\"object\":\"%s\"," CONDITION "}", key);
    step_peer(&(struct event){.kind = EVENT_REQUEST,
                              .request = {.id = 1,
                                          .verb = CORE_APPLY,
                                          .key = status_key,
                                          .body = {(const uint8_t *)body, strlen(body)}}},
              false);
}

START_TEST(a_status_that_only_the_coordinator_has_is_a_conflict)
{
    static const char *const formats[][3] = {
        {"PATCH", MERGE, "{\"metadata\":{\"resourceVersion\":\"@\"," LABEL "}}"},
        {"PATCH", APPLY,
         "{apiVersion: v1, kind: Service, metadata: {resourceVersion: '@'}, "
         "spec: {ports: [{port: 80}]}}"},
        {"DELETE", JSON, "{\"preconditions\":{\"resourceVersion\":\"@\"}}"},
    };
    char body[300];
    const char *format = formats[_i % 3][2], *mark = strchr(format, '@');
    create_service();
    if (_i >= 3) /* After the handover, a write is proposed without a fetch. */
        run(30000);
    write_unseen_status();
    TEXT_FORMAT(body, "%.*s%s%s", (int)(mark - format), format, version, mark + 1);
    expect(formats[_i % 3][0], url, formats[_i % 3][1], body, 409);
    assert_written(false, true);
}
END_TEST

#define NO_CONDITIONS "\"status\":{\"conditions\":null}"

START_TEST(a_status_write_that_changes_nothing_here_asks_the_coordinator)
{
    const bool is_conditional = _i % 2 == 1;
    char body[200];
    create_service();
    if (_i >= 2) /* Ends the handover. */
        run(30000);
    TEXT_FORMAT(body, "{\"metadata\":{\"resourceVersion\":\"%s\"}," NO_CONDITIONS "}",
                is_conditional ? version : "");
    expect("PATCH", status_url, MERGE, body, 200);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), version);
    ck_assert_ptr_null(core_get(rig.core, status_key));
    write_unseen_status();
    expect("PATCH", status_url, MERGE, body, is_conditional ? 409 : 200);
    assert_written(false, is_conditional);
}
END_TEST

/* ---- Quotas */

static struct api_peer_callbacks tunnel;
static struct buf forwarded;

static int tunnel_open(void *context, uint64_t node, const struct api_peer_callbacks *callbacks,
                       void **ret_peer, struct error *error)
{
    ck_assert_uint_eq(node, PEER_NODE);
    tunnel = *callbacks;
    *ret_peer = &tunnel;
    return 0;
}

static int tunnel_write(void *context, void *handle, struct bytes data, struct error *error)
{
    buf_append(&forwarded, data.data, data.size_bytes);
    return 0;
}

/* Creates a namespace that `node` coordinates, with a quota of one Secret. Sets `name` to its name,
 * and `url` to its Secrets. */
static void create_quota(uint64_t node)
{
    char body[100];
    for (int i = 0; i == 0 || core_coordinator(rig.core, key) != node; i++) {
        TEXT_FORMAT(name, "n%d", i);
        TEXT_FORMAT(key, "namespaces//%s", name);
    }
    TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"%s\"}}", name);
    expect("POST", "/api/v1/namespaces", JSON, body, 201);
    TEXT_FORMAT(url, "/api/v1/namespaces/%s/resourcequotas", name);
    expect("POST", url, JSON, "{metadata: {name: q}, spec: {hard: {secrets: 1}}}", 201);
    TEXT_FORMAT(url, "/api/v1/namespaces/%s/secrets", name);
}

START_TEST(concurrent_writes_do_not_share_the_last_unit_of_a_quota)
{
    struct rig_connection first, second;
    create_quota(RIG_NODE);
    begin(&first, "POST", url, JSON, "{metadata: {name: a}}");
    begin(&second, "POST", url, JSON, "{metadata: {name: b}}");
    finish(&first, 20, 201);
    finish(&second, 20, 403);
}
END_TEST

START_TEST(only_writes_that_raise_usage_go_to_the_coordinator_of_the_namespace)
{
    struct rig_connection connection;
    char other[250];
    rig.host.peers.open = tunnel_open;
    rig.host.peers.write = tunnel_write;
    create_quota(PEER_NODE);
    TEXT_FORMAT(other, "/api/v1/namespaces/%s/configmaps", name);
    expect("POST", other, JSON, "{metadata: {name: a}}", 201);
    begin(&connection, "POST", url, JSON "User-Agent: tool/1\r\n", "{metadata: {name: a}}");
    ck_assert_ptr_nonnull(strstr(buf_text(&forwarded), "User-Agent: tool/1\r\n"));
    tunnel.on_closed(tunnel.context, NULL);
    api_flush(rig.api);
    finish(&connection, 1, 502);
    /* A plain apply is checked locally if the coordinator does not respond. */
    TEXT_FORMAT(other, "%s/a?fieldManager=test", url);
    begin(&connection, "PATCH", other, APPLY, "{apiVersion: v1, kind: Secret}");
    tunnel.on_closed(tunnel.context, NULL);
    api_flush(rig.api);
    finish(&connection, 20, 201);
    ck_assert_ptr_nonnull(strstr(response.head, "quotas by itself"));
    buf_fini(&forwarded);
}
END_TEST

START_TEST(a_node_that_cannot_connect_to_the_coordinator_checks_the_quota)
{
    struct rig_connection connection;
    rig.host.peers.open = tunnel_open;
    rig.host.peers.write = tunnel_write;
    create_quota(PEER_NODE);
    begin(&connection, "POST", url, JSON, "{metadata: {name: a}}");
    tunnel.on_closed(tunnel.context, &(struct error){.code = ERROR_NOT_FOUND});
    api_flush(rig.api);
    finish(&connection, 20, 201);
    ck_assert_ptr_nonnull(strstr(response.head, "quotas by itself"));
    expect("POST", url, JSON, "{metadata: {name: b}}", 403);
    buf_fini(&forwarded);
}
END_TEST

/* ---- Events */

static void tunnel_close(void *context, void *handle)
{
}

/* Sends the forwarded request to this node, which acts as the holder. */
static void serve_forwarded(bool responds)
{
    struct rig_connection holder;
    const struct api_peer_callbacks callbacks = tunnel;
    rig_connect_as(&rig, &holder, RIG_PEER);
    rig_put(&holder, forwarded.data, forwarded.size_bytes);
    buf_clear(&forwarded);
    if (responds)
        callbacks.on_data(callbacks.context,
                          (struct bytes){holder.output.data, holder.output.size_bytes});
    rig_hang_up(&holder);
    callbacks.on_closed(callbacks.context, NULL);
    api_flush(rig.api);
}

enum { HOLDER_IS_SLOW, CONNECTION_FAILS, RESPONSE_IS_LOST, HOLDER_DIES, HOLDER_FAULTS_COUNT };

/* Creates a namespace whose first holder is the peer. Sets `name` to its name, and `url` to its
 * Events. */
static void create_event_namespace(void)
{
    char body[200];
    rig.host.peers.open = tunnel_open;
    rig.host.peers.write = tunnel_write;
    rig.host.peers.close = tunnel_close;
    for (int i = 0; i == 0 || holders_of(rig.api, name).nodes[0] != PEER_NODE; i++)
        TEXT_FORMAT(name, "n%d", i);
    TEXT_FORMAT(body, "{metadata: {name: %s}}", name);
    expect("POST", "/api/v1/namespaces", JSON, body, 201);
    TEXT_FORMAT(url, "/api/v1/namespaces/%s/events", name);
}

START_TEST(an_event_is_not_missing_because_its_holder_is_slow)
{
    struct rig_connection connection;
    char event[220];
    create_event_namespace();
    TEXT_FORMAT(event, "%s/e", url);
    begin(&connection, "GET", event, "", "");
    buf_clear(&forwarded);
    run(2500);
    ck_assert_uint_eq(connection.output.size_bytes, 0);
    serve_forwarded(true);
    finish(&connection, 20, 404);
    buf_fini(&forwarded);
}
END_TEST

START_TEST(a_write_of_an_event_survives_a_fault_of_its_holder)
{
    struct rig_connection connection;
    char body[200];
    create_event_namespace();
    TEXT_FORMAT(body, "{metadata: {name: e}, involvedObject: {namespace: %s}}", name);
    begin(&connection, "POST", url, JSON, body);
    if (_i == RESPONSE_IS_LOST)
        serve_forwarded(false);
    else if (_i == CONNECTION_FAILS)
        tunnel.on_closed(tunnel.context, &(struct error){.code = ERROR_UNAVAILABLE});
    peer_is_silent = _i == HOLDER_DIES;
    /* Skip this node's own deliveries. */
    for (int ms = 0;
         !peer_is_silent && (ms == 0 || !string_has_prefix(buf_text(&forwarded), "PUT")); ms++) {
        ck_assert_int_lt(ms, 3000);
        buf_clear(&forwarded);
        run(1);
    }
    if (!peer_is_silent)
        serve_forwarded(true);
    finish(&connection, 15000, 201);
    buf_fini(&forwarded);
}
END_TEST

/* ---- Custom resources */

static char definition[600];

static void request_unseen(enum core_verb verb, const char *at, const char *body)
{
    step_peer(&(struct event){.kind = EVENT_REQUEST,
                              .request = {.id = 1,
                                          .verb = verb,
                                          .key = at,
                                          .body = {(const uint8_t *)body, strlen(body)}}},
              false);
}

/* Chooses a definition that the peer coordinates, and writes it there. Sets `url` to its objects.
 */
static void define_unseen(void)
{
    for (int i = 0; i == 0 || core_coordinator(rig.core, key) != PEER_NODE; i++) {
        TEXT_FORMAT(name, "x%d", i);
        TEXT_FORMAT(key, "customresourcedefinitions.apiextensions.k8s.io//%s.a.io", name);
    }
    TEXT_FORMAT(definition,
                "{\"apiVersion\":\"apiextensions.k8s.io/v1\",\"kind\":"
                "\"CustomResourceDefinition\",\"metadata\":{\"name\":\"%s.a.io\"},\"spec\":{"
                "\"group\":\"a.io\",\"names\":{\"kind\":\"X\",\"listKind\":\"XList\",\"plural\":"
                "\"%s\",\"singular\":\"x\"},\"scope\":\"Cluster\",\"versions\":[{\"name\":"
                "\"v1\",\"served\":true,\"storage\":true}]}}",
                name, name);
    TEXT_FORMAT(url, "/apis/a.io/v1/%s", name);
    request_unseen(CORE_CREATE, key, definition);
}

START_TEST(a_definition_that_arrives_after_its_objects_is_fetched)
{
    rig_store(&rig, "custom:X.a.io//early",
              "{\"apiVersion\":\"a.io/v1\",\"kind\":\"X\",\"metadata\":{\"name\":\"early\"}}");
    run(500);
    define_unseen();
    expect("GET", url, "", "", 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"early\""));
    expect("GET", "/apis/a.io/v1/absent", "", "", 404);
}
END_TEST

START_TEST(an_object_survives_if_its_node_missed_the_recreation_of_its_definition)
{
    define_unseen();
    expect("GET", url, "", "", 200);
    run(500);
    struct store_object before = existing_object(rig.core, key);
    request_unseen(CORE_DELETE, key, "");
    request_unseen(CORE_REPLACE, key, definition); /* Removes the finalizer. */
    request_unseen(CORE_CREATE, key, definition);
    expect("POST", url, JSON, "{metadata: {name: new}}", 201);
    run(8000);
    struct store_object after = existing_object(rig.core, key);
    ck_assert_mem_ne(before.uid, after.uid, sizeof(after.uid));
    expect("GET", url, "", "", 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"new\""));
}
END_TEST

/* ---- Admission */

#define CONFIGURATIONS "/apis/admissionregistration.k8s.io/v1/"
#define DEAD_WEBHOOK                                                                               \
    "{metadata: {name: a}, webhooks: [{name: a.example.com, clientConfig: {url: "                  \
    "'https://hooks.example.com'}, sideEffects: None, admissionReviewVersions: [v1], rules: "      \
    "[{operations: [CREATE], apiGroups: [''], apiVersions: [v1], resources: [secrets, "            \
    "pods/eviction]}]}]}"

START_TEST(a_forwarded_write_is_not_reviewed_here)
{
    struct rig_connection connection;
    rig.host.peers.open = tunnel_open;
    rig.host.peers.write = tunnel_write;
    create_quota(PEER_NODE);
    expect("POST",
           _i == 0 ? CONFIGURATIONS "mutatingwebhookconfigurations"
                   : CONFIGURATIONS "validatingwebhookconfigurations",
           JSON, DEAD_WEBHOOK, 201);
    buf_clear(&forwarded);
    begin(&connection, "POST", url, JSON, "{metadata: {name: a}}");
    ck_assert_ptr_nonnull(strstr(buf_text(&forwarded), "/secrets"));
    tunnel.on_closed(tunnel.context, NULL);
    api_flush(rig.api);
    finish(&connection, 1, 502);
    buf_fini(&forwarded);
}
END_TEST

START_TEST(a_forwarded_eviction_is_not_reviewed_here)
{
    static const char budgets[] = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
    struct rig_connection connection;
    rig.host.peers.open = tunnel_open;
    rig.host.peers.write = tunnel_write;
    expect("POST", PODS, JSON,
           "{metadata: {name: a}, spec: {nodeName: n1, containers: [{name: a, image: 'a:1'}]}}",
           201);
    run(500);
    expect("POST", CONFIGURATIONS "validatingwebhookconfigurations", JSON, DEAD_WEBHOOK, 201);
    /* The UID of a budget decides which node coordinates it. */
    for (int i = 0; strstr(buf_text(&forwarded), "/eviction") == NULL; i++) {
        ck_assert_int_lt(i, 30);
        if (i > 0)
            finish(&connection, 20, 500);
        expect("DELETE", budgets, "", "", 200);
        expect("POST", budgets, JSON, "{metadata: {name: b}, spec: {selector: {}}}", 201);
        begin(&connection, "POST", PODS "/a/eviction", JSON, "{metadata: {name: a}}");
    }
    tunnel.on_closed(tunnel.context, NULL);
    api_flush(rig.api);
    finish(&connection, 1, 502);
    buf_fini(&forwarded);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/coordination");
    TCase *tcase = tcase_create("coordination");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_patch_is_applied_again_to_the_newer_version);
    tcase_add_loop_test(tcase, an_outdated_resource_version_is_a_conflict, 0, 3);
    tcase_add_loop_test(tcase, an_object_that_only_its_coordinator_has_exists, 0, 4);
    tcase_add_test(tcase, a_plain_apply_outlasts_its_coordinator);
    tcase_add_test(tcase, an_apply_can_insist_on_its_coordinator);
    tcase_add_test(tcase, a_claim_waits_until_its_coordinator_is_declared_dead);
    tcase_add_loop_test(tcase, an_update_and_a_status_update_of_one_version_have_one_winner, 0, 4);
    tcase_add_loop_test(tcase, a_status_that_only_the_coordinator_has_is_a_conflict, 0, 4);
    tcase_add_loop_test(tcase, a_status_write_that_changes_nothing_here_asks_the_coordinator, 0, 4);
    tcase_add_test(tcase, concurrent_writes_do_not_share_the_last_unit_of_a_quota);
    tcase_add_test(tcase, a_node_that_cannot_connect_to_the_coordinator_checks_the_quota);
    tcase_add_test(tcase, only_writes_that_raise_usage_go_to_the_coordinator_of_the_namespace);
    tcase_add_loop_test(tcase, a_write_of_an_event_survives_a_fault_of_its_holder, 0,
                        HOLDER_FAULTS_COUNT);
    tcase_add_test(tcase, an_event_is_not_missing_because_its_holder_is_slow);
    tcase_add_test(tcase, a_definition_that_arrives_after_its_objects_is_fetched);
    tcase_add_test(tcase, an_object_survives_if_its_node_missed_the_recreation_of_its_definition);
    tcase_add_loop_test(tcase, a_forwarded_write_is_not_reviewed_here, 0, 2);
    tcase_add_test(tcase, a_forwarded_eviction_is_not_reviewed_here);
    tcase_add_loop_test(tcase, a_grant_and_a_change_of_trust_do_not_both_succeed, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
