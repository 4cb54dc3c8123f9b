/* Orders the live members for a key by rendezvous hashing (proto/commits.md 2). The first is the
 * key's coordinator. Nodes that agree on the members compute the same order without exchanging a
 * message, and a node that joins or fails changes the coordinator only of its own share of the
 * keys. */
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "model/object/status_register.h"
#include "shoal/coordinator.h"
#include "src/core/step/members/members.h"
#include "src/core/step/writes/commits.h"

const char *coordinator_key_text(struct bytes key, char text[static WIRE_OBJECT_KEY_BYTES_MAX + 1])
{
    static_assert(WIRE_COMMIT_KEY_BYTES_MAX == WIRE_OBJECT_KEY_BYTES_MAX &&
                      WIRE_COMMIT_COMPANION_BYTES_MAX == WIRE_OBJECT_KEY_BYTES_MAX &&
                      WIRE_STORED_QUERY_KEY_BYTES_MAX == WIRE_OBJECT_KEY_BYTES_MAX &&
                      WIRE_STORED_QUERY_COMPANION_BYTES_MAX == WIRE_OBJECT_KEY_BYTES_MAX,
                  "every key must fit");
    if (key.size_bytes == 0)
        return NULL;
    memcpy(text, key.data, key.size_bytes);
    text[key.size_bytes] = '\0';
    return text;
}

const char *coordinator_object_key(const char *key, const char *companion_key)
{
    return companion_key != NULL && model_status_is_key(key) ? companion_key : key;
}

static uint64_t seed_of(const char *key, const char *companion_key)
{
    key = coordinator_object_key(key, companion_key);
    return hash64_string(key, 0);
}

#define SCORE_PERMANENT (UINT64_C(1) << 63)

/* Returns the member's score for a key; the highest comes first. Temporary nodes may vanish and
 * nodes behind NAT are harder to reach, so they come last and second to last. Both properties are
 * taken from the member's record rather than from this node's observations, so that nodes with the
 * same view hash compute the same order. */
static uint64_t score_of(uint64_t seed, const struct member_view *view)
{
    return (view->record->temporary ? 0 : SCORE_PERMANENT) |
           (uint64_t)!view->record->behind_nat << 62 | hash64_pair(seed, view->node) >> 2;
}

static bool may_coordinate(const struct core *core, const struct member_view *view)
{
    return (view->self || is_live_status(view->status)) && !peer_lacks_streams(core, view->node);
}

/* If every live member lacks streams, none is a better coordinator than another. */
static bool may_any_coordinate(const struct core *core)
{
    MEMBERS_FOREACH (view, core->members)
        if (may_coordinate(core, &view))
            return true;
    return false;
}

struct preference_list coordinator_list(const struct core *core, const char *key,
                                        const char *companion_key)
{
    struct preference_list list = {.count = 0};
    uint64_t scores[PREFERRED_MAX] = {0};
    const bool has_choice = may_any_coordinate(core);
    const uint64_t seed = seed_of(key, companion_key);
    MEMBERS_FOREACH (view, core->members) {
        if (has_choice ? !may_coordinate(core, &view) : !view.self && !is_live_status(view.status))
            continue;
        uint64_t score = score_of(seed, &view);
        size_t at = list.count;
        list.count += list.count < PREFERRED_MAX;
        for (; at > 0 && scores[at - 1] < score; at--) {
            if (at < PREFERRED_MAX) {
                scores[at] = scores[at - 1];
                list.nodes[at] = list.nodes[at - 1];
            }
        }
        if (at < PREFERRED_MAX) {
            scores[at] = score;
            list.nodes[at] = (struct preferred){view.node, view.record->generation};
        }
    }
    ASSERT(list.count > 0);
    /* A write waits for the nodes in its list, and a temporary node may vanish at any time. Drop
     * the temporary nodes, unless there are no others. */
    while ((scores[list.count - 1] & SCORE_PERMANENT) != (scores[0] & SCORE_PERMANENT))
        list.count--;
    list.preferred_count = list.count;
    return list;
}

unsigned int coordinator_position(const struct preference_list *list, uint64_t node)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->nodes[i].node == node)
            return 1u << i;
    return 0;
}

/* Every node knows of a member that has been live for this long. */
#define ESTABLISHED_MS 5000
#define ARRIVALS_MAX   4096

