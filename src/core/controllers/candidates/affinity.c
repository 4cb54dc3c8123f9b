#include "candidates/affinity.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "control_internal.h"

/* Delay before notifying dependent workloads, to batch changes to several pods. */
#define NOTIFY_DELAY_MS 5
/* The work budget that comparing one rule with a node, a workload or a pod uses; see
 * RUN_BYTES_MAX. */
#define COMPARISON_BYTES 2

/* ---- Which workloads a rule selects */

/* Returns "default" for the key "deployments.apps/default/web". Cluster-scoped kinds have no
 * pods. */
static struct bytes namespace_of(const struct control_workload *workload)
{
    const char *begin = strchr(workload->key, '/');
    const char *end = begin != NULL ? strchr(begin + 1, '/') : NULL;
    if (end == NULL)
        return (struct bytes){.data = NULL};
    return (struct bytes){(const uint8_t *)begin + 1, (size_t)(end - begin) - 1};
}

static bool is_same(struct bytes a, struct bytes b)
{
    return a.size_bytes == b.size_bytes && memcmp(a.data, b.data, a.size_bytes) == 0;
}

/* Matches workloads against one rule. The last namespace's result is cached, because workloads are
 * sorted by namespace. */
struct counter {
    const struct control_view *view;
    const struct model_pod_rule *rule;
    struct bytes own_namespace, last_namespace;
    bool last_counts;
};

static struct counter counter_of(const struct control_view *view, const struct model_pod_rule *rule,
                                 const struct control_workload *owner)
{
    return (struct counter){.view = view, .rule = rule, .own_namespace = namespace_of(owner)};
}

static bool selects_namespace(const struct counter *counter, struct bytes name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], text[MODEL_NAMESPACE_CHARS_MAX + 1] = "";
    struct model_key namespace_key;
    if (name.size_bytes > MODEL_NAMESPACE_CHARS_MAX)
        return false;
    memcpy(text, name.data, name.size_bytes);
    const struct store_object *object =
        model_key_set(&namespace_key, MODEL_KIND_NAMESPACE, NULL, text)
            ? store_object(counter->view->store, model_key_format(&namespace_key, key))
            : NULL;
    if (object != NULL)
        return model_selector_matches_object(&counter->rule->namespace_selector, object->body);
    /* Without a Namespace object, match only the label that every namespace has. */
    const struct model_pair own = {"kubernetes.io/metadata.name", text};
    return model_selector_matches(&counter->rule->namespace_selector,
                                  &(struct model_pairs){.items = &own, .count = 1});
}

static bool matches_namespace(const struct counter *counter, struct bytes name)
{
    const struct model_pod_rule *rule = counter->rule;
    for (size_t i = 0; i < rule->namespaces_count; i++)
        if (is_same(bytes_of_string(rule->namespaces[i]), name))
            return true;
    if (rule->selects_namespaces)
        return selects_namespace(counter, name);
    return rule->namespaces_count == 0 && is_same(counter->own_namespace, name);
}

static bool counts(struct counter *counter, const struct control_workload *other)
{
    struct bytes name = namespace_of(other);
    if (counter->rule->counts_none || name.data == NULL ||
        !model_selector_matches(&counter->rule->selector, &other->labels))
        return false;
    if (counter->last_namespace.data == NULL || !is_same(counter->last_namespace, name)) {
        counter->last_namespace = name;
        counter->last_counts = matches_namespace(counter, name);
    }
    return counter->last_counts;
}

static bool is_hard(const struct model_pod_rule *rule, enum model_pod_rule_kind kind)
{
    return rule->required && rule->kind == kind;
}

/* ---- Assignments */

struct visit {
    const struct control_workload *workload; /* The workload being placed. */
    const struct affinity_rule *rule;
    bool is_workload; /* The visited assignments belong to `workload`. */
    store_assignment_brief_visit visit;
    void *context;
    bool stopped;
    size_t comparisons_count;
};

/* Visits the assignment if the rule counts its pod. Terminating pods count only for
 * anti-affinity. */
static bool visit_assignment(void *context, const struct store_assignment_brief *assignment)
{
    struct visit *visit = context;
    const struct model_pod_rule *rule = visit->rule->rule;
    const struct pod_info pod_info = pod_info_of(assignment);
    visit->comparisons_count++;
    bool is_same_template =
        visit->is_workload && assignment->template_hash == visit->workload->template_hash;
    if (pod_info_is_finished(&pod_info) ||
        (assignment->state == WIRE_ASSIGNMENT_STATE_STOPPING &&
         rule->kind != MODEL_RULE_ANTI_AFFINITY) ||
        (rule->same_template && !is_same_template) || (rule->other_templates && is_same_template))
        return true;
    visit->stopped = !visit->visit(visit->context, assignment);
    return !visit->stopped;
}

