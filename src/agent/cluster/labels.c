/* Combines the labels and taints of the agent's flags, its GPUs and users' changes into the node's
 * member record, and stores the changes. */
#include "src/agent/cluster/labels.h"

#include <stdlib.h>
#include <string.h>

#include "base/architecture.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "disk/disk.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/kube/kubernetes.h"
#include "model/node_health.h"
#include "model/object/first_name.h"
#include "model/patch/patch.h"
#include "model/pod/qos.h"
#include "model/validation/node.h"
#include "runtime/runtime.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/cluster_internal.h"
#include "src/agent/podspec/devices.h"
#include "src/agent/state/persistence.h"
#include "src/agent/state/step.h"

/* The DISK_META key under which users' changes and the labels of GPUs are stored as JSON. */
#define LABELS_KEY "marks"

/* Lists the built-in labels and those from flags. */
static size_t initial_labels(const struct agent *agent,
                             struct wire_label labels[static WIRE_MEMBER_LABELS_COUNT_MAX])
{
    const struct agent_options *options = agent->options;
    const char *const fixed[][2] = {
        {"kubernetes.io/hostname", agent->name},
        {"kubernetes.io/os", "linux"},
        {"kubernetes.io/arch", ARCHITECTURE},
        {MODEL_LABEL_FIRST_NAME, agent->cluster->first_name},
        {"topology.kubernetes.io/zone", options->zone},
    };
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(fixed); i++)
        if (fixed[i][1] != NULL)
            labels[count++] = (struct wire_label){.name = bytes_of_string(fixed[i][0]),
                                                  .value = bytes_of_string(fixed[i][1])};
    for (size_t i = 0; i < options->labels_count; i++)
        labels[count++] = (struct wire_label){.name = bytes_of_string(options->labels[i].name),
                                              .value = bytes_of_string(options->labels[i].value)};
    return count;
}

static size_t find_label(const struct wire_label *labels, size_t count, const char *name)
{
    size_t at = 0;
    while (at < count && (labels[at].name.size_bytes != strlen(name) ||
                          memcmp(labels[at].name.data, name, strlen(name)) != 0))
        at++;
    return at;
}

/* Appends the labels of the GPUs, except those that are in `labels` or in a user's `changes`. */
static size_t add_gpu_labels(const struct agent *agent, const json_t *changes,
                             struct wire_label labels[static WIRE_MEMBER_LABELS_COUNT_MAX],
                             size_t count)
{
    JSON_OBJECT_FOREACH (name, value, json_object_get(agent->cluster->labels, "gpus"))
        if (count < WIRE_MEMBER_LABELS_COUNT_MAX && find_label(labels, count, name) == count &&
            json_object_get(changes, name) == NULL)
            labels[count++] = (struct wire_label){.name = bytes_of_string(name),
                                                  .value = bytes_of_string(json_text(value))};
    return count;
}

/* Returns how `labels` differ from the initial ones, as in {"disk": "ssd", "old":
 * null}. */
static json_t *changed_labels(const struct agent *agent, const struct model_pairs *labels)
{
    struct wire_label first[WIRE_MEMBER_LABELS_COUNT_MAX];
    size_t count = add_gpu_labels(agent, NULL, first, initial_labels(agent, first));
    json_t *changes = json_object();
    KUBE_FOREACH (label, *labels) {
        size_t at = find_label(first, count, label.key);
        if (at == count || !bytes_equal_string(first[at].value, label.value))
            json_object_set_new(changes, label.key, json_string(label.value));
    }
    for (size_t i = 0; i < count; i++) {
        MEM_AUTO char *text =
            mem_strndup((const char *)first[i].name.data, first[i].name.size_bytes);
        if (model_pairs_get(labels, text) == NULL)
            json_object_set_new(changes, text, json_null());
    }
    return changes;
}

/* Lists the taints that users have set, and the one for memory pressure. A client that changes a
 * Node sends that one back, so a stored copy of it is ignored, as is one of the core's. */
