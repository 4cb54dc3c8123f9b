#include "src/node/image/store/hold.h"

#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"

#define CANCEL_MS 200

void holds_init(struct holds *holds)
{
    *holds = (struct holds){.items = NULL};
    ASSERT(pthread_mutex_init(&holds->lock, NULL) == 0);
    ASSERT(pthread_cond_init(&holds->freed, NULL) == 0);
}

void holds_fini(struct holds *holds)
{
    ASSERT(holds->count == 0);
    mem_free(holds->items);
    pthread_cond_destroy(&holds->freed);
    pthread_mutex_destroy(&holds->lock);
}

/* Requires the lock. */
static struct hold *find(struct holds *holds, const char *hex)
{
    for (size_t i = 0; i < holds->count; i++)
        if (string_equal(digest_hex(holds->items[i].digest), hex))
            return &holds->items[i];
    return NULL;
}

void holds_add(struct holds *holds, const char *digest)
{
    pthread_mutex_lock(&holds->lock);
    struct hold *hold = find(holds, digest_hex(digest));
    if (hold == NULL) {
        MEM_GROW(holds->items, holds->count, holds->capacity);
        hold = &holds->items[holds->count++];
        *hold = (struct hold){.users_count = 0};
        memcpy(hold->digest, digest, strlen(digest) + 1);
    }
    hold->users_count++;
    pthread_mutex_unlock(&holds->lock);
}

void holds_drop(struct holds *holds, const char *digest)
{
    pthread_mutex_lock(&holds->lock);
    struct hold *hold = find(holds, digest_hex(digest));
    ASSERT(hold != NULL);
    if (--hold->users_count == 0)
        *hold = holds->items[--holds->count];
    pthread_mutex_unlock(&holds->lock);
}

bool holds_has(struct holds *holds, const char *hex)
{
    pthread_mutex_lock(&holds->lock);
    bool found = find(holds, hex) != NULL;
    pthread_mutex_unlock(&holds->lock);
    return found;
}

bool holds_is_busy(struct holds *holds, const char *hex)
{
    pthread_mutex_lock(&holds->lock);
    const struct hold *hold = find(holds, hex);
    bool busy = hold != NULL && hold->busy;
    pthread_mutex_unlock(&holds->lock);
    return busy;
}

bool holds_begin(struct holds *holds, const char *digest, const atomic_bool *cancelled)
{
    struct hold *hold = NULL;
    pthread_mutex_lock(&holds->lock);
    while ((hold = find(holds, digest_hex(digest)))->busy && !atomic_load(cancelled)) {
        struct timespec until;
        clock_gettime(CLOCK_REALTIME, &until);
        until.tv_nsec += CANCEL_MS * 1000000L;
        until.tv_sec += until.tv_nsec / 1000000000L;
        until.tv_nsec %= 1000000000L;
        (void)pthread_cond_timedwait(&holds->freed, &holds->lock, &until);
    }
    bool begun = !hold->busy;
    hold->busy = true;
    pthread_mutex_unlock(&holds->lock);
    return begun;
}

void holds_end(struct holds *holds, const char *digest)
{
    pthread_mutex_lock(&holds->lock);
    find(holds, digest_hex(digest))->busy = false;
    pthread_cond_broadcast(&holds->freed);
    pthread_mutex_unlock(&holds->lock);
}
