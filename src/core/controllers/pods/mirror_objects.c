#include "src/core/controllers/pods/mirror_objects.h"

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/status/cause.h"
#include "controllers/pod_objects.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/pod/mirror.h"
#include "src/core/controllers/failover/silent_node_pod_facts.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/pods/phase.h"
#include "src/core/controllers/pods/pods.h"
#include "src/core/controllers/pods/resize.h"
#include "src/core/controllers/state/assignment_order.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/owner_index.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/templates/templates.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/workloads/workload.h"
#include "store/pod_phase.h"

/* Time for an orphaned pod's object to reach the other nodes before its assignment refers to it. A
 * node that lacked the object would drop the pod from its endpoints. */
#define SPREAD_MS     500
#define RETRY_MS      1000
#define BIND_RETRY_MS 2000
/* A mirror can arrive before the member record of the node that it names. That node is therefore
 * not taken for gone until the mirror is this old. */
#define UNKNOWN_NODE_MS 600000
/* How long a node must have been unreachable before a mirror is deleted to free its pod's name. No
 * lease on that name can expire sooner. If the lease is longer, it still keeps the replacement from
 * starting. */
#define FENCED_MS 15000

/* Writes a Pod object, or deletes it if `body` is empty. Retries `workload` later on failure. */
static bool write_pod(const struct reconcile_context *ctx, struct control_workload *workload,
                      const char *key, const struct buf *body)
{
    const struct control_write write = {.key = key, .body = {body->data, body->size_bytes}};
    ctx->control->run_bytes += parse_cost_bytes(bytes_of_buf(body));
    bool written = ctx->output->write_object(ctx->output->context, &write);
    if (!written)
        workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + RETRY_MS);
    return written;
}

/* ---- A local pod follows what clients have seen of it */

/* Advances the pod to `phase`, and stops it if that is final. Returns true if it did the latter,
 * which may free the pod. */
static bool catch_up(const struct reconcile_context *ctx, struct control_pod *pod,
                     enum wire_pod_phase phase)
{
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    if (phase_later(assignment.phase, phase) == assignment.phase)
        return false;
    assignment.phase = phase;
    pod_publish(ctx, &assignment, NULL, 0);
    if (phase_is_final(phase))
        pod_stop(ctx, pod, "the pod has already ended and will not run again");
    return phase_is_final(phase);
}

void control_recall_phase(struct control *control, const struct control_view *view,
                          const struct wire_assignment *known, const struct control_output *output)
{
    const struct reconcile_context ctx = {.control = control, .view = view, .output = output};
    struct control_pod *pod = pod_find(control, known->pod_uid);
    const struct wire_assignment *own = pod != NULL ? pod_assignment(&ctx, pod) : NULL;
    if (own != NULL && bytes_equal(own->separate_uid, known->separate_uid))
        (void)catch_up(&ctx, pod, known->phase);
}

/* ---- A local pod follows its object */

/* Call this before moving a Job's pod to a standalone Pod. If the pod runs at most once and is
 * still waiting for its slot's permit, it is stopped, and the result is true. As a standalone Pod
 * it would get a permit of its own and start, although the slot may already be running on the node
 * that holds the old permit. */
static bool stop_unpermitted(const struct reconcile_context *ctx, struct control_pod *pod)
{
    if (!pod->workload->runs_once || pod->state != POD_ASSIGNED || pod->once.is_permitted)
        return false;
    pod_stop(ctx, pod, "the pod cannot leave its Job before it has started");
    return true;
}

/* Stops the containers of a pod whose images have changed. See `mirrors_restart`. */
static void stop_for_images(const struct reconcile_context *ctx, struct control_pod *pod,
                            const struct model_mirror *mirror)
{
    static const char reason[] = "an image of the pod was changed";
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    if (pod->state != POD_STARTED || pod->changes_images || mirror->images_hash == 0 ||
        mirror->images_hash == assignment.images_hash ||
        pod->workload->controller->runs_to_completion ||
        assignment.state == WIRE_ASSIGNMENT_STATE_STOPPING)
        return;
    pod->changes_images = true;
    pod->containers_ready = assignment.ready = false;
    assignment.ready_wall_ms = 0;
    assignment.reason = bytes_of_string("Restarting");
    assignment_set_message(&assignment, CAUSE_NONE, bytes_of_string(reason));
    pod_publish(ctx, &assignment, NULL, 0);
    effects_pod_stop(ctx->output->effects, pod->uid, pod->grace_ms, reason);
}

/* Moves a local pod from its workload's slot to `object`, the standalone Pod that its mirror has
 * become. The containers keep running. */
