/* Caches the live members and their usage, as the candidates for placement. */
#include "base/assert.h"
#include "base/bisect.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "placement/eligibility.h"
#include "src/core/step/members/members.h"

/* A member that has been dead for this long no longer makes the others a minority (side.c). This is
 * longer than any default wait for a silent node, and than it takes to replace a dead voter. */
#define LONG_DEAD_MS 600000

static void read_allocated(const struct core *core, struct control_member *candidate)
{
    struct wire_node_status space;
    const struct wire_node_status *status =
        store_node_status_transient(core->store, candidate->node, &space);
    candidate->allocated = (struct wire_resources){.pods = 0};
    candidate->has_detours = status != NULL && status->detours_count > 0;
    if (status == NULL)
        return;
    candidate->allocated = status->allocated;
    candidate->allocated.devices = NULL;
    candidate->allocated.devices_count = 0;
    candidate->allocated.unknown = (struct bytes){.data = NULL};
}

static void note_dead(struct core *core, size_t index, bool is_temporary)
{
    struct side *side = &core->side;
    struct member_view view;
    member_at(core->members, index, &view);
    const boot_ms_t due_boot_ms = view.since_boot_ms + LONG_DEAD_MS;
    core->unknown_count += view.is_presumed_dead;
    if (is_temporary)
        return;
    side->restarting_count += view.is_restarting;
    side->death_boot_ms = max_u64(
        side->death_boot_ms, core->now.boot_ms - min_u64(view.waited_ms, core->now.boot_ms - 1));
    if (due_boot_ms <= core->now.boot_ms)
        side->long_dead_count++;
    else if (side->recount_boot_ms == 0 || due_boot_ms < side->recount_boot_ms)
        side->recount_boot_ms = due_boot_ms;
}

/* Rebuilds the list. Nodes that stay in it keep their usage, which is costly to decode. */
static void list_candidates(struct core *core)
{
    const size_t old_count = core->candidates_count;
    MEM_AUTO struct control_member *old = mem_dup(core->candidates, old_count * sizeof(*old));
    core->candidates_count = 0;
    core->unknown_count = 0;
    core->has_no_execute_taints = false;
    core->expected_count = core->permanent_count = core->live_temporary_count = 0;
    core->oldest_schema = members_oldest(core)->schema;
    core->side.long_dead_count = core->side.restarting_count = 0;
    core->side.recount_boot_ms = core->side.death_boot_ms = 0;
    for (size_t i = 0, at = 0; i < member_count(core->members); i++) {
        enum member_status status;
        const struct wire_member *record = member_record_at(core->members, i, &status);
        core->unknown_count += status == MEMBER_UNKNOWN;
        const bool is_expected = member_is_counted(core, record->node, status);
        const bool is_temporary = member_is_temporary(core, record);
        core->expected_count += is_expected;
        core->permanent_count += is_expected && !is_temporary;
        core->live_temporary_count += is_temporary && is_live_status(status);
        if (is_expected && status == MEMBER_DEAD)
            note_dead(core, i, is_temporary);
        if (!is_live_status(status))
            continue;
        MEM_GROW(core->candidates, core->candidates_count, core->candidates_capacity);
        struct control_member *candidate = &core->candidates[core->candidates_count++];
        *candidate = (struct control_member){.node = record->node};
        while (at < old_count && old[at].node < record->node)
            at++;
        if (at < old_count && old[at].node == record->node)
            *candidate = old[at];
        else
            read_allocated(core, candidate);
        candidate->record = record;
        core->has_no_execute_taints =
            core->has_no_execute_taints || place_has_no_execute_taint(record);
    }
}

void swim_refresh_candidates(struct core *core)
{
    if (core->side.recount_boot_ms != 0 && core->side.recount_boot_ms <= core->now.boot_ms)
        core->candidates_stale = true;
    if (!core->candidates_stale && core->candidates_revision == member_revision(core->members))
        return;
    core->candidates_stale = false;
    core->candidates_revision = member_revision(core->members);
    list_candidates(core);
}

void swim_refresh_candidate(struct core *core, uint64_t node)
{
    size_t at;
    control_status_changed(core->control, node, core->now.boot_ms);
    BISECT(at, core->candidates_count, core->candidates[at].node < node);
    if (at < core->candidates_count && core->candidates[at].node == node)
        read_allocated(core, &core->candidates[at]);
}

void swim_validate_candidates(const struct core *core)
{
    ASSERT(core->candidates_count == member_live_count(core->members));
    for (size_t i = 0; i < core->candidates_count; i++) {
        const struct control_member *cached = &core->candidates[i];
        struct control_member fresh = {.node = cached->node};
        struct member_view view;
        ASSERT(member_find(core->members, cached->node, &view));
        ASSERT(is_live_status(view.status) && view.record == cached->record);
        read_allocated(core, &fresh);
        ASSERT(fresh.allocated.pods == cached->allocated.pods &&
               fresh.allocated.cpu_milli == cached->allocated.cpu_milli);
    }
}
