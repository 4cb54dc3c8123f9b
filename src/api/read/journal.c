#include "journal.h"

#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"

#define COUNTER_BITS 16
#define ONE_MS       (UINT64_C(1) << COUNTER_BITS)
/* This counter bit marks a revision as a journal position. The bits below it identify the node. */
#define IS_POSITION   UINT64_C(0x8000)
#define NODE_TAG_MASK UINT64_C(0x7fff)
/* Time allowed for an agent's state at startup to reach the other nodes. */
#define START_MS 5000

RB_HEAD(entries_by_key, journal_entry);
TAILQ_HEAD(entries_by_change, journal_entry);

struct journal {
    struct entries_by_key by_key;
    struct entries_by_change by_change;
    size_t count, bytes;
    uint64_t clock; /* The latest position. */
    uint64_t began, dropped;
    uint64_t rejoined; /* Position at which a node last returned from a partition, or 0. */
};

static int compare(const struct journal_entry *a, const struct journal_entry *b)
{
    return strcmp(a->key, b->key);
}

TREE_GENERATE(entries_by_key, journal_entry, by_key, compare)

static uint64_t at_ms(uint64_t ms)
{
    return ms << COUNTER_BITS;
}

static uint64_t ms_of(uint64_t position)
{
    return position >> COUNTER_BITS;
}

struct journal *journal_new(struct instant now)
{
    struct journal *journal = MEM_NEW(struct journal);
    RB_INIT(&journal->by_key);
    TAILQ_INIT(&journal->by_change);
    journal->clock = journal->began = journal->dropped = at_ms(now.wall_ms);
    return journal;
}

static size_t size_of(const struct journal_entry *entry)
{
    return sizeof(*entry) + strlen(entry->key) + 1 + entry->last.capacity_bytes;
}

static void drop(struct journal *journal, struct journal_entry *entry)
{
    journal->dropped = entry->changed;
    journal->count--;
    journal->bytes -= size_of(entry);
    RB_REMOVE(entries_by_key, &journal->by_key, entry);
    TAILQ_REMOVE(&journal->by_change, entry, by_change);
    buf_fini(&entry->last);
    mem_free(entry);
}

void journal_free(struct journal *journal)
{
    if (journal == NULL)
        return;
    while (!TAILQ_EMPTY(&journal->by_change))
        drop(journal, TAILQ_FIRST(&journal->by_change));
    mem_free(journal);
}

struct journal_entry *journal_find(const struct journal *journal, const char *key)
{
    struct journal_entry *entry = RB_ROOT(&journal->by_key);
    while (entry != NULL) {
        int order = strcmp(key, entry->key);
        if (order == 0)
            return entry;
        entry = order < 0 ? RB_LEFT(entry, by_key) : RB_RIGHT(entry, by_key);
    }
    return NULL;
}

uint64_t journal_position(struct journal *journal, struct instant now)
{
    if (at_ms(now.wall_ms) > journal->clock)
        journal->clock = at_ms(now.wall_ms);
    return journal->clock;
}

static struct journal_entry *add(struct journal *journal, const char *key)
{
    size_t key_bytes = strlen(key) + 1;
    struct journal_entry *entry = mem_alloc(1, sizeof(*entry) + key_bytes);
    memcpy(entry->key, key, key_bytes);
    RB_INSERT(entries_by_key, &journal->by_key, entry);
    journal->count++;
    journal->bytes += size_of(entry);
    return entry;
}

static void keep_last(struct journal *journal, struct journal_entry *entry, struct bytes last)
{
    journal->bytes -= size_of(entry);
    buf_fini(&entry->last);
    buf_append(&entry->last, last.data, last.size_bytes);
    journal->bytes += size_of(entry);
}

static void trim(struct journal *journal, struct instant now)
{
    for (;;) {
        struct journal_entry *oldest = TAILQ_FIRST(&journal->by_change);
        bool full = journal->count > JOURNAL_ENTRIES_MAX || journal->bytes > JOURNAL_BYTES_MAX;
        bool old = oldest->changed_boot_ms + JOURNAL_KEEP_MS < now.boot_ms;
        if ((!full && !old) || TAILQ_NEXT(oldest, by_change) == NULL)
            return;
        drop(journal, oldest);
    }
}

