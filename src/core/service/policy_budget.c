/* Shares a node's budget for NetworkPolicies among the namespaces that have pods on it. */
#include <string.h>

#include "base/bisect.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "src/core/service/policy_tenants.h"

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
                         "its NetworkPolicies name too many addresses; select fewer pods as "
                         "peers, or use fewer and wider ipBlocks"},
};

/* A namespace with policies and local pods. */
struct applicant {
    struct policy_tenant *tenant;
    struct policy_namespace *result;
    bool is_pending; /* Its rules have not fit into a share yet. */
    bool has_paid;   /* The steps of a complete compilation have been charged. */
};

struct node_rules {
    const struct services *services;
    struct arena *arena;
    size_t left[POLICY_RESOURCES];
    uint32_t budget_percent;
    struct number_set *sets;
    size_t sets_count, sets_capacity;
    /* The sets of more than one range, sorted by hash. Only their first user pays for them. */
    struct shared_set {
        uint64_t hash;
        uint32_t index;
    } *shared;
    size_t shared_count, shared_capacity;
};

/* ---- One namespace */

/* Returns the index of an equal set of several ranges, or POLICY_ANY. */
static uint32_t find_equal(const struct node_rules *node, const struct hashed_set *wanted,
                           size_t *ret_place)
{
    size_t at;
    BISECT(at, node->shared_count, node->shared[at].hash < wanted->hash);
    *ret_place = at;
    if (at == node->shared_count || node->shared[at].hash != wanted->hash)
        return POLICY_ANY;
    const struct number_set *set = &node->sets[node->shared[at].index];
    return set->count == wanted->set.count &&
                   memcmp(set->ranges, wanted->set.ranges, set->count * sizeof(set->ranges[0])) == 0
               ? node->shared[at].index
               : POLICY_ANY;
}

static uint32_t add_set(struct node_rules *node, const struct hashed_set *set)
{
    const struct shared_set shared = {set->hash, (uint32_t)node->sets_count};
    size_t at;
    if (set->set.count > 1 && find_equal(node, set, &at) == POLICY_ANY)
        SORTED_INSERT(node->shared, at, shared);
    MEM_GROW(node->sets, node->sets_count, node->sets_capacity);
    node->sets[node->sets_count++] = set->set;
    return shared.index;
}

/* Copies the tenant's rules, so that they refer to the node's sets. `indexes` has POLICY_ANY for
 * each set that the node lacks. */
static const struct policy_rule *add_rules(struct node_rules *node,
                                           const struct policy_tenant *tenant, uint32_t *indexes)
{
    struct policy_rule *rules =
        arena_alloc(node->arena, tenant->result.rules_count, sizeof(*rules));
    for (size_t i = 0; i < tenant->sets_count; i++)
        if (indexes[i] == POLICY_ANY)
            indexes[i] = add_set(node, &tenant->sets[i]);
    for (size_t i = 0; i < tenant->result.rules_count; i++) {
        rules[i] = tenant->result.rules[i];
        struct policy_grant *grants =
            arena_alloc(node->arena, rules[i].grants_count, sizeof(*grants));
        for (size_t j = 0; j < rules[i].grants_count; j++) {
            const struct policy_grant *own = &rules[i].grants[j];
            grants[j] = (struct policy_grant){
                own->peers != POLICY_ANY ? indexes[own->peers] : POLICY_ANY,
                own->ports != POLICY_ANY ? indexes[own->ports] : POLICY_ANY, own->protocol};
        }
        rules[i].grants = grants;
    }
    return rules;
}

/* Compiles the policies unless their outcome with `steps` is known, and returns false if they need
 * more. Known outcomes are charged too, so that a share does not depend on what has changed. */
static bool pay_steps(struct node_rules *node, struct applicant *applicant, size_t steps)
{
    struct policy_tenant *tenant = applicant->tenant;
    size_t budget[POLICY_RESOURCES];
    if (applicant->has_paid)
        return true;
    for (int r = 0; r < POLICY_RESOURCES; r++)
        budget[r] = r == POLICY_STEPS ? steps : limits[r].namespace_max;
    if (tenant->is_stale ||
        (tenant->exhausted == POLICY_STEPS && tenant->used[POLICY_STEPS] <= steps))
        policy_tenant_compile(node->services, tenant, budget);
    node->left[POLICY_STEPS] -= min_u64(tenant->used[POLICY_STEPS], steps);
    applicant->has_paid = tenant->used[POLICY_STEPS] <= steps;
    return applicant->has_paid;
}

static void note_usage(struct node_rules *node, size_t used, size_t max)
{
    node->budget_percent = (uint32_t)max_u64(node->budget_percent, used * 100 / max);
}

