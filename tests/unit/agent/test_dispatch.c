/* Tests that work which the agent has queued does not wait for an unrelated event. The agent has no
 * core, and the linker replaces the API (--wrap, see meson.build). */
#include <check.h>
#include <stdlib.h>

#include "api/api.h"
#include "src/agent/agent_internal.h"
#include "src/agent/dispatch.h"
#include "src/agent/jobs.h"
#include "src/agent/listeners/connections.h"
#include "src/agent/pods/pods.h"
#include "src/agent/state/step.h"
#include "src/agent/volumes/replica_tasks.h"
#include "src/agent/volumes/volumes.h"
#include "src/agent/volumes/volumes_internal.h"

static const struct agent_options options = {.data_dir = "/nonexistent"};
static uv_loop_t loop;
static struct agent agent;
static size_t flushes_count;

typeof(api_flush) __wrap_api_flush;
typeof(api_deadline) __wrap_api_deadline;

/* Stands for a request whose handler leaves work for a subsystem. */
void __wrap_api_flush(struct api *api)
{
    if (flushes_count++ == 0)
        agent_due(&agent, WORK_WAITING_PODS);
}

boot_ms_t __wrap_api_deadline(const struct api *api)
{
    return BOOT_MS_NEVER;
}

static void set_up(void)
{
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    agent = (struct agent){.options = &options, .loop = &loop, .serves_api = true};
}

START_TEST(what_a_request_leaves_to_do_runs_before_the_loop_waits)
{
    stepper_init(&agent);
    listeners_init(&agent);
    agent_pods_init(&agent);
    agent.api = (struct api *)(void *)&agent;
    dispatch_open(&agent);
    agent_due(&agent, WORK_API_DEADLINE);
    uv_run(&loop, UV_RUN_NOWAIT);
    ck_assert_uint_gt(flushes_count, 0);
    ck_assert_uint_eq(agent.due, 0);
}
END_TEST

/* The API may accept a move while the agent is still adopting its pods. */
START_TEST(loading_the_replicas_does_not_displace_a_copy)
{
    struct replica_task task = {.verb = REPLICA_PRECOPY,
                                .number = 1,
                                .ticket = 1,
                                .claim_key = "persistentvolumeclaims/default/data",
                                .volume = "pvc-1"};
    agent.shut_down = true; /* Nothing is reported to the core. */
    agent.jobs = jobs_new(&loop, &agent);
    volumes_init(&agent);
    replica_tasks_start(&agent, &task);
    task.verb = REPLICA_CANCEL; /* The copy then ends as soon as it starts. */
    replica_tasks_start(&agent, &task);
    replica_tasks_open(&agent);
    uv_run(&loop, UV_RUN_NOWAIT);
    jobs_close(agent.jobs);
    ck_assert(LIST_EMPTY(&agent.volumes->replica_jobs));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/dispatch");
    TCase *cases = tcase_create("dispatch");
    tcase_add_checked_fixture(cases, set_up, NULL);
    tcase_add_test(cases, what_a_request_leaves_to_do_runs_before_the_loop_waits);
    tcase_add_test(cases, loading_the_replicas_does_not_displace_a_copy);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
