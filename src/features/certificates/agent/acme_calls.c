/* Executes the calls that the controller plans. Each runs in a job, which leaves the exchange with
 * the CA or the DNS provider to a sandboxed worker. */
#include <stdatomic.h>

#include "base/memory.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/state/step.h"
#include "src/features/certificates/agent/acme_worker.h"
#include "src/features/certificates/agent/challenges.h"
#include "src/features/certificates/agent/record_worker.h"
#include "src/features/certificates/core/call.h"

/* A worker that has not reported this long after its own deadline is killed. */
#define WORKER_GRACE_MS 5000

struct acme_job {
    struct agent *agent;
    uint64_t ticket;
    struct acme_step step;
    uint64_t duration_ms;
    struct error error;
    atomic_bool cancelled;
    uv_timer_t timer;
};

struct acme_calls {
    struct acme_job jobs[ACME_TASKS_MAX]; /* Indexed by ticket. */
};

extern const struct agent_hooks certificates_agent;

/* ---- Jobs */

static wall_ms_t read_job_clock(void *context)
{
    return agent_now().wall_ms;
}

static int change_job_record(void *context, const json_t *provider,
                             const struct acme_record *record, struct error *error)
{
    struct acme_job *job = context;
    return record_worker_change(provider, record, agent_now().wall_ms, &job->cancelled, error);
}

static void run_call(void *context)
{
    struct acme_job *job = context;
    job->error = ERROR_INIT;
    if (job->step.kind != ACME_STEP_AUTHORITY)
        acme_call(&job->step, &acme_openssl,
                  &(struct acme_transport){
                      .context = job, .now = read_job_clock, .change_record = change_job_record});
    else
        (void)acme_worker_call(&job->step, agent_now().wall_ms, job->duration_ms, &job->cancelled,
                               &job->error);
}

static void report_call(struct acme_job *job, const char *error)
{
    struct acme_step step = job->step; /* The core may reuse the ticket at once. */
    const struct acme_result result = {
        .ticket = job->ticket, .error = error, .object = step.object};
    job->step = (struct acme_step){.object = NULL};
    if (!job->agent->closing) {
        uv_timer_stop(&job->timer);
        agent_step(job->agent, &(struct event){.kind = EVENT_FEATURE,
                                               .feature = &certificates_core,
                                               .content = &result});
    }
    acme_step_fini(&step);
}

static void on_called(void *context)
{
    struct acme_job *job = context;
    const struct error error = job->error;
    report_call(job, error.code != ERROR_NONE ? error.message : NULL);
}

static struct acme_job *job_of(uv_timer_t *timer)
{
    return (struct acme_job *)(void *)((char *)timer - offsetof(struct acme_job, timer));
}

static void on_no_thread(uv_timer_t *timer)
{
    report_call(job_of(timer), "it cannot start a thread");
}

static void on_late(uv_timer_t *timer)
{
    atomic_store(&job_of(timer)->cancelled, true);
}

static void start_call(struct agent *agent, const struct effect *effect)
{
    struct acme_calls *calls = agent_feature_state(agent, &certificates_agent);
    struct acme_job *job = &calls->jobs[effect->request];
    if (agent->closing)
        return;
    job->ticket = effect->request;
    job->step = acme_step_copy(effect->content);
    job->duration_ms = effect->duration_ms;
    atomic_store(&job->cancelled, false);
    if (jobs_start(agent->jobs, run_call, on_called, job))
        uv_timer_start(&job->timer, on_late, job->duration_ms + WORKER_GRACE_MS, 0);
    else
        uv_timer_start(&job->timer, on_no_thread, 0, 0);
}

/* ---- Hooks */

static void *create_calls(struct agent *agent)
{
    struct acme_calls *calls = MEM_NEW(struct acme_calls);
    for (size_t i = 0; i < ACME_TASKS_MAX; i++) {
        calls->jobs[i].agent = agent;
        agent_timer_init(agent, &calls->jobs[i].timer);
    }
    return calls;
}

static void cancel_calls(struct agent *agent)
{
    struct acme_calls *calls = agent_feature_state(agent, &certificates_agent);
    for (size_t i = 0; i < ACME_TASKS_MAX; i++)
        atomic_store(&calls->jobs[i].cancelled, true);
}

static void destroy_calls(void *state)
{
    struct acme_calls *calls = state;
    for (size_t i = 0; i < ACME_TASKS_MAX; i++)
        acme_step_fini(&calls->jobs[i].step);
    mem_free(calls);
}

const struct agent_hooks certificates_agent = {
    .create = create_calls,
    .cancel = cancel_calls,
    .destroy = destroy_calls,
    .core = &certificates_core,
    .execute = start_call,
    .object_changed = challenges_update,
    .put_ingress = challenges_put,
};
