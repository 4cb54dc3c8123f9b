/* Chooses the state that clients see of a stored Pod (docs/adr/0182). */
#include "base/array.h"
#include "base/bytes.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "controllers/pod_objects.h"
#include "model/pod/mirror.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/status/pod_record.h"

/* Fills in the state of an unfinished Pod that has no visible assignment. If the Pod's node has
 * released an assignment for it, the state is taken from that one until the final record
 * arrives. */
static void take_hidden(const struct control_view *view, const struct control_workload *workload,
                        const uint8_t uid[static 16], struct wire_assignment *state)
{
    const struct store_object *object = store_object_by_uid(view->store, uid);
    struct model_mirror mirror;
    const bool is_mirror = object != NULL && model_pod_mirror_read(object->body, &mirror);
    if (is_mirror) {
        state->node = mirror.node;
        ARRAY_COPY(state->pod_uid, uid);
    }
    const struct wire_assignment *last =
        store_last_assignment(view->store, state->node, state->pod_uid);
    if (last != NULL && last->phase >= state->phase)
        *state = *last;
    if (phase_is_final(state->phase) || state->node == 0)
        return;
    state->ready = false;
    if (!is_mirror && workload != NULL && !workload->runs_once && !workload->terminating)
        *state = (struct wire_assignment){.phase = state->phase,
                                          .reason = bytes_of_string("Rescheduling")};
    else if (node_find(view, state->node).presence != CONTROL_NODE_PRESENT)
        state->reason = bytes_of_string(STORE_REASON_NODE_LOST);
}

/* Applies the end that the protocol of run-once Pods has decided. A started pod that its node still
 * shows reports its own end, unless the cluster has given up on that node. An intent has no end to
 * report: its node has yet to learn that the Pod is over. Only the pod's node declares a success,
 * so an assignment that contradicts one is stale, as when that node has just been unreachable. */
static void take_verdict(const struct control_view *view, const struct control_workload *workload,
                         bool is_live, struct pod_record *record)
{
    json_auto_t *status = json_object();
    once_status(view, workload, status);
    const struct kube_pod_end *verdict = record->verdict =
        kube_decode_tree(&kube_pod_end_layout, status);
    const bool is_lost = string_equal(verdict->reason, STORE_REASON_NODE_LOST);
    const bool has_succeeded = string_equal(verdict->phase, "Succeeded");
    if (!is_lost && ((is_live && !has_succeeded) || json_object_size(status) == 0 ||
                     phase_is_final(record->state.phase)))
        return;
    record->state.phase = has_succeeded ? WIRE_POD_PHASE_SUCCEEDED : WIRE_POD_PHASE_FAILED;
    record->state.ready = false;
    record->state.reason = bytes_of_string(verdict->reason);
    assignment_set_message(&record->state, CAUSE_NONE, bytes_of_string(verdict->message));
    record->node_name = verdict->node_name;
}

struct pod_record pod_record_resolve(const struct control *control, const struct control_view *view,
                                     const uint8_t uid[static 16],
                                     const struct wire_assignment *live)
{
    const struct control_workload *workload = workload_find(control, uid);
    struct pod_record record = pod_record_read(view->store, uid);
    struct wire_assignment *state = &record.state;
    const enum wire_pod_phase recorded = state->phase;
    if (!phase_is_final(recorded))
        record.node_name = "";
    if (live != NULL && (!phase_is_final(recorded) || live->phase == recorded)) {
        *state = *live;
        state->phase = live->phase > recorded ? live->phase : recorded;
    } else if (!phase_is_final(recorded)) {
        take_hidden(view, workload, uid, state);
    }
    if (workload != NULL && workload->runs_once)
        take_verdict(view, workload, live != NULL && live->state != WIRE_ASSIGNMENT_STATE_INTENT,
                     &record);
    return record;
}

json_t *control_pod_state(const struct control *control, const struct control_view *view,
                          const uint8_t uid[static 16], const struct wire_assignment *live,
                          json_t *(*render)(void *context, const struct wire_assignment *state,
                                            const char *node_name),
                          void *context)
{
    pod_record_auto_t record = pod_record_resolve(control, view, uid, live);
    /* cppcheck-suppress returnDanglingLifetime ; the result is a new JSON value */
    return render(context, &record.state, record.node_name);
}
