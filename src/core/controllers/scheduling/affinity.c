#include "src/core/controllers/scheduling/affinity.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"

/* The ordinal of a new pod whose slot is not known. No real pod has it. */
#define UNKNOWN_ORDINAL SLOTS_MAX

/* ---- Counting pods */

/* Returns true if the node's domain takes part in a spread constraint (nodeAffinityPolicy,
 * nodeTaintsPolicy). */
static bool is_spread_domain(const struct model_pod_rule *rule, const struct model_workload *spec,
                             const struct wire_member *member)
{
    return (rule->all_nodes || place_matches_node(spec, member)) &&
           !(rule->honors_taints && place_is_tainted(spec, member));
}

static struct affinity_rule *add_rule(const struct control_view *view,
                                      const struct model_pod_rule *rule, struct affinity *affinity)
{
    MEM_GROW(affinity->rules, affinity->count, affinity->capacity);
    struct affinity_rule *added = &affinity->rules[affinity->count++];
    *added = (struct affinity_rule){.rule = rule};
    place_topology_init(&added->topology, view->members_count);
    for (size_t i = 0; i < view->members_count; i++)
        place_topology_add_node(
            &added->topology, view->members[i].record, rule->topology_key,
            rule->kind == MODEL_RULE_SPREAD &&
                is_spread_domain(rule, affinity->pod.spec, view->members[i].record));
    affinity->cost_bytes += COMPARISON_BYTES * view->members_count;
    return added;
}

/* The state of a visit to the pods of `workload`, which counts them toward the rules in
 * `affinity`. */
struct census {
    const struct control_view *view;
    struct affinity *affinity;
    const struct control_workload *workload;
    /* The new pod's rule that is being counted. NULL while the visit instead applies the visited
     * pods' own rules to the new pod. */
    struct affinity_rule *rule;
    struct rule_scope scope;
    struct pod_traits pod; /* The visited pod. */
    struct affinity_match match;
};

/* Makes the assignment the visited pod, by setting `pod` and `match` in the census. Returns false
 * if the pod has finished or its node is not live, in which case no rule counts it. */
static bool census_take(struct census *census, const struct store_assignment_brief *assignment)
{
    const struct control_member *member = member_of(census->view, assignment->node);
    census->affinity->cost_bytes += COMPARISON_BYTES;
    census->match.pod = pod_info_of(assignment);
    if (member == NULL || state_is_finished(census->match.pod.state))
        return false;
    census->match.member = (size_t)(member - census->view->members);
    census->pod = pod_traits_of(census->affinity->control, census->workload, assignment);
    return true;
}

/* Returns true if a NoExecute taint is evicting the visited pod, which then runs only until its
 * replacement is ready. Spread constraints ignore such a pod. Counting it would make its domain
 * look fuller than it is about to be, and allow too many pods in the other domains. */
static bool census_is_evicted(const struct census *census)
{
    return census->view->has_no_execute_taints && census->pod.spec != NULL &&
           place_evicts(census->pod.spec, census->view->members[census->match.member].record);
}

/* Returns true if the census's rule counts the pod. A terminating pod counts only for
 * anti-affinity. */
static bool census_selects(struct census *census, const struct store_assignment_brief *assignment)
{
    const struct model_pod_rule *rule = census->rule->rule;
    return (assignment->state != WIRE_ASSIGNMENT_STATE_STOPPING ||
            rule->kind == MODEL_RULE_ANTI_AFFINITY) &&
           census_take(census, assignment) &&
           !(rule->kind == MODEL_RULE_SPREAD && census_is_evicted(census)) &&
           model_rule_selects(rule, &census->affinity->pod.admitted, &census->pod.labels);
}

/* Counts the visited pod in `counts`, because `rule`, which belongs to the pod `owner`, selects the
 * pod `selected`. The visited pod is one of those two. For a required podAffinity or
 * podAntiAffinity, it is also listed as a match. */
static void census_add(struct census *census, struct affinity_rule *counts,
                       const struct model_pod_rule *rule, const struct pod_traits *owner,
                       const struct pod_traits *selected)
{
    place_topology_add_pod(&counts->topology, census->match.member);
    if (!rule->required || rule->kind == MODEL_RULE_SPREAD)
        return;
    census->match.is_original = census->pod.profile != NULL &&
                                (selected->workload->profiles.relabeled == 0 ||
                                 model_rule_selects(rule, &owner->admitted, &selected->admitted));
    MEM_GROW(counts->matches, counts->matches_count, counts->matches_capacity);
    counts->matches[counts->matches_count++] = census->match;
}

