/* Tests coordination.k8s.io/v1 Leases as API objects, and Shoal's extensions to them. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/unit/api/client.h"

#define LEASES       "/apis/coordination.k8s.io/v1/namespaces/default/leases"
#define OTHER_LEASES "/apis/coordination.k8s.io/v1/namespaces/other/leases"
#define LEASE(name, holder, seconds, version)                                                      \
    "{\"apiVersion\":\"coordination.k8s.io/v1\",\"kind\":\"Lease\",\"metadata\":{\"name\":\"" name \
    "\",\"resourceVersion\":\"" version "\"},\"spec\":{\"holderIdentity\":\"" holder               \
    "\",\"leaseDurationSeconds\":" #seconds "}}"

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
}

static json_int_t number(const char *object, const char *name)
{
    return json_integer_value(json_object_get(json_object_get(response.json, object), name));
}

static const char *token(void)
{
    const json_t *metadata = json_object_get(response.json, "metadata");
    return json_string_value(
        json_object_get(json_object_get(metadata, "annotations"), "shoal.dev/fencing-token"));
}

#define MERGE_PATCH "application/merge-patch+json"
#define APPLY_PATCH "application/apply-patch+yaml"

static void patch(const char *url, const char *type, const char *body, int status)
{
    response_free(&response);
    ask(&rig, "PATCH", url, type, body, &response);
    ck_assert_msg(response.status == status, "%s: %d\n%s", body, response.status, response.text);
}

/* Returns an update of the Lease "a" that requires the version of the last response. */
static const char *update(const char *holder)
{
    static char body[400];
    TEXT_FORMAT(body, LEASE("a", "%s", 15, "%s"), at(&response, "metadata.resourceVersion"),
                holder);
    return body;
}

static size_t count(const char *url)
{
    again("GET", url, NULL, 200);
    return json_array_size(json_object_get(response.json, "items"));
}

START_TEST(a_lease_is_created_read_renewed_and_released)
{
    again("GET", LEASES "/a", NULL, 404);
    again("POST", LEASES, LEASE("a", "me", 15, ""), 201);
    uint64_t first = strtoull(token(), NULL, 10);
    ck_assert_ptr_nonnull(strstr(response.head, "Shoal-Lease-Holds-Ms: 148"));
    again("POST", LEASES, LEASE("a", "me", 15, ""), 409);
    ck_assert_str_eq(at(&response, "reason"), "AlreadyExists");
    again("GET", LEASES "/a", NULL, 200);
    const char *stale = update("you");
    again("PUT", LEASES "/a", LEASE("a", "me", 15, ""), 200);
    ck_assert_uint_eq(strtoull(token(), NULL, 10), first);
    again("PUT", LEASES "/a", stale, 409);
    again("GET", LEASES "/a", NULL, 200);
    again("PUT", LEASES "/a", update(""), 200);
    ck_assert_str_eq(at(&response, "spec.holderIdentity"), "");
    ck_assert_ptr_null(strstr(response.head, "Shoal-Lease-Holds-Ms"));
    again("PUT", LEASES "/a", update("you"), 200);
    ck_assert_uint_gt(strtoull(token(), NULL, 10), first);
}
END_TEST

#define SPEC                                                                                       \
    "{\"acquireTime\":\"0001-01-01T00:00:02.000000Z\",\"holderIdentity\":\"me\","                  \
    "\"leaseDurationSeconds\":86400,\"leaseTransitions\":0,\"preferredHolder\":\"you\","           \
    "\"renewTime\":\"2024-02-29T23:59:59.123456Z\",\"strategy\":\"OldestEmulationVersion\"}"

START_TEST(every_field_is_kept)
{
    again("POST", LEASES,
          "{\"metadata\":{\"name\":\"a\",\"labels\":{\"k\":\"v\"},\"annotations\":{\"n\":\"w\"}},"
          "\"spec\":" SPEC "}",
          201);
    again("GET", LEASES "/a", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, SPEC));
    ck_assert_str_eq(at(&response, "metadata.annotations.n"), "w");
    ck_assert_uint_eq(strlen(at(&response, "metadata.uid")), 36);
    ck_assert_uint_eq(count(LEASES "?labelSelector=k%3Dv"), 1);
    ck_assert_uint_eq(count(LEASES "?labelSelector=k%3Dw"), 0);
    patch(LEASES "/a", MERGE_PATCH,
          "{\"spec\":{\"renewTime\":\"2025-01-01T01:00:00.000001+02:00\"}}", 200);
    ck_assert_str_eq(at(&response, "spec.renewTime"), "2024-12-31T23:00:00.000001Z");
    again("POST", LEASES, "{\"metadata\":{\"name\":\"empty\"}}", 201);
    ck_assert_ptr_nonnull(strstr(response.text, "\"spec\":{}"));
    ck_assert_ptr_null(token());
}
END_TEST

