/* A pod with schedulingGates must be visible, so that a controller can remove them.
 * It is stored as a mirror without a node (model/pod/mirror.h). Once that has no gates, it is
 * copied into a new record. The node that takes the slot gives its pod the mirror's UID. */
#include "admission/admission.h"
#include "base/bytes.h"
#include "control_internal.h"
#include "controllers/pod_objects.h"
#include "model/object/finalizers.h"
#include "model/pod/admitted.h"

/* The retry interval while the Pod's name is taken, or the store rejects a write. */
#define RETRY_MS 1000

static bool create_pod(const struct reconcile_context *ctx, const struct control_workload *workload,
                       uint32_t ordinal, const struct admission_record *record, const char *key)
{
    struct wire_assignment assignment = {.template_hash = record->name.template_hash,
                                         .workload_key = bytes_of_string(workload->key)};
    struct buf body = BUF_INIT;
    memcpy(assignment.slot.workload_uid, workload->uid, sizeof(workload->uid));
    struct model_mirror_source source = {
        .template_hash = assignment.template_hash,
        .place = {.name = strrchr(key, '/') + 1, .ordinal = ordinal},
        .owner = control_pod_owner(ctx->view->store, &assignment)};
    memcpy(source.mirror.pod_uid, record->pod_uid, sizeof(record->pod_uid));
    memcpy(source.mirror.workload_uid, workload->uid, sizeof(workload->uid));
    ctx->control->run_bytes += 2 * record->workload.size_bytes;
    const bool is_written =
        source.owner != NULL && model_pod_mirror_build(record->workload, &source, &body) &&
        ctx->output->write_object(ctx->output->context,
                                  &(struct control_write){.key = key,
                                                          .body = bytes_of_buf(&body),
                                                          .creator_key = workload->key});
    json_decref(source.owner);
    buf_fini(&body);
    return is_written;
}

static bool release_pod(const struct reconcile_context *ctx, struct control_workload *workload,
                        uint32_t ordinal, struct admission_record record, struct bytes pod)
{
    struct buf body = BUF_INIT;
    model_admitted_workload(record.workload, record.name.template_hash, pod, &body);
    record.workload = bytes_of_buf(&body);
    const bool is_written = admitter_write(ctx, workload, ordinal, &record);
    buf_fini(&body);
    return is_written;
}

static bool note_occupied(void *context, const struct store_assignment_brief *assignment)
{
    (void)assignment;
    return !(*(bool *)context = true);
}

/* Deletes the object of an earlier pod of the same name that was on a dead node, or on none. */
static void free_name(const struct reconcile_context *ctx, const struct control_workload *workload,
                      uint32_t ordinal, const char *key, struct bytes earlier)
{
    struct wire_slot slot = workload_slot(workload, ordinal);
    struct model_mirror mirror;
    bool is_occupied = false;
    store_each_assignment_brief_of_slot(ctx->view->store, &slot, note_occupied, &is_occupied);
    if (!is_occupied && !ctx->view->is_minority && model_pod_mirror_read(earlier, &mirror) &&
        memcmp(mirror.workload_uid, workload->uid, sizeof(workload->uid)) == 0 &&
        !model_deletion_of(earlier).marked)
        (void)ctx->output->write_object(ctx->output->context, &(struct control_write){.key = key});
}

void gates_reconcile(const struct reconcile_context *ctx, struct control_workload *workload,
                     uint32_t ordinal, const struct admission_record *record)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (!ctx->view->may_heal || !gates_pod_key(workload, record, ordinal, key))
        return;
    const struct store_object *pod = store_raw_object(ctx->view->store, key);
    const bool is_own = pod != NULL && memcmp(pod->uid, record->pod_uid, sizeof(pod->uid)) == 0;
    if (is_own && model_pod_hold_of(pod->body) == MODEL_HOLD_GATES)
        return;
    const bool may_write =
        admitter_rank(ctx, workload) == 0 && ctx->control->run_bytes <= 2 * RUN_BYTES_MAX;
    bool is_done = false;
    if (may_write && pod == NULL)
        is_done = create_pod(ctx, workload, ordinal, record, key);
    else if (may_write && is_own)
        is_done = release_pod(ctx, workload, ordinal, *record, pod->body);
    else if (may_write)
        free_name(ctx, workload, ordinal, key, pod->body);
    if (!is_done)
        workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + RETRY_MS);
}

void gates_discard(const struct reconcile_context *ctx, const struct control_workload *workload,
                   struct record_name name)
{
    const struct store *store = ctx->view->store;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct admission_record record, newest;
    struct model_mirror mirror;
    const uint32_t ordinal = workload->controller->per_node ? 0 : (uint32_t)name.slot;
    if (!records_find(store, workload, name, &record) ||
        !gates_pod_key(workload, &record, ordinal, key))
        return;
    const struct store_object *pod = store_object_by_uid(store, record.pod_uid);
    if (pod == NULL || !model_pod_mirror_read(pod->body, &mirror) || mirror.node != 0 ||
        store_assignment_of_pod(store, record.pod_uid) != NULL)
        return;
    /* The record without the gates has the same pod, and decides for both. */
    if (records_find(store, workload, (struct record_name){name.template_hash, name.slot, 0},
                     &newest) &&
        newest.name.id != name.id && newest.has_pod &&
        memcmp(newest.pod_uid, record.pod_uid, sizeof(record.pod_uid)) == 0)
        return;
    (void)ctx->output->write_object(ctx->output->context, &(struct control_write){.key = key});
}
