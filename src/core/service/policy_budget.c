/* Shares a node's budget for NetworkPolicies among the namespaces that have pods on it. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "src/core/service/policy_compiler.h"

/* Budgets per namespace and per node. A step takes up to 10 ns, so the node's step limit keeps
 * compilation on the event loop below 100 ms. The other limits keep loading the rules into the
 * kernel, on a worker thread, to about a second; the kernel searches a list for each set. */
static const struct {
    size_t namespace_max, node_max;
    const char *problem;
} limits[POLICY_RESOURCES] = {
    [POLICY_STEPS] = {4000000, 8000000,
                      "its NetworkPolicies take too long to evaluate; use fewer selectors and "
                      "ipBlocks"},
    [POLICY_RULES] = {8192, 32768,
                      "its NetworkPolicies expand to too many rules; merge rules, or select fewer "
                      "pods"},
    [POLICY_SETS] = {1024, 4096,
                     "its NetworkPolicies have too many different lists of peers and ports; merge "
                     "rules"},
    [POLICY_ELEMENTS] = {100000, 500000,
                         "its NetworkPolicies name too many addresses; use fewer and wider "
                         "ipBlocks"},
};

/* A namespace with policies and local pods. */
struct tenant {
    struct pod_namespace *space;
    const struct policy *policies;
    size_t policies_count;
    struct policy_target *targets;
    size_t targets_count;
    struct policy_namespace *result;
    bool pending; /* The namespace's policies have not been compiled within a budget yet. */
    uint32_t budget_percent;
};

static const char *keep_text(struct arena *arena, const char *text)
{
    return (const char *)arena_copy(arena, text, strlen(text)).data;
}

static void *keep_array(struct arena *arena, const void *items, size_t count, size_t size_bytes)
{
    void *copy = arena_alloc(arena, count + 1, size_bytes);
    if (count > 0)
        memcpy(copy, items, count * size_bytes);
    return copy;
}

/* ---- One namespace */

/* Isolates a namespace. Every cause of isolation goes through here. */
static void isolate(struct arena *arena, struct policy_namespace *result,
                    const struct policy *policy, const char *problem)
{
    result->rules_count = 0;
    result->problem = problem;
    result->policy_name = keep_text(arena, services_policy_name(policy));
}

/* Moves the grants of the targets into rules, or discards them if the budget is exhausted. */
static void take_rules(const struct policy_compiler *compiler, struct tenant *tenant,
                       enum model_policy_direction direction, struct policy_rule *rules)
{
    for (size_t i = 0; i < tenant->targets_count; i++) {
        struct policy_target *target = &tenant->targets[i];
        if (target->has_policy && compiler->exhausted == POLICY_RESOURCES)
            rules[tenant->result->rules_count++] = (struct policy_rule){
                .direction = direction,
                .pods = target->pods,
                .grants = keep_array(compiler->arena, target->grants, target->grants_count,
                                     sizeof(target->grants[0])),
                .grants_count = target->grants_count};
        mem_free(target->grants);
        *target = (struct policy_target){.group = target->group, .pods = target->pods};
    }
}

/* Compiles a namespace's policies. If they exceed the budget, isolates the namespace and returns
 * false. */
static bool compile(struct policy_compiler *compiler, struct tenant *tenant)
{
    struct policy_rule *rules = arena_alloc(
        compiler->arena, MODEL_POLICY_DIRECTIONS * tenant->targets_count, sizeof(*rules));
    size_t sets_count = compiler->sets_count, shared_count = compiler->shared_count;
    const struct policy *policy = tenant->policies;
    compiler->exhausted = POLICY_RESOURCES;
    tenant->result->rules = rules;
    tenant->result->problem = NULL;
    for (int way = 0; way < MODEL_POLICY_DIRECTIONS; way++) {
        for (size_t i = 0; i < tenant->policies_count && compiler->exhausted == POLICY_RESOURCES;
             i++) {
            policy = &tenant->policies[i];
            policy_compile(compiler, tenant->space, &policy->spec, (enum model_policy_direction)way,
                           tenant->targets, tenant->targets_count);
        }
        take_rules(compiler, tenant, (enum model_policy_direction)way, rules);
    }
    if (compiler->exhausted == POLICY_RESOURCES)
        return true;
    compiler->sets_count = sets_count;
    compiler->shared_count = shared_count;
    isolate(compiler->arena, tenant->result, policy, limits[compiler->exhausted].problem);
    return false;
}

/* ---- All namespaces */

static uint32_t percent_used(size_t used, size_t max, uint32_t at_least)
{
    uint32_t percent = (uint32_t)(used * 100 / max);
    return percent > at_least ? percent : at_least;
}

/* Compiles the pending namespaces. They get equal shares of `left` / `divisor`. */
static void compile_round(struct policy_compiler *compiler, struct tenant *tenants, size_t count,
                          size_t left[static POLICY_RESOURCES], size_t divisor)
{
    size_t share[POLICY_RESOURCES], pending_count = 0;
    for (size_t i = 0; i < count; i++)
        pending_count += tenants[i].pending;
    for (int r = 0; r < POLICY_RESOURCES && pending_count > 0; r++) {
        share[r] = left[r] / divisor / pending_count;
        if (share[r] > limits[r].namespace_max)
            share[r] = limits[r].namespace_max;
    }
    for (size_t i = 0; i < count; i++) {
        if (!tenants[i].pending)
            continue;
        memcpy(compiler->budget, share, sizeof(share));
        tenants[i].pending = !compile(compiler, &tenants[i]);
        tenants[i].budget_percent = tenants[i].pending ? 100 : 0;
        for (int r = 0; r < POLICY_RESOURCES; r++) {
            size_t used = share[r] - compiler->budget[r];
            /* A failed compilation is charged only for its CPU steps. */
            if (!tenants[i].pending || r == POLICY_STEPS)
                left[r] -= used;
            tenants[i].budget_percent =
                percent_used(used, limits[r].namespace_max, tenants[i].budget_percent);
        }
    }
}