START_TEST(names_and_holders_can_exceed_the_limits_of_a_register)
{
    char name[254] = {0}, body[800], url[400];
    memset(name, 'n', sizeof(name) - 1);
    for (char last = 'a'; last <= 'b'; last++) {
        name[sizeof(name) - 2] = last;
        TEXT_FORMAT(body, LEASE("%s", "%s", 15, ""), name, name);
        again("POST", LEASES, body, 201);
    }
    TEXT_FORMAT(url, LEASES "/%s", name);
    again("GET", url, NULL, 200);
    ck_assert_str_eq(at(&response, "spec.holderIdentity"), name);
    ck_assert_uint_eq(count(LEASES), 2);
}
END_TEST

START_TEST(every_type_of_patch_works)
{
    patch(LEASES "/a", MERGE_PATCH, "{}", 404);
    patch(LEASES "/a?fieldManager=one", APPLY_PATCH, LEASE("a", "me", 15, ""), 201);
    patch(LEASES "/a?fieldManager=one", APPLY_PATCH, LEASE("a", "me", 15, ""), 200);
    ck_assert_ptr_nonnull(strstr(response.head, "Shoal-Result: unchanged"));
    patch(LEASES "/a?fieldManager=two", APPLY_PATCH, LEASE("a", "you", 15, ""), 409);
    patch(LEASES "/a", "application/strategic-merge-patch+json",
          "{\"spec\":{\"holderIdentity\":\"you\"}}", 200);
    patch(LEASES "/a", "application/json-patch+json",
          "[{\"op\":\"add\",\"path\":\"/spec/leaseTransitions\",\"value\":7}]", 200);
    again("GET", LEASES "/a", NULL, 200);
    ck_assert_str_eq(at(&response, "spec.holderIdentity"), "you");
    ck_assert_int_eq(number("spec", "leaseTransitions"), 7);
}
END_TEST

START_TEST(a_dry_run_changes_nothing)
{
    again("POST", LEASES "?dryRun=All", LEASE("a", "me", 15, ""), 201);
    ck_assert_ptr_null(strstr(response.head, "Shoal-Lease-Holds-Ms"));
    again("GET", LEASES "/a", NULL, 404);
    again("POST", LEASES, LEASE("a", "me", 15, ""), 201);
    again("PUT", LEASES "/a?dryRun=All", update("you"), 200);
    ck_assert_str_eq(at(&response, "spec.holderIdentity"), "you");
    again("POST", LEASES "?dryRun=All", LEASE("a", "me", 15, ""), 409);
    again("DELETE", LEASES "?dryRun=All", NULL, 200);
    again("GET", LEASES "/a", NULL, 200);
    ck_assert_str_eq(at(&response, "spec.holderIdentity"), "me");
}
END_TEST

/* Sends two requests before either is answered, and returns the sum of their status codes. */
static int race(const char *method, const char *url, const char *headers, const char *first,
                const char *second)
{
    struct rig_connection connections[2];
    int sum = 0;
    for (size_t i = 0; i < 2; i++) {
        rig_connect(&rig, &connections[i]);
        put_request(&connections[i], method, url, headers, i == 0 ? first : second);
    }
    rig_turn(&rig, 500);
    for (size_t i = 0; i < 2; i++) {
        response_free(&response);
        take_response(&connections[i], &response);
        sum += response.status;
        rig_hang_up(&connections[i]);
    }
    return sum;
}

START_TEST(a_race_has_one_winner)
{
    char first[400];
    ck_assert_int_eq(race("POST", LEASES, "", LEASE("a", "x", 15, ""), LEASE("a", "y", 15, "")),
                     201 + 409);
    again("GET", LEASES "/a", NULL, 200);
    TEXT_COPY(first, update("me"));
    ck_assert_int_eq(race("PUT", LEASES "/a", "", first, update("you")), 200 + 409);
    ck_assert_int_eq(race("PATCH", LEASES "/a", "Content-Type: " MERGE_PATCH "\r\n",
                          "{\"metadata\":{\"labels\":{\"a\":\"1\"}}}",
                          "{\"metadata\":{\"labels\":{\"b\":\"1\"}}}"),
                     200 + 200);
    ck_assert_uint_eq(count(LEASES "?labelSelector=a,b"), 1);
}
END_TEST

