/* Explains where a slot's pod is or why it has none: each node's verdict in preference order, and
 * what happens next. It uses replicated state, so every node gives the same explanation. The
 * exception is a pod that has a node but has not started. Only that node knows all that the pod
 * waits for (pods/start_conditions.c), and the others show the message of its assignment. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "src/core/controllers/failover/silent_node_pod_facts.h"
#include "src/core/controllers/pods/start_conditions.h"
#include "src/core/controllers/queue/capacity.h"
#include "src/core/controllers/queue/vacancies.h"
#include "src/core/controllers/scheduling/scheduling.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/status/pending_reason.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/workloads/workload.h"

/* Maximum slots listed per workload. Slots without a Ready pod come first. */
#define SLOTS_SHOWN_MAX 50

struct verdict {
    const struct control_member *member;
    size_t rank;     /* Position in the preference list; SIZE_MAX if the node is not in it. */
    bool holds, may; /* `holds`: the node has the pod. `may`: the node would accept it. */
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
    const struct reconcile_context *ctx;
    const struct control_workload *workload;
    const struct workload_view *workload_view;
    const struct model_workload *spec;
    struct wire_slot slot;
    struct pod_info pod_info;
    struct verdict *verdicts;
    size_t count;
};

static bool is_stopping(const struct pod_info *pod_info)
{
    return pod_info->state == WIRE_ASSIGNMENT_STATE_STOPPING;
}

static void compute_verdict(struct explanation *explanation, struct candidates *candidates,
                            const struct preferences *preferences, struct verdict *verdict)
{
    const struct control_view *view = explanation->ctx->view;
    const struct pod_info *pod_info = &explanation->pod_info;
    uint32_t replicas = 0;
    verdict->rank = SIZE_MAX;
    for (size_t i = 0; i < preferences->count; i++)
        if (preferences->nodes[i].node == verdict->member->node) {
            verdict->rank = i;
            replicas = preferences->nodes[i].replicas;
        }
    verdict->holds = pod_info->present && pod_info->node == verdict->member->node;
    struct place_reason reason = {.cause = CAUSE_NONE};
    verdict->may =
        !verdict->holds &&
        !why_not(explanation->ctx->control, view, explanation->workload, explanation->spec,
                 &candidates->affinity, &explanation->slot, verdict->member, &reason);
    if (verdict->holds)
        TEXT_COPY(verdict->text, pod_info->ready   ? "runs the pod"
                                 : pod_info->moves ? "has the pod, which is moving to another node"
                                 : state_is_finished(pod_info->state) ? "ran the pod to completion"
                                 : is_stopping(pod_info) ? "has the pod, which is terminating"
                                                         : "has the pod, which is not ready");
    else if (verdict->may && replicas > 0)
        TEXT_FORMAT(verdict->text, "can run the pod; already has %u of the workload's pods",
                    replicas);
    else if (verdict->may)
        TEXT_FORMAT(verdict->text, "can run the pod");
    else
        TEXT_COPY(verdict->text, reason.text);
}

/* Computes whether each node can run the pod. Sorts the pod's current node first, then the nodes
 * that would accept it, then the rest, each in preference order. */
static void compute_verdicts(struct explanation *explanation)
{
    const struct control_view *view = explanation->ctx->view;
    candidates_auto_t candidates = {.found = false};
    candidates_find(explanation->ctx, explanation->workload, explanation->spec, &candidates);
    preferences_auto_t preferences =
        slot_full_preference_list(explanation->ctx, explanation->workload, explanation->spec,
                                  &candidates, explanation->slot.ordinal);
    explanation->verdicts = MEM_NEW_ARRAY(struct verdict, view->members_count + 1);
    affinity_exclude_slot(view, explanation->workload, explanation->slot.ordinal,
                          &candidates.affinity);
    for (; explanation->count < view->members_count; explanation->count++) {
        struct verdict *verdict = &explanation->verdicts[explanation->count];
        verdict->member = &view->members[explanation->count];
        compute_verdict(explanation, &candidates, &preferences, verdict);
    }
    affinity_restore(&candidates.affinity);
    ARRAY_SORT(explanation->verdicts, explanation->count, compare_verdicts);
}

