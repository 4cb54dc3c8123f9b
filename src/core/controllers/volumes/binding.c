/* Binds PersistentVolumeClaims. The first pod that uses a PVC binds it to its node through a strong
 * register, and starts only after the register confirms this (proto/volumes.md 1). The binding
 * is then published as an object (model/object/volume.h). */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/pods/lifecycle.h"
#include "src/core/controllers/reconcile/object_writer.h"
#include "src/core/controllers/scheduling/candidates_and_spreading.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/state/workloads.h"
#include "src/core/controllers/volumes/binding.h"
#include "src/core/controllers/volumes/csi/csi.h"
#include "src/core/controllers/volumes/duplicate_claims.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/pv_matching.h"
#include "src/core/controllers/volumes/replication/replication.h"

/* Maximum register requests that are pending or have an unread response. This is well below a
 * voter's limit of 256. */
#define QUERIES_MAX 64
/* Retry delay when a register request had no definite result, or when another pod's request is
 * pending. */
#define RETRY_MS 1000
#define POLL_MS  50
/* How many times peers are asked for a PVC that has a register but no local object, before it
 * counts as deleted. One query is sent per second while a majority of the voters is reachable. */
#define FETCHES_MAX 10

/* ---- Register requests */

#define VALUE_BYTES_MAX 512

struct control_query {
    TAILQ_ENTRY(control_query) link;
    uint8_t subject_uid[16]; /* UID of the PVC or PersistentVolume. */
    uint64_t number;
    /* The workload to reconcile when the response arrives, or a PVC whose controller polls. */
    uint8_t waiter_uid[16];
    bool responded;
    bool decided; /* `value` holds the register's value. */
    char value[VALUE_BYTES_MAX];
    size_t value_bytes;
    uint64_t sequence; /* The sequence number of `value`. */
    boot_ms_t responded_boot_ms;
    boot_ms_t published_boot_ms; /* When the value was last published as an object; 0 if never. */
    bool fetched;                /* Peers were asked for the PVC named in `value`. */
    uint32_t fetches_count;      /* How many such queries earlier responses caused. */
};

static struct control_query *query_of(const struct control *control,
                                      const uint8_t subject_uid[static 16])
{
    struct control_query *query = NULL;
    TAILQ_FOREACH (query, &control->queries, link)
        if (ARRAY_EQUAL(query->subject_uid, subject_uid))
            return query;
    return NULL;
}

static void drop(struct control *control, struct control_query *query)
{
    if (query == NULL)
        return;
    TAILQ_REMOVE(&control->queries, query, link);
    control->queries_count--;
    mem_free(query);
}

void volumes_fini(struct control *control)
{
    while (!TAILQ_EMPTY(&control->queries))
        drop(control, TAILQ_FIRST(&control->queries));
}

/* Writes `value` to the subject's register if the current value has this `sequence` (0 if the
 * register is empty). Takes ownership of `value`. */
static void send_query(const struct reconcile_context *ctx, const uint8_t waiter_uid[static 16],
                       const struct store_object *subject, json_t *value, uint64_t sequence)
{
    struct control *control = ctx->control;
    struct control_query *first = TAILQ_FIRST(&control->queries);
    char name[MODEL_BINDING_REGISTER_BYTES];
    size_t size_bytes = 0;
    MEM_AUTO char *text = model_dump_generated(value, &size_bytes);
    json_decref(value);
    if (control->queries_count == QUERIES_MAX && first->responded)
        drop(control, first);
    if (control->queries_count < QUERIES_MAX) {
        struct control_query *query = MEM_NEW(struct control_query);
        ARRAY_COPY(query->subject_uid, subject->uid);
        ARRAY_COPY(query->waiter_uid, waiter_uid);
        query->number = ++control->queries_sent_count;
        TAILQ_INSERT_TAIL(&control->queries, query, link);
        control->queries_count++;
        ctx->output->write_register(
            ctx->output->context,
            &(struct control_register_write){.number = query->number,
                                             .name = model_binding_register(subject->key, name),
                                             .value = {(const uint8_t *)text, size_bytes},
                                             .sequence = sequence});
    }
}

