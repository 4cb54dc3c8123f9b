#include "src/core/controllers/scheduling/preemption_victims.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controllers/priority.h"
#include "model/pod/identity.h"
#include "src/core/controllers/failover/silent_node_pod_facts.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "store/pods.h"

struct preemptor preemptor_of(const struct reconcile_context *ctx,
                              const struct control_workload *workload,
                              const struct model_workload *spec, uint32_t ordinal,
                              const uint8_t *pod_uid)
{
    const struct pod_traits pod = affinity_new_pod(workload, spec, ordinal);
    const struct model_priority priority = control_priority(ctx->view->store, spec->priority_class);
    struct preemptor preemptor = {
        ctx,
        workload,
        spec,
        pod_uid,
        place_need_of(&spec->requests, priority.value),
        .taker = {workload, priority, yielding_benefits(ctx->control, workload)}};
    preemptor.takes_only_idle =
        workload->yielding.requested_wall_ms != 0 &&
        ctx->view->now.boot_ms < wait_end_of_preemption(ctx->view, workload, ordinal);
    affinity_find_pod(ctx->control, ctx->view, &pod, false, &preemptor.affinity);
    if (pod_uid == NULL)
        ctx->control->run_bytes +=
            affinity_exclude_slot(ctx->view, workload, ordinal, &preemptor.affinity);
    ctx->control->run_bytes += preemptor.affinity.cost_bytes;
    return preemptor;
}

void preemptor_fini(struct preemptor *preemptor)
{
    affinity_fini(&preemptor->affinity);
    budgets_fini(&preemptor->budgets);
    mem_free(preemptor->occupants);
}

bool is_preemptor(const struct preemptor *preemptor, const uint8_t pod_uid[static 16])
{
    return preemptor->pod_uid != NULL && memcmp(preemptor->pod_uid, pod_uid, 16) == 0;
}

/* Remembers the pod that will yield its devices first, so that the status can say what the
 * preemptor waits for. Among pods that never yield, it prefers a Job, which a user can stop. */
static void note_obstacle(struct preemptor *preemptor, const struct control_workload *owner,
                          const struct wire_assignment *pod, enum yield_time time)
{
    ASSERT(time != YIELD_NOW && owner != preemptor->workload);
    struct yield_obstacle *obstacle = &preemptor->obstacle;
    const bool is_running = pod->turn_end_wall_ms > preemptor->ctx->view->now.wall_ms;
    const wall_ms_t end_wall_ms = is_running ? pod->turn_end_wall_ms : UINT64_MAX;
    if (obstacle->time != YIELD_NOW &&
        (time != obstacle->time ? time > obstacle->time
         : time == YIELD_NEVER  ? !owner->controller->runs_to_completion
                                : end_wall_ms >= obstacle->turn_end_wall_ms))
        return;
    *obstacle = (struct yield_obstacle){time, .turn_end_wall_ms = end_wall_ms};
    memcpy(obstacle->workload_uid, owner->uid, sizeof(owner->uid));
}

/* Returns true if another pod of the preemptor's template has a place or a node, but is not Ready
 * yet. The preemptor must then not take a Ready pod of its own workload as a victim, because
 * preemption ignores maxUnavailable. Once that other pod is Ready, the rollout can stop an old pod
 * within the limit. */
static bool has_unready_sibling(const struct preemptor *preemptor)
{
    const struct control_workload *workload = preemptor->workload;
    const uint64_t hash = preemptor->spec->template_hash;
    for (uint32_t i = 0; i < workload->vacancies_count; i++) {
        const struct vacancy *vacancy = &workload->vacancies[i];
        if (vacancy->template_hash == hash && vacancy->entry != 0 && vacancy->room != ROOM_LACKING)
            return true;
    }
    STORE_BRIEFS_FOREACH (pod, preemptor->ctx->view->store, .workload_uid = workload->uid)
        if (pod->template_hash == hash && !pod->ready && state_is_active(pod->state))
            return true;
    return false;
}

/* Applies the rules of gpus/yielding.c to a running pod, by adjusting the priority that
 * `place_choose_victims` sees. INT32_MAX exempts the pod. */
