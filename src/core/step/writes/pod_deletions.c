/* Holds the reply to the deletion of a pod until this node shows its effect (docs/adr/0249). A pod
 * is shown from its assignment, which only the pod's node can change. */
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "shoal/evictions.h"
#include "src/core/step/writes/writes.h"

/* How many replies are held at a time. Further deletions get their reply without this wait. */
#define POD_DELETIONS_MAX 1024
/* Once a deletion is recorded and can no longer be lost, its reply waits at most this long for the
 * pod to show it. That includes the time to drain the pod's connections. */
#define DELETION_SHOWN_MS 5000
/* The deletion of a pod without a Pod object is recorded only by the pod's node. It fails if that
 * node has not confirmed it in this time, which is less than the 30 s that the API waits. */
#define DELETION_TIMEOUT_MS 20000
#define DELETION_RESEND_MS  1000

struct pod_deletion {
    struct core_request request; /* Only its ID and options. */
    struct pod_search pod;
    bool has_object; /* The Pod object's tombstone reaches the pod's node in any case. */
    bool has_reply;
    boot_ms_t begin_boot_ms, resend_boot_ms;
    struct buf payload, text; /* Of the reply. */
};

void pod_deletions_add(struct core *core, const struct core_request *request, bool has_object)
{
    struct pod_search pod;
    if (request->verb != CORE_DELETE || request->dry_run || request->commit == CORE_COMMIT_LOCAL ||
        request->id > SUBMISSION_ID_BASE || core->pod_deletions_count >= POD_DELETIONS_MAX ||
        !request_find_pod(core, request, &pod) || request_pod_is_unreachable(core, &pod))
        return;
    pod.name = (struct bytes){.data = NULL};
    MEM_GROW(core->pod_deletions, core->pod_deletions_count, core->pod_deletions_capacity);
    core->pod_deletions[core->pod_deletions_count++] = (struct pod_deletion){
        .request = {.id = request->id, .grace_ms = request->grace_ms, .evicts = request->evicts},
        .pod = pod,
        .has_object = has_object,
        .begin_boot_ms = core->now.boot_ms,
        .resend_boot_ms = core->now.boot_ms + DELETION_RESEND_MS,
        .payload = BUF_INIT,
        .text = BUF_INIT};
}

static void pod_deletion_remove(struct core *core, size_t index)
{
    buf_fini(&core->pod_deletions[index].payload);
    buf_fini(&core->pod_deletions[index].text);
    core->pod_deletions[index] = core->pod_deletions[--core->pod_deletions_count];
}

/* Returns true if it took the effect. A failure ends the wait. */
static bool hold_reply(struct core *core, const struct effect *effect)
{
    for (size_t i = 0; i < core->pod_deletions_count && effect->kind == EFFECT_REPLY; i++) {
        struct pod_deletion *deletion = &core->pod_deletions[i];
        if (deletion->request.id != effect->request)
            continue;
        if (effect->code != ERROR_NONE) {
            pod_deletion_remove(core, i);
            return false;
        }
        deletion->has_reply = true;
        buf_append(&deletion->payload, effect->payload.data, effect->payload.size_bytes);
        buf_append_text(&deletion->text, (const char *)effect->text.data);
        return true;
    }
    return false;
}

/* Returns the assignment of the pod that is being deleted, or NULL if it is gone or stale. It is
 * not enough that its node is dead, because a node whose agent is restarting keeps its pods. */
static const struct wire_assignment *deleted_pod(const struct core *core,
                                                 const struct pod_search *pod)
{
    const struct wire_assignment *found = store_assignment(core->store, pod->node, pod->pod_uid);
    return found != NULL &&
                   !store_assignment_is_stale(core->store, pod->node, found->node_generation)
               ? found
               : NULL;
}

static bool may_be_lost(const struct pod_deletion *deletion, const struct wire_assignment *pod)
{
    return !deletion->has_object && pod != NULL && pod->state != WIRE_ASSIGNMENT_STATE_STOPPING;
}

static boot_ms_t pod_deletion_due(const struct core *core, const struct pod_deletion *deletion)
{
    const struct wire_assignment *pod = deleted_pod(core, &deletion->pod);
    if (may_be_lost(deletion, pod))
        return min_u64(deletion->resend_boot_ms, deletion->begin_boot_ms + DELETION_TIMEOUT_MS);
    const bool is_shown = pod == NULL || (pod->state == WIRE_ASSIGNMENT_STATE_STOPPING &&
                                          deletion->request.grace_ms != CORE_GRACE_FORCED_MS);
    return deletion->begin_boot_ms + (is_shown ? 0 : DELETION_SHOWN_MS);
}

/* Repeats the request or replies. Returns true if it has replied. */
static bool pod_deletion_advance(struct core *core, struct pod_deletion *deletion)
{
    const struct pod_search *pod = &deletion->pod;
    const bool is_unconfirmed = may_be_lost(deletion, deleted_pod(core, pod));
    if (is_unconfirmed && core->now.boot_ms < deletion->begin_boot_ms + DELETION_TIMEOUT_MS) {
        deletion->resend_boot_ms = core->now.boot_ms + DELETION_RESEND_MS;
        request_stop_pod(core, pod, &deletion->request, (struct bytes){.data = NULL});
        return false;
    }
    /* If the pod's node has failed during the wait and the pod is still shown, the deletion has to
     * be recorded as for any pod of an unreachable node. */
    const bool is_shown = !deletion->has_object && request_pod_is_unreachable(core, pod);
    /* If the pod is no longer shown, it is being replaced. Its node has not confirmed the deletion,
     * however, and the pod may keep running if that node returns, so do not report success. */
    const bool may_return =
        !member_is_live(core->members, pod->node) &&
        may_be_lost(deletion, store_assignment(core->store, pod->node, pod->pod_uid));
    if (is_unconfirmed || (is_shown ? !request_evict_unreachable(core, pod) : may_return))
        effects_reply(core->effects, deletion->request.id, ERROR_UNAVAILABLE,
                      (struct bytes){.data = NULL}, "%s",
                      "the pod's node has not confirmed the deletion; see shoal status");
    else
        effects_reply(core->effects, deletion->request.id, ERROR_NONE,
                      bytes_of_buf(&deletion->payload), "%s", buf_text(&deletion->text));
    return true;
}

void pod_deletions_settle(struct core *core, size_t first)
{
    struct effects *effects = core->effects;
    size_t kept_count = first;
    if (core->pod_deletions_count == 0)
        return;
    for (size_t i = first; i < effects->count; i++)
        if (!hold_reply(core, &effects->items[i]))
            effects->items[kept_count++] = effects->items[i];
    effects->count = kept_count;
    for (size_t i = core->pod_deletions_count; i-- > 0;) {
        struct pod_deletion *deletion = &core->pod_deletions[i];
        if (deletion->has_reply && pod_deletion_due(core, deletion) <= core->now.boot_ms &&
            pod_deletion_advance(core, deletion))
            pod_deletion_remove(core, i);
    }
}

boot_ms_t pod_deletions_deadline(const struct core *core)
{
    boot_ms_t deadline = BOOT_MS_NEVER;
    for (size_t i = 0; i < core->pod_deletions_count; i++)
        if (core->pod_deletions[i].has_reply)
            deadline = min_u64(deadline, pod_deletion_due(core, &core->pod_deletions[i]));
    return deadline;
}

void pod_deletions_fini(struct core *core)
{
    while (core->pod_deletions_count > 0)
        pod_deletion_remove(core, 0);
    mem_free(core->pod_deletions);
}