void control_on_register_response(struct control *control,
                                  const struct control_register_response *response,
                                  boot_ms_t now_boot_ms)
{
    struct control_query *query = NULL;
    TAILQ_FOREACH (query, &control->queries, link) {
        if (query->number != response->number || query->responded)
            continue;
        query->responded = true;
        query->responded_boot_ms = now_boot_ms;
        query->decided = response->kind != CONTROL_REGISTER_UNDECIDED &&
                         response->value.size_bytes > 0 &&
                         response->value.size_bytes <= sizeof(query->value);
        query->sequence = response->sequence;
        if (query->decided) {
            query->value_bytes = response->value.size_bytes;
            memcpy(query->value, response->value.data, response->value.size_bytes);
        }
        struct control_workload *workload = workload_find(control, query->waiter_uid);
        if (workload != NULL)
            workload_schedule(control, workload, now_boot_ms);
        return;
    }
    if (!attachment_lease_take_response(control, response, now_boot_ms))
        replication_on_response(control, response);
}

/* ---- Binding */

/* Publishes in the pod's assignment why it is not starting, unless the message is unchanged. */
static void report_waiting(const struct reconcile_context *ctx, const struct control_pod *pod,
                           const char *reason, enum cause cause, const char *message)
{
    const struct wire_assignment *now = pod_assignment(ctx, pod);
    if (now == NULL || (now->message.size_bytes == strlen(message) &&
                        memcmp(now->message.data, message, strlen(message)) == 0))
        return;
    struct wire_assignment pvc = *now;
    pvc.reason = bytes_of_string(reason);
    assignment_set_message(&pvc, cause, bytes_of_string(message));
    pod_publish(ctx, &pvc, NULL, 0);
}

struct binder {
    const struct reconcile_context *ctx;
    const uint8_t *waiter_uid;
    struct control_pod *pod; /* NULL for a reservation. */
    bool is_rejected;        /* A CSI driver cannot provision the volume for this node. */
    boot_ms_t again_boot_ms; /* When to retry. */
};

/* Returns a new reference to the value of the subject's register, or NULL if it is not known yet.
 * Writes `wanted` if the register is empty. Takes ownership of `wanted`. */
static json_t *read_register(struct binder *binder, const struct store_object *subject,
                             json_t *wanted)
{
    struct control *control = binder->ctx->control;
    struct control_query *query = query_of(control, subject->uid);
    boot_ms_t now_boot_ms = binder->ctx->view->now.boot_ms;
    binder->again_boot_ms = now_boot_ms + POLL_MS;
    if (query != NULL && query->decided) {
        json_decref(wanted);
        return model_stored_parse(query->value, query->value_bytes);
    }
    if (query != NULL && query->responded) {
        if (binder->pod != NULL)
            report_waiting(binder->ctx, binder->pod, "VolumeBinding", CAUSE_NONE,
                           "cannot bind the volume until a majority of the voters is reachable");
        binder->again_boot_ms = query->responded_boot_ms + RETRY_MS;
        if (now_boot_ms >= binder->again_boot_ms) {
            drop(control, query);
            query = NULL;
        }
    }
    if (query == NULL)
        send_query(binder->ctx, binder->waiter_uid, subject, wanted, 0);
    else
        json_decref(wanted);
    return NULL;
}

/* Overwrites a register whose current value is obsolete with `wanted`. */
static void take_over(struct binder *binder, const struct store_object *subject, json_t *wanted)
{
    struct control_query *query = query_of(binder->ctx->control, subject->uid);
    uint64_t sequence = query->sequence;
    drop(binder->ctx->control, query);
    send_query(binder->ctx, binder->waiter_uid, subject, wanted, sequence);
}

static void retry_later(struct binder *binder, const struct store_object *subject)
{
    drop(binder->ctx->control, query_of(binder->ctx->control, subject->uid));
    binder->again_boot_ms = binder->ctx->view->now.boot_ms + RETRY_MS;
}

