#include "neighbours.h"

#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "control_internal.h"
#include "where.h"

/* A short delay batches changes to several pods. */
#define TELL_MS 5

/* ---- which workloads a rule selects */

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
    const struct spec_pod_rule *rule;
    struct bytes own_namespace, last_namespace;
    bool last_counts;
};

static struct counter counter_of(const struct control_view *view, const struct spec_pod_rule *rule,
                                 const struct control_workload *owner)
{
    return (struct counter){.view = view, .rule = rule, .own_namespace = namespace_of(owner)};
}

static bool selects_namespace(const struct counter *counter, struct bytes name)
{
    char key[SPEC_KEY_TEXT_BYTES_MAX], text[SPEC_NAMESPACE_CHARS_MAX + 1] = "";
    struct spec_key namespace_key;
    if (name.size_bytes > SPEC_NAMESPACE_CHARS_MAX)
        return false;
    memcpy(text, name.data, name.size_bytes);
    const struct store_object *object =
        spec_key_set(&namespace_key, SPEC_KIND_NAMESPACE, NULL, text)
            ? store_object(counter->view->store, spec_key_format(&namespace_key, key))
            : NULL;
    if (object != NULL)
        return spec_selector_matches_object(&counter->rule->namespace_selector, object->body);
    /* Every namespace has this label. */
    const struct spec_pair own = {"kubernetes.io/metadata.name", text};
    return spec_selector_matches(&counter->rule->namespace_selector,
                                 &(struct spec_pairs){.items = &own, .count = 1});
}

static bool judge_namespace(const struct counter *counter, struct bytes name)
{
    const struct spec_pod_rule *rule = counter->rule;
    for (size_t i = 0; i < rule->namespaces_count; i++)
        if (is_same(text_bytes(rule->namespaces[i]), name))
            return true;
    if (rule->selects_namespaces)
        return selects_namespace(counter, name);
    return rule->namespaces_count == 0 && is_same(counter->own_namespace, name);
}

static bool counts(struct counter *counter, const struct control_workload *other)
{
    struct bytes name = namespace_of(other);
    if (counter->rule->counts_none || name.data == NULL ||
        !spec_selector_matches(&counter->rule->selector, &other->labels))
        return false;
    if (counter->last_namespace.data == NULL || !is_same(counter->last_namespace, name)) {
        counter->last_namespace = name;
        counter->last_counts = judge_namespace(counter, name);
    }
    return counter->last_counts;
}

static bool is_hard(const struct spec_pod_rule *rule, enum spec_pod_rule_kind kind)
{
    return rule->required && rule->kind == kind;
}

/* ---- assignments */

struct visit {
    const struct control_workload *workload; /* The workload being placed. */
    const struct neighbour_rule *rule;
    bool is_workload; /* The visited assignments belong to `workload`. */
    store_claim_brief_visit visit;
    void *context;
    bool stopped;
};

/* Terminating pods count only for anti-affinity. */
static bool visit_claim(void *context, const struct store_claim_brief *claim)
{
    struct visit *visit = context;
    const struct spec_pod_rule *rule = visit->rule->rule;
    const struct held held = held_of(claim);
    bool is_same_template =
        visit->is_workload && claim->template_hash == visit->workload->template_hash;
    if (held_finished(&held) ||
        (claim->state == WIRE_CLAIM_STATE_STOPPING && rule->kind != SPEC_RULE_APART) ||
        (rule->same_template && !is_same_template) || (rule->other_templates && is_same_template))
        return true;
    visit->stopped = !visit->visit(visit->context, claim);
    return !visit->stopped;
}

