/* Looks up and iterates over assignments, declines and node statuses.
 *
 * Readers normally skip the *stale* assignments of a node that has failed, which is how its slots
 * become vacant. While the controllers wait for that node, an assignment is *awaited*: it keeps its
 * slot, and is shown as not ready. Both are this node's own opinion, and are not replicated. */
#include "src/core/store/records/records.h"

#include <string.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "src/core/store/encoding/brief_cache.h"
#include "store/pod_phase.h"
#include "store/pods.h"
#include "wire/peek.h"

/* Returns true if the record's node is stale. Finished pods are exempt: they keep their slots
 * (proto/placement.md 4). */
static bool has_stale_node(const struct store *store, const struct record *record)
{
    if (record->kind == RECORD_ASSIGNMENT && record->complete)
        return false;
    return record->generation <= node_stale_generation(record_node_at(store, record->node));
}

static bool is_awaited(const struct store *store, const struct record *record)
{
    return record->kind == RECORD_ASSIGNMENT && record->awaited && has_stale_node(store, record);
}

bool record_is_stale(const struct store *store, const struct record *record)
{
    return has_stale_node(store, record) && !is_awaited(store, record);
}

static const struct wire_assignment *shown(const struct store *store, uint32_t id,
                                           struct wire_assignment *space)
{
    static const char reason[] = STORE_REASON_NODE_LOST, message[] = "its node is unreachable";
    const struct wire_assignment *assignment = record_reader_assignment_transient(store, id, space);
    if (!is_awaited(store, record_at(store, id)))
        return assignment;
    if (assignment != space)
        *space = *assignment;
    space->ready = false;
    space->ready_wall_ms = 0;
    space->reason = (struct bytes){(const uint8_t *)reason, sizeof(reason) - 1};
    space->message = (struct bytes){(const uint8_t *)message, sizeof(message) - 1};
    space->cause = CAUSE_NONE;
    return space;
}

/* Returns NULL if the assignment is unknown or released. */
static struct record *find_assignment(const struct store *store, uint64_t node,
                                      const uint8_t pod_uid[static 16])
{
    struct record_probe probe = {.kind = RECORD_ASSIGNMENT, .node = node, .pod_uid = pod_uid};
    uint32_t id = record_find(store, &probe);
    return id != INDEX_NONE && !record_at(store, id)->tombstone ? record_at(store, id) : NULL;
}

bool store_await_assignment(struct store *store, uint64_t node, const uint8_t pod_uid[static 16],
                            bool awaited)
{
    struct record *record = find_assignment(store, node, pod_uid);
    if (record == NULL)
        return false;
    record->wait_ended = !awaited;
    if (record->awaited == awaited)
        return false;
    record->awaited = awaited;
    return has_stale_node(store, record);
}

void store_wake_assignment(struct store *store, uint64_t node, const uint8_t pod_uid[static 16])
{
    struct record *record = find_assignment(store, node, pod_uid);
    if (record != NULL)
        record->passive = false;
}

void store_presume(struct store *store, const struct store_assignment_brief *pod,
                   enum store_presumption presumption)
{
    record_at(store, pod->record)->presumption = presumption & 3;
}

bool store_assignment_is_awaited(const struct store *store, uint64_t node,
                                 const uint8_t pod_uid[static 16])
{
    const struct record *record = find_assignment(store, node, pod_uid);
    return record != NULL && is_awaited(store, record);
}

bool store_assignment_is_stale(const struct store *store, uint64_t node, uint64_t generation)
{
    uint32_t number = record_node_find(store, node);
    if (number == INDEX_NONE)
        return false;
    const struct node *known = record_node_at(store, number);
    return generation <= node_stale_generation(known) || generation < node_floor(store, known);
}

uint64_t store_complete_generation(const struct store *store, uint64_t node)
{
    const uint32_t number = record_node_find(store, node);
    return number != INDEX_NONE ? node_floor(store, record_node_at(store, number)) : 0;
}

