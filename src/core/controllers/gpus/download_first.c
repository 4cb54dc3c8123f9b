#include "src/core/controllers/gpus/download_first.h"

#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"

/* The shortest interval between updates of a download's progress in the pod's message. Each update
 * is gossiped to all nodes. */
#define SHOW_MS 5000

/* ---- Reports */

/* Publishes `assignment` with a message that says what is still missing. It does so at most every
 * SHOW_MS, unless the assignment's reason has changed. */
static void show_download(const struct reconcile_context *ctx, struct control_pod *pod,
                          struct wire_assignment assignment, enum cause cause, const char *prefix,
                          const struct pod_use *use)
{
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    char message[WIRE_ASSIGNMENT_MESSAGE_BYTES_MAX + 1];
    if (pod->files.shown_boot_ms != 0 && now_boot_ms < pod->files.shown_boot_ms + SHOW_MS &&
        bytes_equal(assignment.reason, pod_assignment(ctx, pod)->reason))
        return;
    pod->files.shown_boot_ms = now_boot_ms;
    TEXT_FORMAT(message, "%s%s", prefix, use->missing);
    /* The text may quote a remote server, so replace everything but printable ASCII. */
    for (char *at = message; *at != '\0'; at++)
        *at = *at >= ' ' && *at <= '~' ? *at : '?';
    assignment_set_message(&assignment, cause, bytes_of_string(message));
    if (!wire_assignment_equal(&assignment, pod_assignment(ctx, pod)))
        (void)pod_publish(ctx, &assignment, NULL, 0);
}

/* Handles a report about the files of the template that will replace this running pod. Shows their
 * progress, and wakes the workload once they are complete. */
static void follow_update(const struct reconcile_context *ctx, struct control_pod *pod,
                          const struct pod_use *use)
{
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    if (use->missing[0] != '\0') {
        show_download(ctx, pod, assignment,
                      use->has_failed ? CAUSE_UPDATE_DOWNLOAD_FAILED : CAUSE_UPDATE_DOWNLOADS,
                      "the update waits for its data: ", use);
        return;
    }
    if (use->update_hash != pod->files.fetched_hash)
        workload_schedule(ctx->control, pod->workload, ctx->view->now.boot_ms);
    pod->files.fetched_hash = use->update_hash;
    pod->files.shown_boot_ms = 0;
    if (!assignment_awaits_update(&assignment))
        return;
    assignment_set_message(&assignment, CAUSE_NONE, (struct bytes){.data = NULL});
    (void)pod_publish(ctx, &assignment, NULL, 0);
}

/* Handles a report about the files of a pod that has not started. */
static void follow_own(const struct reconcile_context *ctx, struct control_pod *pod,
                       const struct pod_use *use)
{
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    const bool was_missing = assignment.files == WIRE_FILES_MISSING;
    const boot_ms_t failed_boot_ms = pod->rejected_boot_ms;
    pod->files.is_fetching = use->missing[0] != '\0';
    assignment.files = pod->files.is_fetching ? WIRE_FILES_MISSING : WIRE_FILES_PRESENT;
    assignment.reason = bytes_of_string(use->reason);
    /* A failed download counts as a failure to start, so that the slot eventually moves to another
     * node, which may have the image. */
    if (!use->has_failed)
        pod->rejected_boot_ms = 0;
    else if (pod->rejected_boot_ms == 0)
        pod->rejected_boot_ms = ctx->view->now.boot_ms;
    if (pod->files.is_fetching) {
        show_download(ctx, pod, assignment, use->cause, "", use);
    } else if (was_missing || pod->workload->is_gang) {
        /* Other nodes must learn that a download has ended, or that a gang's pod has its files. Any
         * other pod saves this update, because its start publishes the same. */
        pod->files.shown_boot_ms = 0;
        if (was_missing)
            assignment_set_message(&assignment, CAUSE_NONE, (struct bytes){.data = NULL});
        (void)pod_publish(ctx, &assignment, NULL, 0);
    }
    if (!was_missing || !pod->files.is_fetching || pod->rejected_boot_ms != failed_boot_ms)
        workload_schedule(ctx->control, pod->workload, ctx->view->now.boot_ms);
}

void files_follow(const struct reconcile_context *ctx, struct control_pod *pod,
                  const struct pod_use *use)
{
    if (pod->state == POD_STARTED && !use->needs_files)
        follow_update(ctx, pod, use);
    else if (pod->state == POD_ASSIGNED && use->needs_files && pod->files.is_fetching)
        follow_own(ctx, pod, use);
}

/* ---- Nomination */

/* Returns the state of the pod's files. The pods of a gang start together, so for a gang with
 * devices, it returns the worst state among those that have not started. */
static enum wire_files files_of(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    enum wire_files files =
        pod->files.is_fetching ? pod_assignment(ctx, pod)->files : WIRE_FILES_PRESENT;
    if (pod->workload->is_gang && pod->workload->has_devices)
        STORE_ASSIGNMENTS_FOREACH (rank, ctx->view->store, .workload_uid = pod->workload->uid)
            if (rank->state == WIRE_ASSIGNMENT_STATE_INTENT && rank->files > files)
                files = rank->files;
    return files;
}

/* Releases the pod's resources for the duration of the download, and publishes that. */
static void nominate(const struct reconcile_context *ctx, struct control_pod *pod,
                     const struct model_workload *spec)
{
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    pod->files.is_nominated = true;
    place_allocator_nominate(&ctx->control->allocator, pod->uid, spec);
    ctx->control->allocator_changed = ctx->control->capacity_freed = true;
    assignment.requests = (struct wire_resources){.pods = 1};
    if (!pod->files.is_fetching)
        assignment_set_message(&assignment, CAUSE_AWAITS_GANG,
                               bytes_of_string(GANG_DOWNLOAD_MESSAGE));
    (void)pod_publish(ctx, &assignment, NULL, 0);
}

void files_prepare_start(const struct reconcile_context *ctx, struct control_pod *pod)
{
    const enum wire_files files = files_of(ctx, pod);
    version_auto_t version = {.spec = NULL};
    /* There is nothing to change while the files are being checked, while a nominated pod still
     * lacks them, or if they are present and the pod has its resources. */
    if (files == WIRE_FILES_UNCHECKED || pod->files.is_nominated == (files == WIRE_FILES_MISSING))
        return;
    if (!version_of(ctx->view, pod->workload, pod_assignment(ctx, pod), &version)) {
        pod_stop(ctx, pod, "the pod's template is no longer in the history");
    } else if (files == WIRE_FILES_MISSING) {
        nominate(ctx, pod, version.spec);
    } else if (!room_is_here(ctx, pod->workload, version.spec, pod->ordinal) ||
               !pod_reserve_again(ctx, pod, version.spec)) {
        pod_stop(ctx, pod, "the node has the pod's files, but no room for it");
    } else {
        pod->files.is_nominated = false;
    }
}

bool files_allow_start(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    return files_of(ctx, pod) == WIRE_FILES_PRESENT && !pod->files.is_nominated;
}
