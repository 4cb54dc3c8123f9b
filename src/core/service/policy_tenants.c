/* Caches the compiled NetworkPolicies of each namespace, and decides which changes invalidate them.
 * A change in one namespace thus does not recompile the others. */
#include "src/core/service/policy_tenants.h"

#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/memory.h"
#include "base/text.h"

/* Lets a tenant with cheap policies rule out thousands of changes before it is compiled again. */
#define SPARE_STEPS_MIN 16384

static const char *keep_text(struct arena *arena, const char *text)
{
    return (const char *)arena_copy(arena, text, strlen(text)).data;
}

static void *keep_array(struct arena *arena, const void *items, size_t count, size_t size_bytes)
{
    void *copy = arena_alloc(arena, count, size_bytes);
    if (count > 0)
        memcpy(copy, items, count * size_bytes);
    return copy;
}

static struct policy_tenant new_tenant(const char *name)
{
    struct policy_tenant tenant = {.exhausted = POLICY_RESOURCES, .is_stale = true};
    arena_init(&tenant.arena, SIZE_MAX);
    tenant.result.name = keep_text(&tenant.arena, name);
    return tenant;
}

static struct policy_tenant *find_tenant(struct services *services, const char *name, bool creates)
{
    size_t at;
    BISECT(at, services->tenants_count, strcmp(services->tenants[at].result.name, name) < 0);
    if (at == services->tenants_count || !string_equal(services->tenants[at].result.name, name)) {
        if (!creates)
            return NULL;
        SORTED_INSERT(services->tenants, at, new_tenant(name));
    }
    return &services->tenants[at];
}

void policy_tenants_free(struct services *services)
{
    for (size_t i = 0; i < services->tenants_count; i++)
        arena_fini(&services->tenants[i].arena);
    mem_free(services->tenants);
}

/* ---- Changes */

static size_t count_pods_on(const struct pod_groups *groups, uint64_t node)
{
    size_t count = 0;
    for (size_t i = 0; i < groups->count; i++)
        for (size_t j = 0; j < groups->items[i].pods_count; j++)
            count += groups->items[i].pods[j].node == node;
    return count;
}

static void mark_tenant(struct services *services, struct policy_tenant *tenant)
{
    tenant->is_stale = true;
    services->policies_revision++;
}

/* Returns true if the selector matches, or if the tenant cannot afford to find out. */
static bool may_match(struct policy_tenant *tenant, const struct kube_label_selector *selector,
                      const struct model_pairs *labels)
{
    const size_t steps = 1 + policy_selector_steps(selector);
    tenant->spare_steps -= steps < tenant->spare_steps ? steps : tenant->spare_steps;
    return tenant->spare_steps == 0 || model_selector_matches(selector, labels);
}

static bool may_match_any(struct policy_tenant *tenant, const struct kube_label_selector *selector,
                          const struct pod_groups *groups)
{
    for (size_t i = 0; i < groups->count; i++)
        if (may_match(tenant, selector, &groups->items[i].labels))
            return true;
    return false;
}

static bool depends_on(struct policy_tenant *tenant, const struct pod_namespace *space, bool is_own,
                       const struct pod_groups *before, const struct pod_groups *after)
{
    /* Pods that no selector matches cost steps too, so their end can lift an isolation. */
    if (tenant->exhausted == POLICY_STEPS || tenant->spare_steps < tenant->peers_count)
        return true;
    tenant->spare_steps -= tenant->peers_count;
    for (size_t i = 0; i < tenant->peers_count; i++) {
        const struct model_policy_peer *peer = tenant->peers[i];
        if ((peer->selects_namespaces ? may_match(tenant, peer->namespaces, &space->labels)
                                      : is_own) &&
            (may_match_any(tenant, peer->pods, before) || may_match_any(tenant, peer->pods, after)))
            return true;
    }
    return false;
}

