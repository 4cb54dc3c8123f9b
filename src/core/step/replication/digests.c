/* Records when each peer's digest last matched this node's. That shows users how far behind this
 * node is. */
#include <string.h>

#include "base/bisect.h"
#include "base/memory.h"
#include "shoal/majority.h"
#include "src/core/step/members/members.h"
#include "src/core/step/replication/replication.h"
#include "src/core/step/writes/commits.h"

/* A peer that has just returned gets no redundant large messages until its digest matches, or for
 * this long. That gives a node on a slow link time to report that it lacks the state. There has to
 * be a limit, because digests may never match under constant writes. */
#define UNREPORTED_MS 30000
/* After a time without a majority, this node counts as current once its digest has matched those of
 * a quorum of the voters. Under constant writes that may never happen, so it also does after this
 * long. By then, it has either caught up or noticed that it is behind. */
#define CATCH_UP_MS 10000

/* When a peer's digest last matched this node's, and when it last differed; 0 if never. */
struct digest_seen {
    uint64_t node;
    boot_ms_t equal_boot_ms, differs_boot_ms;
    uint64_t stale_secrets;
};

/* Returns the index of the first entry that is not below `node`. */
static size_t place_of(const struct core *core, uint64_t node)
{
    size_t at;
    BISECT(at, core->digests_count, core->digests[at].node < node);
    return at;
}

static bool is_at(const struct core *core, size_t place, uint64_t node)
{
    return place < core->digests_count && core->digests[place].node == node;
}

/* Returns NULL unless the node is a member, so that the list stays bounded. */
static struct digest_seen *track_peer(struct core *core, uint64_t node)
{
    struct member_view view;
    size_t place = place_of(core, node);
    if (!is_at(core, place, node)) {
        if (!member_find(core->members, node, &view))
            return NULL;
        MEM_GROW(core->digests, core->digests_count, core->digests_capacity);
        memmove(&core->digests[place + 1], &core->digests[place],
                (core->digests_count - place) * sizeof(core->digests[0]));
        core->digests[place] = (struct digest_seen){.node = node};
        core->digests_count++;
    }
    return &core->digests[place];
}

void digests_note(struct core *core, uint64_t node, bool equal)
{
    struct digest_seen *seen = track_peer(core, node);
    if (seen != NULL)
        *(equal ? &seen->equal_boot_ms : &seen->differs_boot_ms) = core->now.boot_ms;
}

void digests_note_stale_secrets(struct core *core, uint64_t node, uint64_t digest)
{
    struct digest_seen *seen = track_peer(core, node);
    if (seen != NULL)
        seen->stale_secrets = digest;
}

uint64_t digests_stale_secrets(const struct core *core, uint64_t node)
{
    const size_t place = place_of(core, node);
    return is_at(core, place, node) ? core->digests[place].stale_secrets : 0;
}

uint64_t digests_equal_buckets(const struct core *core, const struct wire_digest *digest)
{
    uint64_t buckets[STORE_BUCKETS_COUNT], equal = 0;
    if (store_digest(core->store, buckets) == digest->root)
        return UINT64_MAX;
    for (size_t i = 0; digest->buckets_count == STORE_BUCKETS_COUNT && i < STORE_BUCKETS_COUNT; i++)
        if (buckets[i] == digest->buckets[i])
            equal |= UINT64_C(1) << i;
    return equal;
}

void digests_forget(struct core *core, uint64_t node)
{
    size_t place = place_of(core, node);
    if (!is_at(core, place, node))
        return;
    core->digests_count--;
    memmove(&core->digests[place], &core->digests[place + 1],
            (core->digests_count - place) * sizeof(core->digests[0]));
}

void digests_seen(const struct core *core, uint64_t node, boot_ms_t *ret_equal_boot_ms,
                  boot_ms_t *ret_differs_boot_ms)
{
    size_t place = place_of(core, node);
    bool known = is_at(core, place, node);
    *ret_equal_boot_ms = known ? core->digests[place].equal_boot_ms : 0;
    *ret_differs_boot_ms = known ? core->digests[place].differs_boot_ms : 0;
}

bool digests_should_spare(const struct core *core, uint64_t node, size_t size_bytes)
{
    struct member_view view;
    boot_ms_t equal_boot_ms, differs_boot_ms;
    if (peer_lacks_state(core, node))
        return true;
    if (size_bytes <= STORE_RESPONSE_BYTES_MAX || !member_find(core->members, node, &view))
        return false;
    /* A peer that has just returned does not know yet how much it has missed, so it cannot have
     * reported that it lacks the state. Large messages would fill its link, and delay the exchange
     * from which it would find out. Spare it until its digest has matched. */
    digests_seen(core, node, &equal_boot_ms, &differs_boot_ms);
    return equal_boot_ms < view.since_boot_ms &&
           core->now.boot_ms < view.since_boot_ms + UNREPORTED_MS;
}

bool core_is_current(const struct core *core)
{
    const boot_ms_t absent_boot_ms = core->commits->majority.absent_boot_ms;
    struct register_quorum voters;
    register_quorum_of(registers_roster(core->registers), false, &voters);
    uint32_t matched = register_quorum_bit(&voters, core->node);
    if (!core_sees_majority(core) || !core->synced || core->transfer.is_behind)
        return false;
    for (size_t i = 0; i < voters.targets_count; i++) {
        boot_ms_t equal_boot_ms, differs_boot_ms;
        digests_seen(core, voters.targets[i], &equal_boot_ms, &differs_boot_ms);
        matched |= (uint32_t)(equal_boot_ms > absent_boot_ms) << i;
    }
    return register_quorum_is_met(&voters, matched) ||
           core->now.boot_ms >= absent_boot_ms + CATCH_UP_MS;
}