/* Writes a register as an agent that stores no objects does, which this node's cache does not see.
 */
static void write_register(const char *key, enum core_register_verb verb)
{
    const struct core_register_request strong = {
        .verb = verb, .holder = {(const uint8_t *)"old", 3}, .duration_ms = 5000};
    rig_event(&rig, &(struct event){
                        .kind = EVENT_REQUEST,
                        .request = {
                            .id = 1u << 30, .verb = CORE_REGISTER, .key = key, .strong = &strong}});
    rig_turn(&rig, 10);
}

START_TEST(a_lease_without_an_object_gets_one)
{
    char uid[40];
    write_register("leases/default/a", CORE_LEASE_ACQUIRE);
    again("GET", LEASES "/a", NULL, 200);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), "1");
    ck_assert_int_eq(number("spec", "leaseDurationSeconds"), 5);
    TEXT_COPY(uid, at(&response, "metadata.uid"));
    patch(LEASES "/a", MERGE_PATCH, "{\"metadata\":{\"labels\":{\"k\":\"v\"}}}", 200);
    ck_assert_str_eq(at(&response, "metadata.labels.k"), "v");
    ck_assert_str_eq(at(&response, "metadata.uid"), uid);
    ck_assert_str_eq(at(&response, "spec.holderIdentity"), "old");
}
END_TEST

static void expect_event(struct rig_connection *watch, const char *type, const char *text)
{
    rig_turn(&rig, 500);
    const char *event = strstr(buf_text(&watch->output), type);
    ck_assert_msg(event != NULL && strstr(event, text) != NULL, "no %s with %s in %s", type, text,
                  buf_text(&watch->output));
    buf_clear(&watch->output);
}

START_TEST(a_watch_reports_changes_made_anywhere)
{
    struct rig_connection watch;
    char url[200];
    again("POST", LEASES, LEASE("gone", "me", 15, ""), 201);
    again("GET", LEASES, NULL, 200);
    TEXT_FORMAT(url, LEASES "?watch=1&allowWatchBookmarks=true&resourceVersion=%s",
                at(&response, "metadata.resourceVersion"));
    write_register("leases/default/gone", CORE_REGISTER_DELETE);
    rig_connect(&rig, &watch);
    put_request(&watch, "GET", url, "", "");
    expect_event(&watch, "DELETED", "\"holderIdentity\":\"me\"");
    again("POST", LEASES, LEASE("a", "me", 15, ""), 201);
    expect_event(&watch, "ADDED", "\"name\":\"a\"");
    patch(LEASES "/a", MERGE_PATCH, "{\"spec\":{\"holderIdentity\":\"you\"}}", 200);
    expect_event(&watch, "MODIFIED", "\"you\"");
    rig_turn(&rig, 100000); /* Longer than the cache keeps what nobody uses. */
    write_register("leases/default/b", CORE_LEASE_ACQUIRE);
    expect_event(&watch, "ADDED", "\"old\"");
    again("DELETE", LEASES, NULL, 200);
    expect_event(&watch, "DELETED", "\"name\":\"b\"");
    rig_hang_up(&watch);
}
END_TEST

/* This node cannot know which Leases were deleted since another node's list. */
START_TEST(a_watch_from_an_unknown_version_expires)
{
    char url[200];
    again("GET", PODS, NULL, 200);
    TEXT_FORMAT(url, LEASES "?watch=1&resourceVersion=%s",
                at(&response, "metadata.resourceVersion"));
    again("GET", url, NULL, 200);
    ck_assert_str_eq(at(&response, "object.reason"), "Expired");
}
END_TEST

START_TEST(a_finalizer_delays_the_deletion)
{
    again("POST", LEASES, "{\"metadata\":{\"name\":\"a\",\"finalizers\":[\"x.io/f\"]}}", 201);
    again("DELETE", LEASES "/a", NULL, 200);
    again("GET", LEASES "/a", NULL, 200);
    ck_assert_str_ne(at(&response, "metadata.deletionTimestamp"), "");
    patch(LEASES "/a", MERGE_PATCH, "{\"metadata\":{\"finalizers\":null}}", 200);
    again("GET", LEASES "/a", NULL, 404);
}
END_TEST

