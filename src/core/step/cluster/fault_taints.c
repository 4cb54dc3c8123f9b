/* Turns the faults that the agent reports into a taint of this node (docs/adr/0265). It is
 * NoSchedule at first. It becomes NoExecute if the fault lasts, unless most live nodes have one. */
#include "placement/health.h"

#include "src/core/step/cluster/cluster.h"
#include "src/core/step/members/members.h"
#include "src/core/step/problems.h"
#include "src/core/step/records/records.h"

void node_health_note_problems(struct core *core)
{
    enum node_fault fault = NODE_FAULTS_COUNT - 1;
    while (fault != NODE_HEALTHY && core_problem(core, node_fault_reason(fault)).message[0] == '\0')
        fault--;
    if (fault == core->health.fault)
        return;
    core->health.fault = fault;
    registers_set_disk_faulty(core->registers, fault >= NODE_STATE_DISK_FAILED);
    core->health.due_boot_ms = core->now.boot_ms + place_evacuation_delay_ms(fault);
}

/* Returns true if most live nodes are unhealthy. */
static bool survey_health(struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    size_t unhealthy_count = 0, votes_count = 0;
    swim_refresh_candidates(core);
    for (size_t i = 0; i < core->candidates_count; i++) {
        const struct control_member *member = &core->candidates[i];
        const enum node_fault fault =
            member->node == core->node ? core->health.fault : place_health_of(member->record).fault;
        unhealthy_count += fault != NODE_HEALTHY;
        votes_count +=
            fault < NODE_STATE_DISK_FAILED && register_roster_is_voter(roster, member->node);
    }
    core->health.voters_work = votes_count * 2 > roster->voters_count;
    return unhealthy_count * 2 > core->candidates_count;
}

static void publish_health(struct core *core, struct wire_member record, struct place_health health)
{
    struct wire_taint taints[WIRE_MEMBER_TAINTS_COUNT_MAX];
    size_t count = 0;
    for (size_t i = 0; i < record.taints_count; i++)
        if (!bytes_equal_string(record.taints[i].name, MODEL_TAINT_NOT_READY))
            taints[count++] = record.taints[i];
    if (count == WIRE_MEMBER_TAINTS_COUNT_MAX)
        return;
    if (health.fault != NODE_HEALTHY)
        taints[count++] = (struct wire_taint){
            .name = bytes_of_string(MODEL_TAINT_NOT_READY),
            .value = bytes_of_string(node_fault_reason(health.fault)),
            .effect = bytes_of_string(health.evacuates ? "NoExecute" : "NoSchedule")};
    record.taints = taints;
    record.taints_count = count;
    swim_update_self(core, &record);
    core->candidates_stale = core->members_changed = true;
    records_schedule_node(core, core->node);
    if (health.fault == NODE_HEALTHY)
        control_capacity_freed(core->control, core->now.boot_ms);
}

void node_health_settle(struct core *core)
{
    struct node_health *state = &core->health;
    struct member_view self;
    if (state->due_boot_ms == 0 || core->leave.step > LEAVE_HANDOVER ||
        !member_find(core->members, core->node, &self))
        return;
    const bool is_faulty = state->fault != NODE_HEALTHY, is_common = survey_health(core);
    const char *obstacle =
        !is_faulty || core->candidates_count == 1 ? NULL
        : is_common           ? "most nodes are unhealthy, so this node keeps its pods and volumes"
        : !state->voters_work ? "most voters are down or cannot write, so this node keeps its "
                                "volumes and its pods with leases"
                              : NULL;
    (void)problems_set(core, "EvacuationPaused", PROBLEM_ERROR, obstacle);
    /* While most nodes are unhealthy, keep restarting the delay before the evacuation. They will
     * recover at different times, and the last ones must not be evacuated the moment they become
     * the minority. */
    if (is_common)
        state->due_boot_ms = core->now.boot_ms + place_evacuation_delay_ms(state->fault);
    const struct place_health shown = place_health_of(self.record);
    const bool evacuates = is_faulty && core->now.boot_ms >= state->due_boot_ms;
    if (shown.fault != state->fault || shown.evacuates != evacuates)
        publish_health(core, *self.record, (struct place_health){state->fault, evacuates});
    if (!is_faulty)
        state->due_boot_ms = 0;
}
