#include "budgets.h"

#include "base/memory.h"
#include "model/decode/disruption_budget.h"
#include "model/encoding/json_parser.h"

/* One decision reads at most this many budgets. Further ones protect nothing. */
#define BUDGETS_MAX 256

struct known_budget {
    const char *key; /* The store's own string. */
    struct model_budget spec;
    bool is_counted;
    uint32_t allowed_count, taken_count;
};

struct budget_tally {
    const struct control *control;
    const struct model_budget *budget;
    const struct control_workload *workload;
    struct model_budget_pods pods;
};

static bool tally_budget_pod(void *context, const struct store_assignment_brief *assignment)
{
    struct budget_tally *tally = context;
    const struct pod_traits pod = pod_traits_of(tally->control, tally->workload, assignment);
    if (model_pod_labels_match(tally->budget->selector, &pod.labels)) {
        tally->pods.count++;
        tally->pods.healthy_count +=
            assignment->ready && !assignment->awaited && !assignment->wants_move;
    }
    return true;
}

/* O(workloads + matching assignments). */
static uint32_t disruptions_allowed(const struct reconcile_context *ctx,
                                    const struct known_budget *budget)
{
    const struct model_pod_rule rule = {.selector = budget->spec.selector};
    struct budget_tally tally = {.control = ctx->control, .budget = &budget->spec};
    for (const struct control_workload *workload = unfinished_from(ctx->control, "");
         workload != NULL; workload = unfinished_after(workload)) {
        const uint32_t before_count = tally.pods.count;
        version_auto_t version = {.spec = NULL};
        tally.workload = workload;
        if (keys_share_namespace(workload->key, budget->key) &&
            profiles_may_match(workload, &rule, NULL))
            store_each_assignment_brief_of(ctx->view->store, workload->uid, tally_budget_pod,
                                           &tally);
        const uint32_t count = tally.pods.count - before_count;
        const bool has_replicas = count > 0 &&
                                  model_kind_info(workload->controller->kind)->scalable &&
                                  version_current(ctx->view, workload, &version);
        tally.pods.wanted += has_replicas ? version.spec->replicas : count;
        ctx->control->run_bytes += COMPARISON_BYTES * ((size_t)count + 1);
    }
    return model_budget_count(&budget->spec, &tally.pods).allowed;
}

struct budget_search {
    const struct reconcile_context *ctx;
    struct budgets *budgets;
    const struct pod_traits *pod;
    size_t at; /* The budgets of a namespace are consecutive, so each search continues here. */
    bool is_allowed;
};

static bool take_from_budget(void *context, const struct store_object *object)
{
    struct budget_search *search = context;
    struct budgets *budgets = search->budgets;
    while (search->at < budgets->count && budgets->items[search->at].key != object->key)
        search->at++;
    if (search->at == BUDGETS_MAX)
        return false;
    if (search->at == budgets->count) {
        json_auto_t *json = model_body_parse(object->body);
        MEM_GROW(budgets->items, budgets->count, budgets->capacity);
        budgets->items[budgets->count++] = (struct known_budget){.key = object->key};
        (void)model_budget_decode(json, &budgets->items[search->at].spec);
        search->ctx->control->run_bytes += parse_cost_bytes(object->body);
    }
    struct known_budget *budget = &budgets->items[search->at];
    if (!budget->spec.selects ||
        !model_pod_labels_match(budget->spec.selector, &search->pod->labels))
        return true;
    if (!budget->is_counted)
        budget->allowed_count = disruptions_allowed(search->ctx, budget);
    budget->is_counted = true;
    search->is_allowed &= ++budget->taken_count <= budget->allowed_count;
    return true;
}

bool budgets_take(const struct reconcile_context *ctx, struct budgets *budgets,
                  const struct pod_traits *pod)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct budget_search search = {ctx, budgets, pod, .is_allowed = true};
    struct model_key key;
    if (model_key_parse(pod->workload->key, &key))
        store_each_object(ctx->view->store,
                          model_key_prefix(model_kind_info(MODEL_KIND_PODDISRUPTIONBUDGET),
                                           key.namespace_name, prefix),
                          take_from_budget, &search);
    return search.is_allowed;
}

void budgets_reset(struct budgets *budgets)
{
    for (size_t i = 0; i < budgets->count; i++)
        budgets->items[i].taken_count = 0;
}

void budgets_fini(struct budgets *budgets)
{
    for (size_t i = 0; i < budgets->count; i++)
        model_budget_fini(&budgets->items[i].spec);
    mem_free(budgets->items);
}