/* Decides whether one of the pod's own rules selects that pod, and its planned siblings. */
static void match_own_pods(const struct control_view *view, const struct pod_traits *pod,
                           struct affinity_rule *rule)
{
    struct model_pod_labels sibling = pod->labels;
    const bool is_in_scope = rule_scope_includes(
        &(struct rule_scope){view, rule->rule, .owner = pod->workload}, pod->workload);
    sibling.ordinal = UNKNOWN_ORDINAL + 1;
    rule->counts_itself =
        is_in_scope && model_rule_selects(rule->rule, &pod->admitted, &pod->labels);
    rule->counts_siblings = is_in_scope && model_rule_selects(rule->rule, &pod->admitted, &sibling);
}

/* Adds one of the pod's own rules, and counts the pods that it selects in each domain. */
static void add_own_rule(const struct control_view *view, const struct model_pod_rule *rule,
                         struct affinity *affinity)
{
    const struct pod_traits *pod = &affinity->pod;
    struct census census = {view, affinity, .rule = add_rule(view, rule, affinity),
                            .scope = {view, rule, .owner = pod->workload}};
    affinity->reads_slot |= model_rule_reads_slot(rule, &pod->admitted);
    match_own_pods(view, pod, census.rule);
    for (census.workload = unfinished_from(affinity->control, ""); census.workload != NULL;
         census.workload = unfinished_after(census.workload)) {
        affinity->cost_bytes += COMPARISON_BYTES;
        if (profiles_may_match(census.workload, rule, &pod->admitted) &&
            rule_scope_includes(&census.scope, census.workload))
            STORE_BRIEFS_FOREACH (assignment, view->store, .workload_uid = census.workload->uid)
                if (census_selects(&census, assignment))
                    census_add(&census, census.rule, census.rule->rule, &affinity->pod,
                               &census.pod);
    }
    for (size_t i = 0; i < affinity->planned_count && census.rule->counts_siblings; i++)
        place_topology_add_pod(&census.rule->topology, affinity->planned[i]);
}

/* Returns the entry that collects other pods' anti-affinity rules with this rule's topologyKey, and
 * adds it if necessary. */
static struct affinity_rule *foreign_rule_for(const struct control_view *view,
                                              const struct model_pod_rule *rule,
                                              struct affinity *affinity)
{
    for (size_t i = affinity->count; i > 0 && affinity->rules[i - 1].is_foreign; i--)
        if (string_equal(affinity->rules[i - 1].rule->topology_key, rule->topology_key))
            return &affinity->rules[i - 1];
    struct affinity_rule *added = add_rule(view, rule, affinity);
    added->is_foreign = true;
    return added;
}

static void count_anti_affinity(struct census *census,
                                const struct store_assignment_brief *assignment)
{
    struct affinity *affinity = census->affinity;
    const struct model_workload *spec = census_take(census, assignment) ? census->pod.spec : NULL;
    for (size_t i = 0; spec != NULL && i < spec->pod_rules_count; i++) {
        const struct model_pod_rule *rule = &spec->pod_rules[i];
        affinity->cost_bytes += COMPARISON_BYTES;
        if (!rule_is_hard_anti_affinity(rule))
            continue;
        affinity->reads_slot |= model_rule_reads_slot(rule, &affinity->pod.admitted);
        if (census->scope.rule != rule)
            census->scope = (struct rule_scope){census->view, rule, .owner = census->workload};
        if (model_rule_selects(rule, &census->pod.admitted, &affinity->pod.labels) &&
            rule_scope_includes(&census->scope, affinity->pod.workload))
            census_add(census, foreign_rule_for(census->view, rule, affinity), rule, &census->pod,
                       &affinity->pod);
    }
}

/* A required podAntiAffinity works in both directions. This finds the running pods whose rules
 * select the new pod, and so exclude it from their domains. */
static void add_foreign_rules(const struct control_view *view, struct affinity *affinity)
{
    const struct pod_traits *pod = &affinity->pod;
    struct census census = {view, affinity, .rule = NULL};
    /* `affinity_may_select` can rule out a whole workload, but only from the labels of existing
     * pods and of the current template. If this pod may have other labels, every workload with
     * rules must be visited. */
    const bool is_known =
        pod->profile != NULL || (pod->spec == pod->workload->spec && affinity->mutated == NULL);
    TAILQ_FOREACH (census.workload, &affinity->control->with_rules, with_rules) {
        affinity->cost_bytes += COMPARISON_BYTES * (1 + census.workload->profiles.count);
        if (!is_known || affinity_may_select(view, census.workload, pod->workload, true))
            STORE_BRIEFS_FOREACH (assignment, view->store, .workload_uid = census.workload->uid)
                count_anti_affinity(&census, assignment);
    }
}

