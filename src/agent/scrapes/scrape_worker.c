#include "src/agent/scrapes/scrape_worker.h"

#include "base/bytes.h"
#include "http1/response.h"
#include "model/encoding/json_slice.h"
#include "tcp/parser.h"

static void feed_gauges(void *context, struct bytes data)
{
    gauges_feed(context, data);
}

/* Only a complete response with status 200 counts. In particular, redirects are not followed. */
static bool read_metrics(struct tcp_response *input, struct http1_response *response)
{
    while (!response->complete) {
        struct bytes data;
        const enum tcp_read state = tcp_response_read(input, &data);
        if (state == TCP_READ_END && http1_response_eof(response, &ERROR_INIT) == 0)
            break;
        if (state != TCP_READ_DATA || http1_response_feed(response, data, &ERROR_INIT) < 0)
            return false;
    }
    return response->status == 200;
}

static void parse_scrape(struct bytes setup, struct tcp_response *input, void *result)
{
    struct scrape_reply *reply = result;
    struct gauges gauges = {.count = 0};
    struct http1_response response = {.on_body = feed_gauges, .context = &gauges};
    for (size_t i = 0; slice_item(setup, i).size_bytes > 0; i++) {
        KUBE_LOCAL(metric_identifier, identifier, slice_item(setup, i));
        gauges_add(&gauges, identifier, i);
    }
    const bool is_valid = read_metrics(input, &response);
    gauges_feed(&gauges, bytes_of_string("\n"));
    for (size_t i = 0; i < GAUGES_PER_POD_MAX; i++) {
        const struct gauge *gauge = &gauges.items[i];
        reply->values_milli[i] =
            is_valid && gauge->is_found && !gauge->is_invalid ? gauge->sum_milli : UINT64_MAX;
    }
    http1_response_fini(&response);
    gauges_fini(&gauges);
}

static int serve_scrapes(struct worker_task *task, struct error *error)
{
    tcp_parser_serve(task, parse_scrape);
}

const struct worker_kind scrape_worker = {"scrape", WORKER_ACCESS_NONE, NULL, serve_scrapes};
WORKER_REGISTER(scrape_worker)
