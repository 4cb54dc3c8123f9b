#include "control/mounts.h"

#include <string.h>

#include "control_internal.h"
#include "volumes.h"
#include "where.h"

/* One slot of a workload. */
struct mounter {
    const struct control_workload *workload;
    const struct spec_workload *spec;
    uint32_t ordinal;
};

static bool mounts(const struct control_view *view, const struct mounter *mounter, const char *key)
{
    for (size_t i = 0; i < mounter->spec->claims_count; i++) {
        const struct store_object *claim = volumes_claim(view, mounter->spec, i, mounter->ordinal);
        if (claim != NULL && strcmp(claim->key, key) == 0)
            return true;
    }
    return false;
}

struct activity {
    uint32_t ordinal;
    bool found;
};

static bool find_unfinished(void *context, const struct store_claim_brief *claim)
{
    struct activity *activity = context;
    const struct held held = held_of(claim);
    activity->found = claim->ordinal == activity->ordinal && !held_finished(&held);
    return !activity->found;
}

/* Jobs and standalone Pods stay in the store after they finish, but no longer need the data. */
static bool needs_data(const struct control_view *view, const struct mounter *mounter)
{
    struct activity activity = {.ordinal = mounter->ordinal};
    const struct controller *controller = mounter->workload->controller;
    if (!controller->ends && mounter->spec->kind != SPEC_KIND_POD)
        return controller_wants(controller, mounter->spec, mounter->ordinal);
    store_each_claim_brief_of(view->store, mounter->workload->uid, find_unfinished, &activity);
    return activity.found;
}

static void report_companions(const struct control_view *view, const struct mounter *mounter,
                              const struct control_claim_move *move)
{
    for (size_t i = 0; i < mounter->spec->claims_count; i++) {
        struct spec_binding binding;
        const struct store_object *claim = volumes_claim(view, mounter->spec, i, mounter->ordinal);
        if (claim != NULL && strcmp(claim->key, move->claim_key) != 0 &&
            volumes_binding(view, claim, &binding) && !binding.anywhere &&
            binding.node != move->node)
            move->companion(move->context, claim->key);
    }
}

static bool has_capacity(const struct spec_workload *spec, const struct control_member *member,
                         char ret_reason[static PLACE_REASON_BYTES])
{
    struct place_ledger ledger;
    place_ledger_init(&ledger, &member->record->capacity);
    ledger.pods = (uint32_t)member->allocated.pods;
    ledger.cpu_milli = member->allocated.cpu_milli;
    ledger.memory_bytes = member->allocated.memory_bytes;
    ledger.ephemeral_bytes = member->allocated.ephemeral_bytes;
    bool fits = place_ledger_fits(&ledger, spec, ret_reason);
    place_ledger_fini(&ledger);
    return fits;
}

static bool can_run(const struct control *control, const struct control_view *view,
                    const struct mounter *mounter, const struct control_member *member,
                    struct buf *why)
{
    char reason[PLACE_REASON_BYTES];
    struct neighbours neighbours;
    neighbours_find(control, view, mounter->workload, mounter->spec, &neighbours);
    neighbours_leave_out(view, mounter->workload, mounter->ordinal, &neighbours);
    bool can = place_explain(mounter->spec, member->record, reason) == PLACE_ELIGIBLE &&
               !neighbours_explain(&neighbours, (size_t)(member - view->members), reason) &&
               has_capacity(mounter->spec, member, reason);
    neighbours_put_back(&neighbours);
    neighbours_fini(&neighbours);
    if (!can) {
        buf_printf(why, "the pod of %s/%s cannot run on ",
                   spec_key_kind(mounter->workload->key)->singular, mounter->spec->name);
        why_name_node(view, member->node, why);
        buf_printf(why, ": %s", reason);
    }
    return can;
}

static bool has_claim_templates(const struct spec_workload *spec)
{
    for (size_t i = 0; i < spec->claims_count; i++)
        if (spec->claims[i].of_slot)
            return true;
    return false;
}

/* Finds a slot of the workload whose pod mounts the PVC. */
static bool find_slot(const struct control_view *view, const char *key, struct mounter *mounter)
{
    bool slots_differ = has_claim_templates(mounter->spec) || mounter->workload->controller->ends;
    for (uint32_t i = 0; i < mounter->workload->slots_count && (i == 0 || slots_differ); i++) {
        mounter->ordinal = i;
        if (mounts(view, mounter, key) && needs_data(view, mounter))
            return true;
    }
    return false;
}

bool control_claim_can_move(const struct control *control, const struct control_view *view,
                            const struct control_claim_move *move, struct buf *why)
{
    const struct control_member *member = member_of(view, move->node);
    struct spec_key claim, key;
    bool can = true;
    if (member == NULL || !spec_key_parse(move->claim_key, &claim)) {
        buf_append_text(why, "that node is down");
        return false;
    }
    for (const struct control_workload *workload = workloads_first(control); workload != NULL;
         workload = workloads_after(workload)) {
        struct version version;
        if (workload->deleted || !spec_key_parse(workload->key, &key) ||
            strcmp(key.namespace_name, claim.namespace_name) != 0 ||
            !version_current(view, workload, &version))
            continue;
        struct mounter mounter = {.workload = workload, .spec = version.spec};
        if (find_slot(view, move->claim_key, &mounter)) {
            report_companions(view, &mounter, move);
            can = can && can_run(control, view, &mounter, member, why);
        }
        version_fini(&version);
    }
    return can;
}
