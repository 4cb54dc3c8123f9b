/* Tests that the phase of a pod only advances, and that a finalizer keeps its final status. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/mirror.h"
#include "model/pod/status.h"
#include "shoal/pod_objects.h"
#include "src/api/changes/notes.h"
#include "store/revision.h"
#include "tests/unit/api/watcher.h"
#include "tests/unit/core/existing_object.h"

#define TEXT(text) {(const uint8_t *)(text), sizeof(text) - 1}
#define SPEC(policy)                                                                               \
    "\"spec\":{\"restartPolicy\":\"" policy                                                        \
    "\",\"containers\":[{\"name\":\"main\",\"image\":\"web:1\"}]}"
#define POD(policy) "{\"metadata\":{\"name\":\"p\"}," SPEC(policy) "}"
#define JOBS        "/apis/batch/v1/namespaces/default/jobs"

static const struct {
    const char *url, *body;
} owners[] = {
    {PODS, POD("Never")},
    {PODS, POD("OnFailure")},
    {JOBS, "{\"metadata\":{\"name\":\"j\"},\"spec\":{\"template\":{" SPEC("Never") "}}}"},
    {PODS, POD("Always")},
    {DEPLOYMENTS, DEPLOYMENT("a", 1)},
};
#define OWNERS_COUNT    ((int)ARRAY_LENGTH(owners))
#define FINISHING_COUNT 3 /* The first owners, whose pods can finish. */

static struct rig rig;
static struct response response;
static struct rig_connection watch;
static char pod_url[256], pod_name[64], pod_uid[64];
static uint8_t runtime_uid[16];

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

static void patch(const char *body)
{
    response_free(&response);
    ask(&rig, "PATCH", pod_url, "application/merge-patch+json", body, &response);
    ck_assert_msg(response.status == 200, "%s", response.text);
    rig_turn(&rig, 100);
}

static void setup(void)
{
    rig_init(&rig);
    rig.pods_linger = true;
}

static void teardown(void)
{
    rig_hang_up(&watch);
    response_free(&response);
    rig_fini(&rig);
}

static void open_watch(void)
{
    watcher_open(&rig, &watch, PODS, "", "");
    rig_turn(&rig, 100);
}

static void given_running(int owner)
{
    again("POST", owners[owner].url, owners[owner].body, 201);
    rig_turn(&rig, 1000);
    memcpy(runtime_uid, rig.pod_uid, sizeof(runtime_uid));
    again("GET", PODS, NULL, 200);
    const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
    ck_assert_str_eq(field_text(pod, "status.phase"), "Running");
    TEXT_COPY(pod_name, field_text(pod, "metadata.name"));
    TEXT_COPY(pod_uid, field_text(pod, "metadata.uid"));
    TEXT_FORMAT(pod_url, PODS "/%s", pod_name);
    open_watch();
}

/* The runtime reports that the container has exited. */
static void exits(enum wire_assignment_state state, int exit_code)
{
    const struct wire_container_status container = {.name = TEXT("main"),
                                                    .state = WIRE_CONTAINER_STATE_TERMINATED,
                                                    .reason = TEXT("Exited"),
                                                    .exit_code = exit_code};
    struct event event = {.kind = EVENT_POD_STATUS,
                          .pod = {.state = state, .containers = &container, .containers_count = 1}};
    memcpy(event.pod.pod_uid, runtime_uid, sizeof(runtime_uid));
    rig_event(&rig, &event);
    rig_turn(&rig, 100);
}

static void expect_end(const json_t *pod, int exit_code)
{
    const json_t *container = json_array_get(field_at(pod, "status.containerStatuses"), 0);
    ck_assert_str_eq(field_text(pod, "status.phase"), exit_code == 0 ? "Succeeded" : "Failed");
    ck_assert_int_eq(field_number(container, "state.terminated.exitCode", -1), exit_code);
    ck_assert_str_eq(field_text(container, "image"), "web:1");
    ck_assert_str_eq(field_condition(pod, "Ready"), "False");
    ck_assert_str_ne(field_text(pod, "spec.nodeName"), "");
}

