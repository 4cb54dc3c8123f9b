/* Decides evictions under PodDisruptionBudgets, on the budget's coordinator. Gossip takes time to
 * show that an evicted pod is stopping, so the coordinator remembers the evictions that it has
 * allowed. */
#include "shoal/evictions.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "src/core/step/cluster/cluster.h"

/* How long after startup a coordinator denies evictions. It may not yet know all pods, or which
 * evictions the previous coordinator allowed. */
#define COORDINATOR_WARMUP_MS 3000
/* How long an eviction is remembered if it never reaches the pod's node, and how many evictions are
 * remembered (DeletionTimeout and MaxDisruptedPodSize in Kubernetes). */
#define EVICTED_MS  120000
#define EVICTED_MAX 2000

uint64_t core_budget_coordinator(const struct core *core, const uint8_t budget_uid[static 16])
{
    uint64_t first = 0, first_score = 0;
    for (size_t i = 0; i < member_count(core->members); i++) {
        struct member_view view;
        member_at(core->members, i, &view);
        const uint64_t score = hash64(budget_uid, 16, view.node);
        if (view.status == MEMBER_ALIVE && (first == 0 || score > first_score)) {
            first = view.node;
            first_score = score;
        }
    }
    return first;
}

/* Returns the index of the first eviction that has not expired. */
static size_t first_current(const struct evictions *evictions, boot_ms_t now_boot_ms)
{
    size_t first = 0;
    while (first < evictions->count && evictions->items[first].until_boot_ms <= now_boot_ms)
        first++;
    return first;
}

bool core_is_evicting(const struct core *core, boot_ms_t now_boot_ms,
                      const uint8_t pod_uid[static 16])
{
    const struct evictions *evictions = &core->evictions;
    for (size_t i = first_current(evictions, now_boot_ms); i < evictions->count; i++)
        if (memcmp(evictions->items[i].pod_uid, pod_uid, 16) == 0)
            return true;
    return false;
}

bool core_is_evicting_replacement(const struct core *core, boot_ms_t now_boot_ms,
                                  const uint8_t pod_uid[static 16])
{
    const struct evictions *evictions = &core->evictions;
    for (size_t i = first_current(evictions, now_boot_ms); i < evictions->count; i++) {
        const struct evicted_pod *evicted = &evictions->items[i];
        if (memcmp(evicted->replaced_uid, pod_uid, 16) != 0)
            continue;
        /* The old pod is going to stop unless its move was canceled. A missing `wants_move` shows
         * that only in an assignment that is newer than the one seen at the eviction, because this
         * node may not have received the flag yet. */
        const struct wire_assignment *old = store_assignment_of_pod(core->store, pod_uid);
        if (old != NULL && (old->wants_move || old->seq == evicted->replaced_seq))
            return true;
    }
    return false;
}

/* If the evicted pod is replacing another, remembers that one too. A replica has two pods while it
 * moves to another node. The old one stops as soon as its node hears that the new one is Ready,
 * even if the new one has been evicted by then, so the budget must not rely on either. The old pod
 * is recognized by `wants_move`, or by being older, in case that flag has not arrived yet. */
static void note_replaced_pod(const struct store *store, struct evicted_pod *evicted)
{
    const struct wire_assignment *found = store_assignment_of_pod(store, evicted->pod_uid);
    if (found == NULL || found->wants_move)
        return;
    const struct wire_assignment pod = *found;
    STORE_ASSIGNMENTS_FOREACH (old, store, .slot = &pod.slot)
        if (old->template_hash == pod.template_hash &&
            old->state == WIRE_ASSIGNMENT_STATE_RUNNING &&
            (old->wants_move || old->created_wall_ms < pod.created_wall_ms)) {
            ARRAY_COPY(evicted->replaced_uid, old->pod_uid);
            evicted->replaced_seq = old->seq;
        }
}

static bool is_full(const struct evictions *evictions, boot_ms_t now_boot_ms)
{
    return evictions->count - first_current(evictions, now_boot_ms) >= EVICTED_MAX;
}

enum eviction_verdict core_eviction_verdict(const struct core *core, boot_ms_t now_boot_ms,
                                            const struct eviction *eviction, bool dry_run)
{
    struct member_view self;
    if (core_budget_coordinator(core, eviction->budget_uid) != core->node ||
        !member_find(core->members, core->node, &self))
        return EVICTION_NOT_COORDINATOR;
    if (eviction->is_starting)
        return EVICTION_ALLOWED;
    if (now_boot_ms < self.since_boot_ms + COORDINATOR_WARMUP_MS)
        return EVICTION_WARMING_UP;
    /* Allow a repeated eviction, since the pod's node may have missed the first. It is already
     * counted. */
    if (core_is_evicting(core, now_boot_ms, eviction->pod_uid))
        return EVICTION_ALLOWED;
    if (!model_budget_allows(eviction->budget, &eviction->state, eviction->is_ready))
        return EVICTION_OVER_BUDGET;
    return eviction->is_ready && !dry_run && is_full(&core->evictions, now_boot_ms)
               ? EVICTION_TOO_MANY
               : EVICTION_ALLOWED;
}

void evictions_note(struct core *core, const struct eviction *eviction)
{
    struct evictions *evictions = &core->evictions;
    const boot_ms_t now_boot_ms = core->now.boot_ms;
    const size_t first = first_current(evictions, now_boot_ms);
    /* A pod that is not Ready is noted too, because it may become Ready before it stops. */
    if (core_is_evicting(core, now_boot_ms, eviction->pod_uid) || is_full(evictions, now_boot_ms))
        return;
    evictions->count -= first;
    if (first > 0)
        memmove(evictions->items, evictions->items + first,
                evictions->count * sizeof(evictions->items[0]));
    MEM_GROW(evictions->items, evictions->count, evictions->capacity);
    struct evicted_pod *evicted = &evictions->items[evictions->count++];
    *evicted = (struct evicted_pod){.until_boot_ms = now_boot_ms + EVICTED_MS};
    ARRAY_COPY(evicted->pod_uid, eviction->pod_uid);
    note_replaced_pod(core->store, evicted);
    ASSERT(evictions->count <= EVICTED_MAX);
}
