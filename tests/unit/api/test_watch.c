/* Tests list and watch sequences: a client lists, watches from that revision, and resumes after a
 * disconnect, possibly on another node. */
#include <check.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/changes/change_log.h"
#include "src/api/changes/changes.h"
#include "src/api/watch/flush.h"
#include "tests/unit/api/watcher.h"
#include "tests/unit/core/existing_object.h"

#define CONFIGS "/api/v1/namespaces/lab/configmaps"
#define SECRETS "/api/v1/namespaces/lab/secrets"
#define TIER_X  "&labelSelector=tier%3Dx"
#define ACCEPT_METADATA                                                                            \
    "Accept: application/vnd.kubernetes.protobuf;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,"     \
    "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json\r\n"

static struct rig rig;
static struct response response;
static struct rig_connection watch;
static json_t *events; /* From the last `expect`. */
static bool ended;
static char revision[32]; /* From the last `keep_revision`. */

/* Writes do not wait for the second node, which never answers. */
static void again(const char *method, const char *url, const char *body, int status)
{
    char local[256];
    TEXT_FORMAT(local, "%s%s", url, method[0] != 'G' ? "?ack=local" : "");
    response_free(&response);
    EXPECT(&rig, method, local, body, status, &response);
}

static void pass(uint64_t ms)
{
    rig.now.boot_ms += ms;
    rig.now.wall_ms += ms;
    rig_turn(&rig, 1);
}

static void setup(void)
{
    rig_init(&rig);
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"lab\"}}", 201);
    pass(120000);
}

static void teardown(void)
{
    change_log_validate(rig.api->change_log);
    if (watch.connection != NULL)
        rig_hang_up(&watch);
    json_decref(events);
    events = NULL;
    response_free(&response);
    rig_fini(&rig);
}

static void write_config(const char *method, const char *name, const char *tier)
{
    static unsigned count;
    char url[128], body[512];
    TEXT_FORMAT(url, "%s%s%s", CONFIGS, method[1] == 'U' ? "/" : "", method[1] == 'U' ? name : "");
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"name\":\"%s\","
                "\"labels\":{\"tier\":\"%s\"}},\"data\":{\"a\":\"%s\",\"n\":\"%u\"}}",
                name, tier, tier, count++);
    again(method, url, body, method[1] == 'U' ? 200 : 201);
}

/* Stores a ConfigMap as a write through another node would. */
static void receive_config(const char *name, const char *tier)
{
    char key[128], body[256];
    TEXT_FORMAT(key, "configmaps/lab/%s", name);
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"labels\":{"
                "\"tier\":\"%s\"},\"name\":\"%s\",\"namespace\":\"lab\"}}",
                tier, name);
    rig_store(&rig, key, body);
    rig_turn(&rig, 5);
}

static void set_peer(enum wire_member_status status)
{
    struct buf payload = BUF_INIT;
    struct wire_member member;
    wire_member_init(&member);
    member.node = 0x22;
    member.generation = 1;
    member.incarnation = status == WIRE_MEMBER_STATUS_LEFT;
    member.status = status;
    member.name = (struct bytes){(const uint8_t *)"n2", 2};
    member.address =
        (struct wire_address){.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = 2}, .port = 7600};
    wire_put_member(&payload, &member);
    rig_datagram(&rig, member.node, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
}

/* Adds a peer that is cut off, so that writes do not wait for it. */
static void add_unreachable_peer(void)
{
    struct core_member member = {.status = CORE_MEMBER_ALIVE};
    set_peer(WIRE_MEMBER_STATUS_ALIVE);
    for (int i = 0; member.status != CORE_MEMBER_DEAD; i++) {
        ck_assert_int_lt(i, 600);
        rig_turn(&rig, 100);
        ck_assert(core_member(rig.core, 0x22, &member));
    }
}

static void keep_revision(const json_t *object)
{
    TEXT_COPY(revision, field_text(object, "metadata.resourceVersion"));
}

static void list(const char *url)
{
    again("GET", url, NULL, 200);
    keep_revision(response.json);
}

/* Sets `revision` to that of a list that another node serves now. */
static void list_elsewhere(void)
{
    TEXT_FORMAT(revision, "%" PRIu64, rig.now.wall_ms << 16 | 0x8001);
}