static void move(const struct reconcile_context *ctx, struct control_pod *pod,
                 const struct store_object *object)
{
    const struct instant now = ctx->view->now;
    wall_ms_t written_wall_ms = store_written_wall_ms(ctx->view->store, now, object->version.hlc);
    if (stop_unpermitted(ctx, pod))
        return;
    if (pod->workload->orphans && !pod->workload->deleted && written_wall_ms <= now.wall_ms &&
        now.wall_ms < written_wall_ms + SPREAD_MS) {
        workload_schedule(ctx->control, pod->workload,
                          now.boot_ms + (written_wall_ms + SPREAD_MS - now.wall_ms));
        return;
    }
    struct control_workload *standalone = workload_ensure(ctx->control, pod->uid, object->key);
    workload_refresh(ctx, standalone);
    if (standalone->spec_valid) {
        /* The object is no longer a mirror, but still has the `images_hash` that shows whether its
         * images were edited. */
        struct model_mirror mark;
        (void)model_pod_mirror_read(object->body, &mark);
        stop_for_images(ctx, pod, &mark);
        pod_rebind(ctx, pod, standalone);
    }
    workload_release_spec(ctx->control, standalone);
}

/* Turns the pod's mirror, which need not be stored yet, into a standalone Pod without its workload.
 */
static void release(const struct reconcile_context *ctx, struct control_pod *pod, const char *key,
                    struct bytes mirror)
{
    buf_auto_t body = BUF_INIT;
    if (stop_unpermitted(ctx, pod))
        return;
    model_pod_mirror_release(mirror, pod->workload->uid, &body);
    const struct store_object *object = write_pod(ctx, pod->workload, key, &body)
                                            ? store_object_by_uid(ctx->view->store, pod->uid)
                                            : NULL;
    if (object != NULL)
        move(ctx, pod, object);
}

static void orphan_unstored(const struct reconcile_context *ctx, struct control_pod *pod,
                            const char *key)
{
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    buf_auto_t mirror = BUF_INIT;
    if (store_raw_object(ctx->view->store, key) == NULL &&
        control_pod_mirror(ctx->control, ctx->view, assignment, &mirror))
        release(ctx, pod, key, bytes_of_buf(&mirror));
    else
        pod_stop(ctx, pod, "the workload was deleted, and the pod cannot be stored");
}

/* Returns true if an owner other than the workload and its revisions exists and is not being
 * deleted. */
static bool has_other_owner(const struct store *store, struct bytes mirror,
                            const uint8_t workload_uid[static 16])
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(mirror, owners);
    for (size_t i = 0; i < count; i++) {
        const struct store_object *owner = store_object(store, owners[i].key);
        if (owner != NULL && memcmp(owner->uid, owners[i].uid, 16) == 0 &&
            memcmp(owner->uid, workload_uid, 16) != 0 && !revision_is_of(workload_uid, owner) &&
            !model_deletion_of(owner->body).marked)
            return true;
    }
    return false;
}

/* Writes the object of a started pod that webhooks gave finalizers. */
static void store_admitted(const struct reconcile_context *ctx, struct control_pod *pod,
                           const char *key)
{
    buf_auto_t body = BUF_INIT;
    if (!control_pod_mirror(ctx->control, ctx->view, pod_assignment(ctx, pod), &body) ||
        write_pod(ctx, pod->workload, key, &body))
        pod->needs_object = false;
}

/* Writes this node's name into the mirror of a pod that has started here. The write is conditional,
 * so that it cannot undo a client's concurrent edit. It is delayed until the assignment has reached
 * the other nodes, because a node that has the bound mirror without the assignment would hide the
 * pod. */
static void bind_mirror(const struct reconcile_context *ctx, struct control_pod *pod,
                        const struct store_object *object)
{
    const uint64_t self = ctx->control->config.node;
    const boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (pod->bind_boot_ms == 0)
        pod->bind_boot_ms = now_boot_ms + SPREAD_MS;
    if (now_boot_ms >= pod->bind_boot_ms) {
        buf_auto_t body = BUF_INIT;
        model_pod_mirror_bind(object->body, self, node_find(ctx->view, self).name, &body);
        ctx->control->run_bytes += parse_cost_bytes(bytes_of_buf(&body));
        ctx->output->submit(ctx->output->context,
                            &(struct control_request){.key = object->key,
                                                      .body = bytes_of_buf(&body),
                                                      .is_coordinated = true,
                                                      .base_hlc = object->version.hlc});
        pod->bind_boot_ms = now_boot_ms + BIND_RETRY_MS;
    }
    workload_schedule(ctx->control, pod->workload, pod->bind_boot_ms);
}