/* ---- The next step */

static const struct verdict *next_of(const struct explanation *explanation)
{
    for (size_t i = 0; i < explanation->count; i++)
        if (explanation->verdicts[i].may)
            return &explanation->verdicts[i];
    return NULL;
}

static void describe_obstacle(const struct explanation *explanation, struct buf *text)
{
    const struct yield_obstacle *obstacle = &explanation->workload->yielding.obstacle;
    const wall_ms_t now_wall_ms = explanation->ctx->view->now.wall_ms;
    if (obstacle->time == YIELD_NEVER)
        buf_append_text(text,
                        "the pod starts when the devices are free, or its priority is higher");
    else if (obstacle->time == YIELD_WHEN_IDLE)
        buf_append_text(text, "the pod starts once a model has been idle for long enough");
    else
        buf_append_text(text, "the pod starts when that turn and its open requests have ended");
    if (obstacle->time == YIELD_AFTER_TURN && obstacle->turn_end_wall_ms != UINT64_MAX &&
        obstacle->turn_end_wall_ms > now_wall_ms)
        buf_printf(text, "; the turn has at most %" PRIu64 " s left",
                   (obstacle->turn_end_wall_ms - now_wall_ms + 999) / 1000);
}

static const char *describe_wait(const struct explanation *explanation)
{
    const struct control_workload *workload = explanation->workload;
    const uint32_t ordinal = explanation->slot.ordinal;
    const struct vacancy *vacancy =
        vacancy_find(workload, ordinal, explanation->spec->template_hash);
    const struct control *control = explanation->ctx->control;
    const struct control_view *view = explanation->ctx->view;
    if (workload->preempts && workload->priority > control->lowest_priority &&
        wait_end_of_preemption(view, workload, ordinal) > view->now.boot_ms)
        return "the pod may preempt others when the wait for unreachable nodes ends";
    if (vacancy == NULL || vacancy->entry == 0)
        return "the pod starts as soon as one of the reasons above is resolved";
    const struct place_room room =
        room_on_node(control, view, workload, explanation->spec, ordinal, control->config.node);
    if (room.lacks_quota)
        return room.exceeds_quota ? "the pod starts only if its ResourceQuota is raised"
                                  : "the pod starts in its turn, once its ResourceQuota allows it";
    if (!place_account_will_fit(workload->account, vacancy->entry))
        return workload->is_gang ? "the Job needs more capacity than Jobs and models would free"
                                 : "the pod needs more capacity than Jobs and models would free";
    if (yielding_is_unused(&workload->yielding))
        return "no request waits for the model, so it starts only on free devices";
    return workload->is_gang ? "the Job starts in its turn, once all of its pods have room"
                             : "the pod starts in its turn, once a node has room";
}

static void describe_next(const struct explanation *explanation, struct buf *text)
{
    const struct control_view *view = explanation->ctx->view;
    const struct pod_info *pod_info = &explanation->pod_info;
    const struct verdict *next = next_of(explanation);
    const char *awaited = start_awaited(explanation->ctx, explanation->workload,
                                        explanation->workload_view, pod_info);
    bool any_fits = false;
    for (size_t i = 0; i < explanation->count; i++)
        any_fits = any_fits || explanation->verdicts[i].rank != SIZE_MAX;
    if (awaited != NULL) {
        buf_printf(text, "the pod starts when %s", awaited);
    } else if (pod_info->present && (state_is_finished(pod_info->state) ||
                                     explanation->workload->controller->per_node)) {
        buf_append_text(text, state_is_finished(pod_info->state)
                                  ? "nothing: the pod has finished"
                                  : "nothing: each node has its own pod");
    } else if (pod_info->present && pod_info->awaited) {
        buf_append_text(text, "the pod is not replaced until the wait ends, and stays if ");
        why_name_node(view, pod_info->node, text);
        buf_append_text(text, " returns");
    } else if (pod_info->present && is_stopping(pod_info) && !pod_info->moves) {
        buf_append_text(
            text, "a replacement starts when the pod has terminated, or earlier if both may run");
    } else if (pod_info->present) {
        buf_append_text(text, pod_info->moves
                                  ? "a replacement starts on another node, then the pod stops on "
                                  : "the pod stays; if it had to leave ");
        why_name_node(view, pod_info->node, text);
        if (!pod_info->moves && next != NULL) {
            buf_append_text(text, ", it would start on ");
            why_name_node(view, next->member->node, text);
        } else if (!pod_info->moves) {
            buf_append_text(text, ", no other node could run it now");
        }
    } else if (next != NULL) {
        why_name_node(view, next->member->node, text);
        buf_append_text(text, " will run the pod");
    } else if (room_has_obstacle(explanation->ctx->control, explanation->workload)) {
        describe_obstacle(explanation, text);
    } else if (any_fits) {
        buf_append_text(text, describe_wait(explanation));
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
        buf_auto_t name = BUF_INIT;
        why_name_node(explanation->ctx->view, verdict->member->node, &name);
        json_array_append_new(nodes,
                              json_pack("{s:s, s:b, s:s}", "name", buf_text(&name), "fits",
                                        verdict->may || verdict->holds, "verdict", verdict->text));
    }
    return nodes;
}

