#include "src/agent/snapshots/snapshot_tasks.h"

#include <string.h>

#include "base/share.h"
#include "base/text.h"
#include "model/object/key_namespace.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/snapshots/snapshots_internal.h"

#define RETRY_MS 1000

static void on_timer(uv_timer_t *timer)
{
    snapshot_tasks_advance(timer->data);
}

void snapshot_task_submit(struct agent *agent, struct snapshot_task *task)
{
    task->agent = agent;
    task->is_running = false;
    task->error = ERROR_INIT;
    TAILQ_INSERT_TAIL(&agent->snapshots->tasks, task, in_snapshots);
    uv_timer_start(&agent->snapshots->tasks_timer, on_timer, 0, 0);
}

static void run(void *context)
{
    struct snapshot_task *task = context;
    const struct snapshot_store store = {.data_dir = task->agent->options->data_dir,
                                         .volume = task->volume,
                                         .cancelled = jobs_closing(task->agent->jobs)};
    if (task->run(task->context, &store, &task->error) == 0)
        task->error = ERROR_INIT;
}

static void end(struct snapshot_task *task)
{
    const struct error error = task->error;
    TAILQ_REMOVE(&task->agent->snapshots->tasks, task, in_snapshots);
    task->ended(task->context, &error);
}

static void on_ended(void *context)
{
    struct snapshot_task *task = context;
    struct agent *agent = task->agent;
    end(task);
    snapshot_tasks_advance(agent);
}

static bool may_run(const struct snapshots *snapshots, const struct snapshot_task *task)
{
    const struct snapshot_task *other;
    struct share_usage share = {0};
    TAILQ_FOREACH (other, &snapshots->tasks, in_snapshots) {
        if (!other->is_running)
            continue;
        if (string_equal(other->volume, task->volume))
            return false;
        share_count(&share, model_keys_share_namespace(other->claim_key, task->claim_key));
    }
    return share_allows(SHARED_SNAPSHOTS, share, 1);
}

void snapshot_tasks_advance(struct agent *agent)
{
    struct snapshot_task *task, *next;
    TAILQ_FOREACH_SAFE(task, &agent->snapshots->tasks, in_snapshots, next)
    {
        if (task->is_running)
            continue;
        if (agent->closing) {
            error_set(&task->error, ERROR_UNAVAILABLE, "the agent is stopping");
            end(task);
        } else if (may_run(agent->snapshots, task)) {
            /* A restore must wait for the removal of old captures, since it is staged among them.
             */
            task->is_running =
                captures_are_open(agent) && jobs_start(agent->jobs, run, on_ended, task);
            if (!task->is_running)
                uv_timer_start(&agent->snapshots->tasks_timer, on_timer, RETRY_MS, 0);
        }
    }
}
