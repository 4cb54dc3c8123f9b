#include "src/api/changes/change_log.h"

#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"

#define COUNTER_BITS 16
#define COUNTER_MASK ((UINT64_C(1) << COUNTER_BITS) - 1)
/* This counter bit marks a revision as a position. The bits below it identify the node. */
#define IS_POSITION   UINT64_C(0x8000)
#define NODE_TAG_MASK UINT64_C(0x7fff)
/* Old changes are dropped in batches, so that a quiet node is rarely woken up. */
#define TRIM_DELAY_MS 30000

#define MARKS_COUNT 1024

RB_HEAD(logged_objects, logged_object);
TAILQ_HEAD(change_list, change);

struct kind_log {
    struct change_list changes;
    struct logged_objects objects;
    size_t changes_bytes;
    uint64_t lost;
};

/* The revision of a generated object includes a hash, which puts it up to this far ahead. */
#define REVISION_AHEAD_MS 255

struct change_log {
    struct kind_log kinds[MODEL_KINDS_COUNT];
    size_t changes_bytes, objects_bytes;
    uint64_t clock; /* The latest position. */
    wall_ms_t began_wall_ms;
    struct change_mark marks[MARKS_COUNT];
    size_t marks_next;
};

static int compare(const struct logged_object *a, const struct logged_object *b)
{
    return strcmp(a->key, b->key);
}

TREE_GENERATE(logged_objects, logged_object, by_key, compare)

static uint64_t at_ms(uint64_t ms)
{
    return ms << COUNTER_BITS;
}

static uint64_t position_now(const struct change_log *log, struct instant now)
{
    return at_ms(now.wall_ms) > log->clock ? at_ms(now.wall_ms) : log->clock;
}

static uint64_t next_position(struct change_log *log, struct instant now)
{
    log->clock = position_now(log, now) + 1;
    return log->clock;
}

struct change_log *change_log_new(struct instant now)
{
    struct change_log *log = MEM_NEW(struct change_log);
    const uint64_t began = next_position(log, now);
    log->began_wall_ms = now.wall_ms;
    for (size_t kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        TAILQ_INIT(&log->kinds[kind].changes);
        log->kinds[kind].lost = began;
    }
    return log;
}

bool change_log_predates(const struct change_log *log, uint64_t revision)
{
    return log->began_wall_ms + REVISION_AHEAD_MS < revision >> 16;
}

void change_log_free(struct change_log *log)
{
    for (size_t kind = 0; kind < MODEL_KINDS_COUNT; kind++)
        change_log_clear(log, (enum model_kind)kind);
    mem_free(log);
}

/* ---- Objects */

static size_t object_bytes(const struct logged_object *object)
{
    return sizeof(*object) + strlen(object->key) + 1 + object->attributes.size_bytes +
           object->text.size_bytes;
}

struct logged_object *change_log_object(const struct change_log *log, enum model_kind kind,
                                        const char *key)
{
    struct logged_object *object = change_log_object_from(log, kind, key);
    return object != NULL && string_equal(key, object->key) ? object : NULL;
}

struct logged_object *change_log_object_from(const struct change_log *log, enum model_kind kind,
                                             const char *key)
{
    struct logged_object *first = NULL;
    for (struct logged_object *object = RB_ROOT(&log->kinds[kind].objects); object != NULL;) {
        if (strcmp(key, object->key) <= 0)
            first = object;
        object = first == object ? RB_LEFT(object, by_key) : RB_RIGHT(object, by_key);
    }
    return first;
}

struct logged_object *change_log_object_next(struct logged_object *object)
{
    return RB_NEXT(logged_objects, NULL, object);
}

static struct logged_object *object_add(struct change_log *log, struct kind_log *of,
                                        const char *key)
{
    size_t key_bytes = strlen(key) + 1;
    struct logged_object *object = mem_alloc(1, sizeof(*object) + key_bytes);
    memcpy(object->key, key, key_bytes);
    RB_INSERT(logged_objects, &of->objects, object);
    log->objects_bytes += object_bytes(object);
    return object;
}

