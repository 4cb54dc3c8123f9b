/* Moves pods that violate inter-pod rules, after a partition or because two nodes accepted
 * conflicting pods at the same time. Each node checks only its own pods, and the younger of two
 * conflicting pods leaves. A serving pod gets `moves` set in its assignment and then counts as
 * outdated, so another node takes its slot before it stops (advance.c). If no node can, a pod that
 * violates anti-affinity stops anyway, and any other pod stays.
 *
 * Later changes, such as to node labels, move nothing ("IgnoredDuringExecution"). An assignment
 * records a hash of its node's labels, and a violation counts only while those are unchanged. */
#include <string.h>

#include "base/hash.h"
#include "control_internal.h"
#include "where.h"

/* A violation may resolve itself: surplus pods stop after a partition, and an affinity target may
 * only be restarting. */
#define PATIENCE_MUST_MS 2000
#define PATIENCE_MAY_MS  10000
/* Retry delay if no node accepted the pod. */
#define RETRY_MS 60000

enum fault {
    FAULT_NONE,
    FAULT_CLASH,   /* Violates its own or another pod's podAntiAffinity. */
    FAULT_LONELY,  /* Violates podAffinity. */
    FAULT_CROWDED, /* Violates topologySpreadConstraints. */
};

uint32_t moves_site(const struct wire_member *member)
{
    uint64_t sum = 0; /* A sum is independent of label order. */
    for (size_t i = 0; i < member->labels_count; i++)
        sum += hash64_pair(
            hash64(member->labels[i].name.data, member->labels[i].name.size_bytes, 1),
            hash64(member->labels[i].value.data, member->labels[i].value.size_bytes, 2));
    uint32_t site = (uint32_t)(sum ^ sum >> 32);
    return site > 0 ? site : 1;
}

/* ---- detecting violations */

struct judge {
    const struct reconcile_context *scene;
    const struct control_workload *workload;
    const struct neighbour_rule *rule;
    const struct held *own;
    size_t member; /* This node's index in the view. */
    bool found;
};

/* Returns true if `a` has seniority. A started pod precedes one that has not started. All nodes
 * reach the same result, because a started assignment never reverts. */
static bool is_elder(const struct held *a, const struct held *b)
{
    bool a_started = a->state != WIRE_CLAIM_STATE_INTENT;
    bool b_started = b->state != WIRE_CLAIM_STATE_INTENT;
    if (a_started != b_started)
        return a_started;
    if (a->created_wall_ms != b->created_wall_ms)
        return a->created_wall_ms < b->created_wall_ms;
    return memcmp(a->pod_uid, b->pod_uid, sizeof(a->pod_uid)) < 0;
}

static bool is_of_slot(const struct judge *judge, const struct wire_claim *claim)
{
    const struct wire_claim *own =
        store_claim(judge->scene->view->store, judge->own->node, judge->own->pod_uid);
    return own == NULL || (own->slot.ordinal == claim->slot.ordinal &&
                           memcmp(own->slot.workload_uid, claim->slot.workload_uid, 16) == 0);
}

/* Returns true if the node's labels are unchanged and the pod is not about to be replaced. */
static bool is_settled_there(const struct judge *judge, const struct wire_claim *claim,
                             const struct control_member *member)
{
    const struct control_workload *other =
        workload_find(judge->scene->control, claim->slot.workload_uid);
    return claim->site == moves_site(member->record) && other != NULL &&
           claim->template_hash == other->template_hash;
}

static bool find_elder(void *context, const struct store_claim_brief *brief)
{
    struct judge *judge = context;
    const struct control_view *view = judge->scene->view;
    const struct place_topology *topology = &judge->rule->topology;
    const struct held other = held_of(brief);
    const struct control_member *member = member_of(view, brief->node);
    if (member == NULL || memcmp(brief->pod_uid, judge->own->pod_uid, 16) == 0 ||
        other.state == WIRE_CLAIM_STATE_STOPPING)
        return true;
    size_t place = (size_t)(member - view->members);
    bool together = topology->domains[place] == topology->domains[judge->member];
    bool has_company = judge->rule->counts_itself && place_topology_count(topology, place) > 1;
    bool clashes = judge->rule->rule->kind == SPEC_RULE_APART;
    if (together != clashes || topology->domains[place] == PLACE_NO_DOMAIN ||
        (!is_elder(&other, judge->own) && (clashes || !has_company)))
        return true;
    const struct wire_claim *claim = store_claim(view->store, brief->node, brief->pod_uid);
    judge->found =
        claim != NULL && !is_of_slot(judge, claim) && is_settled_there(judge, claim, member);
    return !judge->found;
}

