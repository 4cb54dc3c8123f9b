/* The gossip queue, which spreads updates to all members (proto/gossip.md 8).
 *
 * The method is the infection-style dissemination of SWIM 4.1. A node that learns something new
 * queues it, sends it to random members a limited number of times, and then drops it. Each receiver
 * to which it is new does the same, so it reaches N members in O(log N) hops. When a packet cannot
 * hold all updates, those that have been sent least often go first. Delivery is only very likely,
 * and anti-entropy repairs the rest, so the queue may also drop updates when it is full.
 *
 * The queue differs from the paper in four ways:
 *
 * - SWIM only piggybacks updates on pings and acks. That is too slow for the state of a cluster:
 *   memberlist was measured at 6 to 13 updates per second. Here a new update is also sent within
 *   milliseconds in dedicated packets, to `GOSSIP_FANOUT` members, and again every 50 ms until it
 *   has been sent often enough. Each such round is called a *flush* (8.3).
 * - There are two classes of updates, membership and state, each with its own queue, or *lane*.
 *   Each may use half of every packet, and whatever the other leaves. A large rollout thus cannot
 *   delay a refutation, and failures cannot starve the state.
 * - Within a class, updates that have been sent equally often are ordered by fair queueing over the
 *   origins that the caller names, so that a busy origin delays only itself (lane.c).
 * - Every member receives each update about ten times. That is costly during a *storm*, which is
 *   more than 100 state updates per second. A state update is then sent in full only three times,
 *   and afterward as a *hint*: its key and version, which a member that lacks it can request (8.2).
 *
 * The queue does not interpret updates or know the members. The caller decides what is new, and
 * chooses the targets. In a cluster of more than eight members, writers distribute most records in
 * batches instead (batches.c). */
#include "gossip/gossip.h"

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/core/gossip/queue.h"

#define UPDATES_MAX_DEFAULT  8192u
#define BYTES_MAX_DEFAULT    ((size_t)16 << 20)
#define COALESCE_MS_DEFAULT  10u /* Long enough to batch related changes, too short to notice. */
#define ROUND_GAP_MS_DEFAULT 50u /* Longer than a short burst of packet loss. */
/* More than `STORM_UPDATES` state updates per window, or 100 per second, is a storm. */
#define STORM_WINDOW_MS 250u
#define STORM_UPDATES   25u
/* During a storm, each update is sent in full this many times (fewer if a duplicate arrives), and
 * then only as a hint. With 3, one member in twenty misses it and must request it. That costs less
 * than further full transmissions to everyone. */
#define STORM_FULL 3
/* Multiplies the coalescing time during a storm, so that packets are fuller. */
#define STORM_COALESCE 2
/* The approximate size of an encoded hint. An update that is no larger is always sent in full. */
#define HINT_BYTES 40
/* When an update does not fit in the rest of a packet, a later and smaller one may. The search ends
 * after this many misses, so that filling a packet does not scan the whole queue. */
#define SKIP_MAX 32

struct gossip *gossip_new(const struct gossip_config *config)
{
    struct gossip *gossip = MEM_NEW(struct gossip);
    gossip->config = *config;
    if (gossip->config.updates_max == 0)
        gossip->config.updates_max = UPDATES_MAX_DEFAULT;
    if (gossip->config.bytes_max == 0)
        gossip->config.bytes_max = BYTES_MAX_DEFAULT;
    if (gossip->config.coalesce_ms == 0)
        gossip->config.coalesce_ms = COALESCE_MS_DEFAULT;
    if (gossip->config.round_gap_ms == 0)
        gossip->config.round_gap_ms = ROUND_GAP_MS_DEFAULT;
    gossip->due_boot_ms = BOOT_MS_NEVER;
    return gossip;
}

void gossip_clear(struct gossip *gossip)
{
    for (int class = 0; class < GOSSIP_CLASS_COUNT; class++)
        lane_clear(&gossip->lanes[class]);
    gossip->due_boot_ms = BOOT_MS_NEVER;
}

void gossip_free(struct gossip *gossip)
{
    if (gossip == NULL)
        return;
    gossip_clear(gossip);
    mem_free(gossip);
}