static void add_pod_info(const struct control_view *view, const struct pod_info *pod_info,
                         json_t *slot)
{
    const struct wire_assignment *assignment =
        store_assignment(view->store, pod_info->node, pod_info->pod_uid);
    buf_auto_t node = BUF_INIT;
    if (assignment == NULL)
        return;
    json_object_set_new(
        slot, "pod",
        json_stringn((const char *)assignment->pod_name.data, assignment->pod_name.size_bytes));
    why_name_node(view, pod_info->node, &node);
    json_object_set_new(slot, "node", json_string(buf_text(&node)));
}

static json_t *show_slot(const struct reconcile_context *ctx,
                         const struct control_workload *workload, const struct pod_info *pod_info,
                         uint32_t ordinal)
{
    char why[512];
    json_t *slot = json_pack(
        "{s:I, s:b, s:s}", "slot", (json_int_t)ordinal, "ready",
        pod_info->present && (pod_info->ready || state_is_finished(pod_info->state)), "reason",
        pod_info->ready
            ? ""
            : control_why(ctx->control, ctx->view, workload->uid, ordinal, why, sizeof(why)));
    if (pod_info->present)
        add_pod_info(ctx->view, pod_info, slot);
    return slot;
}

static void explain_slot(const struct reconcile_context *ctx,
                         const struct control_workload *workload, const struct workload_view *view,
                         const struct pod_info *pod_info, uint32_t ordinal, json_t *slot)
{
    const uint64_t hash =
        pod_info->template_hash != 0 ? pod_info->template_hash : workload->template_hash;
    version_auto_t version = {.spec = NULL};
    if (!version_of_template(ctx->view, workload, hash, &version) &&
        !version_current(ctx->view, workload, &version))
        return;
    struct explanation explanation = {.ctx = ctx,
                                      .workload = workload,
                                      .workload_view = view,
                                      .spec = version.spec,
                                      .slot = workload_slot(workload, ordinal),
                                      .pod_info = *pod_info};
    buf_auto_t next = BUF_INIT;
    compute_verdicts(&explanation);
    describe_next(&explanation, &next);
    json_object_set_new(slot, "nodes", show_nodes(&explanation));
    json_object_set_new(slot, "next", json_string(buf_text(&next)));
    mem_free(explanation.verdicts);
}

static bool is_healthy(const struct pod_info *pod_info)
{
    return pod_info->present && (pod_info->ready || state_is_finished(pod_info->state));
}

static json_t *show_idle(uint32_t ordinal, const char *why)
{
    return json_pack("{s:I, s:b, s:s}", "slot", (json_int_t)ordinal, "ready", false, "reason", why);
}

