/* Tests what clients see when a peer's assignment arrives before the version of its workload. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/watcher.h"
#include "tests/unit/core/existing_object.h"

#define PEER_NODE UINT64_C(0x22)
#define KEY       "deployments.apps/default/web"

static struct rig rig;
static struct rig_connection watch;
static struct response response;
/* The peer's records. The pod runs the second version. */
static struct buf versions[3], started, running, released, late, adopted, second, stray, duplicates;

static void request(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
}

static void record_version(struct buf *out)
{
    struct wire_object object;
    rig_turn(&rig, 100);
    struct store_object stored = existing_object(rig.core, KEY);
    wire_object_init(&object);
    object.key = bytes_of_string(KEY);
    object.version = (struct wire_version){.hlc = stored.version.hlc, .node = PEER_NODE};
    object.generation = stored.generation;
    object.created_wall_ms = stored.created_wall_ms;
    object.body = stored.body;
    memcpy(object.uid, stored.uid, sizeof(object.uid));
    wire_put_object(out, &object);
}

/* Two nodes have taken one pod, and the first has made it a separate one. */
static void record_duplicates(struct wire_assignment assignment)
{
    static const uint8_t uid[16] = {1};
    struct wire_assignment separate = assignment;
    separate.separate_uid = (struct bytes){uid, sizeof(uid)};
    separate.pod_name = bytes_of_string("web-duplicate-b");
    wire_put_assignment(&duplicates, &separate);
    assignment.node++;
    assignment.pod_name = bytes_of_string("web-duplicate");
    wire_put_assignment(&duplicates, &assignment);
}

static bool record_pod(const struct wire_assignment *stored)
{
    struct wire_assignment assignment = *stored;
    assignment.node = PEER_NODE;
    assignment.node_generation = 1;
    wire_put_assignment(&started, &assignment);
    struct wire_assignment other = assignment;
    other.seq = 1;
    wire_put_assignment(&late, &other);
    other = assignment;
    other.pod_uid[0] ^= 1;
    other.pod_name = bytes_of_string("web-second");
    wire_put_assignment(&second, &other);
    other.node_generation = 2;
    wire_put_assignment(&adopted, &other);
    other = assignment; /* Listed first. It has the same template, from a version that was lost. */
    other.pod_uid[0] = 0;
    other.pod_name = bytes_of_string("web-stray");
    other.object_generation++;
    wire_put_assignment(&stray, &other);
    record_duplicates(assignment);
    assignment.seq++;
    wire_put_assignment(&running, &assignment);
    assignment.seq++;
    assignment.state = WIRE_ASSIGNMENT_STATE_RELEASED;
    wire_put_assignment(&released, &assignment);
    return false;
}

static void deliver(const struct buf *record)
{
    rig_datagram(&rig, PEER_NODE, (struct bytes){record->data, record->size_bytes});
    rig_turn(&rig, 1);
}

static void hear_of(uint64_t node, const char *name, uint64_t generation, uint32_t incarnation)
{
    struct buf record = BUF_INIT;
    struct wire_member member;
    wire_member_init(&member);
    member.node = node;
    member.generation = generation;
    member.incarnation = incarnation;
    member.name = bytes_of_string(name);
    member.address = (struct wire_address){.ip = {[10] = 0xff, 0xff, 10, 0, 0, 2}, .port = 7600};
    member.address.ip[15] += (uint8_t)(node - PEER_NODE);
    wire_put_member(&record, &member);
    deliver(&record);
    buf_fini(&record);
}

static void hear_from_peer(uint64_t generation, uint32_t incarnation)
{
    hear_of(PEER_NODE, "n2", generation, incarnation);
}

/* Takes the records from a node of their own, and then starts the node under test. */
static void setup(void)
{
    char first[] = DEPLOYMENT("web", 0);
    strstr(first, "web:1")[4] = '0';
    rig_init(&rig);
    request("POST", DEPLOYMENTS, first, 201);
    record_version(&versions[0]);
    request("PUT", DEPLOYMENTS "/web", DEPLOYMENT("web", 1), 200);
    record_version(&versions[1]);
    STORE_ASSIGNMENTS_FOREACH (stored, core_store(rig.core))
        if (!record_pod(stored))
            break;
    request("PUT", DEPLOYMENTS "/web", first, 200);
    record_version(&versions[2]);
    rig_fini(&rig);
    rig_init(&rig);
    rig_turn(&rig, 300);
    hear_from_peer(1, 0);
    watcher_open(&rig, &watch, PODS, "", "");
    rig_turn(&rig, 1);
}