static void begin_with(const char *url, const char *query, const char *headers)
{
    if (watch.connection != NULL)
        rig_hang_up(&watch);
    watcher_open(&rig, &watch, url, query, headers);
    rig_turn(&rig, 5);
}

static void resume(const char *url, const char *query)
{
    char all[256];
    TEXT_FORMAT(all, "%s&resourceVersion=%s", query, revision);
    begin_with(url, all, "");
}

/* Compares the new events with a summary such as "ADDED/a DELETED/b". It ignores the ConfigMap that
 * every namespace has. */
#define expect(wanted) ck_assert_str_eq(summary(), wanted)
static const char *summary(void)
{
    static char text[4096];
    json_decref(events);
    events = watcher_take(&watch, &ended);
    text[0] = '\0';
    for (size_t i = 0; i < json_array_size(events);) {
        const json_t *event = json_array_get(events, i);
        const char *name = field_text(event, "object.metadata.name");
        size_t used = strlen(text);
        if (string_equal(name, "kube-root-ca.crt")) {
            json_array_remove(events, i);
            continue;
        }
        snprintf(text + used, sizeof(text) - used, "%s%s%s%s", i++ > 0 ? " " : "",
                 field_text(event, "type"), name[0] != '\0' ? "/" : "", name);
    }
    return text;
}

static json_t *object_of(size_t index)
{
    return json_object_get(json_array_get(events, index), "object");
}

static void expect_expired(void)
{
    expect("ERROR");
    ck_assert_int_eq(field_number(object_of(0), "code", 0), 410);
    ck_assert_str_eq(field_text(object_of(0), "reason"), "Expired");
    ck_assert(ended);
}

/* ---- Resuming on the same node */

START_TEST(a_watch_reports_every_change_after_a_list)
{
    write_config("POST", "a", "x");
    list(CONFIGS);
    write_config("POST", "b", "x");
    write_config("PUT", "a", "y");
    write_config("PUT", "a", "z");
    json_t *written = json_incref(response.json);
    again("DELETE", CONFIGS "/a", NULL, 200);
    write_config("POST", "a", "x");
    resume(CONFIGS, "");
    expect("ADDED/b MODIFIED/a MODIFIED/a DELETED/a ADDED/a");
    ck_assert_str_eq(field_text(object_of(1), "data.a"), "y");
    ck_assert(json_equal(object_of(2), written));
    ck_assert_str_eq(field_text(object_of(3), "data.a"), "z");
    json_decref(written);
}
END_TEST

START_TEST(an_event_is_sent_without_waiting_for_a_timer)
{
    begin_with(CONFIGS, "", "");
    for (int i = 0; i < 3; i++) {
        struct rig_connection writer;
        char body[64];
        TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"c%d\"}}", i);
        rig_connect(&rig, &writer);
        put_request(&writer, "POST", CONFIGS, "", body);
        rig_hang_up(&writer);
    }
    expect("ADDED/c0 ADDED/c1 ADDED/c2");
}
END_TEST

/* The loop runs without and with a second node. */
START_TEST(a_watch_resumes_after_any_write_or_event)
{
    if (_i == 1)
        add_unreachable_peer();
    write_config("POST", "a", "x");
    write_config("POST", "b", "x");
    keep_revision(response.json);
    write_config("PUT", "a", "y");
    again("DELETE", CONFIGS "/a", NULL, 200);
    receive_config("c", "x");
    again("DELETE", CONFIGS "/b", NULL, 200);
    static const char *const rests[] = {"MODIFIED/a DELETED/a ADDED/c DELETED/b",
                                        "DELETED/a ADDED/c DELETED/b", "ADDED/c DELETED/b",
                                        "DELETED/b", ""};
    for (size_t i = 0; i < 5; i++) {
        resume(CONFIGS, "");
        expect(rests[i]);
        keep_revision(object_of(0));
    }
}
END_TEST

/* The last initial event is an object that the log never had. */
START_TEST(a_watch_resumes_after_its_initial_events)
{
    receive_config("z", "x");
    pass(120000);
    begin_with(CONFIGS, "", "");
    expect("ADDED/z");
    keep_revision(object_of(0));
    write_config("POST", "a", "x");
    write_config("PUT", "a", "y");
    resume(CONFIGS, "");
    expect("ADDED/a MODIFIED/a");
}
END_TEST

