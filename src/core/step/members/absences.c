/* Stores which nodes are absent, since when, and which pods they had.
 *
 * Without that, a restarted agent would take a dead node for one that has not responded yet, and
 * send requests to its pods. Each wait for it would begin again. If all agents restarted, nobody
 * would know its pods, and its Jobs would run a second time at once.
 *
 * The records are evidence, not a verdict. The agent replaces nothing before it has tried to reach
 * the node itself, and no lease depends on them. */
#include "src/core/step/members/absences.h"

#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/step/members/members.h"
#include "store/pods.h"

/* The list starts with the wall time, and a byte that says whether waits were running. Each node
 * then has the five fields of `struct member_absence`, in 8 bytes each. */
#define LIST_KEY          EFFECT_META_PREFIX "absences"
#define LIST_HEADER_BYTES 9
#define LIST_ENTRY_BYTES  40
/* The key ends with the node's ID. The value has its unfinished assignments, as messages. */
#define PODS_PREFIX EFFECT_META_PREFIX "absent-pods/"

/* How much of this agent's own downtime counts toward the absence of another node. If none counted,
 * each restart would extend the waits for that node. If all of it counted, a long downtime would
 * end those waits, although the node may have been back meanwhile.
 *
 * The next agent cannot tell when this one stopped, so it counts the time since the last write of
 * the list, up to a limit. This agent rewrites the list four times within that limit. The limit
 * grows with the absence, so that a node that is gone for good causes almost no writes. */
#define DOWNTIME_MS_MIN     20000
#define WRITES_PER_DOWNTIME 4

static uint64_t downtime_ms_max(uint64_t silent_ms)
{
    return max_u64(DOWNTIME_MS_MIN, silent_ms / 4);
}

static bool is_absent(const struct member_view *view)
{
    return view->status == MEMBER_DEAD && (view->evictable || view->is_presumed_dead);
}

static bool is_absent_node(const struct core *core, uint64_t node)
{
    struct member_view view;
    return member_find(core->members, node, &view) && is_absent(&view);
}

void absences_fini(struct absences *absences)
{
    buf_fini(&absences->stored_list);
    buf_fini(&absences->stored_pods);
    mem_free(absences->changed_nodes);
}

/* ---- Restoring */

void absences_restore(struct absences *absences, struct bytes key, struct bytes payload)
{
    if (bytes_equal_string(key, LIST_KEY))
        buf_append_bytes(&absences->stored_list, payload);
    if (!bytes_have_prefix(key, PODS_PREFIX) || key.size_bytes != sizeof(PODS_PREFIX) - 1 + 8)
        return;
    buf_append(&absences->stored_pods, key.data + key.size_bytes - 8, 8);
    buf_append_be(&absences->stored_pods, payload.size_bytes, 8);
    buf_append_bytes(&absences->stored_pods, payload);
}

void absences_start(struct core *core)
{
    struct absences *absences = &core->absences;
    const struct bytes list = bytes_of_buf(&absences->stored_list);
    for (size_t at = LIST_HEADER_BYTES; at + LIST_ENTRY_BYTES <= list.size_bytes;
         at += LIST_ENTRY_BYTES) {
        const uint8_t *entry = list.data + at;
        const uint64_t silent_ms = load_be(entry + 24, 8);
        const uint64_t downtime_ms =
            min_u64(core->now.wall_ms - min_u64(core->now.wall_ms, load_be(list.data, 8)),
                    downtime_ms_max(silent_ms));
        const struct member_absence absence = {.node = load_be(entry, 8),
                                               .generation = load_be(entry + 8, 8),
                                               .incarnation = (uint32_t)load_be(entry + 16, 8),
                                               .silent_ms = silent_ms + downtime_ms,
                                               .waited_ms = load_be(entry + 32, 8) +
                                                            (list.data[8] != 0 ? downtime_ms : 0)};
        member_restore_absence(core->members, &absence, &core->member_output);
    }
    struct member_stats stats;
    member_stats(core->members, &stats);
    absences->has_all_peers = stats.dead_count > 0 && stats.unknown_count == 0;
    /* If a list is on disk, set a hash that no real list has, so that it is rewritten or
     * deleted. */
    absences->list_hash = list.size_bytes > 0;
    buf_fini(&absences->stored_list);
}