struct pod_traits affinity_new_pod(const struct control_workload *workload,
                                   const struct model_workload *spec, uint32_t ordinal)
{
    const struct model_pod_labels labels = model_pod_labels_of(spec, workload->uid, ordinal);
    return (struct pod_traits){
        .workload = workload, .spec = spec, .admitted = labels, .labels = labels};
}

void affinity_find_pod(const struct control *control, const struct control_view *view,
                       const struct pod_traits *pod, bool is_apart_only,
                       struct affinity *ret_affinity)
{
    *ret_affinity = (struct affinity){.control = control, .pod = *pod};
    for (size_t i = 0; pod->spec != NULL && i < pod->spec->pod_rules_count; i++)
        if (!is_apart_only || rule_is_hard_anti_affinity(&pod->spec->pod_rules[i]))
            add_own_rule(view, &pod->spec->pod_rules[i], ret_affinity);
    add_foreign_rules(view, ret_affinity);
}

void affinity_find(const struct control *control, const struct control_view *view,
                   const struct control_workload *workload, const struct model_workload *spec,
                   struct affinity *ret_affinity)
{
    const struct pod_traits pod = affinity_new_pod(workload, spec, UNKNOWN_ORDINAL);
    affinity_find_pod(control, view, &pod, false, ret_affinity);
}

static void affinity_rule_fini(struct affinity_rule *rule)
{
    place_topology_fini(&rule->topology);
    mem_free(rule->matches);
}

void affinity_fini(struct affinity *affinity)
{
    for (size_t i = 0; i < affinity->count; i++)
        affinity_rule_fini(&affinity->rules[i]);
    kube_free(affinity->mutated);
    mem_free(affinity->rules);
    mem_free(affinity->excluded);
    mem_free(affinity->planned);
    *affinity = (struct affinity){.rules = NULL};
}

/* ---- The pod of one slot */

/* Gives the pod the labels of the slot's next pod, which webhooks may have changed. */
static void take_slot_labels(const struct control_view *view, uint32_t ordinal,
                             struct affinity *affinity)
{
    struct pod_traits *pod = &affinity->pod;
    struct admission_record record;
    kube_free(affinity->mutated);
    affinity->mutated = NULL;
    *pod = affinity_new_pod(pod->workload, pod->spec, ordinal);
    if (!admission_is_required(pod->workload) ||
        !admission_find_fresh(affinity->control, view->store, pod->workload, ordinal,
                              pod->spec->template_hash, &record) ||
        record.mutation == 0)
        return;
    const struct bytes template = model_admitted_template(record.workload);
    affinity->cost_bytes += template.size_bytes;
    affinity->mutated = KUBE_DECODE(partial_object, template);
    pod->admitted = pod->labels =
        (struct model_pod_labels){.pairs = affinity->mutated->metadata->labels};
}

/* Counts again for the rules whose matches depend on the labels of the pod. */
static void recount_for_slot(const struct control_view *view, uint32_t ordinal,
                             struct affinity *affinity)
{
    take_slot_labels(view, ordinal, affinity);
    while (affinity->count > 0 && affinity->rules[affinity->count - 1].is_foreign)
        affinity_rule_fini(&affinity->rules[--affinity->count]);
    for (size_t i = 0; i < affinity->count; i++) {
        const struct model_pod_rule *rule = affinity->rules[i].rule;
        match_own_pods(view, &affinity->pod, &affinity->rules[i]);
        if (rule->match_keys.count + rule->mismatch_keys.count == 0)
            continue;
        add_own_rule(view, rule, affinity);
        affinity_rule_fini(&affinity->rules[i]);
        affinity->rules[i] = affinity->rules[--affinity->count];
    }
    add_foreign_rules(view, affinity);
}

/* Removes an assignment from the counts. It may not be in them, if it was created after the rules
 * were evaluated. */
