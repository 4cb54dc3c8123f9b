/* Counts the disruptions that PodDisruptionBudgets allow, so that preemption can prefer victims
 * that violate none. */
#include "src/core/controllers/scheduling/disruption_budgets.h"

#include "base/memory.h"
#include "model/decode/disruption_budget.h"
#include "src/core/controllers/scheduling/affinity.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/replication/tracked_volumes.h"

/* One decision reads at most this many budgets. Further ones protect nothing. */
#define BUDGETS_MAX 256

struct known_budget {
    const char *key; /* The store's own string. */
    struct model_budget spec;
    bool is_counted;
    uint32_t allowed_count, taken_count;
};

/* Returns how many of the pods that the budget selects may be disrupted now, counted from the
 * assignments. O(workloads + matching assignments). */
static uint32_t disruptions_allowed(const struct reconcile_context *ctx,
                                    const struct known_budget *budget)
{
    const struct model_pod_rule rule = {.selector = budget->spec.selector};
    struct model_budget_pods pods = {.count = 0};
    UNFINISHED_FOREACH (workload, ctx->control, "") {
        const uint32_t before_count = pods.count;
        version_auto_t version = {.spec = NULL};
        if (keys_share_namespace(workload->key, budget->key) &&
            profiles_may_match(workload, &rule, NULL))
            STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .workload_uid = workload->uid) {
                const struct pod_traits pod = pod_traits_of(ctx->control, workload, assignment);
                if (model_pod_labels_match(rule.selector, &pod.labels)) {
                    pods.count++;
                    pods.healthy_count +=
                        assignment->ready && !assignment->awaited && !assignment->wants_move;
                }
            }
        const uint32_t count = pods.count - before_count;
        const bool has_replicas = count > 0 &&
                                  model_kind_info(workload->controller->kind)->scalable &&
                                  version_current(ctx->view, workload, &version);
        pods.wanted += has_replicas ? version.spec->replicas : count;
        ctx->control->run_bytes += COMPARISON_BYTES * ((size_t)count + 1);
    }
    return model_budget_count(&budget->spec, &pods).allowed;
}

bool budgets_take(const struct reconcile_context *ctx, struct budgets *budgets,
                  const struct pod_traits *pod)
{
    size_t at = 0; /* The budgets of a namespace are consecutive, so each search continues here. */
    bool is_allowed = true;
    struct model_key key;
    if (!model_key_parse(pod->workload->key, &key))
        return true;
    STORE_OBJECTS_FOREACH (
        object, ctx->view->store,
        MODEL_KEY_PREFIX(model_kind_info(MODEL_KIND_PODDISRUPTIONBUDGET), key.namespace_name)) {
        while (at < budgets->count && budgets->items[at].key != object->key)
            at++;
        if (at == BUDGETS_MAX)
            break;
        if (at == budgets->count) {
            MEM_GROW(budgets->items, budgets->count, budgets->capacity);
            budgets->items[budgets->count++] = (struct known_budget){
                .key = object->key,
                .spec = model_budget_of(KUBE_OF(pod_disruption_budget, object)->spec)};
            ctx->control->run_bytes += parse_cost_bytes(object->body);
        }
        struct known_budget *budget = &budgets->items[at];
        if (!budget->spec.selector->is_set ||
            !model_pod_labels_match(budget->spec.selector, &pod->labels))
            continue;
        if (!budget->is_counted)
            budget->allowed_count = disruptions_allowed(ctx, budget);
        budget->is_counted = true;
        is_allowed &= ++budget->taken_count <= budget->allowed_count;
    }
    return is_allowed;
}

void budgets_reset(struct budgets *budgets)
{
    for (size_t i = 0; i < budgets->count; i++)
        budgets->items[i].taken_count = 0;
}

void budgets_fini(struct budgets *budgets)
{
    mem_free(budgets->items);
}
