#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "brain_internal.h"
#include "spec/changed.h"
#include "spec/kind.h"

static const enum store_verb store_verbs[] = {
    [BRAIN_CREATE] = STORE_CREATE,
    [BRAIN_REPLACE] = STORE_REPLACE,
    [BRAIN_APPLY] = STORE_APPLY,
    [BRAIN_DELETE] = STORE_DELETE,
};

/* Generates a unique UID from the node ID, generation, a counter and random bits (RFC 9562 5.4:
 * version 4). */
static void make_uid(struct brain *brain, uint8_t ret_uid[static 16])
{
    const uint64_t words[] = {brain->node, brain->config.self.generation, brain->uids_count++,
                              prng_next(&brain->prng)};
    uint64_t halves[2] = {hash64(words, sizeof(words), 3), hash64(words, sizeof(words), 4)};
    for (int i = 0; i < 16; i++)
        ret_uid[i] = (uint8_t)(halves[i / 8] >> (56 - 8 * (i % 8)));
    ret_uid[6] = (uint8_t)((ret_uid[6] & 0x0f) | 0x40);
    ret_uid[8] = (uint8_t)((ret_uid[8] & 0x3f) | 0x80);
}

void object_encode(const struct store_object *object, struct buf *payload)
{
    struct wire_object wire = {
        .key = {(const uint8_t *)object->key, strlen(object->key)},
        .version = object->version,
        .generation = object->generation,
        .created_wall_ms = object->created_wall_ms,
        .deleted = object->body.size_bytes == 0,
        .body = object->body,
    };
    memcpy(wire.uid, object->uid, sizeof(wire.uid));
    wire_object_encode(&wire, payload);
}

static void reply_error(struct brain *brain, uint64_t request, const struct error *error)
{
    effects_reply(brain->effects, request, error->code, (struct bytes){.data = NULL}, "%s",
                  error->message);
}

/* Replies once all writes so far are durable. Takes ownership of `payload`. */
static void reply_when_durable(struct brain *brain, uint64_t request, struct buf *payload)
{
    MEM_GROW(brain->replies, brain->replies_count, brain->replies_capacity);
    struct pending_reply *reply = &brain->replies[brain->replies_count++];
    reply->request = request;
    reply->sequence = brain->persist_sequence;
    size_t size_bytes = 0;
    reply->payload.data = buf_take(payload, &size_bytes);
    reply->payload.size_bytes = size_bytes;
}

void replies_release(struct brain *brain)
{
    size_t kept_count = 0;
    for (size_t i = 0; i < brain->replies_count; i++) {
        struct pending_reply *reply = &brain->replies[i];
        if (reply->sequence > brain->persisted_sequence) {
            brain->replies[kept_count++] = *reply;
            continue;
        }
        uint8_t *data = NULL;
        memcpy(&data, &reply->payload.data, sizeof(data));
        effects_reply(brain->effects, reply->request, ERROR_NONE, reply->payload, "%s", "");
        mem_free(data);
    }
    brain->replies_count = kept_count;
}

/* ---- deleting one pod of a workload: its node stops it, and the slot is filled again */

struct pod_search {
    struct bytes name;
    bool found;
    uint64_t node;
    uint8_t pod_uid[16];
};

static bool match_pod(void *context, const struct wire_claim *claim)
{
    struct pod_search *search = context;
    if (search->found || claim->pod_name.size_bytes != search->name.size_bytes ||
        memcmp(claim->pod_name.data, search->name.data, search->name.size_bytes) != 0)
        return true;
    search->found = true;
    search->node = claim->node;
    memcpy(search->pod_uid, claim->pod_uid, sizeof(search->pod_uid));
    return false;
}

/* Finds the pod with the key "pods/NAMESPACE/NAME" on any node. */
static bool find_pod(const struct brain *brain, const struct brain_request *request,
                     struct pod_search *ret_search)
{
    struct spec_key key;
    if (!spec_key_parse(request->key, &key) || key.kind != SPEC_KIND_POD)
        return false;
    *ret_search = (struct pod_search){.name = {(const uint8_t *)key.name, strlen(key.name)}};
    store_each_claim_like(brain->store, key.namespace_name, key.name, match_pod, ret_search);
    return ret_search->found;
}