static void leave_out(struct census *census, const struct store_assignment_brief *assignment)
{
    struct affinity *affinity = census->affinity;
    if (!census_selects(census, assignment) ||
        !place_topology_remove_pod(&census->rule->topology, census->match.member))
        return;
    MEM_GROW(affinity->excluded, affinity->excluded_count, affinity->excluded_capacity);
    affinity->excluded[affinity->excluded_count++] = (struct affinity_pod){
        .rule = (size_t)(census->rule - affinity->rules), .member = census->match.member};
}

size_t affinity_exclude_slot(const struct control_view *view,
                             const struct control_workload *workload, uint32_t ordinal,
                             struct affinity *affinity)
{
    const struct wire_slot slot = workload_slot(workload, ordinal);
    const size_t before_bytes = affinity->cost_bytes;
    ASSERT(affinity->excluded_count == 0);
    if (affinity->reads_slot ||
        (affinity->control != NULL && admission_is_required(workload) &&
         (affinity->count > 0 || !TAILQ_EMPTY(&affinity->control->with_rules))))
        recount_for_slot(view, ordinal, affinity);
    for (size_t i = 0; i < affinity->count; i++) {
        struct census census = {view, affinity, workload, .rule = &affinity->rules[i]};
        if (census.rule->counts_itself && census.rule->rule->kind != MODEL_RULE_ANTI_AFFINITY)
            STORE_BRIEFS_FOREACH (assignment, view->store, .slot = &slot)
                leave_out(&census, assignment);
    }
    const size_t cost_bytes = affinity->cost_bytes - before_bytes;
    affinity->cost_bytes = before_bytes;
    return cost_bytes;
}

void affinity_restore(struct affinity *affinity)
{
    while (affinity->excluded_count > 0) {
        const struct affinity_pod *pod = &affinity->excluded[--affinity->excluded_count];
        place_topology_add_pod(&affinity->rules[pod->rule].topology, pod->member);
    }
}

/* ---- Verdicts */

/* Returns the first rule that excludes `member`, or NULL. */
static const struct affinity_rule *find_excluding_rule(const struct affinity *affinity,
                                                       size_t member)
{
    for (size_t i = 0; i < affinity->count; i++) {
        struct affinity_rule *rule = &affinity->rules[i];
        if (!place_rule_allows(rule->rule, &rule->topology, rule->counts_itself, member))
            return rule;
    }
    return NULL;
}

bool affinity_explain(const struct affinity *affinity, size_t member,
                      struct place_reason *ret_reason)
{
    const struct affinity_rule *rule = find_excluding_rule(affinity, member);
    if (rule != NULL)
        place_rule_explain(rule->rule, &rule->topology, member, ret_reason);
    return rule != NULL;
}

bool affinity_allows(const struct affinity *affinity, size_t member)
{
    return find_excluding_rule(affinity, member) == NULL;
}

int64_t affinity_points(const struct affinity *affinity, size_t member)
{
    int64_t points = 0;
    for (size_t i = 0; i < affinity->count; i++)
        points += place_rule_points(affinity->rules[i].rule, &affinity->rules[i].topology, member);
    return points;
}

void affinity_add(struct affinity *affinity, size_t member)
{
    if (affinity->count == 0)
        return;
    MEM_GROW(affinity->planned, affinity->planned_count, affinity->planned_capacity);
    affinity->planned[affinity->planned_count++] = member;
    for (size_t i = 0; i < affinity->count; i++)
        if (affinity->rules[i].counts_siblings)
            place_topology_add_pod(&affinity->rules[i].topology, member);
}

bool affinity_forbids(struct control *control, const struct control_view *view,
                      struct control_workload *workload, const struct model_workload *spec,
                      uint32_t ordinal, struct place_reason *ret_reason)
{
    const struct control_member *self = member_of(view, control->config.node);
    const struct pod_traits pod = affinity_new_pod(workload, spec, ordinal);
    struct affinity affinity;
    uint64_t relabeled = 0;
    if (self == NULL || (TAILQ_EMPTY(&control->with_rules) && !spec_has_required_rule(spec)))
        return false;
    /* Inter-pod rules see existing pods through their profiles (templates/profiles.h). This node
     * may just have taken another slot with an old template or a webhook's changes, whose pod has
     * no profile yet, so update the profiles first. */
    if (spec != workload->spec || spec->is_mutated)
        (void)profiles_update(control, view, workload, &relabeled);
    affinity_find_pod(control, view, &pod, true, &affinity);
    control->run_bytes += affinity.cost_bytes;
    const bool forbids = affinity_explain(&affinity, (size_t)(self - view->members), ret_reason);
    affinity_fini(&affinity);
    return forbids;
}
