/* Tests coordination.k8s.io/v1 as leader election uses it (create, get, replace), and Shoal's
 * extensions. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "client.h"

#define LEASES "/apis/coordination.k8s.io/v1/namespaces/default/leases"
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

START_TEST(a_lease_is_created_read_renewed_and_released)
{
    again("GET", LEASES "/a", NULL, 404);
    again("POST", LEASES, LEASE("a", "me", 15, ""), 201);
    ck_assert_str_eq(at(&response, "spec.holderIdentity"), "me");
    ck_assert_ptr_nonnull(strstr(response.head, "Shoal-Lease-Holds-Ms: 148"));
    ck_assert_uint_eq(strlen(at(&response, "spec.renewTime")),
                      strlen("2026-01-01T00:00:00.000000Z"));
    again("POST", LEASES, LEASE("a", "me", 15, ""), 409);
    ck_assert_str_eq(at(&response, "reason"), "AlreadyExists");
    again("GET", LEASES "/a", NULL, 200);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), "1");
    again("PUT", LEASES "/a", LEASE("a", "me", 15, "1"), 200);
    ck_assert_str_eq(at(&response, "metadata.resourceVersion"), "2");
    again("PUT", LEASES "/a", LEASE("a", "me", 15, "1"), 409); /* The version is stale. */
    again("PUT", LEASES "/a", LEASE("a", "", 15, "2"), 200);
    ck_assert_str_eq(at(&response, "spec.holderIdentity"), "");
    ck_assert_ptr_null(strstr(response.head, "Shoal-Lease-Holds-Ms"));
    again("PUT", LEASES "/a", LEASE("a", "you", 15, "3"), 200);
    ck_assert_int_eq(number("spec", "leaseTransitions"), 1);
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

START_TEST(a_held_lease_cannot_be_taken)
{
    char first[32];
    again("POST", LEASES, LEASE("a", "me", 2, ""), 201);
    (void)snprintf(first, sizeof(first), "%s", token());
    again("PUT", LEASES "/a", LEASE("a", "you", 2, "1"), 409);
    ck_assert_ptr_nonnull(strstr(at(&response, "message"), "held by me for at most another"));
    rig_turn(&rig, 2100);
    again("PUT", LEASES "/a", LEASE("a", "you", 2, "1"), 200);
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
    again("DELETE", LEASES "/a", "{\"preconditions\":{\"resourceVersion\":\"1\"}}", 200);
    ck_assert_str_eq(at(&response, "status"), "Success");
    again("GET", LEASES "/a", NULL, 404);
    again("PUT", LEASES "/a", LEASE("a", "me", 15, "1"), 404);
    again("GET", LEASES, NULL, 200);
    ck_assert_uint_eq(json_array_size(json_object_get(response.json, "items")), 0);
    again("POST", LEASES, LEASE("a", "you", 15, ""), 201);
    ck_assert_uint_gt(strtoull(token(), NULL, 10), first);
    /* The version belongs to the deleted lease. */
    again("PUT", LEASES "/a", LEASE("a", "", 15, "1"), 409);
}
END_TEST

START_TEST(lists_include_the_voters)
{
    again("POST", LEASES, LEASE("a", "me", 15, ""), 201);
    again("POST", "/apis/coordination.k8s.io/v1/namespaces/other/leases", LEASE("b", "me", 15, ""),
          201);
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

static const struct {
    const char *method, *url, *body;
    int status;
} rejected[] = {
    {"POST", LEASES, "nonsense", 422},
    {"POST", LEASES, "{}", 422},
    {"POST", LEASES, LEASE("a", "", 15, ""), 422},
    {"POST", LEASES, LEASE("a", "me", 0, ""), 422},
    {"POST", LEASES, LEASE("a", "me", 601, ""), 422},
    {"POST", LEASES, LEASE("a/b", "me", 15, ""), 422},
    {"PUT", LEASES "/a", LEASE("b", "me", 15, ""), 422},
    {"PUT", LEASES "/a", LEASE("a", "me", 15, "x"), 422},
    {"PUT", LEASES "/a", LEASE("a", "", 15, ""), 422}, /* A release requires a version. */
    {"PUT", LEASES "/a", LEASE("a", "me", 15, ""), 404},
    {"DELETE", LEASES "/a", NULL, 404},
    {"DELETE", LEASES, NULL, 405},
    {"GET", LEASES "?watch=true", NULL, 405},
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
    (void)snprintf(length, sizeof(length), "%zu\r\n\r\n", sizeof(body) - 1);
    rig_put(&connection, request, sizeof(request) - 1);
    rig_put(&connection, length, strlen(length));
    rig_put(&connection, body, sizeof(body) - 1);
    rig_turn(&rig, 4000);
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
    again("POST", "/shoal/v1/roster/reset?voters-are-lost=true", "", 200);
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
    tcase_add_test(tcase, a_lease_can_be_created_in_protobuf);
    tcase_add_test(tcase, a_held_lease_cannot_be_taken);
    tcase_add_test(tcase, a_recreated_lease_gets_higher_tokens);
    tcase_add_test(tcase, lists_include_the_voters);
    tcase_add_loop_test(tcase, invalid_requests_are_rejected, 0,
                        (int)(sizeof(rejected) / sizeof(rejected[0])));
    tcase_add_test(tcase, a_stuck_disk_causes_a_timeout);
    tcase_add_test(tcase, a_roster_reset_reports_success);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
