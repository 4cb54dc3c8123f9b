/* Mirrors the proxy's table in the agent, and limits each namespace's share of it. */
#include "src/agent/ingress_proxy/table_cache.h"

#include <stdlib.h>
#include <string.h>

#include <bsd/sys/queue.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/tree.h"
#include "ingress/feed.h"
#include "src/agent/ingress_proxy/ptr_records.h"

struct object {
    RB_ENTRY(object) node;
    TAILQ_ENTRY(object) in_marked;
    bool marked;
    size_t rejected_bytes; /* Size of the frames that did not fit, or 0. */
    struct buf frames;
    char name[];
};

RB_HEAD(objects, object);
TREE_GENERATE_BY_STRING(objects, object, node, name)
TAILQ_HEAD(object_queue, object);

/* Tracks the budget of the objects that share a name prefix. A group exists only while it holds
 * frames or has rejected objects. */
struct group {
    RB_ENTRY(group) node;
    size_t size_bytes, rejected_count;
    char prefix[];
};

RB_HEAD(groups, group);
TREE_GENERATE_BY_STRING(groups, group, node, prefix)

struct table_cache {
    struct groups groups;
    struct objects objects;
    struct object_queue marked;
    struct object *next;          /* Cursor of `table_cache_next`. */
    struct ptr_records *pointers; /* PTR records from the frames of all objects. */
};

struct table_cache *table_cache_new(void)
{
    struct table_cache *cache = MEM_NEW(struct table_cache);
    RB_INIT(&cache->objects);
    RB_INIT(&cache->groups);
    TAILQ_INIT(&cache->marked);
    cache->pointers = ptr_records_new();
    return cache;
}

static void drop(struct table_cache *cache, struct object *object)
{
    if (object->marked)
        TAILQ_REMOVE(&cache->marked, object, in_marked);
    if (cache->next == object)
        cache->next = RB_NEXT(objects, &cache->objects, object);
    RB_REMOVE(objects, &cache->objects, object);
    buf_fini(&object->frames);
    mem_free(object);
}

static void drop_group(struct table_cache *cache, struct group *group)
{
    RB_REMOVE(groups, &cache->groups, group);
    mem_free(group);
}

void table_cache_free(struct table_cache *cache)
{
    if (cache == NULL)
        return;
    ptr_records_free(cache->pointers);
    while (!RB_EMPTY(&cache->objects))
        drop(cache, RB_ROOT(&cache->objects));
    while (!RB_EMPTY(&cache->groups))
        drop_group(cache, RB_ROOT(&cache->groups));
    mem_free(cache);
}

void table_cache_mark(struct table_cache *cache, const char *name)
{
    size_t name_bytes = strlen(name) + 1;
    struct object *object = mem_alloc(1, sizeof(*object) + name_bytes);
    memcpy(object->name, name, name_bytes);
    struct object *old = RB_INSERT(objects, &cache->objects, object);
    if (old != NULL) {
        mem_free(object);
        object = old;
    }
    if (!object->marked)
        TAILQ_INSERT_TAIL(&cache->marked, object, in_marked);
    object->marked = true;
}

const char *table_cache_marked(const struct table_cache *cache)
{
    const struct object *object = TAILQ_FIRST(&cache->marked);
    return object != NULL ? object->name : NULL;
}

/* Returns the first object whose name starts with the prefix, or NULL. */
static struct object *first_with(const struct table_cache *cache, const char *prefix)
{
    struct object *object = RB_ROOT(&cache->objects), *found = NULL;
    while (object != NULL) {
        bool before = strcmp(object->name, prefix) < 0;
        found = before ? found : object;
        object = before ? RB_RIGHT(object, node) : RB_LEFT(object, node);
    }
    return found != NULL && string_has_prefix(found->name, prefix) ? found : NULL;
}

/* ---- Budgets */

static struct group *find_or_add_group(struct table_cache *cache, const char *name)
{
    const char *slash = strrchr(name, '/');
    size_t prefix_bytes = slash != NULL ? (size_t)(slash + 1 - name) : 0;
    struct group *group = mem_alloc(1, sizeof(*group) + prefix_bytes + 1);
    memcpy(group->prefix, name, prefix_bytes);
    struct group *old = RB_INSERT(groups, &cache->groups, group);
    if (old != NULL)
        mem_free(group);
    return old != NULL ? old : group;
}

/* Marks for rebuilding as many previously rejected objects as now fit. */
static void retry_rejected(struct table_cache *cache, const struct group *group)
{
    size_t free_bytes = TABLE_CACHE_GROUP_BYTES_MAX - group->size_bytes;
    for (struct object *object = first_with(cache, group->prefix);
         object != NULL && string_has_prefix(object->name, group->prefix);
         object = RB_NEXT(objects, &cache->objects, object)) {
        if (object->rejected_bytes == 0 || object->rejected_bytes > free_bytes)
            continue;
        free_bytes -= object->rejected_bytes;
        table_cache_mark(cache, object->name);
    }
}

size_t table_cache_largest_bytes(struct table_cache *cache)
{
    size_t largest_bytes = 0;
    for (struct group *group = RB_MIN(groups, &cache->groups); group != NULL;
         group = RB_NEXT(groups, &cache->groups, group)) {
        if (group->rejected_count > 0)
            return TABLE_CACHE_GROUP_BYTES_MAX;
        largest_bytes = group->size_bytes > largest_bytes ? group->size_bytes : largest_bytes;
    }
    return largest_bytes;
}

