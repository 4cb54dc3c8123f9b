/* Decodes node affinity, pod affinity and topologySpreadConstraints. */
#include "src/model/decode/template.h"

#define REQUIRED  required_during_scheduling_ignored_during_execution
#define PREFERRED preferred_during_scheduling_ignored_during_execution

static struct model_pod_rule term_rule(enum model_pod_rule_kind kind, bool required,
                                       uint32_t weight, const struct kube_pod_affinity_term *term)
{
    return (struct model_pod_rule){.kind = kind,
                                   .required = required,
                                   .weight = weight,
                                   .topology_key = term->topology_key,
                                   .selector = term->label_selector,
                                   .match_keys = term->match_label_keys,
                                   .mismatch_keys = term->mismatch_label_keys,
                                   .namespaces = term->namespaces,
                                   .namespace_selector = term->namespace_selector};
}

static struct model_pod_rule spread_rule(const struct kube_topology_spread_constraint *spread)
{
    return (struct model_pod_rule){
        .kind = MODEL_RULE_SPREAD,
        .required = spread->when_unsatisfiable != KUBE_UNSATISFIABLE_SCHEDULE_ANYWAY,
        .weight = 100,
        .topology_key = spread->topology_key,
        .selector = spread->label_selector,
        .match_keys = spread->match_label_keys,
        .namespace_selector = &kube_label_selector_unset,
        .skew_max = spread->max_skew > 0 ? spread->max_skew : 1,
        .domains_min = spread->has_min_domains ? spread->min_domains : 1,
        .all_nodes = spread->node_affinity_policy == KUBE_INCLUSION_POLICY_IGNORE,
        .honors_taints = spread->node_taints_policy == KUBE_INCLUSION_POLICY_HONOR};
}

void derive_affinity(struct model_arena *arena, const struct kube_pod_spec *spec,
                     struct model_workload *workload)
{
    const struct kube_affinity *affinity = KUBE_COPY(arena, spec->affinity);
    const struct kube_pod_affinity *near = affinity->pod_affinity;
    const struct kube_pod_anti_affinity *apart = affinity->pod_anti_affinity;
    workload->node_terms = affinity->node_affinity->REQUIRED->node_selector_terms;
    workload->node_preferences = affinity->node_affinity->PREFERRED;
    workload->pod_rules_count = near->REQUIRED.count + near->PREFERRED.count +
                                apart->REQUIRED.count + apart->PREFERRED.count +
                                spec->topology_spread_constraints.count;
    struct model_pod_rule *rule =
        MODEL_ARENA_ARRAY(arena, struct model_pod_rule, workload->pod_rules_count);
    workload->pod_rules = rule;
    KUBE_FOREACH (term, near->REQUIRED)
        *rule++ = term_rule(MODEL_RULE_AFFINITY, true, 0, term);
    KUBE_FOREACH (item, near->PREFERRED)
        *rule++ = term_rule(MODEL_RULE_AFFINITY, false, item->weight, item->pod_affinity_term);
    KUBE_FOREACH (term, apart->REQUIRED)
        *rule++ = term_rule(MODEL_RULE_ANTI_AFFINITY, true, 0, term);
    KUBE_FOREACH (item, apart->PREFERRED)
        *rule++ = term_rule(MODEL_RULE_ANTI_AFFINITY, false, item->weight, item->pod_affinity_term);
    KUBE_FOREACH (spread, spec->topology_spread_constraints)
        *rule++ = spread_rule(KUBE_COPY(arena, spread));
}