static void teardown(void)
{
    struct buf *const records[] = {&versions[0], &versions[1], &versions[2], &stray,
                                   &duplicates,  &started,     &running,     &released,
                                   &late,        &adopted,     &second};
    for (size_t i = 0; i < ARRAY_LENGTH(records); i++)
        buf_fini(records[i]);
    rig_hang_up(&watch);
    response_free(&response);
    rig_fini(&rig);
}

/* Expects that a list has `count` pods, and that the watch has just added them. */
static void expect_pods(size_t count, const char *app)
{
    json_t *events = watcher_take(&watch, NULL);
    request("GET", PODS, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), count);
    ck_assert_uint_eq(json_array_size(events), count);
    for (size_t i = 0; i < count; i++) {
        ck_assert_str_eq(field_text(json_array_get(events, i), "type"), "ADDED");
        ck_assert_str_eq(field_text(json_array_get(events, i), "object.metadata.labels.app"), app);
    }
    json_decref(events);
}

START_TEST(a_pod_appears_with_its_version)
{
    if (_i == 1)
        deliver(&versions[0]);
    deliver(&started);
    deliver(&running);
    expect_pods(0, "");
    deliver(&versions[1]);
    expect_pods(1, "web");
}
END_TEST

START_TEST(a_workload_that_arrives_right_after_its_pod_is_added)
{
    struct rig_connection workloads;
    watcher_open(&rig, &workloads, DEPLOYMENTS, "", "");
    buf_append(&started, versions[1].data, versions[1].size_bytes);
    deliver(&started);
    json_t *events = watcher_take(&workloads, NULL);
    ck_assert_str_eq(field_text(json_array_get(events, 0), "type"), "ADDED");
    json_decref(events);
    rig_hang_up(&workloads);
}
END_TEST

/* The pod's record is no newer than the workload, whose own revision therefore stays the same. */
START_TEST(a_late_pod_gives_its_workload_a_new_revision)
{
    struct rig_connection workloads;
    char listed[32];
    deliver(&versions[1]);
    request("GET", DEPLOYMENTS, NULL, 200); /* A get would wait for the peer. */
    const json_t *item = json_array_get(json_object_get(response.json, "items"), 0);
    ck_assert_ptr_nonnull(item);
    TEXT_COPY(listed, field_text(item, "metadata.resourceVersion"));
    watcher_open(&rig, &workloads, DEPLOYMENTS, "", "");
    json_decref(watcher_take(&workloads, NULL));
    deliver(&late);
    json_t *events = watcher_take(&workloads, NULL);
    const json_t *event = json_array_get(events, 0);
    ck_assert_str_eq(field_text(event, "type"), "MODIFIED");
    ck_assert_str_ne(field_text(event, "object.metadata.resourceVersion"), listed);
    json_decref(events);
    rig_hang_up(&workloads);
}
END_TEST

START_TEST(the_pod_of_a_lost_node_is_added_when_that_node_restarts)
{
    struct core_member peer = {.evictable = false};
    deliver(&versions[1]);
    deliver(&second);
    rig_hang_up(&watch);
    for (int i = 0; !peer.evictable; i++) {
        ck_assert_int_lt(i, 1000);
        rig_turn(&rig, 100);
        ck_assert(core_member(rig.core, PEER_NODE, &peer));
    }
    rig_skip(&rig, 600000); /* Until the log has forgotten the pod. */
    watcher_open(&rig, &watch, PODS, "", "");
    hear_from_peer(2, 0);
    json_decref(watcher_take(&watch, NULL));
    deliver(&adopted);
    json_t *events = watcher_take(&watch, NULL);
    ck_assert_str_eq(field_text(json_array_get(events, 0), "type"), "ADDED");
    json_decref(events);
}
END_TEST

static void expect_event(const json_t *events, size_t index, const char *type, bool is_terminating)
{
    const json_t *event = json_array_get(events, index);
    ck_assert_str_eq(field_text(event, "type"), type);
    ck_assert_str_eq(field_text(event, "object.metadata.labels.app"), "web");
    ck_assert_int_eq(field_at(event, "object.metadata.deletionTimestamp") != NULL, is_terminating);
}

