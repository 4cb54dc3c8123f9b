/* shoal top: shows the CPU, memory and GPU usage of pods and nodes. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/quantity.h"
#include "model/units/timestamp.h"
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/client/usage_history.h"
#include "src/cli/output/table.h"
#include "src/cli/status/top_history.h"

/* How long nodes keep every sample of their running pods and of themselves. */
#define SAMPLES_KEPT_MS 3600000

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "all-namespaces", .letter = 'A', .help = "Include all namespaces"},
    {.name = "selector",
     .letter = 'l',
     .value = "LABELS",
     .help = "Label selector, such as app=web"},
    {.name = "containers", .help = "Print one row per container"},
    {.name = "sort-by",
     .value = "cpu|memory",
     .help = "Sort by usage, highest first (default: by name)"},
    {.name = "since",
     .value = "DURATION",
     .help = "Show the history of one pod, workload or node, such as 10m or 7d"},
    {.name = "no-headers", .help = "Do not print headers"},
    {.name = NULL},
};

struct amount {
    uint64_t cpu_milli, memory_bytes;
};

/* Sums over GPUs. A GPU in MIG mode reports its memory, but no utilization. */
struct gpu_sum {
    uint64_t count, measured_count, utilization_percent, used_bytes, total_bytes;
};

struct row {
    const char *namespace_name, *name, *container; /* These point into the responses. */
    struct amount used, peak, wanted; /* `wanted` is a pod's request or a node's capacity. */
    struct gpu_sum gpus;
    size_t index;      /* Keeps the order of a pod's containers, because qsort() is not stable. */
    uint64_t sort_key; /* The usage that --sort-by names, or 0. */
};

struct top {
    struct cli *cli;
    struct client *client;
    const struct model_kind_info *kind;
    const char *namespace_name; /* NULL for all namespaces. */
    const char *name;           /* NULL for all objects. */
    const char *selector, *sort_by;
    uint64_t since_ms; /* 0 for current usage. */
    bool containers, headers;
    bool has_gpus; /* Some row has, so the table gets their columns. */
    json_t *metrics, *objects;
    struct row *rows;
    size_t rows_count, rows_capacity;
};

/* ---- Amounts */

/* Parses a CPU quantity into millicores. Nanocores ("12345n") are rounded up. */
static uint64_t cpu_of(const char *text)
{
    char *end = NULL;
    uint64_t milli = 0, nano = strtoull(text, &end, 10);
    if (*end == 'n')
        return (nano + 999999) / 1000000;
    return model_quantity_parse_milli(text, &milli) == MODEL_QUANTITY_OK ? milli : 0;
}

static void add(struct amount *sum, const json_t *amounts)
{
    uint64_t bytes = 0;
    sum->cpu_milli += cpu_of(field_text(amounts, "cpu"));
    if (model_quantity_parse_whole(field_text(amounts, "memory"), &bytes) == MODEL_QUANTITY_OK)
        sum->memory_bytes += bytes;
}

/* ---- Rows */

static const json_t *find_object(const struct top *top, const json_t *item)
{
    const char *name = field_text(item, "metadata.name");
    const char *namespace_name = field_text(item, "metadata.namespace");
    JSON_ARRAY_FOREACH (object, top->objects) {
        if (string_equal(field_text(object, "metadata.name"), name) &&
            string_equal(field_text(object, "metadata.namespace"), namespace_name))
            return object;
    }
    return NULL;
}

static struct row *add_row(struct top *top, const json_t *item)
{
    MEM_GROW(top->rows, top->rows_count, top->rows_capacity);
    top->rows[top->rows_count] =
        (struct row){.namespace_name = field_text(item, "metadata.namespace"),
                     .name = field_text(item, "metadata.name"),
                     .index = top->rows_count};
    return &top->rows[top->rows_count++];
}

