/* Finds the candidate nodes for a workload and counts its replicas on each. Replicas are spread
 * over nodes first, then over zones, then by load (proto/placement.md 1). */

#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "base/array.h"
#include "base/assert.h"
#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "controllers/source_names.h"
#include "model/object/source_copy.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* A workload that is bin-packed folds three criteria into a candidate's points: the pod's
 * preferences, then the number of its replicas on the node, then the node's load in parts per
 * million. More is better for each. The factors are large enough that an earlier criterion
 * outweighs the later ones. */
#define PACK_REPLICA    (INT64_C(1) << 21)
#define PACK_PREFERENCE (INT64_C(1) << 38)

/* The work budget that examining one node uses; see RUN_BYTES_MAX. */
#define VISIT_BYTES 2

/* Returns the zone's index, adding the zone if it is new. */
static uint8_t zone_of(struct candidates *candidates, struct bytes zone)
{
    uint64_t hash = hash64(zone.data, zone.size_bytes, 1);
    size_t number = 0;
    while (number < candidates->zones_count && candidates->zone_hashes[number] != hash)
        number++;
    if (number == candidates->zones_count && number < ZONES_MAX)
        candidates->zone_hashes[candidates->zones_count++] = hash;
    return (uint8_t)number;
}

uint64_t member_load_ppm(const struct control_member *member, const struct model_requests *requests,
                         uint64_t extra)
{
    const struct wire_resources *used = &member->allocated;
    const struct wire_resources *capacity = &member->record->capacity;
    const uint64_t pairs[][2] = {
        {used->cpu_milli + extra * requests->cpu_milli, capacity->cpu_milli},
        {used->memory_bytes + extra * requests->memory_bytes, capacity->memory_bytes},
        {used->pods + extra, capacity->pods},
    };
    uint64_t worst_ppm = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(pairs); i++) {
        uint64_t capacity_amount = pairs[i][1] ? pairs[i][1] : 1;
        uint64_t ppm = (uint64_t)((unsigned __int128)pairs[i][0] * 1000000 / capacity_amount);
        if (ppm > worst_ppm)
            worst_ppm = ppm;
    }
    return worst_ppm;
}

/* Prefetches a member's record. In a large cluster, the records are scattered in memory and rarely
 * in the CPU's cache, so a loop over all members would wait for each one. */
static void prefetch_record(const struct control_view *view, size_t index)
{
    for (size_t at = 0; index < view->members_count && at < sizeof(struct wire_member); at += 64)
        __builtin_prefetch((const char *)view->members[index].record + at);
}

/* Appends the eligible nodes that the pod avoids (`place_avoided`), or else those that it does not,
 * in the order of their IDs. */
static void add_members(const struct control_view *view, const struct model_workload *spec,
                        bool avoided, struct candidates *candidates)
{
    for (size_t i = 0; i < view->members_count; i++) {
        const struct wire_member *record = view->members[i].record;
        prefetch_record(view, i + 8);
        if (place_avoided(spec, record) != avoided ||
            place_eligible(spec, record) != PLACE_ELIGIBLE)
            continue;
        uint64_t cpu_milli = record->capacity.cpu_milli;
        candidates->zones[candidates->count] = zone_of(candidates, record->zone);
        candidates->members[candidates->count] = (uint32_t)i;
        candidates->nodes[candidates->count++] =
            (struct place_candidate){.node = view->members[i].node,
                                     .weight = cpu_milli ? cpu_milli : 1,
                                     .points = place_node_points(spec, record)};
        if (spec->packs) /* Order by node preference, then put the most loaded node first. */
            candidates->nodes[candidates->count - 1].points =
                candidates->nodes[candidates->count - 1].points * PACK_PREFERENCE +
                (int64_t)member_load_ppm(&view->members[i], &spec->requests, 0);
    }
}

/* The state of a count of a workload's replicas, which visits its assignments in order. */
struct replicas {
    struct candidates *candidates;
    bool is_per_node; /* Every node has its own slot 0. */
    uint64_t node;    /* The node of the last visited assignment. */
    /* The last visited pod. It is not counted yet, because the next assignment may be a duplicate
     * in the same slot, and only one of the two counts. */
    struct pod_info held;
    uint32_t ordinal; /* The slot of `held`. */
};

