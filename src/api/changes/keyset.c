#include "src/api/changes/keyset.h"

#include "base/memory.h"

#define CAPACITY_MIN 16

void keyset_fini(struct keyset *set)
{
    mem_free(set->buckets);
    *set = (struct keyset){.buckets = NULL};
}

/* Returns the bucket that holds the hash, or the empty bucket where it belongs. */
static size_t find(const struct keyset *set, uint64_t hash)
{
    size_t at = hash & (set->capacity - 1);
    while (set->buckets[at] != 0 && set->buckets[at] != hash)
        at = (at + 1) & (set->capacity - 1);
    return at;
}

static uint64_t not_zero(uint64_t hash)
{
    return hash != 0 ? hash : 1;
}

bool keyset_has(const struct keyset *set, uint64_t hash)
{
    return set->capacity > 0 && set->buckets[find(set, not_zero(hash))] != 0;
}

static void grow(struct keyset *set)
{
    struct keyset larger = {.count = set->count,
                            .capacity = set->capacity > 0 ? set->capacity * 2 : CAPACITY_MIN};
    larger.buckets = MEM_NEW_ARRAY(uint64_t, larger.capacity);
    for (size_t i = 0; i < set->capacity; i++)
        if (set->buckets[i] != 0)
            larger.buckets[find(&larger, set->buckets[i])] = set->buckets[i];
    mem_free(set->buckets);
    *set = larger;
}

/* Empties a bucket and reinserts the entries that follow it in the probe sequence. */
static void remove_at(struct keyset *set, size_t at)
{
    set->buckets[at] = 0;
    set->count--;
    for (size_t next = (at + 1) & (set->capacity - 1); set->buckets[next] != 0;
         next = (next + 1) & (set->capacity - 1)) {
        uint64_t hash = set->buckets[next];
        set->buckets[next] = 0;
        set->buckets[find(set, hash)] = hash;
    }
}

void keyset_set(struct keyset *set, uint64_t hash, bool in)
{
    hash = not_zero(hash);
    if (in && set->count * 2 >= set->capacity)
        grow(set);
    if (set->capacity == 0)
        return;
    size_t at = find(set, hash);
    if (in && set->buckets[at] == 0) {
        set->buckets[at] = hash;
        set->count++;
    } else if (!in && set->buckets[at] != 0) {
        remove_at(set, at);
    }
}