START_TEST(a_revision_that_is_too_old_has_expired)
{
    begin_with(CONFIGS, "&resourceVersion=17", "");
    expect_expired();
    again("GET", CONFIGS "?watch=1&resourceVersion=x", NULL, 400);
    list(CONFIGS);
    pass(CHANGE_LOG_KEEP_MS + 1);
    resume(CONFIGS, ""); /* Nothing has changed. */
    expect("");
    rig_hang_up(&watch);
    pass(CHANGE_LOG_KEEP_MS + 1);
    receive_config("a", "x");
    resume(CONFIGS, "");
    expect_expired();
}
END_TEST

START_TEST(a_watch_of_one_object_catches_up_without_the_log)
{
    receive_config("a", "x");
    list(CONFIGS "/a");
    receive_config("a", "y");
    resume(CONFIGS, "&fieldSelector=metadata.name%3Da");
    expect("MODIFIED/a");
}
END_TEST

/* ---- Resuming on another node */

/* Only the node that served a list knows which changes the client has seen. */
START_TEST(a_list_of_a_node_that_is_gone_has_expired)
{
    add_unreachable_peer();
    list(CONFIGS);
    pass(120000);
    list_elsewhere();
    resume(CONFIGS, "");
    expect_expired();
}
END_TEST

/* The client may have received "b" from a node that had not seen "a" yet. It makes no difference
 * that this node sent "b" to another client, or that another client wrote it here. */
START_TEST(an_event_from_another_node_has_expired)
{
    char query[64];
    add_unreachable_peer();
    begin_with(CONFIGS, "", "");
    receive_config("a", "x");
    if (_i == 0)
        receive_config("b", "x");
    else
        write_config("POST", "b", "x");
    expect("ADDED/a ADDED/b");
    keep_revision(object_of(1));
    TEXT_FORMAT(query, "&resourceVersion=%s", revision);
    begin_with(CONFIGS, query, "User-Agent: other\r\n");
    expect_expired();
    resume(CONFIGS, "");
    expect("");
}
END_TEST

START_TEST(a_watch_resumes_after_a_get)
{
    add_unreachable_peer();
    list(CONFIGS);
    receive_config("a", "x");
    list(CONFIGS "/a");
    receive_config("b", "x");
    resume(CONFIGS, "");
    expect("ADDED/b");
}
END_TEST

/* A client with the same user agent may have received the event from the node that returned. */
START_TEST(an_event_from_before_a_node_appeared_has_expired)
{
    write_config("POST", "a", "x");
    keep_revision(response.json);
    pass(10);
    set_peer(WIRE_MEMBER_STATUS_ALIVE);
    resume(CONFIGS, "");
    expect_expired();
}
END_TEST

/* Stores a ConfigMap as a write through node 0x22 at this time would. */
static void receive_version(const char *name, uint64_t wall_ms)
{
    char key[128], body[256];
    struct wire_object object;
    struct buf payload = BUF_INIT;
    TEXT_FORMAT(key, "configmaps/lab/%s", name);
    TEXT_FORMAT(body, "{\"metadata\":{\"name\":\"%s\",\"namespace\":\"lab\"}}", name);
    wire_object_init(&object);
    object.key = bytes_of_string(key);
    object.version = (struct wire_version){.hlc = wall_ms << 16, .node = 0x22};
    object.uid[0] = (uint8_t)name[0];
    object.generation = 1;
    object.created_wall_ms = wall_ms;
    object.body = bytes_of_string(body);
    wire_put_object(&payload, &object);
    rig_datagram(&rig, 0x22, bytes_of_buf(&payload));
    rig_turn(&rig, 5);
    buf_fini(&payload);
}

START_TEST(an_event_that_arrived_late_has_expired)
{
    add_unreachable_peer();
    begin_with(CONFIGS, "", "");
    receive_version("a", rig.now.wall_ms - 30000);
    expect("ADDED/a");
    keep_revision(object_of(0));
    resume(CONFIGS, "");
    expect_expired();
}
END_TEST

/* The agent's previous run may have served that revision, after other changes than this one has. */
START_TEST(a_revision_from_before_a_restart_has_expired)
{
    const bool is_old = _i == 0;
    list(CONFIGS);
    receive_version("a", rig.now.wall_ms - (is_old ? 130000 : 110000));
    list(CONFIGS);
    keep_revision(json_array_get(json_object_get(response.json, "items"), 0));
    resume(CONFIGS, "");
    if (is_old)
        expect_expired();
    else
        expect("");
}
END_TEST