static void count_held_replica(const struct replicas *replicas)
{
    if (replicas->held.present)
        candidates_add_replica(replicas->candidates, replicas->held.node);
}

/* Counts one assignment as a replica on its node, unless it is stopping. An old and a new pod of
 * one slot on the same node count once. If two nodes took a slot at once, only the pod that will
 * stay counts. The other node is about to lose its pod, and would otherwise be passed over for the
 * next vacant slot. The pods of a slot must be visited consecutively, sorted by node. */
static void count_replica(struct replicas *replicas,
                          const struct store_assignment_brief *assignment)
{
    const struct pod_info pod = pod_info_of(assignment), *held = &replicas->held;
    bool same_slot = held->present && assignment->ordinal == replicas->ordinal;
    if ((same_slot && pod.node == replicas->node) || pod.state == WIRE_ASSIGNMENT_STATE_STOPPING)
        return;
    bool is_duplicate = same_slot && !replicas->is_per_node && !pod.moves && !held->moves &&
                        pod.template_hash == held->template_hash;
    if (!is_duplicate)
        count_held_replica(replicas);
    if (!is_duplicate || pod_info_is_better(&pod, held, pod.template_hash))
        replicas->held = pod;
    replicas->node = pod.node;
    replicas->ordinal = assignment->ordinal;
}

/* Binary search in `nodes[low..high)`, which must be sorted by node ID. Returns SIZE_MAX if `node`
 * is absent. */
static size_t find_node(const struct candidates *candidates, size_t low, size_t high, uint64_t node)
{
    size_t at;
    BISECT(at, high - low, candidates->nodes[low + at].node < node);
    return low + at < high && candidates->nodes[low + at].node == node ? low + at : SIZE_MAX;
}

static size_t index_of(const struct candidates *candidates, uint64_t node)
{
    size_t index = find_node(candidates, 0, candidates->preferred_count, node);
    return index != SIZE_MAX
               ? index
               : find_node(candidates, candidates->preferred_count, candidates->count, node);
}

/* Credits a node for its copy of a source: 2 if it is complete, and 1 if the node has the list of
 * files, which means that it has begun to store them. */
static void count_copy(struct candidates *candidates, const struct store_object *copy)
{
    const size_t index = index_of(candidates, model_source_copy_node(copy->key));
    if (index != SIZE_MAX)
        candidates->nodes[index].sources_count +=
            model_source_copy_is_complete(copy->body)
                ? 2U
                : KUBE_OF(source_copy_listing, copy)->listing[0] != '\0';
}

/* Counts, for each node, the pod's source volumes whose data it has. Complete copies count twice.
 */
static void count_copies(const struct store *store, const struct model_workload *spec,
                         struct candidates *candidates)
{
    char name[MODEL_SOURCE_NAME_BYTES], prefix[MODEL_KEY_TEXT_BYTES_MAX];
    for (size_t i = 0; i < spec->sources_count; i++) {
        control_source_name(store, spec->namespace_name, spec->sources[i], name);
        STORE_OBJECTS_FOREACH (copy, store, model_source_copy_key(name, 0, prefix))
            count_copy(candidates, copy);
    }
}

void candidates_find(const struct reconcile_context *ctx, const struct control_workload *workload,
                     const struct model_workload *spec, struct candidates *candidates)
{
    struct replicas replicas = {.candidates = candidates,
                                .is_per_node = workload->controller->per_node};
    if (candidates->found)
        return;
    candidates->found = true;
    candidates->spec = spec;
    candidates->visits_count = ctx->view->members_count;
    candidates->packs = spec->packs;
    candidates->packs_devices = place_is_batch(spec) && spec->host_ports_count == 0 &&
                                place_requests_devices(&spec->requests);
    candidates->nodes = MEM_NEW_ARRAY(struct place_candidate, ctx->view->members_count + 1);
    candidates->zones = MEM_NEW_ARRAY(uint8_t, ctx->view->members_count + 1);
    candidates->members = MEM_NEW_ARRAY(uint32_t, ctx->view->members_count + 1);
    add_members(ctx->view, spec, false, candidates);
    candidates->preferred_count = candidates->count;
    if (candidates->count < ctx->view->members_count)
        add_members(ctx->view, spec, true, candidates);
    ASSERT(candidates->count <= ctx->view->members_count); /* No node is in both parts. */
    count_copies(ctx->view->store, spec, candidates);
    STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .workload_uid = workload->uid)
        count_replica(&replicas, assignment);
    count_held_replica(&replicas);
    affinity_find(ctx->control, ctx->view, workload, spec, &candidates->affinity);
}

