/* Invariants of replicated state. Invariant 4: equal versions give equal state. Invariant 5:
 * acknowledged writes persist (durability.c). Invariant 7: deleted objects stay deleted. */
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "sim_internal.h"

TREE_GENERATE_BY_ARRAY(sim_uids, sim_uid, link, uid)

void check_free(struct sim_node *node)
{
    struct sim_uid *uid = NULL;
    check_starts_free(node);
    finished_rollouts_forget(node);
    while ((uid = RB_ROOT(&node->deleted)) != NULL) {
        RB_REMOVE(sim_uids, &node->deleted, uid);
        mem_free(uid);
    }
}

void check_forget(struct sim_node *node)
{
    struct sim_uid *uid = NULL, *next = NULL;
    finished_rollouts_forget(node);
    RB_FOREACH_SAFE (uid, sim_uids, &node->deleted, next) {
        if (uid->sequence > node->persisted_sequence) {
            RB_REMOVE(sim_uids, &node->deleted, uid);
            mem_free(uid);
        } else {
            uid->sequence = 0;
        }
    }
}

/* Checks that a deleted UID never reappears (invariant 7). Call it when a key changes on this node.
 * Only UIDs that a user deleted count. Others may be hidden temporarily by a newer deletion of
 * another UID. */
void check_object(struct sim *sim, struct sim_node *node, const char *key)
{
    struct store_object object;
    for (uint32_t i = 0; i < sim->workloads_count; i++) {
        struct sim_workload *workload = &sim->workloads[i];
        if (strcmp(workload->key, key) != 0)
            continue;
        bool there = core_object(node->core, key, &object);
        struct sim_uid probe;
        memcpy(probe.uid, node->shown[i], sizeof(probe.uid));
        bool same = there && memcmp(object.uid, probe.uid, sizeof(probe.uid)) == 0;
        if (!same && node->is_shown[i] && !there && durability_is_deleting(sim, i, probe.uid) &&
            RB_FIND(sim_uids, &node->deleted, &probe) == NULL) {
            struct sim_uid *gone = MEM_NEW(struct sim_uid);
            *gone = probe;
            gone->sequence = node->requested_sequence;
            RB_INSERT(sim_uids, &node->deleted, gone);
        }
        node->is_shown[i] = there;
        if (!there)
            continue;
        memcpy(node->shown[i], object.uid, sizeof(object.uid));
        memcpy(probe.uid, object.uid, sizeof(probe.uid));
        if (RB_FIND(sim_uids, &node->deleted, &probe) != NULL)
            sim_break(sim, "invariant 7: m%u sees a deleted %s again", node->index, key);
    }
}

struct newer {
    const struct sim *sim;
    bool lost;
};

static bool find_lost_fields(void *context, const struct core_member *member)
{
    struct newer *newer = context;
    for (uint32_t i = 0; i < newer->sim->options.nodes; i++)
        if (newer->sim->nodes[i].node_id == member->node && newer->sim->nodes[i].newer)
            newer->lost = newer->lost || member->record->unknown.size_bytes == 0;
    return true;
}

/* Checks that older nodes preserve unknown fields. */
static void check_unknown_fields(struct sim *sim, const struct sim_node *node)
{
    struct newer newer = {.sim = sim};
    if (sim_has_fault(sim, SIM_FAULT_VERSIONS))
        core_each_member(node->core, find_lost_fields, &newer);
    if (newer.lost)
        sim_break(sim, "m%u lost the unknown fields of a newer node", node->index);
}

struct object_comparison {
    struct sim *sim;
    uint32_t node;
    const struct core *other;
};

static bool compare_object(void *context, const struct store_object *object)
{
    const struct object_comparison *comparison = context;
    struct store_object other;
    if (!core_object(comparison->other, object->key, &other) ||
        !bytes_equal(object->body, other.body) || object->version.hlc != other.version.hlc)
        sim_break(comparison->sim, "invariant 4: m%u disagrees about %s with equal digests",
                  comparison->node, object->key);
    return true;
}

/* Checks invariants 4, 5 and 7 on one node. */
static void check_node(struct sim *sim, struct sim_node *node, struct core *reference)
{
    core_validate(node->core);
    check_unknown_fields(sim, node);
    core_each_object(node->core, "", compare_object,
                     &(struct object_comparison){sim, node->index, reference});
    core_each_object(reference, "", compare_object,
                     &(struct object_comparison){sim, node->index, node->core});
    for (uint32_t i = 0; i < sim->workloads_count; i++) {
        const struct sim_workload *workload = &sim->workloads[i];
        struct store_object object;
        bool there = core_object(node->core, workload->key, &object);
        durability_check(sim, node, i);
        static const uint8_t none[16];
        if (there && memcmp(workload->deleted_uid, none, 16) != 0 &&
            memcmp(object.uid, workload->deleted_uid, 16) == 0)
            sim_break(sim, "invariant 7: the deleted %s is alive at m%u", workload->key,
                      node->index);
    }
}

void check_settled(struct sim *sim)
{
    struct core *reference = NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        if (sim->nodes[i].core == NULL)
            continue;
        if (reference == NULL)
            reference = sim->nodes[i].core;
        check_node(sim, &sim->nodes[i], reference);
    }
}
