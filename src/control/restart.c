/* Recovers the pods that this node had before it or its agent restarted (proto/placement.md 7). */
#include <string.h>

#include "base/assert.h"
#include "control_internal.h"

/* Builds a minimal spec from an assignment's requests, for the allocator, when the pod's version is
 * unknown. */
static void spec_of_claim(const struct wire_claim *claim, struct spec_resource *extended,
                          struct buf *names, struct spec_workload *ret_spec)
{
    const struct wire_resources *requests = &claim->requests;
    size_t count = requests->devices_count < PLACE_DEVICES_MAX ? requests->devices_count : 0;
    size_t offsets[PLACE_DEVICES_MAX];
    for (size_t i = 0; i < count; i++) {
        offsets[i] = names->size_bytes;
        buf_append(names, requests->devices[i].name.data, requests->devices[i].name.size_bytes);
        buf_append_byte(names, 0);
    }
    for (size_t i = 0; i < count; i++)
        extended[i] = (struct spec_resource){.name = (const char *)names->data + offsets[i],
                                             .count = requests->devices[i].count};
    *ret_spec = (struct spec_workload){
        .requests = {.cpu_milli = requests->cpu_milli,
                     .memory_bytes = requests->memory_bytes,
                     .ephemeral_bytes = requests->ephemeral_bytes,
                     .extended = extended,
                     .extended_count = count},
        .grace_seconds = 30, /* Kubernetes' default. */
    };
}

static bool is_finished(const struct wire_claim *claim)
{
    return claim->state == WIRE_CLAIM_STATE_SUCCEEDED || claim->state == WIRE_CLAIM_STATE_FAILED;
}

static struct control_workload *ensure_workload_of(const struct reconcile_context *scene,
                                                   const struct wire_claim *claim)
{
    struct buf key = BUF_INIT;
    buf_append(&key, claim->workload_key.data, claim->workload_key.size_bytes);
    struct control_workload *workload =
        workload_ensure(scene->control, claim->slot.workload_uid, buf_text(&key));
    buf_fini(&key);
    workload_refresh(scene, workload);
    workload_rest(scene->control, workload);
    workload_due(scene->control, workload, scene->view->now.boot_ms);
    return workload;
}

/* Reserves resources for a pod from before the restart, using the version in its assignment.
 * Returns NULL if the pod no longer fits. */
static struct control_pod *book_known(const struct reconcile_context *scene,
                                      const struct wire_claim *claim, bool force)
{
    struct control *control = scene->control;
    struct control_workload *workload = ensure_workload_of(scene, claim);
    struct spec_resource extended[PLACE_DEVICES_MAX];
    struct buf names = BUF_INIT;
    struct spec_workload bare;
    struct version version;
    char reason[PLACE_REASON_BYTES];
    (void)version_of(scene->view, workload, claim->object_generation, claim->template_hash,
                     &version);
    spec_of_claim(claim, extended, &names, &bare);
    const struct spec_workload *spec = version.spec != NULL ? version.spec : &bare;
    struct control_pod *pod = NULL;
    if (is_finished(claim) ||
        place_ledger_admit(&control->ledger, claim->pod_uid, spec, force, reason)) {
        control->ledger_changed = true;
        pod = pod_find(control, claim->pod_uid);
        if (pod == NULL)
            pod = pod_new(control, workload, claim);
        pod->finished = is_finished(claim);
        pod->finished_boot_ms = scene->view->now.boot_ms;
        pod->grace_ms = (uint64_t)spec->grace_seconds * 1000;
    }
    version_fini(&version);
    buf_fini(&names);
    return pod;
}

/* Resumes a stop. The previous agent was draining the pod and had not yet told the runtime. */
static void stop_again(const struct reconcile_context *scene, struct control_pod *pod,
                       const struct wire_claim *last)
{
    struct buf reason = BUF_INIT;
    ASSERT(last->state == WIRE_CLAIM_STATE_STOPPING);
    buf_append(&reason, last->message.data, last->message.size_bytes);
    if (is_text(last->reason, REASON_DISRUPTED))
        pod_disrupt(scene, pod, buf_text(&reason));
    else
        pod_stop(scene, pod, buf_text(&reason), false);
    buf_fini(&reason);
}