static void rate_occupant(struct preemptor *preemptor, const struct control_workload *owner,
                          const struct wire_assignment *pod, struct place_occupant *occupant)
{
    const struct yield_terms terms =
        yielding_terms(preemptor->ctx->view, &preemptor->taker, owner, pod, occupant->priority);
    const bool is_exempt = terms.time != YIELD_NEVER && owner == preemptor->workload &&
                           pod->ready && preemptor->pod_uid == NULL &&
                           has_unready_sibling(preemptor);
    const bool is_victim = terms.time <= preemptor->patience && !is_exempt &&
                           (terms.price == YIELD_PRICE_IDLE || !preemptor->takes_only_idle);
    if (is_victim || occupant->priority < preemptor->need.priority)
        occupant->priority = is_victim ? terms.price : INT32_MAX;
    occupant->turn_wall_ms = owner->yielding.is_model ? pod->turn_wall_ms : 0;
    for (size_t i = PLACE_EXTENDED_AT; i < preemptor->need.count; i++)
        if (occupant->amounts[i] > 0 && terms.time != YIELD_NOW && owner != preemptor->workload)
            note_obstacle(preemptor, owner, pod, terms.time);
}

static bool is_in_gpu_group(const struct model_workload *spec,
                            const struct wire_assignment *assignment)
{
    struct model_key key;
    return assignment->gpu_group != 0 && assignment->gpu_group == spec->requests.gpu_group &&
           model_workload_key(assignment->workload_key, &key) &&
           string_equal(key.namespace_name, spec->namespace_name);
}

/* Adds one of a node's pods to the occupants, the pods that hold resources there. Terminating pods
 * are left out, because they free their resources anyway. Only a gang counts them, as its cheapest
 * victims, because it needs all of its places at once. A gang's pod that has succeeded, but keeps
 * its resources for another attempt, is likewise among the cheapest victims of any higher priority.
 * A pod whose template this node lacks has an unknown priority, and is exempt. */
static void add_occupant(struct preemptor *preemptor, const struct control_member *member,
                         const struct wire_assignment *assignment)
{
    const bool is_stopping = assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING;
    const bool is_idle = assignment_keeps_resources(assignment);
    if ((is_stopping && !preemptor->workload->is_gang) ||
        (state_is_finished(assignment->state) && !is_idle) ||
        is_preemptor(preemptor, assignment->pod_uid))
        return;
    const struct control_workload *workload =
        workload_find(preemptor->ctx->control, assignment->slot.workload_uid);
    const struct pod_profile *profile =
        workload != NULL ? profile_find(workload, assignment->template_hash, assignment->mutation)
                         : NULL;
    preemptor->is_provisional |= profile == NULL;
    MEM_GROW(preemptor->occupants, preemptor->count, preemptor->capacity);
    struct place_occupant *occupant = &preemptor->occupants[preemptor->count++];
    *occupant =
        (struct place_occupant){.priority = profile != NULL ? profile->priority : INT32_MAX,
                                .created_wall_ms = assignment->created_wall_ms,
                                .gpu_card = assignment->gpu_card,
                                .is_in_group = is_in_gpu_group(preemptor->spec, assignment)};
    const struct model_workload *own = preemptor->spec,
                                *other = profile != NULL ? profile->spec : NULL;
    occupant->conflicts =
        other != NULL && place_conflicting_port(own->host_ports, own->host_ports_count,
                                                other->host_ports, other->host_ports_count) != NULL;
    ARRAY_COPY(occupant->pod_uid, assignment->pod_uid);
    place_amounts_of(&preemptor->need, &assignment->requests, occupant->amounts);
    place_occupant_limit_gpus(&preemptor->need, &member->record->capacity, assignment->held_gpus,
                              other != NULL ? &other->requests : NULL, occupant);
    if ((is_stopping || is_idle) && occupant->priority < preemptor->need.priority)
        occupant->priority = INT32_MIN;
    else if (profile != NULL)
        rate_occupant(preemptor, workload, assignment, occupant);
}

