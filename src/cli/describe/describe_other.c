/* shoal describe for workloads, nodes, namespaces, Secrets and all remaining kinds. */
#include "base/array.h"
#include "base/base64.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/display.h"
#include "src/cli/describe/describe.h"
#include "src/cli/output/table.h"

/* ---- Deployments */

static void replicas(const struct describe *describe, const json_t *deployment)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%lld desired, %lld total",
               (long long)field_number(deployment, "spec.replicas", 1),
               (long long)field_number(deployment, "status.replicas", 0));
    if (field_at(deployment, "spec.strategy") != NULL ||
        field_at(deployment, "spec.updateStrategy") != NULL)
        buf_printf(&text, ", %lld up to date",
                   (long long)field_number(deployment, "status.updatedReplicas", 0));
    buf_printf(&text, ", %lld ready, %lld available",
               (long long)field_number(deployment, "status.readyReplicas", 0),
               (long long)field_number(deployment, "status.availableReplicas", 0));
    describe_line(describe, "Replicas", buf_text(&text));
}

/* Appends an int-or-string value such as 1 or "25%". */
static void bound(const json_t *json, struct buf *text)
{
    if (json_is_string(json))
        buf_append_text(text, json_text(json));
    else
        buf_printf(text, "%lld", (long long)json_integer_value(json));
}

static void strategy(const struct describe *describe, const json_t *deployment)
{
    buf_auto_t text = BUF_INIT;
    const json_t *surge = field_at(deployment, "spec.strategy.rollingUpdate.maxSurge");
    const json_t *unavailable = field_at(deployment, "spec.strategy.rollingUpdate.maxUnavailable");
    buf_append_text(&text, field_text(deployment, "spec.strategy.type"));
    if (surge != NULL && unavailable != NULL) {
        buf_append_text(&text, ", at most ");
        bound(surge, &text);
        buf_append_text(&text, " more and ");
        bound(unavailable, &text);
        buf_append_text(&text, " fewer than desired");
    }
    describe_line(describe, "Strategy", buf_text(&text));
}

/* Prints a StatefulSet's update strategy. */
static void statefulset_strategy(const struct describe *describe, const json_t *statefulset)
{
    buf_auto_t text = BUF_INIT;
    long long partition =
        (long long)field_number(statefulset, "spec.updateStrategy.rollingUpdate.partition", 0);
    buf_printf(&text, "%s, %s", field_text(statefulset, "spec.podManagementPolicy"),
               field_text(statefulset, "spec.updateStrategy.type"));
    if (partition > 0)
        buf_printf(&text, "; the first %lld keep their current template", partition);
    describe_line(describe, "Strategy", buf_text(&text));
}

static void template(const struct describe *describe, const json_t *deployment)
{
    const json_t *containers = field_at(deployment, "spec.template.spec.containers");
    struct describe inner = *describe;
    struct describe deeper = *describe;
    inner.depth++;
    deeper.depth += 2;
    describe_heading(describe, "Template");
    describe_pairs(&inner, "Labels", field_at(deployment, "spec.template.metadata.labels"), NULL);
    JSON_ARRAY_FOREACH (container, containers) {
        describe_heading(&inner, field_text(container, "name"));
        describe_container(&deeper, container);
    }
}

static void conditions(const struct describe *describe, const json_t *deployment)
{
    const json_t *list = field_at(deployment, "status.conditions");
    struct describe deeper = *describe;
    deeper.depth++;
    if (json_array_size(list) > 0)
        describe_heading(describe, "Conditions");
    JSON_ARRAY_FOREACH (item, list)
        describe_format(&deeper, field_text(item, "type"), "%s, %s: %s", field_text(item, "status"),
                        field_text(item, "reason"), field_text(item, "message"));
}

static void pending(const struct describe *describe, const json_t *deployment)
{
    const json_t *list = field_at(deployment, "status.pendingSlots");
    table_auto_t table = {.indent = "  "};
    if (json_array_size(list) == 0)
        return;
    TABLE_COLUMNS(&table, "REPLICA", "WHY IT IS NOT READY");
    JSON_ARRAY_FOREACH (item, list) {
        table_cell(&table, TONE_NONE, "%lld", (long long)field_number(item, "ordinal", 0));
        table_cell(&table, TONE_NONE, "%s", field_text(item, "reason"));
    }
    describe_heading(describe, "Pending replicas");
    table_print(&table, describe->cli, true);
}

