/* Tests the attempts of a gang of three on two nodes, each with room for two ranks. */
#include <stdlib.h>

#include "base/status/cause.h"
#include "controllers/gangs.h"
#include "model/encoding/json_field.h"
#include "src/core/controllers/jobs/gang_attempts.h"
#include "src/core/controllers/state/workloads.h"
#include "store/loops.h"
#include "tests/unit/core/controllers/world.h"

#define IMAGE 7
#define SIZE  3
/* The gang notices a failure within 2 s, and backs off for 10 s. */
#define RESTART_MS 13000
#define ON_CODE(action, code)                                                                      \
    "podFailurePolicy: {rules: [{action: " action ", onExitCodes: {operator: In, values: [" code   \
    "]}}]},"

static struct world world;

static void setup(void)
{
    world_init(&world, 2);
}

static void teardown(void)
{
    world_fini(&world);
}

static void start_gang(const char *members)
{
    world_apply_gang(&world, 0, IMAGE, SIZE, members);
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, IMAGE, SIZE_MAX).ready, SIZE);
}

/* Lets the rank exit, and 10 ms pass. */
static void exit_rank(uint32_t ordinal, int exit_code)
{
    uint64_t node = 0;
    uint8_t pod_uid[16] = {0};
    STORE_ASSIGNMENTS_FOREACH (assignment, world.nodes[0].store,
                               .workload_uid = world.workload_uid) {
        if (assignment->slot.ordinal != ordinal || !assignment->ready)
            continue;
        node = assignment->node;
        memcpy(pod_uid, assignment->pod_uid, sizeof(pod_uid));
        break;
    }
    ck_assert_uint_ne(node, 0);
    world_pod_exited(&world, node - 1, pod_uid, exit_code);
    world_run(&world, 10);
}

static int64_t status_number(const char *name)
{
    json_auto_t *status = world_status(&world, 0);
    return field_number(status, name, 0);
}

static void expect_condition(const char *type, const char *reason)
{
    json_auto_t *status = world_status(&world, 0);
    ck_assert_str_eq(
        field_text(field_find(json_object_get(status, "conditions"), "type", type), "reason"),
        reason);
}

static void expect_attempt(int64_t attempt, int64_t failures)
{
    ck_assert_uint_eq(world_count(&world, IMAGE, SIZE_MAX).ready, SIZE);
    ck_assert_int_eq(world.pods_started, attempt * SIZE);
    ck_assert_int_eq(status_number("attempt"), attempt);
    ck_assert_int_eq(status_number("failed"), failures);
}

/* In the second run, the other ranks fail too. */
START_TEST(a_failure_restarts_all_ranks_and_counts_once)
{
    start_gang("");
    for (uint32_t i = 0; i < (_i == 0 ? 1 : SIZE); i++)
        exit_rank(i, 1);
    world_run(&world, 5000);
    ck_assert_uint_eq(world_count(&world, IMAGE, SIZE_MAX).ready, 0);
    ck_assert_uint_eq(world_allocated(&world, 0).pods + world_allocated(&world, 1).pods, SIZE);
    world_run(&world, RESTART_MS - 5000);
    expect_attempt(2, 1);
}
END_TEST

/* The node that recorded the end was cut off when this one counted a failure. */
START_TEST(the_record_of_a_finished_gang_has_the_last_word)
{
    const struct kube_job_progress_gang recorded = {.is_set = true, .begun = 2, .ended = 1};
    struct control_run run = {.progress.gang.outcome.failures = 1};
    ck_assert(attempts_merge(&run, &recorded, 1));
    ck_assert_uint_eq(run.progress.gang.outcome.failures, 1);
    strcpy(run.progress.result, "Complete");
    ck_assert(attempts_merge(&run, &recorded, 1));
    ck_assert_uint_eq(run.progress.gang.outcome.failures, 0);
}
END_TEST

START_TEST(ranks_that_have_succeeded_run_again)
{
    start_gang("");
    exit_rank(0, 0);
    exit_rank(2, 0);
    world_run(&world, 3000);
    exit_rank(1, 1);
    world_run(&world, RESTART_MS);
    expect_attempt(2, 1);
    ck_assert_int_eq(status_number("succeeded"), 0);
    for (uint32_t i = 0; i < SIZE; i++)
        exit_rank(i, 0);
    world_run(&world, 100);
    expect_condition("Complete", "CompletionsReached");
}
END_TEST