/* Replaces the attributes or the text of an object. */
static void set_owned(struct change_log *log, struct bytes *owned, struct bytes value)
{
    log->objects_bytes -= owned->size_bytes;
    log->objects_bytes += value.size_bytes;
    mem_free((void *)(uintptr_t)owned->data);
    *owned = (struct bytes){value.size_bytes > 0 ? mem_dup(value.data, value.size_bytes) : NULL,
                            value.size_bytes};
}

static void object_set(struct change_log *log, struct logged_object *object, bool exists,
                       const struct object_state *state)
{
    object->exists = exists;
    object->is_untracked = false;
    object->revision = state->revision;
    object->uid_hash = state->uid_hash;
    object->digest = state->digest;
    const struct bytes none = {.data = NULL};
    const bool has_room = log->objects_bytes < CHANGE_LOG_OBJECTS_BYTES_MAX;
    set_owned(log, &object->attributes, exists ? state->attributes : none);
    set_owned(log, &object->text, exists && state->is_generated && has_room ? state->text : none);
}

static void object_remove(struct change_log *log, struct kind_log *of, struct logged_object *object)
{
    set_owned(log, &object->attributes, (struct bytes){.data = NULL});
    set_owned(log, &object->text, (struct bytes){.data = NULL});
    log->objects_bytes -= object_bytes(object);
    RB_REMOVE(logged_objects, &of->objects, object);
    mem_free(object);
}

void change_log_remember(struct change_log *log, enum model_kind kind, const char *key,
                         const struct object_state *state)
{
    struct logged_object *object = change_log_object(log, kind, key);
    if (log->objects_bytes >= CHANGE_LOG_OBJECTS_BYTES_MAX)
        return;
    if (object == NULL)
        object_set(log, object_add(log, &log->kinds[kind], key), true, state);
    else if (object->exists && state->is_generated && object->text.size_bytes == 0)
        set_owned(log, &object->text, state->text);
}

void change_log_untrack(struct change_log *log, enum model_kind kind, const char *key)
{
    struct logged_object *object = change_log_object(log, kind, key);
    if (object != NULL && object->latest != NULL)
        object->is_untracked = true;
    else if (object != NULL)
        object_remove(log, &log->kinds[kind], object);
}

/* ---- Changes */

static size_t change_bytes(const struct change *change)
{
    return sizeof(*change) + change->before.size_bytes + change->attributes.size_bytes +
           change->text.size_bytes + change->previous_text.size_bytes;
}

static void drop_oldest(struct change_log *log, struct kind_log *of)
{
    struct change *change = TAILQ_FIRST(&of->changes);
    struct logged_object *object = change->object;
    if (change->newer != NULL)
        change->newer->older = NULL;
    else if (object->exists && !object->is_untracked &&
             log->objects_bytes < CHANGE_LOG_OBJECTS_BYTES_MAX)
        object->latest = NULL;
    else
        object_remove(log, of, object);
    of->lost = change->position;
    of->changes_bytes -= change_bytes(change);
    log->changes_bytes -= change_bytes(change);
    TAILQ_REMOVE(&of->changes, change, link);
    mem_free(change);
}

/* Takes the space from the largest kind, so that a busy kind does not displace the others. */
static void enforce_limit(struct change_log *log)
{
    while (log->changes_bytes > CHANGE_LOG_BYTES_MAX) {
        struct kind_log *largest = &log->kinds[0];
        for (size_t kind = 1; kind < MODEL_KINDS_COUNT; kind++)
            if (log->kinds[kind].changes_bytes > largest->changes_bytes)
                largest = &log->kinds[kind];
        drop_oldest(log, largest);
    }
}

