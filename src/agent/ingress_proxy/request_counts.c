/* Keeps the request counters that the proxy reports, and computes their changes for autoscaling and
 * for the checks of canaries. */
#include "src/agent/ingress_proxy/request_counts.h"

#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/tree.h"
#include "effect/canary_errors.h"
#include "ingress/feed.h"

static_assert(API_DURATIONS_COUNT == INGRESS_BUCKETS_COUNT, "the duration buckets must match");

struct entry {
    RB_ENTRY(entry) node;
    uint64_t codes[INGRESS_CODES_COUNT], buckets[INGRESS_BUCKETS_COUNT + 1], duration_ms;
    uint64_t admitted_count, open_ms;
    uint32_t open_count, waiting_count, queued_count;
    /* If true, the next three fields hold the totals at the start of the period. */
    bool is_seen;
    uint64_t seen_count, seen_admitted_count, seen_open_ms;
    bool is_known_active; /* The last visit showed the route as active. */
    bool is_urgent;
    /* If true, the next two fields hold the totals at the start of the canary check. */
    bool is_checked;
    uint64_t checked_count, checked_failed_count;
    struct buf keys;                   /* The value of the last INGRESS_KEY_COUNTS. */
    const char *host, *path, *service; /* These point into `key`. */
    char key[];                        /* Four NUL-terminated strings. */
};

static int compare(const struct entry *a, const struct entry *b)
{
    int order = strcmp(a->key, b->key);
    if (order == 0)
        order = strcmp(a->host, b->host);
    if (order == 0)
        order = strcmp(a->path, b->path);
    return order != 0 ? order : strcmp(a->service, b->service);
}

RB_HEAD(entries, entry);
TREE_GENERATE(entries, entry, node, compare)

struct request_counts {
    struct entries entries;
    struct buf input;
    uint64_t reached_counts[INGRESS_LIMITS_COUNT], taken_counts[INGRESS_LIMITS_COUNT];
};

struct request_counts *request_counts_new(void)
{
    struct request_counts *counts = MEM_NEW(struct request_counts);
    RB_INIT(&counts->entries);
    return counts;
}

static void remove_entry(struct request_counts *counts, struct entry *entry)
{
    RB_REMOVE(entries, &counts->entries, entry);
    buf_fini(&entry->keys);
    mem_free(entry);
}

void request_counts_clear(struct request_counts *counts)
{
    while (!RB_EMPTY(&counts->entries))
        remove_entry(counts, RB_ROOT(&counts->entries));
    buf_fini(&counts->input);
}

void request_counts_free(struct request_counts *counts)
{
    if (counts != NULL)
        request_counts_clear(counts);
    mem_free(counts);
}

/* Finds or creates the entry for a key of the form "INGRESS HOST PATH NAMESPACE/SERVICE:PORT". No
 * part contains a space. */
static struct entry *find_or_add(struct request_counts *counts, struct bytes key)
{
    struct entry *entry = mem_alloc(1, sizeof(*entry) + key.size_bytes + 1);
    memcpy(entry->key, key.data, key.size_bytes);
    char *host = strchr(entry->key, ' ');
    char *path = host != NULL ? strchr(host + 1, ' ') : NULL;
    char *service = path != NULL ? strchr(path + 1, ' ') : NULL;
    char *port = service != NULL ? strrchr(service + 1, ':') : NULL;
    if (port == NULL) {
        mem_free(entry);
        return NULL;
    }
    *host = *path = *service = *port = '\0';
    entry->host = host + 1;
    entry->path = path + 1;
    entry->service = service + 1;
    struct entry *old = RB_INSERT(entries, &counts->entries, entry);
    if (old != NULL)
        mem_free(entry);
    return old != NULL ? old : entry;
}

static uint64_t requests_of(const struct entry *entry)
{
    uint64_t count = 0;
    for (size_t i = 0; i < INGRESS_CODES_COUNT; i++)
        count += entry->codes[i];
    return count;
}

static void start_period(struct entry *entry)
{
    entry->is_seen = true;
    entry->seen_count = requests_of(entry);
    entry->seen_admitted_count = entry->admitted_count;
    entry->seen_open_ms = entry->open_ms;
}

static struct request_delta delta_of(const struct entry *entry)
{
    return (struct request_delta){
        .ingress = entry->key,
        .service = entry->service,
        .finished_count = requests_of(entry) - entry->seen_count,
        .admitted_count = entry->admitted_count - entry->seen_admitted_count,
        .open_ms = entry->open_ms - entry->seen_open_ms,
        .open_count = entry->open_count,
        .is_active = entry->open_count > 0 || entry->open_ms != entry->seen_open_ms ||
                     entry->admitted_count != entry->seen_admitted_count};
}