void store_each_node(const struct store *store, store_node_visit visit, void *context)
{
    INDEX_FOREACH (id, &store->nodes_by_hash) {
        const struct node *node = record_node_at(store, id);
        uint64_t generation = node->status == NULL ? 0 : node->status->generation;
        if (node_has_records(node) && !visit(context, node_id(node), generation))
            return;
    }
}

/* Moves to `probe`, or behind the cursor `walk->after` if there is one. */
static void walk_seek(struct store_assignments_walk *walk, const struct index *index,
                      struct record_probe probe)
{
    const struct store_assignment_cursor *after = walk->after;
    if (after != NULL)
        probe = (struct record_probe){.kind = RECORD_ASSIGNMENT,
                                      .workload_uid = after->workload_uid,
                                      .ordinal = after->ordinal,
                                      .node = after->node,
                                      .pod_uid = after->pod_uid};
    struct index_at at = index_lower(index, &probe);
    if (after != NULL && index_find(index, &probe) != INDEX_NONE)
        at = index_next(index, at);
    walk->position = index_begin(index, at);
}

/* Remembers where to continue if the store changes. Returns `id`. */
static uint32_t walk_reach(struct store_assignments_walk *walk, uint32_t id)
{
    const struct record *record = record_at(walk->store, id);
    memcpy(walk->last.workload_uid, workload_at(walk->store, record->workload)->uid, 16);
    memcpy(walk->last.pod_uid, record->pod_uid, 16);
    walk->last.ordinal = record->ordinal;
    walk->last.node = node_id(record_node_at(walk->store, record->node));
    walk->after = &walk->last;
    return id;
}

/* Returns the next assignment's ID, or `INDEX_NONE`. */
static uint32_t slot_walk_next(struct store_assignments_walk *walk)
{
    const struct store *store = walk->store;
    const bool has_workload = walk->workload_uid != NULL || walk->slot != NULL;
    struct store_assignment_cursor *last = &walk->last;
    if (!walk->position.has_begun && has_workload) {
        memcpy(last->workload_uid,
               walk->slot != NULL ? walk->slot->workload_uid : walk->workload_uid, 16);
        last->ordinal = walk->slot != NULL ? walk->slot->ordinal : 0;
    }
    if (!index_holds(&store->assignments_by_slot, &walk->position))
        walk_seek(
            walk, &store->assignments_by_slot,
            (struct record_probe){.workload_uid = last->workload_uid, .ordinal = last->ordinal});
    for (uint32_t id;
         (id = index_step(&store->assignments_by_slot, &walk->position)) != INDEX_NONE;) {
        const struct record *record = record_at(store, id);
        if ((has_workload &&
             memcmp(workload_at(store, record->workload)->uid, last->workload_uid, 16) != 0) ||
            (walk->slot != NULL && record->ordinal != last->ordinal))
            break;
        if (record_is_stale(store, record) == walk->is_stale ||
            (walk->with_presumed && (record->presumption == STORE_PRESUMED_SERVING ||
                                     record->presumption == STORE_PRESUMED_RUNNING)))
            return walk_reach(walk, id);
    }
    return INDEX_NONE;
}

const struct wire_assignment *store_next_assignment(struct store_assignments_walk *walk)
{
    const uint32_t id = slot_walk_next(walk);
    return id != INDEX_NONE ? shown(walk->store, id, &walk->assignment) : NULL;
}

const struct store_assignment_brief *store_next_brief(struct store_assignments_walk *walk)
{
    const uint32_t id = slot_walk_next(walk);
    if (id == INDEX_NONE)
        return NULL;
    walk->brief = *brief_cache_get(walk->store, id);
    walk->brief.awaited = is_awaited(walk->store, record_at(walk->store, id));
    walk->brief.wait_ended = record_at(walk->store, id)->wait_ended;
    walk->brief.presumption = has_stale_node(walk->store, record_at(walk->store, id))
                                  ? record_at(walk->store, id)->presumption
                                  : STORE_PRESUMED_NOTHING;
    walk->brief.ready = walk->brief.ready && !walk->brief.awaited;
    return &walk->brief;
}

