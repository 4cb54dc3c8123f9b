#include "usage.h"

#include <stdlib.h>
#include <string.h>

#include "agent_internal.h"
#include "base/integer.h"
#include "base/memory.h"
#include "ingress_proxy/ingress_proxy.h"
#include "pod_status.h"
#include "pods_internal.h"
#include "runtime/runtime.h"
#include "scrapes/scrapes.h"
#include "step.h"

#define USAGE_MS 15000

struct pod_usages {
    struct wire_pod_usage *items;
    size_t count, capacity;
};

/* Adds the total usage of the pod's containers. */
static void add_pod(void *user, const struct pod_usage *usage)
{
    struct pod_usages *pod_usages = user;
    uint64_t cpu_nano = 0, memory_bytes = 0;
    for (size_t i = 0; i < usage->containers_count; i++) {
        cpu_nano += usage->containers[i].cpu_nano;
        memory_bytes += usage->containers[i].memory_bytes;
    }
    MEM_GROW(pod_usages->items, pod_usages->count, pod_usages->capacity);
    struct wire_pod_usage *usage_item = &pod_usages->items[pod_usages->count++];
    *usage_item = (struct wire_pod_usage){.cpu_milli = saturate_u32(cpu_nano / 1000000),
                                          .memory_kib = saturate_u32(memory_bytes >> 10)};
    pod_id_parse(usage->id, usage_item->pod_uid);
}

struct rates {
    struct agent *agent;
    uint64_t elapsed_ms; /* Time since the last report. */
    struct wire_request_rate *items;
    size_t count, capacity;
};

/* `name` has the form "namespace/name". */
static void add_rate(struct rates *rates, enum model_kind kind, const char *name,
                     const struct wire_request_rate *measured)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object object;
    (void)model_key_prefix(model_kind_info(kind), NULL, text);
    size_t prefix_bytes = strlen(text);
    if (prefix_bytes + strlen(name) >= sizeof(text))
        return;
    memcpy(text + prefix_bytes, name, strlen(name) + 1);
    if (!core_object(rates->agent->core, text, &object))
        return;
    MEM_GROW(rates->items, rates->count, rates->capacity);
    struct wire_request_rate *rate = &rates->items[rates->count++];
    *rate = *measured;
    memcpy(rate->object_uid, object.uid, sizeof(rate->object_uid));
}

static void add_route(void *user, const struct request_delta *delta)
{
    struct rates *rates = user;
    struct wire_request_rate rate = {
        .requests_milli = saturate_u32(delta->finished_count * 1000000 / rates->elapsed_ms),
        .concurrent_milli = saturate_u32(delta->open_ms * 1000 / rates->elapsed_ms)};
    if (delta->is_active && rate.concurrent_milli == 0)
        rate.concurrent_milli = 1;
    add_rate(rates, MODEL_KIND_INGRESS, delta->ingress, &rate);
    add_rate(rates, MODEL_KIND_SERVICE, delta->service, &rate);
}

static int compare(const void *a, const void *b)
{
    const struct wire_request_rate *x = a, *y = b;
    return memcmp(x->object_uid, y->object_uid, sizeof(x->object_uid));
}

/* Sums the rates per object. An Ingress has several routes, and a Service may be behind several
 * Ingresses. */
static void add_up(struct rates *rates)
{
    size_t count = 0;
    if (rates->count > 1)
        qsort(rates->items, rates->count, sizeof(rates->items[0]), compare);
    for (size_t i = 0; i < rates->count; i++) {
        struct wire_request_rate *last = count > 0 ? &rates->items[count - 1] : NULL;
        const struct wire_request_rate *next = &rates->items[i];
        if (last == NULL || compare(last, next) != 0) {
            rates->items[count++] = *next;
            continue;
        }
        last->requests_milli = saturate_u32((uint64_t)last->requests_milli + next->requests_milli);
        last->concurrent_milli =
            saturate_u32((uint64_t)last->concurrent_milli + next->concurrent_milli);
    }
    rates->count = count;
}

void usage_report_early(struct agent *agent, const struct request_delta *deltas, size_t count)
{
    struct rates rates = {.agent = agent};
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
    add_up(&rates);
    const struct wire_usage usage = {.rates = rates.items, .rates_count = rates.count};
    if (rates.count > 0)
        agent_step(agent, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
    mem_free(rates.items);
}

static void on_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct pod_usages pod_usages = {.items = NULL};
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    struct rates rates = {.agent = agent, .elapsed_ms = now_boot_ms - agent->pods->usage_boot_ms};
    if (agent->closing || agent->shut_down || rates.elapsed_ms == 0)
        return;
    agent->pods->usage_boot_ms = now_boot_ms;
    runtime_each_usage(agent->runtime, false, add_pod, &pod_usages);
    ingress_proxy_each_request_delta(agent, add_route, &rates);
    add_up(&rates);
    const struct wire_usage usage = {.usages = pod_usages.items,
                                     .usages_count = pod_usages.count,
                                     .rates = rates.items,
                                     .rates_count = rates.count};
    if (pod_usages.count + rates.count > 0)
        agent_step(agent, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
    mem_free(pod_usages.items);
    mem_free(rates.items);
    if (pod_usages.count > 0)
        scrapes_start(agent);
}

void usage_open(struct agent *agent)
{
    agent->pods->usage_boot_ms = agent_now().boot_ms;
    (void)uv_timer_start(&agent->pods->usage_timer, on_timer, USAGE_MS, USAGE_MS);
}

static void host_usage_each(void *context, void (*each)(void *user, const struct pod_usage *usage),
                            void *user)
{
    struct agent *agent = context;
    runtime_each_usage(agent->runtime, true, each, user);
}

static struct usage host_usage_node(void *context)
{
    struct agent *agent = context;
    return runtime_node_usage(agent->runtime);
}

static size_t host_usage_hour(void *context, const char *namespace_name, const char *name,
                              uint32_t since_s, struct usage_point *ret_points)
{
    const struct agent *agent = context;
    return runtime_usage_history(agent->runtime, namespace_name, name, since_s, ret_points);
}

static void host_report_metric(void *context, const json_t *report)
{
    agent_step(context, &(struct event){.kind = EVENT_METRIC, .metric = report});
}

const struct api_host_usage host_usage = {
    .each_pod = host_usage_each,
    .node = host_usage_node,
    .history = host_usage_hour,
    .report_metric = host_report_metric,
};