/* Returns true if the PVC had reserved `volume`, and a later edit of the PersistentVolume has taken
 * that away. A version of the volume that is older than the reservation proves nothing, because
 * this node may not have received the one that was reserved. */
static bool has_lost_reservation(const struct store *store, const struct store_object *pvc,
                                 const char *volume)
{
    const struct store_object *pv = pv_find(store, volume);
    return pv != NULL && pv_reservation_has_lapsed(store, pvc) &&
           pv->version.hlc > pv_binding_or_reservation(store, pvc)->version.hlc;
}

/* A PersistentVolume's register names the PVC that holds it. Returns true if the PVC in `value` no
 * longer needs the volume: it was deleted, has another volume, or has lost its reservation. It is
 * also true if that PVC has the same name as `taker`, because the PVC's own register decides
 * between such duplicates. */
static bool has_released(const struct control_view *view, const json_t *value, const char *volume,
                         const struct store_object *taker)
{
    KUBE_LOCAL_TREE(volume_holder, holder, value);
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    uint8_t uid[16];
    struct model_binding binding;
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM, holder->namespace_name,
                       holder->name) ||
        !model_uid_parse(holder->uid, uid) ||
        string_equal(model_key_format(&key, text), taker->key))
        return true;
    const struct store_object *pvc = store_object(view->store, text);
    enum pvc_state state = duplicates_pvc_state(view->store, text, uid, (wall_ms_t)holder->created);
    bool is_current = pvc != NULL && ARRAY_EQUAL(uid, pvc->uid);
    if (pvc == NULL || (!is_current && state != PVC_LIVE))
        return state == PVC_DELETED;
    if (is_current && has_lost_reservation(view->store, pvc, volume))
        return true;
    return volumes_binding(view, pvc, &binding) && !string_equal(binding.volume, volume);
}

/* Reserves an existing volume for exactly one PVC. Returns false if that is still pending or
 * another PVC has the volume. */
static bool reserve_pv(struct binder *binder, const struct store_object *pv,
                       const struct store_object *pvc)
{
    struct model_key key, volume;
    char uid[MODEL_UID_TEXT_BYTES];
    (void)model_key_parse(pvc->key, &key);
    (void)model_key_parse(pv->key, &volume);
    json_auto_t *wanted =
        json_pack("{s:s, s:s, s:s, s:I}", "namespace", key.namespace_name, "name", key.name, "uid",
                  model_uid_format(pvc->uid, uid), "created", (json_int_t)pvc->created_wall_ms);
    json_t *holder = read_register(binder, pv, json_incref(wanted));
    bool holds = holder != NULL && json_equal(holder, wanted);
    if (holder != NULL && !holds && has_released(binder->ctx->view, holder, volume.name, pvc))
        take_over(binder, pv, json_incref(wanted));
    else if (holder != NULL && !holds)
        retry_later(binder, pv); /* Another PVC has the volume; wait for its binding. */
    json_decref(holder);
    return holds;
}

const struct store_object *volumes_take(const struct reconcile_context *ctx,
                                        const struct store_object *pvc,
                                        const struct store_object *wanted,
                                        boot_ms_t *ret_again_boot_ms)
{
    struct binder binder = {.ctx = ctx, .waiter_uid = pvc->uid};
    const struct store_object *pv = wanted, *begun = NULL;
    const struct control_query *query = NULL;
    /* If this node has already begun to take a volume for the PVC, continue with that one, even if
     * `wanted` is better. Its register may already name the PVC, so no other PVC could use it. */
    TAILQ_FOREACH (query, &ctx->control->queries, link)
        if (ARRAY_EQUAL(pvc->uid, query->waiter_uid) &&
            (begun = store_object_by_uid(ctx->view->store, query->subject_uid)) != NULL)
            pv = begun;
    const bool holds = reserve_pv(&binder, pv, pvc);
    if (holds)
        drop(ctx->control, query_of(ctx->control, pv->uid));
    *ret_again_boot_ms = binder.again_boot_ms;
    return holds ? pv : NULL;
}