void policy_tenants_pods_changed(struct services *services, const struct workload *workload,
                                 const struct pod_groups *before)
{
    const struct pod_groups *after = &workload->groups;
    const uint64_t node = services->policies_node;
    const bool is_local = count_pods_on(before, node) + count_pods_on(after, node) > 0;
    /* A pod that is attached again with the same address waits for the next installation. */
    services->policies_revision += is_local;
    if (before->hash == after->hash)
        return;
    const struct pod_namespace *space = pod_index_find(services, workload->namespace_name);
    struct policy_tenant *own = find_tenant(services, workload->namespace_name, is_local);
    for (size_t i = 0; i < services->tenants_count; i++) {
        struct policy_tenant *tenant = &services->tenants[i];
        if (tenant->is_stale || (tenant != own && !tenant->selects_namespaces))
            continue;
        if ((tenant == own && is_local) || depends_on(tenant, space, tenant == own, before, after))
            mark_tenant(services, tenant);
    }
}

void policy_tenants_policy_changed(struct services *services, const char *namespace_name)
{
    struct policy_tenant *tenant = find_tenant(services, namespace_name, false);
    if (tenant != NULL)
        mark_tenant(services, tenant);
    /* The cluster's first policy was added, or its last one may have been removed. */
    services->policies_revision += services->policies_count <= 1;
}

void policy_tenants_labels_changed(struct services *services)
{
    for (size_t i = 0; i < services->tenants_count; i++)
        if (services->tenants[i].selects_namespaces)
            mark_tenant(services, &services->tenants[i]);
}

/* ---- Compiling */

struct tenant_inputs {
    const struct pod_namespace *space;
    const struct policy *policies;
    size_t policies_count;
    struct policy_target *targets;
    size_t targets_count;
};

/* Lists the namespace's pods on `node`, and creates a target for each of their groups. */
static void find_targets(struct policy_tenant *tenant, uint64_t node, struct tenant_inputs *inputs)
{
    const struct pod_namespace *space = inputs->space;
    size_t count = 0;
    for (size_t i = 0; i < space->workloads_count; i++)
        count += count_pods_on(&space->workloads[i]->groups, node);
    struct number_range *next = arena_alloc(&tenant->arena, count, sizeof(*next));
    inputs->targets = arena_alloc(&tenant->arena, count, sizeof(*inputs->targets));
    tenant->result.pods = (struct number_set){next, count};
    for (size_t i = 0; i < space->workloads_count; i++)
        for (size_t j = 0; j < space->workloads[i]->groups.count; j++) {
            const struct pod_group *group = &space->workloads[i]->groups.items[j];
            const struct number_range *first = next;
            for (size_t k = 0; k < group->pods_count; k++)
                if (group->pods[k].node == node)
                    *next++ = (struct number_range){group->pods[k].ip, group->pods[k].ip};
            if (next > first)
                inputs->targets[inputs->targets_count++] =
                    (struct policy_target){.group = group, .pods = {first, (size_t)(next - first)}};
        }
}

/* Discards the tenant's rules, and reads what they are compiled from. */
static struct tenant_inputs reset_tenant(const struct services *services,
                                         struct policy_tenant *tenant)
{
    struct arena old = tenant->arena;
    *tenant = new_tenant(tenant->result.name);
    arena_fini(&old);
    struct tenant_inputs inputs = {.space = pod_index_find(services, tenant->result.name)};
    find_targets(tenant, services->policies_node, &inputs);
    inputs.policies = services_policies_of(services, tenant->result.name, &inputs.policies_count);
    const struct policy *unreadable =
        services_unreadable_policy(inputs.policies, inputs.policies_count);
    if (unreadable != NULL)
        tenant->result.problem =
            "one of its NetworkPolicies cannot be read; replace or delete that policy";
    if (inputs.policies_count > 0)
        tenant->result.policy_name =
            keep_text(&tenant->arena,
                      services_policy_name(unreadable != NULL ? unreadable : inputs.policies));
    tenant->is_stale = inputs.policies_count > 0 && unreadable == NULL;
    return inputs;
}

