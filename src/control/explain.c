/* Explains where a slot's pod is or why it has none: each node's verdict in preference order, and
 * what happens next. It uses only replicated state, so every node gives the same explanation. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "control_internal.h"
#include "where.h"

/* Maximum slots listed per workload. Slots without a Ready pod come first. */
#define SLOTS_SHOWN_MAX 50

struct verdict {
    const struct control_member *member;
    size_t rank;     /* Position in the preference list; SIZE_MAX if the node is not in it. */
    bool holds, may; /* The node has the pod; the node would accept it. */
    char text[PLACE_REASON_BYTES];
};

static int compare_verdicts(const void *left, const void *right)
{
    const struct verdict *a = left, *b = right;
    if (a->holds != b->holds)
        return a->holds ? -1 : 1;
    if (a->may != b->may)
        return a->may ? -1 : 1;
    if (a->rank != b->rank)
        return a->rank < b->rank ? -1 : 1;
    return a->member->node < b->member->node ? -1 : a->member->node > b->member->node;
}

struct explanation {
    const struct reconcile_context *scene;
    const struct control_workload *workload;
    const struct spec_workload *spec;
    struct wire_slot slot;
    struct held held;
    struct verdict *verdicts;
    size_t count;
};

static bool is_stopping(const struct held *held)
{
    return held->state == WIRE_CLAIM_STATE_STOPPING;
}

static void judge(struct explanation *explanation, struct candidates *candidates,
                  const struct chain *chain, struct verdict *verdict)
{
    const struct control_view *view = explanation->scene->view;
    const struct held *held = &explanation->held;
    uint32_t replicas = 0;
    verdict->rank = SIZE_MAX;
    for (size_t i = 0; i < chain->count; i++)
        if (chain->nodes[i].node == verdict->member->node) {
            verdict->rank = i;
            replicas = chain->nodes[i].replicas;
        }
    verdict->holds = held->present && held->node == verdict->member->node;
    verdict->may = !verdict->holds &&
                   !why_not(view, explanation->workload, explanation->spec, &candidates->neighbours,
                            &explanation->slot, verdict->member, verdict->text);
    if (verdict->holds)
        (void)snprintf(verdict->text, sizeof(verdict->text), "%s",
                       held->ready           ? "runs the pod"
                       : held->moves         ? "has the pod, which is moving to another node"
                       : held_finished(held) ? "ran the pod to completion"
                       : is_stopping(held)   ? "has the pod, which is terminating"
                                             : "has the pod, which is not ready");
    else if (verdict->may && replicas > 0)
        (void)snprintf(verdict->text, sizeof(verdict->text),
                       "can run the pod; already has %u of the workload's pods", replicas);
    else if (verdict->may)
        (void)snprintf(verdict->text, sizeof(verdict->text), "can run the pod");
}

/* Computes each node's verdict. The holder sorts first, then nodes that would accept, then the
 * rest, each in preference order. */
static void judge_all(struct explanation *explanation)
{
    const struct control_view *view = explanation->scene->view;
    struct candidates candidates = {.found = false};
    candidates_find(explanation->scene, explanation->workload, explanation->spec, &candidates);
    struct chain chain =
        slot_chain_whole(explanation->scene, explanation->workload, explanation->spec, &candidates,
                         explanation->slot.ordinal);
    explanation->verdicts = MEM_NEW_ARRAY(struct verdict, view->members_count + 1);
    neighbours_leave_out(view, explanation->workload, explanation->slot.ordinal,
                         &candidates.neighbours);
    for (; explanation->count < view->members_count; explanation->count++) {
        struct verdict *verdict = &explanation->verdicts[explanation->count];
        verdict->member = &view->members[explanation->count];
        judge(explanation, &candidates, &chain, verdict);
    }
    neighbours_put_back(&candidates.neighbours);
    qsort(explanation->verdicts, explanation->count, sizeof(explanation->verdicts[0]),
          compare_verdicts);
    chain_fini(&chain);
    candidates_fini(&candidates);
}

/* ---- the next step */

static const struct verdict *next_of(const struct explanation *explanation)
{
    for (size_t i = 0; i < explanation->count; i++)
        if (explanation->verdicts[i].may)
            return &explanation->verdicts[i];
    return NULL;
}

static void describe_next(const struct explanation *explanation, struct buf *text)
{
    const struct control_view *view = explanation->scene->view;
    const struct held *held = &explanation->held;
    const struct verdict *next = next_of(explanation);
    bool any_fits = false;
    for (size_t i = 0; i < explanation->count; i++)
        any_fits = any_fits || explanation->verdicts[i].rank != SIZE_MAX;
    if (held->present && (held_finished(held) || explanation->workload->controller->everywhere)) {
        buf_append_text(text, held_finished(held) ? "nothing: the pod has finished"
                                                  : "nothing: each node has its own pod");
    } else if (held->present && is_stopping(held) && !held->moves) {
        buf_append_text(text, "once the pod has terminated, a replacement starts");
        if (next != NULL) {
            buf_append_text(text, " on ");
            why_name_node(view, next->member->node, text);
        }
    } else if (held->present) {
        buf_append_text(text, held->moves
                                  ? "a replacement starts on another node, then the pod stops on "
                                  : "the pod stays; if it had to leave ");
        why_name_node(view, held->node, text);
        if (!held->moves && next != NULL) {
            buf_append_text(text, ", it would start on ");
            why_name_node(view, next->member->node, text);
        } else if (!held->moves) {
            buf_append_text(text, ", no other node could run it now");
        }
    } else if (next != NULL) {
        why_name_node(view, next->member->node, text);
        buf_append_text(text, " will run the pod");
    } else if (any_fits) {
        buf_append_text(text, "the pod starts as soon as one of the reasons above is resolved");
    } else {
        buf_append_text(text, "the pod waits for a matching node or a changed spec");
    }
}

