/* Lets a pod that fits on no node displace pods of lower priority, and models that yield
 * (proto/placement.md 10, proto/queue.md 6).
 *
 * There is no scheduler that could pick a node and evict pods from it, and if every node preempted
 * for the same pod, far too many would be stopped. Preemption therefore takes these steps:
 *
 * 1. Every node computes, from the replicated assignments, on which node preemption costs the least
 *    (`cheapest_node`). core/placement/preemption.c chooses the victims on each.
 * 2. Only the node that finds itself cheapest acts. It assigns the slot to itself, and reserves the
 *    pod's resources even though they do not fit yet, so that no other pod can take what the
 *    victims free (`preempt_for`).
 * 3. It waits for the assignment round, in which it learns whether another node has taken the slot
 *    too. It then chooses the victims again, from its current pods, and stops them
 *    (`preempt_victims`).
 * 4. The pod starts once they have terminated. Their workloads replace them like any lost pod.
 *
 * `place_choose_victims` knows only priorities. All other rules reach it as changes to the priority
 * of a possible victim: INT32_MAX exempts a pod, and INT32_MIN makes it the first to go. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/pod_texts.h"
#include "base/text.h"
#include "controllers/priority.h"
#include "model/pod/identity.h"
#include "placement/preemption.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/failover/silent_node_pod_facts.h"
#include "src/core/controllers/gpus/turns.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/phase.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/disruption_budgets.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/status/pending_reason.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"
#include "store/pods.h"

/* Delay before preempting, so that nodes with free capacity get the first chance. */
#define PREEMPT_DELAY_MS 1000
/* The interval between searches for victims, when no event would trigger the next one. */
#define RETRY_MS 2000
/* Only this many nodes of the preference list are compared, at about 30 microseconds each. */
#define NODES_MAX 64
/* Polling interval while the victims terminate. */
#define POLL_MS 100
/* If a preempted pod is still running this long after its grace period, another node is tried. */
#define OVERTIME_MS 30000

/* ---- Priorities */

void priorities_changed(struct control *control, boot_ms_t boot_ms)
{
    UNFINISHED_FOREACH (workload, control, "")
        workload_decode_again(control, workload, boot_ms);
}

/* ---- Choosing victims */

/* The pod that needs room. */
struct preemptor {
    const struct reconcile_context *ctx;
    const struct control_workload *workload;
    const struct model_workload *spec;
    const uint8_t *pod_uid; /* NULL until it has an assignment. */
    struct place_need need;
    struct affinity affinity;
    struct budgets budgets;
    struct place_occupant *occupants; /* The pods on the node that was examined last. */
    size_t count, capacity;
    /* The part of that node's capacity that the occupants do not use. */
    uint64_t unused[PLACE_AMOUNTS_MAX];
    /* The result of the search may change without any event that wakes the workload, so it must be
     * repeated. For example, a pod's template is not known yet, a decline will expire, or a
     * terminating pod may be replaced by one of the same size, which leaves its node's status
     * unchanged. */
    bool is_provisional;
    struct yield_taker taker;
    /* The pod replaces one on a silent node, which may still return. Until that wait is over, it
     * may displace only pods that lose nothing by it, such as idle models. */
    bool takes_only_idle;
    /* Pods that yield no later than this count as victims. It is YIELD_NOW, except when asking what
     * a pod could do once the current turns are over. */
    enum yield_time patience;
    /* Of the pods that hold devices and do not yield now, the one that will yield first. */
    struct yield_obstacle obstacle;
};