void volumes_write_owned(const struct reconcile_context *ctx, const struct store_object *pvc,
                         const char *key, json_t *spec)
{
    const struct model_kind_info *kind = model_key_kind(key);
    struct model_key parsed;
    if (model_key_parse(key, &parsed))
        object_create_owned(ctx, pvc,
                            json_pack("{s:s, s:s, s:{s:s, s:s}, s:O}", "apiVersion",
                                      kind->api_version, "kind", kind->name, "metadata", "name",
                                      parsed.name, "namespace", parsed.namespace_name, "spec",
                                      spec));
    json_decref(spec);
}

void tracked_publish(const struct reconcile_context *ctx, const struct group_volume *claim,
                     const char *key, json_t *spec)
{
    const struct store_object *pvc = store_object(ctx->view->store, claim->key);
    const struct store_object *object = store_object(ctx->view->store, key);
    json_auto_t *stored = slice_parse(KUBE_OF(volume_record, object)->spec);
    if (pvc != NULL && ARRAY_EQUAL(pvc->uid, claim->binding.claim_uid) && !json_equal(stored, spec))
        volumes_write_owned(ctx, pvc, key, json_incref(spec));
    json_decref(spec);
}

void volumes_publish_binding(const struct reconcile_context *ctx, const struct store_object *pvc,
                             const struct model_binding *binding)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    if (model_binding_key(pvc->key, pvc->uid, key))
        volumes_write_owned(ctx, pvc, key, model_binding_encode(binding));
}

static json_t *wanted_binding(const struct reconcile_context *ctx, const struct store_object *pvc,
                              const struct store_object *pv)
{
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    struct model_binding binding = {.claim_created_wall_ms = pvc->created_wall_ms,
                                    .node = ctx->control->config.node};
    struct model_key key;
    char driver[MODEL_DRIVER_CHARS_MAX + 1];
    binding.is_external = driver_of(pv, driver);
    ARRAY_COPY(binding.claim_uid, pvc->uid);
    if (pv != NULL)
        pv_set_sharing(pv, pvc, &binding);
    if (pv != NULL && model_key_parse(pv->key, &key))
        ARRAY_COPY(binding.volume, key.name);
    else
        model_binding_volume_name(pvc->uid, binding.volume);
    if (self != NULL)
        TEXT_FORMAT(binding.node_name, "%.*s", BYTES_ARGS(self->record->name));
    return model_binding_encode(&binding);
}

/* Publishes the PVC's binding as an object, at most once per RETRY_MS for all its pods. Returns
 * false if the store is full. */
static bool publish_response(struct binder *binder, const struct store_object *pvc,
                             const struct model_binding *binding)
{
    const struct reconcile_context *ctx = binder->ctx;
    struct control_query *query = query_of(ctx->control, pvc->uid);
    struct model_binding known;
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    if (query->published_boot_ms == 0 || now_boot_ms >= query->published_boot_ms + RETRY_MS) {
        query->published_boot_ms = now_boot_ms;
        volumes_publish_binding(ctx, pvc, binding);
    }
    binder->again_boot_ms = query->published_boot_ms + RETRY_MS;
    if (!volumes_binding(ctx->view, pvc, &known))
        return false;
    drop(ctx->control, query);
    return true;
}

/* Two nodes have created a PVC of this name, and the register names the one that lost. That PVC may
 * already have data, so this makes it the current one again (volumes/duplicate_claims.h). */
static void reinstate(struct binder *binder, const struct store_object *pvc,
                      const struct model_binding *binding)
{
    const struct reconcile_context *ctx = binder->ctx;
    struct control_write write;
    retry_later(binder, pvc);
    if (duplicates_reinstate(ctx->view->store, pvc, binding, &write) &&
        ctx->output->write_object(ctx->output->context, &write))
        binder->again_boot_ms = ctx->view->now.boot_ms + POLL_MS;
}

/* Asks peers for the PVC that a volume's register names but this node has never seen. That PVC may
 * still be in transit, or may have been deleted long ago. Returns false after FETCHES_MAX
 * unanswered queries, but only if `may_heal` is set. */