/* Expects the pod's phases since the last call, without repetitions. A deletion is shown as "-",
 * and must have the exit code. */
static void expect_events(const char *expected, int exit_code)
{
    json_t *events = watcher_take(&watch, NULL);
    struct buf phases = BUF_INIT;
    const char *last = "";
    for (size_t i = 0; i < json_array_size(events); i++) {
        const json_t *pod = json_object_get(json_array_get(events, i), "object");
        if (!string_equal(field_text(pod, "metadata.uid"), pod_uid))
            continue;
        if (!string_equal(last, field_text(pod, "status.phase")))
            buf_printf(&phases, "%s ", last = field_text(pod, "status.phase"));
        if (string_equal(field_text(json_array_get(events, i), "type"), "DELETED")) {
            buf_append_text(&phases, "-");
            expect_end(pod, exit_code);
            ck_assert_str_ne(field_text(pod, "metadata.deletionTimestamp"), "");
        }
    }
    ck_assert_str_eq(buf_text(&phases), expected);
    buf_fini(&phases);
    json_decref(events);
}

static const char *disruption(void)
{
    again("GET", pod_url, NULL, 200);
    return field_text(
        field_find(field_at(response.json, "status.conditions"), "type", "DisruptionTarget"),
        "reason");
}

START_TEST(a_finished_pod_keeps_its_phase_while_it_is_deleted)
{
    const int exit_code = _i % 2;
    given_running(_i / 2);
    exits(exit_code == 0 ? WIRE_ASSIGNMENT_STATE_SUCCEEDED : WIRE_ASSIGNMENT_STATE_FAILED,
          exit_code);
    again("DELETE", pod_url, NULL, 200);
    rig_turn(&rig, 100);
    exits(WIRE_ASSIGNMENT_STATE_STOPPING, exit_code);
    again("GET", pod_url, NULL, 200);
    expect_end(response.json, exit_code);
    exits(WIRE_ASSIGNMENT_STATE_RELEASED, exit_code);
    expect_events(exit_code == 0 ? "Running Succeeded -" : "Running Failed -", exit_code);
}
END_TEST

/* The agent reports each of these reasons both for the container and for the pod. */
static const struct {
    const char *reason;
    bool is_of_pod;
} failures[] = {{"Error", false},
                {"OOMKilled", false},
                {"StartError", false},
                {"Evicted", true},
                {"DeadlineExceeded", true}};
#define FAILURES_COUNT ((int)ARRAY_LENGTH(failures))

START_TEST(only_a_failure_of_the_whole_pod_gives_it_a_reason)
{
    const char *reason = failures[_i].reason;
    const struct wire_container_status container = {.name = TEXT("main"),
                                                    .state = WIRE_CONTAINER_STATE_TERMINATED,
                                                    .reason = bytes_of_string(reason),
                                                    .message = TEXT("why"),
                                                    .exit_code = 137};
    given_running(0);
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_FAILED,
                                        .reason = reason,
                                        .message = "why",
                                        .containers = &container,
                                        .containers_count = 1});
    for (int is_late = 0; is_late < 2; is_late++) {
        rig_skip(&rig, is_late ? 600000 : 100);
        again("GET", pod_url, NULL, 200);
        expect_end(response.json, 137);
        ck_assert_str_eq(at(&response, "status.reason"), failures[_i].is_of_pod ? reason : "");
        ck_assert_str_eq(at(&response, "status.message"), failures[_i].is_of_pod ? "why" : "");
        ck_assert_str_eq(pod_state_message(response.json), "why");
    }
}
END_TEST

START_TEST(a_deleted_pod_ends_as_its_containers_exit)
{
    const int exit_code = _i % 2 * 143;
    given_running(_i / 2);
    again("DELETE", pod_url, NULL, 200);
    rig_turn(&rig, 2000);
    expect_events("Running ", exit_code);
    exits(WIRE_ASSIGNMENT_STATE_RELEASED, exit_code);
    expect_events(exit_code == 0 ? "Succeeded -" : "Failed -", exit_code);
}
END_TEST