static bool apply_frame(struct request_counts *counts, const struct ingress_frame *frame)
{
    struct ingress_reader reader = {frame->value.data, frame->value.data + frame->value.size_bytes,
                                    false};
    if (frame->kind == INGRESS_LIMITS_REACHED) {
        for (size_t i = 0; i < INGRESS_LIMITS_COUNT; i++)
            counts->reached_counts[i] += ingress_take_number(&reader, 8);
        return !reader.bad;
    }
    const bool is_of_route = frame->kind == INGRESS_COUNTS || frame->kind == INGRESS_KEY_COUNTS;
    struct entry *entry = is_of_route ? find_or_add(counts, frame->key) : NULL;
    if (entry == NULL)
        return false;
    if (frame->kind == INGRESS_KEY_COUNTS) {
        buf_clear(&entry->keys);
        buf_append_bytes(&entry->keys, frame->value);
        return true;
    }
    if (frame->value.size_bytes == 0) {
        remove_entry(counts, entry);
        return true;
    }
    for (size_t i = 0; i < INGRESS_CODES_COUNT; i++)
        entry->codes[i] = ingress_take_number(&reader, 8);
    for (size_t i = 0; i <= INGRESS_BUCKETS_COUNT; i++)
        entry->buckets[i] = ingress_take_number(&reader, 8);
    entry->duration_ms = ingress_take_number(&reader, 8);
    entry->admitted_count = ingress_take_number(&reader, 8);
    entry->open_ms = ingress_take_number(&reader, 8);
    entry->open_count = (uint32_t)ingress_take_number(&reader, 4);
    entry->waiting_count = (uint32_t)ingress_take_number(&reader, 4);
    entry->queued_count = reader.at < reader.end ? (uint32_t)ingress_take_number(&reader, 4) : 0;
    if (!entry->is_seen)
        start_period(entry);
    entry->is_urgent =
        entry->waiting_count > 0 || (delta_of(entry).is_active && !entry->is_known_active);
    return !reader.bad;
}

bool request_counts_parse(struct request_counts *counts, const void *data, size_t size_bytes)
{
    size_t at = 0, frame_bytes = 1;
    bool good = true;
    buf_append(&counts->input, data, size_bytes);
    while (good && frame_bytes > 0) {
        struct ingress_frame frame;
        struct bytes rest = {counts->input.data + at, counts->input.size_bytes - at};
        good = ingress_take_frame(rest, &frame, &frame_bytes) &&
               (frame_bytes == 0 || apply_frame(counts, &frame));
        at += frame_bytes;
    }
    buf_consume(&counts->input, at);
    return good;
}

uint64_t request_counts_limit_reached(const struct request_counts *counts, enum ingress_limit limit)
{
    return counts->reached_counts[limit];
}

bool request_counts_take_limit(struct request_counts *counts, enum ingress_limit limit)
{
    const bool was_reached = counts->taken_counts[limit] != counts->reached_counts[limit];
    counts->taken_counts[limit] = counts->reached_counts[limit];
    return was_reached;
}

/* The proxy may have been compromised, so a name that is not printable ASCII is replaced. */
static const char *take_name(struct ingress_reader *reader)
{
    const char *name = ingress_take_string(reader);
    for (const char *at = name; *at != '\0'; at++)
        if (*at < ' ' || *at > '~')
            return "?";
    return name;
}

/* Fills in the model and the keys, and returns the array of those for the caller to free. */
static struct api_key_requests *read_keys(const struct entry *entry, struct api_requests *requests)
{
    const uint8_t *data = (const uint8_t *)buf_text(&entry->keys);
    struct ingress_reader reader = {data, data + entry->keys.size_bytes, false};
    struct api_key_requests *keys = NULL;
    size_t capacity = 0;
    requests->model = take_name(&reader);
    requests->wrong_keys_count = ingress_take_number(&reader, 8);
    while (ingress_has_more(&reader)) {
        MEM_GROW(keys, requests->keys_count, capacity);
        keys[requests->keys_count].name = take_name(&reader);
        keys[requests->keys_count++].count = ingress_take_number(&reader, 8);
    }
    requests->keys = keys;
    return keys;
}

void request_counts_each(const struct request_counts *counts, api_requests_visit visit, void *user)
{
    struct entry *entry;
    RB_FOREACH (entry, entries, (struct entries *)(uintptr_t)&counts->entries) {
        struct api_requests requests = {
            .ingress = entry->key,
            .host = entry->host,
            .path = entry->path,
            .service = entry->service,
            .by_code = entry->codes,
            .by_duration = entry->buckets,
            .durations_ms = ingress_buckets_ms,
            .duration_ms = entry->duration_ms,
            .open_count = entry->open_count,
            .waiting_count = entry->waiting_count + entry->queued_count,
        };
        MEM_AUTO struct api_key_requests *keys = read_keys(entry, &requests);
        visit(user, &requests);
    }
}

void request_counts_check_canaries(struct request_counts *counts, canary_check check, void *user)
{
    struct entry *entry;
    RB_FOREACH (entry, entries, &counts->entries) {
        uint64_t count = requests_of(entry) - entry->checked_count;
        uint64_t failed_count = entry->codes[5] - entry->checked_failed_count;
        if (entry->is_checked &&
            (failed_count == 0 || !check(user, entry->key, count, failed_count)) &&
            count < CANARY_REQUESTS_MIN)
            continue;
        entry->is_checked = true;
        entry->checked_count = requests_of(entry);
        entry->checked_failed_count = entry->codes[5];
    }
}

void request_counts_each_delta(struct request_counts *counts, request_delta_visit visit, void *user)
{
    struct entry *entry;
    RB_FOREACH (entry, entries, &counts->entries) {
        const struct request_delta delta = delta_of(entry);
        visit(user, &delta);
        entry->is_known_active = delta.is_active;
        start_period(entry);
    }
}

void request_counts_each_urgent(struct request_counts *counts, request_deltas_visit visit,
                                void *user)
{
    MEM_AUTO struct request_delta *deltas = NULL;
    size_t count = 0, capacity = 0;
    struct entry *entry;
    RB_FOREACH (entry, entries, &counts->entries) {
        if (!entry->is_urgent)
            continue;
        if (count > 0 &&
            strncmp(deltas[0].ingress, entry->key, strcspn(entry->key, "/") + 1) != 0) {
            visit(user, deltas, count);
            count = 0;
        }
        MEM_GROW(deltas, count, capacity);
        deltas[count++] = delta_of(entry);
        entry->is_urgent = false;
        entry->is_known_active = true;
    }
    if (count > 0)
        visit(user, deltas, count);
}