/* In the second run, the node returns while its pod is shown as terminating. */
START_TEST(the_pod_of_a_lost_node_terminates_before_it_disappears)
{
    struct core_member peer = {.evictable = false};
    json_auto_t *listed = json_object();
    deliver(&versions[1]);
    deliver(&second);
    rig_hang_up(&watch);
    watcher_open(&rig, &watch, PODS, "&fieldSelector=metadata.name%3Dweb-second", "");
    for (int i = 0; !peer.evictable; i++) {
        ck_assert_int_lt(i, 1000);
        rig_turn(&rig, 100);
        ck_assert(core_member(rig.core, PEER_NODE, &peer));
    }
    if (_i == 1)
        hear_from_peer(1, 9);
    rig_turn(&rig, 500);
    request("GET", PODS "/web-second", NULL, 200);
    ck_assert_str_eq(field_condition(response.json, "Ready"), "False");
    ck_assert_str_eq(field_condition(response.json, "DisruptionTarget"), "True");
    request("GET", PODS, NULL, 200);
    watcher_add_items(listed, response.json);
    ck_assert_ptr_nonnull(field_at(listed, "web-second.metadata.deletionTimestamp"));
    if (_i == 1)
        hear_from_peer(1, 10);
    rig_turn(&rig, 600);
    request("GET", PODS "/web-second", NULL, _i == 0 ? 404 : 200);
    json_auto_t *events = watcher_take(&watch, NULL);
    ck_assert_uint_eq(json_array_size(events), _i == 0 ? 3 : 4);
    expect_event(events, 1, "MODIFIED", true);
    expect_event(events, 2, "DELETED", true);
    if (_i == 1)
        expect_event(events, 3, "ADDED", false);
}
END_TEST

START_TEST(the_lost_pod_of_a_statefulset_terminates_for_longer)
{
    static const char key[] = "statefulsets.apps/default/s";
    struct core_member peer = {.evictable = false};
    struct wire_assignment pod;
    buf_auto_t record = BUF_INIT;
    rig_store(&rig, key,
              "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\","
              "\"metadata\":{\"name\":\"s\",\"namespace\":\"default\"},\"spec\":{\"replicas\":0}}");
    struct store_object set = existing_object(rig.core, key);
    wire_assignment_init(&pod);
    memcpy(pod.slot.workload_uid, set.uid, sizeof(set.uid));
    pod.node = PEER_NODE;
    pod.node_generation = pod.seq = pod.template_hash = pod.pod_uid[0] = 1;
    pod.object_generation = set.version.hlc - 1;
    pod.created_wall_ms = set.created_wall_ms;
    pod.workload_key = bytes_of_string(key);
    pod.pod_name = bytes_of_string("s-0");
    pod.state = WIRE_ASSIGNMENT_STATE_RUNNING;
    wire_put_assignment(&record, &pod);
    deliver(&record);
    for (uint32_t i = 1; i <= 30; i++) { /* A pod without a template is hidden at first. */
        hear_from_peer(1, i);
        rig_turn(&rig, 200);
    }
    request("GET", PODS "/s-0", NULL, 200);
    for (int i = 0; !peer.evictable; i++) {
        ck_assert_int_lt(i, 1000);
        rig_turn(&rig, 100);
        ck_assert(core_member(rig.core, PEER_NODE, &peer));
    }
    rig_turn(&rig, 9000);
    request("GET", PODS "/s-0", NULL, 200);
    ck_assert_ptr_nonnull(field_at(response.json, "metadata.deletionTimestamp"));
    rig_turn(&rig, 2000);
    request("GET", PODS "/s-0", NULL, 404);
}
END_TEST