/* Another pod waits for two places. In the second run, the agents restart. */
START_TEST(a_rank_that_has_succeeded_keeps_its_place_until_the_end)
{
    start_gang("");
    world_apply_other(&world, 0, 1, &(struct world_spec){.replicas = 2, .image = 1, .cpu = "2"});
    world_run(&world, 2000);
    exit_rank(0, 0);
    for (size_t i = 0; i < world.nodes_count && _i == 1; i++) {
        world_kill(&world, i);
        world_restart(&world, i, true, NULL);
        world_run(&world, 500);
    }
    world_run(&world, 20000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 1);
    exit_rank(1, 1);
    world_run(&world, RESTART_MS);
    ck_assert_uint_eq(world_count(&world, IMAGE, SIZE_MAX).ready, SIZE);
    for (uint32_t i = 0; i < SIZE; i++)
        exit_rank(i, 0);
    world_run(&world, 10000);
    ck_assert_uint_eq(world_allocated(&world, 0).pods + world_allocated(&world, 1).pods, 2);
}
END_TEST

START_TEST(an_urgent_pod_takes_the_place_of_a_rank_that_has_succeeded)
{
    start_gang("");
    exit_rank((uint32_t)_i, 0);
    world_apply_other(
        &world, 0, 1,
        &(struct world_spec){.replicas = 2,
                             .image = 1,
                             .cpu = "2",
                             .pod = "\"priorityClassName\":\"system-cluster-critical\","});
    world_run(&world, 10000);
    ck_assert_uint_eq(world_count(&world, 1, SIZE_MAX).ready, 2);
    ck_assert_uint_eq(world_count(&world, IMAGE, SIZE_MAX).ready, SIZE - 1);
    size_t finished_count = 0; /* The pod stays, for its logs. */
    for (size_t i = 0; i < 2 * WORLD_PODS_MAX; i++)
        finished_count += world.nodes[i % 2].pods[i / 2].finished;
    ck_assert_uint_eq(finished_count, 1);
}
END_TEST

/* The assignment of a finished pod outlives its node. */
START_TEST(a_rank_that_has_succeeded_on_a_dead_node_runs_again)
{
    size_t index = 0;
    world_fini(&world);
    world_init(&world, 3);
    start_gang("");
    uint32_t ordinal = 0;
    while (world_assignment_of_slot(&world, 0, ordinal, &index) != NULL && index != 2)
        ordinal++;
    exit_rank(ordinal, 0);
    world_kill(&world, 2);
    exit_rank((ordinal + 1) % SIZE, 1);
    world_run(&world, RESTART_MS);
    expect_attempt(2, 1);
}
END_TEST

START_TEST(only_the_first_failure_matches_the_policy)
{
    start_gang(ON_CODE("FailJob", "42"));
    exit_rank(2, 1);
    exit_rank(0, 42);
    world_run(&world, RESTART_MS);
    expect_attempt(2, 1);
    exit_rank(2, 42);
    exit_rank(0, 1);
    world_run(&world, 3000);
    expect_condition("Failed", "PodFailurePolicy");
    ck_assert_uint_eq(world_allocated(&world, 0).pods + world_allocated(&world, 1).pods, 0);
}
END_TEST

START_TEST(an_ignored_failure_needs_no_retries)
{
    start_gang("backoffLimit: 0," ON_CODE("Ignore", "42"));
    exit_rank(1, 42);
    exit_rank(0, 1);
    world_run(&world, RESTART_MS);
    expect_attempt(2, 0);
    exit_rank(0, 1);
    world_run(&world, 3000);
    expect_condition("Failed", "BackoffLimitExceeded");
}
END_TEST