static bool seek_holder(struct binder *binder, const struct store_object *pvc,
                        const struct model_binding *binding, const struct store_object *pv)
{
    const struct reconcile_context *ctx = binder->ctx;
    struct control_query *query = query_of(ctx->control, pvc->uid);
    uint32_t fetches_count = query->fetches_count + 1;
    if (fetches_count > FETCHES_MAX && ctx->view->may_heal)
        return false;
    if (!query->fetched)
        ctx->output->fetch_object(ctx->output->context, pvc->key, binding->claim_uid,
                                  binding->node);
    query->fetched = true;
    if (ctx->view->now.boot_ms < query->responded_boot_ms + RETRY_MS)
        return true;
    drop(ctx->control, query);
    send_query(ctx, binder->waiter_uid, pvc, wanted_binding(ctx, pvc, pv), 0);
    query = query_of(ctx->control, pvc->uid);
    if (query != NULL)
        query->fetches_count = fetches_count;
    return true;
}

/* Returns true if the PVC is bound, possibly to another node. */
static bool bind_pvc(struct binder *binder, const struct store_object *pvc)
{
    const struct reconcile_context *ctx = binder->ctx;
    struct model_binding binding;
    struct pv_choice choice;
    if (volumes_binding(ctx->view, pvc, &binding))
        return true;
    if (duplicates_find_bound(ctx->view->store, pvc, &binding)) {
        reinstate(binder, pvc, &binding);
        return false;
    }
    pv_choose(ctx->view, pvc, &choice);
    if (choice.kind == PV_EXTERNAL) {
        binder->is_rejected = !external_claims_provision(ctx, pvc, binder->pod);
        binder->again_boot_ms = ctx->view->now.boot_ms + RETRY_MS;
        report_waiting(ctx, binder->pod, "VolumeProvisioning", CAUSE_NONE,
                       "the CSI driver has yet to provision a volume; see the events of the PVC");
        return false;
    }
    if (choice.kind == PV_FOUND && !reserve_pv(binder, choice.object, pvc))
        return false;
    json_t *value = read_register(binder, pvc, wanted_binding(ctx, pvc, choice.object));
    KUBE_LOCAL_TREE(volume_binding_spec, stored, value);
    bool valid = model_binding_decode(stored, &binding);
    json_decref(value);
    if (value == NULL)
        return false;
    if (valid && ARRAY_EQUAL(pvc->uid, binding.claim_uid)) {
        if (!publish_response(binder, pvc, &binding))
            return false;
        if (choice.object != NULL)
            drop(ctx->control, query_of(ctx->control, choice.object->uid));
        return true;
    }
    enum pvc_state state = valid
                               ? duplicates_pvc_state(ctx->view->store, pvc->key, binding.claim_uid,
                                                      binding.claim_created_wall_ms)
                               : PVC_DELETED;
    if (state == PVC_LIVE)
        reinstate(binder, pvc, &binding);
    else if (state == PVC_DELETED || !seek_holder(binder, pvc, &binding, choice.object))
        take_over(binder, pvc, wanted_binding(ctx, pvc, choice.object));
    return false;
}

/* Returns true if the strategy is Recreate and the slot's previous pod is still terminating on
 * another node. That pod may still write to a network volume. The agent handles pods on the same
 * node (src/agent/volumes/write_conflicts.h). */
static bool waits_for_predecessor(const struct reconcile_context *ctx,
                                  const struct control_workload *workload,
                                  const struct control_pod *pod, const struct model_workload *spec)
{
    struct wire_slot slot = workload_slot(workload, pod->ordinal);
    if (spec->strategy.recreate)
        STORE_BRIEFS_FOREACH (other, ctx->view->store, .slot = &slot)
            if (other->node != ctx->control->config.node &&
                other->state == WIRE_ASSIGNMENT_STATE_STOPPING)
                return true;
    return false;
}

