/* Handles pods that cannot start on this node, for example because of a missing command or host
 * path. Such a pod keeps its slot and is retried here with backoff, because other nodes would most
 * likely fail the same way. Occasionally the slot moves to a node that has not rejected it
 * recently, in case that node has the image or the path. */
#include "control_internal.h"
#include "where.h"

/* Delay before the slot first moves; doubled for each node that rejected it recently. */
#define MOVE_MS     30000
#define MOVE_MS_MAX 600000

void decline_because(const struct reconcile_context *scene, struct control_workload *workload,
                     uint32_t ordinal, struct bytes message, uint32_t hold_ms)
{
    size_t size_bytes = message.size_bytes;
    if (size_bytes > WIRE_DECLINE_REASON_BYTES_MAX) {
        size_bytes = WIRE_DECLINE_REASON_BYTES_MAX;
        while (size_bytes > 0 && (message.data[size_bytes] & 0xc0) == 0x80)
            size_bytes--;
    }
    struct buf reason = BUF_INIT;
    buf_append(&reason, message.data, size_bytes);
    decline_make(scene, workload, ordinal,
                 size_bytes > 0 ? buf_text(&reason) : "the pod could not start", hold_ms);
    buf_fini(&reason);
}

void refusal_note(const struct reconcile_context *scene, struct control_pod *pod,
                  const struct wire_claim *status, bool refused)
{
    if (refused && status->state == WIRE_CLAIM_STATE_RELEASED) {
        decline_because(scene, pod->workload, pod->ordinal, status->message, REFUSED_HOLD_MS);
    } else if (refused && pod->refused_boot_ms == 0) {
        pod->refused_boot_ms = scene->view->now.boot_ms;
        workload_due(scene->control, pod->workload, scene->view->now.boot_ms + MOVE_MS);
    } else if (!refused && status->state == WIRE_CLAIM_STATE_RUNNING) {
        pod->refused_boot_ms = 0;
    }
}

static uint64_t pause_ms(uint32_t refusals_count)
{
    uint64_t ms = MOVE_MS;
    for (uint32_t i = 0; i < refusals_count && ms < MOVE_MS_MAX; i++)
        ms *= 2;
    return ms < MOVE_MS_MAX ? ms : MOVE_MS_MAX;
}

static void move(const struct reconcile_context *scene, struct control_workload *workload,
                 struct control_pod *pod)
{
    const struct wire_claim *claim =
        store_claim(scene->view->store, scene->control->config.node, pod->uid);
    decline_because(scene, workload, pod->ordinal,
                    claim != NULL ? claim->message : (struct bytes){.data = NULL}, REFUSED_HOLD_MS);
    pod_stop(scene, pod, "the pod cannot start here; trying another node", false);
}

void refusal_move(const struct reconcile_context *scene, struct control_workload *workload,
                  struct candidates *candidates, const struct slot_claims *slot)
{
    struct control_pod *pod =
        slot->own.present && slot->count == 1 ? pod_find(scene->control, slot->own.pod_uid) : NULL;
    if (pod == NULL || pod->refused_boot_ms == 0 || !scene->view->may_heal || scene->view->leaving)
        return;
    struct chain chain = slot_chain(scene, workload, candidates, pod->ordinal);
    boot_ms_t at_boot_ms = pod->refused_boot_ms + pause_ms(chain.refusals_count);
    size_t others_count = 0;
    for (size_t i = 0; i < chain.count; i++)
        others_count += chain.nodes[i].node != scene->control->config.node;
    if (others_count == 0)
        workload_due(scene->control, workload, chain.longer_boot_ms);
    else if (scene->view->now.boot_ms < at_boot_ms)
        workload_due(scene->control, workload, at_boot_ms);
    else
        move(scene, workload, pod);
    chain_fini(&chain);
}