static json_t *show_pending(const struct reconcile_context *ctx,
                            const struct control_workload *workload,
                            const struct workload_view *view, const struct pending_pod *pending,
                            bool has_nodes)
{
    char why[512];
    const struct model_mirror *mirror = &pending->mirror;
    const uint32_t ordinal = workload->controller->per_node ? 0 : (uint32_t)mirror->slot;
    json_t *slot = show_idle(
        ordinal, control_why(ctx->control, ctx->view, mirror->pod_uid, 0, why, sizeof(why)));
    json_object_set_new(slot, "pod", json_string(model_key_name(pending->key)));
    if (has_nodes && !workload->controller->per_node)
        explain_slot(ctx, workload, view,
                     &(struct pod_info){.template_hash = mirror->template_hash}, ordinal, slot);
    return slot;
}

/* Lists the slots, with those that are not ready first. */
static json_t *list_slots(const struct reconcile_context *ctx,
                          const struct control_workload *workload, const struct workload_view *view)
{
    json_t *slots = json_array();
    MEM_AUTO struct slot_action *actions = controller_actions(workload->controller, view, NULL);
    if (view->misplaced_unavailable_count > 0 && !view->spec->strategy.on_delete &&
        model_int_or_percent_resolve(view->spec->strategy.surge, view->slots_count, true) == 0 &&
        view->pods.updated < view->pods.active)
        json_array_append_new(
            slots,
            show_idle(
                0, "a new pod on a tainted node is not Ready, and counts against maxUnavailable; "
                   "delete that pod, or remove the taint"));
    for (int healthy = 0; healthy < 2; healthy++)
        for (uint32_t i = 0; i < view->slots_count && json_array_size(slots) < SLOTS_SHOWN_MAX;
             i++) {
            const struct pod_info *pod_info = &view->slots[i].best;
            const char *idle = pod_info->present ? NULL : actions[i].idle;
            const struct pending_pod *pending =
                view->nodes == NULL && idle == NULL
                    ? pending_in_slot(ctx->control, ctx->view->store, workload, i)
                    : NULL;
            if (pending != NULL && healthy == 0)
                json_array_append_new(
                    slots, show_pending(ctx, workload, view, pending, json_array_size(slots) == 0));
            if (view->slots[i].scaled_down || (pending != NULL && !pod_info->present) ||
                (is_healthy(pod_info) || idle != NULL) != (healthy == 1))
                continue;
            json_t *slot = idle != NULL
                               ? show_idle(i, idle)
                               : show_slot(ctx, workload, pod_info, view->nodes != NULL ? 0 : i);
            if (json_array_size(slots) == 0 && idle == NULL)
                explain_slot(ctx, workload, view, pod_info, view->nodes != NULL ? 0 : i, slot);
            json_array_append_new(slots, slot);
        }
    return slots;
}

json_t *control_explain(struct control *control, const struct control_view *view,
                        const uint8_t workload_uid[static 16], const struct wire_assignment *pod)
{
    const struct reconcile_context ctx = {.control = control, .view = view};
    const struct control_workload *workload = workload_find(control, workload_uid);
    version_auto_t version = {.spec = NULL};
    struct workload_view workload_view;
    json_t *slots = NULL;
    const struct pending_pod *pending = workload != NULL ? workload->pending : NULL;
    if (pending != NULL)
        workload = workload_find(control, pending->mirror.workload_uid);
    if (workload == NULL || !version_current(view, workload, &version))
        return json_array();
    workload_view_init(control, view, workload, version.spec, &workload_view);
    uint32_t ordinal = pod != NULL ? pod->slot.ordinal : 0;
    if (pending != NULL) {
        slots = json_pack("[o]", show_pending(&ctx, workload, &workload_view, pending, true));
    } else if (pod == NULL) {
        slots = list_slots(&ctx, workload, &workload_view);
    } else {
        struct pod_info pod_info = {
            .present = true,
            .ready = pod->ready,
            .moves = pod->wants_move,
            .awaited = store_assignment_is_awaited(view->store, pod->node, pod->pod_uid),
            .state = pod->state,
            .template_hash = pod->template_hash,
            .attempt = pod->attempt,
            .node = pod->node};
        ARRAY_COPY(pod_info.pod_uid, pod->pod_uid);
        json_t *slot = show_slot(&ctx, workload, &pod_info, ordinal);
        explain_slot(&ctx, workload, &workload_view, &pod_info, ordinal, slot);
        slots = json_pack("[o]", slot);
    }
    workload_view_fini(&workload_view);
    return slots;
}
