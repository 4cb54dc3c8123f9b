/* Compiles NetworkPolicies into grants. Every loop charges its work to the budget in advance. */
#include "src/core/service/policy_compiler.h"

#include <string.h>

#include "base/hash.h"
#include "base/memory.h"

/* Cost in steps of one label lookup, and of sorting per range. */
#define LOOKUP_STEPS 4
#define SORT_STEPS   16
/* A set index that means the empty set. */
#define EMPTY (POLICY_ANY - 1)

/* Returns false if the budget is exhausted, now or earlier. */
static bool spend(struct policy_compiler *compiler, enum policy_resource resource, size_t amount)
{
    if (compiler->exhausted == POLICY_RESOURCES && amount > compiler->budget[resource])
        compiler->exhausted = resource;
    if (compiler->exhausted != POLICY_RESOURCES)
        return false;
    compiler->budget[resource] -= amount;
    return true;
}

static bool step(struct policy_compiler *compiler)
{
    return spend(compiler, POLICY_STEPS, 1);
}

size_t policy_selector_steps(const struct kube_label_selector *selector)
{
    size_t steps =
        LOOKUP_STEPS * (selector->match_labels.count + selector->match_expressions.count);
    KUBE_FOREACH (requirement, selector->match_expressions)
        steps += requirement->values.count;
    return steps;
}

static bool matches(struct policy_compiler *compiler, const struct kube_label_selector *selector,
                    const struct model_pairs *labels)
{
    return spend(compiler, POLICY_STEPS, policy_selector_steps(selector)) &&
           model_selector_matches(selector, labels);
}

static uint16_t named_port(struct policy_compiler *compiler, const struct pod_group *group,
                           const struct model_policy_port *port)
{
    return spend(compiler, POLICY_STEPS, 1 + group->pod_template->spec.ports_count)
               ? pod_group_port(group, port)
               : 0;
}

/* ---- Sets */

static void push(struct policy_compiler *compiler, struct number_range range)
{
    MEM_GROW(compiler->scratch, compiler->scratch_count, compiler->scratch_capacity);
    compiler->scratch[compiler->scratch_count++] = range;
}

static void push_pods(struct policy_compiler *compiler, const struct pod_group *group)
{
    if (!spend(compiler, POLICY_STEPS, group->pods_count))
        return;
    for (size_t i = 0; i < group->pods_count; i++)
        push(compiler, (struct number_range){group->pods[i].ip, group->pods[i].ip});
}

static uint32_t find_shared(struct policy_compiler *compiler, uint64_t hash, size_t count)
{
    if (!spend(compiler, POLICY_STEPS, compiler->shared_count / 16))
        return EMPTY;
    for (size_t i = 0; i < compiler->shared_count; i++) {
        if (compiler->sets[compiler->shared[i]].hash != hash)
            continue;
        const struct number_set *set = &compiler->sets[compiler->shared[i]].set;
        if (set->count == count && spend(compiler, POLICY_STEPS, count / 8) &&
            memcmp(set->ranges, compiler->scratch, count * sizeof(set->ranges[0])) == 0)
            return compiler->shared[i];
    }
    return EMPTY;
}

/* Turns `scratch` into a set and returns its index. An equal set is reused. */
static uint32_t take_set(struct policy_compiler *compiler)
{
    size_t count = compiler->scratch_count, size_bytes = count * sizeof(compiler->scratch[0]);
    uint32_t index = (uint32_t)compiler->sets_count;
    compiler->scratch_count = 0;
    if (count == 0 || !spend(compiler, POLICY_STEPS, LOOKUP_STEPS))
        return EMPTY;
    const uint64_t hash = count > 1 ? hash64(compiler->scratch, size_bytes, 0) : 0;
    if (count > 1) {
        uint32_t found = find_shared(compiler, hash, count);
        if (found != EMPTY || !spend(compiler, POLICY_SETS, 1) ||
            !spend(compiler, POLICY_ELEMENTS, count))
            return found;
        MEM_GROW(compiler->shared, compiler->shared_count, compiler->shared_capacity);
        compiler->shared[compiler->shared_count++] = index;
    }
    struct number_range *ranges = arena_alloc(compiler->arena, count, sizeof(*ranges));
    memcpy(ranges, compiler->scratch, size_bytes);
    MEM_GROW(compiler->sets, compiler->sets_count, compiler->sets_capacity);
    compiler->sets[compiler->sets_count++] = (struct hashed_set){{ranges, count}, hash};
    return index;
}