START_TEST(a_revision_of_two_events_has_expired)
{
    const uint64_t wall_ms = rig.now.wall_ms;
    begin_with(CONFIGS, "", "");
    receive_version("a", wall_ms);
    receive_version("b", wall_ms);
    expect("ADDED/a ADDED/b");
    keep_revision(object_of(1));
    resume(CONFIGS, "");
    expect_expired();
}
END_TEST

START_TEST(a_bookmark_follows_the_events_in_a_cluster)
{
    add_unreachable_peer();
    list(CONFIGS);
    resume(CONFIGS, "&allowWatchBookmarks=true");
    write_config("POST", "a", "x");
    expect("ADDED/a BOOKMARK");
    pass(1000);
    expect("");
}
END_TEST

/* ---- Selectors */

START_TEST(an_object_is_added_and_deleted_as_it_matches)
{
    receive_config("a", "x");
    receive_config("b", "y");
    receive_config("c", "y");
    if (_i == 0)
        begin_with(CONFIGS, TIER_X, "");
    else
        list(CONFIGS "?" TIER_X);
    write_config("PUT", "b", "x");
    write_config("PUT", "a", "y");
    json_t *written = json_incref(field_at(response.json, "metadata.resourceVersion"));
    write_config("PUT", "a", "z");
    write_config("PUT", "c", "z");
    again("DELETE", CONFIGS "/c", NULL, 200);
    again("DELETE", CONFIGS "/b", NULL, 200);
    if (_i == 1)
        resume(CONFIGS, TIER_X);
    expect(_i == 0 ? "ADDED/a ADDED/b DELETED/a DELETED/b" : "ADDED/b DELETED/a DELETED/b");
    const json_t *unselected = object_of(_i == 0 ? 2 : 1);
    ck_assert_str_eq(field_text(unselected, "metadata.labels.tier"), "x");
    ck_assert(json_equal(field_at(unselected, "metadata.resourceVersion"), written));
    json_decref(written);
}
END_TEST

static size_t count_of(const char *type)
{
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(events); i++)
        count += string_equal(field_text(json_array_get(events, i), "type"), type);
    return count;
}

/* The template, and with it the labels, is gone before the pods are. */
START_TEST(pods_that_are_deleted_with_their_workload_are_reported)
{
    static const char *const selectors[] = {"&labelSelector=app%3Da", "",
                                            "&fieldSelector=status.phase%3DRunning"};
    char url[128];
    again("POST", DEPLOYMENTS, DEPLOYMENT("a", 2), 201);
    rig_turn(&rig, 3000);
    TEXT_FORMAT(url, PODS "?%s", selectors[_i]);
    list(url);
    json_t *known = json_object();
    watcher_add_items(known, response.json);
    ck_assert_uint_eq(json_object_size(known), 2);
    again("DELETE", DEPLOYMENTS "/a", NULL, 200);
    rig_turn(&rig, 3000);
    resume(PODS, selectors[_i]);
    (void)summary();
    ck_assert_uint_eq(count_of("DELETED"), 2);
    for (size_t i = 0; i < json_array_size(events); i++) {
        const json_t *listed = json_object_get(known, field_text(object_of(i), "metadata.name"));
        ck_assert_str_eq(field_text(object_of(i), "metadata.uid"),
                         field_text(listed, "metadata.uid"));
    }
    json_decref(known);
}
END_TEST

static void store_large(const char *name)
{
    char key[64];
    buf_auto_t body = BUF_INIT;
    TEXT_FORMAT(key, "configmaps/lab/%s", name);
    buf_printf(&body,
               "{\"apiVersion\":\"v1\",\"data\":{\"a\":\"%900000s\"},\"kind\":\"ConfigMap\","
               "\"metadata\":{\"name\":\"%s\",\"namespace\":\"lab\"}}",
               "", name);
    rig_store(&rig, key, buf_text(&body));
}

/* The log has no change of any of these objects. */
static const struct {
    const char *url, *name, *deleted_url;
} last_states[] = {
    {CONFIGS, "large", CONFIGS "/large"},
    {"/api/v1/namespaces/lab/endpoints", "s", "/api/v1/namespaces/lab/services/s"},
    {"/apis/discovery.k8s.io/v1/namespaces/lab/endpointslices", "s-0",
     "/api/v1/namespaces/lab/services/s"},
    {"/api/v1/namespaces/lab/serviceaccounts", "default", "/api/v1/namespaces/lab"},
};

