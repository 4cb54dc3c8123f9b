#include "model/decode/disruption_budget.h"

#include "model/encoding/json_field.h"
#include "src/model/decode/template.h"

struct model_budget model_budget_of(const struct kube_pod_disruption_budget_spec *spec)
{
    struct derivation decoder = {.invalid_field = spec->invalid_field};
    const bool has_share = spec->has_max_unavailable || spec->has_min_available;
    const struct model_int_or_percent share =
        derive_share(&decoder, has_share,
                     spec->has_max_unavailable ? spec->max_unavailable : spec->min_available);
    if (decoder.invalid_field != NULL)
        return (struct model_budget){.selector = &kube_label_selector_unset};
    return (struct model_budget){.selector = spec->selector,
                                 .lacks_share = !has_share,
                                 .is_max_unavailable = spec->has_max_unavailable,
                                 .share = share,
                                 .always_evict_unhealthy = spec->unhealthy_pod_eviction_policy ==
                                                           KUBE_UNHEALTHY_EVICTION_ALWAYS_ALLOW};
}

bool model_budget_selects(const struct model_budget *budget, const json_t *pod)
{
    json_auto_t *labels = json_pack("{s:O*}", "labels", field_at(pod, "metadata.labels"));
    KUBE_LOCAL_TREE(object_meta, metadata, labels);
    return budget->selector->is_set && metadata->invalid_field == NULL &&
           model_selector_matches(budget->selector, &metadata->labels);
}

static uint32_t above(uint64_t number, uint64_t other)
{
    return number > other ? (uint32_t)(number - other) : 0;
}

/* Computes the budget's status. Percentages round up for both minAvailable and maxUnavailable. */
struct model_budget_state model_budget_count(const struct model_budget *budget,
                                             const struct model_budget_pods *pods)
{
    bool by_wanted = budget->is_max_unavailable || budget->share.percent;
    uint32_t expected = budget->lacks_share ? 0 : by_wanted ? pods->wanted : pods->count;
    uint64_t amount = model_int_or_percent_resolve(budget->share, expected, true);
    uint32_t desired_healthy =
        budget->is_max_unavailable ? above(expected, amount) : (uint32_t)amount;
    return (struct model_budget_state){
        .expected = expected,
        .desired_healthy = desired_healthy,
        .healthy = pods->healthy_count,
        .allowed = expected > 0 ? above(pods->healthy_count, desired_healthy) : 0,
    };
}

bool model_budget_allows(const struct model_budget *budget, const struct model_budget_state *state,
                         bool pod_is_healthy)
{
    bool complete = state->desired_healthy > 0 && state->healthy >= state->desired_healthy;
    return state->allowed > 0 || (!pod_is_healthy && (budget->always_evict_unhealthy || complete));
}
