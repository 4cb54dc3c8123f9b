#include "src/core/controllers/jobs/gang.h"

#include <string.h>

#include "base/hash.h"
#include "base/minmax.h"

/* A gang waits in the queue until all of its pods have room. It can still end up placed only in
 * part, and then releases its pods after a timeout, so that two such gangs cannot deadlock. The
 * times below count from the start of the *round*, which is the creation of its first pod. */
#define GANG_GATHER_MS 10000 /* Slots are assigned until this time. */
#define GANG_HOLD_MS   15000 /* Assignments are released at this time. */
#define GANG_PAUSE_MS  10000 /* Minimum pause between rounds; jitter can double it. */

static uint64_t round_length_ms(const struct model_workload *spec)
{
    return GANG_HOLD_MS + GANG_PAUSE_MS + hash64_string(spec->name, 0) % GANG_PAUSE_MS;
}

void gang_note_round(struct gang_attempts *gang, const struct model_workload *spec,
                     wall_ms_t first_wall_ms, struct instant now)
{
    if (now.boot_ms < gang->keep_until_boot_ms) {
        gang->round_end_boot_ms = 0;
    } else if (now.boot_ms >= gang->round_end_boot_ms && first_wall_ms != UINT64_MAX) {
        const uint64_t age_ms = now.wall_ms - min_u64(now.wall_ms, first_wall_ms);
        gang->round_end_boot_ms =
            now.boot_ms + round_length_ms(spec) - min_u64(age_ms, GANG_HOLD_MS);
    }
}

/* Restricts `actions` for a gang that is placed only in part. A round has three phases: slots may
 * be assigned, then the assigned pods only keep their nodes, and then they are released for a
 * pause. Returns when the next phase begins. */
static boot_ms_t apply_round(const struct workload_view *workload, struct slot_action *actions)
{
    const boot_ms_t end_boot_ms = workload->progress.gang.round_end_boot_ms;
    if (workload->now.boot_ms >= end_boot_ms)
        return BOOT_MS_NEVER;
    const uint64_t at_ms = round_length_ms(workload->spec) - (end_boot_ms - workload->now.boot_ms);
    const bool gathers = at_ms < GANG_GATHER_MS, holds = at_ms < GANG_HOLD_MS;
    for (uint32_t i = 0; i < workload->slots_count && !gathers; i++) {
        actions[i].waits = true;
        if (!holds && actions[i].stop == NULL && workload->slots[i].own.present)
            actions[i].stop = "not all pods of the Job could be scheduled";
    }
    return holds ? workload->now.boot_ms + (gathers ? GANG_GATHER_MS : GANG_HOLD_MS) - at_ms
                 : end_boot_ms;
}

bool gang_may_start(const struct workload_view *workload, boot_ms_t retry_boot_ms)
{
    const struct gang_attempts *gang = &workload->progress.gang;
    if (gang_is_running(gang, workload->now.boot_ms))
        return gang->over_boot_ms == BOOT_MS_NEVER;
    return gang->is_placed && workload->now.boot_ms >= retry_boot_ms;
}

boot_ms_t gang_decide(const struct workload_view *workload, boot_ms_t retry_boot_ms,
                      struct slot_action *actions)
{
    const struct gang_attempts *gang = &workload->progress.gang;
    const boot_ms_t now_boot_ms = workload->now.boot_ms;
    if (gang_is_running(gang, now_boot_ms)) {
        /* All ranks of an attempt start together, so no pod may be added to one that is running. */
        for (uint32_t i = 0; i < workload->slots_count; i++)
            actions[i].waits = true;
        return gang->over_boot_ms;
    }
    const boot_ms_t next_boot_ms = now_boot_ms < gang->keep_until_boot_ms
                                       ? gang->keep_until_boot_ms
                                       : apply_round(workload, actions);
    return now_boot_ms < retry_boot_ms ? min_u64(retry_boot_ms, next_boot_ms) : next_boot_ms;
}