static void load_pods_of(struct core *core, uint64_t node, struct bytes pods,
                         void (*apply)(struct core *, const struct wire_message *))
{
    struct wire_message message;
    size_t size_bytes = 0;
    for (size_t at = 0; at < pods.size_bytes; at += size_bytes) {
        const struct bytes rest = {pods.data + at, pods.size_bytes - at};
        wire_arena_reset(&core->arena);
        if (wire_message_decode(rest, &core->arena, &message, &size_bytes) != WIRE_OK ||
            message.type != WIRE_MESSAGE_ASSIGNMENT || message.as.assignment.node != node)
            return;
        apply(core, &message);
    }
}

void absences_load_pods(struct core *core,
                        void (*apply)(struct core *core, const struct wire_message *assignment))
{
    const struct bytes all = bytes_of_buf(&core->absences.stored_pods);
    for (size_t at = 0; at < all.size_bytes;) {
        const uint64_t node = load_be(all.data + at, 8);
        const struct bytes pods = {all.data + at + 16, load_be(all.data + at + 8, 8)};
        if (is_absent_node(core, node))
            load_pods_of(core, node, pods, apply);
        else
            absences_pods_changed(core, node);
        at += 16 + pods.size_bytes;
    }
    buf_fini(&core->absences.stored_pods);
}

/* ---- Storing */

void absences_pods_changed(struct core *core, uint64_t node)
{
    struct absences *absences = &core->absences;
    for (size_t i = 0; i < absences->changed_count; i++)
        if (absences->changed_nodes[i] == node)
            return;
    MEM_GROW(absences->changed_nodes, absences->changed_count, absences->changed_capacity);
    absences->changed_nodes[absences->changed_count++] = node;
}

static void store_pods(struct core *core, uint64_t node)
{
    buf_auto_t key = BUF_INIT, pods = BUF_INIT;
    buf_append_text(&key, PODS_PREFIX);
    buf_append_be(&key, node, 8);
    if (is_absent_node(core, node))
        STORE_NODE_PODS_FOREACH (assignment, core->store, node)
            wire_put_assignment(&pods, assignment);
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_META, bytes_of_buf(&key),
                    bytes_of_buf(&pods));
}

static void store_list(struct core *core)
{
    struct absences *absences = &core->absences;
    const bool is_listening = core->side.state != SIDE_MINORITY;
    uint64_t hash = 0, youngest_ms = UINT64_MAX;
    buf_auto_t list = BUF_INIT;
    buf_append_be(&list, core->now.wall_ms, 8);
    buf_append_byte(&list, is_listening);
    MEMBERS_FOREACH (view, core->members) {
        if (!is_absent(&view))
            continue;
        const uint64_t silent_ms = core->now.boot_ms - view.since_boot_ms;
        const uint64_t fields[] = {view.node, view.record->generation, view.record->incarnation,
                                   silent_ms, view.waited_ms};
        for (size_t i = 0; i < LIST_ENTRY_BYTES / 8; i++)
            buf_append_be(&list, fields[i], 8);
        hash = hash64(fields, 3 * sizeof(fields[0]), hash + is_listening);
        youngest_ms = min_u64(youngest_ms, silent_ms);
    }
    absences->revision = member_revision(core->members);
    if (hash == absences->list_hash && (hash == 0 || core->now.boot_ms < absences->refresh_boot_ms))
        return;
    absences->list_hash = hash;
    absences->refresh_boot_ms =
        core->now.boot_ms + downtime_ms_max(youngest_ms) / WRITES_PER_DOWNTIME;
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_META,
                    bytes_of_string(LIST_KEY),
                    (struct bytes){list.data, hash != 0 ? list.size_bytes : 0});
}

/* Writes what has changed, with the pods of one node in each step. The list of absent nodes is
 * written after the pods, so that a crash never leaves a node in the list without its pods. No
 * timer is set for refreshing the list, because probes cause several steps per second anyway. */
void absences_settle(struct core *core)
{
    struct absences *absences = &core->absences;
    if (absences->changed_count > 0)
        store_pods(core, absences->changed_nodes[--absences->changed_count]);
    if (absences->changed_count == 0 && core->evictable_nodes.count == 0 &&
        (absences->revision != member_revision(core->members) ||
         (absences->list_hash != 0 && core->now.boot_ms >= absences->refresh_boot_ms)))
        store_list(core);
}

boot_ms_t absences_deadline(const struct core *core)
{
    return core->absences.changed_count > 0 ? core->now.boot_ms : BOOT_MS_NEVER;
}