/* Returns ceil(log2(n)) for n >= 1. */
static uint32_t log2_up(size_t n)
{
    uint32_t result = 0;
    while (((size_t)1 << result) < n)
        result++;
    return result;
}

/* See proto/gossip.md 8.2. With k transmissions per member, an update misses a member with
 * probability at most e^-k. So k = ln N + 7 gives one miss per thousand updates, which anti-entropy
 * repairs. Small clusters need fewer, because each flush reaches most members. Membership updates
 * get 2 log2 N, because refutations must arrive within 600 ms. */
uint32_t gossip_transmissions(enum gossip_class class, size_t members_count)
{
    uint32_t doublings = log2_up(members_count + 1);
    uint32_t count = 2 * doublings;
    uint32_t enough = 6 + (3 * doublings + 3) / 4;
    if (class == GOSSIP_STATE && count > enough)
        count = enough;
    return count > GOSSIP_FANOUT ? count : GOSSIP_FANOUT;
}

/* ---- Storms */

/* Adds `entry`, a number of new state updates, to the count that detects a storm. First starts a
 * new counting window if the current one has ended. */
static void watch_for_storms(struct gossip *gossip, boot_ms_t now_boot_ms, uint32_t entry)
{
    struct storm *storm = &gossip->storm;
    if (now_boot_ms >= storm->since_boot_ms + STORM_WINDOW_MS) {
        bool next = now_boot_ms < storm->since_boot_ms + 2 * STORM_WINDOW_MS;
        storm->updates_before = next ? storm->updates : 0;
        storm->updates = 0;
        storm->since_boot_ms = now_boot_ms;
    }
    storm->updates += entry;
}

static bool is_storm(const struct storm *storm)
{
    return storm->updates > STORM_UPDATES || storm->updates_before > STORM_UPDATES;
}

bool gossip_in_storm(const struct gossip *gossip, struct instant now)
{
    return now.boot_ms < gossip->storm.since_boot_ms + 2 * STORM_WINDOW_MS &&
           is_storm(&gossip->storm);
}

/* Returns true if the update's remaining transmissions may be hints. That requires a storm, and a
 * state update that peers can request and that is larger than its hint. */
static bool becomes_hint(const struct gossip *gossip, const struct update *update)
{
    return update->class == GOSSIP_STATE && update->may_hint && !update->hinted &&
           update->size_bytes > HINT_BYTES && update->size_bytes <= GOSSIP_SMALL_BYTES_MAX &&
           is_storm(&gossip->storm);
}

static bool has_capacity(const struct gossip *gossip, const struct lane *lane, size_t size_bytes)
{
    return lane->count + 1 <= gossip->config.updates_max / GOSSIP_CLASS_COUNT &&
           lane->bytes + size_bytes <= gossip->config.bytes_max / GOSSIP_CLASS_COUNT;
}

/* Drops queued updates until a new one fits. Those that have been sent most often go first, because
 * other members are most likely to have them. Returns false if the new update would itself be the
 * last to be sent, and should be dropped instead. */
static bool evict_for(struct gossip *gossip, struct lane *lane, uint64_t origin, size_t size_bytes)
{
    while (!has_capacity(gossip, lane, size_bytes)) {
        struct update *worst = lane_worst(lane);
        if (worst == NULL ||
            (worst->sent == 0 && worst->tag <= lane_next_tag(lane, origin, size_bytes)))
            return false;
        lane_drop(lane, worst);
        gossip->stats.dropped++;
    }
    return true;
}

/* Drops the queued updates that a new one makes obsolete: the one with the same key and variant, or
 * all with that key if `variant` is 0. */
static void supersede(struct gossip *gossip, struct lane *lane, uint64_t key, uint64_t variant)
{
    struct update *update = lane_first_of_key(lane, key);
    while (update != NULL && update->key == key) {
        struct update *next = RB_NEXT(gossip_by_key, &lane->by_key, update);
        if (variant == 0 || update->variant == variant) {
            lane_drop(lane, update);
            gossip->stats.superseded++;
        }
        update = next;
    }
}

/* Returns when to flush a new update. After an idle period it is sent almost at once, so that three
 * hops take under 30 ms. Otherwise it waits until `coalesce_ms` after the last flush, so that
 * updates in quick succession share packets. */
