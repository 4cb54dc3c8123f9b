/* Tells the driver which local pods to watch, and passes on what it reports about them. */
#include <string.h>

#include "controllers/pod_use.h"
#include "src/core/controllers/gpus/download_first.h"
#include "src/core/controllers/gpus/model_turns.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"

/* While a pod is drained, a connection that is silent for this long counts as finished, unless the
 * workload has its own setting. A model can pause for long in the middle of a response, and from
 * the packets alone, that looks like an idle connection in a client's pool. */
#define SILENCE_MS_DEFAULT 120000

void control_each_watched_pod(const struct control *control, pod_watch_visit visit, void *context)
{
    PODS_FOREACH (pod, control) {
        const struct control_workload *workload = pod->workload;
        const uint32_t silence_ms = workload->yielding.settings.silence_ms;
        struct pod_watch watch = {.workload_key = workload->key,
                                  .is_draining = pod->drained_boot_ms != BOOT_MS_NEVER,
                                  .needs_files = pod->files.is_fetching};
        memcpy(watch.pod_uid, pod->uid, sizeof(pod->uid));
        watch.needs_traffic = watch.is_draining
                                  ? workload->yielding.hands_over
                                  : workload->yielding.is_model && pod->state == POD_STARTED;
        if (watch.is_draining)
            watch.silence_ms = silence_ms != 0 ? silence_ms : SILENCE_MS_DEFAULT;
        if (pod->unwanted_boot_ms != 0 && pod->files.wanted_hash == workload->template_hash)
            watch.update_hash = workload->template_hash;
        if (watch.needs_traffic || watch.needs_files || watch.update_hash != 0 ||
            pod->files.shown_boot_ms != 0)
            visit(context, &watch);
    }
}

void control_report_pod_use(struct control *control, const struct control_view *view,
                            const struct pod_use *use, const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct control_pod *pod = pod_find(control, use->pod_uid);
    if (pod == NULL || pod_assignment(&ctx, pod) == NULL)
        return;
    files_follow(&ctx, pod, use);
    if (pod->state == POD_STARTED && pod->workload->yielding.is_model && !use->needs_files) {
        turn_follow(&ctx, pod, use);
    } else if (use->is_draining && view->now.boot_ms >= pod->drained_boot_ms) {
        /* Only a report from after `drained_boot_ms`, when no new requests reach the pod, shows
         * that it is drained. After an earlier one, another request could still have arrived. */
        pod->turn.is_drained = !use->is_busy;
        if (pod->turn.is_drained)
            workload_schedule(control, pod->workload, view->now.boot_ms);
    }
}