void neighbours_each_claim(const struct control *control, const struct control_view *view,
                           const struct control_workload *workload,
                           const struct neighbour_rule *rule, store_claim_brief_visit visit,
                           void *context)
{
    struct visit each = {.workload = workload, .rule = rule, .visit = visit, .context = context};
    /* Another workload's anti-affinity: count that workload's pods. */
    if (rule->owner != workload) {
        store_each_claim_brief_of(view->store, rule->owner->uid, visit_claim, &each);
        return;
    }
    struct counter counter = counter_of(view, rule->rule, workload);
    const struct control_workload *other = workloads_first(control);
    for (; other != NULL && !each.stopped; other = workloads_after(other)) {
        each.is_workload = other == workload;
        if (counts(&counter, other))
            store_each_claim_brief_of(view->store, other->uid, visit_claim, &each);
    }
}

struct tally {
    const struct control_view *view;
    struct place_topology *topology;
};

static bool count_pod(void *context, const struct store_claim_brief *claim)
{
    const struct tally *tally = context;
    const struct control_member *member = member_of(tally->view, claim->node);
    if (member != NULL)
        place_topology_add_pod(tally->topology, (size_t)(member - tally->view->members));
    return true;
}

struct omission {
    const struct control_view *view;
    struct neighbours *neighbours;
    size_t rule;
};

/* An assignment created since the rules were evaluated may not have been counted. */
static bool leave_out(void *context, const struct store_claim_brief *claim)
{
    const struct omission *omission = context;
    struct neighbours *neighbours = omission->neighbours;
    struct place_topology *topology = &neighbours->rules[omission->rule].topology;
    const struct control_member *member = member_of(omission->view, claim->node);
    size_t place = member != NULL ? (size_t)(member - omission->view->members) : 0;
    if (member == NULL || !place_topology_remove_pod(topology, place))
        return true;
    MEM_GROW(neighbours->left_out, neighbours->left_out_count, neighbours->left_out_capacity);
    neighbours->left_out[neighbours->left_out_count++] =
        (struct neighbour_pod){.rule = omission->rule, .member = place};
    return true;
}

void neighbours_leave_out(const struct control_view *view, const struct control_workload *workload,
                          uint32_t ordinal, struct neighbours *neighbours)
{
    struct wire_slot slot = {.ordinal = ordinal};
    memcpy(slot.workload_uid, workload->uid, sizeof(slot.workload_uid));
    ASSERT(neighbours->left_out_count == 0);
    for (size_t i = 0; i < neighbours->count; i++) {
        const struct neighbour_rule *rule = &neighbours->rules[i];
        struct omission omission = {.view = view, .neighbours = neighbours, .rule = i};
        struct visit each = {.workload = workload,
                             .rule = rule,
                             .is_workload = true,
                             .visit = leave_out,
                             .context = &omission};
        if (rule->counts_itself && rule->rule->kind != SPEC_RULE_APART)
            store_each_claim_brief_of_slot(view->store, &slot, visit_claim, &each);
    }
}

void neighbours_put_back(struct neighbours *neighbours)
{
    while (neighbours->left_out_count > 0) {
        const struct neighbour_pod *pod = &neighbours->left_out[--neighbours->left_out_count];
        place_topology_add_pod(&neighbours->rules[pod->rule].topology, pod->member);
    }
}

/* ---- the rules that affect a workload */

/* Returns true if the node's domain takes part in a spread constraint (nodeAffinityPolicy,
 * nodeTaintsPolicy). */
static bool makes_domain(const struct spec_pod_rule *rule, const struct spec_workload *spec,
                         const struct wire_member *member)
{
    return (rule->all_nodes || place_is_chosen(spec, member)) &&
           !(rule->heeds_taints && place_is_tainted(spec, member));
}

static void add_rule(const struct control *control, const struct control_view *view,
                     const struct control_workload *workload, const struct spec_workload *spec,
                     const struct neighbour_rule *rule, struct neighbours *neighbours)
{
    MEM_GROW(neighbours->rules, neighbours->count, neighbours->capacity);
    struct neighbour_rule *added = &neighbours->rules[neighbours->count++];
    *added = *rule;
    place_topology_init(&added->topology, view->members_count);
    for (size_t i = 0; i < view->members_count; i++)
        place_topology_add_node(&added->topology, view->members[i].record, rule->rule->topology_key,
                                rule->rule->kind == SPEC_RULE_SPREAD &&
                                    makes_domain(rule->rule, spec, view->members[i].record));
    struct tally tally = {.view = view, .topology = &added->topology};
    neighbours_each_claim(control, view, workload, added, count_pod, &tally);
}

