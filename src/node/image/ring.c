#include "src/node/image/ring.h"

#include <pthread.h>

#include "base/assert.h"
#include "base/memory.h"

/* Enough to keep one thread busy while the other is briefly delayed. */
#define SLOTS_COUNT 8

/* The counters only grow. Invariant: released <= taken <= submitted <= released + SLOTS_COUNT. */
struct ring {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    uint8_t *slots;
    size_t sizes[SLOTS_COUNT];
    uint64_t released, taken, submitted;
    bool is_closed;
};

static uint8_t *slot_of(const struct ring *ring, uint64_t number)
{
    return ring->slots + number % SLOTS_COUNT * RING_CHUNK_BYTES_MAX;
}

struct ring *ring_new(void)
{
    struct ring *ring = MEM_NEW(struct ring);
    ASSERT(pthread_mutex_init(&ring->mutex, NULL) == 0);
    ASSERT(pthread_cond_init(&ring->changed, NULL) == 0);
    ring->slots = mem_alloc(SLOTS_COUNT, RING_CHUNK_BYTES_MAX);
    return ring;
}

void ring_free(struct ring *ring)
{
    if (ring == NULL)
        return;
    pthread_cond_destroy(&ring->changed);
    pthread_mutex_destroy(&ring->mutex);
    mem_free(ring->slots);
    mem_free(ring);
}

void ring_close(struct ring *ring)
{
    pthread_mutex_lock(&ring->mutex);
    ring->is_closed = true;
    pthread_cond_broadcast(&ring->changed);
    pthread_mutex_unlock(&ring->mutex);
}

uint8_t *ring_reserve(struct ring *ring)
{
    pthread_mutex_lock(&ring->mutex);
    while (!ring->is_closed && ring->submitted - ring->released == SLOTS_COUNT)
        pthread_cond_wait(&ring->changed, &ring->mutex);
    uint8_t *slot = ring->is_closed ? NULL : slot_of(ring, ring->submitted);
    pthread_mutex_unlock(&ring->mutex);
    return slot;
}

void ring_submit(struct ring *ring, size_t size_bytes)
{
    pthread_mutex_lock(&ring->mutex);
    ASSERT(size_bytes <= RING_CHUNK_BYTES_MAX && ring->submitted - ring->released < SLOTS_COUNT);
    ring->sizes[ring->submitted++ % SLOTS_COUNT] = size_bytes;
    pthread_cond_broadcast(&ring->changed);
    pthread_mutex_unlock(&ring->mutex);
}

bool ring_take(struct ring *ring, const uint8_t **ret_data, size_t *ret_size_bytes)
{
    pthread_mutex_lock(&ring->mutex);
    ring->released = ring->taken;
    pthread_cond_broadcast(&ring->changed);
    while (!ring->is_closed && ring->taken == ring->submitted)
        pthread_cond_wait(&ring->changed, &ring->mutex);
    bool has_chunk = ring->taken < ring->submitted;
    if (has_chunk) {
        *ret_data = slot_of(ring, ring->taken);
        *ret_size_bytes = ring->sizes[ring->taken++ % SLOTS_COUNT];
    }
    pthread_mutex_unlock(&ring->mutex);
    return has_chunk;
}
