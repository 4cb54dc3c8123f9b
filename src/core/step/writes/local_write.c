/* Turns a request into a write of this node's store or the eviction of a pod, and replies. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/memory.h"
#include "model/kind.h"
#include "model/object/generation.h"
#include "model/object/owner.h"
#include "shoal/finished.h"
#include "src/core/step/controllers.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/records/deletion_scope.h"
#include "src/core/step/records/feature_gates.h"
#include "src/core/step/records/pod_objects.h"
#include "src/core/step/records/records.h"
#include "src/core/step/writes/commits.h"
#include "src/core/step/writes/writes.h"

static const enum store_verb store_verbs[] = {
    [CORE_CREATE] = STORE_CREATE,
    [CORE_REPLACE] = STORE_REPLACE,
    [CORE_APPLY] = STORE_APPLY,
    [CORE_DELETE] = STORE_DELETE,
};

/* Generates a unique UID from the node ID, generation, a counter and random bits. */
static void generate_uid(struct core *core, uint8_t ret_uid[static 16])
{
    const uint64_t words[] = {core->node, core->config.self.generation, core->uids_count++,
                              prng_next(&core->prng)};
    model_uid_generate(words, 3, ret_uid);
}

void request_reply_error(struct core *core, uint64_t request, const struct error *error)
{
    effects_reply(core->effects, request, error->code, (struct bytes){.data = NULL}, "%s",
                  error->message);
}

void reply_when_durable(struct core *core, uint64_t request, struct buf *payload)
{
    MEM_GROW(core->replies, core->replies_count, core->replies_capacity);
    struct pending_reply *reply = &core->replies[core->replies_count++];
    reply->request = request;
    reply->sequence = core->persist_sequence;
    size_t size_bytes = 0;
    reply->payload.data = buf_take(payload, &size_bytes);
    reply->payload.size_bytes = size_bytes;
}

void replies_release(struct core *core)
{
    size_t kept_count = 0;
    for (size_t i = 0; i < core->replies_count; i++) {
        struct pending_reply *reply = &core->replies[i];
        if (reply->sequence > core->persisted_sequence) {
            core->replies[kept_count++] = *reply;
            continue;
        }
        uint8_t *data = NULL;
        memcpy(&data, &reply->payload.data, sizeof(data));
        commits_reply(core, reply->request, ERROR_NONE, reply->payload, "");
        mem_free(data);
    }
    core->replies_count = kept_count;
}

/* ---- Deleting one pod of a workload: its node stops it, and the slot is filled again */

static bool match_pod(void *context, const struct wire_assignment *assignment)
{
    struct pod_search *search = context;
    if (search->found || !bytes_equal(assignment->pod_name, search->name) ||
        core_pod_is_deleted(search->core, assignment))
        return true;
    search->found = true;
    search->is_of_workload = !bytes_have_prefix(assignment->workload_key, "pods/");
    search->node = assignment->node;
    ARRAY_COPY(search->pod_uid, assignment->pod_uid);
    ARRAY_COPY(search->workload_uid, assignment->slot.workload_uid);
    return false;
}

bool request_find_pod(const struct core *core, const struct core_request *request,
                      struct pod_search *ret_search)
{
    struct model_key key;
    if (!model_key_parse(request->key, &key) || !model_kind_info(key.kind)->standalone)
        return false;
    *ret_search = (struct pod_search){.core = core, .name = bytes_of_string(key.name)};
    store_each_assignment_by_name(core->store, key.namespace_name, key.name, match_pod, ret_search);
    return ret_search->found;
}

void request_stop_pod(struct core *core, const struct pod_search *pod,
                      const struct core_request *request, struct bytes record)
{
    struct wire_evict evict = {.grace_ms = request->grace_ms, .evicts = request->evicts};
    struct address address;
    ARRAY_COPY(evict.pod_uid, pod->pod_uid);
    if (pod->node == core->node) {
        struct control_view view = control_view_of(core);
        (void)control_evict(core->control, &view, &evict, &core->control_output);
    } else if (swim_address(core, pod->node, &address)) {
        struct buf payload = BUF_INIT;
        buf_append_bytes(&payload, record);
        wire_put_evict(&payload, &evict);
        path_send(core, pod->node, &address, MEMBER_VIA_STREAM, bytes_of_buf(&payload));
        buf_fini(&payload);
    }
}