static size_t fill_taints(const struct agent *agent,
                          struct wire_taint taints[static WIRE_MEMBER_TAINTS_COUNT_MAX])
{
    const json_t *stored = json_object_get(agent->cluster->labels, "taints");
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(stored) && count < WIRE_MEMBER_TAINTS_COUNT_MAX; i++) {
        const json_t *taint = json_array_get(stored, i);
        if (!string_equal(field_text(taint, "key"), MODEL_TAINT_MEMORY_PRESSURE) &&
            !string_equal(field_text(taint, "key"), MODEL_TAINT_NOT_READY))
            taints[count++] =
                (struct wire_taint){.name = bytes_of_string(field_text(taint, "key")),
                                    .value = bytes_of_string(field_text(taint, "value")),
                                    .effect = bytes_of_string(field_text(taint, "effect"))};
    }
    if (agent->runtime != NULL && runtime_has_memory_pressure(agent->runtime) &&
        count < WIRE_MEMBER_TAINTS_COUNT_MAX)
        taints[count++] = (struct wire_taint){.name = bytes_of_string(MODEL_TAINT_MEMORY_PRESSURE),
                                              .value = bytes_of_string(""),
                                              .effect = bytes_of_string("NoSchedule")};
    return count;
}

void labels_fill(const struct agent *agent, struct labels *labels, struct wire_member *ret_record)
{
    size_t count = initial_labels(agent, labels->labels);
    json_t *changes = json_object_get(agent->cluster->labels, "labels");
    JSON_OBJECT_FOREACH (name, value, changes) {
        size_t at = find_label(labels->labels, count, name);
        if (json_is_null(value) && at < count)
            labels->labels[at] = labels->labels[--count];
        else if (json_is_string(value) && at < WIRE_MEMBER_LABELS_COUNT_MAX) {
            labels->labels[at] = (struct wire_label){.name = bytes_of_string(name),
                                                     .value = bytes_of_string(json_text(value))};
            count += at == count;
        }
    }
    ret_record->labels = labels->labels;
    ret_record->labels_count = add_gpu_labels(agent, changes, labels->labels, count);
    ret_record->annotations = bytes_of_string(field_text(agent->cluster->labels, "annotations"));
    ret_record->taints = labels->taints;
    ret_record->taints_count = fill_taints(agent, labels->taints);
    ret_record->unschedulable = field_true(agent->cluster->labels, "unschedulable");
}

static json_t *label_text(struct bytes text)
{
    return json_stringn(text.size_bytes > 0 ? (const char *)text.data : "", text.size_bytes);
}

json_t *labels_describe(const struct wire_member *record)
{
    json_t *labels = json_object(), *taints = json_array();
    for (size_t i = 0; i < record->labels_count; i++)
        json_object_setn_new(labels, (const char *)record->labels[i].name.data,
                             record->labels[i].name.size_bytes,
                             label_text(record->labels[i].value));
    for (size_t i = 0; i < record->taints_count; i++)
        json_array_append_new(taints, json_pack("{s:o, s:o, s:o}", "key",
                                                label_text(record->taints[i].name), "value",
                                                label_text(record->taints[i].value), "effect",
                                                label_text(record->taints[i].effect)));
    return json_pack("{s:{s:o, s:o*}, s:{s:o, s:b}}", "metadata", "labels", labels, "annotations",
                     model_node_annotations(record->annotations), "spec", "taints", taints,
                     "unschedulable", (int)record->unschedulable);
}

int labels_load(struct agent *agent, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    int result = disk_get(agent->disk, DISK_META, bytes_of_string(LABELS_KEY), &text, error);
    if (result == 0)
        agent->cluster->labels = json_loadb((const char *)text.data, text.size_bytes, 0, NULL);
    return result < 0 && error->code != ERROR_NOT_FOUND ? -1 : 0;
}