bool table_cache_admit(struct table_cache *cache, const char *name, struct buf *frames)
{
    struct object *object = TAILQ_FIRST(&cache->marked);
    struct group *group = find_or_add_group(cache, name);
    ASSERT(object != NULL && string_equal(object->name, name));
    group->size_bytes -= object->frames.size_bytes;
    group->rejected_count -= object->rejected_bytes > 0;
    size_t wanted_bytes = frames->overflowed ? SIZE_MAX : frames->size_bytes;
    bool fits = wanted_bytes <= TABLE_CACHE_GROUP_BYTES_MAX - group->size_bytes;
    object->rejected_bytes = fits ? 0 : wanted_bytes;
    if (!fits)
        buf_fini(frames);
    group->size_bytes += frames->size_bytes;
    group->rejected_count += !fits;
    if (group->rejected_count > 0 && frames->size_bytes < object->frames.size_bytes)
        retry_rejected(cache, group);
    if (group->size_bytes == 0 && group->rejected_count == 0)
        drop_group(cache, group);
    return fits;
}

/* ---- Computing the difference */

/* A previously sent frame, with hashes of its key and value. */
struct sent {
    uint64_t key, value;
    struct ingress_frame frame;
    bool is_kept;
};

static uint64_t key_of(const struct ingress_frame *frame)
{
    return hash64(frame->key.data, frame->key.size_bytes, frame->kind);
}

static uint64_t value_of(const struct ingress_frame *frame)
{
    return hash64(frame->value.data, frame->value.size_bytes, 0);
}

/* Reads the frame at `*at` and advances `*at`. Returns false at the end. */
static bool next_frame(const struct buf *frames, size_t *at, struct ingress_frame *ret_frame)
{
    size_t size_bytes = 0;
    if (*at == frames->size_bytes)
        return false;
    struct bytes rest = {frames->data + *at, frames->size_bytes - *at};
    ASSERT(ingress_take_frame(rest, ret_frame, &size_bytes) && size_bytes > 0);
    *at += size_bytes;
    return true;
}

static int compare_sent(const void *a, const void *b)
{
    uint64_t left = ((const struct sent *)a)->key, right = ((const struct sent *)b)->key;
    return left < right ? -1 : left > right;
}

/* Appends the entry. For a PTR entry, uses the preferred name among all objects. */
static void put_entry(struct table_cache *cache, const struct ingress_frame *frame, struct buf *out)
{
    ingress_put_frame(out, frame->kind, frame->key, ptr_records_choose(cache->pointers, frame));
}

static void replace_pointers(struct table_cache *cache, const struct buf *old,
                             const struct buf *frames)
{
    struct ingress_frame frame;
    for (size_t at = 0; next_frame(old, &at, &frame);)
        ptr_records_remove(cache->pointers, &frame);
    for (size_t at = 0; next_frame(frames, &at, &frame);)
        ptr_records_add(cache->pointers, &frame);
}

static void put_changes(struct table_cache *cache, const struct buf *old, const struct buf *frames,
                        struct buf *changes)
{
    MEM_AUTO struct sent *sent = NULL;
    size_t count = 0, capacity = 0;
    struct ingress_frame frame;
    for (size_t at = 0; next_frame(old, &at, &frame);) {
        MEM_GROW(sent, count, capacity);
        sent[count++] =
            (struct sent){.key = key_of(&frame), .value = value_of(&frame), .frame = frame};
    }
    if (count > 0)
        ARRAY_SORT(sent, count, compare_sent);
    for (size_t at = 0; next_frame(frames, &at, &frame);) {
        const struct sent wanted = {.key = key_of(&frame)};
        struct sent *found =
            count > 0 ? bsearch(&wanted, sent, count, sizeof(sent[0]), compare_sent) : NULL;
        if (found != NULL)
            found->is_kept = true;
        if (found == NULL || found->value != value_of(&frame))
            put_entry(cache, &frame, changes);
    }
    for (size_t i = 0; i < count; i++) {
        const struct ingress_frame gone = {.kind = sent[i].frame.kind, .key = sent[i].frame.key};
        if (!sent[i].is_kept)
            put_entry(cache, &gone, changes);
    }
}

void table_cache_set(struct table_cache *cache, const char *name, struct buf *frames,
                     struct buf *changes)
{
    struct object *object = TAILQ_FIRST(&cache->marked);
    ASSERT(object != NULL && string_equal(object->name, name));
    replace_pointers(cache, &object->frames, frames);
    put_changes(cache, &object->frames, frames, changes);
    buf_fini(&object->frames);
    object->frames = *frames;
    *frames = BUF_INIT;
    TAILQ_REMOVE(&cache->marked, object, in_marked);
    object->marked = false;
    if (object->frames.size_bytes == 0 && object->rejected_bytes == 0)
        drop(cache, object);
}

bool table_cache_has_prefix(const struct table_cache *cache, const char *prefix)
{
    return first_with(cache, prefix) != NULL;
}

void table_cache_rewind(struct table_cache *cache)
{
    cache->next = RB_MIN(objects, &cache->objects);
}

bool table_cache_next(struct table_cache *cache, struct buf *frames)
{
    const struct object *object = cache->next;
    struct ingress_frame frame;
    if (object == NULL)
        return false;
    for (size_t at = 0; next_frame(&object->frames, &at, &frame);)
        put_entry(cache, &frame, frames);
    cache->next = RB_NEXT(objects, &cache->objects, cache->next);
    return true;
}
