/* The node's labels, taints and cordon. They start from the agent's flags. Changes by users
 * (`kubectl label node`, `taint`, `cordon`) are stored as a difference, so that flags added later
 * still take effect. */
#include <stdlib.h>
#include <string.h>

#include "agent_internal.h"
#include "base/architecture.h"
#include "base/jsontext.h"
#include "base/memory.h"
#include "devices.h"
#include "spec/field.h"

#define MARKS_KEY "marks" /* JSON in DISK_META. */

static struct bytes text_bytes(const char *text)
{
    return (struct bytes){.data = (const uint8_t *)text, .size_bytes = strlen(text)};
}

/* ---- labels */

/* Lists the built-in labels and those from flags. */
static size_t first_labels(const struct agent *agent,
                           struct wire_pair labels[static WIRE_MEMBER_LABELS_COUNT_MAX])
{
    const struct agent_options *options = agent->options;
    const char *const fixed[][2] = {
        {"kubernetes.io/hostname", agent->name},
        {"kubernetes.io/os", "linux"},
        {"kubernetes.io/arch", ARCHITECTURE},
        {"topology.kubernetes.io/zone", options->zone},
    };
    size_t count = 0;
    for (size_t i = 0; i < sizeof(fixed) / sizeof(fixed[0]); i++)
        if (fixed[i][1] != NULL)
            labels[count++] = (struct wire_pair){.name = text_bytes(fixed[i][0]),
                                                 .value = text_bytes(fixed[i][1])};
    for (size_t i = 0; i < options->labels_count; i++)
        labels[count++] = (struct wire_pair){.name = text_bytes(options->labels[i].name),
                                             .value = text_bytes(options->labels[i].value)};
    return count;
}

static size_t find_label(const struct wire_pair *labels, size_t count, const char *name)
{
    size_t at = 0;
    while (at < count && (labels[at].name.size_bytes != strlen(name) ||
                          memcmp(labels[at].name.data, name, strlen(name)) != 0))
        at++;
    return at;
}

static bool is_text(struct bytes bytes, const char *text)
{
    return bytes.size_bytes == strlen(text) && memcmp(bytes.data, text, bytes.size_bytes) == 0;
}

/* Returns how the labels of `node` differ from the initial ones, as in {"disk": "ssd", "old":
 * null}. */
static json_t *changed_labels(const struct agent *agent, const json_t *node)
{
    struct wire_pair first[WIRE_MEMBER_LABELS_COUNT_MAX];
    size_t count = first_labels(agent, first);
    json_t *labels = field_at(node, "metadata.labels"), *changes = json_object(), *value = NULL;
    const char *name = NULL;
    json_object_foreach(labels, name, value)
    {
        size_t at = find_label(first, count, name);
        if (at == count || !is_text(first[at].value, json_text(value)))
            (void)json_object_set(changes, name, value);
    }
    for (size_t i = 0; i < count; i++) {
        char *text = mem_strndup((const char *)first[i].name.data, first[i].name.size_bytes);
        if (json_object_get(labels, text) == NULL)
            (void)json_object_set_new(changes, text, json_null());
        mem_free(text);
    }
    return changes;
}

/* ---- the member record */

void marks_fill(const struct agent *agent, struct marks *marks, struct wire_member *ret_record)
{
    json_t *value = NULL;
    const char *name = NULL;
    size_t count = first_labels(agent, marks->labels);
    json_object_foreach(json_object_get(agent->marks, "labels"), name, value)
    {
        size_t at = find_label(marks->labels, count, name);
        if (json_is_null(value) && at < count)
            marks->labels[at] = marks->labels[--count];
        else if (json_is_string(value) && at < WIRE_MEMBER_LABELS_COUNT_MAX) {
            marks->labels[at] =
                (struct wire_pair){.name = text_bytes(name), .value = text_bytes(json_text(value))};
            count += at == count;
        }
    }
    const json_t *taints = json_object_get(agent->marks, "taints");
    size_t taints_count = json_array_size(taints);
    if (taints_count > WIRE_MEMBER_TAINTS_COUNT_MAX)
        taints_count = WIRE_MEMBER_TAINTS_COUNT_MAX;
    for (size_t i = 0; i < taints_count; i++) {
        const json_t *taint = json_array_get(taints, i);
        marks->taints[i] = (struct wire_taint){.name = text_bytes(field_text(taint, "key")),
                                               .value = text_bytes(field_text(taint, "value")),
                                               .effect = text_bytes(field_text(taint, "effect"))};
    }
    ret_record->labels = marks->labels;
    ret_record->labels_count = count;
    ret_record->taints = marks->taints;
    ret_record->taints_count = taints_count;
    ret_record->unschedulable = field_true(agent->marks, "unschedulable");
}

/* ---- persistence */

int marks_load(struct agent *agent, struct error *error)
{
    struct buf text = BUF_INIT;
    int result = disk_get(agent->disk, DISK_META, text_bytes(MARKS_KEY), &text, error);
    if (result == 0)
        agent->marks = json_loadb((const char *)text.data, text.size_bytes, 0, NULL);
    buf_fini(&text);
    return result < 0 && error->code != ERROR_NOT_FOUND ? -1 : 0;
}

void marks_set(void *context, const json_t *node)
{
    struct agent *agent = context;
    json_t *taints = field_at(node, "spec.taints");
    json_decref(agent->marks);
    agent->marks = json_pack("{s:o, s:O?, s:b}", "labels", changed_labels(agent, node), "taints",
                             taints, "unschedulable", (int)field_true(node, "spec.unschedulable"));
    char *text = json_dumps(agent->marks, JSON_COMPACT);
    disk_batch_put(agent->filling, DISK_META, text_bytes(MARKS_KEY), text_bytes(text));
    agent->filling_urgent = true;
    free(text);
    marks_tell(agent);
}

void marks_tell(struct agent *agent)
{
    struct marks marks;
    struct brain_member self;
    struct buf encoded = BUF_INIT;
    if (!brain_member(agent->brain, agent->identity.id, &self))
        return;
    struct wire_member record = *self.record;
    marks_fill(agent, &marks, &record);
    devices_offer(agent, &record.capacity);
    wire_member_encode(&record, &encoded);
    agent_step(agent, &(struct event){.kind = EVENT_MARKED,
                                      .payload = {encoded.data, encoded.size_bytes}});
    buf_fini(&encoded);
}
