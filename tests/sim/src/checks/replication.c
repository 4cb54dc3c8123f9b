/* Invariants of replicated state. Invariant 4: equal versions give equal state. Invariant 5:
 * acknowledged writes persist (durability.c). Invariant 7: deleted objects stay deleted. */
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "tests/sim/src/sim_internal.h"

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
    const struct store_object *object = NULL;
    for (uint32_t i = 0; i < sim->workloads_count; i++) {
        struct sim_workload *workload = &sim->workloads[i];
        if (!string_equal(workload->key, key))
            continue;
        bool there = (object = core_get(node->core, key)) != NULL;
        struct sim_uid probe;
        memcpy(probe.uid, node->shown[i], sizeof(probe.uid));
        bool same = there && memcmp(object->uid, probe.uid, sizeof(probe.uid)) == 0;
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
        memcpy(node->shown[i], object->uid, sizeof(object->uid));
        memcpy(probe.uid, object->uid, sizeof(probe.uid));
        if (RB_FIND(sim_uids, &node->deleted, &probe) != NULL)
            sim_break(sim, "invariant 7: m%u sees a deleted %s again", node->index, key);
    }
}

/* Checks that older nodes preserve unknown fields. */
static void check_unknown_fields(struct sim *sim, const struct sim_node *node)
{
    bool lost = false;
    if (sim_has_fault(sim, SIM_FAULT_VERSIONS))
        CORE_MEMBERS_FOREACH (member, node->core) {
            for (uint32_t i = 0; i < sim->options.nodes; i++)
                if (sim->nodes[i].node_id == member->node && sim->nodes[i].newer)
                    lost = lost || member->record->unknown.size_bytes == 0;
        }
    if (lost)
        sim_break(sim, "m%u lost the unknown fields of a newer node", node->index);
}

static void compare_object(struct sim *sim, uint32_t node, const struct core *core,
                           const struct store_object *object)
{
    const struct store_object *other = core_get(core, object->key);
    if (other == NULL || !bytes_equal(object->body, other->body) ||
        object->version.hlc != other->version.hlc)
        sim_break(sim, "invariant 4: m%u disagrees about %s with equal digests", node, object->key);
}

/* Checks invariants 4, 5 and 7 on one node. */
static void check_node(struct sim *sim, struct sim_node *node, struct core *reference)
{
    core_validate(node->core);
    check_unknown_fields(sim, node);
    CORE_OBJECTS_FOREACH (each, node->core, "")
        compare_object(sim, node->index, reference, each);
    CORE_OBJECTS_FOREACH (each, reference, "")
        compare_object(sim, node->index, node->core, each);
    for (uint32_t i = 0; i < sim->workloads_count; i++) {
        const struct sim_workload *workload = &sim->workloads[i];
        const struct store_object *object = core_get(node->core, workload->key);
        bool there = object != NULL;
        durability_check(sim, node, i);
        static const uint8_t none[16];
        if (there && memcmp(workload->deleted_uid, none, 16) != 0 &&
            memcmp(object->uid, workload->deleted_uid, 16) == 0)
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