START_TEST(a_deleted_object_has_its_last_state)
{
    json_auto_t *known = json_object();
    store_large("large");
    again("POST", "/api/v1/namespaces/lab/services",
          "{\"metadata\":{\"name\":\"s\"},\"spec\":{\"selector\":{\"a\":\"b\"},\"ports\":[{"
          "\"port\":80}]}}",
          201);
    rig_turn(&rig, 1000);
    api_services_changed(rig.api);
    list(last_states[_i].url);
    watcher_add_items(known, response.json);
    resume(last_states[_i].url, "");
    again("DELETE", last_states[_i].deleted_url, NULL, 200);
    rig_skip(&rig, 20000);
    api_services_changed(rig.api);
    rig_turn(&rig, 5);
    (void)summary();
    ck_assert_uint_eq(count_of("DELETED"), 1);
    json_t *listed = json_object_get(known, last_states[_i].name);
    json_t *last = json_object_get(json_array_get(events, json_array_size(events) - 1), "object");
    json_object_set(field_at(last, "metadata"), "resourceVersion",
                    field_at(listed, "metadata.resourceVersion"));
    ck_assert(json_equal(last, listed));
}
END_TEST

/* The effects of one step cannot hold all these objects. */
START_TEST(too_many_last_states_expire_the_watch)
{
    buf_auto_t payload = BUF_INIT;
    for (int i = 0; i < 45; i++) {
        char name[8], key[64];
        TEXT_FORMAT(name, "c%d", i);
        TEXT_FORMAT(key, "configmaps/lab/%s", name);
        store_large(name);
        const struct store_object stored = existing_object(rig.core, key);
        struct wire_object tombstone = {.key = bytes_of_string(key),
                                        .version = {.hlc = stored.version.hlc + 1, .node = 0x22},
                                        .generation = 1,
                                        .created_wall_ms = stored.created_wall_ms,
                                        .deleted = true};
        memcpy(tombstone.uid, stored.uid, sizeof(tombstone.uid));
        wire_put_object(&payload, &tombstone);
    }
    set_peer(WIRE_MEMBER_STATUS_ALIVE);
    list(CONFIGS "?labelSelector=none");
    resume(CONFIGS, "");
    rig_event(&rig, &(struct event){
                        .kind = EVENT_STREAM, .node = 0x22, .payload = bytes_of_buf(&payload)});
    rig_turn(&rig, 5);
    ck_assert_ptr_null(core_get(rig.core, "configmaps/lab/c44"));
    expect_expired();
}
END_TEST

START_TEST(an_object_with_another_uid_is_deleted_and_added)
{
    static const char key[] = "configmaps/lab/a";
    struct wire_object other;
    struct buf payload = BUF_INIT;
    receive_config("a", "x");
    list(CONFIGS);
    resume(CONFIGS, "");
    set_peer(WIRE_MEMBER_STATUS_ALIVE);
    struct store_object stored = existing_object(rig.core, key);
    wire_object_init(&other);
    other.key = (struct bytes){(const uint8_t *)key, strlen(key)};
    other.version = (struct wire_version){.hlc = stored.version.hlc + 1, .node = 0x22};
    other.generation = 1;
    other.created_wall_ms = stored.created_wall_ms;
    other.body = stored.body;
    memset(other.uid, 0x22, sizeof(other.uid));
    wire_put_object(&payload, &other);
    rig_datagram(&rig, 0x22, (struct bytes){payload.data, payload.size_bytes});
    rig_turn(&rig, 5);
    expect("DELETED/a ADDED/a");
    buf_fini(&payload);
}
END_TEST

START_TEST(a_node_is_added_and_deleted)
{
    list("/api/v1/nodes");
    resume("/api/v1/nodes", "&fieldSelector=metadata.name%3Dn2");
    set_peer(WIRE_MEMBER_STATUS_ALIVE);
    expect("ADDED/n2");
    set_peer(WIRE_MEMBER_STATUS_LEFT);
    expect("MODIFIED/n2");
    /* A node is forgotten a day after it left. */
    for (boot_ms_t end = rig.now.boot_ms + 25 * 3600000; rig.now.boot_ms < end;) {
        boot_ms_t due = core_deadline(rig.core);
        uint64_t ms = due > rig.now.boot_ms ? due - rig.now.boot_ms : 0;
        rig.now.boot_ms += ms;
        rig.now.wall_ms += ms;
        rig_event(&rig, &(struct event){.kind = EVENT_TIMER});
    }
    expect("DELETED/n2");
}
END_TEST

