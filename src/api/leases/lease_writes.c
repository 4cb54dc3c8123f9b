#include "src/api/leases/lease_writes.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define NODE_CHARS 4

static size_t count_of(const char *writes)
{
    size_t count = strlen(writes) / LEASE_WRITE_CHARS;
    return count < LEASE_WRITES_MAX ? count : LEASE_WRITES_MAX;
}

/* Counts the entries that share their first `chars` characters with `entry`. */
static size_t count_like(const char *writes, const char *entry, size_t chars)
{
    size_t count = 0;
    for (size_t i = count_of(writes); i-- > 0;)
        count += memcmp(writes + i * LEASE_WRITE_CHARS, entry, chars) == 0;
    return count;
}

/* Returns the index of the oldest entry of the node that has the most, counting `added` too. */
static size_t choose_dropped(const char *base, const char *added)
{
    size_t dropped = 0, most = 0;
    for (size_t i = 0; i < LEASE_WRITES_MAX; i++) {
        const char *entry = base + i * LEASE_WRITE_CHARS;
        size_t count =
            count_like(base, entry, NODE_CHARS) + (memcmp(entry, added, NODE_CHARS) == 0);
        if (count >= most) {
            most = count;
            dropped = i;
        }
    }
    return dropped;
}

void lease_writes_add(const char *base, uint64_t node, uint32_t id,
                      char ret_writes[static LEASE_WRITES_BYTES])
{
    size_t count = count_of(base), used = LEASE_WRITE_CHARS;
    snprintf(ret_writes, LEASE_WRITES_BYTES, "%04x%08" PRIx32, (unsigned)(node & 0xffff), id);
    size_t dropped = count == LEASE_WRITES_MAX ? choose_dropped(base, ret_writes) : count;
    for (size_t i = 0; i < count; i++) {
        if (i == dropped)
            continue;
        memcpy(ret_writes + used, base + i * LEASE_WRITE_CHARS, LEASE_WRITE_CHARS);
        used += LEASE_WRITE_CHARS;
    }
    ret_writes[used] = '\0';
}

/* Returns true if `current` would still have the entry `own` if it had ever been added. */
static bool would_remain(const char *base, const char *own, const char *current)
{
    bool has_repeats = false;
    if (count_of(current) < LEASE_WRITES_MAX)
        return true;
    for (size_t i = 0; i < LEASE_WRITES_MAX; i++) {
        const char *entry = current + i * LEASE_WRITE_CHARS;
        /* The node's older entries are dropped first. */
        if (memcmp(entry, own, NODE_CHARS) == 0 && count_like(base, entry, LEASE_WRITE_CHARS) > 0)
            return true;
        has_repeats = has_repeats || count_like(current, entry, NODE_CHARS) > 1;
    }
    /* A node loses its last entry only if all entries are of different nodes, which is then true
     * of every later list. */
    return has_repeats && count_like(current, own, NODE_CHARS) == 0;
}

enum lease_fate lease_writes_fate(const char *base, const char *proposed, const char *current)
{
    if (count_like(current, proposed, LEASE_WRITE_CHARS) > 0)
        return LEASE_WRITE_APPLIED;
    return count_of(current) > 0 && would_remain(base, proposed, current) ? LEASE_WRITE_LOST
                                                                          : LEASE_WRITE_UNKNOWN;
}
