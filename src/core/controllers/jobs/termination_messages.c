/* Collects the termination message and images of a Job's last pod. An assignment disappears with
 * its node, so these are recorded together with the Job's result (jobs/job_progress_and_ttl.c). */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/progress_records.h"
#include "src/features/pipelines/model/grid.h"

/* On success, appends the containers' termination messages. On failure, appends the first failed
 * container's reason, as in "Error (exit code 3): no such file". */
static void describe(const struct wire_assignment *assignment, bool succeeded, struct buf *message)
{
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct wire_container_status *container = &assignment->containers[i];
        bool failed = container->exit_code != 0;
        if (failed == succeeded || (succeeded && container->init))
            continue;
        if (failed) {
            buf_append_bytes(message, container->reason);
            buf_printf(message, " (exit code %d)%s", (int)container->exit_code,
                       container->message.size_bytes > 0 ? ": " : "");
        }
        buf_append_bytes(message, container->message);
        buf_append_bytes(message, container->message_rest);
        if (failed)
            return;
    }
    if (!succeeded)
        /* No container failed, for example after an eviction. */
        buf_append_bytes(message, assignment->message);
}

/* ---- Messages per index */

static void note_message(const struct store *store, json_t *messages,
                         const struct store_assignment_brief *brief)
{
    const struct wire_assignment *assignment = NULL;
    buf_auto_t message = {.limit_bytes = MODEL_GRID_OUTPUTS_BYTES_MAX};
    char index[12];
    TEXT_FORMAT(index, "%u", brief->ordinal);
    if (brief->state == WIRE_ASSIGNMENT_STATE_SUCCEEDED && json_object_get(messages, index) == NULL)
        assignment = store_assignment(store, brief->node, brief->pod_uid);
    if (assignment != NULL)
        describe(assignment, true, &message);
    /* Truncate an overlong message to whole lines. */
    while (message.overflowed && message.size_bytes > 0 &&
           message.data[message.size_bytes - 1] != '\n')
        message.data[--message.size_bytes] = '\0';
    if (message.size_bytes > 0)
        json_object_set_new(messages, index, json_string(buf_text(&message)));
}

void termination_write_all(const struct store *store, const struct model_key *job,
                           const uint8_t uid[static 16], json_t *document)
{
    const struct store_object *before = progress_of_object(store, MODEL_KIND_JOBPROGRESS, job, uid);
    json_t *messages = model_pairs_json(&KUBE_OF(job_progress, before)->messages);
    for (int stale = 0; stale < 2; stale++)
        STORE_BRIEFS_FOREACH (brief, store, .workload_uid = uid, .is_stale = stale)
            note_message(store, messages, brief);
    json_object_set_new(document, "messages", messages);
}

/* ---- The last pod */

void termination_write_last(const struct store *store, const uint8_t workload_uid[static 16],
                            bool succeeded, json_t *document)
{
    const enum wire_assignment_state state =
        succeeded ? WIRE_ASSIGNMENT_STATE_SUCCEEDED : WIRE_ASSIGNMENT_STATE_FAILED;
    struct store_assignment_brief last = {.node = 0};
    uint8_t pod_uid[16];
    buf_auto_t message = BUF_INIT;
    for (int stale = 0; stale < 2; stale++)
        STORE_BRIEFS_FOREACH (brief, store, .workload_uid = workload_uid, .is_stale = stale)
            if (brief->state == state &&
                (last.node == 0 || brief->created_wall_ms > last.created_wall_ms)) {
                last = *brief;
                ARRAY_COPY(pod_uid, brief->pod_uid);
            }
    const struct wire_assignment *assignment =
        last.node != 0 ? store_assignment(store, last.node, pod_uid) : NULL;
    if (assignment == NULL)
        return;
    json_t *images = json_array();
    for (size_t i = 0; i < assignment->containers_count; i++) {
        const struct bytes id = assignment->containers[i].image_id;
        json_array_append_new(images, json_stringn((const char *)id.data, id.size_bytes));
    }
    describe(assignment, succeeded, &message);
    json_object_set_new(document, "images", images);
    json_object_set_new(document, "message", json_string(buf_text(&message)));
}