size_t affinity_each_assignment(const struct control *control, const struct control_view *view,
                                const struct control_workload *workload,
                                const struct affinity_rule *rule,
                                store_assignment_brief_visit visit, void *context)
{
    struct visit each = {.workload = workload, .rule = rule, .visit = visit, .context = context};
    /* The rule belongs to another workload, so count that workload's pods. */
    if (rule->owner != workload) {
        store_each_assignment_brief_of(view->store, rule->owner->uid, visit_assignment, &each);
        return each.comparisons_count;
    }
    struct counter counter = counter_of(view, rule->rule, workload);
    const struct control_workload *other = workloads_first(control);
    for (; other != NULL && !each.stopped; other = workloads_after(other)) {
        each.is_workload = other == workload;
        each.comparisons_count++;
        if (counts(&counter, other))
            store_each_assignment_brief_of(view->store, other->uid, visit_assignment, &each);
    }
    return each.comparisons_count;
}

struct tally {
    const struct control_view *view;
    struct place_topology *topology;
};

static bool count_pod(void *context, const struct store_assignment_brief *assignment)
{
    const struct tally *tally = context;
    const struct control_member *member = member_of(tally->view, assignment->node);
    if (member != NULL)
        place_topology_add_pod(tally->topology, (size_t)(member - tally->view->members));
    return true;
}

struct omission {
    const struct control_view *view;
    struct affinity *affinity;
    size_t rule;
};

/* Removes an assignment from the counts. It may not be in them, if it was created after the rules
 * were evaluated. */
static bool leave_out(void *context, const struct store_assignment_brief *assignment)
{
    const struct omission *omission = context;
    struct affinity *affinity = omission->affinity;
    struct place_topology *topology = &affinity->rules[omission->rule].topology;
    const struct control_member *member = member_of(omission->view, assignment->node);
    size_t place = member != NULL ? (size_t)(member - omission->view->members) : 0;
    if (member == NULL || !place_topology_remove_pod(topology, place))
        return true;
    MEM_GROW(affinity->excluded, affinity->excluded_count, affinity->excluded_capacity);
    affinity->excluded[affinity->excluded_count++] =
        (struct affinity_pod){.rule = omission->rule, .member = place};
    return true;
}

void affinity_exclude_slot(const struct control_view *view, const struct control_workload *workload,
                           uint32_t ordinal, struct affinity *affinity)
{
    struct wire_slot slot = workload_slot(workload, ordinal);
    ASSERT(affinity->excluded_count == 0);
    for (size_t i = 0; i < affinity->count; i++) {
        const struct affinity_rule *rule = &affinity->rules[i];
        struct omission omission = {.view = view, .affinity = affinity, .rule = i};
        struct visit each = {.workload = workload,
                             .rule = rule,
                             .is_workload = true,
                             .visit = leave_out,
                             .context = &omission};
        if (rule->counts_itself && rule->rule->kind != MODEL_RULE_ANTI_AFFINITY)
            store_each_assignment_brief_of_slot(view->store, &slot, visit_assignment, &each);
    }
}

void affinity_restore(struct affinity *affinity)
{
    while (affinity->excluded_count > 0) {
        const struct affinity_pod *pod = &affinity->excluded[--affinity->excluded_count];
        place_topology_add_pod(&affinity->rules[pod->rule].topology, pod->member);
    }
}

/* ---- The rules that affect a workload */

/* Returns true if the node's domain takes part in a spread constraint (nodeAffinityPolicy,
 * nodeTaintsPolicy). */
static bool is_spread_domain(const struct model_pod_rule *rule, const struct model_workload *spec,
                             const struct wire_member *member)
{
    return (rule->all_nodes || place_matches_node(spec, member)) &&
           !(rule->honors_taints && place_is_tainted(spec, member));
}