void candidates_count_in_zone(struct candidates *candidates, uint64_t node, bool counts)
{
    size_t index = index_of(candidates, node);
    if (index == SIZE_MAX)
        return;
    uint32_t *replicas = &candidates->zone_replicas[candidates->zones[index]];
    ASSERT(counts || *replicas >= candidates->nodes[index].replicas);
    if (counts)
        *replicas += candidates->nodes[index].replicas;
    else
        *replicas -= candidates->nodes[index].replicas;
}

void candidates_add_replica(struct candidates *candidates, uint64_t node)
{
    size_t index = index_of(candidates, node);
    if (index == SIZE_MAX)
        return;
    candidates->nodes[index].replicas++;
    candidates->zone_replicas[candidates->zones[index]]++;
    affinity_add(&candidates->affinity, candidates->members[index]);
}

struct candidates *candidates_of_template(const struct reconcile_context *ctx,
                                          const struct control_workload *workload,
                                          struct candidates *current, uint64_t template_hash)
{
    if (template_hash == workload->template_hash) {
        candidates_find(ctx, workload, workload->spec, current);
        return current;
    }
    for (struct candidates *old = current->next; old != NULL; old = old->next)
        if (old->spec->template_hash == template_hash)
            return old;
    struct version *version = MEM_NEW(struct version);
    if (!version_newest_of(ctx->view, workload, 0, template_hash, version)) {
        mem_free(version);
        return NULL;
    }
    struct candidates *old = MEM_NEW(struct candidates);
    *old = (struct candidates){.old_version = version, .next = current->next};
    current->next = old;
    candidates_find(ctx, workload, version->spec, old);
    ctx->control->run_bytes += parse_cost_bytes(version->body) + old->affinity.cost_bytes;
    return old;
}

bool candidate_is_as_liked(const struct candidates *candidates, const struct place_candidate *a,
                           const struct place_candidate *b)
{
    return a->points + (candidates->packs ? PACK_PREFERENCE / 2 : 0) >= b->points;
}

struct place_candidate candidate_at(const struct candidates *candidates, size_t index)
{
    ASSERT(index < candidates->count);
    struct place_candidate candidate = candidates->nodes[index];
    candidate.zone_replicas = candidates->zone_replicas[candidates->zones[index]];
    int64_t points = affinity_points(&candidates->affinity, candidates->members[index]);
    candidate.points +=
        candidates->packs ? points * PACK_PREFERENCE + candidate.replicas * PACK_REPLICA : points;
    if (candidates->packs_devices)
        candidate.replicas = candidate.zone_replicas = 0;
    return candidate;
}

size_t candidates_cost_bytes(const struct candidates *candidates)
{
    size_t bytes = candidates->affinity.cost_bytes;
    for (; candidates != NULL; candidates = candidates->next)
        bytes += VISIT_BYTES * candidates->visits_count;
    return bytes;
}

static void free_candidates(struct candidates *candidates)
{
    mem_free(candidates->nodes);
    mem_free(candidates->zones);
    mem_free(candidates->members);
    affinity_fini(&candidates->affinity);
}

void candidates_fini(struct candidates *candidates)
{
    while (candidates->next != NULL) {
        struct candidates *old = candidates->next;
        candidates->next = old->next;
        free_candidates(old);
        version_fini(old->old_version);
        mem_free(old->old_version);
        mem_free(old);
    }
    free_candidates(candidates);
    *candidates = (struct candidates){.found = false};
}