void mirrors_restart(const struct reconcile_context *ctx, struct control_pod *pod)
{
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    pod->changes_images = false;
    pod_set_state(pod, POD_ASSIGNED);
    /* The runtime cannot reuse the pod's ID until this step is over, so delay the start by 1 ms. */
    pod->intent_until_boot_ms = ctx->view->now.boot_ms + 1;
    assignment.state = WIRE_ASSIGNMENT_STATE_INTENT;
    assignment.ip = (struct bytes){.data = NULL};
    assignment.containers_count = 0;
    pod_publish(ctx, &assignment, NULL, 0);
}

static void follow_object(const struct reconcile_context *ctx, struct control_pod *pod,
                          const char *key, const struct store_object *object)
{
    const struct control_workload *workload = pod->workload;
    struct model_mirror mirror;
    if (catch_up(ctx, pod, store_pod_phase(ctx->view->store, pod->uid).phase))
        return;
    resize_follow(ctx, pod, object);
    if (model_deletion_of(object->body).marked) {
        pod_disrupt(ctx, pod, "the pod was deleted");
    } else if (!model_pod_mirror_read(object->body, &mirror)) {
        move(ctx, pod, object);
    } else if (workload->orphans ||
               ((workload->deleted || workload->terminating) && !workload->controller->leased &&
                has_other_owner(ctx->view->store, object->body, workload->uid))) {
        release(ctx, pod, key, object->body);
    } else {
        if (mirror.node != ctx->control->config.node && pod->state != POD_ASSIGNED)
            bind_mirror(ctx, pod, object);
        stop_for_images(ctx, pod, &mirror);
    }
}

/* Applies the pod's object, or its absence, to a pod that is in a workload's slot. */
static void follow(const struct reconcile_context *ctx, struct control_pod *pod)
{
    const struct store *store = ctx->view->store;
    const struct wire_assignment *assignment = pod_assignment(ctx, pod);
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (pod_is_stopping(pod) || assignment == NULL)
        return;
    const struct store_object *object =
        store_object(store, model_pod_key(assignment->workload_key, assignment->pod_name, key));
    if (object != NULL && ARRAY_EQUAL(pod->uid, object->uid))
        follow_object(ctx, pod, key, object);
    else if (store_is_deleted(store, key, pod->uid))
        pod_disrupt(ctx, pod, "the pod was deleted");
    /* Without its lease, this pod cannot become a standalone Pod. Another pod of the same name may
     * be running. */
    else if (pod->workload->orphans && pod->state == POD_ASSIGNED && pod->workload->leased)
        pod_stop(ctx, pod, "the workload was deleted");
    else if (pod->workload->orphans)
        orphan_unstored(ctx, pod, key);
    else if (object == NULL && pod->needs_object)
        store_admitted(ctx, pod, key);
    else if (object != NULL && pod->state != POD_ASSIGNED &&
             pod->workload->controller->has_stable_names &&
             (model_pod_is_mirror(object->body) ||
              model_is_owned_by(object->body, pod->workload->uid)))
        /* The object is that of an earlier pod with the same name, on an unreachable node. This pod
         * has replaced it, so delete the object. */
        (void)write_pod(ctx, pod->workload, key, &BUF_INIT);
}

/* ---- Two nodes have taken one Pending pod */

static bool is_separate(const struct store *store, const struct pod_info *pod_info)
{
    return store_assignment(store, pod_info->node, pod_info->pod_uid)->separate_uid.size_bytes > 0;
}

/* Returns true if another node has taken the same Pending pod, and so the same UID, and its pod is
 * the better one. The two are compared like any two pods of a slot, so the pod that keeps the UID
 * also keeps the slot. */
static bool has_better_duplicate(const struct reconcile_context *ctx, const struct control_pod *pod)
{
    const struct store *store = ctx->view->store;
    MEM_AUTO struct pod_info *pods = slot_pods(store, workload_slot(pod->workload, pod->ordinal));
    const struct pod_info *own = NULL, *duplicate = NULL;
    for (struct pod_info *other = pods; other->present; other++) {
        /* Ignore `moves` in the comparison. Each node may set it when it learns of the other pod,
         * and each would then see its own pod as the loser. */
        other->moves = false;
        if (memcmp(other->pod_uid, pod->uid, 16) != 0 || other->awaited)
            continue;
        if (other->node == ctx->control->config.node)
            own = other;
        else if (duplicate == NULL || pod_info_is_better(other, duplicate, other->template_hash))
            duplicate = other;
    }
    return own != NULL && duplicate != NULL &&
           pod_info_is_better(duplicate, own, own->template_hash) &&
           (pod->state == POD_ASSIGNED || pod_info_is_confirmed(ctx->view, duplicate)) &&
           !is_separate(store, duplicate) && !is_separate(store, own);
}

