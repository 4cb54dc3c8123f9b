/*
 * The first synchronization of a node that joins without any state (proto/state.md 10). Until it is
 * complete the node cannot tell an object that does not exist from one that has not arrived, so it
 * writes nothing and its controllers do not run.
 *
 * The disk records that the synchronization is pending, not that it is complete. State that an
 * earlier build wrote, or that was restored from a backup, therefore counts as synchronized.
 */
#include <string.h>

#include "base/bytes.h"
#include "core_internal.h"

#define PENDING_KEY EFFECT_META_PREFIX "unsynchronized"
/* How long a join may take before it is reported as a problem. */
#define REPORT_AFTER_MS 2000
#define ALL_BUCKETS     UINT64_MAX

_Static_assert(STORE_BUCKETS_COUNT == 64, "one bit for each bucket");

static void persist_pending(struct core *core)
{
    static const uint8_t yes[] = {1};
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_META,
                    bytes_of_string(PENDING_KEY),
                    (struct bytes){yes, core->bootstrap.pending ? sizeof(yes) : 0});
}

void bootstrap_restore(struct core *core, enum effect_table table, struct bytes key)
{
    if (table != EFFECT_TABLE_META && table != EFFECT_TABLE_KEYS)
        core->bootstrap.has_state = true;
    if (table == EFFECT_TABLE_META && key.size_bytes == strlen(PENDING_KEY) &&
        memcmp(key.data, PENDING_KEY, key.size_bytes) == 0)
        core->bootstrap.pending = true;
}

void bootstrap_start(struct core *core)
{
    bool joins = core->config.joining || core->config.seeds_count > 0;
    if (core->bootstrap.pending || core->bootstrap.has_state || !joins)
        return;
    core->bootstrap.pending = true;
    /* This write reaches the disk no later than the first replicated record. */
    persist_pending(core);
}

static uint64_t equal_buckets(const struct core *core, const struct wire_digest *digest)
{
    uint64_t buckets[STORE_BUCKETS_COUNT], equal = 0;
    if (store_digest(core->store, buckets) == digest->root)
        return ALL_BUCKETS;
    for (size_t i = 0; digest->buckets_count == STORE_BUCKETS_COUNT && i < STORE_BUCKETS_COUNT; i++)
        if (buckets[i] == digest->buckets[i])
            equal |= UINT64_C(1) << i;
    return equal;
}

/* Compares a peer's digest during the first synchronization. Each bucket only has to match once,
 * because under constant writes they may never all match at the same time. */
bool bootstrap_take_digest(struct core *core, uint64_t node, const struct wire_digest *digest)
{
    struct bootstrap *bootstrap = &core->bootstrap;
    if (!bootstrap->pending)
        return true;
    if (!digest->reply)
        /* Ignore digests that are not replies: only a reply proves that the peer is
         * synchronized. */
        return false;
    bootstrap->source = node;
    bootstrap->equal_buckets |= equal_buckets(core, digest);
    if (bootstrap->equal_buckets == ALL_BUCKETS && archive_is_caught_up(core, digest)) {
        bootstrap->pending = false;
        core->synced = true;
        persist_pending(core);
        problems_set(core, "NotSynchronized", PROBLEM_ERROR, NULL);
    }
    return true;
}

uint64_t bootstrap_next_peer(struct core *core)
{
    uint64_t source = core->bootstrap.source;
    if (!core->bootstrap.pending)
        return 0;
    if (core->now.boot_ms >= core->start_boot_ms + REPORT_AFTER_MS)
        problems_set(core, "NotSynchronized", PROBLEM_ERROR, CORE_UNSYNCHRONIZED_MESSAGE);
    core->bootstrap.source = 0;
    return source;
}

bool core_has_synchronized(const struct core *core)
{
    return !core->bootstrap.pending;
}