/* In the second run, a rule makes the disruption count. */
START_TEST(a_gang_without_retries_outlives_a_node_but_no_failure)
{
    world_fini(&world);
    world_init(&world, 3);
    start_gang(_i == 0 ? "backoffLimit: 0,"
                       : "backoffLimit: 0, podFailurePolicy: {rules: [{action: Count, "
                         "onPodConditions: [{type: DisruptionTarget}]}]},");
    ck_assert_uint_eq(world_count(&world, IMAGE, 2).ready, 1);
    world_kill(&world, 2);
    world_run(&world, RESTART_MS);
    if (_i == 0) {
        expect_attempt(2, 0);
        exit_rank(0, 1);
        exit_rank(1, 1);
        world_run(&world, RESTART_MS);
    }
    expect_condition("Failed", "BackoffLimitExceeded");
    ck_assert_int_eq(status_number("failed"), 1);
    ck_assert_uint_eq(world_count(&world, IMAGE, SIZE_MAX).ready, 0);
    ck_assert_uint_eq(world.pods_started, _i == 0 ? 2 * SIZE : SIZE);
}
END_TEST

static const char *wait_of_rank(uint32_t ordinal, size_t *ret_index, uint8_t ret_uid[static 16])
{
    memcpy(ret_uid, world_assignment_of_slot(&world, 0, ordinal, ret_index)->pod_uid, 16);
    return control_gang_wait(world.nodes[*ret_index].store, ret_uid);
}

/* The ranks get their images one after the other. */
START_TEST(ranks_wait_for_the_last_download)
{
    size_t index = 0;
    uint8_t uid[16];
    world.broken[IMAGE] = true;
    world_apply_gang(&world, 0, IMAGE, SIZE, "");
    world_run(&world, 1000);
    (void)wait_of_rank(SIZE - 1, &index, uid);
    world_pod_waits(&world, index, uid, CAUSE_NONE, "pulling");
    for (uint32_t i = 0; i < SIZE - 1; i++) {
        ck_assert_ptr_nonnull(wait_of_rank(i, &index, uid));
        world_pod_waits(&world, index, uid, CAUSE_AWAITS_GANG, "x");
        world_run(&world, 10000);
    }
    ck_assert_ptr_nonnull(wait_of_rank(0, &index, uid));
    ck_assert_ptr_null(wait_of_rank(SIZE - 1, &index, uid));
    world_pod_exited(&world, index, uid, 0);
    world_run(&world, 10);
    for (uint32_t i = 0; i < SIZE - 1; i++)
        ck_assert_ptr_null(wait_of_rank(i, &index, uid));
    ck_assert_int_eq(status_number("attempt"), 1);
}
END_TEST

START_TEST(a_suspension_ends_the_attempt_without_a_failure)
{
    start_gang("");
    exit_rank(0, 0);
    world_apply_gang(&world, 0, IMAGE, SIZE, "suspend: true,");
    world_run(&world, 3000);
    ck_assert_uint_eq(world_allocated(&world, 0).pods + world_allocated(&world, 1).pods, 0);
    world_apply_gang(&world, 0, IMAGE, SIZE, "");
    world_run(&world, 10000);
    expect_attempt(2, 0);
}
END_TEST

START_TEST(a_rebooted_node_does_not_start_its_ranks_alone)
{
    start_gang("");
    world_kill(&world, 1);
    world_run(&world, 500);
    world_restart(&world, 1, false, NULL);
    world_run(&world, 1400); /* The first attempt lasts two seconds without its ranks. */
    ck_assert_uint_eq(world.pods_started, SIZE);
    world_run(&world, 5000);
    expect_attempt(2, 0);
    ck_assert_uint_eq(world.pods_started, 2 * SIZE);
}
END_TEST

START_TEST(a_gang_that_lacks_a_node_releases_the_others_in_the_end)
{
    start_gang("");
    world_kill(&world, 1);
    world_run(&world, 100000);
    ck_assert_uint_eq(world_count(&world, IMAGE, 0).ready, 0);
    ck_assert_uint_eq(world_allocated(&world, 0).pods, 2);
    for (int i = 0; i < 60 && world_allocated(&world, 0).pods > 0; i++)
        world_run(&world, 1000);
    ck_assert_uint_eq(world_allocated(&world, 0).pods, 0);
}
END_TEST

