#include "edge_mirror.h"

#include <stdlib.h>
#include <string.h>

#include <bsd/sys/queue.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/tree.h"
#include "edge/feed.h"
#include "edge_pointers.h"

struct object {
    RB_ENTRY(object) node;
    TAILQ_ENTRY(object) in_marked;
    bool marked;
    size_t rejected_bytes; /* Size of the frames that did not fit, or 0. */
    struct buf frames;
    char name[];
};

static int compare(const struct object *a, const struct object *b)
{
    return strcmp(a->name, b->name);
}

RB_HEAD(objects, object);
TREE_GENERATE(objects, object, node, compare)
TAILQ_HEAD(object_queue, object);

/* The budget of the objects with one prefix. It exists while it has bytes or rejected objects. */
struct group {
    RB_ENTRY(group) node;
    size_t size_bytes, rejected_count;
    char prefix[];
};

static int compare_groups(const struct group *a, const struct group *b)
{
    return strcmp(a->prefix, b->prefix);
}

RB_HEAD(groups, group);
TREE_GENERATE(groups, group, node, compare_groups)

struct edge_mirror {
    struct groups groups;
    struct objects objects;
    struct object_queue marked;
    struct object *next;            /* Cursor of `table_cache_next`. */
    struct edge_pointers *pointers; /* PTR records from the frames of all objects. */
};

struct edge_mirror *edge_mirror_new(void)
{
    struct edge_mirror *mirror = MEM_NEW(struct edge_mirror);
    RB_INIT(&mirror->objects);
    RB_INIT(&mirror->groups);
    TAILQ_INIT(&mirror->marked);
    mirror->pointers = edge_pointers_new();
    return mirror;
}

static void drop(struct edge_mirror *mirror, struct object *object)
{
    if (object->marked)
        TAILQ_REMOVE(&mirror->marked, object, in_marked);
    if (mirror->next == object)
        mirror->next = RB_NEXT(objects, &mirror->objects, object);
    RB_REMOVE(objects, &mirror->objects, object);
    buf_fini(&object->frames);
    mem_free(object);
}

static void drop_group(struct edge_mirror *mirror, struct group *group)
{
    RB_REMOVE(groups, &mirror->groups, group);
    mem_free(group);
}

void edge_mirror_free(struct edge_mirror *mirror)
{
    if (mirror == NULL)
        return;
    edge_pointers_free(mirror->pointers);
    while (!RB_EMPTY(&mirror->objects))
        drop(mirror, RB_ROOT(&mirror->objects));
    while (!RB_EMPTY(&mirror->groups))
        drop_group(mirror, RB_ROOT(&mirror->groups));
    mem_free(mirror);
}

void edge_mirror_mark(struct edge_mirror *mirror, const char *name)
{
    size_t name_bytes = strlen(name) + 1;
    struct object *object = mem_alloc(1, sizeof(*object) + name_bytes);
    memcpy(object->name, name, name_bytes);
    struct object *old = RB_INSERT(objects, &mirror->objects, object);
    if (old != NULL) {
        mem_free(object);
        object = old;
    }
    if (!object->marked)
        TAILQ_INSERT_TAIL(&mirror->marked, object, in_marked);
    object->marked = true;
}

const char *edge_mirror_marked(const struct edge_mirror *mirror)
{
    const struct object *object = TAILQ_FIRST(&mirror->marked);
    return object != NULL ? object->name : NULL;
}

/* Returns the first object whose name starts with the prefix, or NULL. */
static struct object *first_with(const struct edge_mirror *mirror, const char *prefix)
{
    struct object *object = RB_ROOT(&mirror->objects), *found = NULL;
    while (object != NULL) {
        bool before = strcmp(object->name, prefix) < 0;
        found = before ? found : object;
        object = before ? RB_RIGHT(object, node) : RB_LEFT(object, node);
    }
    return found != NULL && strncmp(found->name, prefix, strlen(prefix)) == 0 ? found : NULL;
}

/* ---- budgets */

static struct group *obtain_group(struct edge_mirror *mirror, const char *name)
{
    const char *slash = strrchr(name, '/');
    size_t prefix_bytes = slash != NULL ? (size_t)(slash + 1 - name) : 0;
    struct group *group = mem_alloc(1, sizeof(*group) + prefix_bytes + 1);
    memcpy(group->prefix, name, prefix_bytes);
    struct group *old = RB_INSERT(groups, &mirror->groups, group);
    if (old != NULL)
        mem_free(group);
    return old != NULL ? old : group;
}

/* Marks as many of the rejected objects as fit now. */
static void retry_rejected(struct edge_mirror *mirror, const struct group *group)
{
    size_t free_bytes = EDGE_MIRROR_GROUP_BYTES_MAX - group->size_bytes;
    for (struct object *object = first_with(mirror, group->prefix);
         object != NULL && strncmp(object->name, group->prefix, strlen(group->prefix)) == 0;
         object = RB_NEXT(objects, &mirror->objects, object)) {
        if (object->rejected_bytes == 0 || object->rejected_bytes > free_bytes)
            continue;
        free_bytes -= object->rejected_bytes;
        edge_mirror_mark(mirror, object->name);
    }
}

size_t edge_mirror_largest_bytes(struct edge_mirror *mirror)
{
    size_t largest_bytes = 0;
    for (struct group *group = RB_MIN(groups, &mirror->groups); group != NULL;
         group = RB_NEXT(groups, &mirror->groups, group)) {
        if (group->rejected_count > 0)
            return EDGE_MIRROR_GROUP_BYTES_MAX;
        largest_bytes = group->size_bytes > largest_bytes ? group->size_bytes : largest_bytes;
    }
    return largest_bytes;
}

