/* Removes this node from the cluster in four phases. (1) It hands over its vote; if that fails, it
 * stays and no pod has moved. (2) Its pods start on other nodes. (3) The remaining pods stop. (4)
 * It announces its departure. A taint in its member record signals phases 1 and 2. */

#include "base/bytes.h"
#include "controllers/csi.h"
#include "controllers/lease_stops.h"
#include "placement/eligibility.h"
#include "shoal/majority.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/controllers.h"
#include "src/core/step/members/members.h"
#include "src/core/step/records/records.h"
#include "src/core/step/registers/registers.h"

/* Time for local pods to stop after their grace periods. It covers the seconds that preStop hooks
 * and sidecars add, and the release of volumes and leases. */
#define RELEASE_MS 30000
/* Timeout for handing over the vote. It allows 5 s for a new node to become eligible, and 60 s for
 * one roster change. */
#define HANDOVER_MS 75000

/* Sets the effect of this node's leaving taint. NULL removes the taint. */
static void set_taint(struct core *core, const char *effect)
{
    struct member_view self;
    struct wire_taint taints[WIRE_MEMBER_TAINTS_COUNT_MAX];
    size_t count = 0;
    if (!member_find(core->members, core->node, &self))
        return;
    struct wire_member record = *self.record;
    for (size_t i = 0; i < record.taints_count; i++)
        if (!is_leaving_taint(&record.taints[i]))
            taints[count++] = record.taints[i];
    if (effect != NULL) {
        count -= count == WIRE_MEMBER_TAINTS_COUNT_MAX;
        taints[count++] = (struct wire_taint){.name = bytes_of_string(PLACE_TAINT_LEAVING),
                                              .value = bytes_of_string(""),
                                              .effect = bytes_of_string(effect)};
    }
    record.taints = taints;
    record.taints_count = count;
    record.unschedulable = record.unschedulable || core->leave.step == LEAVE_MOVING;
    swim_update_self(core, &record);
    core->candidates_stale = true;
    records_schedule_node(core, core->node);
}

static void begin_moving(struct core *core)
{
    bool alone = member_live_count(core->members) <= 1;
    core->leave.step = LEAVE_MOVING;
    core->leave.until_boot_ms = core->now.boot_ms + (alone ? 0 : core->leave.move_ms);
    if (!alone)
        set_taint(core, "NoExecute");
}

/* ---- Handing the vote over (proto/registers.md 4.7) */

struct census {
    size_t staying_count;    /* Other nodes that have not left and are not leaving. */
    size_t successors_count; /* How many of the `staying_count` nodes are up and permanent. */
    size_t voters_up_count;  /* Includes this node. */
    bool is_announced;       /* This node has the leaving taint. */
};

static struct census take_census(const struct core *core)
{
    const struct register_roster *roster = registers_roster(core->registers);
    struct census census = {.staying_count = 0};
    MEMBERS_FOREACH (view, core->members) {
        bool up = member_status_is_live(view.status);
        bool leaving = leaving_is_announced(view.record);
        census.voters_up_count += up && register_roster_is_voter(roster, view.node);
        if (view.node == core->node) {
            census.is_announced = leaving;
        } else if (!(up && leaving) && member_is_counted(core, view.node, view.status)) {
            census.staying_count++;
            census.successors_count += up && !view.record->temporary;
        }
    }
    return census;
}

/* Returns why the handover has failed, or NULL while it can still succeed. */
static const char *find_obstacle(const struct core *core, const struct census *census)
{
    const struct register_roster *roster = registers_roster(core->registers);
    bool votes = register_roster_has(roster, core->node);
    if (votes && census->successors_count == 0)
        return core_has_temporary_nodes(core) ? "all other nodes are down or have --temporary"
                                              : "all other nodes are down";
    if (votes && census->voters_up_count <= roster->voters_count / 2)
        return "most of the voters are down";
    return core->leave.until_boot_ms <= core->now.boot_ms ? "the other voters did not respond"
                                                          : NULL;
}

static void stay(struct core *core, const char *obstacle)
{
    effects_reply(core->effects, core->leave.request, ERROR_UNAVAILABLE,
                  (struct bytes){.data = NULL},
                  "cannot leave: this node cannot hand over its vote: %s. Start the nodes that are "
                  "down (see `shoal lease list`), or leave with --force and then follow `shoal "
                  "status` on a remaining node",
                  obstacle);
    core->leave = (struct leave){.step = LEAVE_NONE};
    set_taint(core, NULL);
}

static void hand_over(struct core *core)
{
    const struct census census = take_census(core);
    const char *obstacle = find_obstacle(core, &census);
    if (census.staying_count == 0 || strong_hand_over(core) ||
        (obstacle != NULL && core->leave.force))
        begin_moving(core);
    else if (obstacle != NULL)
        stay(core, obstacle);
    else if (!census.is_announced)
        set_taint(core, "NoSchedule");
}

void leaving_begin(struct core *core, const struct core_request *request)
{
    if (core->leave.step != LEAVE_NONE) {
        effects_reply(core->effects, request->id, ERROR_CONFLICT, (struct bytes){.data = NULL},
                      "%s", "this node is already leaving");
        return;
    }
    core->leave = (struct leave){.step = LEAVE_HANDOVER,
                                 .request = request->id,
                                 .until_boot_ms = core->now.boot_ms + HANDOVER_MS,
                                 .move_ms = request->ack_timeout_ms,
                                 .force = request->force};
    hand_over(core);
}

/* ---- Stopping */

static void stop_rest(struct core *core)
{
    struct control_view view = control_view_of(core);
    size_t count = control_running(core->control);
    if (count > 0)
        effects_trace(core->effects, "leaving: stopping %zu pods that could not be moved", count);
    core->leaving = view.leaving = true;
    const uint64_t grace_ms = control_stop_all(core->control, &view, &core->control_output);
    core->leave.step = LEAVE_STOPPING;
    core->leave.until_boot_ms = core->now.boot_ms + CONTROL_DRAIN_MS_MAX + grace_ms + RELEASE_MS;
}

void leaving_tick(struct core *core)
{
    struct leave *leave = &core->leave;
    if (leave->step == LEAVE_HANDOVER && leave->check_boot_ms <= core->now.boot_ms)
        hand_over(core);
    if (leave->step == LEAVE_MOVING &&
        (leave->until_boot_ms <= core->now.boot_ms || control_running(core->control) == 0))
        stop_rest(core);
    bool late = leave->until_boot_ms <= core->now.boot_ms;
    if (leave->step != LEAVE_STOPPING ||
        (!late && (control_pods_count(core->control) > 0 || control_has_pin(core->control) ||
                   (control_is_releasing(core->control) && strong_sees_majority(core)))))
        return;
    leave->step = LEAVE_ANNOUNCING;
    leave->until_boot_ms = BOOT_MS_NEVER;
    member_leave(core->members, core->now, &core->member_output);
    swim_flush(core);
}

boot_ms_t leaving_deadline(const struct core *core)
{
    if (core->leave.step == LEAVE_HANDOVER)
        return core->leave.check_boot_ms;
    return core->leave.step == LEAVE_NONE ? BOOT_MS_NEVER : core->leave.until_boot_ms;
}
