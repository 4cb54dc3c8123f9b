#include "model/decode/disruption_budget.h"

#include <string.h>

#include "decoder.h"

bool model_budget_decode(const json_t *budget, struct model_budget *ret_budget)
{
    struct model_decoder decoder = {.invalid_field = ""};
    const json_t *spec = model_decode_object(&decoder, budget, "spec");
    bool is_max_unavailable = json_object_get(spec, "maxUnavailable") != NULL;
    *ret_budget = (struct model_budget){
        .selects = json_object_get(spec, "selector") != NULL,
        .selector = model_decode_selector(&decoder, spec, "selector"),
        .lacks_share = !is_max_unavailable && json_object_get(spec, "minAvailable") == NULL,
        .is_max_unavailable = is_max_unavailable,
        .share = model_decode_int_or_percent(
            &decoder, spec, is_max_unavailable ? "maxUnavailable" : "minAvailable"),
        .always_evict_unhealthy =
            strcmp(model_decode_text(&decoder, spec, "unhealthyPodEvictionPolicy"),
                   "AlwaysAllow") == 0,
        .memory = decoder.arena.chunks,
    };
    if (decoder.invalid_field[0] == '\0')
        return true;
    model_budget_fini(ret_budget);
    return false;
}

void model_budget_fini(struct model_budget *budget)
{
    model_arena_free(budget->memory);
    *budget = (struct model_budget){.memory = NULL};
}

bool model_budget_selects(const struct model_budget *budget, const json_t *pod)
{
    struct model_decoder decoder = {.invalid_field = ""};
    struct model_pairs labels =
        model_decode_pairs(&decoder, json_object_get(pod, "metadata"), "labels");
    bool selects = budget->selects && decoder.invalid_field[0] == '\0' &&
                   model_selector_matches(budget->selector, &labels);
    model_arena_free(decoder.arena.chunks);
    return selects;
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
