/* Publishes why this node does not take a pod (proto/placement.md 2). */
#include "base/bytes.h"
#include "base/status/cause.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/workloads.h"

static_assert(PLACE_REASON_BYTES == WIRE_DECLINE_REASON_BYTES_MAX + 1, "a reason fills a decline");

bool decline_is_rejection(const struct wire_decline *decline)
{
    return decline->hold_ms > DECLINE_HOLD_MS;
}

void decline_slot(const struct reconcile_context *ctx, struct control_workload *workload,
                  uint32_t ordinal, uint64_t template_hash, const struct place_reason *reason,
                  uint32_t hold_ms)
{
    struct wire_decline decline = {.slot = vacancy_decline_key(workload, ordinal, template_hash),
                                   .object_generation = workload->generation,
                                   .reason = bytes_of_string(reason->text),
                                   .cause =
                                       reason->cause != CAUSE_NONE ? reason->cause : CAUSE_OTHER,
                                   .hold_ms = hold_ms};
    ctx->control->has_declined |= hold_ms == DECLINE_HOLD_MS;
    ctx->output->publish_decline(ctx->output->context, &decline);
    control_assignments_changed(ctx->control, workload->uid, ctx->view->now.boot_ms);
}

void decline_pod(const struct reconcile_context *ctx, const struct control_pod *pod,
                 enum cause cause, struct bytes message, uint32_t hold_ms)
{
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    size_t size_bytes = message.size_bytes;
    if (size_bytes > WIRE_DECLINE_REASON_BYTES_MAX) {
        size_bytes = WIRE_DECLINE_REASON_BYTES_MAX;
        while (size_bytes > 0 && (message.data[size_bytes] & 0xc0) == 0x80)
            size_bytes--;
    }
    struct place_reason reason = {.cause = cause, .text = "the pod could not start"};
    if (size_bytes > 0)
        place_reason_set(&reason, cause, "%.*s", (int)size_bytes, (const char *)message.data);
    decline_slot(ctx, pod->workload, pod->ordinal,
                 assignment != NULL ? assignment->template_hash : pod->workload->template_hash,
                 &reason, hold_ms);
}