bool edge_mirror_admit(struct edge_mirror *mirror, const char *name, struct buf *frames)
{
    struct object *object = TAILQ_FIRST(&mirror->marked);
    struct group *group = obtain_group(mirror, name);
    ASSERT(object != NULL && strcmp(object->name, name) == 0);
    group->size_bytes -= object->frames.size_bytes;
    group->rejected_count -= object->rejected_bytes > 0;
    size_t wanted_bytes = frames->overflowed ? SIZE_MAX : frames->size_bytes;
    bool fits = wanted_bytes <= EDGE_MIRROR_GROUP_BYTES_MAX - group->size_bytes;
    object->rejected_bytes = fits ? 0 : wanted_bytes;
    if (!fits)
        buf_fini(frames);
    group->size_bytes += frames->size_bytes;
    group->rejected_count += !fits;
    if (group->rejected_count > 0 && frames->size_bytes < object->frames.size_bytes)
        retry_rejected(mirror, group);
    if (group->size_bytes == 0 && group->rejected_count == 0)
        drop_group(mirror, group);
    return fits;
}

/* ---- computing the difference */

/* A previously sent frame, with hashes of its key and value. */
struct told {
    uint64_t key, value;
    struct edge_frame frame;
    bool repeated;
};

static uint64_t key_of(const struct edge_frame *frame)
{
    return hash64(frame->key.data, frame->key.size_bytes, frame->kind);
}

static uint64_t value_of(const struct edge_frame *frame)
{
    return hash64(frame->value.data, frame->value.size_bytes, 0);
}

/* Returns false at the end. */
static bool next_frame(const struct buf *frames, size_t *at, struct edge_frame *ret_frame)
{
    size_t size_bytes = 0;
    if (*at == frames->size_bytes)
        return false;
    struct bytes rest = {frames->data + *at, frames->size_bytes - *at};
    ASSERT(edge_take(rest, ret_frame, &size_bytes) && size_bytes > 0);
    *at += size_bytes;
    return true;
}

static int compare_told(const void *a, const void *b)
{
    uint64_t left = ((const struct told *)a)->key, right = ((const struct told *)b)->key;
    return left < right ? -1 : left > right;
}

/* Appends the entry. A reverse name gets the best value that any object has for it. */
static void put_entry(struct edge_mirror *mirror, const struct edge_frame *frame, struct buf *out)
{
    edge_put(out, frame->kind, frame->key, edge_pointers_choose(mirror->pointers, frame));
}

static void replace_pointers(struct edge_mirror *mirror, const struct buf *old,
                             const struct buf *frames)
{
    struct edge_frame frame;
    for (size_t at = 0; next_frame(old, &at, &frame);)
        edge_pointers_remove(mirror->pointers, &frame);
    for (size_t at = 0; next_frame(frames, &at, &frame);)
        edge_pointers_add(mirror->pointers, &frame);
}

static void put_changes(struct edge_mirror *mirror, const struct buf *old, const struct buf *frames,
                        struct buf *changes)
{
    struct told *told = NULL;
    size_t count = 0, capacity = 0;
    struct edge_frame frame;
    for (size_t at = 0; next_frame(old, &at, &frame);) {
        MEM_GROW(told, count, capacity);
        told[count++] =
            (struct told){.key = key_of(&frame), .value = value_of(&frame), .frame = frame};
    }
    if (count > 0)
        qsort(told, count, sizeof(told[0]), compare_told);
    for (size_t at = 0; next_frame(frames, &at, &frame);) {
        const struct told wanted = {.key = key_of(&frame)};
        struct told *found =
            count > 0 ? bsearch(&wanted, told, count, sizeof(told[0]), compare_told) : NULL;
        if (found != NULL)
            found->repeated = true;
        if (found == NULL || found->value != value_of(&frame))
            put_entry(mirror, &frame, changes);
    }
    for (size_t i = 0; i < count; i++) {
        const struct edge_frame gone = {.kind = told[i].frame.kind, .key = told[i].frame.key};
        if (!told[i].repeated)
            put_entry(mirror, &gone, changes);
    }
    mem_free(told);
}

void edge_mirror_set(struct edge_mirror *mirror, const char *name, struct buf *frames,
                     struct buf *changes)
{
    struct object *object = TAILQ_FIRST(&mirror->marked);
    ASSERT(object != NULL && strcmp(object->name, name) == 0);
    replace_pointers(mirror, &object->frames, frames);
    put_changes(mirror, &object->frames, frames, changes);
    buf_fini(&object->frames);
    object->frames = *frames;
    *frames = BUF_INIT;
    TAILQ_REMOVE(&mirror->marked, object, in_marked);
    object->marked = false;
    if (object->frames.size_bytes == 0 && object->rejected_bytes == 0)
        drop(mirror, object);
}

bool edge_mirror_has(const struct edge_mirror *mirror, const char *prefix)
{
    return first_with(mirror, prefix) != NULL;
}

void edge_mirror_rewind(struct edge_mirror *mirror)
{
    mirror->next = RB_MIN(objects, &mirror->objects);
}

bool edge_mirror_repeat(struct edge_mirror *mirror, struct buf *frames)
{
    const struct object *object = mirror->next;
    struct edge_frame frame;
    if (object == NULL)
        return false;
    for (size_t at = 0; next_frame(&object->frames, &at, &frame);)
        put_entry(mirror, &frame, frames);
    mirror->next = RB_NEXT(objects, &mirror->objects, mirror->next);
    return true;
}
