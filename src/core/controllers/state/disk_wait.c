/* Delays pod starts until their assignments are on disk (docs/adr/0023). The workload version is
 * written earlier, so it is durable too. Otherwise a restarted node would not know of the pod, and
 * the slot would revert to an older version. The assignment is broadcast immediately, so the slot
 * is taken during the commit. A stuck disk blocks new pods but never affects running ones, and
 * stopping a pod needs no disk. */
#include "src/core/controllers/state/disk_wait.h"
#include "base/assert.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"

void pod_await_disk(struct control *control, struct control_pod *pod, uint64_t sequence)
{
    const struct control_pod *last = TAILQ_LAST(&control->waiting, control_waiting);
    ASSERT(pod->sequence == 0 && sequence != 0);
    ASSERT(last == NULL || last->sequence <= sequence);
    pod->sequence = sequence;
    TAILQ_INSERT_TAIL(&control->waiting, pod, waiting);
}

void pod_forget_disk(struct control *control, struct control_pod *pod)
{
    if (pod->sequence != 0)
        TAILQ_REMOVE(&control->waiting, pod, waiting);
    pod->sequence = 0;
}

void control_persisted(struct control *control, uint64_t sequence, boot_ms_t now_boot_ms)
{
    struct control_pod *pod = NULL;
    while ((pod = TAILQ_FIRST(&control->waiting)) != NULL && pod->sequence <= sequence) {
        pod_forget_disk(control, pod);
        workload_schedule(control, pod->workload, now_boot_ms);
    }
    if (!control->disk_missed)
        return;
    control->disk_missed = false;
    control_capacity_freed(control, now_boot_ms);
}

void control_capacity_freed(struct control *control, boot_ms_t now_boot_ms)
{
    control->capacity_freed = true; /* Reconsider the slots that this node declined. */
    workloads_schedule_unsettled(control, now_boot_ms);
}

bool disk_is_stuck(const struct reconcile_context *ctx)
{
    bool stuck = ctx->view->disk_late_boot_ms <= ctx->view->now.boot_ms;
    ctx->control->disk_missed = ctx->control->disk_missed || stuck;
    return stuck;
}