void policy_tenants_list(struct services *services, uint64_t node)
{
    size_t count = 0;
    for (size_t i = 0; i < services->namespaces_count && node != services->policies_node; i++)
        find_tenant(services, services->namespaces[i].name, true)->is_stale = true;
    services->policies_node = node;
    for (size_t i = 0; i < services->tenants_count; i++) {
        struct policy_tenant *tenant = &services->tenants[i];
        if (tenant->is_stale)
            (void)reset_tenant(services, tenant);
        if (tenant->result.pods.count > 0)
            services->tenants[count++] = *tenant;
        else
            arena_fini(&tenant->arena);
    }
    services->tenants_count = count;
}

/* Adds the rules of one direction, unless the budget is exhausted. */
static void compile_direction(struct policy_compiler *compiler, const struct tenant_inputs *inputs,
                              enum model_policy_direction direction, struct policy_rule *rules,
                              struct policy_namespace *result)
{
    for (size_t i = 0; i < inputs->policies_count && compiler->exhausted == POLICY_RESOURCES; i++) {
        policy_compile(compiler, inputs->space, &inputs->policies[i].spec, direction,
                       inputs->targets, inputs->targets_count);
        if (compiler->exhausted != POLICY_RESOURCES)
            result->policy_name =
                keep_text(compiler->arena, services_policy_name(&inputs->policies[i]));
    }
    for (size_t i = 0; i < inputs->targets_count; i++) {
        struct policy_target *target = &inputs->targets[i];
        if (target->has_policy && compiler->exhausted == POLICY_RESOURCES)
            rules[result->rules_count++] = (struct policy_rule){
                .direction = direction,
                .pods = target->pods,
                .grants = keep_array(compiler->arena, target->grants, target->grants_count,
                                     sizeof(target->grants[0])),
                .grants_count = target->grants_count};
        mem_free(target->grants);
        *target = (struct policy_target){.group = target->group, .pods = target->pods};
    }
}

void policy_tenant_compile(const struct services *services, struct policy_tenant *tenant,
                           const size_t budget[static POLICY_RESOURCES])
{
    const struct tenant_inputs inputs = reset_tenant(services, tenant);
    struct arena *arena = &tenant->arena;
    struct policy_compiler compiler = {
        .services = services, .arena = arena, .exhausted = POLICY_RESOURCES};
    struct policy_rule *rules =
        arena_alloc(arena, MODEL_POLICY_DIRECTIONS * inputs.targets_count, sizeof(*rules));
    ARRAY_COPY(compiler.budget, budget);
    for (enum model_policy_direction way = 0; way < MODEL_POLICY_DIRECTIONS; way++)
        compile_direction(&compiler, &inputs, way, rules, &tenant->result);
    if (compiler.exhausted != POLICY_RESOURCES)
        tenant->result.rules_count = compiler.sets_count = 0;
    for (enum policy_resource r = 0; r < POLICY_RESOURCES; r++)
        tenant->used[r] = r == compiler.exhausted ? budget[r] + 1 : budget[r] - compiler.budget[r];
    tenant->result.rules = rules;
    tenant->exhausted = compiler.exhausted;
    tenant->sets = keep_array(arena, compiler.sets, compiler.sets_count, sizeof(compiler.sets[0]));
    tenant->sets_count = compiler.sets_count;
    tenant->peers =
        keep_array(arena, compiler.peers, compiler.peers_count, sizeof(compiler.peers[0]));
    tenant->peers_count = compiler.peers_count;
    for (size_t i = 0; i < compiler.peers_count; i++)
        tenant->selects_namespaces |= compiler.peers[i]->selects_namespaces;
    tenant->spare_steps = SPARE_STEPS_MIN + tenant->used[POLICY_STEPS];
    tenant->is_stale = false;
    mem_free(compiler.sets);
    mem_free(compiler.shared);
    mem_free(compiler.scratch);
    mem_free(compiler.peers);
}
