/*
 * Pods after whose start nodes die. Healing carries such a pod from node to node, so its workload
 * backs off in the whole cluster, with growing pauses, but is never given up: a power cut kills
 * holders, too.
 *
 * A claim says how many nodes had died one after the other, each soon after it had started a pod of
 * the workload. When its own node dies soon after, the next claim says one more. Nodes that die
 * together count once, and after a single death the heirs start without a pause. A new template
 * begins at none.
 */
#include "control_internal.h"

/* Older pods have shown that they do not kill their node. */
#define SOON_MS 60000
/* As a container's restarts: Kubernetes' CrashLoopBackOff. */
#define PAUSE_MS     10000
#define PAUSE_MS_MAX 300000
#define FORGET_MS    600000
/* A pod that its volume ties to one node cannot reach the others, and nothing replaces it while it
 * waits. A short pause is enough, and a database is back within a minute of its node. */
#define PINNED_PAUSE_MS_MAX 20000

static uint64_t pause_ms(uint32_t deaths_count)
{
    uint64_t ms = deaths_count < 2 ? 0 : PAUSE_MS;
    for (uint32_t i = 2; i < deaths_count && ms < PAUSE_MS_MAX; i++)
        ms *= 2;
    return ms < PAUSE_MS_MAX ? ms : PAUSE_MS_MAX;
}

static bool is_pinned(const struct control_view *view, const struct control_workload *workload)
{
    struct version version;
    if (!version_current(view, workload, &version))
        return false;
    bool pinned = volumes_hold(view, version.spec, 0);
    version_fini(&version);
    return pinned;
}

static void raise(const struct control_view *view, struct control_workload *workload,
                  uint32_t deaths_count)
{
    struct control_deaths *deaths = &workload->deaths;
    boot_ms_t now_boot_ms = view->now.boot_ms;
    if (deaths_count <= deaths_known(workload, now_boot_ms))
        return;
    *deaths = (struct control_deaths){.count = deaths_count,
                                      .is_pinned = pause_ms(deaths_count) > PINNED_PAUSE_MS_MAX &&
                                                   is_pinned(view, workload),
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
    if (workload->deaths.is_pinned && ms > PINNED_PAUSE_MS_MAX)
        ms = PINNED_PAUSE_MS_MAX;
    return workload->deaths.noted_boot_ms + ms;
}

struct search {
    const struct control_workload *workload;
    wall_ms_t now_wall_ms;
    uint32_t count;
};

static bool note_dead(void *context, const struct store_claim_brief *claim)
{
    struct search *search = context;
    bool soon = search->now_wall_ms < claim->created_wall_ms + SOON_MS;
    if (soon && claim->template_hash == search->workload->template_hash &&
        claim->deaths >= search->count)
        search->count = claim->deaths + 1;
    return true;
}

void deaths_note(const struct scene *scene, struct control_workload *workload)
{
    struct search search = {.workload = workload, .now_wall_ms = scene->view->now.wall_ms};
    store_each_void_claim_brief_of(scene->view->store, workload->uid, note_dead, &search);
    raise(scene->view, workload, search.count);
}

bool deaths_note_own(const struct scene *scene, struct control_workload *workload,
                     const struct wire_claim *claim)
{
    const struct instant now = scene->view->now;
    bool soon = now.wall_ms < claim->created_wall_ms + FORGET_MS; /* a machine takes long to boot */
    if (soon && claim->template_hash == workload->template_hash)
        raise(scene->view, workload, claim->deaths + 1);
    return deaths_pause_end(workload, now.boot_ms) > now.boot_ms;
}
