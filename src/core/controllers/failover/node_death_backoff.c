/* Backs off workloads whose pods appear to kill their nodes. Failover would carry such a pod from
 * node to node, so the workload pauses cluster-wide with exponential backoff. It is never
 * abandoned, because a power failure also kills nodes.
 *
 * An assignment records how many nodes died in a row, each soon after starting a pod of the
 * workload. If its own node dies soon, too, the next assignment records one more. Simultaneous
 * deaths count once, and a single death causes no pause. A new template resets the count. */
#include "base/assert.h"
#include "base/backoff.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/workloads/workload.h"

/* A node's death is blamed on a pod only if the pod is younger than this. */
#define SOON_MS 60000
/* The same delays as Kubernetes' CrashLoopBackOff. */
#define PAUSE_MS     10000
#define PAUSE_MS_MAX 300000
#define FORGET_MS    600000
/* Maximum backoff for a pod that a volume pins to its node. It is short because such a pod cannot
 * crash other nodes, and no replacement can run elsewhere. */
#define PINNED_PAUSE_MS_MAX 20000
/* Maximum backoff for a pod whose volume fails over automatically. It is short because two other
 * mechanisms already keep such a pod from crashing one node after another. Each failover must wait
 * for the volume's lease to expire, which takes longer than this backoff. And a failover needs a
 * majority of the voters, so none is possible once most of them are down. */
#define LEASED_PAUSE_MS_MAX 10000

static uint64_t pause_ms(uint32_t deaths_count)
{
    return deaths_count < 2 ? 0 : backoff_ms(deaths_count - 1, PAUSE_MS, PAUSE_MS_MAX);
}

static uint32_t pause_ms_max(const struct control_view *view,
                             const struct control_workload *workload)
{
    version_auto_t version = {.spec = NULL};
    struct volume_constraints place;
    if (!version_current(view, workload, &version))
        return PAUSE_MS_MAX;
    bool pinned = volumes_pin_pod(view, version.spec, 0);
    volume_constraints(view, version.spec, version.spec->first_ordinal, &place);
    return place.fails_over ? LEASED_PAUSE_MS_MAX : pinned ? PINNED_PAUSE_MS_MAX : PAUSE_MS_MAX;
}

static void raise(const struct control_view *view, struct control_workload *workload,
                  uint32_t deaths_count)
{
    struct control_deaths *deaths = &workload->deaths;
    boot_ms_t now_boot_ms = view->now.boot_ms;
    if (deaths_count <= deaths_known(workload, now_boot_ms))
        return;
    *deaths = (struct control_deaths){
        .count = deaths_count,
        .pause_ms_max = pause_ms(deaths_count) > PAUSE_MS ? pause_ms_max(view, workload) : PAUSE_MS,
        .template_hash = workload->template_hash,
        .noted_boot_ms = now_boot_ms};
}

uint32_t deaths_known(const struct control_workload *workload, boot_ms_t now_boot_ms)
{
    const struct control_deaths *deaths = &workload->deaths;
    boot_ms_t until_boot_ms = deaths->noted_boot_ms + pause_ms(deaths->count) + FORGET_MS;
    bool counts = deaths->template_hash == workload->template_hash && now_boot_ms < until_boot_ms;
    return counts ? deaths->count : 0;
}

boot_ms_t deaths_pause_end(const struct control_workload *workload, boot_ms_t now_boot_ms)
{
    uint64_t ms = pause_ms(deaths_known(workload, now_boot_ms));
    if (ms > workload->deaths.pause_ms_max)
        ms = workload->deaths.pause_ms_max;
    ASSERT(ms <= PAUSE_MS_MAX); /* A workload is never abandoned. */
    return workload->deaths.noted_boot_ms + ms;
}

void deaths_note(const struct reconcile_context *ctx, struct control_workload *workload)
{
    uint32_t count = 0;
    for (int is_stale = workload->on_silence != SILENCE_RESTART; is_stale <= 1; is_stale++)
        STORE_BRIEFS_FOREACH (assignment, ctx->view->store, .workload_uid = workload->uid,
                              .is_stale = is_stale) {
            bool soon = ctx->view->now.wall_ms < assignment->created_wall_ms + SOON_MS;
            if ((is_stale || assignment->awaited) && soon &&
                assignment->template_hash == workload->template_hash &&
                assignment->node_deaths >= count)
                count = assignment->node_deaths + 1;
        }
    raise(ctx->view, workload, count);
}

bool deaths_note_own(const struct reconcile_context *ctx, struct control_workload *workload,
                     const struct wire_assignment *assignment)
{
    const struct instant now = ctx->view->now;
    /* This node has restarted, and asks whether its own pod may have crashed it. The pod's age now
     * includes the time of the reboot, which can be long, so the limit is FORGET_MS instead of
     * SOON_MS. */
    bool soon = now.wall_ms < assignment->created_wall_ms + FORGET_MS;
    if (soon && assignment->template_hash == workload->template_hash)
        raise(ctx->view, workload, assignment->node_deaths + 1);
    return deaths_pause_end(workload, now.boot_ms) > now.boot_ms;
}