static uint32_t take_sorted_set(struct policy_compiler *compiler)
{
    compiler->scratch_count = spend(compiler, POLICY_STEPS, SORT_STEPS * compiler->scratch_count)
                                  ? ranges_normalize(compiler->scratch, compiler->scratch_count)
                                  : 0;
    return take_set(compiler);
}

static uint32_t one_port(struct policy_compiler *compiler, uint16_t port)
{
    push(compiler, (struct number_range){port, port});
    return take_set(compiler);
}

/* ---- The peers of one rule */

struct rule_context {
    struct policy_compiler *compiler;
    const struct pod_namespace *space;
    const struct model_policy_rule *rule;
    struct policy_target *targets;
    size_t targets_count;
    const struct pod_group **groups; /* The groups that the rule selects as peers. */
    size_t groups_count, groups_capacity;
    /* Indexes of the rule's pod set and ipBlock set. They are separate because a set of single
     * addresses can be a hash table. */
    uint32_t pods, blocks;
};

static void select_in(struct rule_context *context, const struct pod_namespace *space,
                      const struct kube_label_selector *selector)
{
    struct policy_compiler *compiler = context->compiler;
    for (size_t i = 0; i < space->workloads_count && step(compiler); i++) {
        const struct pod_groups *groups = &space->workloads[i]->groups;
        for (size_t j = 0; j < groups->count && (j == 0 || step(compiler)); j++) {
            if (!matches(compiler, selector, &groups->items[j].labels))
                continue;
            MEM_GROW(context->groups, context->groups_count, context->groups_capacity);
            context->groups[context->groups_count++] = &groups->items[j];
        }
    }
}

static void select_peer(struct rule_context *context, const struct model_policy_peer *peer)
{
    struct policy_compiler *compiler = context->compiler;
    const struct services *services = compiler->services;
    MEM_GROW(compiler->peers, compiler->peers_count, compiler->peers_capacity);
    compiler->peers[compiler->peers_count++] = peer;
    if (!peer->selects_namespaces) {
        select_in(context, context->space, peer->pods);
        return;
    }
    for (size_t i = 0; i < services->namespaces_count && step(compiler); i++)
        if (matches(compiler, peer->namespaces, &services->namespaces[i].labels))
            select_in(context, &services->namespaces[i], peer->pods);
}

static void push_block(struct policy_compiler *compiler, const struct model_policy_peer *peer)
{
    size_t count = peer->except_count;
    if (!spend(compiler, POLICY_STEPS, SORT_STEPS * (count + 1)))
        return;
    MEM_AUTO struct number_range *holes = MEM_NEW_ARRAY(struct number_range, 2 * count + 1);
    struct number_range *parts = holes + count;
    for (size_t i = 0; i < count; i++)
        holes[i] = ranges_of_subnet(peer->except[i].network, peer->except[i].prefix_bits);
    count = ranges_subtract(ranges_of_subnet(peer->block.network, peer->block.prefix_bits), holes,
                            ranges_normalize(holes, count), parts);
    for (size_t i = 0; i < count; i++)
        push(compiler, parts[i]);
}

static void find_peers(struct rule_context *context)
{
    struct policy_compiler *compiler = context->compiler;
    const struct model_policy_rule *rule = context->rule;
    for (size_t i = 0; i < rule->peers_count && step(compiler); i++)
        if (rule->peers[i].is_block)
            push_block(compiler, &rule->peers[i]);
        else
            select_peer(context, &rule->peers[i]);
    context->blocks = rule->all_peers ? POLICY_ANY : take_sorted_set(compiler);
    for (size_t i = 0; i < context->groups_count; i++)
        push_pods(compiler, context->groups[i]);
    context->pods = take_set(compiler);
}

/* ---- The grants of one rule */

static void add_grant(struct policy_compiler *compiler, struct policy_target *target,
                      struct policy_grant grant)
{
    if (grant.peers == EMPTY || grant.ports == EMPTY || !spend(compiler, POLICY_RULES, 1))
        return;
    MEM_GROW(target->grants, target->grants_count, target->grants_capacity);
    target->grants[target->grants_count++] = grant;
}

static void grant_targets(const struct rule_context *context, struct policy_grant grant)
{
    for (size_t i = 0; i < context->targets_count && step(context->compiler); i++)
        if (context->targets[i].selected)
            add_grant(context->compiler, &context->targets[i], grant);
}