START_TEST(a_lease_is_deleted_with_its_owner_or_namespace)
{
    char body[400];
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 0), 201);
    TEXT_FORMAT(body,
                "{\"metadata\":{\"name\":\"a\",\"ownerReferences\":[{\"apiVersion\":\"apps/v1\","
                "\"kind\":\"Deployment\",\"name\":\"web\",\"uid\":\"%s\"}]}}",
                at(&response, "metadata.uid"));
    again("POST", LEASES, body, 201);
    ck_assert_uint_eq(count(LEASES), 1);
    again("DELETE", DEPLOYMENTS "/web", NULL, 200);
    again("GET", LEASES "/a", NULL, 404);
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"other\"}}", 201);
    again("POST", OTHER_LEASES, LEASE("b", "me", 600, ""), 201);
    again("DELETE", "/api/v1/namespaces/other", NULL, 200);
    rig_turn(&rig, 10000);
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"other\"}}", 201);
    ck_assert_uint_eq(count(OTHER_LEASES), 0);
    again("POST", OTHER_LEASES, LEASE("b", "you", 15, ""), 201);
    ck_assert_uint_eq(count(OTHER_LEASES), 1);
}
END_TEST

/* client-go's leader election sends protobuf. */
START_TEST(a_lease_can_be_created_in_protobuf)
{
    static const char request[] =
        "POST " LEASES " HTTP/1.1\r\nContent-Type: application/vnd.kubernetes.protobuf\r\n"
        "Content-Length: 52\r\n\r\n"
        "k8s\0\x0a\x1f\x0a\x16"
        "coordination.k8s.io/v1\x12\x05Lease\x12\x0d\x0a\x03\x0a\x01x\x12\x06\x0a\x02me\x10\x0f";
    struct rig_connection connection;
    rig_connect(&rig, &connection);
    rig_put(&connection, request, sizeof(request) - 1);
    rig_turn(&rig, 10);
    take_response(&connection, &response);
    rig_hang_up(&connection);
    ck_assert_int_eq(response.status, 201);
    ck_assert_str_eq(at(&response, "spec.holderIdentity"), "me");
}
END_TEST

START_TEST(an_update_without_a_version_cannot_take_a_held_lease)
{
    char first[32];
    again("POST", LEASES, LEASE("a", "me", 2, ""), 201);
    TEXT_COPY(first, token());
    again("PUT", LEASES "/a", LEASE("a", "you", 2, ""), 409);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "held by me for at most another"));
    rig_turn(&rig, 2100);
    again("PUT", LEASES "/a", LEASE("a", "you", 2, ""), 200);
    ck_assert(strtoull(token(), NULL, 10) > strtoull(first, NULL, 10));
}
END_TEST

START_TEST(a_recreated_lease_gets_higher_tokens)
{
    again("POST", LEASES, LEASE("a", "me", 15, ""), 201);
    uint64_t first = strtoull(token(), NULL, 10);
    again("DELETE", LEASES "/a", "{\"preconditions\":{\"resourceVersion\":\"7\"}}", 409);
    again("DELETE", LEASES "/a?dryRun=All", NULL, 200);
    again("DELETE", LEASES "/a", "{\"dryRun\":[\"All\"]}", 200);
    again("DELETE", LEASES "/a", NULL, 200);
    ck_assert_str_eq(at(&response, "status"), "Success");
    again("GET", LEASES "/a", NULL, 404);
    again("GET", LEASES, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 0);
    again("PUT", LEASES "/a", LEASE("a", "you", 15, "1"), 201);
    ck_assert_uint_gt(strtoull(token(), NULL, 10), first);
    /* The version belongs to the deleted lease. */
    again("PUT", LEASES "/a", LEASE("a", "", 15, "1"), 409);
}
END_TEST

START_TEST(lists_include_the_voters)
{
    again("POST", LEASES, LEASE("a", "me", 15, ""), 201);
    again("POST", "/api/v1/namespaces", "{\"metadata\":{\"name\":\"other\"}}", 201);
    again("POST", OTHER_LEASES, LEASE("b", "me", 15, ""), 201);
    again("GET", LEASES, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 1);
    ck_assert_int_eq(number("roster", "epoch"), 1);
    again("GET", "/apis/coordination.k8s.io/v1/leases", NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 2);
    ck_assert_str_eq(at(&response, "kind"), "LeaseList");
    again("GET", "/apis/coordination.k8s.io/v1", NULL, 200);
    ck_assert_ptr_nonnull(strstr(response.text, "\"leases\""));
}
END_TEST

#define RENEWED(time) "{\"metadata\":{\"name\":\"a\"},\"spec\":{\"renewTime\":\"" time "\"}}"