/* Stops a pod that has lost its UID to a pod on another node. If it has started, it first gets a
 * name and a UID of its own, so that clients do not see the winner terminate. */
static void yield_identity(const struct reconcile_context *ctx, struct control_pod *pod)
{
    struct wire_assignment assignment = *pod_assignment(ctx, pod);
    /* A pod that is waiting to start again after a reboot has already run. It needs its own UID
     * too, because it is about to get a final phase. */
    if (pod->state != POD_ASSIGNED || assignment.phase != WIRE_POD_PHASE_PENDING) {
        buf_auto_t name = BUF_INIT;
        uint8_t uid[16];
        pod_generate_uid(ctx->control, uid);
        buf_append(
            &name, assignment.pod_name.data,
            min_u64(assignment.pod_name.size_bytes, MODEL_NAME_CHARS_MAX - NAME_SUFFIX_CHARS));
        name_suffix(uid, &name);
        assignment.pod_name = bytes_of_buf(&name);
        assignment.separate_uid = (struct bytes){uid, sizeof(uid)};
        pod_publish(ctx, &assignment, NULL, 0);
    }
    pod_stop(ctx, pod, "another node has started the same pod");
}

/* ---- A mirror follows its pod */

/* Returns true if the mirror's pod certainly no longer exists, and this node should delete the
 * mirror. A node that membership has merely forgotten may still be running the pod. In that case a
 * mirror that owns other objects is kept, because they would be deleted with it. */
static bool has_lost_pod(const struct reconcile_context *ctx, const struct store_object *object,
                         const struct model_mirror *mirror)
{
    const struct control_view *view = ctx->view;
    if (!view->may_heal || mirror->node == 0)
        return false;
    /* The mirror names this node, but another node may have taken the same pod and won, so look for
     * an assignment on any node. */
    if (mirror->node == ctx->control->config.node)
        return pod_find(ctx->control, mirror->pod_uid) == NULL &&
               store_assignment_of_pod(view->store, mirror->pod_uid) == NULL;
    enum control_presence presence = node_find(view, mirror->node).presence;
    bool is_gone =
        presence == CONTROL_NODE_REMOVED ||
        (presence == CONTROL_NODE_FORGOTTEN && !control_owns(ctx->control, object->key) &&
         view->now.wall_ms > object->created_wall_ms + UNKNOWN_NODE_MS);
    return is_gone && !view->is_minority && coordinates(ctx, object->uid);
}

/* Returns true if the slot's next pod needs the mirror's name, and could run on another node. */
static bool blocks_replacement(const struct control_view *view,
                               const struct control_workload *owner,
                               const struct model_mirror *mirror)
{
    struct volume_constraints place;
    if (!owner->controller->has_stable_names || owner->spec == NULL)
        return false;
    volume_constraints(view, owner->spec, (uint32_t)mirror->slot, &place);
    return !place.nowhere && place.node != mirror->node;
}

/* Returns true if this node should delete the mirror of a pod whose node is unreachable, instead of
 * leaving that to the node. There are two reasons to do so: controllers that have put finalizers on
 * the pod are waiting for it to terminate, or a StatefulSet needs the name for the pod's
 * replacement. The node may only be partitioned, so a mirror that may own a PVC is never
 * deleted. */
static bool must_finalize(const struct reconcile_context *ctx, struct control_workload *workload,
                          const struct store_object *object, const struct model_mirror *mirror)
{
    const struct control_view *view = ctx->view;
    const struct control_workload *owner = workload_find(ctx->control, mirror->workload_uid);
    if (mirror->node == 0 || owner == NULL || owner->controller->per_node)
        return false;
    const struct control_node node = node_find(view, mirror->node);
    if (node.presence != CONTROL_NODE_UNREACHABLE || !coordinates(ctx, object->uid))
        return false;
    const bool has_finalizers = model_deletion_of(object->body).has_finalizers;
    if (!has_finalizers &&
        (!owner->controller->has_stable_names || control_owns(ctx->control, object->key)))
        return false;
    workload_schedule(ctx->control, workload, view->now.boot_ms + RETRY_MS);
    if (!view->may_heal || view->is_minority ||
        store_assignment_of_pod(view->store, mirror->pod_uid) != NULL ||
        owned_may_include_pvc(&ctx->control->tasks, object->key))
        return false;
    MEM_AUTO struct pod_info *pods =
        slot_pods(view->store, workload_slot(owner, (uint32_t)mirror->slot));
    if (!has_finalizers)
        return !pods[0].present && blocks_replacement(view, owner, mirror) &&
               view->now.boot_ms >= node.since_boot_ms + FENCED_MS;
    /* A spare replica may start as soon as a node is silent, so it does not show that the old pod
     * is lost. Deleting the mirror would stop that pod if its node returned. Wait for as long as
     * for a pod that has to be restarted. */
    const struct wire_slot slot = workload_slot(owner, (uint32_t)mirror->slot);
    STORE_BRIEFS_FOREACH (pod, view->store, .slot = &slot, .is_stale = true)
        if (owner->on_silence == SILENCE_START_SPARE && pod->node == mirror->node &&
            view->now.boot_ms < wait_end_of_pod(view, owner, pod, SILENCE_RESTART))
            return false;
    return pods[0].present || blocks_replacement(view, owner, mirror) ||
           view->now.boot_ms >= node.since_boot_ms + SILENCE_LONG_MS;
}

