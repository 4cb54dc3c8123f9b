/* Counts how often a slot's pod was stopped because its lease ran out. Such a pod is replaced by a
 * new one, whose containers have never restarted, so users would see no trace of the interruption.
 * The new assignment therefore carries the count, and the API adds it to the containers'
 * restarts. */
#include "src/core/controllers/leases/lease_stops_counter.h"

#include <stdio.h>

#include "base/bytes.h"
#include "base/text.h"
#include "controllers/lease_stops.h"
#include "model/units/timestamp.h"
#include "src/core/controllers/pods/phase.h"

#define REPORTED_MS 3600000

/* Returns the index of the slot's entry, or LEASE_STOPS_MAX. */
static size_t find_stopped_slot(const struct lease_stops *stops,
                                const struct wire_assignment *assignment)
{
    for (size_t i = 0; i < LEASE_STOPS_MAX; i++) {
        const struct stopped_slot *slot = &stops->slots[i];
        if (slot->count != 0 && slot->ordinal == assignment->slot.ordinal &&
            memcmp(slot->workload_uid, assignment->slot.workload_uid, 16) == 0)
            return i;
    }
    return LEASE_STOPS_MAX;
}

void lease_stops_observe(struct control *control, const struct wire_assignment *assignment)
{
    struct lease_stops *stops = &control->lease_stops;
    /* There are two signs that a pod was stopped for its lease. The agent records that cause when
     * it stops the pod. If the shim has killed the pod instead, the pod is waiting to start again,
     * with a count above 0. It may yet lose its slot to another pod, which must then continue the
     * count. */
    const bool is_stopped =
        bytes_equal_string(assignment->disruption, DISRUPTION_LEASE) ||
        (assignment->state == WIRE_ASSIGNMENT_STATE_INTENT && assignment->lease_stops > 0);
    if (!is_stopped && stops->noted_count == 0)
        return;
    size_t at = find_stopped_slot(stops, assignment);
    if (is_stopped) {
        if (at == LEASE_STOPS_MAX)
            at = stops->noted_count++ % LEASE_STOPS_MAX;
        stops->slots[at] = (struct stopped_slot){.ordinal = assignment->slot.ordinal,
                                                 .count = assignment->lease_stops};
        memcpy(stops->slots[at].workload_uid, assignment->slot.workload_uid, 16);
    } else if (at < LEASE_STOPS_MAX && assignment->state == WIRE_ASSIGNMENT_STATE_RUNNING) {
        stops->slots[at].count = 0; /* The replacement runs. A later pod starts from 0. */
    }
}

uint32_t lease_stops_inherit(const struct control *control,
                             const struct wire_assignment *assignment)
{
    size_t at = find_stopped_slot(&control->lease_stops, assignment);
    return at < LEASE_STOPS_MAX ? control->lease_stops.slots[at].count : assignment->lease_stops;
}

void lease_stops_record(const struct reconcile_context *ctx, struct wire_assignment *assignment,
                        const char *reason)
{
    struct lease_stops *stops = &ctx->control->lease_stops;
    char key[MODEL_KEY_TEXT_BYTES_MAX], time[TIMESTAMP_TEXT_BYTES_MAX];
    const char *name =
        strchr(model_pod_key(assignment->workload_key, assignment->pod_name, key), '/') + 1;
    assignment->lease_stops += assignment->lease_stops < UINT32_MAX;
    assignment->disruption = bytes_of_string(DISRUPTION_LEASE);
    lease_stops_observe(ctx->control, assignment);
    effects_warn(ctx->output->effects, "stopped pod %s for its lease: %s", name, reason);
    if (ctx->view->now.boot_ms >= stops->reported_until_boot_ms)
        stops->reported_count = 0;
    stops->reported_count++;
    stops->reported_until_boot_ms = ctx->view->now.boot_ms + REPORTED_MS;
    TEXT_FORMAT(stops->problem,
                "%u %s stopped because a lease could not be renewed, most recently %.100s at %s",
                stops->reported_count, stops->reported_count == 1 ? "pod was" : "pods were", name,
                timestamp_format(ctx->view->now.wall_ms, time));
}

const char *control_lease_stops(const struct control *control, boot_ms_t now_boot_ms)
{
    const struct lease_stops *stops = &control->lease_stops;
    return now_boot_ms < stops->reported_until_boot_ms ? stops->problem : "";
}