static const struct {
    const char *method, *url, *body;
    int status;
} rejected[] = {
    {"POST", LEASES, "nonsense", 400},
    {"POST", LEASES, "{}", 422},
    {"POST", LEASES, LEASE("a", "me", 0, ""), 422},
    {"POST", LEASES, LEASE("a/b", "me", 15, ""), 422},
    {"POST", OTHER_LEASES, LEASE("a", "me", 15, ""), 404},
    {"POST", LEASES, RENEWED("2025-01-01T00:00:00Z"), 400},
    {"POST", LEASES, RENEWED("2025-02-29T00:00:00.000000Z"), 400},
    {"POST", LEASES, RENEWED("2025-01-01T00:00:00.000000"), 400},
    {"POST", LEASES, RENEWED("9999-12-31T23:59:59.000000-01:00"), 400},
    {"PUT", LEASES "/a", LEASE("b", "me", 15, ""), 400},
    {"PUT", LEASES "/a", LEASE("a", "me", 15, "x"), 400},
    {"DELETE", LEASES "/a", NULL, 404},
    {"GET", LEASES "/a/status", NULL, 404},
    {"GET", "/apis/coordination.k8s.io/v1/leases/a", NULL, 404},
    {"GET", LEASES "/%ec", NULL, 400}, /* This input, found by fuzzing, crashed the agent. */
    {"GET", LEASES "/a%00", NULL, 400},
    {"GET", "/apis/coordination.k8s.io/v1/namespaces/default/others", NULL, 404},
    {"POST", "/shoal/v1/roster/reset", NULL, 400},
};

START_TEST(invalid_requests_are_rejected)
{
    again(rejected[_i].method, rejected[_i].url, rejected[_i].body, rejected[_i].status);
}
END_TEST

START_TEST(a_stuck_disk_causes_a_timeout)
{
    struct rig_connection connection;
    static const char request[] =
        "POST " LEASES " HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: ";
    static const char body[] = LEASE("a", "me", 15, "");
    char length[32];
    rig.disk_is_slow = true;
    rig_connect(&rig, &connection);
    TEXT_FORMAT(length, "%zu\r\n\r\n", sizeof(body) - 1);
    rig_put(&connection, request, sizeof(request) - 1);
    rig_put(&connection, length, strlen(length));
    rig_put(&connection, body, sizeof(body) - 1);
    rig_turn(&rig, 29000); /* A slow disk gets 30 s (docs/adr/0189). */
    ck_assert_uint_eq(connection.output.size_bytes, 0);
    rig_turn(&rig, 2000);
    take_response(&connection, &response);
    ck_assert_int_eq(response.status, 503);
    ck_assert_ptr_nonnull(
        strstr(response.text, "the only lease voter, is not responding; nothing was changed"));
    ck_assert_ptr_nonnull(strstr(response.text, "as a witness so that any one can fail"));
    rig_hang_up(&connection);
    rig.disk_is_slow = false;
}
END_TEST

START_TEST(a_roster_reset_reports_success)
{
    again("POST", "/shoal/v1/roster/reset?nodesAreOff=", "", 200);
    ck_assert_str_eq(at(&response, "status"), "Success");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/leases");
    TCase *tcase = tcase_create("leases");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, a_lease_is_created_read_renewed_and_released);
    tcase_add_test(tcase, every_field_is_kept);
    tcase_add_test(tcase, names_and_holders_can_exceed_the_limits_of_a_register);
    tcase_add_test(tcase, every_type_of_patch_works);
    tcase_add_test(tcase, a_dry_run_changes_nothing);
    tcase_add_test(tcase, a_race_has_one_winner);
    tcase_add_test(tcase, a_lease_without_an_object_gets_one);
    tcase_add_test(tcase, a_watch_reports_changes_made_anywhere);
    tcase_add_test(tcase, a_watch_from_an_unknown_version_expires);
    tcase_add_test(tcase, a_finalizer_delays_the_deletion);
    tcase_add_test(tcase, a_lease_is_deleted_with_its_owner_or_namespace);
    tcase_add_test(tcase, a_lease_can_be_created_in_protobuf);
    tcase_add_test(tcase, an_update_without_a_version_cannot_take_a_held_lease);
    tcase_add_test(tcase, a_recreated_lease_gets_higher_tokens);
    tcase_add_test(tcase, lists_include_the_voters);
    tcase_add_loop_test(tcase, invalid_requests_are_rejected, 0, (int)ARRAY_LENGTH(rejected));
    tcase_add_test(tcase, a_stuck_disk_causes_a_timeout);
    tcase_add_test(tcase, a_roster_reset_reports_success);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