START_TEST(an_exit_that_no_node_saw_has_no_time)
{
    const struct wire_container_status container = {.name = TEXT("main"),
                                                    .state = WIRE_CONTAINER_STATE_RUNNING,
                                                    .started_wall_ms = 9000,
                                                    .finished_wall_ms = _i == 0 ? 0 : 5000};
    given_running(0);
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_FAILED,
                                        .containers = &container,
                                        .containers_count = 1});
    rig_turn(&rig, 100);
    again("GET", pod_url, NULL, 200);
    expect_end(response.json, 137);
    const json_t *status = json_array_get(field_at(response.json, "status.containerStatuses"), 0);
    ck_assert_str_eq(field_text(status, "state.terminated.startedAt"), "1970-01-01T00:00:09Z");
    ck_assert_ptr_null(field_at(status, "state.terminated.finishedAt"));
}
END_TEST

START_TEST(the_containers_of_a_pod_that_has_succeeded_have_completed)
{
    const struct wire_container_status container = {.name = TEXT("main"),
                                                    .state = WIRE_CONTAINER_STATE_RUNNING};
    given_running(0);
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_SUCCEEDED,
                                        .containers = &container,
                                        .containers_count = 1});
    rig_turn(&rig, 100);
    again("GET", pod_url, NULL, 200);
    expect_end(response.json, 0);
}
END_TEST

START_TEST(a_pod_that_never_started_is_not_running_while_it_stops)
{
    static const struct core_pod pulling = {.state = WIRE_ASSIGNMENT_STATE_WAITING};
    rig.pods_become = &pulling;
    open_watch();
    again("POST", PODS, POD("Never"), 201);
    TEXT_COPY(pod_uid, at(&response, "metadata.uid"));
    rig_turn(&rig, 1000);
    again("DELETE", PODS "/p", NULL, 200);
    rig_turn(&rig, 100);
    rig_report(&rig, &(struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RELEASED});
    rig_turn(&rig, 100);
    expect_events("Pending Failed -", 137);
}
END_TEST

START_TEST(a_finalizer_keeps_the_final_status)
{
    char eviction[300];
    const bool evicts = _i % 2 == 1;
    given_running(_i / 2);
    patch("{\"metadata\":{\"finalizers\":[\"example.com/f\"]}}");
    TEXT_FORMAT(eviction, "%s/eviction", pod_url);
    if (evicts)
        again("POST", eviction, "{}", 201);
    else
        again("DELETE", pod_url, NULL, 200);
    rig_turn(&rig, 2000);
    ck_assert_str_eq(disruption(), evicts ? "EvictionByEvictionAPI" : "");
    ck_assert_str_eq(at(&response, "status.phase"), "Running");
    exits(WIRE_ASSIGNMENT_STATE_RELEASED, 7);
    rig_skip(&rig, 600000); /* Longer than a released assignment is kept. */
    ck_assert_str_eq(disruption(), evicts ? "EvictionByEvictionAPI" : "");
    expect_end(response.json, 7);
    ck_assert_str_eq(at(&response, "status.reason"), "");
    again("GET", PODS "?fieldSelector=status.phase%3DFailed", NULL, 200);
    expect_end(json_array_get(json_object_get(response.json, "items"), 0), 7);
    rig_hang_up(&watch);
    open_watch();
    patch("{\"metadata\":{\"finalizers\":null}}");
    expect_events("Failed -", 7);
}
END_TEST

static size_t records_count(void)
{
    size_t count = 0;
    CORE_OBJECTS_FOREACH (object, rig.core, "status/")
        ++count;
    return count;
}

START_TEST(the_record_is_deleted_with_its_pod)
{
    given_running(_i);
    ck_assert_uint_eq(records_count(), string_equal(owners[_i].url, PODS));
    again("DELETE", pod_url, NULL, 200);
    rig_turn(&rig, 2000);
    exits(WIRE_ASSIGNMENT_STATE_RELEASED, 0);
    rig_skip(&rig, 10000);
    ck_assert_uint_eq(records_count(), 0);
}
END_TEST

