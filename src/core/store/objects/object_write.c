/* Local object writes: checks the request's preconditions, builds the next version, and merges
 * it. */
#include "src/core/store/objects/entries.h"

#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/error.h"
#include "base/minmax.h"
#include "base/text.h"
#include "src/core/store/objects/expired_tombstones.h"
#include "store/proposals.h"
#include "store/quarantine.h"
#include "store/revision.h"

static int check_request(const struct store_request *request, struct error *error)
{
    size_t key_bytes = strlen(request->key);
    if (key_bytes == 0 || key_bytes > WIRE_OBJECT_KEY_BYTES_MAX)
        return error_set(error, ERROR_INVALID, "the object's name must be 1 to %d bytes long",
                         WIRE_OBJECT_KEY_BYTES_MAX);
    if (request->body.size_bytes > WIRE_OBJECT_BODY_BYTES_MAX)
        return error_set(error, ERROR_LIMIT, "%s is too large: %zu bytes; the limit is %d",
                         request->key, request->body.size_bytes, WIRE_OBJECT_BODY_BYTES_MAX);
    return 0;
}

static int check_clock(const struct store *store, struct error *error)
{
    if (store->clock.unverified)
        return error_set(error, ERROR_UNAVAILABLE,
                         "this node is still comparing its clock with other nodes; try again");
    return 0;
}

void store_limit_writes(struct store *store, size_t objects_max)
{
    store->cluster_objects_max = objects_max;
}

size_t store_objects_count(const struct store *store)
{
    return store->entries_by_uid.count;
}

static int check_preconditions(const struct store_request *request, const struct version *current,
                               struct error *error)
{
    if (current == NULL) {
        if (request->verb == STORE_REPLACE || request->verb == STORE_DELETE)
            return error_set(error, ERROR_NOT_FOUND, "%s not found", request->key);
        if (request->precondition_hlc != 0 || request->precondition_uid != NULL)
            return error_set(error, ERROR_CONFLICT, "%s does not exist", request->key);
        return 0;
    }
    uint64_t hlc = current->view.version.hlc;
    if (request->verb == STORE_CREATE)
        return error_set(error, ERROR_EXISTS, "%s already exists", request->key);
    if (request->precondition_hlc != 0 && !revision_matches(request->precondition_hlc, hlc))
        return error_set(error, ERROR_CONFLICT, CONFLICT_MESSAGE);
    if (request->precondition_uid != NULL &&
        memcmp(request->precondition_uid, current->view.uid, 16) != 0)
        return error_set(error, ERROR_CONFLICT, "%s has been re-created with a different UID",
                         request->key);
    return 0;
}

static bool same_body(const struct store_request *request, const struct version *current)
{
    return request->body.size_bytes == current->view.body.size_bytes &&
           (request->body.size_bytes == 0 ||
            memcmp(request->body.data, current->view.body.data, request->body.size_bytes) == 0);
}

/* Returns a new object's creation time. Normally this is the version's time, which keeps causal
 * order despite clock skew. If that is far in the future, it is the wall clock, so that timers
 * based on creation are not delayed. A PVC always gets the version's time, because volume retention
 * compares it with deletions. */
static wall_ms_t creation_wall_ms(const char *key, uint64_t hlc, struct instant now)
{
    static const char pvc_prefix[] = "persistentvolumeclaims/";
    bool is_pvc = string_has_prefix(key, pvc_prefix);
    return !is_pvc && hlc_is_future(hlc_wall_ms(hlc), now.wall_ms) ? now.wall_ms : hlc_wall_ms(hlc);
}

/* Sets the `namespace_uid` of a live version. It never changes after the UID was created. */
static void stamp_namespace(const struct store *store, const struct store_request *request,
                            struct store_proposal *proposal)
{
    uint32_t id = entry_find(store, request->key, proposal->record.uid);
    const uint8_t *uid = request->namespace_uid;
    if (id != INDEX_NONE) {
        const struct version *head = entry_at(store, id)->head;
        uid = head->has_namespace ? head->namespace_uid : NULL;
    }
    if (uid == NULL)
        return;
    ARRAY_COPY(proposal->namespace_uid, uid);
    proposal->record.namespace_uid =
        (struct bytes){proposal->namespace_uid, sizeof(proposal->namespace_uid)};
}

