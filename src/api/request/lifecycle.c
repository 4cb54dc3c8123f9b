/* The states of a request, and the ways in which its handler can wait. */
#include "base/memory.h"
#include "base/state_table.h"
#include "src/api/request/request.h"

static const struct state_row request_states[] = {
    /* A handler that streams the body is running when the body ends. */
    [REQUEST_RECEIVING] = {"receiving", STATE_BIT(REQUEST_QUEUED) | STATE_BIT(REQUEST_RUNNING) |
                                            STATE_BIT(REQUEST_RESPONDED)},
    [REQUEST_QUEUED] = {"queued", STATE_BIT(REQUEST_RUNNING) | STATE_BIT(REQUEST_RESPONDED)},
    [REQUEST_RUNNING] = {"running", STATE_BIT(REQUEST_QUEUED) | STATE_BIT(REQUEST_RESPONDED)},
    [REQUEST_RESPONDED] = {"responded", STATE_BIT(REQUEST_ENDED)},
    [REQUEST_ENDED] = {"ended", 0},
};

struct api_request *request_new(struct api *api, const struct api_client *client)
{
    struct api_request *request = MEM_NEW(struct api_request);
    request->api = api;
    request->client = *client;
    request->began_boot_ms = api_now(api).boot_ms;
    buf_init(&request->body, API_BODY_BYTES_MAX);
    LIST_INSERT_HEAD(&api->requests, request, link);
    return request;
}

void request_make_ready(struct api_request *request)
{
    struct api *api = request->api;
    if (request->is_ready || request->state == REQUEST_ENDED)
        return;
    const bool wakes = TAILQ_EMPTY(&api->ready) && !api->is_flushing && !api->flushes_next;
    request->is_ready = true;
    TAILQ_INSERT_TAIL(&api->ready, request, ready_link);
    if (wakes)
        api->host.wake(api->host.context);
}

void request_enter(struct api_request *request, enum request_state state)
{
    STATE_SET(request_states, request->state, state);
    work_cancel(request->api, &request->work);
    request_make_ready(request);
}

void request_start(struct api_request *request)
{
    struct api *api = request->api;
    ASSERT(request->state == REQUEST_RECEIVING);
    request->arrived_wall_ms = api_now(api).wall_ms;

    request_enter(request, request->pending.body_end != NULL ? REQUEST_RUNNING : REQUEST_QUEUED);
}

void request_restart(struct api_request *request)
{
    if (!request_is_running(request))
        return;
    if (request->write == NULL)
        buf_clear(&request->response.headers);
    request_enter(request, REQUEST_QUEUED);
}

bool request_is_running(const struct api_request *request)
{
    return request->state == REQUEST_QUEUED || request->state == REQUEST_RUNNING;
}

void request_free(struct api_request *request)
{
    struct api *api = request->api;
    const size_t awaited_count = request->awaited_count;
    ASSERT(request->state == REQUEST_RESPONDED && request->pending.state == NULL);
    if (request->is_ready)
        TAILQ_REMOVE(&api->ready, request, ready_link);
    LIST_REMOVE(request, link);
    request_clear(request);
    if (awaited_count == 0)
        mem_free(request);
    else
        *request = (struct api_request){
            .api = api, .state = REQUEST_ENDED, .awaited_count = awaited_count};
}

/* ---- Waiting */

void request_drop_pending(struct api_request *request)
{
    const struct pending pending = request->pending;
    request->pending = (struct pending){.state = NULL};
    request->has_more = request->pauses_source = false;
    work_cancel(request->api, &request->work);
    if (pending.release != NULL)
        pending.release(pending.state);
    mem_free(pending.state);
}

void *request_suspend(struct api_request *request, size_t state_bytes, struct pending pending)
{
    ASSERT(request->state != REQUEST_ENDED);
    request_drop_pending(request);
    request->pending = pending;
    request->pending.state = mem_alloc(1, state_bytes);
    return request->pending.state;
}

void request_yield(struct api_request *request, void (*run)(void *state))
{
    if (!request_is_running(request))
        return;
    request->work.run = run;
    request->work.state = request->pending.state;
    work_later(request->api, &request->work);
}

void request_produce(struct api_request *request)
{
    request->has_more = true;
    request_make_ready(request);
}

struct api_request *request_await(struct api_request *request, bool times_out)
{
    ASSERT(request->state != REQUEST_ENDED);
    request->awaited_count++;
    request->pending.times_out = times_out;
    return request;
}

struct api_request *request_resume(struct api_request *request)
{
    ASSERT(request->awaited_count > 0);
    request->awaited_count--;
    request->pending.times_out = false;
    if (request_is_running(request))
        return request;
    if (request->state == REQUEST_ENDED && request->awaited_count == 0)
        mem_free(request);
    return NULL;
}

void request_pause_input(struct api_request *request, bool paused)
{
    if (request->pauses_input != paused)
        request_make_ready(request);
    request->pauses_input = paused;
}
