/* Drives requests: calls their handlers, passes on what they produce, and times them out. */
#include <sys/param.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "src/api/audit/record.h"
#include "src/api/auth/authorize.h"
#include "src/api/custom/definitions.h"
#include "src/api/request/upgrade.h"
#include "src/api/server/connection.h"
#include "src/api/server/route.h"
#include "src/api/server/writes.h"

/* The time per iteration for the requests of cluster administrators and peers. It keeps a burst
 * well below the limit of the agent's watchdog (docs/adr/0140). */
#define DIRECT_BUDGET_US 1000000
/* A request with a body of this size lets up to POSTPONED_MAX busy iterations pass. Such requests
 * take turns at that, so their age is limited too. */
#define LARGE_BODY_BYTES ((size_t)16 << 10)
#define POSTPONED_MAX    8
#define POSTPONED_MS_MAX 1000

static void produce(void *state)
{
    struct api_request *request = state;
    if (!request->has_more || request->state != REQUEST_RUNNING || respond_is_full(request))
        return;
    request->has_more = false;
    if (request->pending.produce(request->pending.state))
        request_produce(request);
}

static void run_later(struct api_request *request, void (*task)(void *state))
{
    request->work.run = task;
    request->work.state = request;
    work_later(request->api, &request->work);
}

/* The write of a large object cannot be split, and takes a tenth of a second or more. So does the
 * arrival of one from a peer, and the two should not add up. */
static bool awaits_idle_iteration(const struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    return request->body.size_bytes >= LARGE_BODY_BYTES &&
           request->postponed_count < POSTPONED_MAX &&
           api_now(request->api).boot_ms < request->began_boot_ms + POSTPONED_MS_MAX &&
           host->is_iteration_busy != NULL && host->is_iteration_busy(host->context);
}

/* The first piece of a stream needs no time budget, so that a short list never waits. */
static void run(void *state)
{
    struct api_request *request = state;
    if (awaits_idle_iteration(request)) {
        request->postponed_count++;
        work_end_iteration(request->api);
        run_later(request, run);
        return;
    }
    request->postponed_count = 0;
    request_enter(request, REQUEST_RUNNING);
    route(request);
    produce(request);
}

/* The request of a tenant waits while other work does, or while this iteration of the event loop
 * has no time left, because a handler can take 100 ms to run CEL rules. Other requests wait only
 * after they have used a second of the iteration. */
static void dispatch(struct api_request *request)
{
    struct api *api = request->api;
    request_drop_pending(request);
    if (access_tenant(request) == 0) {
        budget_start(api, &api->direct_budget);
        if (api->direct_budget.spent_us < DIRECT_BUDGET_US) {
            run(request);
            (void)budget_charge(api, &api->direct_budget);
            return;
        }
    } else if (TAILQ_EMPTY(&api->work) && work_has_budget(api)) {
        run(request);
        return;
    }
    run_later(request, run);
}

void driver_end(struct api_request *request)
{
    audit_on_end(request);
    respond_abort(request);
    request_drop_pending(request);
    write_free(request->write);
    definitions_release(request);
    if (request->connection != NULL)
        request->connection->request = NULL;
    request_free(request);
}

static void set_paused(struct api_connection *connection, bool paused)
{
    if (connection->is_paused != paused)
        connection->transport.pause(connection->transport.context, paused);
    connection->is_paused = paused;
}

/* Ends the request, and then starts the next one or closes the connection. */
static void finish(struct api_connection *connection)
{
    const bool keep_alive = connection->request->keep_alive && connection->body.done;
    driver_end(connection->request);
    set_paused(connection, false);
    limits_enter(connection, connection->skips_body ? PHASE_BODY : PHASE_IDLE);
    if (keep_alive || connection->skips_body)
        input_parse(connection);
    else
        output_close(connection);
}

bool driver_takes_input(const struct api_request *request)
{
    return request->state == REQUEST_RUNNING &&
           (request->pending.input != NULL || request->websocket != NULL);
}

void driver_input(struct api_request *request, struct bytes data)
{
    if (request->pending.input != NULL)
        request->pending.input(request->pending.state, data);
    else
        upgrade_ignore_messages(request, data);
}

