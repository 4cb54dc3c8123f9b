/* Tracks this node's recent declines. When capacity is freed, it retracts the declines of pods that
 * would now fit, so that other nodes can move them here without waiting. Declines of vacant slots
 * stay, because this node fills such slots itself (proto/placement.md 2). */
#include <string.h>

#include "base/bytes.h"
#include "candidates/candidates.h"
#include "control_internal.h"

static struct control_decline *find(struct control *control, const uint8_t workload_uid[static 16],
                                    uint32_t ordinal)
{
    for (size_t i = 0; i < control->declines_count; i++)
        if (control->declines[i].ordinal == ordinal &&
            memcmp(control->declines[i].workload_uid, workload_uid, 16) == 0)
            return &control->declines[i];
    return NULL;
}

static void publish(const struct reconcile_context *ctx, const struct control_workload *workload,
                    uint32_t ordinal, const char *reason, uint32_t hold_ms)
{
    struct wire_decline decline = {
        .slot.ordinal = ordinal,
        .object_generation = workload->generation,
        .reason = bytes_of_string(reason),
        .hold_ms = hold_ms,
    };
    memcpy(decline.slot.workload_uid, workload->uid, sizeof(decline.slot.workload_uid));
    ctx->output->publish_decline(ctx->output->context, &decline);
}

/* Records a decline, evicting the oldest if the table is full. */
static void remember(struct control *control, const struct control_workload *workload,
                     uint32_t ordinal, boot_ms_t until_boot_ms)
{
    struct control_decline *decline = find(control, workload->uid, ordinal);
    if (decline == NULL && control->declines_count < DECLINES_REMEMBERED_MAX)
        decline = &control->declines[control->declines_count++];
    else if (decline == NULL)
        decline = &control->declines[control->declines_next++ % DECLINES_REMEMBERED_MAX];
    memcpy(decline->workload_uid, workload->uid, sizeof(decline->workload_uid));
    decline->ordinal = ordinal;
    decline->until_boot_ms = until_boot_ms;
}

bool decline_is_rejection(const struct wire_decline *decline)
{
    return decline->hold_ms > DECLINE_HOLD_MS;
}

void decline_slot(const struct reconcile_context *ctx, struct control_workload *workload,
                  uint32_t ordinal, uint64_t template_hash, const char *reason, uint32_t hold_ms)
{
    boot_ms_t until_boot_ms = ctx->view->now.boot_ms + hold_ms;
    if (hold_ms == DECLINE_HOLD_MS && template_hash == workload->template_hash)
        remember(ctx->control, workload, ordinal, until_boot_ms);
    publish(ctx, workload, vacancy_decline_key(workload, ordinal, template_hash).ordinal, reason,
            hold_ms);
    workload_schedule(ctx->control, workload, until_boot_ms);
}

void decline_pod(const struct reconcile_context *ctx, const struct control_pod *pod,
                 struct bytes message, uint32_t hold_ms)
{
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    size_t size_bytes = message.size_bytes;
    if (size_bytes > WIRE_DECLINE_REASON_BYTES_MAX) {
        size_bytes = WIRE_DECLINE_REASON_BYTES_MAX;
        while (size_bytes > 0 && (message.data[size_bytes] & 0xc0) == 0x80)
            size_bytes--;
    }
    buf_auto_t reason = BUF_INIT;
    buf_append(&reason, message.data, size_bytes);
    decline_slot(ctx, pod->workload, pod->ordinal,
                 assignment != NULL ? assignment->template_hash : pod->workload->template_hash,
                 size_bytes > 0 ? buf_text(&reason) : "the pod could not start", hold_ms);
}

/* Retracts the decline if the pod now fits. Returns false if the decline must still be tracked. */
static bool try_retract(const struct reconcile_context *ctx, const struct control_decline *decline)
{
    struct control *control = ctx->control;
    struct control_workload *workload = workload_find(control, decline->workload_uid);
    struct version version = {.spec = NULL};
    char reason[PLACE_REASON_BYTES];
    if (workload == NULL || decline->until_boot_ms <= ctx->view->now.boot_ms ||
        !workload_has_slot(workload, decline->ordinal))
        return true;
    const struct vacancy *vacancy =
        vacancy_find(workload, decline->ordinal, workload->template_hash);
    if (vacancy != NULL && vacancy->previous_node == 0)
        return true;
    bool fits = ctx->view->pressure == NULL && version_current(ctx->view, workload, &version) &&
                place_allocator_fits(&control->allocator, version.spec, reason);
    version_fini(&version);
    if (fits)
        publish(ctx, workload, decline->ordinal, "the node has free capacity again", 0);
    return fits;
}

void declines_retract(const struct reconcile_context *ctx)
{
    struct control *control = ctx->control;
    size_t kept_count = 0;
    for (size_t i = 0; i < control->declines_count; i++)
        if (!try_retract(ctx, &control->declines[i]))
            control->declines[kept_count++] = control->declines[i];
    control->declines_count = kept_count;
}