bool request_pod_is_unreachable(const struct core *core, const struct pod_search *pod)
{
    const struct wire_assignment *assignment =
        store_assignment(core->store, pod->node, pod->pod_uid);
    return store_assignment_is_awaited(core->store, pod->node, pod->pod_uid) ||
           (assignment != NULL && pod_is_left_behind(core, assignment));
}

bool request_evict_unreachable(struct core *core, const struct pod_search *pod)
{
    struct control_view view = control_view_of(core);
    return control_evict_unreachable(core->control, &view, pod->node, pod->pod_uid,
                                     &core->control_output);
}

bool request_evict_pod(struct core *core, const struct core_request *request)
{
    struct pod_search pod;
    struct error error = ERROR_INIT;
    if (!request_find_pod(core, request, &pod))
        return false;
    /* A standalone Pod is still shown while it terminates, although its object is gone. */
    if (request->precondition_uid != NULL && !ARRAY_EQUAL(pod.pod_uid, request->precondition_uid) &&
        (pod.is_of_workload || !ARRAY_EQUAL(pod.workload_uid, request->precondition_uid))) {
        error_set(
            &error, ERROR_CONFLICT,
            "cannot evict the pod: its UID differs from the UID in the request's precondition");
        request_reply_error(core, request->id, &error);
        return true;
    }
    if (!request->dry_run && !request_pod_is_unreachable(core, &pod)) {
        request_stop_pod(core, &pod, request, (struct bytes){.data = NULL});
        /* After a crash, the next agent would adopt the pod unless its stop is on the disk. */
        if (pod.node == core->node && core->replies_count < REPLIES_MAX) {
            struct buf payload = BUF_INIT;
            reply_when_durable(core, request->id, &payload);
            replies_release(core);
            return true;
        }
    } else if (!request->dry_run && !request_evict_unreachable(core, &pod)) {
        error_set(&error, ERROR_UNAVAILABLE,
                  "the pod's node is unreachable, and this node cannot record the deletion; "
                  "see shoal status");
        request_reply_error(core, request->id, &error);
        return true;
    }
    effects_reply(core->effects, request->id, ERROR_NONE, (struct bytes){.data = NULL}, "%s", "");
    return true;
}

/* Stops a Pod that is evicted, or deleted with an explicit grace period. The same message carries
 * the deletion, so that the node does not start the pod again. */
static void stop_deleted_pod(struct core *core, const struct core_request *request,
                             struct bytes record)
{
    struct pod_search pod;
    if (request->verb != CORE_DELETE || !request_find_pod(core, request, &pod))
        return;
    if (pod.is_of_workload && store_assignment_is_awaited(core->store, pod.node, pod.pod_uid))
        (void)request_evict_unreachable(core, &pod);
    else if (request->grace_ms != 0 || request->evicts)
        request_stop_pod(core, &pod, request, record);
}

bool request_queue_is_full(const struct core *core, const struct core_request *request,
                           struct error *error)
{
    bool needs_others = request->ack == CORE_ACK_MAJORITY || request->ack == CORE_ACK_ALL;
    if (core->replies_count < REPLIES_MAX && !(needs_others && acks_full(core)))
        return false;
    error_set(error, ERROR_LIMIT, "%d writes are already waiting for the disk; try again",
              REPLIES_MAX);
    return true;
}

/* ---- Writes */

static void disown(struct core *core, const char *key, const uint8_t uid[static 16])
{
    struct control_view view = control_view_of(core);
    control_disown(core->control, &view, key, uid, &core->control_output);
}

bool request_has_old_companion(const struct core *core, const struct core_request *request)
{
    return request->companion_key != NULL &&
           store_has_changed_since(core->store, request->companion_key, request->companion_hlc);
}

bool request_is_outdated(const struct core *core, const struct core_request *request)
{
    const struct store_object *current = store_raw_object(core->store, request->key);
    return request_has_old_companion(core, request) ||
           (request->has_base && request->base_hlc != (current != NULL ? current->version.hlc : 0));
}

/* Returns true if no user made the request. The core's controllers use their own range of request
 * IDs. The controllers in the agent and the API server do not, but they write kinds that users
 * cannot. */
static bool is_by_controller(const struct core_request *request)
{
    const struct model_kind_info *kind = model_key_kind(request->key);
    return request->id > SUBMISSION_ID_BASE || (kind != NULL && !kind->writable);
}

int request_check_features(const struct core *core, const struct core_request *request,
                           struct error *error)
{
    struct store_request write = {
        .verb = store_verbs[request->verb], .key = request->key, .body = request->body};
    return features_stamp(core, !is_by_controller(request), &write, error);
}