/* Asks the pod's node to stop it. `record`, which may be empty, is delivered first. */
static void stop_pod(struct brain *brain, const struct pod_search *pod, uint32_t grace_ms,
                     struct bytes record)
{
    struct wire_evict evict = {.grace_ms = grace_ms};
    struct address address;
    memcpy(evict.pod_uid, pod->pod_uid, sizeof(evict.pod_uid));
    if (pod->node == brain->node) {
        struct control_view view = control_view_of(brain);
        struct control_output output = control_output_of(brain);
        (void)control_evict(brain->control, &view, evict.pod_uid, grace_ms, &output);
    } else if (swim_address(brain, pod->node, &address)) {
        struct buf payload = BUF_INIT;
        buf_append(&payload, record.data, record.size_bytes);
        wire_put_evict(&payload, &evict);
        effects_stream(brain->effects, pod->node, &address,
                       (struct bytes){payload.data, payload.size_bytes});
        buf_fini(&payload);
    }
}

static bool evict_awaited(struct brain *brain, const struct pod_search *pod)
{
    struct control_view view = control_view_of(brain);
    struct control_output output = control_output_of(brain);
    return control_evict_awaited(brain->control, &view, pod->node, pod->pod_uid, &output);
}

static bool evict_pod(struct brain *brain, const struct brain_request *request)
{
    struct pod_search pod;
    struct error error = ERROR_INIT;
    if (!find_pod(brain, request, &pod))
        return false;
    if (request->precondition_uid != NULL &&
        memcmp(request->precondition_uid, pod.pod_uid, sizeof(pod.pod_uid)) != 0) {
        (void)error_set(&error, ERROR_CONFLICT, "the pod with that name has a different UID");
        reply_error(brain, request->id, &error);
        return true;
    }
    if (!request->dry_run && !store_claim_is_awaited(brain->store, pod.node, pod.pod_uid)) {
        stop_pod(brain, &pod, request->grace_ms, (struct bytes){.data = NULL});
    } else if (!request->dry_run && !evict_awaited(brain, &pod)) {
        (void)error_set(&error, ERROR_UNAVAILABLE,
                        "the pod's node is unreachable, and this node cannot record the deletion; "
                        "see shoal status");
        reply_error(brain, request->id, &error);
        return true;
    }
    effects_reply(brain->effects, request->id, ERROR_NONE, (struct bytes){.data = NULL}, "%s", "");
    return true;
}

/* Stops a Pod that is deleted with an explicit grace period. Its node gets the deletion in the same
 * message, or it would start the pod again. */
static void hurry_pod(struct brain *brain, const struct brain_request *request,
                      const struct store_change *change)
{
    struct pod_search pod;
    struct buf record = BUF_INIT;
    if (request->verb != BRAIN_DELETE || request->grace_ms == 0 || !find_pod(brain, request, &pod))
        return;
    if (change->record != 0)
        store_put_record(brain->store, change, &record);
    stop_pod(brain, &pod, request->grace_ms, (struct bytes){record.data, record.size_bytes});
    buf_fini(&record);
}

static bool full(const struct brain *brain, const struct brain_request *request,
                 struct error *error)
{
    bool needs_others = request->ack == BRAIN_ACK_MAJORITY || request->ack == BRAIN_ACK_ALL;
    if (brain->replies_count < REPLIES_MAX && !(needs_others && acks_full(brain)))
        return false;
    (void)error_set(error, ERROR_LIMIT, "%d writes are already waiting for the disk; try again",
                    REPLIES_MAX);
    return true;
}

/* ---- the key ring */

static bool is_about_keys(enum brain_verb verb)
{
    return verb == BRAIN_KEY_INSTALL || verb == BRAIN_KEY_USE || verb == BRAIN_KEY_REMOVE;
}