static uint32_t budget_percent(const struct tenant *tenants, size_t count,
                               const size_t left[static POLICY_RESOURCES])
{
    uint32_t percent = 0;
    for (int r = 0; r < POLICY_RESOURCES; r++)
        percent = percent_used(limits[r].node_max - left[r], limits[r].node_max, percent);
    for (size_t i = 0; i < count; i++)
        percent = percent_used(tenants[i].budget_percent, 100, percent);
    return percent;
}

/* Appends the namespace's pods on `node` to `local`, and creates a target for each of their
 * groups. */
static void find_targets(const struct pod_index *index, uint64_t node, struct tenant *tenant,
                         struct number_range *local, size_t *local_count)
{
    for (size_t i = tenant->space->groups_begin; i < tenant->space->groups_end; i++) {
        const struct pod_group *group = &index->groups[i];
        size_t begin = *local_count;
        for (size_t j = group->pods_begin; j < group->pods_end; j++)
            if (index->pods[j].node == node)
                local[(*local_count)++] =
                    (struct number_range){index->pods[j].ip, index->pods[j].ip};
        if (*local_count > begin)
            tenant->targets[tenant->targets_count++] = (struct policy_target){
                .group = group, .pods = {local + begin, *local_count - begin}};
    }
}

static void begin_tenant(struct arena *arena, struct tenant *tenant, struct number_set pods)
{
    const struct policy *unreadable =
        services_unreadable_policy(tenant->policies, tenant->policies_count);
    *tenant->result = (struct policy_namespace){
        .name = keep_text(arena, tenant->space->name),
        .pods = pods,
        .policy_name = keep_text(arena, services_policy_name(&tenant->policies[0]))};
    tenant->pending = unreadable == NULL;
    if (unreadable != NULL)
        isolate(arena, tenant->result, unreadable,
                "one of its NetworkPolicies cannot be read; replace or delete that policy");
}

/* Fills in `tenants`, which has space for every namespace, and the pods and namespaces of
 * `result`. */
static void find_tenants(const struct services *services, struct policy_compiler *compiler,
                         uint64_t node, struct tenant *tenants, struct policy_result *result)
{
    struct pod_index *index = compiler->index;
    size_t local_max = 0, local_count = 0;
    for (size_t i = 0; i < index->pods_count; i++)
        local_max += index->pods[i].node == node;
    struct number_range *local = arena_alloc(compiler->arena, local_max + 1, sizeof(*local));
    struct policy_target *targets = arena_alloc(&index->arena, local_max + 1, sizeof(*targets));
    struct policy_namespace *results =
        arena_alloc(compiler->arena, local_max + 1, sizeof(*results));
    for (size_t i = 0; i < index->namespaces_count; i++) {
        size_t begin = local_count;
        struct tenant tenant = {.space = &index->namespaces[i],
                                .targets = targets + begin,
                                .result = &results[result->namespaces_count]};
        find_targets(index, node, &tenant, local, &local_count);
        if (local_count > begin)
            tenant.policies =
                services_policies_of(services, tenant.space->name, &tenant.policies_count);
        if (tenant.policies_count == 0)
            continue;
        begin_tenant(compiler->arena, &tenant,
                     (struct number_set){local + begin, local_count - begin});
        tenants[result->namespaces_count++] = tenant;
    }
    result->namespaces = results;
    result->pods = (struct number_set){local, local_count};
}

struct policy_result services_compile_policies(const struct services *services,
                                               const struct services_source *source, uint64_t node,
                                               struct arena *arena)
{
    struct pod_index index;
    struct policy_compiler compiler = {.index = &index, .arena = arena};
    struct policy_result result = {.active = services->policies_count > 0};
    size_t left[POLICY_RESOURCES];
    ASSERT(!services->policies_stale);
    if (!result.active)
        return result;
    pod_index_init(&index, services, source->store);
    MEM_AUTO struct tenant *tenants = MEM_NEW_ARRAY(struct tenant, index.namespaces_count + 1);
    find_tenants(services, &compiler, node, tenants, &result);
    for (int r = 0; r < POLICY_RESOURCES; r++)
        left[r] = limits[r].node_max;
    /* The first round gives each namespace a guaranteed share. The second divides the rest among
     * the namespaces that need more. */
    compile_round(&compiler, tenants, result.namespaces_count, left, 2);
    compile_round(&compiler, tenants, result.namespaces_count, left, 1);
    result.budget_percent = budget_percent(tenants, result.namespaces_count, left);
    result.sets = keep_array(arena, compiler.sets, compiler.sets_count, sizeof(compiler.sets[0]));
    result.sets_count = compiler.sets_count;
    mem_free(compiler.sets);
    mem_free(compiler.shared);
    mem_free(compiler.scratch);
    pod_index_fini(&index);
    return result;
}