/* Prepares a search for victims. `pod_uid` is NULL if the pod has no assignment yet. */
static struct preemptor preemptor_of(const struct reconcile_context *ctx,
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

static void preemptor_fini(struct preemptor *preemptor)
{
    affinity_fini(&preemptor->affinity);
    budgets_fini(&preemptor->budgets);
    mem_free(preemptor->occupants);
}
#define preemptor_auto_t __attribute__((cleanup(preemptor_fini))) struct preemptor

static bool is_preemptor(const struct preemptor *preemptor, const uint8_t pod_uid[static 16])
{
    return preemptor->pod_uid != NULL && memcmp(preemptor->pod_uid, pod_uid, 16) == 0;
}

/* Remembers the pod that will yield its devices first, so that the status can say what the
 * preemptor waits for. Among pods that never yield, it prefers a Job, which a user can stop. */
static void note_obstacle(struct preemptor *preemptor, const struct control_workload *owner,
                          const struct wire_assignment *pod, enum yield_time time)
{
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
        if (vacancy->template_hash == hash && vacancy->entry != 0 &&
            vacancy->room_boot_ms != BOOT_MS_NEVER)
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

enum obstacle { OBSTACLE_NONE, OBSTACLE_ON_NODE, OBSTACLE_ELSEWHERE };

/* Checks the inter-pod rules for a node. If only pods on that node violate a required
 * podAntiAffinity, it marks them as conflicting, so that they must become victims, and returns
 * OBSTACLE_ON_NODE. It returns OBSTACLE_ELSEWHERE if another rule excludes the node, or a
 * conflicting pod is on another node of the same domain. As in Kubernetes, no pod is preempted to
 * make room on a different node. */
static enum obstacle mark_obstacles(struct preemptor *preemptor, const struct control_member *node)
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

/* Marks the victims among the node's pods. Returns false if preemption would not help. */
static bool choose_victims(struct preemptor *preemptor, const struct control_member *member,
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

/* Returns true if the node is under pressure, or reserved for a higher priority. */
static bool is_off_limits(const struct preemptor *preemptor, uint64_t node)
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

/* ---- Choosing the node */

/* Returns true if `reason`, for which a node rejects a pod, is empty or can be removed by
 * preempting other pods. */
static bool is_resolvable(struct bytes reason)
{
    return reason.size_bytes == 0 || bytes_have_prefix(reason, POD_TEXT_SHORTAGE) ||
           bytes_have_prefix(reason, PLACE_HOST_PORT_PREFIX) ||
           bytes_have_prefix(reason, PLACE_ANTI_AFFINITY_PREFIX);
}

/* Returns true if the pod would take free capacity that the queue has set aside for another
 * namespace. A preempting pod uses the node's free capacity as well as that of its victims. Without
 * this check, a tenant could skip the queue with a large pod, by having it displace a small pod of
 * its own. */
static bool takes_out_of_turn(struct preemptor *preemptor, uint32_t ordinal, uint64_t node,
                              const struct place_cost *price)
{
    const struct place_need *need = &preemptor->need;
    uint64_t amounts[PLACE_AMOUNTS_MAX];
    struct model_resource extended[PLACE_AMOUNTS_MAX];
    place_taken_from_free(need, preemptor->unused, preemptor->occupants, preemptor->count, price,
                          amounts);
    struct model_requests taken = {amounts[0], amounts[1], amounts[2], .extended = extended};
    for (size_t i = PLACE_EXTENDED_AT; i < need->count; i++) {
        extended[taken.extended_count] = need->requests->extended[i - PLACE_EXTENDED_AT];
        extended[taken.extended_count].count = amounts[i];
        taken.extended_count += amounts[i] > 0;
    }
    const bool is_allowed = room_allows_preemption(preemptor->ctx, preemptor->workload,
                                                   preemptor->spec, ordinal, node, &taken);
    /* The pod for which the capacity is set aside may leave the queue without waking this workload,
     * so the search must be repeated. */
    preemptor->is_provisional |= !is_allowed;
    return !is_allowed;
}

/* Returns the node where preemption costs the least. Returns 0 if preemption cannot help or is not
 * needed. */
static uint64_t cheapest_node(struct preemptor *preemptor, struct candidates *candidates,
                              uint32_t ordinal)
{
    const struct reconcile_context *ctx = preemptor->ctx;
    const struct control_workload *workload = preemptor->workload;
    const struct wire_slot slot =
        vacancy_decline_key(workload, ordinal, preemptor->spec->template_hash);
    struct place_cost best = {.count = 0}, price;
    uint64_t best_node = 0;
    candidates_find(ctx, workload, preemptor->spec, candidates);
    preferences_auto_t preferences =
        slot_full_preference_list(ctx, workload, preemptor->spec, candidates, ordinal);
    for (size_t i = 0; i < preferences.count; i++) {
        const uint64_t node = preferences.nodes[i].node;
        const bool is_compared =
            workload->controller->per_node ? node == ctx->control->config.node : i < NODES_MAX;
        if (!is_compared)
            continue;
        const bool has_declined = !is_resolvable(why_declined(ctx->view, workload, &slot, node));
        preemptor->is_provisional |= has_declined && node == ctx->control->config.node;
        const struct place_room room =
            room_on_node(ctx->control, ctx->view, workload, preemptor->spec, ordinal, node);
        if (has_declined || is_off_limits(preemptor, node) || room.is_reserved ||
            room.is_fetching || !choose_victims(preemptor, member_of(ctx->view, node), &price))
            continue;
        price.downloads_count =
            2 * (uint32_t)preemptor->spec->sources_count - preferences.nodes[i].sources_count;
        /* The pod fits on this node without victims, at the latest once its terminating pods are
         * gone. No node should preempt for it. */
        preemptor->is_provisional |= price.count == 0;
        if (price.count == 0)
            return 0;
        if ((best_node == 0 || place_cost_is_less(&price, &best)) &&
            !takes_out_of_turn(preemptor, ordinal, node, &price)) {
            best = price;
            best_node = node;
        }
    }
    return best_node;
}

/* Returns true if the slot has a pod of this template that is to stay. Reads the store, to see
 * assignments made during this reconciliation. */
static bool is_assigned(const struct reconcile_context *ctx,
                        const struct control_workload *workload, const struct model_workload *spec,
                        uint32_t ordinal)
{
    MEM_AUTO struct pod_info *pods = slot_pods(ctx->view->store, workload_slot(workload, ordinal));
    for (const struct pod_info *pod = pods; pod->present; pod++)
        if (pod->template_hash == spec->template_hash && !slot_is_released(workload, pod->state) &&
            (!workload->controller->per_node || pod->node == ctx->control->config.node) &&
            pod->state != WIRE_ASSIGNMENT_STATE_STOPPING && !pod->moves &&
            !pod_must_leave_node(ctx->view, workload, spec, pod->node, pod->pod_uid))
            return true;
    return false;
}

/* Returns true if the pod cannot run on this node now, and stopping other pods can change that. It
 * asks the allocator, which knows of obstacles that other nodes cannot see. */
static bool victims_help_here(struct preemptor *preemptor)
{
    struct control *control = preemptor->ctx->control;
    char reason[PLACE_REASON_BYTES];
    return place_allocator_fits(&control->allocator, preemptor->spec, reason)
               ? mark_obstacles(preemptor, member_of(preemptor->ctx->view, control->config.node)) ==
                     OBSTACLE_ON_NODE
               : is_resolvable(bytes_of_string(reason));
}

/* Returns true if the given pod, which is earlier in the queue, needs devices and could get onto
 * this node by preemption once the current turns are over. */
static bool is_earlier_preemptor(void *context, const uint8_t *uid, uint32_t ordinal)
{
    const struct reconcile_context *ctx = context;
    const struct control_workload *workload = workload_find(ctx->control, uid);
    const struct vacancy *vacancy = workload != NULL && workload->spec != NULL
                                        ? vacancy_find(workload, ordinal, workload->template_hash)
                                        : NULL;
    if (vacancy == NULL || !vacancy->may_preempt || !workload->has_devices)
        return false;
    preemptor_auto_t earlier = preemptor_of(ctx, workload, workload->spec, ordinal, NULL);
    struct place_cost price;
    earlier.patience = YIELD_AFTER_TURN;
    return (earlier.takes_only_idle ||
            ctx->view->now.boot_ms >= wait_end_of_preemption(ctx->view, workload, ordinal)) &&
           choose_victims(&earlier, member_of(ctx->view, ctx->control->config.node), &price) &&
           victims_help_here(&earlier);
}

/* Returns true if the vacancy must leave this node's devices to a pod that is earlier in the queue.
 * Otherwise, whichever workload was reconciled first would get them. */
static bool has_earlier_preemptor(struct reconcile_context ctx,
                                  const struct control_workload *workload,
                                  const struct vacancy *vacancy)
{
    if (!workload->has_devices || vacancy == NULL || vacancy->entry == 0)
        return false;
    (void)room_plan(ctx.control, ctx.view);
    return place_account_has_earlier_preemptor(
        workload->account, vacancy->entry, ctx.control->config.node, is_earlier_preemptor, &ctx);
}

/* Publishes a decline if this node rejects the pod for a local reason that no preemption removes.
 * Without it, other nodes would keep expecting the pod to preempt here. */
static void decline_if_unresolvable(const struct preemptor *preemptor,
                                    struct control_workload *workload, uint32_t ordinal)
{
    char reason[PLACE_REASON_BYTES];
    if (workload->has_devices &&
        !place_allocator_fits(&preemptor->ctx->control->allocator, preemptor->spec, reason) &&
        !is_resolvable(bytes_of_string(reason)))
        decline_slot(preemptor->ctx, workload, ordinal, preemptor->spec->template_hash, reason,
                     DECLINE_HOLD_MS);
}

/* Returns true once the pod has waited long enough to preempt, and otherwise schedules the
 * workload. It first waits PREEMPT_DELAY_MS for a node with free capacity to take it. If it
 * replaces a pod on a silent node, it also waits for that node to return (proto/placement.md 13). A
 * model with waiting requests skips the first wait. Unless this node is in a minority, it skips the
 * second too, but takes only idle devices during it (`takes_only_idle`). */
static bool is_time_to_preempt(const struct reconcile_context *ctx,
                               struct control_workload *workload, uint32_t ordinal,
                               boot_ms_t since_boot_ms)
{
    const bool is_requested = workload->yielding.requested_wall_ms != 0;
    return since_boot_ms != BOOT_MS_NEVER &&
           workload_reached_or_schedule(ctx, workload,
                                        since_boot_ms + (is_requested ? 0 : PREEMPT_DELAY_MS)) &&
           (workload_reached_or_schedule(ctx, workload,
                                         wait_end_of_preemption(ctx->view, workload, ordinal)) ||
            (is_requested && !ctx->view->is_minority));
}

/* Schedules the next search for victims. The queue wakes the pods that are in it when a node
 * changes, so a timer is needed only for other pods, for provisional results, and for the end of a
 * model's turn. */
static void schedule_search(const struct preemptor *preemptor, struct control_workload *workload,
                            bool needs_retry)
{
    const struct reconcile_context *ctx = preemptor->ctx;
    const struct instant now = ctx->view->now;
    const struct yield_obstacle *obstacle = &preemptor->obstacle;
    if (needs_retry || preemptor->is_provisional)
        workload_schedule(ctx->control, workload, now.boot_ms + RETRY_MS);
    if (obstacle->time == YIELD_AFTER_TURN && obstacle->turn_end_wall_ms != UINT64_MAX)
        workload_schedule(ctx->control, workload,
                          now.boot_ms + (obstacle->turn_end_wall_ms - now.wall_ms));
}

bool preempt_for(const struct reconcile_context *ctx, struct control_workload *workload,
                 const struct version *version, struct candidates *candidates, uint32_t ordinal,
                 boot_ms_t since_boot_ms)
{
    struct control *control = ctx->control;
    struct admission_record record;
    version_auto_t admitted = {.spec = NULL};
    candidates_auto_t own = {.found = false};
    const bool benefits = yielding_benefits(control, workload);
    const bool may_outrank = benefits || workload->priority > control->lowest_priority ||
                             version->spec != workload->spec || admission_is_required(workload);
    if (!may_outrank || yielding_is_unused(&workload->yielding) || !ctx->view->may_heal ||
        ctx->view->leaving || ctx->view->pressure != NULL ||
        is_assigned(ctx, workload, version->spec, ordinal) ||
        !is_time_to_preempt(ctx, workload, ordinal, since_boot_ms))
        return false;
    if (!admission_allows_pod(ctx, workload, version, ordinal, &record, &admitted))
        return false;
    const bool is_own = admitted.spec != NULL;
    const struct model_workload *spec = is_own ? admitted.spec : version->spec;
    const struct model_priority priority = control_priority(ctx->view->store, spec->priority_class);
    if (!benefits && (!priority.preempts || priority.value <= control->lowest_priority))
        return false;
    preemptor_auto_t preemptor = preemptor_of(ctx, workload, spec, ordinal, NULL);
    const uint64_t node = cheapest_node(&preemptor, is_own ? &own : candidates, ordinal);
    const struct vacancy *vacancy = vacancy_find(workload, ordinal, version->spec->template_hash);
    if (node == 0)
        workload->yielding.obstacle = preemptor.obstacle;
    schedule_search(&preemptor, workload,
                    node != 0 || (candidates->count + own.count > 0 &&
                                  (vacancy == NULL || vacancy->entry == 0)));
    if (node == control->config.node)
        decline_if_unresolvable(&preemptor, workload, ordinal);
    if (node == control->config.node && victims_help_here(&preemptor) &&
        !has_earlier_preemptor(*ctx, workload, vacancy) &&
        pod_assign(ctx, workload, ordinal, version->spec->template_hash,
                   &(struct assign_options){.round = true, .preempts = true}))
        candidates_add_replica(candidates, control->config.node);
    return node == 0;
}

/* ---- Preempting local pods */

/* Stops a victim. A model's pod is marked as having yielded, so that the model is scaled down
 * instead of replacing it. A Job that a model displaces may earn a longer turn. */
static void displace(const struct preemptor *preemptor, struct control_pod *pod, const char *reason)
{
    ASSERT(!pod_is_stopping(pod) && !pod_is_finished(pod));
    const struct reconcile_context *ctx = preemptor->ctx;
    if (pod->workload->yielding.is_model) {
        pod->turn.has_yielded = pod->workload->yielding.has_yielded = true;
        pod_evict(ctx, pod, CAUSE_PREEMPTION, "yielded its devices to another workload");
        return;
    }
    if (preemptor->workload->yielding.is_model)
        turn_cut_short(ctx, pod);
    pod_expel(ctx, pod, CAUSE_PREEMPTION, reason);
}

/* Chooses the victims among this node's current pods, and stops them. Returns false, and stops
 * nothing, if no choice of victims makes room now. */
static bool stop_victims(struct preemptor *preemptor, const struct control_member *self)
{
    const struct reconcile_context *ctx = preemptor->ctx;
    struct place_cost price;
    buf_auto_t reason = BUF_INIT;
    if (!choose_victims(preemptor, self, &price))
        return false;
    buf_printf(&reason, "preempted by %s, which has a higher priority", preemptor->workload->key);
    for (size_t i = 0; i < preemptor->count; i++) {
        const struct place_occupant *occupant = &preemptor->occupants[i];
        ASSERT(!is_preemptor(preemptor, occupant->pod_uid));
        struct control_pod *victim =
            occupant->is_victim ? pod_find(ctx->control, occupant->pod_uid) : NULL;
        if (victim != NULL && pod_is_finished(victim))
            pod_release_kept(ctx, victim);
        else if (victim != NULL && !pod_is_stopping(victim))
            displace(preemptor, victim, buf_text(&reason));
    }
    return true;
}

/* Returns true if nothing on this node is in the pod's way. Otherwise stops the victims, unless
 * that was done before. */
static bool clear_node(const struct reconcile_context *ctx, struct control_pod *pod)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    const bool fits = place_allocator_is_clear(&ctx->control->allocator, pod->uid);
    version_auto_t version = {.spec = NULL};
    if ((!fits && pod->has_victims) || self == NULL || assignment == NULL ||
        !version_of(ctx->view, pod->workload, assignment, &version))
        return fits;
    preemptor_auto_t preemptor =
        preemptor_of(ctx, pod->workload, version.spec, pod->ordinal, pod->uid);
    if (fits && mark_obstacles(&preemptor, self) == OBSTACLE_NONE)
        return true;
    if (!pod->has_victims && stop_victims(&preemptor, self)) {
        pod->has_victims = true;
        pod->preempts_until_boot_ms = 0;
        turn_begin_early(ctx, pod);
    } else if (!pod->has_victims &&
               (pod->workload->yielding.is_model || preemptor.obstacle.time == YIELD_WHEN_IDLE)) {
        /* The assignment counted on pods that no longer yield: the model is in use again, or no
         * request waits for the preemptor any longer. Expire the wait, so that the caller gives up
         * the slot. */
        pod->preempts_until_boot_ms = ctx->view->now.boot_ms;
    }
    return false;
}

bool preempt_victims(const struct reconcile_context *ctx, struct control_workload *workload,
                     struct control_pod *pod)
{
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (!pod->preempts || clear_node(ctx, pod)) {
        pod->preempts = false;
        return true;
    }
    /* Requests are waiting for a model, so wake it as soon as a victim frees its resources. */
    workload->awaits_capacity |= workload->yielding.is_model;
    /* The deadline allows for the longest grace period of all stopping pods, not only of this pod's
     * victims. It may also need the resources of pods that were stopping before, such as the
     * victims of another pod of its workload. */
    if (pod->preempts_until_boot_ms == 0)
        pod->preempts_until_boot_ms = now_boot_ms + pods_stopping_grace_ms(ctx) + OVERTIME_MS;
    if (now_boot_ms < pod->preempts_until_boot_ms)
        workload_schedule(ctx->control, workload, now_boot_ms + POLL_MS);
    else
        pod_stop(ctx, pod, "the preempted pods did not terminate in time");
    return false;
}