void neighbours_find(const struct control *control, const struct control_view *view,
                     const struct control_workload *workload, const struct spec_workload *spec,
                     struct neighbours *ret_neighbours)
{
    const struct control_workload *other = NULL;
    *ret_neighbours = (struct neighbours){.rules = NULL};
    for (size_t i = 0; i < spec->pod_rules_count; i++) {
        const struct spec_pod_rule *rule = &spec->pod_rules[i];
        struct counter counter = counter_of(view, rule, workload);
        const struct neighbour_rule own = {
            .rule = rule, .owner = workload, .counts_itself = counts(&counter, workload)};
        add_rule(control, view, workload, spec, &own, ret_neighbours);
    }
    TAILQ_FOREACH (other, &control->ruled, ruled) {
        for (size_t i = 0; i < other->spec->pod_rules_count && other != workload; i++) {
            const struct spec_pod_rule *rule = &other->spec->pod_rules[i];
            struct counter counter = counter_of(view, rule, other);
            if (is_hard(rule, SPEC_RULE_APART) && counts(&counter, workload))
                add_rule(control, view, workload, spec,
                         &(struct neighbour_rule){.rule = rule, .owner = other}, ret_neighbours);
        }
    }
}

void neighbours_fini(struct neighbours *neighbours)
{
    for (size_t i = 0; i < neighbours->count; i++)
        place_topology_fini(&neighbours->rules[i].topology);
    mem_free(neighbours->rules);
    mem_free(neighbours->left_out);
    *neighbours = (struct neighbours){.rules = NULL};
}

/* Returns the first rule that excludes `member`, or NULL. */
static const struct neighbour_rule *neighbours_refusal(const struct neighbours *neighbours,
                                                       size_t member)
{
    for (size_t i = 0; i < neighbours->count; i++) {
        struct neighbour_rule *rule = &neighbours->rules[i];
        if (!place_rule_allows(rule->rule, &rule->topology, rule->counts_itself, member))
            return rule;
    }
    return NULL;
}

bool neighbours_explain(const struct neighbours *neighbours, size_t member,
                        char ret_reason[static PLACE_REASON_BYTES])
{
    const struct neighbour_rule *rule = neighbours_refusal(neighbours, member);
    if (rule != NULL)
        place_rule_explain(rule->rule, &rule->topology, member, ret_reason);
    return rule != NULL;
}

bool neighbours_allow(const struct neighbours *neighbours, size_t member)
{
    return neighbours_refusal(neighbours, member) == NULL;
}

int64_t neighbours_points(const struct neighbours *neighbours, size_t member)
{
    int64_t points = 0;
    for (size_t i = 0; i < neighbours->count; i++)
        points +=
            place_rule_points(neighbours->rules[i].rule, &neighbours->rules[i].topology, member);
    return points;
}

void neighbours_add(struct neighbours *neighbours, size_t member)
{
    for (size_t i = 0; i < neighbours->count; i++)
        if (neighbours->rules[i].counts_itself)
            place_topology_add_pod(&neighbours->rules[i].topology, member);
}

static bool has_rule_about(const struct control_view *view, const struct control_workload *workload,
                           const struct control_workload *other, bool apart_only)
{
    for (size_t i = 0; i < workload->spec->pod_rules_count; i++) {
        const struct spec_pod_rule *rule = &workload->spec->pod_rules[i];
        struct counter counter = counter_of(view, rule, workload);
        if (rule->required && (!apart_only || rule->kind == SPEC_RULE_APART) &&
            counts(&counter, other))
            return true;
    }
    return false;
}

bool neighbours_matter(const struct control *control, const struct control_view *view,
                       const struct control_workload *workload)
{
    const struct control_workload *other = NULL;
    if (workload->is_ruled)
        return true;
    TAILQ_FOREACH (other, &control->ruled, ruled)
        if (has_rule_about(view, other, workload, true))
            return true;
    return false;
}

