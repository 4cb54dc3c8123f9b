/* Enforces the proxy's budget (routing/connection_and_memory_budget.h). Slots are counted as
 * charges open and close. Memory is measured periodically instead of being counted at each
 * allocation, so the count cannot drift. It grows only with traffic, so it is measured after every
 * fixed amount of traffic. */
#include <stdio.h>

#include "ingress/limits_reached.h"
#include "src/ingress/http/http_internal.h"
#include "src/ingress/http2/h2_downstream.h"
#include "src/ingress/http2/h2_pod.h"

/* The state budget allows about 15,000 TLS connections. Both budgets are well below the process's
 * memory limit. */
#define BUFFERS_BYTES_MAX ((size_t)48 << 20)
#define STATE_BYTES_MAX   ((size_t)384 << 20)

/* Bytes of traffic between two memory measurements. The amount grows with the number of clients, so
 * that measuring has a constant cost per byte. */
#define TRAFFIC_BYTES            ((size_t)2 << 20)
#define TRAFFIC_BYTES_PER_CLIENT 256
#define LOG_MS                   60000

void shed_if_due(void *context)
{
    struct http *http = context;
    shed_surplus(http);
    if (stream_traffic_bytes() >= http->shedding.measure_at_bytes)
        shed_memory(http);
}

void shedding_init(struct http *http)
{
    http->budget = budget_new(&(struct budget_limits){
        .slots_max = http->slots_max,
        .bytes_max = {[BUDGET_BUFFERS] = BUFFERS_BYTES_MAX, [BUDGET_STATE] = STATE_BYTES_MAX}});
    stream_after_each_read(shed_if_due, http);
}

void shedding_note_no_slot(struct http *http)
{
    http->shedding.for_slots_count++;
    ingress_limit_note_reached(INGRESS_LIMIT_SLOTS);
}

void shed_surplus(struct http *http)
{
    struct charge *charge;
    while ((charge = budget_surplus(http->budget)) != NULL) {
        shedding_note_no_slot(http);
        charge->evict(charge);
    }
}

static size_t client_buffered_bytes(const struct downstream *client)
{
    size_t size_bytes =
        client->input.capacity_bytes + client->sent.capacity_bytes +
        client->response.capacity_bytes + client->clearance.hidden_fields.capacity_bytes +
        client->clearance.identity.capacity_bytes + client->clearance.cookies.capacity_bytes +
        client->clearance.cors_edits.capacity_bytes;
    if (client->lookup != NULL)
        size_bytes += models_buffered_bytes(client);
    if (client->body != NULL)
        size_bytes += spooled_body_memory_bytes(client->body);
    if (client->subrequest != NULL)
        size_bytes +=
            client->subrequest->signin.capacity_bytes + client->subrequest->response.capacity_bytes;
    if (client->upstream != NULL)
        size_bytes += stream_buffered_bytes(client->upstream);
    return size_bytes;
}

void shedding_note_request(const struct downstream *client)
{
    stream_note_traffic(client_buffered_bytes(client));
}

/* Frees the memory of this kind that exceeds its limit. Returns the total before. */
static size_t shed_kind(struct http *http, enum budget_kind kind)
{
    const size_t total_bytes = budget_choose(http->budget, kind, uv_now(http->loop));
    struct charge *charge;
    while ((charge = budget_take_chosen(http->budget)) != NULL) {
        struct downstream *client = charge->request;
        http->shedding.for_memory_count++;
        ingress_limit_note_reached(kind == BUDGET_DISK ? INGRESS_LIMIT_DISK : INGRESS_LIMIT_MEMORY);
        /* An error frees the buffers of a request too, and tells the client to retry. */
        if (kind != BUDGET_STATE && client != NULL && client->target != NULL &&
            !client->responded) {
            client->closes = true;
            downstream_respond(client, 503,
                               kind == BUDGET_DISK
                                   ? SHEDDING_NO_DISK_TEXT
                                   : "The proxy has no memory left for this request.");
        } else {
            charge->evict(charge);
        }
    }
    return total_bytes;
}

static void report(struct http *http)
{
    struct shedding *shedding = &http->shedding;
    uint64_t now_ms = uv_now(http->loop);
    if (shedding->for_slots_count + shedding->for_memory_count == 0 ||
        now_ms < shedding->next_log_ms)
        return;
    fprintf(stderr,
            "ingress proxy: dropped %zu connections and requests at the limit of %zu, "
            "and %zu that held too much memory or disk space\n",
            shedding->for_slots_count, http->slots_max, shedding->for_memory_count);
    shedding->for_slots_count = shedding->for_memory_count = 0;
    shedding->next_log_ms = now_ms + LOG_MS;
}

void shed_memory(struct http *http)
{
    const struct downstream *client;
    budget_clear_bytes(http->budget);
    stream_measure();
    LIST_FOREACH (client, &http->clients, entry) {
        client->charge->bytes[BUDGET_STATE] += sizeof(*client);
        if (client->upstream != NULL)
            client->charge->bytes[BUDGET_STATE] += stream_tls_state_bytes(client->upstream);
        client->charge->bytes[BUDGET_BUFFERS] += client_buffered_bytes(client);
        if (client->body != NULL)
            client->charge->bytes[BUDGET_DISK] += spooled_body_disk_bytes(client->body);
    }
    h2_measure(http);
    h2_pod_measure();
    /* Under memory pressure, use smaller reads, so that more slow downloads fit in the budget. */
    stream_set_small_reads(shed_kind(http, BUDGET_BUFFERS) > BUFFERS_BYTES_MAX / 4);
    (void)shed_kind(http, BUDGET_STATE);
    budget_set_limit(http->budget, BUDGET_DISK, body_spool_measure(http->spool));
    (void)shed_kind(http, BUDGET_DISK);
    report(http);
    http->shedding.measure_at_bytes =
        stream_traffic_bytes() + TRAFFIC_BYTES + TRAFFIC_BYTES_PER_CLIENT * http->clients_count;
}