enum obstacle mark_obstacles(struct preemptor *preemptor, const struct control_member *node)
{
    const size_t member = (size_t)(node - preemptor->ctx->view->members);
    enum obstacle obstacle = OBSTACLE_NONE;
    for (size_t i = 0; i < preemptor->affinity.count; i++) {
        struct affinity_rule *rule = &preemptor->affinity.rules[i];
        if ((preemptor->pod_uid != NULL && !rule_is_hard_anti_affinity(rule->rule)) ||
            place_rule_allows(rule->rule, &rule->topology, rule->counts_itself, member))
            continue;
        if (!rule_is_hard_anti_affinity(rule->rule))
            return OBSTACLE_ELSEWHERE;
        for (size_t j = 0; j < rule->matches_count; j++) {
            const struct affinity_match *match = &rule->matches[j];
            if (rule->topology.domains[match->member] != rule->topology.domains[member] ||
                is_preemptor(preemptor, match->pod.pod_uid))
                continue;
            if (match->member != member)
                return OBSTACLE_ELSEWHERE;
            obstacle = OBSTACLE_ON_NODE;
            for (size_t k = 0; k < preemptor->count; k++)
                preemptor->occupants[k].conflicts |=
                    memcmp(preemptor->occupants[k].pod_uid, match->pod.pod_uid, 16) == 0;
        }
    }
    return obstacle;
}

/* Keeps preemption from removing the very pod that the preemptor's required podAffinity depends on.
 * It exempts the matching pod on this node that has the highest priority, preferring one that does
 * not conflict. That is unnecessary if another node of the domain has a matching pod, or if the
 * preemptor could run as the first pod of its group. */
static void protect_affinity_target(struct preemptor *preemptor, const struct affinity_rule *rule,
                                    size_t member)
{
    struct place_occupant *best = NULL;
    bool may_be_first = rule->counts_itself;
    for (size_t i = 0; i < rule->matches_count; i++) {
        const struct affinity_match *match = &rule->matches[i];
        if (match->member != member) {
            if (rule->topology.domains[match->member] == rule->topology.domains[member])
                return;
            may_be_first = false;
            continue;
        }
        for (size_t k = 0; k < preemptor->count; k++) {
            struct place_occupant *occupant = &preemptor->occupants[k];
            if (memcmp(occupant->pod_uid, match->pod.pod_uid, 16) == 0 &&
                (best == NULL || best->conflicts ||
                 (!occupant->conflicts && occupant->priority > best->priority)))
                best = occupant;
        }
    }
    if (best != NULL && !may_be_first)
        best->priority = INT32_MAX;
}

/* Marks the pods whose preemption would violate a PodDisruptionBudget. The disruptions that a
 * budget allows go to the pods that would be preempted first. */
static void mark_protected(struct preemptor *preemptor, uint64_t node)
{
    const struct reconcile_context *ctx = preemptor->ctx;
    budgets_reset(&preemptor->budgets);
    place_sort_occupants(preemptor->occupants, preemptor->count);
    for (size_t i = preemptor->count; i > 0; i--) {
        struct place_occupant *occupant = &preemptor->occupants[i - 1];
        if (occupant->priority == INT32_MIN || occupant->priority >= preemptor->need.priority)
            continue;
        const struct wire_assignment *assignment =
            store_assignment(ctx->view->store, node, occupant->pod_uid);
        const struct pod_traits pod = pod_traits_of_assignment(
            ctx->control, workload_find(ctx->control, assignment->slot.workload_uid), assignment);
        occupant->is_protected = !budgets_take(ctx, &preemptor->budgets, &pod);
    }
}