bool neighbours_forbid(const struct control *control, const struct control_view *view,
                       const struct control_workload *workload,
                       char ret_reason[static PLACE_REASON_BYTES])
{
    struct neighbours neighbours;
    const struct control_member *self = member_of(view, control->config.node);
    size_t member = (size_t)(self - view->members);
    bool forbid = false;
    if (self == NULL)
        return false;
    neighbours_find(control, view, workload, workload->spec, &neighbours);
    for (size_t i = 0; i < neighbours.count && !forbid; i++) {
        struct neighbour_rule *rule = &neighbours.rules[i];
        forbid = is_hard(rule->rule, SPEC_RULE_APART) &&
                 !place_rule_allows(rule->rule, &rule->topology, rule->counts_itself, member);
        if (forbid)
            place_rule_explain(rule->rule, &rule->topology, member, ret_reason);
    }
    neighbours_fini(&neighbours);
    return forbid;
}

/* ---- notifying dependent workloads */

void neighbours_tell(const struct reconcile_context *scene, const struct control_workload *workload)
{
    struct control *control = scene->control;
    boot_ms_t at_boot_ms = scene->view->now.boot_ms + TELL_MS;
    struct control_workload *other = NULL;
    TAILQ_FOREACH (other, &control->ruled, ruled)
        if (other != workload && has_rule_about(scene->view, other, workload, false))
            workload_due(control, other, at_boot_ms);
    if (!workload->is_ruled)
        return;
    for (other = workloads_first(control); other != NULL; other = workloads_after(other))
        if (other != workload && has_rule_about(scene->view, workload, other, true))
            workload_due(control, other, at_boot_ms);
}

/* ---- data kept from a spec */

/* Copies the pairs and their strings into one allocation. */
static struct spec_pairs copy_pairs(const struct spec_pairs *pairs)
{
    size_t size_bytes = pairs->count * sizeof(struct spec_pair);
    for (size_t i = 0; i < pairs->count; i++)
        size_bytes += strlen(pairs->items[i].key) + strlen(pairs->items[i].value) + 2;
    if (pairs->count == 0)
        return (struct spec_pairs){.items = NULL};
    struct spec_pair *items = mem_alloc(1, size_bytes);
    char *text = (char *)(items + pairs->count);
    for (size_t i = 0; i < pairs->count; i++) {
        size_t key_bytes = strlen(pairs->items[i].key) + 1;
        size_t value_bytes = strlen(pairs->items[i].value) + 1;
        items[i].key = memcpy(text, pairs->items[i].key, key_bytes);
        items[i].value = memcpy(text + key_bytes, pairs->items[i].value, value_bytes);
        text += key_bytes + value_bytes;
    }
    return (struct spec_pairs){.items = items, .count = pairs->count};
}

void neighbours_free_labels(struct control_workload *workload)
{
    void *labels = NULL;
    memcpy(&labels, &workload->labels.items, sizeof(labels));
    mem_free(labels);
    workload->labels = (struct spec_pairs){.items = NULL};
}

static bool has_hard_rule(const struct spec_workload *spec)
{
    for (size_t i = 0; spec != NULL && i < spec->pod_rules_count; i++)
        if (spec->pod_rules[i].required)
            return true;
    return false;
}

void neighbours_note_spec(struct control *control, struct control_workload *workload,
                          const struct spec_workload *spec)
{
    bool is_ruled = has_hard_rule(spec);
    if (is_ruled && !workload->is_ruled)
        TAILQ_INSERT_TAIL(&control->ruled, workload, ruled);
    else if (!is_ruled && workload->is_ruled)
        TAILQ_REMOVE(&control->ruled, workload, ruled);
    workload->is_ruled = is_ruled;
    if (spec == NULL)
        return; /* Keep the labels, because pods may still be running. */
    neighbours_free_labels(workload);
    workload->labels = copy_pairs(&spec->template_labels);
}
