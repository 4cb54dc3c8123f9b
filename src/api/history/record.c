/* Adds usage samples and Warning Events to this node's history. Both are filed under the outermost
 * owner, so that a CronJob or a pod that keeps being replaced needs no more space than one pod. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/integer.h"
#include "base/minmax.h"
#include "base/text.h"
#include "base/utf8.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "model/pod/identity.h"
#include "src/api/history/history.h"
#include "src/api/lookup/lookup.h"
#include "src/api/streams/log_origin.h"

/* An entry that would name more objects names only the latest ones. */
#define SUBJECTS_BYTES_MAX        512
#define HISTORY_MESSAGE_BYTES_MAX 400
#define HISTORY_WORD_BYTES_MAX    253
#define HISTORY_HOUR_MS           3600000
#define HISTORY_DAY_S             86400
/* A pod's Job belongs to a CronJob, or to the PipelineRun of a Pipeline. */
#define HISTORY_OWNERS_MAX 2

/* An entry that is being written. */
struct history_draft {
    struct api *api;
    struct buf partition, key, subjects;
};

#define history_draft_auto_t __attribute__((cleanup(history_draft_fini))) struct history_draft

static void history_draft_fini(struct history_draft *draft)
{
    buf_fini(&draft->partition);
    buf_fini(&draft->key);
    buf_fini(&draft->subjects);
}

/* Returns false if the namespace does not exist. */
static bool draft_in(struct history_draft *draft, const char *section, const char *namespace_name)
{
    const struct log_scope scope = log_scope_of(draft->api, namespace_name);
    buf_printf(&draft->partition, "%s/%s/%s/", section, namespace_name, scope.id);
    return scope.id[0] != '\0';
}

/* Adds a subject. The last one starts the key. */
static void draft_about(struct history_draft *draft, const char *kind_name, const char *name)
{
    buf_clear(&draft->key);
    buf_printf(&draft->key, "%.63s/%.253s ", kind_name, name);
    buf_printf(&draft->subjects, " %s", buf_text(&draft->key));
}

static void draft_about_owners(struct history_draft *draft, const struct model_kind_info *kind,
                               const char *namespace_name, const char *name)
{
    const struct core *core = draft->api->host.core;
    struct model_owner owners[MODEL_OWNERS_MAX];
    const struct store_object *object = NULL;
    if (kind == NULL || (object = lookup_get(core, kind, namespace_name, name)) == NULL)
        return;
    for (int depth = 0; depth < HISTORY_OWNERS_MAX; depth++) {
        if (model_owners_of(object->body, owners) == 0 ||
            (object = core_get(core, owners[0].key)) == NULL)
            return;
        kind = model_key_kind(object->key);
        if (kind == NULL || kind->is_custom)
            return;
        draft_about(draft, kind->name, model_key_name(object->key));
    }
}

static const struct history_entry *draft_predecessor(const struct history_draft *draft)
{
    return history_store_find(draft->api->history, buf_text(&draft->partition),
                              buf_text(&draft->key));
}

static void draft_commit(struct history_draft *draft, struct bytes data, enum history_change change)
{
    struct history_store *store = draft->api->history;
    const struct history_entry *before = draft_predecessor(draft);
    const char *subjects = buf_text(&draft->subjects);
    if (before != NULL && strstr(before->subjects, subjects) != NULL) {
        subjects = before->subjects;
    } else if (before != NULL &&
               strlen(before->subjects) + strlen(subjects) <= SUBJECTS_BYTES_MAX) {
        buf_append_text(&draft->subjects, before->subjects);
        subjects = buf_text(&draft->subjects);
    }
    history_store_put(store,
                      &(struct history_write){buf_text(&draft->partition), buf_text(&draft->key),
                                              subjects, api_now(draft->api).wall_ms, data});
    store->change = change > store->change ? change : store->change;
}

/* ---- Usage */

static void add_usage_sample(struct history_draft *draft, uint64_t cpu_nano, uint64_t memory_bytes)
{
    const uint32_t now_s = saturate_u32(api_now(draft->api).wall_ms / 1000);
    const size_t index = now_s % HISTORY_DAY_S / HISTORY_STEP_S;
    struct history_step steps[HISTORY_DAY_S / HISTORY_STEP_S];
    buf_printf(&draft->key, " %" PRIu32, now_s / HISTORY_DAY_S);
    const struct history_entry *before = draft_predecessor(draft);
    size_t count = before != NULL ? min_u64(before->size_bytes / sizeof(steps[0]), index + 1) : 0;
    if (count > 0)
        memcpy(steps, before->data, count * sizeof(steps[0]));
    const uint32_t at_s = now_s - now_s % HISTORY_STEP_S;
    /* If the clock was set back, the steps that are now in the future are dropped. */
    while (count > 0 &&
           (steps[count - 1].at_s > at_s || (count > index && steps[count - 1].at_s != at_s)))
        count--;
    if (count == 0 || steps[count - 1].at_s != at_s)
        steps[count++] = (struct history_step){.at_s = at_s};
    struct history_step *step = &steps[count - 1];
    step->samples_count++;
    step->cpu_milli_sum = saturate_u32(step->cpu_milli_sum + (cpu_nano + 999999) / 1000000);
    step->memory_kib_peak = saturate_u32(max_u64(step->memory_kib_peak, memory_bytes >> 10));
    draft_commit(draft, (struct bytes){(const uint8_t *)steps, count * sizeof(steps[0])},
                 HISTORY_NEW_USAGE);
}