bool preemptor_choose_victims(struct preemptor *preemptor, const struct control_member *member,
                              struct place_cost *ret_cost)
{
    uint64_t capacity[PLACE_AMOUNTS_MAX] = {0};
    preemptor->count = 0;
    STORE_NODE_PODS_FOREACH (assignment, preemptor->ctx->view->store, member->node)
        add_occupant(preemptor, member, assignment);
    if (mark_obstacles(preemptor, member) == OBSTACLE_ELSEWHERE)
        return false;
    for (size_t i = 0; i < preemptor->affinity.count; i++)
        if (preemptor->affinity.rules[i].rule->kind == MODEL_RULE_AFFINITY)
            protect_affinity_target(preemptor, &preemptor->affinity.rules[i],
                                    (size_t)(member - preemptor->ctx->view->members));
    mark_protected(preemptor, member->node);
    place_capacity_of(&preemptor->need, &member->record->capacity, capacity);
    place_unused_amounts(&preemptor->need, capacity, preemptor->occupants, preemptor->count,
                         preemptor->unused);
    return place_choose_victims(&preemptor->need, capacity, preemptor->occupants, preemptor->count,
                                ret_cost);
}

/* Asks `place_choose_victims`, with the old pod as the only possible victim. */
bool preemption_is_only_obstacle(const struct reconcile_context *ctx,
                                 const struct control_workload *workload, uint32_t ordinal,
                                 const uint8_t old_uid[static 16])
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    preemptor_auto_t preemptor = preemptor_of(ctx, workload, workload->spec, ordinal, NULL);
    uint64_t capacity[PLACE_AMOUNTS_MAX] = {0};
    struct place_cost cost;
    STORE_NODE_PODS_FOREACH (assignment, ctx->view->store, self->node)
        add_occupant(&preemptor, self, assignment);
    if (mark_obstacles(&preemptor, self) == OBSTACLE_ELSEWHERE)
        return false;
    for (size_t i = 0; i < preemptor.count; i++)
        preemptor.occupants[i].priority =
            memcmp(preemptor.occupants[i].pod_uid, old_uid, 16) == 0 ? INT32_MIN : INT32_MAX;
    place_capacity_of(&preemptor.need, &self->record->capacity, capacity);
    return place_choose_victims(&preemptor.need, capacity, preemptor.occupants, preemptor.count,
                                &cost) &&
           cost.count == 1;
}

bool is_off_limits(const struct preemptor *preemptor, uint64_t node)
{
    const struct control_view *view = preemptor->ctx->view;
    const struct control_workload *holder = room_holder(preemptor->ctx->control, view, node);
    struct wire_node_status space;
    const struct wire_node_status *status = store_node_status_transient(view->store, node, &space);
    return (status != NULL && status->pressure.size_bytes > 0) ||
           (holder != NULL && holder->priority > preemptor->need.priority);
}

bool preemption_would_fit(const struct reconcile_context *ctx,
                          const struct control_workload *workload,
                          const struct place_demand *demand)
{
    preemptor_auto_t preemptor = preemptor_of(ctx, workload, workload->spec, demand->ordinal, NULL);
    uint64_t total = 0;
    bool has_victims = workload->preempts && demand->priority > ctx->control->lowest_priority;
    for (size_t i = 0; i < demand->nodes_count && total < workload->vacancies_count; i++) {
        const struct control_member *member = member_of(ctx->view, demand->nodes[i]);
        uint64_t left[PLACE_AMOUNTS_MAX] = {0}, count = demand->traits.is_exclusive ? 1 : SLOTS_MAX;
        preemptor.count = 0;
        STORE_NODE_PODS_FOREACH (assignment, ctx->view->store, member->node)
            add_occupant(&preemptor, member, assignment);
        place_capacity_of(&preemptor.need, &member->record->capacity, left);
        for (size_t j = 0; j < preemptor.need.count; j++) {
            for (size_t k = 0; k < preemptor.count; k++)
                if (preemptor.occupants[k].priority >= demand->priority)
                    left[j] -= min_u64(left[j], preemptor.occupants[k].amounts[j]);
                else
                    has_victims |= preemptor.occupants[k].turn_wall_ms != 0;
            if (preemptor.need.amounts[j] > 0)
                count = min_u64(count, left[j] / preemptor.need.amounts[j]);
        }
        total += is_off_limits(&preemptor, member->node) ? 0 : count;
    }
    return has_victims && total >= workload->vacancies_count;
}
