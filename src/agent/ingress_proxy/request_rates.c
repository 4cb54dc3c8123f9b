#include "src/agent/ingress_proxy/request_rates.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/integer.h"
#include "base/memory.h"
#include "model/kind.h"
#include "src/agent/state/step.h"

/* `name` has the form "namespace/name". */
static void add_rate(struct request_rates *rates, enum model_kind kind, const char *name,
                     const struct wire_request_rate *measured)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    model_key_prefix(model_kind_info(kind), NULL, text);
    size_t prefix_bytes = strlen(text);
    if (prefix_bytes + strlen(name) >= sizeof(text))
        return;
    memcpy(text + prefix_bytes, name, strlen(name) + 1);
    const struct store_object *object = core_get(rates->agent->core, text);
    if (object == NULL)
        return;
    MEM_GROW(rates->items, rates->count, rates->capacity);
    struct wire_request_rate *rate = &rates->items[rates->count++];
    *rate = *measured;
    ARRAY_COPY(rate->object_uid, object->uid);
}

void request_rates_add(void *user, const struct request_delta *delta)
{
    struct request_rates *rates = user;
    struct wire_request_rate rate = {
        .requests_milli = saturate_u32(delta->finished_count * 1000000 / rates->elapsed_ms),
        .concurrent_milli = saturate_u32(delta->open_ms * 1000 / rates->elapsed_ms)};
    if (delta->finished_count > delta->admitted_count)
        rate.rejected_milli = saturate_u32((delta->finished_count - delta->admitted_count) *
                                           1000000 / rates->elapsed_ms);
    if (delta->is_active && rate.concurrent_milli == 0)
        rate.concurrent_milli = 1;
    add_rate(rates, MODEL_KIND_INGRESS, delta->ingress, &rate);
    add_rate(rates, MODEL_KIND_SERVICE, delta->service, &rate);
}

void request_rates_add_connections(void *user, const uint8_t *counted_uid, bool is_active)
{
    struct request_rates *rates = user;
    MEM_GROW(rates->items, rates->count, rates->capacity);
    struct wire_request_rate *rate = &rates->items[rates->count++];
    *rate = (struct wire_request_rate){.concurrent_milli = is_active ? 1 : 0};
    ARRAY_COPY(rate->object_uid, counted_uid);
}

static int compare(const void *a, const void *b)
{
    const struct wire_request_rate *x = a, *y = b;
    return memcmp(x->object_uid, y->object_uid, sizeof(x->object_uid));
}

void request_rates_add_up(struct request_rates *rates)
{
    size_t count = 0;
    if (rates->count > 1)
        ARRAY_SORT(rates->items, rates->count, compare);
    for (size_t i = 0; i < rates->count; i++) {
        struct wire_request_rate *last = count > 0 ? &rates->items[count - 1] : NULL;
        const struct wire_request_rate *next = &rates->items[i];
        if (last == NULL || compare(last, next) != 0) {
            rates->items[count++] = *next;
            continue;
        }
        last->requests_milli = saturate_u32((uint64_t)last->requests_milli + next->requests_milli);
        last->rejected_milli = saturate_u32((uint64_t)last->rejected_milli + next->rejected_milli);
        last->concurrent_milli =
            saturate_u32((uint64_t)last->concurrent_milli + next->concurrent_milli);
    }
    rates->count = count;
}

void usage_report_early(struct agent *agent, const struct request_delta *deltas, size_t count)
{
    struct request_rates rates = {.agent = agent};
    if (agent->closing || agent->shut_down)
        return;
    for (size_t i = 0; i < count; i++) {
        const uint64_t open_count = deltas[i].open_count;
        const struct wire_request_rate rate = {
            .concurrent_milli = open_count > 0 ? saturate_u32(open_count * 1000) : 1,
            .is_early = true};
        add_rate(&rates, MODEL_KIND_INGRESS, deltas[i].ingress, &rate);
        add_rate(&rates, MODEL_KIND_SERVICE, deltas[i].service, &rate);
    }
    request_rates_add_up(&rates);
    const struct wire_usage usage = {.rates = rates.items, .rates_count = rates.count};
    if (rates.count > 0)
        agent_step(agent, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
    mem_free(rates.items);
}