static bool has_elder(struct judge *judge)
{
    judge->found = false;
    neighbours_each_claim(judge->scene->control, judge->scene->view, judge->workload, judge->rule,
                          find_elder, judge);
    return judge->found;
}

/* Only the workload's youngest pod in the domain moves, so that one moves at a time. */
static bool is_youngest(const struct judge *judge, const struct workload_view *view)
{
    const struct place_topology *topology = &judge->rule->topology;
    for (uint32_t i = 0; i < view->slots_count; i++) {
        const struct held *other = &view->slots[i].best;
        const struct control_member *member = member_of(judge->scene->view, other->node);
        if (member != NULL &&
            topology->domains[member - judge->scene->view->members] ==
                topology->domains[judge->member] &&
            is_elder(judge->own, other))
            return false;
    }
    return true;
}

static enum fault judge_rule(struct judge *judge, const struct workload_view *view, bool is_calm)
{
    struct neighbour_rule *rule = NULL;
    /* Drop const: only the rule's cached counts change. */
    memcpy(&rule, &judge->rule, sizeof(rule));
    uint32_t company = place_topology_count(&rule->topology, judge->member);
    uint32_t itself = rule->counts_itself && company > 0;
    if (!rule->rule->required)
        return FAULT_NONE;
    switch (rule->rule->kind) {
    case SPEC_RULE_APART:
        return company > itself && has_elder(judge) ? FAULT_CLASH : FAULT_NONE;
    case SPEC_RULE_NEAR:
        return is_calm && company == itself && rule->topology.pods_count > itself &&
                       has_elder(judge)
                   ? FAULT_LONELY
                   : FAULT_NONE;
    case SPEC_RULE_SPREAD:
        break;
    }
    return is_calm && place_rule_is_broken(rule->rule, &rule->topology, judge->member) &&
                   is_youngest(judge, view)
               ? FAULT_CROWDED
               : FAULT_NONE;
}

/* Returns the pod's worst violation. */
static enum fault judge_pod(const struct reconcile_context *scene,
                            const struct control_workload *workload,
                            const struct neighbours *neighbours, const struct workload_view *view,
                            const struct held *own, bool is_calm)
{
    const struct control_member *self = member_of(scene->view, scene->control->config.node);
    const struct wire_claim *claim = store_claim(scene->view->store, own->node, own->pod_uid);
    enum fault worst = FAULT_NONE;
    if (self == NULL || claim == NULL || claim->site != moves_site(self->record))
        return FAULT_NONE;
    struct judge judge = {.scene = scene,
                          .workload = workload,
                          .own = own,
                          .member = (size_t)(self - scene->view->members)};
    for (size_t i = 0; i < neighbours->count && worst != FAULT_CLASH; i++) {
        judge.rule = &neighbours->rules[i];
        enum fault fault = judge_rule(&judge, view, is_calm);
        worst = fault != FAULT_NONE ? fault : worst;
    }
    return worst;
}

/* ---- moving pods */

void pod_mark_moves(const struct reconcile_context *scene, const struct control_pod *pod,
                    bool moves, uint64_t node)
{
    const struct wire_claim *now =
        store_claim(scene->view->store, scene->control->config.node, pod->uid);
    if (now == NULL || now->moves == moves)
        return;
    struct wire_claim claim = *now;
    claim.moves = moves;
    pod_publish(scene, &claim, &node, node != 0);
}

/* Cancels a move. Also updates `own`, or the rest of this reconciliation would still offer the slot
 * to other nodes (advance.c). */
static void keep_pod(const struct reconcile_context *scene, const struct control_workload *workload,
                     const struct control_pod *pod, struct held *own)
{
    pod_mark_moves(scene, pod, false, 0);
    own->moves = claim_moves(scene->view, workload->spec, own->node);
}

/* Returns true if a replacement may start before the old pod stops. */
static bool may_stand_beside(const struct control_workload *workload)
{
    uint32_t surge, unavailable;
    spec_strategy_resolve(&workload->spec->strategy, workload->spec->replicas, &surge,
                          &unavailable);
    return surge > 0 && !workload->spec->paused && !workload->controller->names_fixed &&
           !workload->controller->ends && !workload->controller->everywhere;
}