int request_prepare(struct core *core, const struct core_request *request,
                    struct store_request *ret_write, struct buf *body, struct error *error)
{
    const struct store_object *current = store_raw_object(core->store, request->key);
    if (request_is_outdated(core, request))
        return error_set(error, ERROR_CONFLICT, CONFLICT_MESSAGE);
    *ret_write = (struct store_request){
        .verb = store_verbs[request->verb],
        .key = request->key,
        .body = request->body,
        .spec_changed = current != NULL && request->verb != CORE_DELETE &&
                        model_changed(current->body, request->body),
        .precondition_hlc = request->precondition_hlc,
        .precondition_uid = request->precondition_uid,
        .is_reissue = request->is_reissue,
        .dry_run = request->dry_run,
        .orphans = request->orphans,
        .by_controller = is_by_controller(request),
    };
    generate_uid(core, ret_write->new_uid);
    if (request->has_new_uid)
        ARRAY_COPY(ret_write->new_uid, request->new_uid);
    pods_choose_uid(ret_write);
    ret_write->uses_reserve = capacity_grants_reserve(ret_write);
    deletion_scope_set(core, NULL, ret_write);
    if (!pods_mark_orphaning(core, current, request, ret_write, body) &&
        deletion_apply_finalizers(core, current, request->foreground, ret_write, body, error) < 0)
        return -1;
    return features_stamp(core, !ret_write->by_controller && request->verb != CORE_DELETE,
                          ret_write, error);
}

void request_put_deleted(const struct core_request *request, const struct store_object *deleted,
                         const struct buf *body, struct buf *payload)
{
    struct store_object last = *deleted;
    if (request->verb != CORE_DELETE)
        /* This update became a deletion, so return the body that the client wrote. */
        last.body = bytes_of_buf(body);
    object_encode(&last, payload);
}

void request_follow_up(struct core *core, const struct core_request *request,
                       const uint8_t uid[static 16], struct bytes record)
{
    /* A workload keeps its dependents until the garbage collector has orphaned its pods. */
    if (request->orphans && !pods_can_be_orphaned(store_object(core->store, request->key)))
        disown(core, request->key, uid);
    stop_deleted_pod(core, request, record);
}

void request_publish(struct core *core, const struct core_request *request,
                     const struct store_change *change, const uint8_t uid[static 16], uint64_t hlc,
                     struct bytes record)
{
    core->takes_write = true;
    record_changed(core, change);
    if (request->verb == CORE_DELETE)
        deletion_scope_discard_duplicates(core, request->key, uid, hlc);
    core->takes_write = false;
    control_submitted(core->control, uid, core->now.boot_ms);
    request_follow_up(core, request, uid, record);
}

void request_acknowledge(struct core *core, const struct core_request *request, struct buf *payload,
                         const struct buf *record, bool is_decided)
{
    if (request->ack != CORE_ACK_LOCAL && !request->dry_run && !acks_full(core))
        acks_add(core, request, payload, record, is_decided);
    else
        reply_when_durable(core, request->id, payload);
    replies_release(core);
}

void request_write_locally(struct core *core, const struct core_request *request)
{
    struct error error = ERROR_INIT;
    struct store_request write;
    struct store_change change;
    struct buf body = BUF_INIT, payload = BUF_INIT, record = BUF_INIT;
    uint8_t uid[16] = {0};
    if (request_queue_is_full(core, request, &error) ||
        request_prepare(core, request, &write, &body, &error) < 0 ||
        store_write(core->store, core->now, &write, &change, &error) < 0) {
        buf_fini(&body);
        request_reply_error(core, request->id, &error);
        return;
    }
    bool deletes = write.verb == STORE_DELETE && change.before != NULL;
    const struct store_object *result = deletes ? change.before : change.object;
    if (deletes)
        request_put_deleted(request, result, &body, &payload);
    else if (result != NULL)
        object_encode(result, &payload);
    if (result != NULL)
        ARRAY_COPY(uid, result->uid);
    /* Peers confirm the written version, or the existing one if nothing changed. */
    if (change.record != 0)
        store_put_record(core->store, &change, &record);
    else if (!request->dry_run)
        store_put_current(core->store, request->key, &record);
    if (!request->dry_run)
        request_publish(core, request, &change, uid, core_hlc(core), bytes_of_buf(&record));
    request_acknowledge(core, request, &payload, &record, false);
    buf_fini(&record);
    buf_fini(&body);
}
