/* Builds a slot's preference list: the nodes that may run its pod, in the order in which they are
 * tried (proto/placement.md 1).
 *
 * candidates_and_spreading.c finds the nodes that suit the pod's template. This file removes those
 * that are excluded for one slot, by its volumes, inter-pod rules or declines, and those for which
 * the queue reports no room. core/placement/preference_list.c sorts the rest, and explains the
 * algorithm. Nodes that the pod avoids are sorted separately, and come last. */
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "model/pod/admitted.h"
#include "src/core/controllers/admission/admission.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/queue/missing_configs.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "src/core/controllers/scheduling/gang_direct_paths.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"

/* Nodes that declined the slot at the current generation. There are few, because nodes are tried in
 * turn. */
struct decliners {
    const struct reconcile_context *ctx;
    uint64_t generation;
    bool has_refusals; /* Include refusals; see REFUSAL_HOLD_MS. */
    uint64_t *nodes;
    size_t count;
    size_t capacity;
    uint32_t rejections_count;
    boot_ms_t first_until_boot_ms;
};

/* Returns true for a decline that this node issued before it last freed resources. The reason may
 * be gone, so the node considers the pod again. That does not apply if it had the pod and failed to
 * run it. */
static bool is_outdated(const struct control *control, const struct wire_decline *decline,
                        boot_ms_t until_boot_ms)
{
    return decline->node == control->config.node && !decline_is_rejection(decline) &&
           until_boot_ms <= control->capacity_freed_boot_ms + decline->hold_ms;
}

static bool note_decliner(void *context, const struct wire_decline *decline,
                          boot_ms_t until_boot_ms)
{
    struct decliners *decliners = context;
    if (decline->object_generation != decliners->generation ||
        (decline->hold_ms == REFUSAL_HOLD_MS && !decliners->has_refusals) ||
        is_outdated(decliners->ctx->control, decline, until_boot_ms))
        return true;
    MEM_GROW(decliners->nodes, decliners->count, decliners->capacity);
    decliners->nodes[decliners->count++] = decline->node;
    decliners->rejections_count += decline_is_rejection(decline);
    if (until_boot_ms < decliners->first_until_boot_ms)
        decliners->first_until_boot_ms = until_boot_ms;
    return true;
}

static struct decliners decliners_of(const struct reconcile_context *ctx,
                                     const struct control_workload *workload, uint32_t ordinal,
                                     uint64_t template_hash, bool has_refusals)
{
    struct decliners decliners = {.ctx = ctx,
                                  .generation = workload->generation,
                                  .has_refusals = has_refusals,
                                  .first_until_boot_ms = BOOT_MS_NEVER};
    struct wire_slot slot = vacancy_decline_key(workload, ordinal, template_hash);
    store_each_decline_of_slot(ctx->view->store, ctx->view->now, &slot, note_decliner, &decliners);
    return decliners;
}

static bool has_declined(const struct decliners *decliners, uint64_t node)
{
    for (size_t i = 0; i < decliners->count; i++)
        if (decliners->nodes[i] == node)
            return true;
    return false;
}

bool slot_declined(const struct reconcile_context *ctx, const struct control_workload *workload,
                   uint32_t ordinal, uint64_t node)
{
    struct decliners decliners =
        decliners_of(ctx, workload, ordinal, workload->template_hash, true);
    bool declined = has_declined(&decliners, node);
    mem_free(decliners.nodes);
    return declined;
}

bool slot_has_declines(const struct reconcile_context *ctx, const struct control_workload *workload,
                       uint32_t ordinal, uint64_t template_hash)
{
    struct decliners decliners = decliners_of(ctx, workload, ordinal, template_hash, false);
    mem_free(decliners.nodes);
    return decliners.count > 0;
}

bool slot_was_turned_down(const struct reconcile_context *ctx,
                          const struct control_workload *workload, uint32_t ordinal,
                          uint64_t template_hash)
{
    struct decliners decliners = decliners_of(ctx, workload, ordinal, template_hash, false);
    mem_free(decliners.nodes);
    return decliners.count > decliners.rejections_count;
}

static void move_to_front(struct preferences *preferences, uint64_t node)
{
    for (size_t i = 1; i < preferences->count; i++) {
        const struct place_candidate found = preferences->nodes[i];
        if (found.node != node)
            continue;
        memmove(preferences->nodes + 1, preferences->nodes, i * sizeof(found));
        preferences->nodes[0] = found;
        return;
    }
}

