#include "absences.h"

#include <inttypes.h>

#include "base/memory.h"
#include "control_internal.h"
#include "permits.h"
#include "spec/field.h"
#include "spec/owner.h"
#include "where.h"

/* Kubernetes' default tolerationSeconds for both taints. */
#define ONCE_PATIENCE_S 300

/* ---- toleration time */

/* As in Kubernetes, the first toleration that matches the taint counts. */
static const struct spec_toleration *find_toleration(const struct spec_workload *spec,
                                                     const char *taint)
{
    for (size_t i = 0; i < spec->tolerations_count; i++)
        if (spec_toleration_matches(&spec->tolerations[i], taint, "", SPEC_TAINT_NO_EXECUTE))
            return &spec->tolerations[i];
    return NULL;
}

static uint32_t patience_of(const struct control_workload *workload)
{
    const struct spec_toleration *toleration =
        find_toleration(workload->spec, "node.kubernetes.io/unreachable");
    if (toleration == NULL)
        toleration = find_toleration(workload->spec, "node.kubernetes.io/not-ready");
    if (workload->controller->everywhere) /* No other node could replace the pod. */
        return 0;
    if (toleration == NULL)
        return workload->once.applies ? ONCE_PATIENCE_S : 0;
    if (toleration->seconds <= 0)
        return 0;
    return toleration->seconds < PATIENCE_FOREVER ? (uint32_t)toleration->seconds
                                                  : PATIENCE_FOREVER;
}

void absences_note_spec(struct control *control, struct control_workload *workload)
{
    workload->patience_s = patience_of(workload);
    control->may_await = control->may_await || workload->patience_s > 0;
}

bool control_may_await(const struct control *control)
{
    return control->may_await;
}

boot_ms_t absences_end(const struct control_workload *workload, const struct control_node *node)
{
    if (node->presence == CONTROL_NODE_REMOVED || node->presence == CONTROL_NODE_FORGOTTEN)
        return 0;
    return workload->patience_s == PATIENCE_FOREVER
               ? BOOT_MS_NEVER
               : node->since_boot_ms + (boot_ms_t)workload->patience_s * 1000;
}

struct control_node absences_find_node(const struct control_view *view, uint64_t node)
{
    const struct control_member *member = member_of(view, node);
    if (view->find_node != NULL)
        return view->find_node(view->context, node);
    if (member == NULL)
        return (struct control_node){.presence = CONTROL_NODE_FORGOTTEN};
    return (struct control_node){.presence = CONTROL_NODE_PRESENT, .name = member->record->name};
}

void absences_describe(const struct control_view *view, const struct control_workload *workload,
                       uint64_t node, struct buf *text)
{
    buf_append_text(text, "waiting for unreachable node ");
    why_name_node(view, node, text);
    if (workload->patience_s == PATIENCE_FOREVER)
        buf_append_text(text, ", which the pod tolerates without a time limit");
    else
        buf_printf(text, "; the pod %s if the node does not return within %" PRIu32 " s",
                   workload->once.applies ? "fails" : "is replaced", workload->patience_s);
    buf_append_text(text, "; to stop waiting, delete the pod or use shoal node ban");
}

/* ---- pods that were deleted while their node was unreachable */

bool absences_was_deleted(const struct store *store, const struct control_workload *workload,
                          uint32_t ordinal, const uint8_t pod_uid[static 16])
{
    char uid[SPEC_UID_TEXT_BYTES];
    json_t *verdict = verdict_read(store, workload, ordinal);
    bool deleted =
        verdict != NULL && strcmp(field_text(verdict, "pod"), spec_uid_format(pod_uid, uid)) == 0;
    json_decref(verdict);
    return deleted;
}

bool control_evict_awaited(struct control *control, const struct control_view *view, uint64_t node,
                           const uint8_t pod_uid[static 16], const struct control_output *output)
{
    const struct reconcile_context scene = {.control = control, .view = view, .output = output};
    const struct wire_claim *claim = store_claim(view->store, node, pod_uid);
    struct control_workload *workload =
        claim != NULL ? workload_find(control, claim->slot.workload_uid) : NULL;
    char uid[SPEC_UID_TEXT_BYTES];
    if (workload == NULL)
        return false;
    uint32_t ordinal = claim->slot.ordinal;
    verdict_write(
        &scene, workload, ordinal,
        json_pack("{s:s, s:s}", "result", "Deleted", "pod", spec_uid_format(pod_uid, uid)));
    absences_tend(&scene, workload);
    return absences_was_deleted(view->store, workload, ordinal, pod_uid);
}

static void stop_deleted(const struct reconcile_context *scene,
                         const struct control_workload *workload)
{
    struct control_pod *pod = workload_pods_first(workload);
    while (pod != NULL) {
        uint8_t uid[16];
        memcpy(uid, pod->uid, sizeof(uid));
        if (!pod->stopping && absences_was_deleted(scene->view->store, workload, pod->ordinal, uid))
            pod_disrupt(scene, pod, "the pod was deleted");
        pod = workload_pods_after(workload, uid);
    }
}

