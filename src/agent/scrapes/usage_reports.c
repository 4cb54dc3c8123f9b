#include "src/agent/scrapes/usage_reports.h"

#include <string.h>

#include "api/history.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/object/scale_decision.h"
#include "runtime/active_pods.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/ingress_proxy.h"
#include "src/agent/ingress_proxy/request_rates.h"
#include "src/agent/network/scale_to_zero_activity.h"
#include "src/agent/podspec/devices.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/scrapes/scrapes.h"
#include "src/agent/state/history_file.h"
#include "src/agent/state/step.h"

struct pod_usages {
    struct api *api;
    struct wire_pod_usage *items;
    size_t count, capacity;
    struct wire_pod_metric *gauges; /* The usage of each container. */
    size_t gauges_count, gauges_capacity;
};

static void add_gauge(struct pod_usages *pod_usages, const char *pod_id, uint64_t hash,
                      uint64_t value)
{
    MEM_GROW(pod_usages->gauges, pod_usages->gauges_count, pod_usages->gauges_capacity);
    struct wire_pod_metric *gauge = &pod_usages->gauges[pod_usages->gauges_count++];
    *gauge = (struct wire_pod_metric){.metric_hash = hash, .value_milli = value};
    pod_id_parse(pod_id, gauge->pod_uid);
}

/* Adds the usage of each of the pod's containers, and their total. */
static void add_pod(void *user, const struct pod_usage *usage)
{
    struct pod_usages *pod_usages = user;
    uint64_t cpu_nano = 0, memory_bytes = 0;
    for (size_t i = 0; i < usage->containers_count; i++) {
        const struct usage *own = &usage->containers[i];
        cpu_nano += own->cpu_nano;
        memory_bytes += own->memory_bytes;
        add_gauge(pod_usages, usage->id, model_container_metric_hash(own->name, "cpu"),
                  own->cpu_nano / 1000000);
        add_gauge(pod_usages, usage->id, model_container_metric_hash(own->name, "memory"),
                  own->memory_bytes >> 10);
    }
    MEM_GROW(pod_usages->items, pod_usages->count, pod_usages->capacity);
    struct wire_pod_usage *usage_item = &pod_usages->items[pod_usages->count++];
    *usage_item = (struct wire_pod_usage){.cpu_milli = saturate_u32(cpu_nano / 1000000),
                                          .memory_kib = saturate_u32(memory_bytes >> 10)};
    pod_id_parse(usage->id, usage_item->pod_uid);
    api_history_add_pod(pod_usages->api, usage_item->pod_uid, cpu_nano, memory_bytes);
}

void usage_on_samples(void *user)
{
    struct agent *agent = user;
    struct pod_usages pod_usages = {.api = agent->api};
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    struct request_rates rates = {.agent = agent, .elapsed_ms = now_boot_ms - agent->usage_boot_ms};
    if (agent->closing || agent->shut_down || agent->usage_boot_ms == 0 || rates.elapsed_ms == 0)
        return;
    agent->usage_boot_ms = now_boot_ms;
    runtime_each_usage(agent->runtime, false, add_pod, &pod_usages);
    const struct usage node_usage = runtime_node_usage(agent->runtime);
    api_history_add_node(agent->api, &node_usage);
    history_file_update(agent);
    ingress_proxy_each_request_delta(agent, request_rates_add, &rates);
    on_demand_each_activity(agent, request_rates_add_connections, &rates);
    request_rates_add_up(&rates);
    const struct wire_usage usage = {.usages = pod_usages.items,
                                     .usages_count = pod_usages.count,
                                     .metrics = pod_usages.gauges,
                                     .metrics_count = pod_usages.gauges_count,
                                     .rates = rates.items,
                                     .rates_count = rates.count};
    if (pod_usages.count + rates.count > 0)
        agent_step(agent, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
    mem_free(pod_usages.items);
    mem_free(pod_usages.gauges);
    mem_free(rates.items);
    if (pod_usages.count > 0)
        scrapes_start(agent);
}

void usage_open(struct agent *agent)
{
    agent->usage_boot_ms = agent_now().boot_ms;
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

static const struct runtime_container *find_gpu_container(const struct agent *agent,
                                                          const char *pod_id, const char *name)
{
    RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime)
        for (size_t i = 0; i < pod->containers_count && string_equal(pod->id, pod_id); i++)
            if (string_equal(pod->containers[i].name, name))
                return &pod->containers[i];
    return NULL;
}

static json_t *measured(int64_t value)
{
    return value >= 0 ? json_integer(value) : NULL;
}

static json_t *host_usage_gpus(void *context, const char *pod_id, const char *container)
{
    const struct agent *agent = context;
    const struct device_table *table = devices_inventory(agent);
    const struct runtime_container *found = NULL;
    json_t *gpus = json_array();
    if (pod_id != NULL && table->gpus_count > 0)
        found = find_gpu_container(agent, pod_id, container);
    for (size_t i = 0; i < table->gpus_count; i++) {
        const struct device_gpu *gpu = &table->gpus[i];
        if (!gpu->is_present ||
            (pod_id != NULL &&
             (found == NULL ||
              !device_nodes_contain(found->devices, found->devices_count, &gpu->node))))
            continue;
        json_array_append_new(gpus, json_pack("{s:s, s:s, s:o*, s:o*, s:o*}", "id", gpu->bus,
                                              "model", gpu->model, "utilizationPercent",
                                              measured(gpu->utilization_percent), "memoryUsedBytes",
                                              measured(gpu->memory_used_bytes), "memoryTotalBytes",
                                              measured(gpu->memory_total_bytes)));
    }
    return gpus;
}

static void host_report_metric(void *context, const json_t *report)
{
    agent_step(context, &(struct event){.kind = EVENT_METRIC, .metric = report});
}

const struct api_host_usage host_usage = {
    .each_pod = host_usage_each,
    .node = host_usage_node,
    .history = host_usage_hour,
    .gpus = host_usage_gpus,
    .report_metric = host_report_metric,
};