START_TEST(a_finalizer_keeps_the_logs)
{
    given_running(0);
    const struct log_source source = {.archive = "1",
                                      .namespace_name = "default",
                                      .pod_name = "p",
                                      .pod_uid = "",
                                      .origin = "{\"scope\":\"0123456789abcdef0123456789abcdef\"}",
                                      .containers = "main ",
                                      .other_containers = "",
                                      .is_removed = true,
                                      .archived_wall_ms = rig.now.wall_ms};
    patch("{\"metadata\":{\"finalizers\":[\"example.com/f\"]}}");
    again("DELETE", pod_url, NULL, 200);
    rig_turn(&rig, 2000);
    exits(WIRE_ASSIGNMENT_STATE_RELEASED, 0);
    again("GET", PODS "/p/log", NULL, 400);
    ck_assert_ptr_null(strstr(response.text, "not scheduled"));
    rig.log_sources = &source;
    rig.log_sources_count = 1;
    again("GET", PODS "/p/log", NULL, 404);
    ck_assert_ptr_nonnull(
        strstr(response.text, "cannot open default/1")); /* The rig has no files. */
}
END_TEST

START_TEST(a_deleted_pod_without_a_node_fails)
{
    open_watch();
    again(
        "POST", PODS,
        "{\"metadata\":{\"name\":\"p\",\"finalizers\":[\"example.com/f\"]},\"spec\":{"
        "\"nodeSelector\":{\"no\":\"node\"},\"containers\":[{\"name\":\"main\",\"image\":\"i\"}]}}",
        201);
    TEXT_COPY(pod_uid, at(&response, "metadata.uid"));
    again("DELETE", PODS "/p", NULL, 200);
    rig_skip(&rig, 15000);
    expect_events("Pending Failed ", 0);
}
END_TEST

START_TEST(a_pod_stays_running_while_it_restarts_for_a_new_image)
{
    static const struct core_pod pulling = {.state = WIRE_ASSIGNMENT_STATE_WAITING};
    given_running(3);
    rig.pods_become = &pulling;
    patch("{\"spec\":{\"containers\":[{\"name\":\"main\",\"image\":\"web:2\"}]}}");
    rig_turn(&rig, 3000);
    again("GET", pod_url, NULL, 200);
    ck_assert_str_eq(at(&response, "metadata.deletionTimestamp"), "");
    ck_assert_ptr_null(field_at(response.json, "metadata.annotations"));
    exits(WIRE_ASSIGNMENT_STATE_RELEASED, 143);
    rig_turn(&rig, 3000);
    ck_assert_mem_ne(rig.pod_uid, runtime_uid, sizeof(runtime_uid));
    expect_events("Running ", 0);
}
END_TEST

/* ---- Records from a node that lags behind what clients have seen */

#define PEER_NODE UINT64_C(0x22) /* Its pods precede those of the rig's node. */
#define DEPLOYED  4              /* The index of the Deployment in `owners`. */
#define PEER_POD  "a-peer"

static struct wire_assignment own, remote;

static void deliver(struct buf *record)
{
    rig_datagram(&rig, PEER_NODE, bytes_of_buf(record));
    rig_turn(&rig, 1);
    buf_fini(record);
}

static void peer_starts(uint64_t generation)
{
    struct buf record = BUF_INIT;
    struct wire_member member;
    wire_member_init(&member);
    member.node = PEER_NODE;
    member.generation = remote.node_generation = generation;
    member.name = bytes_of_string("n2");
    member.address = (struct wire_address){.ip = {[10] = 0xff, 0xff, 10, 0, 0, 2}, .port = 7600};
    wire_put_member(&record, &member);
    deliver(&record);
}

static void announce(struct wire_assignment *assignment, enum wire_assignment_state state,
                     enum wire_pod_phase phase)
{
    struct buf record = BUF_INIT;
    assignment->state = state;
    assignment->phase = phase;
    assignment->seq += assignment == &remote;
    wire_put_assignment(&record, assignment);
    deliver(&record);
}

