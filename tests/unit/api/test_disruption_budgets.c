/* Tests PodDisruptionBudgets through the API of a single agent. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "shoal/evictions.h"
#include "tests/unit/api/client.h"

#define BUDGETS  "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
#define EVICTION "{\"apiVersion\":\"policy/v1\",\"kind\":\"Eviction\",\"metadata\":{}}"
#define BUDGET(name, spec)                                                                         \
    "{\"apiVersion\":\"policy/"                                                                    \
    "v1\",\"kind\":\"PodDisruptionBudget\",\"metadata\":{\"name\":\"" name "\"},\"spec\":{" spec   \
    ",\"selector\":{\"matchLabels\":{\"app\":\"web\"}}}}"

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

static void expect_text(const char *text)
{
    ck_assert_msg(strstr(response.text, text) != NULL, "no %s in\n%s", text, response.text);
}

static void given_pods(void)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 3), 201);
    rig_turn(&rig, 5000);
}

static bool is_ready(const json_t *pod)
{
    return json_is_true(
        json_object_get(json_array_get(field_at(pod, "status.containerStatuses"), 0), "ready"));
}

/* Evicts the first pod whose readiness equals `ready`. */
static void evict(bool ready, const char *query, int status)
{
    char url[256] = "";
    again("GET", PODS, NULL, 200);
    const json_t *items = json_object_get(response.json, "items");
    for (size_t i = 0; i < json_array_size(items); i++)
        if (is_ready(json_array_get(items, i)) == ready)
            TEXT_FORMAT(url, PODS "/%s/eviction%s",
                        field_text(json_array_get(items, i), "metadata.name"), query);
    again("POST", url, EVICTION, status);
}

START_TEST(status_reports_allowed_disruptions)
{
    given_pods();
    again("POST", BUDGETS, BUDGET("b", "\"minAvailable\":\"50%\""), 201);
    again("GET", BUDGETS "/b", NULL, 200);
    expect_text("\"currentHealthy\":3");
    expect_text("\"desiredHealthy\":2");
    expect_text("\"disruptionsAllowed\":1");
    expect_text("\"expectedPods\":3");
}
END_TEST

START_TEST(an_eviction_waits_for_the_budget)
{
    static const struct core_pod starting = {.state = WIRE_ASSIGNMENT_STATE_STARTING};
    static const struct core_pod running = {.state = WIRE_ASSIGNMENT_STATE_RUNNING, .ready = true};
    given_pods();
    again("POST", BUDGETS, BUDGET("b", "\"minAvailable\":3"), 201);
    evict(true, "", 429);
    ck_assert_str_eq(at(&response, "reason"), "TooManyRequests");
    ck_assert_str_eq(at(&response, "message"),
                     "Cannot evict pod as it would violate the pod's disruption budget.");
    expect_text("\"reason\":\"DisruptionBudget\"");
    expect_text("The disruption budget b needs 3 healthy pods and has 3 currently");
    again("PUT", BUDGETS "/b", BUDGET("b", "\"maxUnavailable\":1"), 200);
    evict(true, "?dryRun=All", 201);
    rig.pods_become = &starting;
    evict(true, "", 201);
    rig_turn(&rig, 1000);
    evict(true, "", 429);
    rig_report(&rig, &running);
    evict(true, "", 201); /* The first pod has been replaced. */
}
END_TEST

START_TEST(eviction_fails_with_multiple_budgets)
{
    given_pods();
    again("POST", BUDGETS, BUDGET("a", "\"maxUnavailable\":1"), 201);
    again("POST", BUDGETS, BUDGET("b", "\"maxUnavailable\":1"), 201);
    evict(true, "", 500);
    expect_text("more than one PodDisruptionBudget");
}
END_TEST

/* The new coordinator does not know yet which evictions its predecessor allowed. */
START_TEST(a_new_coordinator_waits_before_allowing_evictions)
{
    again("POST", DEPLOYMENTS, DEPLOYMENT("web", 3), 201);
    rig_turn(&rig, 100);
    again("POST", BUDGETS, BUDGET("b", "\"maxUnavailable\":1"), 201);
    evict(true, "", 429);
    expect_text("has just started");
    rig_turn(&rig, 5000);
    evict(true, "", 201);
}
END_TEST

static void announce(struct wire_assignment *pod)
{
    buf_auto_t record = BUF_INIT;
    pod->seq++;
    wire_put_assignment(&record, pod);
    rig_datagram(&rig, pod->node, bytes_of_buf(&record));
    rig_turn(&rig, 1);
}