/* ---- awaited assignments */

struct absent {
    struct held held;
    uint32_t ordinal;
};

struct absents {
    struct absent *items;
    size_t count, capacity;
    bool takes_all;
};

static bool note_absent(void *context, const struct store_claim_brief *claim)
{
    struct absents *absents = context;
    if (absents->takes_all || claim->awaited) {
        MEM_GROW(absents->items, absents->count, absents->capacity);
        absents->items[absents->count++] = (struct absent){held_of(claim), claim->ordinal};
    }
    return true;
}

static bool note_started(void *context, const struct store_claim_brief *claim)
{
    bool *found = context;
    *found = !claim->awaited && claim->state != WIRE_CLAIM_STATE_INTENT &&
             claim->state != WIRE_CLAIM_STATE_STOPPING && claim->state != WIRE_CLAIM_STATE_FAILED;
    return !*found;
}

/* Returns false if the pod would be stopped even if its node were reachable. */
static bool is_wanted(const struct reconcile_context *scene,
                      const struct control_workload *workload, const struct absent *absent)
{
    const struct controller *controller = workload->controller;
    const struct spec_workload *spec = workload->spec;
    struct wire_slot slot = {.ordinal = absent->ordinal};
    bool is_replaced = false;
    memcpy(slot.workload_uid, workload->uid, sizeof(slot.workload_uid));
    store_each_claim_brief_of_slot(scene->view->store, &slot, note_started, &is_replaced);
    if (is_replaced || absent->held.state == WIRE_CLAIM_STATE_STOPPING ||
        absences_was_deleted(scene->view->store, workload, absent->ordinal, absent->held.pod_uid))
        return false;
    if (spec == NULL) /* The spec is not decoded; the next reconciliation decides. */
        return true;
    bool is_rolled = absent->held.template_hash != workload->template_hash &&
                     !controller->names_fixed && !spec->strategy.recreate && !spec->paused;
    return !is_rolled && !spec->ends && absent->ordinal < controller->slots(spec) &&
           controller_wants(controller, spec, absent->ordinal);
}

static bool is_awaited(const struct reconcile_context *scene, struct control_workload *workload,
                       const struct absent *absent)
{
    const struct control_node node = absences_find_node(scene->view, absent->held.node);
    boot_ms_t end_boot_ms = absences_end(workload, &node);
    if (workload->deleted || workload->patience_s == 0 || end_boot_ms == 0 ||
        !is_wanted(scene, workload, absent))
        return false;
    if (workload->once.applies)
        return once_awaits(scene->view, workload, absent->held.node);
    if (end_boot_ms <= scene->view->now.boot_ms)
        return false;
    workload_due(scene->control, workload, end_boot_ms);
    return true;
}

static void decide_absents(const struct reconcile_context *scene, struct control_workload *workload)
{
    struct absents absents = {.takes_all = false};
    store_each_claim_brief_of(scene->view->store, workload->uid, note_absent, &absents);
    absents.takes_all = true;
    if (workload->patience_s > 0)
        store_each_void_claim_brief_of(scene->view->store, workload->uid, note_absent, &absents);
    for (size_t i = 0; i < absents.count; i++) {
        const struct held *held = &absents.items[i].held;
        bool awaited = is_awaited(scene, workload, &absents.items[i]);
        if (awaited != held->awaited)
            scene->output->await_claim(scene->output->context, held->node, held->pod_uid, awaited);
    }
    mem_free(absents.items);
}

void absences_tend(const struct reconcile_context *scene, struct control_workload *workload)
{
    if (!scene->control->may_await)
        return;
    decide_absents(scene, workload);
    if (workload->patience_s > 0)
        stop_deleted(scene, workload);
}

struct patient {
    struct control *control;
    struct control_workload **items;
    size_t count, capacity;
};

static void note_patient(void *context, const uint8_t workload_uid[static 16])
{
    struct patient *patient = context;
    struct control_workload *workload = workload_find(patient->control, workload_uid);
    if (workload == NULL || workload->patience_s == 0)
        return;
    for (size_t i = 0; i < patient->count; i++)
        if (patient->items[i] == workload)
            return;
    MEM_GROW(patient->items, patient->count, patient->capacity);
    patient->items[patient->count++] = workload;
}

void control_holder_lost(struct control *control, const struct control_view *view, uint64_t node,
                         const struct control_output *output)
{
    const struct reconcile_context scene = {.control = control, .view = view, .output = output};
    struct patient patient = {.control = control};
    store_each_workload_of_node(view->store, node, note_patient, &patient);
    for (size_t i = 0; i < patient.count; i++)
        decide_absents(&scene, patient.items[i]);
    mem_free(patient.items);
}