/* `own` becomes the assignment of the Deployment's pod, and `remote` the same on the peer. */
static void copy_assignment(void)
{
    const struct wire_assignment *stored = core_assignment_of_pod(rig.core, runtime_uid);
    own = (struct wire_assignment){.slot = stored->slot,
                                   .node = stored->node,
                                   .node_generation = stored->node_generation,
                                   .seq = stored->seq,
                                   .object_generation = stored->object_generation,
                                   .template_hash = stored->template_hash,
                                   .created_wall_ms = stored->created_wall_ms,
                                   .workload_key = TEXT("deployments.apps/default/a"),
                                   .pod_name = bytes_of_string(pod_name)};
    memcpy(own.pod_uid, runtime_uid, sizeof(runtime_uid));
    remote = own;
    remote.node = PEER_NODE;
}

/* Adds a peer, after which requests may wait for it. */
static void given_peer(void)
{
    copy_assignment();
    peer_starts(1);
}

static void given_pod_on_peer(void)
{
    given_peer();
    remote.pod_uid[0] ^= 1;
    remote.pod_name = bytes_of_string(PEER_POD);
}

static size_t events_count(const char *name)
{
    json_t *events = watcher_take(&watch, NULL);
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(events); i++)
        count += string_equal(field_text(json_array_get(events, i), "object.metadata.name"), name);
    json_decref(events);
    return count;
}

static void expect_unlisted(const char *name)
{
    again("GET", PODS, NULL, 200);
    ck_assert_ptr_null(strstr(response.text, name));
}

START_TEST(an_ended_pod_stays_gone_if_its_node_forgets_the_end)
{
    given_running(DEPLOYED);
    given_pod_on_peer();
    announce(&remote, WIRE_ASSIGNMENT_STATE_RUNNING, WIRE_POD_PHASE_RUNNING);
    announce(&remote, WIRE_ASSIGNMENT_STATE_RELEASED, WIRE_POD_PHASE_FAILED);
    ck_assert_uint_eq(events_count(PEER_POD), 2);
    peer_starts(2);
    announce(&remote, WIRE_ASSIGNMENT_STATE_INTENT, WIRE_POD_PHASE_RUNNING);
    expect_unlisted(PEER_POD);
    ck_assert_uint_eq(events_count(PEER_POD), 0);
}
END_TEST

START_TEST(a_node_stops_a_pod_whose_end_a_peer_knows)
{
    given_running(DEPLOYED);
    given_peer();
    announce(&own, WIRE_ASSIGNMENT_STATE_RELEASED, WIRE_POD_PHASE_FAILED);
    again("GET", pod_url, NULL, 200);
    ck_assert_str_eq(at(&response, "status.phase"), "Failed");
    ck_assert_str_ne(at(&response, "metadata.deletionTimestamp"), "");
}
END_TEST

START_TEST(an_ended_pod_does_not_return_on_another_node)
{
    given_running(DEPLOYED);
    patch("{\"metadata\":{\"labels\":{\"x\":\"y\"}}}");
    again("DELETE", pod_url, NULL, 200);
    given_peer();
    rig_turn(&rig, 100);
    exits(WIRE_ASSIGNMENT_STATE_RELEASED, 1);
    ck_assert_uint_gt(events_count(pod_name), 0);
    announce(&remote, WIRE_ASSIGNMENT_STATE_INTENT, WIRE_POD_PHASE_PENDING);
    expect_unlisted(pod_name);
    ck_assert_uint_eq(events_count(pod_name), 0);
}
END_TEST

START_TEST(a_pod_on_two_nodes_has_the_later_phase)
{
    given_running(DEPLOYED);
    patch("{\"metadata\":{\"labels\":{\"x\":\"y\"}}}");
    given_peer();
    announce(&remote, WIRE_ASSIGNMENT_STATE_INTENT, WIRE_POD_PHASE_PENDING);
    again("GET", PODS, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 1);
    const json_t *pod = json_array_get(json_object_get(response.json, "items"), 0);
    ck_assert_str_eq(field_text(pod, "status.phase"), "Running");
}
END_TEST

