#include "spec/budget.h"

#include <string.h>

#include "decode.h"
#include "spec/field.h"

bool spec_budget_decode(const json_t *budget, struct spec_budget *ret_budget)
{
    struct spec_decoder decoder = {.wrong = ""};
    const json_t *spec = spec_decode_object(&decoder, budget, "spec");
    bool counts_missing = json_object_get(spec, "maxUnavailable") != NULL;
    *ret_budget = (struct spec_budget){
        .selects = json_object_get(spec, "selector") != NULL,
        .selector = spec_decode_selector(&decoder, spec, "selector"),
        .counts_missing = counts_missing,
        .share =
            spec_decode_share(&decoder, spec, counts_missing ? "maxUnavailable" : "minAvailable"),
        .frees_unhealthy = strcmp(spec_decode_text(&decoder, spec, "unhealthyPodEvictionPolicy"),
                                  "AlwaysAllow") == 0,
        .memory = decoder.arena.chunks,
    };
    if (decoder.wrong[0] == '\0')
        return true;
    spec_budget_fini(ret_budget);
    return false;
}

void spec_budget_fini(struct spec_budget *budget)
{
    spec_arena_free(budget->memory);
    *budget = (struct spec_budget){.memory = NULL};
}

bool spec_budget_selects(const struct spec_budget *budget, const json_t *pod)
{
    struct spec_decoder decoder = {.wrong = ""};
    struct spec_pairs labels =
        spec_decode_pairs(&decoder, json_object_get(pod, "metadata"), "labels");
    bool selects = budget->selects && decoder.wrong[0] == '\0' &&
                   spec_selector_matches(&budget->selector, &labels);
    spec_arena_free(decoder.arena.chunks);
    return selects;
}

static uint32_t above(uint64_t number, uint64_t other)
{
    return number > other ? (uint32_t)(number - other) : 0;
}

/* Percentages round up for both minAvailable and maxUnavailable. */
struct spec_budget_state spec_budget_count(const struct spec_budget *budget,
                                           const struct spec_budget_pods *pods)
{
    bool by_wanted = budget->counts_missing || budget->share.percent;
    uint32_t expected = by_wanted ? pods->wanted : pods->count;
    uint64_t amount = spec_share_resolve(budget->share, expected, true);
    uint32_t desired_healthy = budget->counts_missing ? above(expected, amount) : (uint32_t)amount;
    return (struct spec_budget_state){
        .expected = expected,
        .desired_healthy = desired_healthy,
        .healthy = pods->healthy_count,
        .allowed = expected > 0 ? above(pods->healthy_count, desired_healthy) : 0,
    };
}

bool spec_budget_allows(const struct spec_budget *budget, const struct spec_budget_state *state,
                        bool pod_is_healthy)
{
    bool complete = state->desired_healthy > 0 && state->healthy >= state->desired_healthy;
    return state->allowed > 0 || (!pod_is_healthy && (budget->frees_unhealthy || complete));
}