void preference_list_sort(struct preferences *preferences, const struct control_workload *workload,
                          uint32_t ordinal)
{
    const size_t preferred_count = preferences->preferred_count;
    if (preferences->count == 0)
        return;
    ASSERT(preferred_count <= preferences->count);
    place_sort_preference_list(workload->uid, ordinal, preferences->nodes, preferred_count);
    place_sort_preference_list(workload->uid, ordinal, preferences->nodes + preferred_count,
                               preferences->count - preferred_count);
    /* A workload that wakes from zero returns to the node of its last pod, which still has its
     * image and data (proto/placement.md 8.1). */
    if (ordinal == 0 && workload->warm_node != 0)
        move_to_front(preferences, workload->warm_node);
}

bool preference_list_is_behind(const struct preferences *preferences,
                               const struct control_workload *workload, uint32_t ordinal,
                               uint64_t node, size_t count)
{
    size_t index = 0;
    while (index < preferences->count && preferences->nodes[index].node != node)
        index++;
    if (index == preferences->count || preferences->preferred_count <= count ||
        node == workload->warm_node)
        return false;
    return index >= preferences->preferred_count ||
           place_rank(workload->uid, ordinal, preferences->nodes, preferences->preferred_count,
                      index, count) == count;
}

/* The work budget that applying one affinity rule to one slot uses; see RUN_BYTES_MAX. */
#define RULE_BYTES 16

/* How many candidates `slot_is_far_behind` examines. For seven of eight nodes, a sample of this
 * size already has 16 better ones, so they need not build the whole list. */
#define SAMPLE_NODES 128

enum list_scope {
    SCOPE_ALLOWED, /* Without the nodes that declined or that inter-pod rules exclude. */
    SCOPE_WHOLE,
    SCOPE_SAMPLE, /* The allowed ones among this node and the first SAMPLE_NODES. */
};

static struct preferences find_nodes(const struct reconcile_context *ctx,
                                     const struct control_workload *workload,
                                     const struct model_workload *spec,
                                     struct candidates *candidates, uint32_t ordinal,
                                     enum list_scope scope)
{
    const bool whole = scope == SCOPE_WHOLE;
    struct preferences preferences = {.retry_boot_ms = BOOT_MS_NEVER};
    struct place_reason reason;
    if (candidates->count == 0 || configs_are_missing(ctx->view->store, workload, spec, &reason))
        return preferences;
    struct decliners decliners = decliners_of(ctx, workload, ordinal, spec->template_hash, false);
    struct volume_constraints place;
    volume_constraints(ctx->view, spec, ordinal, &place);
    ctx->control->run_bytes += place.read_bytes + RULE_BYTES * candidates->affinity.count;
    preferences.nodes = MEM_NEW_ARRAY(struct place_candidate, candidates->count);
    preferences.retry_boot_ms = decliners.first_until_boot_ms;
    preferences.rejections_count = decliners.rejections_count;
    ctx->control->run_bytes +=
        affinity_exclude_slot(ctx->view, workload, ordinal, &candidates->affinity);
    for (size_t i = 0; i < candidates->count; i++) {
        if (scope == SCOPE_SAMPLE && i >= SAMPLE_NODES &&
            candidates->nodes[i].node != ctx->control->config.node)
            continue;
        const struct control_member *member = &ctx->view->members[candidates->members[i]];
        /* A DaemonSet has a separate slot on each node, so only this node can fill this one. */
        if (!whole && workload->controller->per_node && member->node != ctx->control->config.node)
            continue;
        if (!volumes_allow(&place, member->record, &reason) ||
            (!whole && (has_declined(&decliners, member->node) ||
                        !affinity_allows(&candidates->affinity, candidates->members[i]))))
            continue;
        preferences.nodes[preferences.count++] = candidate_at(candidates, i);
        preferences.preferred_count += i < candidates->preferred_count;
    }
    candidates->visits_count += preferences.count;
    affinity_restore(&candidates->affinity);
    mem_free(decliners.nodes);
    return preferences;
}

struct preferences slot_allowed_nodes(const struct reconcile_context *ctx,
                                      const struct control_workload *workload,
                                      struct candidates *candidates, uint32_t ordinal,
                                      struct version *ret_version)
{
    candidates_auto_t others = {.found = false};
    candidates_find(ctx, workload, workload->spec, candidates);
    const bool is_own = admission_slot_version(ctx, workload, ordinal,
                                               candidates->spec->template_hash, ret_version);
    const struct model_workload *spec = is_own ? ret_version->spec : candidates->spec;
    ret_version->spec = spec;
    /* Webhooks may have changed where this pod may run, for example by adding a nodeSelector. It
     * then needs candidates of its own, instead of those of its template. */
    if (is_own && (candidates->old_version != NULL ||
                   model_admitted_placement(ret_version->body) != workload->admission->placement)) {
        candidates = &others;
        candidates_find(ctx, workload, spec, candidates);
    }
    struct preferences preferences =
        find_nodes(ctx, workload, spec, candidates, ordinal, SCOPE_ALLOWED);
    ctx->control->run_bytes += others.affinity.cost_bytes;
    return preferences;
}