START_TEST(an_intent_does_not_hide_the_end_of_a_run_once_pod)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    given_running(DEPLOYED);
    again("POST", PODS,
          "{\"metadata\":{\"name\":\"p\"},\"spec\":{\"restartPolicy\":\"Never\",\"nodeSelector\":"
          "{\"no\":\"node\"},\"containers\":[{\"name\":\"main\",\"image\":\"i\"}]}}",
          201);
    TEXT_FORMAT(key, "jobprogresses.shoal.dev/default/p.%s", at(&response, "metadata.uid"));
    given_pod_on_peer();
    struct store_object pod = existing_object(rig.core, "pods/default/p");
    memcpy(remote.slot.workload_uid, pod.uid, sizeof(pod.uid));
    remote.object_generation = pod.version.hlc;
    remote.workload_key = bytes_of_string("pods/default/p");
    remote.pod_name = bytes_of_string("p");
    announce(&remote, WIRE_ASSIGNMENT_STATE_INTENT, WIRE_POD_PHASE_PENDING);
    rig_store(&rig, key,
              "{\"step\":9,\"incarnation\":9999999999999,\"holder\":\"0000000000000022\","
              "\"status\":{\"phase\":\"Failed\","
              "\"reason\":\"ContainerStatusUnknown\"}}");
    pod = existing_object(rig.core, key);
    again("GET", PODS "/p", NULL, 200);
    ck_assert_str_eq(at(&response, "status.phase"), "Failed");
}
END_TEST

/* Starts a watch after a list, when the log no longer has any change to a pod. */
static void watch_after_list(const char *selector)
{
    char url[128], query[128];
    TEXT_FORMAT(url, PODS "?labelSelector=%s", selector);
    again("GET", url, NULL, 200);
    TEXT_FORMAT(query, "&labelSelector=%s&resourceVersion=%s", selector,
                at(&response, "metadata.resourceVersion"));
    watcher_open(&rig, &watch, PODS, query, "");
    rig_turn(&rig, 1);
}

static void stop_logging(void)
{
    rig_hang_up(&watch);
    rig_skip(&rig, 600000);
    peer_starts(2);
}

START_TEST(a_pod_that_a_namesake_replaces_is_deleted_with_its_uid)
{
    char uid[64];
    given_running(DEPLOYED);
    given_pod_on_peer();
    stop_logging();
    struct wire_assignment namesake = remote;
    namesake.pod_uid[1] ^= 1;
    namesake.ready = true;
    announce(&remote, WIRE_ASSIGNMENT_STATE_RUNNING, WIRE_POD_PHASE_RUNNING);
    again("GET", PODS "/" PEER_POD, NULL, 200);
    TEXT_COPY(uid, at(&response, "metadata.uid"));
    watch_after_list("app");
    announce(&namesake, WIRE_ASSIGNMENT_STATE_RUNNING, WIRE_POD_PHASE_RUNNING);
    json_t *events = watcher_take(&watch, NULL);
    ck_assert_str_eq(field_text(json_array_get(events, 0), "type"), "DELETED");
    ck_assert_str_eq(field_text(json_array_get(events, 0), "object.metadata.uid"), uid);
    json_decref(events);
}
END_TEST

START_TEST(the_deletion_of_a_hidden_mirror_is_no_event)
{
    struct buf mirror = BUF_INIT;
    given_running(DEPLOYED);
    given_pod_on_peer();
    stop_logging();
    ck_assert(core_pod_mirror(rig.core, &remote, &mirror));
    rig_store(&rig, "pods/default/" PEER_POD, buf_text(&mirror));
    buf_fini(&mirror);
    watch_after_list("");
    rig_event(&rig, &(struct event){.kind = EVENT_REQUEST,
                                    .request = {.id = UINT32_MAX,
                                                .verb = CORE_DELETE,
                                                .key = "pods/default/" PEER_POD}});
    rig_turn(&rig, 1);
    ck_assert(core_get(rig.core, "pods/default/" PEER_POD) == NULL);
    ck_assert_uint_eq(events_count(PEER_POD), 0);
}
END_TEST