void control_adopt(struct control *control, const struct control_view *view,
                   const struct wire_claim *claim, const struct wire_claim *last,
                   const struct wire_claim *status, const struct control_output *output)
{
    const struct reconcile_context scene = {.control = control, .view = view, .output = output};
    struct control_pod *pod = book_known(&scene, claim, true);
    ASSERT(pod != NULL);
    lease_adopt(&scene, pod, claim);
    struct wire_claim adopted = *claim;
    adopted.adopted = true;
    adopted.ready_wall_ms = last != NULL ? last->ready_wall_ms : 0;
    pod_apply_status(&scene, pod, &adopted, status);
    pod_publish(&scene, &adopted, NULL, 0);
    if (is_finished(&adopted))
        pod_finish(&scene, pod);
    else if (last != NULL && last->state == WIRE_CLAIM_STATE_STOPPING &&
             adopted.state != WIRE_CLAIM_STATE_STOPPING)
        stop_again(&scene, pod, last);
}

/* Records the version that the slot last ran here, so that it never reverts to an older one. */
static void note_past(struct control_workload *workload, const struct wire_claim *claim)
{
    uint32_t ordinal = claim->slot.ordinal;
    if (ordinal >= SLOTS_MAX)
        return;
    workload_make_slots(workload, ordinal + 1);
    if (claim->object_generation > slot_past(workload, ordinal).generation)
        slot_set_past(workload, ordinal,
                      (struct control_past){.generation = claim->object_generation,
                                            .template_hash = claim->template_hash});
}

/* Returns true if the slot has already run a newer version, and so must not revert to this one. */
static bool is_superseded(const struct control_workload *workload, const struct wire_claim *claim)
{
    uint32_t ordinal = claim->slot.ordinal;
    return ordinal < workload->slots_made_count &&
           claim->object_generation < slot_past(workload, ordinal).generation;
}

/* Stops older pods of the slot that were resumed before `newer` was seen. */
static void stop_superseded(const struct reconcile_context *scene,
                            const struct control_workload *workload, const struct wire_claim *newer)
{
    struct control_pod *pod = workload_pods_first(workload);
    while (pod != NULL) {
        uint8_t uid[16];
        const struct wire_claim *claim =
            store_claim(scene->view->store, scene->control->config.node, pod->uid);
        memcpy(uid, pod->uid, sizeof(uid));
        if (claim != NULL && claim->slot.ordinal == newer->slot.ordinal &&
            claim->state == WIRE_CLAIM_STATE_INTENT &&
            claim->object_generation < newer->object_generation)
            pod_stop(scene, pod, "superseded by a newer pod", false);
        pod = workload_pods_after(workload, uid);
    }
}

void control_resume(struct control *control, const struct control_view *view,
                    const struct wire_claim *claim, uint64_t wait_ms,
                    const struct control_output *output)
{
    const struct reconcile_context scene = {.control = control, .view = view, .output = output};
    struct wire_claim resumed = *claim;
    struct control_workload *workload = ensure_workload_of(&scene, claim);
    if (workload->once.applies && !is_finished(claim) && claim->state != WIRE_CLAIM_STATE_INTENT) {
        once_fail_lost(&resumed);
        claim = &resumed;
    }
    bool gives_up = !is_finished(claim) &&
                    (deaths_note_own(&scene, workload, claim) || is_superseded(workload, claim));
    struct control_pod *pod = gives_up ? NULL : book_known(&scene, claim, false);
    if (pod == NULL || !pod->finished) {
        resumed.state = WIRE_CLAIM_STATE_INTENT;
        resumed.ready = false;
        resumed.ready_wall_ms = 0;
        resumed.ip = (struct bytes){.data = NULL};
        resumed.containers_count = 0;
    }
    /* The pod may kill this node, or no longer fits. Release the slot to other nodes. */
    if (pod == NULL) {
        note_past(workload, claim);
        past_keep(&scene, workload, claim);
        stop_superseded(&scene, workload, claim);
        resumed.state = WIRE_CLAIM_STATE_RELEASED;
    } else if (!pod->finished) {
        resumed.deaths = deaths_known(workload, view->now.boot_ms);
        resumed.reason = text_bytes("Restarting");
        resumed.message = text_bytes("the node restarted");
        pod->intent_until_boot_ms = view->now.boot_ms + wait_ms;
    }
    pod_publish(&scene, &resumed, NULL, 0);
}

void control_remember(struct control *control, const struct control_view *view,
                      const struct wire_claim *past, const struct control_output *output)
{
    const struct reconcile_context scene = {.control = control, .view = view, .output = output};
    uint64_t hidden_count = store_hidden_count(view->store);
    /* An object reaches the disk before its assignments, so a missing object was deleted. */
    if (past->slot.ordinal >= SLOTS_MAX ||
        (store_object_by_uid(view->store, past->slot.workload_uid) == NULL &&
         store_hidden_count(view->store) == hidden_count)) {
        output->keep_past(output->context, &past->slot, NULL);
        return;
    }
    struct control_workload *workload = ensure_workload_of(&scene, past);
    note_past(workload, past);
    workload->slots[past->slot.ordinal].past_kept = true;
}