/* Marks the record as a reissue of `current`. It has the same content under a later clock, and
 * would otherwise undo a concurrent write that really changed the object. A reissue ranks only as
 * high as its original, so that write still prevails (proto/state.md 3.12). */
static void stamp_reissue(const struct version *current, struct wire_object *record)
{
    record->has_original = true;
    record->original = object_version_original(current);
    record->by_controller = current->by_controller;
}

/* Returns the deletion mark of the next version. Deleting an object with finalizers only marks it,
 * and every later version of that UID repeats the mark. A mark that orphans the dependents is never
 * weakened, so that a second, ordinary deletion cannot remove them after all. */
static enum wire_deletion_mark next_mark(const struct store_request *request,
                                         const struct version *before)
{
    bool keeps_uid = before != NULL && !before->deleted && request->reinstated_wall_ms == 0;
    return keeps_uid && before->mark > request->mark ? (enum wire_deletion_mark)before->mark
                                                     : request->mark;
}

/* Builds the version that follows `before`, which is the current version, the last tombstone, or
 * NULL. */
static struct wire_object next_version(struct store *store, struct instant now,
                                       const struct store_request *request,
                                       const struct version *before)
{
    struct wire_object object;
    wire_object_init(&object);
    object.key = bytes_of_string(request->key);
    const wall_ms_t time_ms = max_u64(hlc_time_ms(&store->hlc, now), request->touch_wall_ms);
    object.version =
        (struct wire_version){.hlc = hlc_next(&store->hlc, time_ms), .node = store->config.node};
    if (before != NULL) {
        ASSERT(object.version.hlc > before->view.version.hlc);
        object.precedence = before->precedence;
        object.has_parent = true;
        object.parent = (struct wire_version){.hlc = before->view.version.hlc,
                                              .node = before->view.version.node};
    }
    if (before == NULL || before->deleted) {
        ARRAY_COPY(object.uid, request->new_uid);
        object.generation = 1;
        object.created_wall_ms = creation_wall_ms(request->key, object.version.hlc, now);
    } else {
        ARRAY_COPY(object.uid, before->view.uid);
        object.generation = before->view.generation + (request->spec_changed ? 1 : 0);
        object.created_wall_ms = before->view.created_wall_ms;
    }
    if (request->reinstated_wall_ms != 0) {
        ARRAY_COPY(object.uid, request->new_uid);
        if (request->reinstated_wall_ms <= hlc_wall_ms(object.version.hlc))
            object.created_wall_ms = request->reinstated_wall_ms;
    }
    object.by_controller = request->by_controller || request->no_client;
    object.deleted = request->verb == STORE_DELETE;
    enum wire_deletion_mark mark = next_mark(request, before);
    if (object.deleted) {
        object.scope = request->scope;
        if (request->orphans || mark == WIRE_DELETION_MARK_ORPHANS)
            object.generation = GENERATION_ORPHANING;
        else if (request->retains_pvcs)
            object.generation = GENERATION_RETAINING;
    } else {
        object.mark = mark;
        object.body = request->body;
    }
    return object;
}

static void unchanged(struct store *store, const struct version *current,
                      struct store_change *ret_change)
{
    store_begin(store);
    *ret_change = store_change_of(WIRE_MESSAGE_OBJECT);
    ret_change->verdict = STORE_DUPLICATE;
    if (current != NULL) {
        ret_change->key = current->view.key;
        ret_change->object = ret_change->before = &current->view;
    }
}

