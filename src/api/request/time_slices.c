/* Cooperative scheduling of long requests. The agent has a single event loop that must keep
 * responding to peers, so lists and initial watch events run in short slices across iterations. */
#include "src/api/request/request.h"

/* Time budget per event loop iteration, shared by all requests. Watches have separate budgets. */
#define BUDGET_US 2000

static uint64_t now_us(const struct api *api)
{
    struct instant now = api_now(api);
    return now.boot_ms * 1000 + now.sub_us;
}

bool work_has_budget(struct api *api)
{
    uint64_t iteration = api->host.iteration(api->host.context);
    if (iteration != api->iteration) {
        api->iteration = iteration;
        api->iteration_began_us = now_us(api);
        return true;
    }
    return now_us(api) - api->iteration_began_us < BUDGET_US;
}

void work_end_iteration(struct api *api)
{
    api->iteration = api->host.iteration(api->host.context);
    api->iteration_began_us = now_us(api) - BUDGET_US;
}

void budget_start(struct api *api, struct budget *budget)
{
    uint64_t iteration = api->host.iteration(api->host.context);
    if (iteration != budget->iteration)
        *budget = (struct budget){.iteration = iteration};
    budget->checked_us = now_us(api);
}

uint64_t budget_charge(struct api *api, struct budget *budget)
{
    uint64_t before_us = budget->checked_us;
    budget->checked_us = now_us(api);
    uint64_t spent_us = budget->checked_us > before_us ? budget->checked_us - before_us : 0;
    budget->spent_us += spent_us;
    return spent_us;
}

void work_later(struct api *api, struct work *work)
{
    if (work->waits)
        return;
    work->waits = true;
    TAILQ_INSERT_TAIL(&api->work, work, link);
    api->host.wake(api->host.context);
}

void work_cancel(struct api *api, struct work *work)
{
    if (work->waits)
        TAILQ_REMOVE(&api->work, work, link);
    work->waits = false;
}

bool work_run_next(struct api *api)
{
    if (TAILQ_EMPTY(&api->work) || !work_has_budget(api))
        return false;
    struct work *work = TAILQ_FIRST(&api->work);
    work_cancel(api, work);
    work->run(work->state); /* May free `work`. */
    return true;
}
