#include "src/api/events/event_ring.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/api/kinds/kinds.h"

struct entry {
    const struct model_kind_info *kind, *owner_kind;
    char *namespace_name, *name, *uid, *owner_name, *container, *reason, *message;
    bool warning;
    uint64_t id; /* The suffix of the Event's name. */
    uint32_t count;
    wall_ms_t first_wall_ms, last_wall_ms;
};

struct event_ring {
    char *node_name;
    uint64_t created_count;
    size_t count; /* Entries are sorted by last occurrence, oldest first. */
    struct entry entries[EVENT_RING_COUNT_MAX];
};

struct event_ring *event_ring_new(const char *node_name)
{
    struct event_ring *ring = MEM_NEW(struct event_ring);
    ring->node_name = mem_strdup(node_name);
    return ring;
}

static void entry_fini(struct entry *entry)
{
    char *const texts[] = {entry->namespace_name, entry->name,   entry->uid,    entry->owner_name,
                           entry->container,      entry->reason, entry->message};
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++)
        mem_free(texts[i]);
}

void event_ring_free(struct event_ring *ring)
{
    if (ring == NULL)
        return;
    for (size_t i = 0; i < ring->count; i++)
        entry_fini(&ring->entries[i]);
    mem_free(ring->node_name);
    mem_free(ring);
}

/* ---- Adding */

/* Returns true if the event repeats the entry. Warnings match even if the message differs, as in
 * "back-off 10 s" and "back-off 20 s". */
static bool repeats(const struct entry *entry, const struct api_object_event *event)
{
    return entry->kind == event->kind && string_equal(entry->uid, event->uid) &&
           string_equal(entry->namespace_name, event->namespace_name) &&
           string_equal(entry->reason, event->reason) &&
           string_equal(entry->container, event->container) && entry->warning == event->warning &&
           (event->warning || string_equal(entry->message, event->message));
}

/* Removes and returns the entry at `index`, shifting later entries down. */
static struct entry remove_entry(struct event_ring *ring, size_t index)
{
    struct entry entry = ring->entries[index];
    memmove(&ring->entries[index], &ring->entries[index + 1],
            (ring->count - index - 1) * sizeof(ring->entries[0]));
    ring->count--;
    return entry;
}

static char *copy_truncated(const char *text)
{
    size_t size_bytes = strlen(text);
    if (size_bytes > EVENT_MESSAGE_BYTES_MAX)
        for (size_bytes = EVENT_MESSAGE_BYTES_MAX; ((uint8_t)text[size_bytes] & 0xc0) == 0x80;)
            size_bytes--; /* Do not split a UTF-8 character. */
    return mem_strndup(text, size_bytes);
}

/* Returns the suffix of the Event's name. A shared Event gets the same suffix on all nodes; any
 * other gets one that is unique on this node. */
static uint64_t id_of(struct event_ring *ring, const struct api_object_event *event,
                      wall_ms_t now_wall_ms)
{
    if (event->shared)
        return hash64_string(event->reason, hash64_string(event->uid, 0));
    return now_wall_ms << 16 | (++ring->created_count & 0xffff);
}

static struct entry entry_of(struct event_ring *ring, const struct api_object_event *event,
                             wall_ms_t now_wall_ms)
{
    return (struct entry){
        .kind = event->kind,
        .owner_kind = event->owner_kind,
        .namespace_name = mem_strdup(event->namespace_name),
        .name = mem_strdup(event->name),
        .uid = mem_strdup(event->uid),
        .owner_name = mem_strdup(event->owner_kind != NULL ? event->owner_name : ""),
        .container = mem_strdup(event->container),
        .reason = mem_strdup(event->reason),
        .message = copy_truncated(event->message),
        .warning = event->warning,
        .id = id_of(ring, event, now_wall_ms),
        .count = 1,
        .first_wall_ms = now_wall_ms,
        .last_wall_ms = now_wall_ms,
    };
}