/* ---- Formats */

START_TEST(a_watch_can_send_only_metadata)
{
    write_config("POST", "a", "x");
    begin_with(CONFIGS, TIER_X "&sendInitialEvents=true&resourceVersionMatch=NotOlderThan",
               ACCEPT_METADATA);
    write_config("PUT", "a", "x");
    write_config("PUT", "a", "y");
    expect("ADDED/a BOOKMARK MODIFIED/a DELETED/a");
    for (size_t i = 0; i < 4; i++) {
        ck_assert_str_eq(field_text(object_of(i), "kind"), "PartialObjectMetadata");
        ck_assert_str_eq(field_text(object_of(i), "apiVersion"), "meta.k8s.io/v1");
        ck_assert_uint_eq(json_object_size(object_of(i)), 3);
    }
}
END_TEST

START_TEST(only_the_first_table_of_a_watch_has_columns)
{
    begin_with(CONFIGS, TIER_X, "Accept: application/json;as=Table;g=meta.k8s.io;v=v1\r\n");
    write_config("POST", "a", "x");
    again("DELETE", CONFIGS "/a", NULL, 200);
    expect("ADDED DELETED");
    for (size_t i = 0; i < 2; i++) {
        const json_t *row = json_array_get(field_at(object_of(i), "rows"), 0);
        ck_assert_str_eq(field_text(row, "object.metadata.name"), "a");
        ck_assert((json_array_size(field_at(object_of(i), "columnDefinitions")) > 0) == (i == 0));
    }
}
END_TEST

START_TEST(the_log_keeps_secrets_encrypted)
{
    begin_with(SECRETS, "", "");
    again("POST", SECRETS, "{\"metadata\":{\"name\":\"s\"},\"data\":{\"a\":\"c2VjcmV0\"}}", 201);
    again("DELETE", SECRETS "/s", NULL, 200);
    expect("ADDED/s DELETED/s");
    const struct change *change = change_log_after(rig.api->change_log, MODEL_KIND_SECRET, 0);
    for (size_t i = 0; i < 2; i++, change = change_log_next(change)) {
        ck_assert_str_eq(field_text(object_of(i), "data.a"), "c2VjcmV0");
        ck_assert_ptr_null(memmem(change->text.data, change->text.size_bytes, "c2VjcmV0", 8));
    }
}
END_TEST

/* ---- Bookmarks and timeouts */

START_TEST(bookmarks_advance_an_idle_watch)
{
    write_config("POST", "a", "x");
    begin_with(CONFIGS, "&allowWatchBookmarks=true&sendInitialEvents=true&timeoutSeconds=90", "");
    expect("ADDED/a BOOKMARK");
    ck_assert_ptr_nonnull(json_object_get(field_at(object_of(1), "metadata.annotations"),
                                          "k8s.io/initial-events-end"));
    pass(61000);
    expect("BOOKMARK");
    ck_assert_str_eq(field_text(object_of(0), "kind"), "ConfigMap");
    pass(30000);
    expect("BOOKMARK");
    ck_assert(ended);
    keep_revision(object_of(0));
    write_config("PUT", "a", "y");
    resume(CONFIGS, "&timeoutSeconds=1");
    pass(1000);
    expect("MODIFIED/a");
    ck_assert(ended);
    begin_with(CONFIGS, "&sendInitialEvents=false", "");
    expect("");
}
END_TEST

/* Both a later loop iteration and a writable connection resume a long run of initial events. */
START_TEST(initial_events_end_once)
{
    char name[16];
    for (int i = 0; i < 60; i++) {
        TEXT_FORMAT(name, "c%03d", i);
        write_config("POST", name, "x");
    }
    rig.look_us = 500; /* Four items per turn. */
    watcher_open(&rig, &watch, CONFIGS, "&sendInitialEvents=true", "");
    rig.look_us = 0;
    rig.turn++;
    api_connection_writable(watch.connection);
    rig_turn(&rig, 50);
    (void)summary();
    ck_assert_uint_eq(count_of("ADDED"), 60);
    ck_assert_uint_eq(count_of("BOOKMARK"), 1);
}
END_TEST

