/* core/v1 Node: a node of the cluster, derived from membership. Users may edit its labels,
 * annotations and taints. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/units/display.h"
#include "model/validation/node.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/formats.h"

static void fill_status(const json_t *node, struct model_cell *cell)
{
    const char *ready = field_condition(node, "Ready");
    bool is_ready = string_equal(ready, "True");
    buf_append_text(&cell->text, is_ready ? "Ready" : ready[0] != '\0' ? "NotReady" : "Unknown");
    if (field_true(node, "spec.unschedulable"))
        buf_append_text(&cell->text, ",SchedulingDisabled");
    cell->tone = is_ready ? TONE_GOOD : TONE_BAD;
}

/* Shows the node-role.kubernetes.io/ROLE labels, as kubectl does. */
static void fill_roles(const json_t *node, struct model_cell *cell)
{
    static const char prefix[] = "node-role.kubernetes.io/";
    JSON_OBJECT_FOREACH (key, value, field_at(node, "metadata.labels")) {
        if (string_has_prefix(key, prefix))
            buf_printf(&cell->text, "%s%s", cell->text.size_bytes > 0 ? "," : "",
                       key + strlen(prefix));
    }
}

static void fill_address(const json_t *node, struct model_cell *cell)
{
    const json_t *address = field_find(field_at(node, "status.addresses"), "type", "InternalIP");
    buf_append_text(&cell->text, field_text(address, "address"));
}

static void fill_external(const json_t *node, struct model_cell *cell)
{
    const json_t *address = field_find(field_at(node, "status.addresses"), "type", "ExternalIP");
    buf_append_text(&cell->text, field_text(address, "address"));
}

static void fill_used(const json_t *node, const char *resource, struct model_cell *cell)
{
    char text[2 * MODEL_AMOUNT_TEXT_BYTES_MAX];
    buf_append_text(
        &cell->text,
        model_amount_used(resource, field_text(field_at(node, "status.shoal.allocated"), resource),
                          field_text(field_at(node, "status.allocatable"), resource), text, NULL));
}

static void fill_cpu(const json_t *node, struct model_cell *cell)
{
    fill_used(node, "cpu", cell);
}

static void fill_memory(const json_t *node, struct model_cell *cell)
{
    fill_used(node, "memory", cell);
}

static void fill_pods(const json_t *node, struct model_cell *cell)
{
    fill_used(node, "pods", cell);
}

static const struct model_column columns[] = {
    {"Status", "string", false, fill_status, NULL},
    {"Roles", "string", false, fill_roles, NULL},
    MODEL_COLUMN_AGE,
    {"Version", "string", false, NULL, "status.nodeInfo.kubeletVersion"},
    {"Internal-IP", "string", true, fill_address, NULL},
    {"External-IP", "string", true, fill_external, NULL},
    {"OS-Image", "string", true, NULL, "status.nodeInfo.osImage"},
    {"Kernel-Version", "string", true, NULL, "status.nodeInfo.kernelVersion"},
    {"Container-Runtime", "string", true, NULL, "status.nodeInfo.containerRuntimeVersion"},
    /* The remaining columns are specific to Shoal: membership state and allocated resources. */
    {"State", "string", true, NULL, "status.shoal.state"},
    {"CPU", "string", true, fill_cpu, NULL},
    {"Memory", "string", true, fill_memory, NULL},
    {"Pods", "string", true, fill_pods, NULL},
};

static int check_text(const char *field, enum model_format format, const char *text,
                      struct error *error)
{
    return text != NULL && model_format_fits(format, text)
               ? 0
               : error_set(error, ERROR_INVALID, "%s: \"%.80s\" must be %s", field,
                           text != NULL ? text : "?", model_format_expected(format));
}

static int check_taint(const json_t *taint, struct error *error)
{
    static const char *const effects[] = {"NoSchedule", "PreferNoSchedule", "NoExecute"};
    const char *effect = field_text(taint, "effect");
    if (check_text("spec.taints[].key", MODEL_FORMAT_QUALIFIED, field_text(taint, "key"), error) <
            0 ||
        check_text("spec.taints[].value", MODEL_FORMAT_LABEL_VALUE, field_text(taint, "value"),
                   error) < 0)
        return -1;
    for (size_t i = 0; i < ARRAY_LENGTH(effects); i++)
        if (string_equal(effects[i], effect))
            return 0;
    return error_set(error, ERROR_INVALID,
                     "spec.taints[].effect: must be NoSchedule, PreferNoSchedule or NoExecute, "
                     "not \"%.80s\"",
                     effect);
}

static int check_string_map(const char *field, json_t *map, enum model_format key_format,
                            struct error *error)
{
    if (map == NULL || json_is_null(map))
        return 0;
    if (!json_is_object(map))
        return error_set(error, ERROR_INVALID, "%s: must be an object", field);
    JSON_OBJECT_FOREACH (name, value, map) {
        if (check_text(field, key_format, name, error) < 0)
            return -1;
        if (!json_is_string(value) || strlen(json_text(value)) != json_string_length(value))
            return error_set(error, ERROR_INVALID, "%s: the value of %s must be a string", field,
                             name);
    }
    if (json_dumpb(map, NULL, 0, JSON_COMPACT) > MODEL_NODE_MAP_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "%s: must have at most %d bytes", field,
                         MODEL_NODE_MAP_BYTES_MAX);
    return 0;
}

json_t *model_node_annotations(struct bytes text)
{
    struct error ignored = ERROR_INIT;
    json_auto_t *map = model_body_parse(text);
    return check_string_map("", map, MODEL_FORMAT_ANNOTATION, &ignored) == 0 ? json_incref(map)
                                                                             : NULL;
}

int model_node_check_edits(const json_t *node, struct error *error)
{
    json_t *labels = field_at(node, "metadata.labels");
    const json_t *taints = field_at(node, "spec.taints");
    if (json_object_size(labels) > MODEL_NODE_LABELS_MAX)
        return error_set(error, ERROR_INVALID, "metadata.labels: must have at most %d items",
                         MODEL_NODE_LABELS_MAX);
    if (json_array_size(taints) > MODEL_NODE_TAINTS_MAX)
        return error_set(error, ERROR_INVALID, "spec.taints: must have at most %d items",
                         MODEL_NODE_TAINTS_MAX);
    if (check_string_map("metadata.labels", labels, MODEL_FORMAT_QUALIFIED, error) < 0 ||
        check_string_map("metadata.annotations", field_at(node, "metadata.annotations"),
                         MODEL_FORMAT_ANNOTATION, error) < 0)
        return -1;
    JSON_OBJECT_FOREACH (name, value, labels) {
        if (check_text("metadata.labels", MODEL_FORMAT_LABEL_VALUE, model_json_text(labels, name),
                       error) < 0)
            return -1;
    }
    JSON_ARRAY_FOREACH (taint, taints)
        if (check_taint(taint, error) < 0)
            return -1;
    return 0;
}

static const char *const selectable[] = {"spec.unschedulable", NULL};

const struct model_kind_info model_kind_node = {
    .kind = MODEL_KIND_NODE,
    MODEL_CORE_V1,
    .name = "Node",
    .plural = "nodes",
    .singular = "node",
    .short_name = "no",
    MODEL_LIST(columns),
    .selectable = selectable,
};