/* The penalty of `demote_small_domains`. It outweighs all preferences of a pod. */
#define SMALL_DOMAIN_POINTS (INT64_C(1) << 56)

/* Moves to the end of a gang's list the nodes whose topology domain lacks room for all `pods_count`
 * missing pods, if a required podAffinity keeps the gang in one domain. The first pod decides the
 * domain for the others. Packing would send it to the fullest one, where the rest might never
 * fit. */
static void demote_small_domains(const struct control_view *view, const struct affinity_rule *rule,
                                 uint32_t pods_count, struct preferences *list)
{
    if (!rule->counts_siblings || !rule->rule->required || rule->rule->kind != MODEL_RULE_AFFINITY)
        return;
    MEM_AUTO uint64_t *places = MEM_NEW_ARRAY(uint64_t, rule->topology.domains_count + 1);
    MEM_AUTO uint32_t *domains = MEM_NEW_ARRAY(uint32_t, list->count + 1);
    for (size_t i = 0; i < list->count; i++) {
        const uint32_t domain =
            rule->topology.domains[member_of(view, list->nodes[i].node) - view->members];
        domains[i] = domain != PLACE_NO_DOMAIN ? domain : rule->topology.domains_count;
        places[domains[i]] += list->nodes[i].places_count;
    }
    for (size_t i = 0; i < list->count; i++)
        if (places[domains[i]] < pods_count && list->nodes[i].points > -SMALL_DOMAIN_POINTS / 2)
            list->nodes[i].points -= SMALL_DOMAIN_POINTS;
}

struct preferences slot_unsorted_list(const struct reconcile_context *ctx,
                                      const struct control_workload *workload,
                                      struct candidates *candidates, uint32_t ordinal)
{
    version_auto_t own = {.spec = NULL};
    struct preferences preferences = slot_allowed_nodes(ctx, workload, candidates, ordinal, &own);
    room_filter(ctx, workload, own.spec, ordinal, &preferences);
    for (size_t i = 0; i < candidates->affinity.count && workload->is_gang; i++)
        demote_small_domains(ctx->view, &candidates->affinity.rules[i], workload->vacancies_count,
                             &preferences);
    if (workload->is_gang)
        relays_prefer_site(ctx->view, candidates, workload->vacancies_count, &preferences);
    return preferences;
}

bool slot_is_far_behind(const struct reconcile_context *ctx,
                        const struct control_workload *workload, struct candidates *candidates,
                        uint32_t ordinal, size_t count)
{
    ASSERT(candidates->found);
    if (candidates->count <= 2 * SAMPLE_NODES || workload->is_gang ||
        admission_is_required(workload))
        return false;
    preferences_auto_t sample =
        find_nodes(ctx, workload, candidates->spec, candidates, ordinal, SCOPE_SAMPLE);
    room_filter(ctx, workload, candidates->spec, ordinal, &sample);
    return preference_list_is_behind(&sample, workload, ordinal, ctx->control->config.node, count);
}

struct preferences slot_preference_list(const struct reconcile_context *ctx,
                                        const struct control_workload *workload,
                                        struct candidates *candidates, uint32_t ordinal)
{
    struct preferences preferences = slot_unsorted_list(ctx, workload, candidates, ordinal);
    preference_list_sort(&preferences, workload, ordinal);
    return preferences;
}

struct preferences slot_full_preference_list(const struct reconcile_context *ctx,
                                             const struct control_workload *workload,
                                             const struct model_workload *spec,
                                             struct candidates *candidates, uint32_t ordinal)
{
    struct preferences preferences =
        find_nodes(ctx, workload, spec, candidates, ordinal, SCOPE_WHOLE);
    preference_list_sort(&preferences, workload, ordinal);
    return preferences;
}

struct preferences slot_successors(const struct reconcile_context *ctx,
                                   const struct control_workload *workload,
                                   const struct model_workload *spec, struct candidates *candidates,
                                   uint32_t ordinal, uint64_t node)
{
    size_t kept = 0;
    candidates_count_in_zone(candidates, node, false);
    struct preferences preferences =
        find_nodes(ctx, workload, spec, candidates, ordinal, SCOPE_ALLOWED);
    candidates_count_in_zone(candidates, node, true);
    room_filter(ctx, workload, spec, ordinal, &preferences);
    preference_list_sort(&preferences, workload, ordinal);
    for (size_t i = 0; i < preferences.count; i++)
        if (preferences.nodes[i].node != node)
            preferences.nodes[kept++] = preferences.nodes[i];
    preferences.count = kept;
    return preferences;
}

void preference_list_fini(struct preferences *preferences)
{
    mem_free(preferences->nodes);
    *preferences = (struct preferences){.nodes = NULL};
}