/* ---- Memory */

START_TEST(a_client_that_does_not_read_expires)
{
    struct buf body = BUF_INIT;
    char *value = memset(mem_alloc(1, 100001), 'v', 100000);
    begin_with(CONFIGS, TIER_X, "");
    watch.queued_bytes = (size_t)1 << 20;
    for (size_t i = 0; i < CHANGE_LOG_BYTES_MAX / 100000 + 2; i++) {
        buf_clear(&body);
        buf_printf(&body,
                   "{\"data\":{\"a\":\"%zu%s\"},\"metadata\":{\"labels\":{\"tier\":\"x\"},"
                   "\"name\":\"a\",\"namespace\":\"lab\"}}",
                   i, value);
        rig_store(&rig, "configmaps/lab/a", buf_text(&body));
        rig_turn(&rig, 1);
        ck_assert(i > 10 || api_deadline(rig.api) > rig.now.boot_ms);
    }
    expect_expired();
    ck_assert_uint_le(change_log_bytes(rig.api->change_log), CHANGE_LOG_BYTES_MAX + 4096);
    begin_with(CONFIGS, "&sendInitialEvents=false", "");
    pass(2 * CHANGE_LOG_KEEP_MS);
    ck_assert_uint_le(change_log_bytes(rig.api->change_log), CHANGE_LOG_QUIET_BYTES + 4096);
    mem_free(value);
    buf_fini(&body);
}
END_TEST

START_TEST(a_kind_without_clients_is_not_logged)
{
    write_config("POST", "a", "x");
    list(CONFIGS "?" TIER_X);
    pass(CHANGE_LOG_KEEP_MS + 1);
    receive_config("b", "x");
    again("GET", CONFIGS "/b", NULL, 200);
    receive_config("b", "y");
    ck_assert_uint_eq(change_log_bytes(rig.api->change_log), 0);
    ck_assert_uint_eq(changes_deadline(rig.api), BOOT_MS_NEVER);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/watch");
    TCase *tcase = tcase_create("watches");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, a_watch_reports_every_change_after_a_list);
    tcase_add_test(tcase, an_event_is_sent_without_waiting_for_a_timer);
    tcase_add_loop_test(tcase, a_watch_resumes_after_any_write_or_event, 0, 2);
    tcase_add_test(tcase, a_watch_resumes_after_its_initial_events);
    tcase_add_test(tcase, a_revision_that_is_too_old_has_expired);
    tcase_add_test(tcase, a_watch_of_one_object_catches_up_without_the_log);
    tcase_add_test(tcase, a_list_of_a_node_that_is_gone_has_expired);
    tcase_add_loop_test(tcase, an_event_from_another_node_has_expired, 0, 2);
    tcase_add_test(tcase, a_watch_resumes_after_a_get);
    tcase_add_test(tcase, an_event_from_before_a_node_appeared_has_expired);
    tcase_add_test(tcase, an_event_that_arrived_late_has_expired);
    tcase_add_loop_test(tcase, a_revision_from_before_a_restart_has_expired, 0, 2);
    tcase_add_test(tcase, a_revision_of_two_events_has_expired);
    tcase_add_test(tcase, a_bookmark_follows_the_events_in_a_cluster);
    tcase_add_loop_test(tcase, an_object_is_added_and_deleted_as_it_matches, 0, 2);
    tcase_add_loop_test(tcase, pods_that_are_deleted_with_their_workload_are_reported, 0, 3);
    tcase_add_loop_test(tcase, a_deleted_object_has_its_last_state, 0, ARRAY_LENGTH(last_states));
    tcase_add_test(tcase, too_many_last_states_expire_the_watch);
    tcase_add_test(tcase, an_object_with_another_uid_is_deleted_and_added);
    tcase_add_test(tcase, a_node_is_added_and_deleted);
    tcase_add_test(tcase, a_watch_can_send_only_metadata);
    tcase_add_test(tcase, only_the_first_table_of_a_watch_has_columns);
    tcase_add_test(tcase, the_log_keeps_secrets_encrypted);
    tcase_add_test(tcase, bookmarks_advance_an_idle_watch);
    tcase_add_test(tcase, initial_events_end_once);
    tcase_add_test(tcase, a_client_that_does_not_read_expires);
    tcase_add_test(tcase, a_kind_without_clients_is_not_logged);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