static bool is_recent(const struct core *core, const struct arrival *arrival)
{
    return core->now.boot_ms < arrival->boot_ms + ESTABLISHED_MS;
}

static void note_arrival(struct core *core, uint64_t node)
{
    struct commits *commits = core->commits;
    size_t kept_count = 0;
    for (size_t i = commits->arrivals_count == ARRIVALS_MAX; i < commits->arrivals_count; i++)
        if (is_recent(core, &commits->arrivals[i]))
            commits->arrivals[kept_count++] = commits->arrivals[i];
    commits->arrivals_count = kept_count;
    MEM_GROW(commits->arrivals, commits->arrivals_count, commits->arrivals_capacity);
    commits->arrivals[commits->arrivals_count++] = (struct arrival){node, core->now.boot_ms};
}

static bool has_just_arrived(const struct core *core, uint64_t node)
{
    const struct arrival *arrivals = core->commits->arrivals;
    for (size_t i = core->commits->arrivals_count; i-- > 0 && is_recent(core, &arrivals[i]);)
        if (arrivals[i].node == node)
            return true;
    return false;
}

uint64_t coordinator_incumbent(const struct core *core, const char *key, const char *companion_key)
{
    const uint64_t seed = seed_of(key, companion_key);
    uint64_t node = 0, best_score = 0;
    MEMBERS_FOREACH (view, core->members) {
        const uint64_t score = score_of(seed, &view);
        if (score >= best_score && is_live_status(view.status) &&
            !peer_lacks_streams(core, view.node) && !has_just_arrived(core, view.node)) {
            node = view.node;
            best_score = score;
        }
    }
    return node;
}

void coordinator_add_node(const struct core *core, struct preference_list *list, uint64_t node)
{
    struct member_view view;
    if (list->count < LISTED_MAX && coordinator_position(list, node) == 0 &&
        member_find(core->members, node, &view) && is_live_status(view.status))
        list->nodes[list->count++] = (struct preferred){view.node, view.record->generation};
}

void coordinator_add_voters(const struct core *core, struct preference_list *list)
{
    struct register_quorum voters;
    register_quorum_of(registers_roster(core->registers), false, &voters);
    for (size_t i = 0; i < voters.targets_count; i++)
        coordinator_add_node(core, list, voters.targets[i]);
}

uint64_t core_coordinator(const struct core *core, const char *key)
{
    return coordinator_list(core, key, NULL).nodes[0].node;
}

void coordinator_members_changed(struct core *core, uint64_t arrived)
{
    if (arrived != 0)
        note_arrival(core, arrived);
    core->commits->changes++;
    core->commits->changed_boot_ms = core->now.boot_ms;
    majority_expire_term(core);
}

void coordinator_status_changed(struct core *core, uint64_t node)
{
    struct wire_node_status space;
    const struct wire_node_status *status = store_node_status_transient(core->store, node, &space);
    const bool lacks = status != NULL && status->lacks_streams;
    size_t at = 0;
    while (at < core->streamless_count && core->streamless[at] != node)
        at++;
    if (lacks == (at < core->streamless_count))
        return;
    if (lacks) {
        MEM_GROW(core->streamless, core->streamless_count, core->streamless_capacity);
        core->streamless[core->streamless_count++] = node;
    } else {
        core->streamless[at] = core->streamless[--core->streamless_count];
    }
    coordinator_members_changed(core, lacks ? 0 : node);
}

/* How long after a membership change a key is fetched before it is written. This is 15 rounds of
 * anti-entropy, after which a new coordinator has the writes of its predecessor. */
#define HANDOVER_MS 30000

void coordinator_note_absences(struct core *core)
{
    struct member_view self;
    uint64_t absences = member_gaps(core->members);
    if (member_find(core->members, core->node, &self))
        absences += self.record->incarnation;
    if (absences == core->commits->absences)
        return;
    core->commits->absences = absences;
    core->commits->majority.proof = majority_poll(core);
    coordinator_members_changed(core, 0);
}

bool coordinator_may_be_new(const struct core *core)
{
    return !core->synced || core->transfer.is_behind ||
           core->now.boot_ms < core->commits->changed_boot_ms + HANDOVER_MS;
}