/* Returns true if the pod has to wait, because one of its volumes may have failed over. */
static bool waits_for_fencing(const struct reconcile_context *ctx, struct control_pod *pod,
                              const struct model_workload *spec)
{
    fencing_note_claims(pod, spec);
    for (size_t i = 0; i < spec->claims_count; i++) {
        const struct store_object *pvc = volumes_pvc(ctx->view, spec, i, pod->ordinal);
        const char *obstacle = pvc != NULL ? fencing_obstacle(ctx, pvc) : NULL;
        if (obstacle == NULL)
            continue;
        if (obstacle[0] != '\0')
            report_waiting(ctx, pod, "VolumeFailover", CAUSE_NONE, obstacle);
        workload_schedule(ctx->control, pod->workload, ctx->view->now.boot_ms + RETRY_MS);
        return true;
    }
    return false;
}

/* Returns true if the pod has to wait until its external volumes are attached. */
static bool waits_for_attachment(const struct reconcile_context *ctx, struct control_pod *pod)
{
    const struct place_reason *obstacle = external_claims_attach(ctx, pod);
    if (obstacle == NULL)
        return false;
    if (obstacle->text[0] != '\0')
        report_waiting(ctx, pod, "VolumeAttachment", obstacle->cause, obstacle->text);
    workload_schedule(ctx->control, pod->workload, ctx->view->now.boot_ms + RETRY_MS);
    return true;
}

/* Tries the binding again, on another node if the driver has rejected this one. */
static void retry_binding(const struct binder *binder)
{
    static const char reason[] = "the CSI driver cannot provision a volume for the node";
    struct control_pod *pod = binder->pod;
    workload_schedule(binder->ctx->control, pod->workload, binder->again_boot_ms);
    if (!binder->is_rejected)
        return;
    decline_pod(binder->ctx, pod, CAUSE_OTHER, bytes_of_string(reason), FAILED_HOLD_MS);
    pod_stop(binder->ctx, pod, reason);
}

bool volumes_prepare(const struct reconcile_context *ctx, struct control_workload *workload,
                     struct control_pod *pod, const struct model_workload *spec)
{
    struct binder binder = {.ctx = ctx, .waiter_uid = workload->uid, .pod = pod};
    const struct control_member *self = member_of(ctx->view, ctx->control->config.node);
    if (waits_for_predecessor(ctx, workload, pod, spec)) {
        report_waiting(ctx, pod, "VolumeInUse", CAUSE_NONE,
                       "the previous pod is still terminating on another node");
        workload_schedule(ctx->control, workload, ctx->view->now.boot_ms + RETRY_MS);
        return false;
    }
    if (!external_claims_admit(ctx, pod, spec))
        return false;
    /* Bind in name order, so that two pods with the same PVCs cannot each bind a different one. */
    for (size_t i = 0; i <= spec->claims_count && spec->claims_count > 0; i++) {
        struct volume_constraints place;
        struct model_binding binding;
        struct place_reason reason;
        const struct store_object *pvc =
            i < spec->claims_count ? volumes_pvc(ctx->view, spec, i, pod->ordinal) : NULL;
        if (pvc != NULL && volumes_binding(ctx->view, pvc, &binding))
            continue;
        volume_constraints(ctx->view, spec, pod->ordinal, &place);
        if (self != NULL && !volumes_allow(&place, self->record, &reason)) {
            pod_stop(ctx, pod, reason.text);
            return false;
        }
        if (i == spec->claims_count)
            break;
        if (place.leader != NULL) {
            /* The first PVC of a volume group is bound before all others, and decides the group's
             * node. Another node may win that binding, so stop here, and compute the constraints
             * again in the next reconciliation. */
            if (bind_pvc(&binder, place.leader))
                workload_schedule(ctx->control, workload, ctx->view->now.boot_ms);
            else
                retry_binding(&binder);
            return false;
        }
        if (pvc == NULL || !bind_pvc(&binder, pvc)) {
            retry_binding(&binder);
            return false;
        }
    }
    /* Check the drivers' limits again, because a PVC may just have been bound to an existing volume
     * of a CSI driver. */
    return external_claims_admit(ctx, pod, spec) && !waits_for_fencing(ctx, pod, spec) &&
           !waits_for_attachment(ctx, pod);
}
