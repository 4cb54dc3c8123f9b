#include "keyset.h"

#include "base/memory.h"

#define CAPACITY_MIN 16

void keyset_fini(struct keyset *set)
{
    mem_free(set->places);
    *set = (struct keyset){.places = NULL};
}

/* Returns the bucket that holds the hash, or the empty bucket where it belongs. */
static size_t find(const struct keyset *set, uint64_t hash)
{
    size_t at = hash & (set->capacity - 1);
    while (set->places[at] != 0 && set->places[at] != hash)
        at = (at + 1) & (set->capacity - 1);
    return at;
}

static uint64_t not_zero(uint64_t hash)
{
    return hash != 0 ? hash : 1;
}

bool keyset_has(const struct keyset *set, uint64_t hash)
{
    return set->capacity > 0 && set->places[find(set, not_zero(hash))] != 0;
}

static void grow(struct keyset *set)
{
    struct keyset larger = {.count = set->count,
                            .capacity = set->capacity > 0 ? set->capacity * 2 : CAPACITY_MIN};
    larger.places = MEM_NEW_ARRAY(uint64_t, larger.capacity);
    for (size_t i = 0; i < set->capacity; i++)
        if (set->places[i] != 0)
            larger.places[find(&larger, set->places[i])] = set->places[i];
    mem_free(set->places);
    *set = larger;
}

/* Empties a bucket and reinserts the entries that follow it in the probe sequence. */
static void take_out(struct keyset *set, size_t at)
{
    set->places[at] = 0;
    set->count--;
    for (size_t next = (at + 1) & (set->capacity - 1); set->places[next] != 0;
         next = (next + 1) & (set->capacity - 1)) {
        uint64_t hash = set->places[next];
        set->places[next] = 0;
        set->places[find(set, hash)] = hash;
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
    if (in && set->places[at] == 0) {
        set->places[at] = hash;
        set->count++;
    } else if (!in && set->places[at] != 0) {
        take_out(set, at);
    }
}