static boot_ms_t update_due(const struct gossip *gossip, struct instant now,
                            enum gossip_class class)
{
    bool storm = class == GOSSIP_STATE && is_storm(&gossip->storm);
    boot_ms_t soon = now.boot_ms + gossip->config.coalesce_ms / 5;
    boot_ms_t next =
        gossip->flushed_boot_ms + gossip->config.coalesce_ms * (storm ? STORM_COALESCE : 1);
    return gossip->flushed_boot_ms == 0 || next < soon ? soon : next;
}

enum gossip_verdict gossip_enqueue(struct gossip *gossip, struct instant now,
                                   const struct gossip_entry *entry)
{
    ASSERT(entry->class < GOSSIP_CLASS_COUNT && entry->message.size_bytes > 0);
    struct lane *lane = &gossip->lanes[entry->class];
    supersede(gossip, lane, entry->key, entry->variant);
    if (!evict_for(gossip, lane, entry->origin, entry->message.size_bytes)) {
        gossip->stats.dropped++;
        return GOSSIP_DROPPED;
    }
    (void)lane_add(lane, ++gossip->sequence, entry);
    boot_ms_t due =
        entry->wait_ms > 0 ? now.boot_ms + entry->wait_ms : update_due(gossip, now, entry->class);
    if (due < gossip->due_boot_ms)
        gossip->due_boot_ms = due;
    watch_for_storms(gossip, now.boot_ms, entry->class == GOSSIP_STATE);
    gossip->stats.queued++;
    return GOSSIP_QUEUED;
}

/* ---- Sending */

/* Counts one transmission of an update, and frees the update if that was its last. */
static void count_sent(struct gossip *gossip, struct lane *lane, struct update *update,
                       size_t members_count)
{
    gossip->stats.sent++;
    update->pass = gossip->pass;
    lane_sent(lane, update);
    if (gossip->config.sends_once ||
        update->sent >= gossip_transmissions(update->class, members_count)) {
        lane_drop(lane, update);
        gossip->stats.finished++;
    } else if (update->sent >= STORM_FULL && becomes_hint(gossip, update)) {
        lane_hint(lane, update);
    }
}

void gossip_heard_again(struct gossip *gossip, enum gossip_class class, uint64_t key)
{
    struct lane *lane = &gossip->lanes[class];
    struct update *update = lane_first_of_key(lane, key);
    if (update != NULL && becomes_hint(gossip, update))
        lane_hint(lane, update);
}

void gossip_batched(struct gossip *gossip, struct instant now, uint64_t key, struct bytes message)
{
    struct lane *lane = &gossip->lanes[GOSSIP_STATE];
    struct update *update = lane_first_of_key(lane, key);
    /* An update that is in the queue was already counted toward a storm when it was added. */
    if (update != NULL && bytes_equal((struct bytes){update->message, update->size_bytes}, message))
        lane_drop(lane, update);
    else
        watch_for_storms(gossip, now.boot_ms, 1);
}

size_t gossip_hints(struct gossip *gossip, struct gossip_hint *ret_hints, size_t hints_max,
                    size_t members_count)
{
    struct lane *lane = &gossip->lanes[GOSSIP_STATE];
    struct update *update = RB_MIN(gossip_by_order, &lane->hints);
    size_t count = 0;
    gossip->pass++;
    while (update != NULL && count < hints_max) {
        struct update *next = RB_NEXT(gossip_by_order, &lane->hints, update);
        if (update->pass != gossip->pass) {
            ret_hints[count++] = (struct gossip_hint){update->key, update->high, update->low};
            count_sent(gossip, lane, update, members_count);
        }
        update = next;
    }
    gossip->stats.hinted += count;
    return count;
}

/* Appends updates of one class until the packet reaches `limit_bytes`. */
static size_t fill_from(struct gossip *gossip, enum gossip_class class, struct buf *packet,
                        size_t limit_bytes, size_t members_count)
{
    struct lane *lane = &gossip->lanes[class];
    struct update *update = RB_MIN(gossip_by_order, &lane->small);
    size_t appended = 0, skipped = 0;
    while (update != NULL && skipped < SKIP_MAX) {
        struct update *next = RB_NEXT(gossip_by_order, &lane->small, update);
        if (update->pass != gossip->pass) {
            if (packet->size_bytes + update->size_bytes <= limit_bytes) {
                buf_append(packet, update->message, update->size_bytes);
                count_sent(gossip, lane, update, members_count);
                appended++;
            } else {
                skipped++;
            }
        }
        update = next;
    }
    return appended;
}