/* ---- JSON output */

static json_t *show_nodes(const struct explanation *explanation)
{
    json_t *nodes = json_array();
    for (size_t i = 0; i < explanation->count; i++) {
        const struct verdict *verdict = &explanation->verdicts[i];
        struct buf name = BUF_INIT;
        why_name_node(explanation->scene->view, verdict->member->node, &name);
        (void)json_array_append_new(nodes, json_pack("{s:s, s:b, s:s}", "name", buf_text(&name),
                                                     "fits", verdict->may || verdict->holds,
                                                     "verdict", verdict->text));
        buf_fini(&name);
    }
    return nodes;
}

static void show_held(const struct control_view *view, const struct held *held, json_t *slot)
{
    const struct wire_claim *claim = store_claim(view->store, held->node, held->pod_uid);
    struct buf node = BUF_INIT;
    if (claim == NULL)
        return;
    (void)json_object_set_new(
        slot, "pod", json_stringn((const char *)claim->pod_name.data, claim->pod_name.size_bytes));
    why_name_node(view, held->node, &node);
    (void)json_object_set_new(slot, "node", json_string(buf_text(&node)));
    buf_fini(&node);
}

static json_t *show_slot(const struct reconcile_context *scene,
                         const struct control_workload *workload, const struct held *held,
                         uint32_t ordinal)
{
    char why[512];
    json_t *slot = json_pack(
        "{s:I, s:b, s:s}", "slot", (json_int_t)ordinal, "ready",
        held->present && (held->ready || held_finished(held)), "reason",
        control_why(scene->control, scene->view, workload->uid, ordinal, why, sizeof(why)));
    if (held->present)
        show_held(scene->view, held, slot);
    return slot;
}

static void explain_slot(const struct reconcile_context *scene,
                         const struct control_workload *workload, const struct spec_workload *spec,
                         const struct held *held, uint32_t ordinal, json_t *slot)
{
    struct explanation explanation = {
        .scene = scene, .workload = workload, .spec = spec, .slot.ordinal = ordinal, .held = *held};
    struct buf next = BUF_INIT;
    memcpy(explanation.slot.workload_uid, workload->uid, sizeof(workload->uid));
    judge_all(&explanation);
    describe_next(&explanation, &next);
    (void)json_object_set_new(slot, "nodes", show_nodes(&explanation));
    (void)json_object_set_new(slot, "next", json_string(buf_text(&next)));
    buf_fini(&next);
    mem_free(explanation.verdicts);
}

static bool is_well(const struct held *held)
{
    return held->present && (held->ready || held_finished(held));
}

static json_t *show_idle(uint32_t ordinal, const char *why)
{
    return json_pack("{s:I, s:b, s:s}", "slot", (json_int_t)ordinal, "ready", false, "reason", why);
}

/* Lists the slots, with those that are not ready first. */
static json_t *list_slots(const struct reconcile_context *scene,
                          const struct control_workload *workload, const struct spec_workload *spec,
                          const struct workload_view *view)
{
    json_t *slots = json_array();
    struct slot_wish *wishes = controller_wishes(workload->controller, view);
    for (int well = 0; well < 2; well++)
        for (uint32_t i = 0; i < view->slots_count && json_array_size(slots) < SLOTS_SHOWN_MAX;
             i++) {
            const struct held *held = &view->slots[i].best;
            const char *idle = held->present ? NULL : wishes[i].idle;
            if ((is_well(held) || idle != NULL) != (well == 1))
                continue;
            json_t *slot = idle != NULL
                               ? show_idle(i, idle)
                               : show_slot(scene, workload, held, view->nodes != NULL ? 0 : i);
            if (json_array_size(slots) == 0 && idle == NULL)
                explain_slot(scene, workload, spec, held, view->nodes != NULL ? 0 : i, slot);
            (void)json_array_append_new(slots, slot);
        }
    mem_free(wishes);
    return slots;
}

json_t *control_explain(struct control *control, const struct control_view *view,
                        const uint8_t workload_uid[static 16], const struct wire_claim *pod)
{
    const struct reconcile_context scene = {.control = control, .view = view};
    const struct control_workload *workload = workload_find(control, workload_uid);
    struct version version = {.spec = NULL};
    struct workload_view workload_view;
    json_t *slots = NULL;
    if (workload == NULL || !version_current(view, workload, &version))
        return json_array();
    workload_view_init(control, view, workload, version.spec, &workload_view);
    uint32_t ordinal = pod != NULL ? pod->slot.ordinal : 0;
    if (pod == NULL) {
        slots = list_slots(&scene, workload, version.spec, &workload_view);
    } else {
        struct held held = {.present = true,
                            .ready = pod->ready,
                            .moves = pod->moves,
                            .state = pod->state,
                            .node = pod->node};
        memcpy(held.pod_uid, pod->pod_uid, sizeof(held.pod_uid));
        json_t *slot = show_slot(&scene, workload, &held, ordinal);
        explain_slot(&scene, workload, version.spec, &held, ordinal, slot);
        slots = json_pack("[o]", slot);
    }
    workload_view_fini(&workload_view);
    version_fini(&version);
    return slots;
}