/* Returns a pod on a node that is not yet a member and so cannot coordinate. */
static struct wire_assignment remote_pod(const char *name)
{
    const struct wire_assignment *own = core_assignment_of_pod(rig.core, rig.pod_uid);
    struct wire_assignment pod = {.slot = own->slot,
                                  .node = 0x22,
                                  .node_generation = 1,
                                  .pod_uid = {(uint8_t)name[strlen("web-")]},
                                  .object_generation = own->object_generation,
                                  .template_hash = own->template_hash,
                                  .created_wall_ms = own->created_wall_ms,
                                  .state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                  .workload_key = bytes_of_string("deployments.apps/default/web"),
                                  .pod_name = bytes_of_string(name)};
    return pod;
}

static void expect_healthy(int count)
{
    again("GET", BUDGETS "/b", NULL, 200);
    ck_assert_int_eq(field_number(response.json, "status.currentHealthy", -1), count);
}

/* The new pod is starting, running or Ready. */
START_TEST(evicting_the_new_pod_of_a_moving_replica_is_a_disruption)
{
    given_pods();
    again("POST", BUDGETS, BUDGET("b", "\"minAvailable\":1"), 201);
    struct wire_assignment old = remote_pod("web-old"), new = remote_pod("web-new");
    rig_taint(&rig, true); /* The local pods stop. */
    rig_turn(&rig, 10000);
    old.ready = old.wants_move = true;
    new.state = _i == 0 ? WIRE_ASSIGNMENT_STATE_STARTING : WIRE_ASSIGNMENT_STATE_RUNNING;
    new.phase = _i == 0 ? WIRE_POD_PHASE_PENDING : WIRE_POD_PHASE_RUNNING;
    new.ready = _i == 2;
    announce(&old);
    announce(&new);
    expect_healthy(1);
    again("POST", PODS "/web-new/eviction?dryRun=All", EVICTION, 429);
    again("PUT", BUDGETS "/b", BUDGET("b", "\"minAvailable\":0"), 200);
    again("POST", PODS "/web-new/eviction?dryRun=All", EVICTION, 201);
    rig_event(&rig, &(struct event){.kind = EVENT_EVICTION,
                                    .eviction = &(struct eviction){.pod_uid = {'n'}}});
    expect_healthy(0);
    new.state = WIRE_ASSIGNMENT_STATE_STOPPING;
    new.ready = false;
    announce(&new);
    expect_healthy(0);
    old.wants_move = false;
    announce(&old);
    expect_healthy(1);
}
END_TEST

/* In case 1, the coordinator has also missed the start of the move. */
START_TEST(a_moving_replica_stays_disrupted_after_its_evicted_pod_is_gone)
{
    given_pods();
    again("POST", BUDGETS, BUDGET("b", "\"minAvailable\":1"), 201);
    struct wire_assignment old = remote_pod("web-old"), new = remote_pod("web-new"),
                           third = remote_pod("web-third"), second = remote_pod("web-second");
    rig_taint(&rig, true);
    rig_turn(&rig, 10000);
    old.ready = new.ready = third.ready = second.ready = true;
    old.phase = new.phase = third.phase = second.phase = WIRE_POD_PHASE_RUNNING;
    old.wants_move = _i == 0;
    new.created_wall_ms += (uint64_t)_i;
    second.slot.ordinal = (old.slot.ordinal + 1) % 3;
    announce(&old);
    announce(&new);
    announce(&second);
    expect_healthy(2);
    rig_event(&rig, &(struct event){.kind = EVENT_EVICTION,
                                    .eviction = &(struct eviction){.pod_uid = {'n'}}});
    new.state = WIRE_ASSIGNMENT_STATE_RELEASED;
    new.ready = false;
    announce(&new);
    again("GET", PODS "/web-new", NULL, 404);
    again("POST", PODS "/web-second/eviction?dryRun=All", EVICTION, 429);
    announce(&third);
    again("POST", PODS "/web-second/eviction?dryRun=All", EVICTION, 201);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/disruption_budgets");
    TCase *tcase = tcase_create("disruption_budgets");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, status_reports_allowed_disruptions);
    tcase_add_test(tcase, an_eviction_waits_for_the_budget);
    tcase_add_test(tcase, eviction_fails_with_multiple_budgets);
    tcase_add_test(tcase, a_new_coordinator_waits_before_allowing_evictions);
    tcase_add_loop_test(tcase, evicting_the_new_pod_of_a_moving_replica_is_a_disruption, 0, 3);
    tcase_add_loop_test(tcase, a_moving_replica_stays_disrupted_after_its_evicted_pod_is_gone, 0,
                        2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