/* The pod is hidden at first, because its node is dead. Its toleration then makes it visible. */
START_TEST(a_pod_that_arrives_after_its_node_was_lost_is_added)
{
    static const char key[] = "deployments.apps/default/t";
    struct core_member peer = {.evictable = false};
    struct model_workload spec;
    struct error error = ERROR_INIT;
    struct wire_assignment pod;
    buf_auto_t record = BUF_INIT;
    rig_store(
        &rig, key,
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\","
        "\"metadata\":{\"name\":\"t\",\"namespace\":\"default\"},"
        "\"spec\":{\"selector\":{\"matchLabels\":{\"app\":\"web\"}},\"template\":{"
        "\"metadata\":{\"labels\":{\"app\":\"web\"}},\"spec\":{\"nodeSelector\":{\"a\":\"b\"},"
        "\"tolerations\":[{\"key\":\"node.kubernetes.io/unreachable\",\"operator\":\"Exists\","
        "\"effect\":\"NoExecute\",\"tolerationSeconds\":600}],"
        "\"containers\":[{\"name\":\"c\",\"image\":\"web:1\"}]}}}}");
    rig_hang_up(&watch);
    watcher_open(&rig, &watch, PODS, "&fieldSelector=metadata.name%3Dt-late", "");
    for (int i = 0; !peer.evictable; i++) {
        ck_assert_int_lt(i, 1000);
        rig_turn(&rig, 100);
        ck_assert(core_member(rig.core, PEER_NODE, &peer));
    }
    struct store_object workload = existing_object(rig.core, key);
    ck_assert_int_eq(model_workload_decode(workload.body, &spec, &error), 0);
    wire_assignment_init(&pod);
    memcpy(pod.slot.workload_uid, workload.uid, sizeof(workload.uid));
    pod.node = PEER_NODE;
    pod.node_generation = pod.seq = pod.pod_uid[0] = 1;
    pod.template_hash = spec.template_hash;
    pod.object_generation = workload.version.hlc;
    pod.created_wall_ms = workload.created_wall_ms;
    pod.workload_key = bytes_of_string(key);
    pod.pod_name = bytes_of_string("t-late");
    pod.state = WIRE_ASSIGNMENT_STATE_RUNNING;
    model_workload_fini(&spec);
    wire_put_assignment(&record, &pod);
    deliver(&record);
    rig_turn(&rig, 1000);
    json_auto_t *events = watcher_take(&watch, NULL);
    expect_event(events, 0, "ADDED", false);
}
END_TEST

START_TEST(a_budget_counts_the_two_pods_of_a_moving_replica_once)
{
    rig_store(&rig, "poddisruptionbudgets.policy/default/b",
              "{\"apiVersion\":\"policy/"
              "v1\",\"kind\":\"PodDisruptionBudget\",\"metadata\":{\"name\":\"b\",\"namespace\":"
              "\"default\"},"
              "\"spec\":{\"minAvailable\":1,\"selector\":{}}}");
    buf_append(&started, second.data, second.size_bytes);
    deliver(&started);
    deliver(&versions[1]);
    expect_pods(2, "web");
    request("GET", "/apis/policy/v1/namespaces/default/poddisruptionbudgets/b", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "status.currentHealthy", 0), 1);
}
END_TEST

START_TEST(a_pod_that_ends_while_hidden_is_never_reported)
{
    deliver(&started);
    deliver(&released);
    rig_turn(&rig, 5000);
    expect_pods(0, "");
}
END_TEST

static void outwait_version(void)
{
    for (uint32_t i = 1; i <= 50; i++) {
        rig_turn(&rig, 100);
        hear_from_peer(1, i);
    }
}

static void show_without_version(void)
{
    deliver(&started);
    expect_pods(0, "");
    outwait_version();
    expect_pods(1, "");
}

START_TEST(a_pod_is_not_hidden_for_long)
{
    show_without_version();
}
END_TEST

/* Lists the pods, and watches from there while the pod changes. Returns the first event. */
static json_t *list_and_watch(const char *selector, size_t count, const struct buf *change)
{
    struct rig_connection selective;
    char text[128];
    TEXT_FORMAT(text, PODS "?labelSelector=%s", selector);
    request("GET", text, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), count);
    TEXT_FORMAT(text, "&labelSelector=%s&resourceVersion=%s", selector,
                field_text(response.json, "metadata.resourceVersion"));
    watcher_open(&rig, &selective, PODS, text, "");
    if (change != NULL)
        deliver(change);
    rig_turn(&rig, 1);
    json_auto_t *events = watcher_take(&selective, NULL);
    rig_hang_up(&selective);
    return json_incref(json_array_get(events, 0));
}

START_TEST(a_late_version_reports_the_labels_of_its_pod)
{
    show_without_version();
    deliver(&versions[1]);
    json_auto_t *events = watcher_take(&watch, NULL);
    ck_assert_str_eq(field_text(json_array_get(events, 0), "object.metadata.labels.app"), "web");
}
END_TEST