static void add(struct event_ring *ring, const struct api_object_event *event,
                wall_ms_t now_wall_ms)
{
    size_t at = ring->count;
    while (at > 0 && !repeats(&ring->entries[at - 1], event))
        at--;
    if (at > 0) {
        struct entry entry = remove_entry(ring, at - 1);
        mem_free(entry.message);
        entry.message = copy_truncated(event->message);
        entry.count++;
        entry.last_wall_ms = now_wall_ms;
        ring->entries[ring->count++] = entry;
        return;
    }
    if (ring->count == EVENT_RING_COUNT_MAX) {
        struct entry oldest = remove_entry(ring, 0);
        entry_fini(&oldest);
    }
    ring->entries[ring->count++] = entry_of(ring, event, now_wall_ms);
}

/* ---- Building the Event */

static json_t *text_json(const char *text)
{
    return present_text(bytes_of_string(text));
}

static json_t *reference(const struct model_kind_info *kind, const char *namespace_name,
                         const char *name)
{
    json_t *json = json_pack("{s:s, s:s, s:s}", "kind", kind->name, "apiVersion", kind->api_version,
                             "name", name);
    if (namespace_name[0] != '\0')
        json_object_set_new(json, "namespace", json_string(namespace_name));
    return json;
}

static json_t *involved(const struct entry *entry)
{
    json_t *json = reference(entry->kind, entry->namespace_name, entry->name);
    json_object_set_new(json, "uid", json_string(entry->uid));
    if (entry->container[0] != '\0') {
        char path[300];
        TEXT_FORMAT(path, "spec.containers{%s}", entry->container);
        json_object_set_new(json, "fieldPath", json_string(path));
    }
    return json;
}

static json_t *metadata_of(const struct entry *entry)
{
    char name[MODEL_NAME_CHARS_MAX + 20], uid_text[MODEL_UID_TEXT_BYTES];
    const uint64_t words[4] = {entry->id, hash64_string(entry->uid, 0)};
    uint8_t uid[16];
    TEXT_FORMAT(name, "%.*s.%016" PRIx64, MODEL_NAME_CHARS_MAX - 17, entry->name, entry->id);
    model_uid_generate(words, 0, uid);
    /* Events of cluster-scoped objects are in the default namespace, as in Kubernetes. */
    const char *namespace_name =
        entry->namespace_name[0] != '\0' ? entry->namespace_name : MODEL_NAMESPACE_DEFAULT;
    return json_pack("{s:s, s:s, s:s, s:o}", "name", name, "namespace", namespace_name, "uid",
                     model_uid_format(uid, uid_text), "creationTimestamp",
                     present_time(entry->first_wall_ms));
}

/* Returns the name of the Kubernetes component that would report the Event. Clients select Events
 * by it. */
static json_t *component_of(const struct entry *entry)
{
    static const char *const of_scheduler[] = {"Scheduled", "FailedScheduling", NULL};
    if (string_in_list(entry->reason, of_scheduler))
        return json_string("default-scheduler");
    return entry->kind->standalone ? json_string("kubelet")
                                   : json_sprintf("%s-controller", entry->kind->singular);
}

static json_t *present(const struct event_ring *ring, const struct entry *entry)
{
    json_t *component = component_of(entry);
    json_t *json = json_pack(
        "{s:s, s:s, s:o, s:o, s:s, s:o, s:s, s:i, s:o, s:o, s:{s:O, s:s}, s:o, s:s}", "apiVersion",
        "v1", "kind", "Event", "metadata", metadata_of(entry), "involvedObject", involved(entry),
        "reason", entry->reason, "message", text_json(entry->message), "type",
        entry->warning ? "Warning" : "Normal", "count", (int)entry->count, "firstTimestamp",
        present_time(entry->first_wall_ms), "lastTimestamp", present_time(entry->last_wall_ms),
        "source", "component", component, "host", ring->node_name, "reportingComponent", component,
        "reportingInstance", ring->node_name);
    if (entry->owner_kind != NULL)
        json_object_set_new(json, "related",
                            reference(entry->owner_kind, entry->namespace_name, entry->owner_name));
    return json;
}

json_t *event_ring_add(struct event_ring *ring, const struct api_object_event *event,
                       wall_ms_t now_wall_ms)
{
    add(ring, event, now_wall_ms);
    return present(ring, &ring->entries[ring->count - 1]);
}