/* Appends a Pending mirror of `remote`. */
static void put_mirror(struct buf *records)
{
    buf_auto_t bound = BUF_INIT, mirror = BUF_INIT;
    struct wire_object object;
    ck_assert(core_pod_mirror(rig.core, &remote, &bound));
    model_pod_mirror_bind(bytes_of_buf(&bound), 0, bytes_of_string(""), &mirror);
    wire_object_init(&object);
    object.key = bytes_of_string("pods/default/" PEER_POD);
    object.version = (struct wire_version){.hlc = rig.now.wall_ms << 16, .node = PEER_NODE};
    object.generation = 1;
    object.created_wall_ms = rig.now.wall_ms;
    object.body = bytes_of_buf(&mirror);
    memcpy(object.uid, remote.pod_uid, sizeof(object.uid));
    wire_put_object(records, &object);
}

START_TEST(a_pod_that_arrives_together_with_its_mirror_is_added)
{
    struct buf records = BUF_INIT;
    given_running(DEPLOYED);
    given_pod_on_peer();
    put_mirror(&records);
    remote.state = WIRE_ASSIGNMENT_STATE_STARTING;
    wire_put_assignment(&records, &remote);
    json_decref(watcher_take(&watch, NULL));
    deliver(&records);
    json_t *events = watcher_take(&watch, NULL);
    ck_assert_str_eq(field_text(json_array_get(events, 0), "type"), "ADDED");
    ck_assert_str_eq(field_text(json_array_get(events, 0), "object.metadata.name"), PEER_POD);
    json_decref(events);
}
END_TEST

START_TEST(a_pending_pod_without_a_replica_set_changes_its_deployment)
{
    struct buf records = BUF_INIT;
    given_running(DEPLOYED);
    rig_hang_up(&watch);
    watcher_open(&rig, &watch, DEPLOYMENTS, "", "");
    rig_turn(&rig, 100);
    given_pod_on_peer();
    put_mirror(&records);
    /* Rename the owner, whose name is the pod's without the suffix. */
    const size_t name_bytes = (size_t)(strrchr(pod_name, '-') - pod_name);
    for (char *owner;
         (owner = memmem(records.data, records.size_bytes, pod_name, name_bytes)) != NULL;)
        owner[0] = 'b';
    json_decref(watcher_take(&watch, NULL));
    deliver(&records);
    ck_assert_uint_gt(events_count("a"), 0);
}
END_TEST

/* The release of an unknown pod raises the workload's revision, and an older record does not. */
START_TEST(a_late_pod_gives_its_workload_a_revision_that_no_client_has_read)
{
    given_running(DEPLOYED);
    copy_assignment();
    remote.pod_uid[0] ^= 1;
    remote.pod_name = bytes_of_string(PEER_POD);
    rig_hang_up(&watch);
    watcher_open(&rig, &watch, DEPLOYMENTS, "", "");
    rig_turn(&rig, 100);
    remote.slot.ordinal = 1;
    announce(&remote, WIRE_ASSIGNMENT_STATE_STARTING, WIRE_POD_PHASE_PENDING);
    rig_turn(&rig, 100);
    struct wire_assignment unknown = remote;
    unknown.pod_uid[1] ^= 1;
    unknown.seq = rig.now.wall_ms << 16;
    announce(&unknown, WIRE_ASSIGNMENT_STATE_RELEASED, WIRE_POD_PHASE_FAILED);
    again("GET", _i == 0 ? DEPLOYMENTS : DEPLOYMENTS "/a", NULL, 200);
    const json_t *read =
        _i == 0 ? json_array_get(field_at(response.json, "items"), 0) : response.json;
    ck_assert_uint_gt(events_count("a"), 0);
    remote.ready = true;
    announce(&remote, WIRE_ASSIGNMENT_STATE_RUNNING, WIRE_POD_PHASE_RUNNING);
    json_auto_t *events = watcher_take(&watch, NULL);
    ck_assert_str_gt(field_text(json_array_get(events, 0), "object.metadata.resourceVersion"),
                     field_text(read, "metadata.resourceVersion"));
}
END_TEST