/* Returns true if the assignment's workload is in the namespace. The index selects workloads by the
 * hash of their namespace, which two names can share, so the name itself must be compared. */
static bool is_in_namespace(const struct wire_assignment *assignment, const char *namespace_name)
{
    struct bytes parts[WORKLOAD_ORDERS_COUNT];
    return workload_key_split(assignment->workload_key, parts) &&
           bytes_equal_string(parts[BY_NAMESPACE], namespace_name);
}

const struct wire_assignment *store_next_pod(struct store_assignments_walk *walk,
                                             const char *namespace_name, bool skips_passive)
{
    const struct store *store = walk->store;
    const uint64_t hash = workload_name_hash(bytes_of_string(namespace_name), 0);
    for (uint32_t id; (id = slot_walk_next(walk)) != INDEX_NONE;) {
        const struct workload *workload = workload_at(store, record_at(store, id)->workload);
        if (namespace_name[0] != '\0' && workload->hashes[BY_NAMESPACE] != hash) {
            if ((workload = workload_next(store, BY_NAMESPACE, hash, workload)) == NULL)
                break;
            walk->after = NULL;
            walk_seek(walk, &store->assignments_by_slot,
                      (struct record_probe){.workload_uid = workload->uid});
        } else if (!skips_passive || !record_at(store, id)->passive) {
            const struct wire_assignment *assignment = shown(store, id, &walk->assignment);
            if (namespace_name[0] == '\0' || is_in_namespace(assignment, namespace_name))
                return assignment;
        }
    }
    return NULL;
}

void store_each_assignment_by_name(const struct store *store, const char *namespace_name,
                                   const char *pod_name, store_assignment_visit visit,
                                   void *context)
{
    const uint64_t namespace_hash = workload_name_hash(bytes_of_string(namespace_name), 0);
    const enum workload_order by = pod_name != NULL ? BY_NAME : BY_NAMESPACE;
    struct bytes prefix = {(const uint8_t *)pod_name,
                           by == BY_NAME ? min_u64(strlen(pod_name), PREFIX_BYTES_MAX) : 1};
    for (; prefix.size_bytes > 0; prefix.size_bytes--) {
        const uint64_t hash =
            by == BY_NAME ? workload_name_hash(prefix, namespace_hash) : namespace_hash;
        for (const struct workload *workload = NULL;
             (workload = workload_next(store, by, hash, workload)) != NULL;)
            STORE_ASSIGNMENTS_FOREACH (assignment, store, .workload_uid = workload->uid)
                if (is_in_namespace(assignment, namespace_name) && !visit(context, assignment))
                    return;
    }
}

size_t store_count_pods_named(const struct store *store, const char *namespace_name,
                              const char *pod_name, size_t workload_name_bytes, uint32_t ordinal)
{
    const uint64_t hash = workload_name_hash(
        (struct bytes){(const uint8_t *)pod_name, min_u64(workload_name_bytes, PREFIX_BYTES_MAX)},
        workload_name_hash(bytes_of_string(namespace_name), 0));
    struct wire_slot slot = {.ordinal = ordinal};
    size_t count = 0;
    for (const struct workload *workload = NULL;
         (workload = workload_next(store, BY_NAME, hash, workload)) != NULL;) {
        memcpy(slot.workload_uid, workload->uid, sizeof(slot.workload_uid));
        STORE_ASSIGNMENTS_FOREACH (assignment, store, .slot = &slot)
            count += bytes_equal_string(assignment->pod_name, pod_name) &&
                     is_in_namespace(assignment, namespace_name);
    }
    return count;
}