static void grant_ports(const struct rule_context *context, enum model_protocol protocol,
                        uint32_t ports)
{
    grant_targets(context, (struct policy_grant){context->pods, ports, protocol});
    grant_targets(context, (struct policy_grant){context->blocks, ports, protocol});
}

static void grant_numbered(const struct rule_context *context, enum model_protocol protocol)
{
    const struct model_policy_rule *rule = context->rule;
    for (size_t i = 0; i < rule->ports_count && step(context->compiler); i++)
        if (rule->ports[i].name[0] == '\0' && rule->ports[i].protocol == protocol)
            push(context->compiler,
                 (struct number_range){rule->ports[i].first, rule->ports[i].last});
    uint32_t ports = take_sorted_set(context->compiler);
    if (ports != EMPTY)
        grant_ports(context, protocol, ports);
}

/* For ingress, a port name refers to a port of the target. */
static void grant_target_port(const struct rule_context *context,
                              const struct model_policy_port *port)
{
    struct policy_compiler *compiler = context->compiler;
    for (size_t i = 0; i < context->targets_count && step(compiler); i++) {
        struct policy_target *target = &context->targets[i];
        uint16_t number = target->selected ? named_port(compiler, target->group, port) : 0;
        if (number == 0)
            continue;
        uint32_t ports = one_port(compiler, number);
        add_grant(compiler, target, (struct policy_grant){context->pods, ports, port->protocol});
        add_grant(compiler, target, (struct policy_grant){context->blocks, ports, port->protocol});
    }
}

/* Grants a named port for egress, where the name refers to the peers' ports. Peers that map it to
 * the same number share a grant. */
static void grant_peer_port(const struct rule_context *context,
                            const struct model_policy_port *port)
{
    struct policy_compiler *compiler = context->compiler;
    size_t count = context->groups_count;
    if (!spend(compiler, POLICY_STEPS, count))
        return;
    MEM_AUTO uint16_t *numbers = MEM_NEW_ARRAY(uint16_t, count + 1);
    for (size_t i = 0; i < count; i++)
        numbers[i] = named_port(compiler, context->groups[i], port);
    for (size_t i = 0; i < count; i++) {
        uint16_t number = numbers[i];
        if (number == 0 || !spend(compiler, POLICY_STEPS, count - i))
            continue;
        for (size_t j = i; j < count; j++)
            if (numbers[j] == number) {
                push_pods(compiler, context->groups[j]);
                numbers[j] = 0;
            }
        uint32_t peers = take_set(compiler);
        grant_targets(context,
                      (struct policy_grant){peers, one_port(compiler, number), port->protocol});
    }
}

static void compile_rule(struct rule_context *context, enum model_policy_direction direction)
{
    const struct model_policy_rule *rule = context->rule;
    find_peers(context);
    if (context->pods == EMPTY && context->blocks == EMPTY)
        return;
    if (rule->ports_count == 0)
        grant_ports(context, MODEL_PROTOCOL_TCP, POLICY_ANY);
    for (int protocol = 0; model_protocol_names[protocol] != NULL; protocol++)
        grant_numbered(context, (enum model_protocol)protocol);
    for (size_t i = 0; i < rule->ports_count && step(context->compiler); i++) {
        if (rule->ports[i].name[0] == '\0')
            continue;
        if (direction == MODEL_POLICY_INGRESS)
            grant_target_port(context, &rule->ports[i]);
        else
            grant_peer_port(context, &rule->ports[i]);
    }
}

void policy_compile(struct policy_compiler *compiler, const struct pod_namespace *space,
                    const struct model_network_policy *policy,
                    enum model_policy_direction direction, struct policy_target *targets,
                    size_t targets_count)
{
    const struct model_policy_side *side = &policy->sides[direction];
    bool selects_any = false;
    if (!step(compiler) || !side->enabled)
        return;
    for (size_t i = 0; i < targets_count && step(compiler); i++) {
        targets[i].selected = matches(compiler, policy->pods, &targets[i].group->labels);
        targets[i].has_policy |= targets[i].selected;
        selects_any |= targets[i].selected;
    }
    for (size_t i = 0; i < side->rules_count && selects_any && step(compiler); i++) {
        struct rule_context context = {.compiler = compiler,
                                       .space = space,
                                       .rule = &side->rules[i],
                                       .targets = targets,
                                       .targets_count = targets_count};
        compile_rule(&context, direction);
        mem_free(context.groups);
    }
}