static void add_rule(const struct control *control, const struct control_view *view,
                     const struct control_workload *workload, const struct model_workload *spec,
                     const struct affinity_rule *rule, struct affinity *affinity)
{
    MEM_GROW(affinity->rules, affinity->count, affinity->capacity);
    struct affinity_rule *added = &affinity->rules[affinity->count++];
    *added = *rule;
    place_topology_init(&added->topology, view->members_count);
    for (size_t i = 0; i < view->members_count; i++)
        place_topology_add_node(&added->topology, view->members[i].record, rule->rule->topology_key,
                                rule->rule->kind == MODEL_RULE_SPREAD &&
                                    is_spread_domain(rule->rule, spec, view->members[i].record));
    struct tally tally = {.view = view, .topology = &added->topology};
    size_t count = affinity_each_assignment(control, view, workload, added, count_pod, &tally);
    affinity->cost_bytes += COMPARISON_BYTES * (view->members_count + count);
}

static void find_rules(const struct control *control, const struct control_view *view,
                       const struct control_workload *workload, const struct model_workload *spec,
                       bool apart_only, struct affinity *ret_affinity)
{
    const struct control_workload *other = NULL;
    *ret_affinity = (struct affinity){.rules = NULL};
    for (size_t i = 0; i < spec->pod_rules_count; i++) {
        const struct model_pod_rule *rule = &spec->pod_rules[i];
        if (apart_only && !is_hard(rule, MODEL_RULE_ANTI_AFFINITY))
            continue;
        struct counter counter = counter_of(view, rule, workload);
        const struct affinity_rule own = {
            .rule = rule, .owner = workload, .counts_itself = counts(&counter, workload)};
        add_rule(control, view, workload, spec, &own, ret_affinity);
    }
    TAILQ_FOREACH (other, &control->with_rules, with_rules) {
        for (size_t i = 0; i < other->spec->pod_rules_count && other != workload; i++) {
            const struct model_pod_rule *rule = &other->spec->pod_rules[i];
            struct counter counter = counter_of(view, rule, other);
            ret_affinity->cost_bytes += COMPARISON_BYTES;
            if (is_hard(rule, MODEL_RULE_ANTI_AFFINITY) && counts(&counter, workload))
                add_rule(control, view, workload, spec,
                         &(struct affinity_rule){.rule = rule, .owner = other}, ret_affinity);
        }
    }
}

void affinity_find(const struct control *control, const struct control_view *view,
                   const struct control_workload *workload, const struct model_workload *spec,
                   struct affinity *ret_affinity)
{
    find_rules(control, view, workload, spec, false, ret_affinity);
}

void affinity_fini(struct affinity *affinity)
{
    for (size_t i = 0; i < affinity->count; i++)
        place_topology_fini(&affinity->rules[i].topology);
    mem_free(affinity->rules);
    mem_free(affinity->excluded);
    *affinity = (struct affinity){.rules = NULL};
}

/* Returns the first rule that excludes `member`, or NULL. */
static const struct affinity_rule *find_excluding_rule(const struct affinity *affinity,
                                                       size_t member)
{
    for (size_t i = 0; i < affinity->count; i++) {
        struct affinity_rule *rule = &affinity->rules[i];
        if (!place_rule_allows(rule->rule, &rule->topology, rule->counts_itself, member))
            return rule;
    }
    return NULL;
}

bool affinity_explain(const struct affinity *affinity, size_t member,
                      char ret_reason[static PLACE_REASON_BYTES])
{
    const struct affinity_rule *rule = find_excluding_rule(affinity, member);
    if (rule != NULL)
        place_rule_explain(rule->rule, &rule->topology, member, ret_reason);
    return rule != NULL;
}

bool affinity_allows(const struct affinity *affinity, size_t member)
{
    return find_excluding_rule(affinity, member) == NULL;
}

int64_t affinity_points(const struct affinity *affinity, size_t member)
{
    int64_t points = 0;
    for (size_t i = 0; i < affinity->count; i++)
        points += place_rule_points(affinity->rules[i].rule, &affinity->rules[i].topology, member);
    return points;
}

void affinity_add(struct affinity *affinity, size_t member)
{
    for (size_t i = 0; i < affinity->count; i++)
        if (affinity->rules[i].counts_itself)
            place_topology_add_pod(&affinity->rules[i].topology, member);
}

static bool has_rule_about(const struct control_view *view, const struct control_workload *workload,
                           const struct control_workload *other, bool apart_only)
{
    for (size_t i = 0; i < workload->spec->pod_rules_count; i++) {
        const struct model_pod_rule *rule = &workload->spec->pod_rules[i];
        struct counter counter = counter_of(view, rule, workload);
        if (rule->required && (!apart_only || rule->kind == MODEL_RULE_ANTI_AFFINITY) &&
            counts(&counter, other))
            return true;
    }
    return false;
}