/* Returns the ID of the node's next assignment, stale or not, or `INDEX_NONE`. */
static uint32_t node_walk_next(struct store_assignments_walk *walk)
{
    const struct index *index = &walk->store->records_by_node;
    const struct record_probe probe = {.node = walk->node, .kind = RECORD_ASSIGNMENT};
    if (!index_holds(index, &walk->position))
        walk_seek(walk, index, probe);
    for (uint32_t id; (id = index_step(index, &walk->position)) != INDEX_NONE;) {
        const struct record *record = record_at(walk->store, id);
        if (record->kind != RECORD_ASSIGNMENT ||
            node_id(record_node_at(walk->store, record->node)) != walk->node)
            break;
        if (!record->tombstone)
            return walk_reach(walk, id);
    }
    return INDEX_NONE;
}

const struct wire_assignment *store_next_of_node(struct store_assignments_walk *walk)
{
    const uint32_t id = node_walk_next(walk);
    return id != INDEX_NONE ? record_reader_assignment_transient(walk->store, id, &walk->assignment)
                            : NULL;
}

const struct wire_assignment *store_next_pod_of_node(struct store_assignments_walk *walk)
{
    for (uint32_t id; (id = node_walk_next(walk)) != INDEX_NONE;)
        if (!record_at(walk->store, id)->passive)
            return record_reader_assignment_transient(walk->store, id, &walk->assignment);
    return NULL;
}

void store_each_workload_of_node(const struct store *store, uint64_t node,
                                 store_workload_visit visit, void *context)
{
    struct store_assignments_walk walk = {.store = store, .node = node};
    for (uint32_t id; (id = node_walk_next(&walk)) != INDEX_NONE;)
        visit(context, workload_at(store, record_at(store, id)->workload)->uid,
              record_at(store, id)->ordinal);
}

static bool has_fresh_assignment(const struct store *store, uint64_t node,
                                 const uint8_t pod_uid[static 16])
{
    const struct record *record = find_assignment(store, node, pod_uid);
    return record != NULL && !record_is_stale(store, record);
}

const struct wire_assignment *store_assignment_of_pod(const struct store *store,
                                                      const uint8_t pod_uid[static 16])
{
    uint64_t found = 0;
    struct index_at at = index_first();
    if (has_fresh_assignment(store, store->config.node, pod_uid))
        return store_assignment(store, store->config.node, pod_uid);
    for (uint32_t number; (number = index_get(&store->nodes_by_hash, at)) != INDEX_NONE;
         at = index_next(&store->nodes_by_hash, at)) {
        const struct node *node = record_node_at(store, number);
        if (node->more != NULL && node->more->id > found &&
            has_fresh_assignment(store, node->more->id, pod_uid))
            found = node->more->id;
    }
    return found != 0 ? store_assignment(store, found, pod_uid) : NULL;
}

static enum wire_pod_phase shared_phase_of(const struct store *store, const struct record *record)
{
    enum wire_pod_phase phase = WIRE_POD_PHASE_PENDING;
    bool is_separate = false;
    struct wire_peek peek = wire_peek_map(record_tail(store, record));
    for (uint32_t key; (key = wire_peek_key(&peek)) != 0;) {
        if (key == 29) /* Keys of message.assignment in proto/gossip.toml. */
            phase = (enum wire_pod_phase)wire_peek_unsigned(&peek);
        else if (key == 31)
            is_separate = wire_peek_bytes(&peek).size_bytes > 0;
        else
            wire_peek_skip(&peek);
    }
    /* If two nodes start a pod with the same UID, the loser continues under a separate UID
     * (docs/adr/0181), and its end does not end the shared one. But clients may have seen it run
     * under the shared UID, whose phase must not go back even if the winner is still Pending. Once
     * it has run, it therefore counts as Running. */
    return is_separate && phase != WIRE_POD_PHASE_PENDING ? WIRE_POD_PHASE_RUNNING : phase;
}