static void conflicts(const struct describe *describe, const json_t *object)
{
    const json_t *lost = field_at(object, "shoal.conflictsLost");
    for (size_t i = 0; i < json_array_size(lost); i++) {
        const json_t *version = json_array_get(lost, i);
        describe_format(
            describe, i == 0 ? "ConflictLost" : "",
            "version %s, written on %s at %s: a concurrent write won (shoal admin history)",
            field_text(version, "resourceVersion"), field_text(version, "writer"),
            field_text(version, "writtenAt"));
    }
}

/* Prints a DaemonSet's pod counts and update strategy. */
static void nodes(const struct describe *describe, const json_t *daemonset)
{
    const json_t *unavailable =
        field_at(daemonset, "spec.updateStrategy.rollingUpdate.maxUnavailable");
    buf_auto_t text = BUF_INIT;
    describe_format(describe, "Nodes", "%lld desired, %lld up to date, %lld ready, %lld available",
                    (long long)field_number(daemonset, "status.desiredNumberScheduled", 0),
                    (long long)field_number(daemonset, "status.updatedNumberScheduled", 0),
                    (long long)field_number(daemonset, "status.numberReady", 0),
                    (long long)field_number(daemonset, "status.numberAvailable", 0));
    buf_append_text(&text, field_text(daemonset, "spec.updateStrategy.type"));
    if (unavailable != NULL) {
        buf_append_text(&text, ", at most ");
        bound(unavailable, &text);
        buf_append_text(&text, " unavailable");
    }
    describe_line(describe, "Strategy", buf_text(&text));
}

/* ---- Jobs */

static void completions(const struct describe *describe, const json_t *job)
{
    describe_format(describe, "Completions",
                    "%lld desired, %lld succeeded, %lld running, %lld failed",
                    (long long)field_number(job, "spec.completions", 1),
                    (long long)field_number(job, "status.succeeded", 0),
                    (long long)field_number(job, "status.active", 0),
                    (long long)field_number(job, "status.failed", 0));
    describe_format(describe, "Limits", "%lld pods at once, %lld failures",
                    (long long)field_number(job, "spec.parallelism", 1),
                    (long long)field_number(job, "spec.backoffLimit", 0));
}

int describe_workload(const struct describe *describe, const json_t *workload, struct error *error)
{
    describe_line(describe, "Name", field_text(workload, "metadata.name"));
    describe_line(describe, "Namespace", field_text(workload, "metadata.namespace"));
    describe_time(describe, "Created", field_text(workload, "metadata.creationTimestamp"));
    describe_format(describe, "Generation", "%lld",
                    (long long)field_number(workload, "metadata.generation", 0));
    describe_pairs(describe, "Labels", field_at(workload, "metadata.labels"), NULL);
    describe_pairs(describe, "Annotations", field_at(workload, "metadata.annotations"), NULL);
    describe_pairs(describe, "Selector", field_selector(workload), NULL);
    if (field_at(workload, "status.desiredNumberScheduled") != NULL) {
        nodes(describe, workload);
    } else if (field_at(workload, "spec.backoffLimit") != NULL) {
        completions(describe, workload);
    } else {
        replicas(describe, workload);
        if (field_at(workload, "spec.podManagementPolicy") != NULL)
            statefulset_strategy(describe, workload);
        else if (field_at(workload, "spec.strategy") != NULL)
            strategy(describe, workload);
    }
    template(describe, workload);
    conditions(describe, workload);
    pending(describe, workload);
    conflicts(describe, workload);
    return describe_pods(describe, field_text(workload, "metadata.namespace"), NULL,
                         field_text(workload, "metadata.uid"), error);
}

/* ---- Nodes */

static void capacity(const struct describe *describe, json_t *allocatable, const json_t *allocated)
{
    table_auto_t table = {.indent = "  "};
    TABLE_COLUMNS(&table, "RESOURCE", "ALLOCATED/TOTAL", "");
    JSON_OBJECT_FOREACH (name, value, allocatable) {
        char text[2 * MODEL_AMOUNT_TEXT_BYTES_MAX];
        uint64_t percent = 0;
        const char *whole = json_string_value(value);
        const char *taken = json_string_value(json_object_get(allocated, name));
        (void)model_amount_used(name, string_or_empty(taken), string_or_empty(whole), text,
                                &percent);
        table_cell(&table, TONE_NONE, "%s", name);
        table_cell(&table, TONE_NONE, "%s", text);
        table_cell(&table, TONE_NONE, "%llu%%", (unsigned long long)percent);
    }
    describe_heading(describe, "Capacity");
    table_print(&table, describe->cli, true);
}

