/* The metrics of Ingress requests for /metrics. */
#include <inttypes.h>

#include "api/host/ingress.h"
#include "base/array.h"
#include "src/api/metrics/metrics.h"

static void put_route(struct buf *out, const char *name, const struct api_requests *requests)
{
    buf_printf(out, "shoal_ingress_%s{ingress=", name);
    metrics_quote(out, requests->ingress);
    buf_append_text(out, ",host=");
    metrics_quote(out, requests->host);
    buf_append_text(out, ",path=");
    metrics_quote(out, requests->path);
    buf_append_text(out, ",service=");
    metrics_quote(out, requests->service);
}

static void put_codes(void *user, const struct api_requests *requests)
{
    static const char *const codes[] = {"none", "1xx", "2xx", "3xx", "4xx", "5xx"};
    for (size_t i = 0; i < ARRAY_LENGTH(codes); i++) {
        if (requests->by_code[i] == 0)
            continue;
        put_route(user, "requests_total", requests);
        buf_printf(user, ",code=\"%s\"} %" PRIu64 "\n", codes[i], requests->by_code[i]);
    }
}

static void put_durations(void *user, const struct api_requests *requests)
{
    uint64_t count = 0;
    for (size_t i = 0; i < API_DURATIONS_COUNT; i++) {
        count += requests->by_duration[i];
        put_route(user, "request_duration_seconds_bucket", requests);
        buf_printf(user, ",le=\"%g\"} %" PRIu64 "\n", requests->durations_ms[i] / 1000.0, count);
    }
    count += requests->by_duration[API_DURATIONS_COUNT];
    put_route(user, "request_duration_seconds_bucket", requests);
    buf_printf(user, ",le=\"+Inf\"} %" PRIu64 "\n", count);
    put_route(user, "request_duration_seconds_sum", requests);
    buf_printf(user, "} %" PRIu64 ".%03" PRIu64 "\n", requests->duration_ms / 1000,
               requests->duration_ms % 1000);
    put_route(user, "request_duration_seconds_count", requests);
    buf_printf(user, "} %" PRIu64 "\n", count);
}

static void put_keys(void *user, const struct api_requests *requests)
{
    for (size_t i = 0; i < requests->keys_count; i++) {
        put_route(user, "key_requests_total", requests);
        buf_append_text(user, ",model=");
        metrics_quote(user, requests->model);
        buf_append_text(user, ",key=");
        metrics_quote(user, requests->keys[i].name);
        buf_printf(user, "} %" PRIu64 "\n", requests->keys[i].count);
    }
}

static void put_wrong_keys(void *user, const struct api_requests *requests)
{
    if (requests->wrong_keys_count == 0)
        return;
    put_route(user, "wrong_keys_total", requests);
    buf_printf(user, "} %" PRIu64 "\n", requests->wrong_keys_count);
}

static void put_limit(void *user, const char *name, uint64_t reached_count)
{
    buf_printf(user, "shoal_ingress_limit_reached_total{limit=\"%s\"} %" PRIu64 "\n", name,
               reached_count);
}

void metrics_put_requests(const struct api_host *host, struct buf *out)
{
    buf_append_text(
        out,
        "# HELP shoal_ingress_requests_total Requests received by this node, by Ingress path.\n"
        "# TYPE shoal_ingress_requests_total counter\n");
    host->ingress->each_route(host->context, put_codes, out);
    buf_append_text(out,
                    "# HELP shoal_ingress_request_duration_seconds Time to complete a response.\n"
                    "# TYPE shoal_ingress_request_duration_seconds histogram\n");
    host->ingress->each_route(host->context, put_durations, out);
    buf_append_text(out, "# HELP shoal_ingress_key_requests_total Requests that were admitted, by "
                         "model and API key.\n"
                         "# TYPE shoal_ingress_key_requests_total counter\n");
    host->ingress->each_route(host->context, put_keys, out);
    buf_append_text(out,
                    "# HELP shoal_ingress_wrong_keys_total Requests that were rejected because "
                    "their API key was not valid.\n"
                    "# TYPE shoal_ingress_wrong_keys_total counter\n");
    host->ingress->each_route(host->context, put_wrong_keys, out);
    buf_append_text(out, "# HELP shoal_ingress_limit_reached_total Connections, requests and DNS "
                         "queries that were dropped at a fixed limit.\n"
                         "# TYPE shoal_ingress_limit_reached_total counter\n");
    host->ingress->each_limit(host->context, put_limit, out);
}