void api_history_add_pod(struct api *api, const uint8_t pod_uid[static 16], uint64_t cpu_nano,
                         uint64_t memory_bytes)
{
    history_draft_auto_t draft = {.api = api};
    const struct wire_assignment *assignment = core_assignment_of_pod(api->host.core, pod_uid);
    struct model_key workload;
    char pod_name[WIRE_ASSIGNMENT_POD_NAME_BYTES_MAX + 1];
    if (assignment == NULL || !model_workload_key(assignment->workload_key, &workload) ||
        !draft_in(&draft, HISTORY_USAGE, workload.namespace_name))
        return;
    const struct model_kind_info *kind = model_kind_info(workload.kind);
    /* A Job may use thousands of slots, one after another. */
    const uint32_t ordinal = kind->runs_to_completion ? 0 : assignment->slot.ordinal;
    TEXT_FORMAT(pod_name, "%.*s", BYTES_ARGS(assignment->pod_name));
    draft_about(&draft, model_kind_pod.name, pod_name);
    if (!kind->standalone)
        draft_about(&draft, kind->name, workload.name);
    draft_about_owners(&draft, kind, workload.namespace_name, workload.name);
    buf_printf(&draft.key, "%" PRIu32, ordinal);
    add_usage_sample(&draft, cpu_nano, memory_bytes);
}

void api_history_add_node(struct api *api, const struct usage *usage)
{
    history_draft_auto_t draft = {.api = api};
    history_store_expire(api->history, api_now(api).wall_ms);
    buf_append_text(&draft.partition, HISTORY_USAGE "///");
    draft_about(&draft, model_kind_node.name, api->host.node_name);
    if (usage->window_ms > 0)
        add_usage_sample(&draft, usage->cpu_nano, usage->memory_bytes);
}

/* ---- Warnings */

static json_t *shortened_field(const json_t *event, const char *path, size_t size_bytes_max)
{
    const struct bytes text = utf8_prefix(field_text(event, path), size_bytes_max);
    return json_stringn((const char *)text.data, text.size_bytes);
}

static json_t *shortened_event(const json_t *event)
{
    return json_pack("{s:{s:s, s:s}, s:{s:o, s:o}, s:s, s:o, s:o}", "metadata", "namespace",
                     field_text(event, "metadata.namespace"), "name",
                     field_text(event, "metadata.name"), "involvedObject", "kind",
                     shortened_field(event, "involvedObject.kind", 63), "name",
                     shortened_field(event, "involvedObject.name", HISTORY_WORD_BYTES_MAX), "type",
                     "Warning", "reason", shortened_field(event, "reason", HISTORY_WORD_BYTES_MAX),
                     "message", shortened_field(event, "message", HISTORY_MESSAGE_BYTES_MAX));
}

static void draft_about_reference(struct history_draft *draft, const json_t *event,
                                  const char *path)
{
    const json_t *reference = field_at(event, path);
    const char *kind_name = field_text(reference, "kind"), *name = field_text(reference, "name");
    draft_about(draft, kind_name, name);
    draft_about_owners(draft, model_kind_find_api(field_text(reference, "apiVersion"), kind_name),
                       field_text(event, "metadata.namespace"), name);
}

void history_add_event(struct api *api, const json_t *event, bool is_own)
{
    history_draft_auto_t draft = {.api = api};
    const wall_ms_t now_wall_ms = api_now(api).wall_ms;
    if (!string_equal(field_text(event, "type"), "Warning") ||
        !draft_in(&draft, HISTORY_WARNINGS, field_text(event, "metadata.namespace")))
        return;
    /* The warnings about nodes are in the default namespace, whose users must not displace them. */
    if (is_own && field_at(event, "involvedObject.namespace") == NULL)
        buf_append_text(&draft.partition, "cluster");
    draft_about_reference(&draft, event, "involvedObject");
    if (is_own && field_at(event, "related") != NULL) /* The workload of a pod. */
        draft_about_reference(&draft, event, "related");
    /* The repeats within one hour share an entry, which has the latest message. */
    buf_printf(&draft.key, "%.128s %.128s %" PRIu64, field_text(event, "reason"),
               field_text(event, "involvedObject.fieldPath"), now_wall_ms / HISTORY_HOUR_MS);
    const struct history_entry *entry = draft_predecessor(&draft);
    json_auto_t *before =
        entry != NULL ? json_loadb((const char *)entry->data, entry->size_bytes, 0, NULL) : NULL;
    json_auto_t *kept = shortened_event(event);
    json_object_set_new(kept, "count", json_integer(field_number(before, "count", 0) + 1));
    field_set_time(kept, "firstTimestamp", now_wall_ms);
    field_set_time(kept, "lastTimestamp", now_wall_ms);
    if (field_at(before, "firstTimestamp") != NULL)
        json_object_set(kept, "firstTimestamp", field_at(before, "firstTimestamp"));
    buf_auto_t text = BUF_INIT;
    model_json_write(kept, &text);
    draft_commit(&draft, bytes_of_buf(&text), HISTORY_NEW_WARNING);
}

/* ---- The file */

enum history_change api_history_change(const struct api *api)
{
    return api->history->change;
}

void api_history_export(struct api *api, struct buf *file)
{
    history_store_export(api->history, file);
    api->history->change = HISTORY_UNCHANGED;
}

bool api_history_import(struct api *api, struct bytes file)
{
    return history_store_import(api->history, file);
}