struct store_pod_phase store_pod_phase(const struct store *store, const uint8_t pod_uid[static 16])
{
    struct store_pod_phase latest = {.phase = WIRE_POD_PHASE_PENDING};
    INDEX_FOREACH (number, &store->nodes_by_hash) {
        const struct record_probe probe = {.kind = RECORD_ASSIGNMENT,
                                           .node = node_id(record_node_at(store, number)),
                                           .pod_uid = pod_uid};
        const uint32_t id = record_find(store, &probe);
        const enum wire_pod_phase phase =
            id != INDEX_NONE ? shared_phase_of(store, record_at(store, id)) : latest.phase;
        if (phase > latest.phase)
            latest = (struct store_pod_phase){phase, probe.node};
    }
    return latest;
}

const struct wire_assignment *store_assignment_of_brief(const struct store *store,
                                                        const struct store_assignment_brief *brief,
                                                        struct wire_assignment *space)
{
    return shown(store, brief->record, space);
}

const struct wire_assignment *store_last_assignment(const struct store *store, uint64_t node,
                                                    const uint8_t pod_uid[static 16])
{
    struct record_probe probe = {.kind = RECORD_ASSIGNMENT, .node = node, .pod_uid = pod_uid};
    uint32_t id = record_find(store, &probe);
    return id != INDEX_NONE ? record_reader_assignment(store, id) : NULL;
}

const struct wire_assignment *store_assignment(const struct store *store, uint64_t node,
                                               const uint8_t pod_uid[static 16])
{
    const struct wire_assignment *last = store_last_assignment(store, node, pod_uid);
    return last != NULL && last->state != WIRE_ASSIGNMENT_STATE_RELEASED ? last : NULL;
}

void store_each_decline_of_slot(const struct store *store, struct instant now,
                                const struct wire_slot *slot, store_decline_visit visit,
                                void *context)
{
    struct record_probe probe = {.workload_uid = slot->workload_uid, .ordinal = slot->ordinal};
    struct index_at at = index_lower(&store->declines_by_slot, &probe);
    for (uint32_t id; (id = index_get(&store->declines_by_slot, at)) != INDEX_NONE;
         at = index_next(&store->declines_by_slot, at)) {
        const struct record *record = record_at(store, id);
        if (memcmp(workload_at(store, record->workload)->uid, slot->workload_uid, 16) != 0 ||
            record->ordinal != slot->ordinal)
            return;
        const struct timer *timer = slab_at(&store->timers, record->timer);
        bool active = timer->due_boot_ms > now.boot_ms && !record_is_stale(store, record);
        if (active && !visit(context, record_reader_decline(store, id), timer->due_boot_ms))
            return;
    }
}

uint64_t store_node_seq(const struct store *store, uint64_t node, uint64_t generation)
{
    uint64_t newest_generation = 0, newest_seq = 0;
    uint32_t number = record_node_find(store, node);
    if (number != INDEX_NONE)
        node_newest(record_node_at(store, number), &newest_generation, &newest_seq);
    return newest_generation == generation ? newest_seq : 0;
}

/* Returns the node's index if its status is known, otherwise `SLAB_NONE`. */
static uint32_t node_with_status(const struct store *store, uint64_t node)
{
    uint32_t number = record_node_find(store, node);
    bool known = number != INDEX_NONE && record_node_at(store, number)->status != NULL;
    return known ? number : SLAB_NONE;
}

const struct wire_node_status *store_node_status(const struct store *store, uint64_t node)
{
    uint32_t number = node_with_status(store, node);
    return number == SLAB_NONE ? NULL : record_reader_status(store, number);
}

const struct wire_node_status *store_node_status_transient(const struct store *store, uint64_t node,
                                                           struct wire_node_status *space)
{
    uint32_t number = node_with_status(store, node);
    return number == SLAB_NONE ? NULL : record_reader_status_transient(store, number, space);
}
