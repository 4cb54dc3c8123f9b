/* Keeps the memory that the proxy holds for clients within a budget (routing/budget.h). Buffers are
 * measured periodically instead of being counted at each allocation, so the count cannot drift.
 * Memory grows only with traffic, so it is measured after every fixed amount of traffic. */
#include <stdio.h>

#include "base/memory.h"
#include "src/ingress/http/h2_downstream.h"
#include "src/ingress/http/http_internal.h"

static const struct budget budget = {
    /* Leaves room for 128 HTTP/2 uploads with full flow control windows, which take 12 MiB. */
    .connection_bytes_max = (size_t)16 << 20,
    /* The state budget allows about 15,000 TLS connections. Both budgets are well below the
     * process's memory limit. */
    .total_bytes_max = {[BUDGET_BUFFERS] = (size_t)48 << 20, [BUDGET_STATE] = (size_t)384 << 20},
};

/* Bytes of traffic between two memory measurements. The amount grows with the number of clients, so
 * that measuring has a constant cost per byte. */
#define TRAFFIC_BYTES            ((size_t)2 << 20)
#define TRAFFIC_BYTES_PER_CLIENT 256
#define LOG_MS                   60000

static void measure_client(const struct downstream *client)
{
    if (client->connection == NULL)
        return; /* A mirrored request; mirror.c has its own budget. */
    size_t *bytes = stream_usage(client->connection)->bytes;
    bytes[BUDGET_STATE] += sizeof(*client);
    bytes[BUDGET_BUFFERS] += client->input.capacity_bytes + client->sent.capacity_bytes +
                             client->response.capacity_bytes;
    if (client->lookup != NULL) /* The lookup has a copy of the request's head. */
        bytes[BUDGET_BUFFERS] += client->sent.capacity_bytes;
    if (client->subrequest != NULL)
        bytes[BUDGET_BUFFERS] += client->subrequest->signin.capacity_bytes +
                                 client->subrequest->response.capacity_bytes +
                                 client->subrequest->cookies.capacity_bytes;
    if (client->upstream != NULL)
        bytes[BUDGET_BUFFERS] += stream_buffered_bytes(client->upstream);
}

static void report(struct http *http, size_t shed_count)
{
    uint64_t now_ms = uv_now(http->loop);
    http->shed_count += shed_count;
    if (http->shed_count == 0 || now_ms < http->next_log_ms)
        return;
    fprintf(stderr, "ingress proxy: closed %zu connections that held too much memory\n",
            http->shed_count);
    http->shed_count = 0;
    http->next_log_ms = now_ms + LOG_MS;
}

void shed_connections(void *context)
{
    struct http *http = context;
    const struct downstream *client;
    size_t count, buffered_bytes = 0;
    MEM_AUTO struct budget_usage *usages = stream_measure_begin(&count);
    LIST_FOREACH (client, &http->clients, entry)
        measure_client(client);
    h2_measure(http);
    for (size_t i = 0; i < count; i++)
        buffered_bytes += usages[i].bytes[BUDGET_BUFFERS];
    size_t shed_count = budget_choose(&budget, usages, count);
    for (size_t i = 0; i < shed_count; i++)
        stream_abort(usages[i].connection);
    report(http, shed_count);
    /* Under memory pressure, use smaller reads, so that more slow downloads fit in the budget. */
    stream_set_small_reads(buffered_bytes > budget.total_bytes_max[BUDGET_BUFFERS] / 4);
    stream_after_traffic(TRAFFIC_BYTES + TRAFFIC_BYTES_PER_CLIENT * http->clients_count,
                         shed_connections, http);
}