/* Copies `source` to `*at` and advances it. */
static struct bytes place(uint8_t **at, struct bytes source)
{
    struct bytes copy = {*at, source.size_bytes};
    if (source.size_bytes > 0)
        memcpy(*at, source.data, source.size_bytes);
    *at += source.size_bytes;
    return copy;
}

void change_log_append(struct change_log *log, struct instant now, enum model_kind kind,
                       const char *key, enum change_type type, const struct object_state *state)
{
    struct kind_log *of = &log->kinds[kind];
    struct logged_object *object = change_log_object(log, kind, key);
    if (object == NULL)
        object = object_add(log, of, key);
    struct change head = {.object = object,
                          .older = object->latest,
                          .type = type,
                          .position = next_position(log, now),
                          .revision = state->revision,
                          .own_revision = state->own_revision,
                          .boot_ms = now.boot_ms,
                          .before = object->attributes,
                          .attributes = state->attributes,
                          .text = state->text,
                          .previous_text = state->previous_text};
    struct change *change = mem_alloc(1, change_bytes(&head));
    uint8_t *at = (uint8_t *)(change + 1);
    *change = head;
    change->before = place(&at, head.before);
    change->attributes = place(&at, head.attributes);
    change->text = place(&at, head.text);
    change->previous_text = place(&at, head.previous_text);
    if (change->older != NULL)
        change->older->newer = change;
    object->latest = change;
    object_set(log, object, type != CHANGE_DELETED, state);
    TAILQ_INSERT_TAIL(&of->changes, change, link);
    of->changes_bytes += change_bytes(change);
    log->changes_bytes += change_bytes(change);
    enforce_limit(log);
}

void change_log_clear(struct change_log *log, enum model_kind kind)
{
    struct kind_log *of = &log->kinds[kind];
    while (!TAILQ_EMPTY(&of->changes))
        drop_oldest(log, of);
    while (!RB_EMPTY(&of->objects))
        object_remove(log, of, RB_ROOT(&of->objects));
}

void change_log_skip(struct change_log *log, struct instant now, enum model_kind kind)
{
    change_log_clear(log, kind);
    log->kinds[kind].lost = next_position(log, now);
}

/* Returns the kind with the oldest change if the log is large enough to drop old changes, and
 * MODEL_KINDS_COUNT otherwise. */
static size_t kind_to_trim(const struct change_log *log, boot_ms_t *ret_due_boot_ms)
{
    size_t oldest = MODEL_KINDS_COUNT;
    *ret_due_boot_ms = BOOT_MS_NEVER;
    for (size_t kind = 0; kind < MODEL_KINDS_COUNT && log->changes_bytes > CHANGE_LOG_QUIET_BYTES;
         kind++) {
        const struct change *first = TAILQ_FIRST(&log->kinds[kind].changes);
        if (first != NULL && first->boot_ms + CHANGE_LOG_KEEP_MS < *ret_due_boot_ms) {
            *ret_due_boot_ms = first->boot_ms + CHANGE_LOG_KEEP_MS;
            oldest = kind;
        }
    }
    return oldest;
}

void change_log_trim(struct change_log *log, struct instant now)
{
    boot_ms_t due_boot_ms = 0;
    for (size_t kind = kind_to_trim(log, &due_boot_ms); due_boot_ms <= now.boot_ms;
         kind = kind_to_trim(log, &due_boot_ms))
        drop_oldest(log, &log->kinds[kind]);
}

boot_ms_t change_log_deadline(const struct change_log *log)
{
    boot_ms_t due_boot_ms = 0;
    return kind_to_trim(log, &due_boot_ms) < MODEL_KINDS_COUNT ? due_boot_ms + TRIM_DELAY_MS
                                                               : BOOT_MS_NEVER;
}

/* ---- Reading */

struct change *change_log_after(const struct change_log *log, enum model_kind kind,
                                uint64_t position)
{
    struct change *first = NULL;
    for (struct change *change = TAILQ_LAST(&log->kinds[kind].changes, change_list);
         change != NULL && change->position > position;
         change = TAILQ_PREV(change, change_list, link))
        first = change;
    return first;
}