static void gpus(const struct describe *describe, const json_t *list)
{
    table_auto_t table = {.indent = "  "};
    if (json_array_size(list) == 0)
        return;
    TABLE_COLUMNS(&table, "INDEX", "MODEL", "MEMORY", "STATE", "UUID");
    JSON_ARRAY_FOREACH (gpu, list) {
        const long long memory_mib = field_number(gpu, "memoryMiB", 0);
        table_cell(&table, TONE_NONE, "%lld", (long long)field_number(gpu, "index", 0));
        table_cell(&table, TONE_NONE, "%s", field_text(gpu, "model"));
        if (memory_mib > 0)
            table_cell(&table, TONE_NONE, "%lldMi", memory_mib);
        else
            table_cell(&table, TONE_NONE, "unknown");
        table_cell(&table, TONE_NONE, "%s",
                   !field_true(gpu, "healthy")    ? "unavailable"
                   : field_true(gpu, "allocated") ? "allocated"
                                                  : "free");
        table_cell(&table, TONE_NONE, "%s", field_text(gpu, "uuid"));
    }
    describe_heading(describe, "GPUs");
    table_print(&table, describe->cli, true);
}

static void taints(const struct describe *describe, const json_t *node)
{
    const json_t *list = field_at(node, "spec.taints");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *taint = json_array_get(list, i);
        describe_format(describe, i == 0 ? "Taints" : "", "%s=%s:%s", field_text(taint, "key"),
                        field_text(taint, "value"), field_text(taint, "effect"));
    }
    if (json_array_size(list) == 0)
        describe_line(describe, "Taints", "<none>");
}

int describe_node(const struct describe *describe, const json_t *node, struct error *error)
{
    const char *ready = field_condition(node, "Ready");
    describe_line(describe, "Name", field_text(node, "metadata.name"));
    describe_line(describe, "ID", field_text(node, "status.shoal.id"));
    describe_line(describe, "State", field_text(node, "status.shoal.state"));
    describe_line(describe, "Ready", ready);
    describe_line(describe, "Address",
                  field_text(field_find(field_at(node, "status.addresses"), "type", "InternalIP"),
                             "address"));
    describe_line(describe, "Version", field_text(node, "status.nodeInfo.kubeletVersion"));
    describe_time(describe, "Started", field_text(node, "metadata.creationTimestamp"));
    describe_line(describe, "Schedulable", field_true(node, "spec.unschedulable") ? "no" : "yes");
    describe_pairs(describe, "Labels", field_at(node, "metadata.labels"), NULL);
    taints(describe, node);
    capacity(describe, field_at(node, "status.allocatable"),
             field_at(node, "status.shoal.allocated"));
    gpus(describe, field_at(node, "status.shoal.gpus"));
    return describe_pods(describe, NULL, field_text(node, "metadata.name"), NULL, error);
}

/* ---- Namespaces */

int describe_namespace(const struct describe *describe, const json_t *object, struct error *error)
{
    describe_line(describe, "Name", field_text(object, "metadata.name"));
    describe_line(describe, "Status", field_text(object, "status.phase"));
    describe_time(describe, "Created", field_text(object, "metadata.creationTimestamp"));
    describe_pairs(describe, "Labels", field_at(object, "metadata.labels"), NULL);
    return describe_pods(describe, field_text(object, "metadata.name"), NULL, NULL, error);
}

/* ---- Secrets (only the sizes of values are shown) */

int describe_secret(const struct describe *describe, const json_t *object, struct error *error)
{
    struct describe deeper = *describe;
    describe_metadata(describe, object);
    describe_line(describe, "Type", field_text(object, "type"));
    describe_heading(describe, "Data");
    deeper.depth++;
    JSON_OBJECT_FOREACH (key, value, field_at(object, "data")) {
        buf_auto_t data = BUF_INIT;
        base64_decode(json_text(value), &data);
        describe_format(&deeper, key, "%zu bytes", data.size_bytes);
    }
    return 0;
}

/* ---- Any kind */

int describe_plain(const struct describe *describe, const json_t *object, struct error *error)
{
    static const char *const reported[] = {"apiVersion", "kind", "metadata"};
    json_auto_t *rest = json_deep_copy(object);
    describe_metadata(describe, object);
    for (size_t i = 0; i < ARRAY_LENGTH(reported); i++)
        json_object_del(rest, reported[i]);
    fputc('\n', describe->cli->io.out);
    return json_object_size(rest) > 0 ? output_document(describe->cli, rest, true, error) : 0;
}
