/* Tests which members are listed as Nodes, their readiness, and their removal. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/unit/api/client.h"
#include "tests/unit/api/watcher.h"

#define NODES "/api/v1/nodes"
#define RBAC  "/apis/rbac.authorization.k8s.io/v1"
#define OLD   "0000000000000022"
#define NEW   "0000000000000033"

static struct rig rig;
static struct response response;

static void again(const char *method, const char *url, const char *body, int status)
{
    response_free(&response);
    EXPECT(&rig, method, url, body, status, &response);
    rig_turn(&rig, 10);
}

/* Announces a node named n2, which then never responds. */
static void announce(uint64_t node, uint64_t generation, uint8_t host,
                     enum wire_member_status status)
{
    struct buf payload = BUF_INIT;
    struct wire_member member;
    wire_member_init(&member);
    member.node = node;
    member.generation = generation;
    member.status = status;
    member.name = bytes_of_string("n2");
    member.address = (struct wire_address){.ip = {[10] = 0xff, 0xff, 10, 0, 0, host}, .port = 7600};
    wire_put_member(&payload, &member);
    rig_datagram(&rig, node, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
    rig_turn(&rig, 10);
}

static void setup(void)
{
    rig_init(&rig);
    announce(0x22, 1, 2, WIRE_MEMBER_STATUS_ALIVE);
    rig_skip(&rig, 60000);
}

static void teardown(void)
{
    response_free(&response);
    rig_fini(&rig);
}

/* Asserts the UID of the Node n2, or with "" that there is none, in a list and by name. */
static void expect_n2(const char *uid)
{
    again("GET", NODES, NULL, 200);
    ck_assert_uint_eq(json_array_size(field_at(response.json, "items")), uid[0] != '\0' ? 2 : 1);
    again("GET", NODES "/n2", NULL, uid[0] != '\0' ? 200 : 404);
    ck_assert_str_eq(at(&response, "metadata.uid"), uid);
}

static void expect_last_event(struct rig_connection *watch, const char *type)
{
    rig_turn(&rig, 100);
    json_t *events = watcher_take(watch, NULL);
    const json_t *last = json_array_get(events, json_array_size(events) - 1);
    ck_assert_str_eq(field_text(last, "type"), type);
    ck_assert_str_eq(field_text(last, "object.metadata.name"), "n2");
    json_decref(events);
}

START_TEST(a_dead_node_is_removed_and_may_return)
{
    struct rig_connection watch;
    watcher_open(&rig, &watch, NODES, "&fieldSelector=metadata.name%3Dn2", "");
    expect_last_event(&watch, "ADDED");
    again("DELETE", NODES "/n2?dryRun=All", NULL, 200);
    again("DELETE", NODES "/n2", "{\"dryRun\":[\"All\"]}", 200);
    again("DELETE", NODES "/n2", "{\"preconditions\":{\"uid\":\"" NEW "\"}}", 409);
    expect_n2(OLD);
    again("DELETE", NODES "/n2", "{\"preconditions\":{\"uid\":\"" OLD "\"}}", 200);
    ck_assert_str_eq(at(&response, "details.uid"), OLD);
    expect_n2("");
    expect_last_event(&watch, "DELETED");
    again("DELETE", NODES "/n2", NULL, 404);
    again("GET", "/shoal/v1/problems", NULL, 200);
    ck_assert_ptr_null(strstr(response.text, "NodeDown"));
    announce(0x22, 2, 2, WIRE_MEMBER_STATUS_ALIVE);
    expect_n2(OLD);
    expect_last_event(&watch, "ADDED");
    again("DELETE", NODES "/n2", NULL, 409);
    ck_assert_ptr_nonnull(strstr(response.text, "shoal node leave"));
    rig_hang_up(&watch);
}
END_TEST

START_TEST(a_node_that_left_can_be_removed)
{
    struct rig_connection watch;
    announce(0x22, 2, 2, WIRE_MEMBER_STATUS_LEFT);
    watcher_open(&rig, &watch, NODES, "&fieldSelector=metadata.name%3Dn2", "");
    expect_last_event(&watch, "ADDED");
    again("DELETE", NODES "/" OLD, NULL, 200);
    expect_n2("");
    expect_last_event(&watch, "DELETED");
    rig_hang_up(&watch);
}
END_TEST

START_TEST(a_removed_node_no_longer_counts_toward_a_majority)
{
    struct rig_connection writer;
    again("DELETE", NODES "/n2", NULL, 200);
    rig_connect(&rig, &writer);
    put_request(&writer, "POST", DEPLOYMENTS "?ack=majority", "", DEPLOYMENT("web", 1));
    rig_skip(&rig, 15000);
    response_free(&response);
    take_response(&writer, &response);
    ck_assert_msg(response.status == 201, "%s", response.text);
    rig_hang_up(&writer);
}
END_TEST

/* What happened to the old node before a new one with its name joins from another address. */
static const struct {
    const char *method, *url;
    bool leaves, returns;
} fates[] = {
    {.method = NULL},
    {.method = "DELETE", .url = NODES "/n2"},
    {.method = "PUT", .url = "/shoal/v1/nodes/n2/ban"},
    {.leaves = true},
    {.method = "DELETE", .url = NODES "/n2", .returns = true},
};

START_TEST(a_name_belongs_to_one_node)
{
    if (fates[_i].method != NULL)
        again(fates[_i].method, fates[_i].url, NULL, 200);
    if (fates[_i].leaves)
        announce(0x22, 2, 2, WIRE_MEMBER_STATUS_LEFT);
    announce(0x33, 5, 3, WIRE_MEMBER_STATUS_ALIVE);
    if (fates[_i].returns)
        announce(0x22, 9, 2, WIRE_MEMBER_STATUS_ALIVE);
    expect_n2(NEW);
}
END_TEST

START_TEST(a_reused_name_finds_the_node_that_the_request_can_mean)
{
    announce(0x33, 5, 3, WIRE_MEMBER_STATUS_ALIVE);
    again("DELETE", NODES "/n2?ack=local", NULL, 200); /* The new node confirms nothing. */
    ck_assert_str_eq(at(&response, "details.uid"), OLD);
    expect_n2(NEW);
    again("PUT", "/shoal/v1/nodes/n2/ban", NULL, 200);
    ck_assert(core_is_banned(rig.core, 0x33) && !core_is_banned(rig.core, 0x22));
    expect_n2("");
    again("DELETE", "/shoal/v1/nodes/n2/ban", NULL, 200);
    expect_n2(NEW);
}
END_TEST

#define ROLE(verbs)                                                                                \
    "{\"metadata\":{\"name\":\"r\"},\"rules\":[{\"apiGroups\":[\"\"],\"resources\":[\"nodes\"],"   \
    "\"verbs\":[" verbs "]}]}"

static const struct {
    const char *role, *bindings;
    int status;
} grants[] = {
    {ROLE("\"get\",\"list\",\"patch\",\"update\""), RBAC "/clusterrolebindings", 403},
    {ROLE("\"*\""), RBAC "/namespaces/default/rolebindings", 403},
    {ROLE("\"delete\""), RBAC "/clusterrolebindings", 200},
};

START_TEST(removal_needs_the_verb_delete_in_the_whole_cluster)
{
    char token[65];
    again("POST", RBAC "/clusterroles", grants[_i].role, 201);
    again("POST", grants[_i].bindings,
          "{\"metadata\":{\"name\":\"b\"},\"subjects\":[{\"kind\":\"User\",\"name\":\"jane\"}],"
          "\"roleRef\":{\"kind\":\"ClusterRole\",\"name\":\"r\"}}",
          201);
    again("POST", "/shoal/v1/access", "{\"name\":\"owner\",\"role\":\"admin\"}", 200);
    TEXT_COPY(token, at(&response, "token"));
    ck_assert_int_eq(
        ask_as(&rig, token, "Impersonate-User: jane\r\n", "DELETE", NODES "/n2", NULL, &response),
        grants[_i].status);
    expect_n2(grants[_i].status == 200 ? "" : OLD);
}
END_TEST

START_TEST(a_node_without_the_state_is_not_ready)
{
    teardown();
    rig_init_joining(&rig);
    again("GET", NODES "/n1", NULL, 200);
    const json_t *ready = field_find(field_at(response.json, "status.conditions"), "type", "Ready");
    ck_assert_str_eq(field_text(ready, "status"), "False");
    ck_assert_str_eq(field_text(ready, "reason"), "NotSynchronized");
    ck_assert_ptr_nonnull(strstr(field_text(ready, "message"), "no node that has the state"));
}
END_TEST

START_TEST(a_peer_without_the_state_is_not_ready)
{
    struct wire_problem problem = {.reason = bytes_of_string(CORE_PROBLEM_UNSYNCHRONIZED),
                                   .message = bytes_of_string("why")};
    const struct wire_node_status status = {
        .node = 0x33, .generation = 5, .seq = 1, .problems = &problem, .problems_count = 1};
    struct buf payload = BUF_INIT;
    announce(0x33, 5, 3, WIRE_MEMBER_STATUS_ALIVE);
    wire_put_node_status(&payload, &status);
    rig_datagram(&rig, 0x33, (struct bytes){payload.data, payload.size_bytes});
    buf_fini(&payload);
    again("GET", NODES "/n2", NULL, 200);
    const json_t *ready = field_find(field_at(response.json, "status.conditions"), "type", "Ready");
    ck_assert_str_eq(field_text(ready, "status"), "False");
    ck_assert_str_eq(field_text(ready, "message"), "why");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/nodes");
    TCase *tcase = tcase_create("nodes");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_dead_node_is_removed_and_may_return);
    tcase_add_test(tcase, a_node_that_left_can_be_removed);
    tcase_add_test(tcase, a_removed_node_no_longer_counts_toward_a_majority);
    tcase_add_loop_test(tcase, a_name_belongs_to_one_node, 0, ARRAY_LENGTH(fates));
    tcase_add_test(tcase, a_reused_name_finds_the_node_that_the_request_can_mean);
    tcase_add_loop_test(tcase, removal_needs_the_verb_delete_in_the_whole_cluster, 0,
                        ARRAY_LENGTH(grants));
    tcase_add_test(tcase, a_node_without_the_state_is_not_ready);
    tcase_add_test(tcase, a_peer_without_the_state_is_not_ready);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