size_t gossip_fill(struct gossip *gossip, struct buf *packet, size_t packet_bytes_max,
                   size_t members_count, bool fresh_target)
{
    if (fresh_target)
        gossip->pass++;
    if (members_count < 2 || packet->size_bytes >= packet_bytes_max)
        return 0;
    /* Membership gets up to half of the free space, state gets all that remains, and membership
     * then gets whatever state has left. */
    size_t half = packet->size_bytes + (packet_bytes_max - packet->size_bytes) / 2;
    size_t appended = fill_from(gossip, GOSSIP_SYSTEM, packet, half, members_count);
    appended += fill_from(gossip, GOSSIP_STATE, packet, packet_bytes_max, members_count);
    appended += fill_from(gossip, GOSSIP_SYSTEM, packet, packet_bytes_max, members_count);
    return appended;
}

void gossip_fill_system(struct gossip *gossip, struct buf *packet, size_t packet_bytes_max,
                        size_t members_count)
{
    gossip->pass++;
    if (members_count >= 2)
        (void)fill_from(gossip, GOSSIP_SYSTEM, packet, packet_bytes_max, members_count);
}

bool gossip_take_large(struct gossip *gossip, struct buf *ret_message)
{
    for (int i = 0; i < GOSSIP_CLASS_COUNT; i++) {
        enum gossip_class class = gossip->large_turn;
        gossip->large_turn = (enum gossip_class)((class + 1) % GOSSIP_CLASS_COUNT);
        struct lane *lane = &gossip->lanes[class];
        struct update *update = RB_MIN(gossip_by_order, &lane->large);
        if (update == NULL)
            continue;
        buf_append(ret_message, update->message, update->size_bytes);
        lane_sent(lane, update);
        lane_drop(lane, update);
        gossip->stats.sent++;
        gossip->stats.finished++;
        return true;
    }
    return false;
}

bool gossip_flush_due(const struct gossip *gossip, struct instant now)
{
    return gossip->due_boot_ms <= now.boot_ms;
}

void gossip_flushed(struct gossip *gossip, struct instant now, size_t members_count)
{
    size_t count = 0;
    gossip->flushed_boot_ms = now.boot_ms;
    watch_for_storms(gossip, now.boot_ms, 0);
    if (members_count < 2)
        gossip_clear(gossip);
    for (int class = 0; class < GOSSIP_CLASS_COUNT; class++)
        count += gossip->lanes[class].count;
    gossip->due_boot_ms = count > 0 ? now.boot_ms + gossip->config.round_gap_ms : BOOT_MS_NEVER;
}

boot_ms_t gossip_deadline(const struct gossip *gossip)
{
    return gossip->due_boot_ms;
}

void gossip_stats(const struct gossip *gossip, struct gossip_stats *ret_stats)
{
    *ret_stats = gossip->stats;
    for (int class = 0; class < GOSSIP_CLASS_COUNT; class++) {
        ret_stats->updates_count[class] = gossip->lanes[class].count;
        ret_stats->bytes[class] = gossip->lanes[class].bytes;
    }
}

void gossip_validate(const struct gossip *gossip)
{
    /* The tree macros do not accept const. */
    struct gossip *inside = (struct gossip *)(uintptr_t)gossip;
    bool empty = true;
    for (int class = 0; class < GOSSIP_CLASS_COUNT; class++) {
        struct lane *lane = &inside->lanes[class];
        ASSERT(lane->count <= gossip->config.updates_max / GOSSIP_CLASS_COUNT);
        ASSERT(lane->bytes <= gossip->config.bytes_max / GOSSIP_CLASS_COUNT);
        lane_validate(lane, (enum gossip_class)class);
        empty = empty && lane->count == 0;
    }
    ASSERT(empty || gossip->due_boot_ms != BOOT_MS_NEVER);
}