static void change_keys(struct brain *brain, const struct brain_request *request)
{
    struct error error = ERROR_INIT;
    struct buf nothing = BUF_INIT;
    if (full(brain, request, &error) || keys_change(brain, request, &error) < 0) {
        reply_error(brain, request->id, &error);
        return;
    }
    reply_when_durable(brain, request->id, &nothing);
    replies_release(brain);
}

/* ---- writes */

/* Waits until peers have the written version, or the existing one if nothing changed. */
static void wait_for_others(struct brain *brain, const struct brain_request *request,
                            const struct store_change *change, struct buf *payload)
{
    struct buf record = BUF_INIT;
    if (change->record != 0)
        store_put_record(brain->store, change, &record);
    else
        store_put_current(brain->store, request->key, &record);
    acks_add(brain, request, payload, &record);
    buf_fini(&record);
}

static void disown(struct brain *brain, const char *key, const uint8_t uid[static 16])
{
    struct control_view view = control_view_of(brain);
    struct control_output output = control_output_of(brain);
    control_disown(brain->control, &view, key, uid, &output);
}

void request_take(struct brain *brain, const struct brain_request *request)
{
    ASSERT(request->id != 0);
    bool needs_state = request->verb != BRAIN_LEAVE && request->verb != BRAIN_REGISTER;
    if (brain->bootstrap.pending && needs_state) {
        effects_reply(brain->effects, request->id, ERROR_UNAVAILABLE, (struct bytes){.data = NULL},
                      "%s", BRAIN_UNSYNCHRONIZED_MESSAGE);
        return;
    }
    if (is_about_keys(request->verb)) {
        change_keys(brain, request);
        return;
    }
    if (request->verb == BRAIN_REGISTER) {
        strong_request(brain, request);
        return;
    }
    if (request->verb == BRAIN_LEAVE) {
        leaving_begin(brain, request);
        return;
    }
    struct error error = ERROR_INIT;
    const struct store_object *current = store_raw_object(brain->store, request->key);
    if (held_take(brain, request, current))
        return;
    if (request->verb == BRAIN_DELETE && current == NULL && evict_pod(brain, request))
        return;
    if (full(brain, request, &error)) {
        reply_error(brain, request->id, &error);
        return;
    }
    struct store_request write = {
        .verb = store_verbs[request->verb],
        .key = request->key,
        .body = request->body,
        .spec_changed = current != NULL && request->verb != BRAIN_DELETE &&
                        spec_changed(current->body, request->body),
        .precondition_hlc = request->precondition_hlc,
        .precondition_uid = request->precondition_uid,
        .dry_run = request->dry_run,
    };
    struct store_change change;
    struct buf body = BUF_INIT;
    make_uid(brain, write.new_uid);
    bool written =
        deletion_shape(brain, current, request->foreground, &write, &body, &error) == 0 &&
        store_write(brain->store, brain->now, &write, &change, &error) == 0;
    if (!written) {
        buf_fini(&body);
        reply_error(brain, request->id, &error);
        return;
    }
    struct buf payload = BUF_INIT;
    const struct store_object *result =
        write.verb == STORE_DELETE && change.before != NULL ? change.before : change.object;
    if (result != NULL) {
        struct store_object last = *result;
        if (request->verb != BRAIN_DELETE && write.verb == STORE_DELETE)
            /* Return the body as the client wrote it. */
            last.body = (struct bytes){body.data, body.size_bytes};
        object_encode(&last, &payload);
    }
    if (!request->dry_run) {
        uint8_t uid[16] = {0};
        if (result != NULL)
            memcpy(uid, result->uid, sizeof(uid));
        brain->takes_write = true;
        record_changed(brain, &change);
        brain->takes_write = false;
        if (request->orphans)
            disown(brain, request->key, uid);
        control_submitted(brain->control, uid, brain->now.boot_ms);
        hurry_pod(brain, request, &change);
    }
    if (request->ack != BRAIN_ACK_LOCAL && !request->dry_run && !acks_full(brain))
        wait_for_others(brain, request, &change, &payload);
    else
        reply_when_durable(brain, request->id, &payload);
    buf_fini(&body);
    replies_release(brain);
}
