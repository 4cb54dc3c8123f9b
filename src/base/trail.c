/* Records which objects are being processed, so that a crash can be attributed to one. */
#include "base/trail.h"

#include <string.h>

#include "base/assert.h"

void trail_enter(struct trail *trail, const char *key, uint64_t hlc, uint64_t node)
{
    trail->visits_count += trail->depth == 0;
    if (trail->depth < TRAIL_DEPTH_MAX) {
        struct trail_subject *subject = &trail->subjects[trail->depth];
        size_t key_bytes = key != NULL ? strlen(key) + 1 : 0;
        subject->hlc = hlc;
        subject->node = node;
        subject->key[0] = '\0';
        if (key_bytes > 0 && key_bytes <= sizeof(subject->key))
            memcpy(subject->key, key, key_bytes);
    }
    trail->depth++;
}

void trail_leave(struct trail *trail)
{
    ASSERT(trail->depth > 0);
    trail->depth--;
}

static size_t named_count(const struct trail *trail)
{
    size_t depth = trail->depth;
    return depth < TRAIL_DEPTH_MAX ? depth : TRAIL_DEPTH_MAX;
}

static bool is_object(const struct trail_subject *subject)
{
    return subject->key[0] != '\0' && subject->node != TRAIL_REQUEST;
}

const struct trail_subject *trail_innermost(const struct trail *trail)
{
    for (size_t i = named_count(trail); i > 0; i--)
        if (is_object(&trail->subjects[i - 1]))
            return &trail->subjects[i - 1];
    return NULL;
}

const struct trail_subject *trail_outermost(const struct trail *trail)
{
    for (size_t i = 0, count = named_count(trail); i < count; i++)
        if (is_object(&trail->subjects[i]))
            return &trail->subjects[i];
    return NULL;
}

const struct trail_subject *trail_request(const struct trail *trail)
{
    for (size_t i = 0, count = named_count(trail); i < count; i++)
        if (trail->subjects[i].key[0] != '\0' && trail->subjects[i].node == TRAIL_REQUEST)
            return &trail->subjects[i];
    return NULL;
}