/* Adds a namespace's rules. Returns the resource that they lack, or else POLICY_RESOURCES. */
static enum policy_resource admit(struct node_rules *node, struct applicant *applicant,
                                  const size_t share[static POLICY_RESOURCES])
{
    const struct policy_tenant *tenant = applicant->tenant;
    if (!pay_steps(node, applicant, share[POLICY_STEPS]))
        return POLICY_STEPS;
    if (tenant->exhausted != POLICY_RESOURCES)
        return tenant->exhausted;
    size_t needed[POLICY_RESOURCES] = {[POLICY_RULES] = tenant->used[POLICY_RULES]}, at;
    uint32_t *indexes = arena_alloc(node->arena, tenant->sets_count, sizeof(*indexes));
    for (size_t i = 0; i < tenant->sets_count; i++) {
        const size_t count = tenant->sets[i].set.count;
        indexes[i] = count > 1 ? find_equal(node, &tenant->sets[i], &at) : POLICY_ANY;
        if (count > 1 && indexes[i] == POLICY_ANY) {
            needed[POLICY_SETS]++;
            needed[POLICY_ELEMENTS] += count;
        }
    }
    for (enum policy_resource r = 0; r < POLICY_RESOURCES; r++)
        if (needed[r] > share[r])
            return r;
    for (int r = 0; r < POLICY_RESOURCES; r++) {
        node->left[r] -= needed[r];
        note_usage(node, tenant->used[r], limits[r].namespace_max);
    }
    *applicant->result = tenant->result;
    applicant->result->rules = add_rules(node, tenant, indexes);
    return POLICY_RESOURCES;
}

static void isolate(struct node_rules *node, struct applicant *applicant,
                    enum policy_resource lacking)
{
    *applicant->result = applicant->tenant->result;
    applicant->result->rules_count = 0;
    applicant->result->problem = limits[lacking].problem;
    node->budget_percent = 100;
    if (lacking == POLICY_STEPS) /* Even if an earlier, larger share was enough. */
        applicant->tenant->exhausted = POLICY_STEPS;
}

/* ---- All namespaces */

/* The first round guarantees each namespace an equal share of half the budget. The last divides
 * the rest among those that need more. */
static void admit_round(struct node_rules *node, struct applicant *applicants, size_t count,
                        bool is_last)
{
    size_t share[POLICY_RESOURCES], pending_count = 0;
    for (size_t i = 0; i < count; i++)
        pending_count += applicants[i].is_pending;
    for (int r = 0; r < POLICY_RESOURCES && pending_count > 0; r++)
        share[r] =
            min_u64(node->left[r] / (is_last ? 1 : 2) / pending_count, limits[r].namespace_max);
    for (size_t i = 0; i < count; i++) {
        if (!applicants[i].is_pending)
            continue;
        const enum policy_resource lacking = admit(node, &applicants[i], share);
        applicants[i].is_pending = lacking != POLICY_RESOURCES;
        if (applicants[i].is_pending && is_last)
            isolate(node, &applicants[i], lacking);
    }
}

static struct number_set list_pods(const struct services *services, struct arena *arena)
{
    size_t count = 0;
    for (size_t i = 0; i < services->tenants_count; i++)
        count += services->tenants[i].result.pods.count;
    struct number_range *pods = arena_alloc(arena, count, sizeof(*pods)), *next = pods;
    for (size_t i = 0; i < services->tenants_count; i++)
        for (size_t j = 0; j < services->tenants[i].result.pods.count; j++)
            *next++ = services->tenants[i].result.pods.ranges[j];
    return (struct number_set){pods, count};
}

struct policy_result services_compile_policies(struct services *services, uint64_t node_id,
                                               struct arena *arena)
{
    struct node_rules node = {.services = services, .arena = arena};
    size_t count = 0;
    policy_tenants_list(services, node_id);
    if (services->policies_count == 0)
        return (struct policy_result){.active = false};
    struct applicant *applicants = arena_alloc(arena, services->tenants_count, sizeof(*applicants));
    struct policy_namespace *results =
        arena_alloc(arena, services->tenants_count, sizeof(*results));
    for (size_t i = 0; i < services->tenants_count; i++) {
        struct policy_tenant *tenant = &services->tenants[i];
        results[count] = tenant->result;
        applicants[count] = (struct applicant){.tenant = tenant,
                                               .result = &results[count],
                                               .is_pending = tenant->result.problem == NULL};
        count += tenant->result.policy_name != NULL;
    }
    for (int r = 0; r < POLICY_RESOURCES; r++)
        node.left[r] = limits[r].node_max;
    admit_round(&node, applicants, count, false);
    admit_round(&node, applicants, count, true);
    for (int r = 0; r < POLICY_RESOURCES; r++)
        note_usage(&node, limits[r].node_max - node.left[r], limits[r].node_max);
    const void *sets = arena_copy(arena, node.sets, node.sets_count * sizeof(node.sets[0])).data;
    mem_free(node.sets);
    mem_free(node.shared);
    return (struct policy_result){.active = true,
                                  .namespaces = results,
                                  .namespaces_count = count,
                                  .sets = sets,
                                  .sets_count = node.sets_count,
                                  .pods = list_pods(services, arena),
                                  .budget_percent = node.budget_percent};
}
