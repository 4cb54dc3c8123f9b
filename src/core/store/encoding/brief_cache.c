/* Caches *briefs*: the few fields of an assignment that a reconciliation reads. They are extracted
 * without decoding the whole record. */
#include "src/core/store/encoding/brief_cache.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "src/core/store/records/records.h"
#include "wire/peek.h"

/* The number of entries is a power of two between these. The maximum takes about 100 KiB. */
#define BRIEFS_MIN 16
#define BRIEFS_MAX 1024

static struct store_assignment_brief read_brief(const struct store *store, uint32_t id)
{
    const struct record *record = record_at(store, id);
    ASSERT(record->kind == RECORD_ASSIGNMENT && !record->tombstone);
    struct store_assignment_brief brief = {.pod_uid = record->pod_uid,
                                           .node = node_id(record_node_at(store, record->node)),
                                           .ordinal = record->ordinal,
                                           .record = id,
                                           .version_hash =
                                               hash64_pair(record->generation, record->seq)};
    struct wire_peek peek = wire_peek_map(record_tail(store, record));
    for (uint32_t key; (key = wire_peek_key(&peek)) != 0;) {
        switch (key) { /* Keys of message.assignment in proto/gossip.toml. */
        case 6:
            brief.object_generation = wire_peek_unsigned(&peek);
            break;
        case 7:
            brief.template_hash = wire_peek_unsigned(&peek);
            break;
        case 8:
            brief.state = (enum wire_assignment_state)wire_peek_unsigned(&peek);
            break;
        case 9:
            brief.ready = wire_peek_unsigned(&peek) != 0;
            break;
        case 11:
            brief.created_wall_ms = wire_peek_unsigned(&peek);
            break;
        case 12:
            brief.ready_wall_ms = wire_peek_unsigned(&peek);
            break;
        case 20:
            brief.rank = (uint32_t)wire_peek_unsigned(&peek);
            break;
        case 22:
            brief.node_deaths = (uint32_t)wire_peek_unsigned(&peek);
            break;
        case 23:
            brief.wants_move = wire_peek_unsigned(&peek) != 0;
            break;
        case 27:
            brief.admission = wire_peek_unsigned(&peek);
            break;
        case 28:
            brief.mutation = wire_peek_unsigned(&peek);
            break;
        case 34:
            brief.attempt = (uint32_t)wire_peek_unsigned(&peek);
            break;
        case 35:
            brief.ended_attempt = (uint32_t)wire_peek_unsigned(&peek);
            break;
        case 36:
            brief.ended_by_failure = wire_peek_unsigned(&peek) != 0;
            break;
        case 42:
            brief.running_wall_ms = wire_peek_unsigned(&peek);
            break;
        default:
            wire_peek_skip(&peek);
        }
    }
    return brief;
}

/* Returns the cache entry to which the record's ID maps. It may hold the brief of another record,
 * and its `pod_uid` is NULL if it is empty. */
static struct store_assignment_brief *brief_entry(const struct reader *reader, uint32_t record)
{
    return &reader->briefs[record & (reader->briefs_count - 1)];
}

const struct store_assignment_brief *brief_cache_get(const struct store *store, uint32_t record)
{
    struct reader *reader = store->reader;
    while (reader->briefs_count <= record && reader->briefs_count < BRIEFS_MAX) {
        reader->briefs_count = reader->briefs_count > 0 ? 2 * reader->briefs_count : BRIEFS_MIN;
        mem_free(reader->briefs);
        reader->briefs = MEM_NEW_ARRAY(struct store_assignment_brief, reader->briefs_count);
    }
    struct store_assignment_brief *brief = brief_entry(reader, record);
    if (brief->pod_uid == NULL || brief->record != record)
        *brief = read_brief(store, record);
    return brief;
}

void brief_cache_forget(struct reader *reader, uint32_t record)
{
    if (reader->briefs_count > 0 && brief_entry(reader, record)->record == record)
        brief_entry(reader, record)->pod_uid = NULL;
}

void brief_cache_validate(const struct store *store)
{
    for (uint32_t i = 0; i < store->reader->briefs_count; i++) {
        const struct store_assignment_brief *brief = &store->reader->briefs[i];
        if (brief->pod_uid == NULL)
            continue;
        const struct store_assignment_brief fresh = read_brief(store, brief->record);
        ASSERT(brief->version_hash == fresh.version_hash && brief->node == fresh.node &&
               brief->state == fresh.state && brief->ready == fresh.ready);
    }
}