/* Passes on the input that arrived before the upgrade. */
static void pass_input(struct api_connection *connection)
{
    buf_auto_t input = connection->input;
    buf_init(&connection->input, input.limit_bytes);
    driver_input(connection->request, bytes_of_buf(&input));
}

/* Lets a stream continue if its client has caught up. */
static void continue_stream(struct api_request *request)
{
    if ((!request->pauses_source && !request->has_more) || respond_is_full(request))
        return;
    if (request->pauses_source) {
        request->pauses_source = false;
        request->pending.pause(request->pending.state, false);
    } else if (work_has_budget(request->api)) {
        produce(request);
    } else {
        run_later(request, produce);
    }
}

/* May free the connection. */
static void serve(struct api_connection *connection)
{
    struct api_request *request = connection->request;
    const struct api_response *response = &request->response;
    if (response->is_aborted || response->raw.overflowed || response->body.overflowed) {
        driver_end(request);
        connection->closing = true;
        connection->transport.abort(connection->transport.context);
        return;
    }
    audit_on_output(request);
    output_flush(connection);
    if (request->state == REQUEST_RESPONDED) {
        finish(connection);
        return;
    }
    request->api->host.wake(request->api->host.context); /* It may have a new deadline. */
    set_paused(connection, request->pauses_input);
    if (request->state == REQUEST_RUNNING)
        continue_stream(request);
    if (driver_takes_input(request) && connection->input.size_bytes > 0)
        pass_input(connection);
}

void api_flush(struct api *api)
{
    ASSERT(!api->is_flushing);
    api->is_flushing = true;
    api->flushes_next = false;
    while (!TAILQ_EMPTY(&api->ready)) {
        struct api_request *request = TAILQ_FIRST(&api->ready);
        if (request->state == REQUEST_QUEUED && !request->work.waits)
            dispatch(request);
        TAILQ_REMOVE(&api->ready, request, ready_link);
        request->is_ready = false;
        if (request->state == REQUEST_QUEUED && !request->work.waits) {
            request_make_ready(request); /* The handler has restarted it. */
        } else if (request->connection != NULL) {
            serve(request->connection);
        } else if (request->state == REQUEST_RESPONDED) {
            request->on_response(request->on_response_user, request);
            driver_end(request);
        }
    }
    api->is_flushing = false;
}

/* ---- Timers */

static boot_ms_t timeout_of(const struct api_request *request)
{
    return request->pending.times_out && request->state == REQUEST_RUNNING
               ? request->began_boot_ms + REQUEST_TIMEOUT_MS + 1
               : BOOT_MS_NEVER;
}

static boot_ms_t due_of(const struct api_request *request)
{
    return request->pending.due != NULL && request->state == REQUEST_RUNNING
               ? request->pending.due_boot_ms
               : BOOT_MS_NEVER;
}

boot_ms_t driver_deadline(const struct api *api)
{
    const struct instant now = api_now(api);
    boot_ms_t deadline_boot_ms = TAILQ_EMPTY(&api->ready) ? BOOT_MS_NEVER : 0;
    const struct api_request *request = NULL;
    LIST_FOREACH (request, &api->requests, link) {
        const boot_ms_t recheck_boot_ms = access_due(request, now);
        deadline_boot_ms = MIN(deadline_boot_ms, recheck_boot_ms);
        deadline_boot_ms = MIN(deadline_boot_ms, MIN(timeout_of(request), due_of(request)));
    }
    return deadline_boot_ms;
}

void driver_tick(struct api *api)
{
    const boot_ms_t now_boot_ms = api_now(api).boot_ms;
    const uint64_t began_work_count = access_begin_recheck(api);
    struct api_request *request = NULL;
    LIST_FOREACH (request, &api->requests, link) {
        if (now_boot_ms >= timeout_of(request))
            respond_failure(request, 504, "Timeout", NULL, "the request timed out after %d s",
                            REQUEST_TIMEOUT_MS / 1000);
        if (now_boot_ms >= due_of(request))
            request->pending.due(request->pending.state);
        if (access_lost(request))
            respond_abort(request);
    }
    access_end_recheck(api, began_work_count);
}