static void reconcile_standalone(const struct reconcile_context *ctx,
                                 struct control_workload *workload)
{
    struct control_pod *pod = pod_find(ctx->control, workload->uid);
    struct model_mirror mirror;
    if (pod != NULL && pod->workload != workload)
        follow(ctx, pod);
    pod = pod_find(ctx->control, workload->uid); /* `follow` may have freed it. */
    const struct store_object *object =
        workload->is_mirror ? workload_object(ctx->view->store, workload) : NULL;
    if (object == NULL || !model_pod_mirror_read(object->body, &mirror) ||
        model_deletion_of(object->body).marked)
        return;
    buf_auto_t body = BUF_INIT;
    if (pod != NULL && pod->workload == workload) {
        /* The pod has already moved to this standalone Pod, but the write that released the mirror
         * then lost to a concurrent update. Release it again. */
        model_pod_mirror_release(object->body, mirror.workload_uid, &body);
        (void)write_pod(ctx, workload, workload->key, &body);
    } else if (has_lost_pod(ctx, object, &mirror) ||
               must_finalize(ctx, workload, object, &mirror)) {
        (void)write_pod(ctx, workload, workload->key, &body);
    }
}

/* Lets the local pods of a Pod take over an update that does not replace their containers. */
static void update_in_place(const struct reconcile_context *ctx, struct control_workload *workload)
{
    WORKLOAD_PODS_FOREACH (pod, workload) {
        const struct store_object *object = workload_object(ctx->view->store, workload);
        if (object == NULL || !workload->spec_valid)
            return;
        resize_follow(ctx, pod, object);
        const struct wire_assignment *assignment = pod_assignment(ctx, pod);
        if (pod_is_stopping(pod) || assignment == NULL ||
            assignment->template_hash == workload->template_hash ||
            assignment->object_generation > workload->generation)
            continue;
        const struct bytes before = control_assignment_body(ctx->control, ctx->view, assignment);
        if (!model_pod_same_containers(before, object->body))
            continue;
        pod->grace_ms = (uint64_t)workload->spec->grace_seconds * 1000;
        pod_rebind(ctx, pod, workload);
    }
}

/* Records the phase of a Pod. Once that is final, stops any local pod that contradicts it. */
static void follow_phase(const struct reconcile_context *ctx, struct control_workload *workload)
{
    if (workload->is_mirror)
        phase_record(ctx, workload->uid, workload->uid);
    WORKLOAD_PODS_FOREACH (pod, workload)
        phase_record(ctx, workload->uid, pod->uid);
    const enum wire_pod_phase phase = phase_reconcile(ctx, workload);
    workload->has_ended = phase_is_final(phase);
    WORKLOAD_PODS_FOREACH (pod, workload) {
        const struct wire_assignment *assignment = pod_assignment(ctx, pod);
        if (workload->has_ended && assignment != NULL && assignment->phase != phase)
            pod_stop(ctx, pod, "the Pod has already ended and will not run again");
    }
}

void mirrors_reconcile(const struct reconcile_context *ctx, struct control_workload *workload)
{
    if (workload->controller->standalone) {
        update_in_place(ctx, workload);
        reconcile_standalone(ctx, workload);
        follow_phase(ctx, workload);
        return;
    }
    size_t run_bytes = ctx->control->run_bytes;
    WORKLOAD_PODS_FOREACH (pod, workload) {
        if (workload->orphans && workload_must_pause(ctx, workload, run_bytes))
            return;
        if (!workload->controller->per_node && has_better_duplicate(ctx, pod))
            yield_identity(ctx, pod);
        else
            follow(ctx, pod);
    }
}