/* The write is older than the newest pod, and its version has the same hash as the previous one. */
START_TEST(a_late_write_gives_its_workload_a_revision_that_no_client_has_read)
{
    given_running(DEPLOYED);
    copy_assignment();
    remote.pod_uid[0] ^= 1;
    remote.seq = rig.now.wall_ms << 16;
    announce(&remote, WIRE_ASSIGNMENT_STATE_RELEASED, WIRE_POD_PHASE_FAILED);
    rig_hang_up(&watch);
    notes_clear_kind(rig.api, model_kind_deployment.kind); /* As if it had no recent clients. */
    again("GET", _i == 0 ? DEPLOYMENTS : DEPLOYMENTS "/a", NULL, 200);
    const json_t *read =
        _i == 0 ? json_array_get(field_at(response.json, "items"), 0) : response.json;
    char query[128];
    TEXT_FORMAT(query, "&resourceVersion=%s%s",
                field_text(response.json, "metadata.resourceVersion"),
                _i == 0 ? "" : "&fieldSelector=metadata.name%3Da");
    watcher_open(&rig, &watch, DEPLOYMENTS, query, "");
    rig_turn(&rig, 5);

    const struct store_object *stored = core_get(rig.core, "deployments.apps/default/a");
    struct wire_object object;
    struct buf records = BUF_INIT;
    wire_object_init(&object);
    object.key = bytes_of_string(stored->key);
    object.version = stored->version;
    do
        object.version.hlc++;
    while (!revision_matches(core_revision(rig.core, stored), object.version.hlc));
    ARRAY_COPY(object.uid, stored->uid);
    object.generation = stored->generation + 1;
    object.created_wall_ms = stored->created_wall_ms;
    object.body = stored->body;
    wire_put_object(&records, &object);
    deliver(&records);
    json_auto_t *events = watcher_take(&watch, NULL);
    ck_assert_str_eq(field_text(json_array_get(events, 0), "type"), "MODIFIED");
    ck_assert_str_gt(field_text(json_array_get(events, 0), "object.metadata.resourceVersion"),
                     field_text(read, "metadata.resourceVersion"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/pod_phases");
    TCase *tcase = tcase_create("phases");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_finished_pod_keeps_its_phase_while_it_is_deleted, 0,
                        2 * FINISHING_COUNT);
    tcase_add_loop_test(tcase, only_a_failure_of_the_whole_pod_gives_it_a_reason, 0,
                        FAILURES_COUNT);
    tcase_add_loop_test(tcase, a_deleted_pod_ends_as_its_containers_exit, 0, 2 * OWNERS_COUNT);
    tcase_add_loop_test(tcase, an_exit_that_no_node_saw_has_no_time, 0, 2);
    tcase_add_test(tcase, the_containers_of_a_pod_that_has_succeeded_have_completed);
    tcase_add_test(tcase, a_pod_that_never_started_is_not_running_while_it_stops);
    tcase_add_loop_test(tcase, a_finalizer_keeps_the_final_status, 0, 2 * OWNERS_COUNT);
    tcase_add_loop_test(tcase, the_record_is_deleted_with_its_pod, 0, OWNERS_COUNT);
    tcase_add_test(tcase, a_finalizer_keeps_the_logs);
    tcase_add_test(tcase, a_deleted_pod_without_a_node_fails);
    tcase_add_test(tcase, a_pod_stays_running_while_it_restarts_for_a_new_image);
    tcase_add_test(tcase, an_ended_pod_stays_gone_if_its_node_forgets_the_end);
    tcase_add_test(tcase, a_node_stops_a_pod_whose_end_a_peer_knows);
    tcase_add_test(tcase, an_ended_pod_does_not_return_on_another_node);
    tcase_add_test(tcase, a_pod_on_two_nodes_has_the_later_phase);
    tcase_add_test(tcase, an_intent_does_not_hide_the_end_of_a_run_once_pod);
    tcase_add_test(tcase, a_pod_that_a_namesake_replaces_is_deleted_with_its_uid);
    tcase_add_test(tcase, the_deletion_of_a_hidden_mirror_is_no_event);
    tcase_add_test(tcase, a_pod_that_arrives_together_with_its_mirror_is_added);
    tcase_add_loop_test(tcase, a_late_write_gives_its_workload_a_revision_that_no_client_has_read,
                        0, 2);
    tcase_add_loop_test(tcase, a_late_pod_gives_its_workload_a_revision_that_no_client_has_read, 0,
                        2);
    tcase_add_test(tcase, a_pending_pod_without_a_replica_set_changes_its_deployment);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