struct journal_entry *journal_note(struct journal *journal, struct instant now, const char *key,
                                   enum effect_change change, struct bytes last)
{
    struct journal_entry *entry = journal_find(journal, key);
    bool is_new = entry == NULL;
    journal->clock = journal_position(journal, now) + 1;
    if (is_new)
        entry = add(journal, key);
    else
        TAILQ_REMOVE(&journal->by_change, entry, by_change);
    TAILQ_INSERT_TAIL(&journal->by_change, entry, by_change);
    if (change != EFFECT_VANISHED && (is_new ? change == EFFECT_APPEARED : entry->gone))
        entry->appeared = journal->clock;
    if (is_new)
        entry->appeared_first = entry->appeared;
    if (change == EFFECT_VANISHED && !entry->gone)
        keep_last(journal, entry, last);
    entry->gone = change == EFFECT_VANISHED;
    entry->changed = journal->clock;
    entry->changed_boot_ms = now.boot_ms;
    trim(journal, now);
    return entry;
}

uint64_t journal_dropped(const struct journal *journal)
{
    return journal->dropped;
}

struct journal_entry *journal_first(const struct journal *journal, uint64_t position)
{
    struct journal_entry *first = NULL;
    for (struct journal_entry *entry = TAILQ_LAST(&journal->by_change, entries_by_change);
         entry != NULL && entry->changed > position;
         entry = TAILQ_PREV(entry, entries_by_change, by_change))
        first = entry;
    return first;
}

struct journal_entry *journal_next(const struct journal_entry *entry)
{
    return TAILQ_NEXT(entry, by_change);
}

/* ---- Revisions */

static uint64_t node_tag_of(uint64_t peer)
{
    return IS_POSITION | (hash64_pair(peer, 1) & NODE_TAG_MASK);
}

uint64_t journal_revision(struct journal *journal, struct instant now, uint64_t peer)
{
    return at_ms(ms_of(journal_position(journal, now))) | node_tag_of(peer);
}

bool journal_is_own(uint64_t revision, uint64_t peer)
{
    return (revision & (ONE_MS - 1)) == node_tag_of(peer);
}

void journal_rejoined(struct journal *journal, struct instant now)
{
    journal->rejoined = journal_position(journal, now);
}

bool journal_resume(struct journal *journal, struct instant now, uint64_t revision, uint64_t peer,
                    uint64_t *ret_position)
{
    uint64_t end = journal_position(journal, now);
    uint64_t seen = at_ms(ms_of(revision));
    uint64_t overlap = at_ms(JOURNAL_OVERLAP_MS);
    uint64_t position = seen > overlap ? seen - overlap : 0;
    bool own = journal_is_own(revision, peer) && seen <= end;
    if (own)
        /* Step back, because more changes may have the same millisecond. */
        position = seen > 0 ? seen - 1 : 0;
    else if (seen < journal->began + at_ms(START_MS) || position <= journal->rejoined)
        return false;
    if (journal->dropped == journal->began && position < journal->began && seen >= journal->began)
        /* Start at the beginning, since the journal is still complete. */
        position = journal->began;
    *ret_position = position;
    return position >= journal->dropped && position <= end;
}

/* ---- Watch events */

struct journal_events journal_events(const struct journal_entry *entry, bool exists, uint64_t from,
                                     uint64_t seen)
{
    bool had = entry->appeared_first <= (seen > from ? seen : from);
    bool recreated = entry->appeared > from;
    if (!exists)
        return (struct journal_events){.deleted = had};
    return (struct journal_events){.deleted =
                                       had && recreated && entry->appeared != entry->appeared_first,
                                   .added = recreated,
                                   .modified = !recreated};
}

void journal_validate(const struct journal *journal)
{
    size_t count = 0, bytes = 0;
    uint64_t before = journal->dropped;
    const struct journal_entry *entry = NULL;
    TAILQ_FOREACH (entry, &journal->by_change, by_change) {
        ASSERT(entry->changed > before && journal_find(journal, entry->key) == entry);
        ASSERT(entry->appeared_first <= entry->appeared && entry->appeared <= entry->changed);
        before = entry->changed;
        count++;
        bytes += size_of(entry);
    }
    ASSERT(before <= journal->clock);
    ASSERT(count == journal->count && bytes == journal->bytes);
    ASSERT(count <= JOURNAL_ENTRIES_MAX);
}
