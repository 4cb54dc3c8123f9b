#include "tests/sim/src/workloads/http_client.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "http1/request.h"
#include "tests/sim/src/cluster/connections.h"

static void finish(struct sim_http *http)
{
    http->connection = NULL;
    if (http->on_done != NULL)
        http->on_done(http);
}

static void on_data(void *context, struct bytes data)
{
    struct sim_http *http = context;
    struct error error = ERROR_INIT;
    if (http1_response_feed(&http->response, data, &error) < 0)
        sim_break(http->sim, "a response is not well-formed: %s", error.message);
    if (http->response.complete) {
        sim_connection_close(http->connection);
        finish(http);
    }
}

static void on_closed(void *context, const struct error *error)
{
    finish(context);
}

void sim_http_send(struct sim *sim, struct sim_http *http, struct sim_node *node,
                   const struct sim_http_request *request)
{
    const struct api_peer_callbacks callbacks = {
        .context = http, .on_data = on_data, .on_closed = on_closed};
    struct buf text = BUF_INIT;
    ASSERT(!sim_http_is_busy(http));
    sim_http_reset(http);
    http1_request_begin(&text, request->method, "shoal", "%s", request->target);
    (void)http1_request_field(&text, "User-Agent", request->user_agent);
    (void)http1_request_field(&text, "Content-Type", request->content_type);
    http1_request_end_with(&text, bytes_of_string(request->body != NULL ? request->body : ""));
    http->sim = sim;
    http->connection = sim_connect_user(sim, node, &callbacks);
    sim_connection_write(http->connection, bytes_of_buf(&text));
    sim->result->requests++;
    buf_fini(&text);
}

bool sim_http_is_busy(const struct sim_http *http)
{
    return http->connection != NULL;
}

void sim_http_await(struct sim_http *http)
{
    struct sim *sim = http->sim;
    const uint64_t give_up_ms = sim->now_ms + SIM_RESPONSE_MS_MAX;
    while (sim_http_is_busy(http) && sim_run_until(sim, sim->now_ms + 1))
        if (sim->now_ms > give_up_ms)
            sim_break(sim, "a request gets no response");
}

json_t *sim_http_json(const struct sim_http *http)
{
    return http->response.complete ? json_loads(buf_text(&http->response.body), 0, NULL) : NULL;
}

void sim_http_reset(struct sim_http *http)
{
    if (http->connection != NULL)
        sim_connection_close(http->connection);
    http1_response_fini(&http->response);
    *http = (struct sim_http){.on_done = http->on_done};
}