struct change *change_log_next(const struct change *change)
{
    return TAILQ_NEXT(change, link);
}

uint64_t change_log_newest(const struct change_log *log, enum model_kind kind)
{
    const struct change *last = TAILQ_LAST(&log->kinds[kind].changes, change_list);
    return last != NULL ? last->position : log->kinds[kind].lost;
}

uint64_t change_log_lost(const struct change_log *log, enum model_kind kind)
{
    return log->kinds[kind].lost;
}

size_t change_log_bytes(const struct change_log *log)
{
    return log->changes_bytes + log->objects_bytes;
}

/* ---- Revisions */

static uint64_t node_tag_of(uint64_t peer)
{
    return IS_POSITION | (hash64_pair(peer, 1) & NODE_TAG_MASK);
}

uint64_t change_log_revision(struct change_log *log, struct instant now, uint64_t peer)
{
    /* A revision has no counter, so later changes get positions in the next millisecond. */
    log->clock = position_now(log, now) | COUNTER_MASK;
    return (log->clock & ~COUNTER_MASK) | node_tag_of(peer);
}

bool change_log_is_issuer(uint64_t revision, uint64_t peer)
{
    return (revision & COUNTER_MASK) == node_tag_of(peer);
}

uint64_t change_log_position(const struct change_log *log, uint64_t revision, uint64_t peer)
{
    uint64_t position = revision | COUNTER_MASK;
    return change_log_is_issuer(revision, peer) && position <= log->clock ? position : 0;
}

/* ---- Marks */

void change_log_mark(struct change_log *log, struct change_mark mark)
{
    log->marks[log->marks_next] = mark;
    log->marks_next = (log->marks_next + 1) % MARKS_COUNT;
}

uint64_t change_log_marked(const struct change_log *log, enum model_kind kind, uint64_t tag)
{
    uint64_t earliest = UINT64_MAX;
    for (size_t i = 0; i < MARKS_COUNT; i++)
        if (log->marks[i].tag == tag && log->marks[i].after < earliest)
            earliest = log->marks[i].after;
    return earliest != UINT64_MAX && earliest >= log->kinds[kind].lost ? earliest : 0;
}

bool change_log_is_marked(const struct change_log *log, uint64_t tag, uint64_t position)
{
    for (const struct change_mark *mark = log->marks; mark < log->marks + MARKS_COUNT; mark++)
        if (mark->tag == tag && mark->after < position && position <= mark->last)
            return true;
    return false;
}

/* ---- Invariants */

static size_t validate_changes(const struct change_log *log, enum model_kind kind)
{
    size_t bytes = 0;
    uint64_t before = log->kinds[kind].lost;
    const struct change *change = NULL;
    TAILQ_FOREACH (change, &log->kinds[kind].changes, link) {
        ASSERT(change->position > before);
        ASSERT(change_log_object(log, kind, change->object->key) == change->object);
        ASSERT(change->newer != NULL ? change->newer->older == change
                                     : change->object->latest == change);
        before = change->position;
        bytes += change_bytes(change);
    }
    ASSERT(before <= log->clock && bytes == log->kinds[kind].changes_bytes);
    return bytes;
}

void change_log_validate(const struct change_log *log)
{
    size_t changes_bytes = 0, objects_bytes = 0;
    for (size_t kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        struct logged_objects objects = log->kinds[kind].objects;
        struct logged_object *object = NULL;
        changes_bytes += validate_changes(log, (enum model_kind)kind);
        RB_FOREACH (object, logged_objects, &objects) {
            ASSERT((object->exists && !object->is_untracked) || object->latest != NULL);
            objects_bytes += object_bytes(object);
        }
    }
    ASSERT(changes_bytes == log->changes_bytes && objects_bytes == log->objects_bytes);
    ASSERT(changes_bytes <= CHANGE_LOG_BYTES_MAX);
}