bool affinity_applies(const struct control *control, const struct control_view *view,
                      const struct control_workload *workload)
{
    const struct control_workload *other = NULL;
    if (workload->has_rules)
        return true;
    TAILQ_FOREACH (other, &control->with_rules, with_rules)
        if (has_rule_about(view, other, workload, true))
            return true;
    return false;
}

bool affinity_forbids(struct control *control, const struct control_view *view,
                      const struct control_workload *workload, const struct model_workload *spec,
                      char ret_reason[static PLACE_REASON_BYTES])
{
    struct affinity affinity;
    const struct control_member *self = member_of(view, control->config.node);
    size_t member = (size_t)(self - view->members);
    bool forbid = false;
    if (self == NULL)
        return false;
    find_rules(control, view, workload, spec, true, &affinity);
    control->run_bytes += affinity.cost_bytes;
    for (size_t i = 0; i < affinity.count && !forbid; i++) {
        struct affinity_rule *rule = &affinity.rules[i];
        forbid = !place_rule_allows(rule->rule, &rule->topology, rule->counts_itself, member);
        if (forbid)
            place_rule_explain(rule->rule, &rule->topology, member, ret_reason);
    }
    affinity_fini(&affinity);
    return forbid;
}

/* ---- Notifying dependent workloads */

void affinity_notify_dependents(const struct reconcile_context *ctx,
                                const struct control_workload *workload)
{
    struct control *control = ctx->control;
    boot_ms_t at_boot_ms = ctx->view->now.boot_ms + NOTIFY_DELAY_MS;
    struct control_workload *other = NULL;
    TAILQ_FOREACH (other, &control->with_rules, with_rules)
        if (other != workload && has_rule_about(ctx->view, other, workload, false))
            workload_schedule(control, other, at_boot_ms);
    if (!workload->has_rules)
        return;
    for (other = workloads_first(control); other != NULL; other = workloads_after(other))
        if (other != workload && has_rule_about(ctx->view, workload, other, true))
            workload_schedule(control, other, at_boot_ms);
}

/* ---- Data kept from a spec */

/* Copies the pairs and their strings into one allocation. */
static struct model_pairs copy_pairs(const struct model_pairs *pairs)
{
    size_t size_bytes = pairs->count * sizeof(struct model_pair);
    for (size_t i = 0; i < pairs->count; i++)
        size_bytes += strlen(pairs->items[i].key) + strlen(pairs->items[i].value) + 2;
    if (pairs->count == 0)
        return (struct model_pairs){.items = NULL};
    struct model_pair *items = mem_alloc(1, size_bytes);
    char *text = (char *)(items + pairs->count);
    for (size_t i = 0; i < pairs->count; i++) {
        size_t key_bytes = strlen(pairs->items[i].key) + 1;
        size_t value_bytes = strlen(pairs->items[i].value) + 1;
        items[i].key = memcpy(text, pairs->items[i].key, key_bytes);
        items[i].value = memcpy(text + key_bytes, pairs->items[i].value, value_bytes);
        text += key_bytes + value_bytes;
    }
    return (struct model_pairs){.items = items, .count = pairs->count};
}

void affinity_free_labels(struct control_workload *workload)
{
    void *labels = NULL;
    memcpy(&labels, &workload->labels.items, sizeof(labels));
    mem_free(labels);
    workload->labels = (struct model_pairs){.items = NULL};
}

static bool has_hard_rule(const struct model_workload *spec)
{
    for (size_t i = 0; spec != NULL && i < spec->pod_rules_count; i++)
        if (spec->pod_rules[i].required)
            return true;
    return false;
}

void affinity_note_spec(struct control *control, struct control_workload *workload,
                        const struct model_workload *spec)
{
    bool has_rules = has_hard_rule(spec);
    if (has_rules && !workload->has_rules)
        TAILQ_INSERT_TAIL(&control->with_rules, workload, with_rules);
    else if (!has_rules && workload->has_rules)
        TAILQ_REMOVE(&control->with_rules, workload, with_rules);
    workload->has_rules = has_rules;
    if (spec == NULL)
        return; /* Keep the labels, because pods may still be running. */
    affinity_free_labels(workload);
    workload->labels = copy_pairs(&spec->template_labels);
}