/* Takes ownership of `stored`. */
static void save_labels(struct agent *agent, json_t *stored)
{
    json_decref(agent->cluster->labels);
    agent->cluster->labels = stored;
    MEM_AUTO char *text = json_dump_text(stored, JSON_COMPACT);
    state_put_meta(agent, LABELS_KEY, text);
}

void labels_note_rename(struct agent *agent)
{
    json_t *stored = json_object();
    json_auto_t *patch = json_pack("{s:{s:o}}", "labels", MODEL_LABEL_RENAMED_AT,
                                   json_sprintf("%llu", (unsigned long long)agent_now().wall_ms));
    json_object_update(stored, agent->cluster->labels);
    json_object_update_recursive(stored, patch);
    save_labels(agent, stored);
}

wall_ms_t labels_renamed_at(const struct agent *agent)
{
    const json_t *changes = json_object_get(agent->cluster->labels, "labels");
    return strtoull(json_text(json_object_get(changes, MODEL_LABEL_RENAMED_AT)), NULL, 10);
}

bool labels_detect_gpus(struct agent *agent)
{
    const json_t *previous = json_object_get(agent->cluster->labels, "gpus");
    json_auto_t *gpus = devices_labels(agent, previous);
    if (previous != NULL ? json_equal(gpus, previous) : json_object_size(gpus) == 0)
        return false;
    json_t *stored = json_pack("{s:O}", "gpus", gpus);
    json_object_update_missing(stored, agent->cluster->labels);
    save_labels(agent, stored);
    return true;
}

void labels_set(void *context, const json_t *node)
{
    struct agent *agent = context;
    KUBE_LOCAL_TREE(node, edited, node);
    json_auto_t *taints = json_array(), *map = json_object();
    KUBE_FOREACH (taint, edited->spec->taints)
        json_array_append_new(taints, slice_parse(taint->json));
    KUBE_FOREACH (pair, edited->metadata->annotations)
        json_object_set_new(map, pair.key, json_string(pair.value));
    MEM_AUTO char *annotations =
        json_object_size(map) > 0 ? json_dump_text(map, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
    json_t *gpus = json_object_get(agent->cluster->labels, "gpus");
    save_labels(agent, json_pack("{s:o, s:O*, s:s*, s:O?, s:b}", "labels",
                                 changed_labels(agent, &edited->metadata->labels), "gpus", gpus,
                                 "annotations", annotations, "taints", taints, "unschedulable",
                                 (int)edited->spec->unschedulable));
    labels_report(agent);
}

int labels_add(struct agent *agent, json_t *labels, struct error *error)
{
    struct labels storage;
    struct wire_member record = {.node = 0};
    labels_fill(agent, &storage, &record);
    json_auto_t *node = labels_describe(&record);
    KUBE_LOCAL_TREE(node, current, node);
    json_auto_t *patch = json_pack("{s:{s:O*}}", "metadata", "labels", labels);
    bool adds = false;
    JSON_OBJECT_FOREACH (name, value, labels) {
        const char *old = model_pairs_get(&current->metadata->labels, name);
        if (old != NULL && !string_equal(old, json_text(value)))
            return error_set(error, ERROR_CONFLICT, "the node's label %s is \"%s\", not \"%s\"",
                             name, old, json_text(value));
        adds |= old == NULL;
    }
    if (model_patch_merge(node, patch, error) < 0 || model_node_check_edits(node, error) < 0)
        return -1;
    if (adds)
        labels_set(agent, node);
    return 0;
}

void labels_report(struct agent *agent)
{
    struct labels labels;
    struct core_member self;
    buf_auto_t encoded = BUF_INIT;
    if (!core_member(agent->core, agent->identity.id, &self))
        return;
    struct wire_member record = *self.record;
    labels_fill(agent, &labels, &record);
    devices_advertise(agent, &record.capacity);
    wire_member_encode(&record, &encoded);
    agent_step(agent, &(struct event){.kind = EVENT_NODE_METADATA,
                                      .payload = {encoded.data, encoded.size_bytes}});
}
