#include "kinds/gang.h"

#include <string.h>

#include "base/hash.h"
#include "base/minmax.h"

/* The pods of a gang reserve their resources until all of them have a node. A gang that is placed
 * only in part releases them after a timeout, so that two such gangs cannot deadlock. The times
 * below count from the start of each round, which all nodes derive from the Job's start time. */
#define GANG_GATHER_MS 10000 /* Slots are assigned until this time. */
#define GANG_HOLD_MS   15000 /* Assignments are released at this time. */
#define GANG_PAUSE_MS  10000 /* Minimum pause between rounds; jitter can double it. */

struct gang_round {
    uint64_t at_ms, length_ms;
};

static struct gang_round round_of(const struct workload_view *workload)
{
    const char *name = workload->spec->name;
    const wall_ms_t started = workload->progress.started_wall_ms;
    struct gang_round round = {.length_ms = GANG_HOLD_MS + GANG_PAUSE_MS +
                                            hash64(name, strlen(name), 0) % GANG_PAUSE_MS};
    if (started > 0 && workload->now.wall_ms > started)
        round.at_ms = (workload->now.wall_ms - started) % round.length_ms;
    return round;
}

/* Applies the round's current phase to `actions`. Returns when the next phase begins. */
static boot_ms_t apply_round(const struct workload_view *workload, struct slot_action *actions)
{
    const struct gang_round round = round_of(workload);
    const bool gathers = round.at_ms < GANG_GATHER_MS, holds = round.at_ms < GANG_HOLD_MS;
    for (uint32_t i = 0; i < workload->slots_count && !gathers; i++) {
        actions[i].waits = true;
        if (!holds && actions[i].stop == NULL && workload->slots[i].own.present)
            actions[i].stop = "not all pods of the gang could be scheduled";
    }
    const uint64_t end_ms = gathers ? GANG_GATHER_MS : holds ? GANG_HOLD_MS : round.length_ms;
    return workload->now.boot_ms + end_ms - round.at_ms;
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
        for (uint32_t i = 0; i < workload->slots_count; i++)
            actions[i].waits = true; /* A running attempt takes no new rank. */
        return gang->over_boot_ms;
    }
    const boot_ms_t next_boot_ms = now_boot_ms < gang->keep_until_boot_ms
                                       ? gang->keep_until_boot_ms
                                       : apply_round(workload, actions);
    return now_boot_ms < retry_boot_ms ? min_u64(retry_boot_ms, next_boot_ms) : next_boot_ms;
}