int store_propose(struct store *store, struct instant now, const struct store_request *request,
                  struct store_proposal *ret_proposal, struct error *error)
{
    struct version *before = persist_primary(store, request->key);
    struct version *current = before != NULL && !before->deleted ? before : NULL;
    if (check_request(request, error) != 0 || check_clock(store, error) != 0 ||
        check_preconditions(request, current, error) != 0)
        return -1;
    /* The request may have been built from the current body, which may be backed by the disk. Check
     * that the disk has not corrupted it, or the damage would be replicated as a new version. */
    if (current != NULL)
        store_verify_body(store, current->view.body);
    bool keeps_uid = current != NULL && request->reinstated_wall_ms == 0;
    if (!keeps_uid && store_has_tombstone(store, request->key, request->new_uid))
        return error_set(error, ERROR_INVALID, "%s: cannot reuse the UID of a deleted object",
                         request->key);
    bool is_unchanged = keeps_uid && request->verb != STORE_DELETE && same_body(request, current);
    if (request->dry_run || (is_unchanged && request->touch_wall_ms == 0)) {
        ret_proposal->changes = false;
        return 0;
    }
    if (budgets_check(store, request, current, error) != 0)
        return -1;
    ret_proposal->changes = true;
    ret_proposal->record = next_version(store, now, request, before);
    if (is_unchanged || (keeps_uid && request->is_reissue))
        stamp_reissue(current, &ret_proposal->record);
    if (keeps_uid && request->verb != STORE_DELETE)
        ret_proposal->record.creator = object_version_creator(current);
    if (request->verb != STORE_DELETE) {
        stamp_namespace(store, request, ret_proposal);
        ret_proposal->record.schema = (uint8_t)(is_unchanged ? current->schema : request->schema);
    }
    if (keeps_uid && !store_is_quarantined(store, &current->view.version))
        kept_ports_stamp(store, current, object_version_ports(current), &ret_proposal->record,
                         ret_proposal->ports);
    serials_stamp(store, current, &ret_proposal->record, ret_proposal->other_serials);
    if (wire_object_validate(&ret_proposal->record) != WIRE_OK)
        return error_set(error, ERROR_INVALID, "cannot store %s: the object is invalid",
                         request->key);
    store->next_serial.number += current == NULL;
    return 0;
}

int store_accept(struct store *store, struct instant now, const struct wire_object *record,
                 struct store_change *ret_change, struct error *error)
{
    struct store_change change;
    enum store_verdict verdict = store_put_object(store, now, record, STORE_LOCAL, &change);
    int key_bytes = (int)record->key.size_bytes;
    const char *key = (const char *)record->key.data;
    if (verdict == STORE_LIMIT)
        return error_set(error, ERROR_LIMIT,
                         "%.*s: the cluster has reached its limit of %zu objects or %zu bytes",
                         key_bytes, key, store->config.objects_max, store->config.total_bytes_max);
    if (verdict == STORE_INVALID || verdict == STORE_AHEAD)
        return error_set(error, ERROR_INVALID, "cannot store %.*s: the object is invalid",
                         key_bytes, key);
    *ret_change = change;
    return 0;
}

int store_write(struct store *store, struct instant now, const struct store_request *request,
                struct store_change *ret_change, struct error *error)
{
    struct store_proposal proposal;
    uint64_t serial_number = store->next_serial.number;
    if (store_propose(store, now, request, &proposal, error) != 0)
        return -1;
    if (!proposal.changes) {
        unchanged(store, entry_current(store, request->key), ret_change);
        return 0;
    }
    if (store_accept(store, now, &proposal.record, ret_change, error) != 0) {
        /* The write has failed, so no other node has seen its serial, and the next creation can use
         * it. */
        store->next_serial.number = serial_number;
        return -1;
    }
    /* A local write is newer than all stored versions. */
    ASSERT(ret_change->verdict == STORE_NEW || ret_change->verdict == STORE_REPLACED);
    return 0;
}

bool store_discard_duplicate(struct store *store, struct instant now, const char *key,
                             const uint8_t uid[static 16], uint64_t hlc,
                             struct store_change *ret_change)
{
    const struct store_request request = {
        .verb = STORE_DELETE, .key = key, .scope = WIRE_TOMBSTONE_SCOPE_DUPLICATE};
    uint8_t other_serials[WIRE_OBJECT_OTHER_SERIALS_BYTES_MAX];
    uint32_t ids[UIDS_MAX];
    size_t count = entry_live(store, key, ids);
    for (size_t i = 0; i < count; i++) {
        const struct version *head = entry_at(store, ids[i])->head;
        if (head->view.version.hlc > hlc || memcmp(head->view.uid, uid, 16) == 0)
            continue;
        struct wire_object record = next_version(store, now, &request, head);
        serials_stamp(store, head, &record, other_serials);
        return store_put_object(store, now, &record, STORE_LOCAL, ret_change) == STORE_REPLACED;
    }
    return false;
}