static void add_gpus(struct top *top, struct gpu_sum *sum, const json_t *item)
{
    JSON_ARRAY_FOREACH (gpu, field_at(item, "gpus")) {
        top->has_gpus = true;
        sum->count++;
        sum->measured_count += field_at(gpu, "utilizationPercent") != NULL;
        sum->utilization_percent += (uint64_t)field_number(gpu, "utilizationPercent", 0);
        sum->used_bytes += (uint64_t)field_number(gpu, "memoryUsedBytes", 0);
        sum->total_bytes += (uint64_t)field_number(gpu, "memoryTotalBytes", 0);
    }
}

static void add_node(struct top *top, const json_t *item)
{
    struct row *row = add_row(top, item);
    add(&row->used, field_at(item, "usage"));
    add(&row->peak, field_at(item, "peak"));
    add(&row->wanted, field_at(find_object(top, item), "status.capacity"));
    add_gpus(top, &row->gpus, item);
}

static void add_pod(struct top *top, const json_t *item)
{
    const json_t *containers = field_at(item, "containers");
    const json_t *specs = field_at(find_object(top, item), "spec.containers");
    struct row *row = NULL;
    JSON_ARRAY_FOREACH (container, containers) {
        const char *name = field_text(container, "name");
        if (row == NULL || top->containers)
            row = add_row(top, item);
        row->container = name;
        add(&row->used, field_at(container, "usage"));
        add(&row->peak, field_at(container, "peak"));
        add(&row->wanted, field_at(field_find(specs, "name", name), "resources.requests"));
        add_gpus(top, &row->gpus, container);
    }
}

