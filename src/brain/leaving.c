/*
 * A node that leaves for good: first its pods start elsewhere (a taint of its member record says
 * that they have to, and every holder of a workload reads it), then what is left of them here
 * stops, then it says good-bye. Nothing is missing on the way where others have room.
 */
#include <string.h>

#include "brain_internal.h"
#include "place/eligible.h"

/* Of the pods that have to stop here: their grace period, 30 s by default, and the time that
 * clients need to go elsewhere. */
#define STOP_MS (30000 + CONTROL_DRAIN_MS_MAX)

static struct bytes text_bytes(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* No new pods come, and those that are here go. */
static void repel_pods(struct brain *brain)
{
    struct member_view self;
    struct wire_taint taints[WIRE_MEMBER_TAINTS_COUNT_MAX];
    if (!member_find(brain->members, brain->node, &self))
        return;
    struct wire_member record = *self.record;
    size_t count = record.taints_count < WIRE_MEMBER_TAINTS_COUNT_MAX
                       ? record.taints_count
                       : WIRE_MEMBER_TAINTS_COUNT_MAX - 1;
    for (size_t i = 0; i < count; i++)
        taints[i] = record.taints[i];
    taints[count] = (struct wire_taint){.name = text_bytes(PLACE_TAINT_LEAVING),
                                        .value = text_bytes(""),
                                        .effect = text_bytes("NoExecute")};
    record.taints = taints;
    record.taints_count = count + 1;
    record.unschedulable = true;
    member_update_self(brain->members, brain->now, &record, &brain->member_output);
    swim_carry_out(brain);
    brain->candidates_stale = true;
    records_mark_holder(brain, brain->node);
}

void leaving_begin(struct brain *brain, const struct brain_request *request)
{
    if (brain->leave.step != LEAVE_NOT) {
        effects_reply(brain->effects, request->id, ERROR_CONFLICT, (struct bytes){.data = NULL},
                      "%s", "this node is leaving already");
        return;
    }
    bool alone = member_live_count(brain->members) <= 1;
    brain->leave = (struct leave){
        .step = LEAVE_MOVING,
        .request = request->id,
        .until_boot_ms = brain->now.boot_ms + (alone ? 0 : request->ack_timeout_ms),
    };
    if (!alone)
        repel_pods(brain);
}

static void stop_rest(struct brain *brain)
{
    struct control_view view = control_view_of(brain);
    struct control_output output = control_output_of(brain);
    size_t count = control_running(brain->control);
    if (count > 0)
        effects_trace(brain->effects, "leaving: %zu pods had no place elsewhere, and stop", count);
    brain->leaving = view.leaving = true;
    control_stop_all(brain->control, &view, &output);
    brain->leave.step = LEAVE_STOPPING;
    brain->leave.until_boot_ms = brain->now.boot_ms + STOP_MS;
}

void leaving_tend(struct brain *brain)
{
    struct leave *leave = &brain->leave;
    bool late = leave->until_boot_ms <= brain->now.boot_ms;
    if (leave->step == LEAVE_MOVING && (late || control_running(brain->control) == 0))
        stop_rest(brain);
    if (leave->step != LEAVE_STOPPING || (!late && control_pods_count(brain->control) > 0))
        return;
    leave->step = LEAVE_TELLING;
    leave->until_boot_ms = BOOT_MS_NEVER;
    member_leave(brain->members, brain->now, &brain->member_output);
    swim_carry_out(brain);
}

void leaving_done(struct brain *brain)
{
    if (brain->leave.request != 0)
        effects_reply(brain->effects, brain->leave.request, ERROR_NONE,
                      (struct bytes){.data = NULL}, "%s", "");
    brain->leave.request = 0;
}

boot_ms_t leaving_deadline(const struct brain *brain)
{
    return brain->leave.step == LEAVE_NOT ? BOOT_MS_NEVER : brain->leave.until_boot_ms;
}