/* Gives a pod its labels without an entry in the log, as a bug in server/dependents.c would. */
static void label_without_a_report(void)
{
    show_without_version();
    rig.loses_notifications = true;
    deliver(&versions[1]);
    rig.loses_notifications = false;
}

START_TEST(a_list_that_contradicts_the_log_cannot_be_watched)
{
    const char *selector = _i == 0 ? "app" : "!app";
    const size_t count = _i == 0 ? 1 : 0;
    label_without_a_report();
    json_auto_t *refusal = list_and_watch(selector, count, NULL);
    ck_assert_int_eq(field_number(refusal, "object.code", 0), 410);
    json_auto_t *repairs = watcher_take(&watch, NULL);
    ck_assert_str_eq(field_text(json_array_get(repairs, 0), "object.metadata.labels.app"), "web");
    json_auto_t *event = list_and_watch(selector, count, &running);
    ck_assert_str_eq(field_text(event, "type"), _i == 0 ? "MODIFIED" : "");
}
END_TEST

START_TEST(initial_events_that_contradict_the_log_end_the_watch)
{
    struct rig_connection selective;
    bool has_ended = false;
    label_without_a_report();
    watcher_open(&rig, &selective, PODS, "&labelSelector=app", "");
    rig_turn(&rig, 1);
    json_auto_t *events = watcher_take(&selective, &has_ended);
    ck_assert_int_eq(field_number(json_array_get(events, 1), "object.code", 0), 410);
    ck_assert(has_ended);
    rig_hang_up(&selective);
}
END_TEST

START_TEST(a_pod_without_its_version_does_not_affect_others_in_a_list)
{
    deliver(&versions[1]);
    deliver(&versions[2]);
    deliver(&started);
    deliver(&stray);
    expect_pods(1, "web"); /* The other pod's template may still be saved. */
    outwait_version();
    request("GET", PODS "/web-stray", NULL, 200);
    request("GET", PODS "?labelSelector=app%3Dweb", NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 1);
}
END_TEST

START_TEST(a_list_that_pauses_after_a_separate_pod_has_its_duplicate)
{
    json_auto_t *listed = json_object();
    hear_of(PEER_NODE + 1, "n3", 1, 0);
    deliver(&versions[1]);
    deliver(&duplicates);
    if (_i == 1) /* Shifts the pauses by one pod. */
        deliver(&stray);
    rig.look_us = 20000;
    request("GET", PODS, NULL, 200);
    watcher_add_items(listed, response.json);
    ck_assert_ptr_nonnull(json_object_get(listed, "web-duplicate-b"));
    ck_assert_ptr_nonnull(json_object_get(listed, "web-duplicate"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/early_pods");
    TCase *tcase = tcase_create("early_pods");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, a_pod_appears_with_its_version, 0, 2);
    tcase_add_test(tcase, a_workload_that_arrives_right_after_its_pod_is_added);
    tcase_add_test(tcase, a_late_pod_gives_its_workload_a_new_revision);
    tcase_add_test(tcase, the_pod_of_a_lost_node_is_added_when_that_node_restarts);
    tcase_add_loop_test(tcase, the_pod_of_a_lost_node_terminates_before_it_disappears, 0, 2);
    tcase_add_test(tcase, the_lost_pod_of_a_statefulset_terminates_for_longer);
    tcase_add_test(tcase, a_pod_that_arrives_after_its_node_was_lost_is_added);
    tcase_add_test(tcase, a_budget_counts_the_two_pods_of_a_moving_replica_once);
    tcase_add_test(tcase, a_pod_that_ends_while_hidden_is_never_reported);
    tcase_add_test(tcase, a_pod_is_not_hidden_for_long);
    tcase_add_test(tcase, a_pod_without_its_version_does_not_affect_others_in_a_list);
    tcase_add_loop_test(tcase, a_list_that_pauses_after_a_separate_pod_has_its_duplicate, 0, 2);
    tcase_add_test(tcase, a_late_version_reports_the_labels_of_its_pod);
    tcase_add_loop_test(tcase, a_list_that_contradicts_the_log_cannot_be_watched, 0, 2);
    tcase_add_test(tcase, initial_events_that_contradict_the_log_end_the_watch);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