static int compare(const void *left, const void *right)
{
    const struct row *a = left;
    const struct row *b = right;
    if (a->sort_key != b->sort_key)
        return a->sort_key > b->sort_key ? -1 : 1;
    int order = strcmp(a->namespace_name, b->namespace_name);
    if (order == 0)
        order = output_compare_names(a->name, b->name);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

static void sort_rows(struct top *top)
{
    for (size_t i = 0; top->sort_by != NULL && i < top->rows_count; i++) {
        struct row *row = &top->rows[i];
        row->sort_key =
            string_equal(top->sort_by, "cpu") ? row->used.cpu_milli : row->used.memory_bytes;
    }
    ARRAY_SORT(top->rows, top->rows_count, compare);
}

/* ---- The table */

static void put_cpu(struct table *table, uint64_t milli)
{
    table_cell(table, TONE_NONE, "%" PRIu64 "m", milli);
}

static void put_memory(struct table *table, uint64_t bytes)
{
    table_cell(table, TONE_NONE, "%" PRIu64 "Mi", bytes >> 20);
}

static void put_percent(struct table *table, uint64_t used, uint64_t whole)
{
    if (whole == 0)
        table_cell(table, TONE_DIM, "-");
    else
        table_cell(table, used * 10 > whole * 9 ? TONE_WARN : TONE_NONE, "%" PRIu64 "%%",
                   used * 100 / whole);
}

static void put_gpu_columns(const struct top *top, struct table *table)
{
    if (top->has_gpus)
        TABLE_COLUMNS(table, "GPUs", "GPU%", "GPU-memory");
}

static void put_gpu_cells(const struct top *top, struct table *table, const struct gpu_sum *sum)
{
    if (!top->has_gpus)
        return;
    table_cell(table, TONE_NONE, "%" PRIu64, sum->count);
    if (sum->measured_count == 0)
        table_cell(table, TONE_DIM, "-");
    else
        table_cell(table, TONE_NONE, "%" PRIu64 "%%",
                   sum->utilization_percent / sum->measured_count);
    if (sum->total_bytes == 0)
        table_cell(table, TONE_DIM, "-");
    else
        table_cell(table, TONE_NONE, "%" PRIu64 "Mi/%" PRIu64 "Mi", sum->used_bytes >> 20,
                   sum->total_bytes >> 20);
}

static void print_nodes(const struct top *top, struct table *table)
{
    TABLE_COLUMNS(table, "Name", "CPU(cores)", "CPU%", "Memory(bytes)", "Memory%", "CPU-peak",
                  "Memory-peak");
    put_gpu_columns(top, table);
    for (size_t i = 0; i < top->rows_count; i++) {
        const struct row *row = &top->rows[i];
        table_cell(table, TONE_NONE, "%s", row->name);
        put_cpu(table, row->used.cpu_milli);
        put_percent(table, row->used.cpu_milli, row->wanted.cpu_milli);
        put_memory(table, row->used.memory_bytes);
        put_percent(table, row->used.memory_bytes, row->wanted.memory_bytes);
        put_cpu(table, row->peak.cpu_milli);
        put_memory(table, row->peak.memory_bytes);
        put_gpu_cells(top, table, &row->gpus);
    }
}

static void print_pods(const struct top *top, struct table *table)
{
    if (top->namespace_name == NULL)
        table_column(table, "Namespace");
    table_column(table, top->containers ? "Pod" : "Name");
    if (top->containers)
        table_column(table, "Name");
    TABLE_COLUMNS(table, "CPU(cores)", "CPU-request", "Memory(bytes)", "Memory-request", "CPU-peak",
                  "Memory-peak");
    put_gpu_columns(top, table);
    for (size_t i = 0; i < top->rows_count; i++) {
        const struct row *row = &top->rows[i];
        if (top->namespace_name == NULL)
            table_cell(table, TONE_NONE, "%s", row->namespace_name);
        table_cell(table, TONE_NONE, "%s", row->name);
        if (top->containers)
            table_cell(table, TONE_NONE, "%s", row->container);
        put_cpu(table, row->used.cpu_milli);
        put_cpu(table, row->wanted.cpu_milli);
        put_memory(table, row->used.memory_bytes);
        put_memory(table, row->wanted.memory_bytes);
        put_cpu(table, row->peak.cpu_milli);
        put_memory(table, row->peak.memory_bytes);
        put_gpu_cells(top, table, &row->gpus);
    }
}

/* ---- The command */

static int read_metrics(struct top *top, const struct buf *selectors, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    buf_append_text(&path, "/apis/metrics.k8s.io/v1beta1/");
    if (top->kind->namespaced && top->namespace_name != NULL)
        buf_printf(&path, "namespaces/%s/", top->namespace_name);
    buf_append_text(&path, top->kind->plural);
    if (top->name != NULL) {
        percent_append(&path, "/", top->name);
        if (top->since_ms > 0)
            buf_printf(&path, "?sinceSeconds=%" PRIu64, (top->since_ms + 999) / 1000);
    } else if (selectors->size_bytes > 0) {
        buf_printf(&path, "?%s", buf_text(selectors));
    }
    return client_get(top->client, buf_text(&path), &top->metrics, error);
}

static int run_history(struct top *top)
{
    const struct buf none = BUF_INIT;
    struct error error = ERROR_INIT;
    const struct past_query query = {"usage", top->namespace_name, top->kind, top->name,
                                     top->since_ms};
    const bool needs_week = top->since_ms > SAMPLES_KEPT_MS ||
                            (top->kind != &model_kind_pod && top->kind != &model_kind_node);
    if ((needs_week ? past_get(top->cli, top->client, &query, &top->metrics, &error)
                    : read_metrics(top, &none, &error)) < 0)
        return cli_fail(top->cli, &error);
    return top_history_print(top->cli, needs_week ? top->metrics : field_at(top->metrics, "hour"),
                             top->headers);
}

static int run(struct top *top)
{
    struct error error = ERROR_INIT;
    buf_auto_t selectors = BUF_INIT;
    table_auto_t table = TABLE_INIT;
    resource_query(&selectors, "labelSelector", top->selector);
    bool failed = read_metrics(top, &selectors, &error) < 0 ||
                  resource_select(top->client, top->kind, top->namespace_name, buf_text(&selectors),
                                  &top->objects, &error) < 0;
    if (failed)
        return cli_fail(top->cli, &error);
    void (*add_item)(struct top *top, const json_t *item) =
        top->kind == &model_kind_node ? add_node : add_pod;
    JSON_ARRAY_FOREACH (entry, json_object_get(top->metrics, "items"))
        add_item(top, entry);
    if (top->name != NULL)
        add_item(top, top->metrics);
    if (top->rows_count == 0) {
        fprintf(top->cli->io.err, "No resources found.\n");
        return CLI_OK;
    }
    sort_rows(top);
    if (top->kind == &model_kind_node)
        print_nodes(top, &table);
    else
        print_pods(top, &table);
    table_print(&table, top->cli, top->headers);
    return CLI_OK;
}

static int run_top(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct resources resources;
    int code = CLI_OK;
    if (cli_operands_count(arguments) == 0)
        return cli_usage_error(cli, arguments,
                               "specify a kind: shoal top nodes, or shoal top pods");
    if (resources_parse(arguments, &resources, &error) < 0) {
        resources_fini(&resources);
        return cli_usage_error(cli, arguments, "%s", error.message);
    }
    const struct resource *wanted = &resources.items[0];
    struct top top = {
        .cli = cli,
        .kind = wanted->kind,
        .name = wanted->name,
        .selector = cli_value(arguments, "selector"),
        .sort_by = cli_value(arguments, "sort-by"),
        .containers = cli_flag(arguments, "containers", false),
        .headers = !cli_flag(arguments, "no-headers", false),
    };
    const char *since = cli_value(arguments, "since");
    bool is_node = top.kind == &model_kind_node;
    if (!is_node && !cli_flag(arguments, "all-namespaces", false))
        top.namespace_name = resource_namespace(arguments);
    const bool has_history = since != NULL && top.kind->pod_keys != NULL;
    if (resources.count != 1 || (!is_node && top.kind != &model_kind_pod && !has_history))
        code = cli_usage_error(cli, arguments, "specify 'pods' or 'nodes' and at most one name");
    else if (top.name != NULL && !is_node && top.namespace_name == NULL)
        code = cli_usage_error(cli, arguments, "a name cannot be used with --all-namespaces");
    else if (since != NULL && (top.name == NULL || top.containers))
        code = cli_usage_error(
            cli, arguments,
            "--since requires a single pod or node, or a workload: shoal top pod NAME");
    else if (since != NULL && duration_parse(since, &top.since_ms, &error) < 0)
        code = cli_usage_error(cli, arguments, "--since: %s", error.message);
    else if (cli_connect(cli, arguments, &top.client, &error) < 0)
        code = cli_fail(cli, &error);
    else
        code = since != NULL ? run_history(&top) : run(&top);
    json_decref(top.metrics);
    json_decref(top.objects);
    mem_free(top.rows);
    resources_fini(&resources);
    return code;
}

const struct cli_command command_top = {
    .name = "top",
    .synopsis = "pods|nodes [NAME]",
    .summary = "Display CPU, memory and GPU usage",
    .description =
        "Shows current usage (measured over 15 s), the containers' requests, and the peaks of\n"
        "the last hour. GPU% is the average of the GPUs. The GPU columns describe whole cards,\n"
        "even if pods share them.\n\n"
        "With --since of more than an hour, or for a workload, it shows steps of 15 minutes for "
        "up\n"
        "to a week: the mean CPU usage and the peak memory usage of the busiest pod.",
    .examples = "shoal top nodes\n"
                "shoal top pods -A --sort-by memory\n"
                "shoal top pod web-0 --containers\n"
                "shoal top pod web-0 --since 1h\n"
                "shoal top deployment/web --since 7d",
    .options = options,
    .operands = CLI_OPERANDS_KINDS,
    .remote = true,
    .run = run_top,
};