/* Returns 0 if another node can take the slot now, and otherwise when one might. */
static boot_ms_t others_refuse_until(const struct reconcile_context *scene,
                                     const struct control_workload *workload,
                                     struct candidates *candidates, uint32_t ordinal)
{
    struct chain chain = slot_chain(scene, workload, candidates, ordinal);
    boot_ms_t until_boot_ms = chain.longer_boot_ms;
    for (size_t i = 0; i < chain.count; i++)
        if (chain.nodes[i].node != scene->control->config.node)
            until_boot_ms = 0;
    chain_fini(&chain);
    return until_boot_ms;
}

static void act(const struct reconcile_context *scene, struct control_workload *workload,
                struct candidates *candidates, struct control_pod *pod, struct held *own,
                enum fault fault)
{
    static const char reason[] = "podAntiAffinity: conflicts with an older pod";
    const boot_ms_t now_boot_ms = scene->view->now.boot_ms;
    bool must = fault == FAULT_CLASH;
    bool beside = own->available && may_stand_beside(workload);
    bool runs_to_end = workload->controller->ends && own->state != WIRE_CLAIM_STATE_INTENT;
    if (pod->moves_after_boot_ms == 0)
        pod->moves_after_boot_ms = now_boot_ms + (!must            ? PATIENCE_MAY_MS
                                                  : own->available ? PATIENCE_MUST_MS
                                                                   : 0);
    if (now_boot_ms < pod->moves_after_boot_ms) {
        workload_due(scene->control, workload, pod->moves_after_boot_ms);
        return;
    }
    if (runs_to_end || (!must && !beside))
        return;
    if (beside && others_refuse_until(scene, workload, candidates, pod->ordinal) == 0) {
        pod_mark_moves(scene, pod, true, 0);
    } else if (must) {
        pod_stop(scene, pod, reason, false);
    } else {
        keep_pod(scene, workload, pod, own);
        pod->moves_after_boot_ms = now_boot_ms + RETRY_MS;
        workload_due(scene->control, workload, pod->moves_after_boot_ms);
    }
}

static bool is_calm(const struct workload_view *view)
{
    for (uint32_t i = 0; i < view->slots_count; i++)
        if (view->slots[i].count != 1 || !view->slots[i].serves)
            return false;
    return true;
}

/* Cancels the moves of pods that no node accepted for rebalancing, and of old-template pods, which
 * the rollout replaces in place. */
static void settle_moves(const struct reconcile_context *scene, struct control_workload *workload,
                         const struct workload_view *view)
{
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct slot_claims *slot = &view->slots[view->first + i];
        struct control_pod *pod =
            slot->own.present ? pod_find(scene->control, slot->own.pod_uid) : NULL;
        if (pod == NULL || pod->stopping)
            continue;
        bool stays = pod->given_boot_ms != 0
                         ? balance_is_over(scene, workload, pod, slot->running > 1)
                         : slot->own.template_hash != workload->template_hash;
        if (!stays)
            continue;
        pod->given_boot_ms = 0;
        keep_pod(scene, workload, pod, &slot->own);
    }
}

void pods_reconsider(const struct reconcile_context *scene, struct control_workload *workload,
                     const struct workload_view *view, struct candidates *candidates)
{
    bool has_own = false;
    for (uint32_t i = 0; i < workload->slots_count; i++)
        has_own = has_own || view->slots[view->first + i].own.present;
    if (!has_own || scene->view->leaving || !scene->view->may_heal)
        return;
    settle_moves(scene, workload, view);
    if (!neighbours_matter(scene->control, scene->view, workload))
        return;
    bool calm = is_calm(view);
    candidates_find(scene, workload, workload->spec, candidates);
    for (uint32_t i = 0; i < workload->slots_count; i++) {
        struct slot_claims *slot = &view->slots[view->first + i];
        struct held *own = &slot->own;
        struct control_pod *pod = own->present ? pod_find(scene->control, own->pod_uid) : NULL;
        bool is_followed = own->moves && slot->running > 1; /* A replacement has started. */
        if (pod == NULL || pod->stopping || held_finished(own) || is_followed ||
            pod->given_boot_ms != 0 || own->template_hash != workload->template_hash ||
            claim_moves(scene->view, workload->spec, own->node))
            continue;
        enum fault fault =
            judge_pod(scene, workload, &candidates->neighbours, view, own, calm || own->moves);
        if (fault != FAULT_NONE) {
            act(scene, workload, candidates, pod, own, fault);
        } else {
            pod->moves_after_boot_ms = 0;
            keep_pod(scene, workload, pod, own);
        }
    }
}