/* The workers fail before the leader's node reports that it has succeeded. */
START_TEST(workers_may_fail_once_the_success_policy_is_met)
{
    start_gang("backoffLimit: 1, successPolicy: {rules: [{succeededIndexes: '0'}]},");
    exit_rank(1, 1);
    exit_rank(2, 1);
    exit_rank(0, 0);
    world_run(&world, 3000);
    expect_condition("Complete", "SuccessPolicy");
    ck_assert_int_eq(status_number("failed"), 0);
}
END_TEST

#define SIBLING_RULE(kind, key)                                                                    \
    kind ": {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: " key                  \
         ", labelSelector: {matchLabels: {a: g}}}]}"

static const char *const sibling_rules[] = {
    SIBLING_RULE("podAffinity", "kubernetes.io/hostname"),
    SIBLING_RULE("podAntiAffinity", "absent"),
    SIBLING_RULE("podAntiAffinity", "topology.kubernetes.io/zone"), /* There is only one. */
};

/* It prefers a node that has room for only one rank. */
START_TEST(a_gang_with_a_rule_about_its_own_pods_starts_where_it_fits)
{
    buf_auto_t text = BUF_INIT;
    size_t pods_count = 0;
    world_label(&world, WORLD_NODES_MAX);
    world_apply(&world, 0,
                &(struct world_spec){
                    1, 1, "3", .pod = "\"nodeSelector\":{\"kubernetes.io/hostname\":\"n0\"},"});
    world_run(&world, 1000);
    ck_assert_uint_eq(world_count(&world, 1, 0).ready, 1);
    buf_printf(&text,
               "apiVersion: batch/v1\nkind: Job\n"
               "metadata: {name: g, annotations: {shoal.dev/gang: 'true'}}\n"
               "spec: {completionMode: Indexed, completions: 3, parallelism: 3, template: {"
               "metadata: {labels: {a: g}}, spec: {restartPolicy: Never, affinity: {%s, "
               "nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, "
               "preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, "
               "values: [n0]}]}}]}}, "
               "containers: [{name: c, image: 'i:%d', resources: {requests: {cpu: '1'}}}]}}}",
               sibling_rules[_i], IMAGE);
    world_apply_text(&world, "jobs.batch/default/g", 1, buf_text(&text));
    world_run(&world, 3000);
    ck_assert_uint_eq(world_count(&world, IMAGE, SIZE_MAX).ready, _i < 2 ? SIZE : 0);
    for (size_t i = 0; i < world.nodes_count; i++)
        pods_count += world_allocated(&world, i).pods;
    ck_assert_uint_eq(pods_count, _i < 2 ? 1 + SIZE : 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/controllers/gang");
    TCase *tcase = tcase_create("gang");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 60);
    tcase_add_loop_test(tcase, a_failure_restarts_all_ranks_and_counts_once, 0, 2);
    tcase_add_test(tcase, the_record_of_a_finished_gang_has_the_last_word);
    tcase_add_test(tcase, ranks_that_have_succeeded_run_again);
    tcase_add_loop_test(tcase, a_rank_that_has_succeeded_keeps_its_place_until_the_end, 0, 2);
    tcase_add_loop_test(tcase, an_urgent_pod_takes_the_place_of_a_rank_that_has_succeeded, 0, SIZE);
    tcase_add_test(tcase, a_rank_that_has_succeeded_on_a_dead_node_runs_again);
    tcase_add_test(tcase, only_the_first_failure_matches_the_policy);
    tcase_add_test(tcase, an_ignored_failure_needs_no_retries);
    tcase_add_loop_test(tcase, a_gang_without_retries_outlives_a_node_but_no_failure, 0, 2);
    tcase_add_test(tcase, ranks_wait_for_the_last_download);
    tcase_add_test(tcase, a_suspension_ends_the_attempt_without_a_failure);
    tcase_add_test(tcase, a_rebooted_node_does_not_start_its_ranks_alone);
    tcase_add_test(tcase, a_gang_that_lacks_a_node_releases_the_others_in_the_end);
    tcase_add_test(tcase, workers_may_fail_once_the_success_policy_is_met);
    tcase_add_loop_test(tcase, a_gang_with_a_rule_about_its_own_pods_starts_where_it_fits, 0, 3);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
