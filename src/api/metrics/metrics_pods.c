/* Pod and node usage metrics for Prometheus, with the same names as in cAdvisor and the kubelet. */
#include <inttypes.h>

#include "api/host/metrics.h"
#include "base/array.h"
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/api/metrics/metrics.h"

struct family {
    const char *name, *type, *help;
    /* Appends the samples of a pod. `labels` has the form namespace="...",pod="...". */
    void (*put)(struct buf *out, const char *name, const char *labels,
                const struct pod_usage *usage);
};

static void put_container(struct buf *out, const char *name, const char *labels,
                          const struct usage *container)
{
    buf_printf(out, "%s{%s,container=", name, labels);
    metrics_quote(out, container->name);
    buf_append_text(out, "} ");
}

static void put_seconds(struct buf *out, uint64_t ns)
{
    buf_printf(out, "%" PRIu64 ".%09" PRIu64 "\n", ns / 1000000000, ns % 1000000000);
}

static void put_cpu(struct buf *out, const char *name, const char *labels,
                    const struct pod_usage *usage)
{
    for (size_t i = 0; i < usage->containers_count; i++) {
        put_container(out, name, labels, &usage->containers[i]);
        put_seconds(out, usage->containers[i].cpu_ns);
    }
}

static void put_memory(struct buf *out, const char *name, const char *labels,
                       const struct pod_usage *usage)
{
    for (size_t i = 0; i < usage->containers_count; i++) {
        put_container(out, name, labels, &usage->containers[i]);
        buf_printf(out, "%" PRIu64 "\n", usage->containers[i].memory_bytes);
    }
}

static void put_processes(struct buf *out, const char *name, const char *labels,
                          const struct pod_usage *usage)
{
    for (size_t i = 0; i < usage->containers_count; i++) {
        put_container(out, name, labels, &usage->containers[i]);
        buf_printf(out, "%" PRIu64 "\n", usage->containers[i].processes_count);
    }
}

static void put_received(struct buf *out, const char *name, const char *labels,
                         const struct pod_usage *usage)
{
    buf_printf(out, "%s{%s,interface=\"eth0\"} %" PRIu64 "\n", name, labels, usage->received_bytes);
}

static void put_sent(struct buf *out, const char *name, const char *labels,
                     const struct pod_usage *usage)
{
    buf_printf(out, "%s{%s,interface=\"eth0\"} %" PRIu64 "\n", name, labels, usage->sent_bytes);
}

static const struct family families[] = {
    {"container_cpu_usage_seconds_total", "counter", "CPU time since the container started.",
     put_cpu},
    {"container_memory_working_set_bytes", "gauge", "Memory usage, excluding inactive file cache.",
     put_memory},
    {"container_processes", "gauge", "Number of processes and threads.", put_processes},
    {"container_network_receive_bytes_total", "counter", "Bytes received by the pod.",
     put_received},
    {"container_network_transmit_bytes_total", "counter", "Bytes sent by the pod.", put_sent},
};

struct writer {
    struct buf *out;
    const struct family *family;
};

static void put_pod_labels(struct buf *labels, const struct pod_usage *usage)
{
    buf_append_text(labels, "namespace=");
    metrics_quote(labels, usage->namespace_name);
    buf_append_text(labels, ",pod=");
    metrics_quote(labels, usage->name);
}

static void put_pod(void *user, const struct pod_usage *usage)
{
    const struct writer *writer = user;
    buf_auto_t labels = BUF_INIT;
    put_pod_labels(&labels, usage);
    writer->family->put(writer->out, writer->family->name, buf_text(&labels), usage);
}

/* ---- GPUs. Each has one series for the node, and one for each container that uses it. */

static const struct gpu_family {
    const char *node_name, *container_name, *key, *help;
} gpu_families[] = {
    {"node_accelerator_duty_cycle", "container_accelerator_duty_cycle", "utilizationPercent",
     "Percentage of time in which the GPU was computing."},
    {"node_accelerator_memory_used_bytes", "container_accelerator_memory_used_bytes",
     "memoryUsedBytes", "Allocated memory of the GPU."},
    {"node_accelerator_memory_total_bytes", "container_accelerator_memory_total_bytes",
     "memoryTotalBytes", "Total memory of the GPU."},
};

struct gpu_writer {
    const struct api_host *host;
    struct buf *out;
    const struct gpu_family *family;
};

/* `labels` is empty or ends with a comma. */
static void put_gpus(const struct gpu_writer *writer, const char *name, const char *labels,
                     const json_t *gpus)
{
    JSON_ARRAY_FOREACH (gpu, gpus) {
        const json_t *value = json_object_get(gpu, writer->family->key);
        if (value == NULL)
            continue;
        buf_printf(writer->out, "%s{%smake=\"nvidia\",model=", name, labels);
        metrics_quote(writer->out, field_text(gpu, "model"));
        buf_append_text(writer->out, ",acc_id=");
        metrics_quote(writer->out, field_text(gpu, "id"));
        buf_printf(writer->out, "} %" JSON_INTEGER_FORMAT "\n", json_integer_value(value));
    }
}

static void put_pod_gpus(void *user, const struct pod_usage *usage)
{
    const struct gpu_writer *writer = user;
    for (size_t i = 0; i < usage->containers_count; i++) {
        const char *container = usage->containers[i].name;
        json_auto_t *gpus = writer->host->usage->gpus(writer->host->context, usage->id, container);
        buf_auto_t labels = BUF_INIT;
        put_pod_labels(&labels, usage);
        buf_append_text(&labels, ",container=");
        metrics_quote(&labels, container);
        buf_append_byte(&labels, ',');
        put_gpus(writer, writer->family->container_name, buf_text(&labels), gpus);
    }
}

static void put_family_header(struct buf *out, const char *name, const char *type, const char *help)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void put_gpu_families(const struct api_host *host, struct buf *out)
{
    json_auto_t *gpus = host->usage->gpus(host->context, NULL, NULL);
    for (size_t i = 0; i < ARRAY_LENGTH(gpu_families); i++) {
        struct gpu_writer writer = {host, out, &gpu_families[i]};
        put_family_header(out, writer.family->container_name, "gauge", writer.family->help);
        if (json_array_size(gpus) > 0)
            host->usage->each_pod(host->context, put_pod_gpus, &writer);
        put_family_header(out, writer.family->node_name, "gauge", writer.family->help);
        put_gpus(&writer, writer.family->node_name, "", gpus);
    }
}

void metrics_put_pods(const struct api_host *host, struct buf *out)
{
    struct usage node_usage = host->usage->node(host->context);
    for (size_t i = 0; i < ARRAY_LENGTH(families); i++) {
        struct writer writer = {.out = out, .family = &families[i]};
        put_family_header(out, families[i].name, families[i].type, families[i].help);
        host->usage->each_pod(host->context, put_pod, &writer);
    }
    put_gpu_families(host, out);
    buf_append_text(out, "# HELP node_cpu_usage_seconds_total CPU time since the node booted.\n"
                         "# TYPE node_cpu_usage_seconds_total counter\n"
                         "node_cpu_usage_seconds_total ");
    put_seconds(out, node_usage.cpu_ns);
    buf_printf(out,
               "# HELP node_memory_working_set_bytes Total memory minus available memory.\n"
               "# TYPE node_memory_working_set_bytes gauge\n"
               "node_memory_working_set_bytes %" PRIu64 "\n",
               node_usage.memory_bytes);
}
