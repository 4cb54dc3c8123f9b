/* The last stages of a write: the review, the commit and the response. */
#include <string.h>

#include "api/vault.h"
#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/generation.h"
#include "model/object/reseal.h"
#include "model/object/revision.h"
#include "model/object/status_register.h"
#include "model/pod/mirror.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/token_creators.h"
#include "src/api/auth/trust.h"
#include "src/api/custom/conversion.h"
#include "src/api/events/recorder.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/majority/access_confirmation.h"
#include "src/api/request/failures.h"
#include "src/api/request/media_types.h"
#include "src/api/status/status.h"
#include "src/api/strategies/strategies.h"
#include "src/api/watch/flush.h"
#include "src/api/write/delete.h"
#include "src/api/write/quarantine.h"
#include "src/api/write/quota_coordinator.h"
#include "src/api/write/write.h"

/* ---- The response */

/* Returns the object as clients read it, for kinds with a `find` hook. Otherwise returns NULL. */
static json_t *find_presented(const struct write *write)
{
    struct model_key key;
    const struct api_kind *kind = api_kind(write->path.kind);
    if (kind->find == NULL || write->core_request.dry_run ||
        write->core_request.verb == CORE_DELETE || !model_key_parse(write->key, &key))
        return NULL;
    return kind->find(write->api, key.namespace_name, key.name);
}

/* Completes `json`, the deleted object, which it consumes. */
static json_t *show_deleted(const struct write *write, json_t *json)
{
    /* A pod's object lacks its node and status. It is better only if it is newer. */
    if (write->response != NULL && field_at(json, "metadata.deletionTimestamp") == NULL)
        (void)write_keep(&json, json_incref(write->response));
    else if (write->response != NULL)
        json_object_set(json, "status", json_object_get(write->response, "status"));
    if (write->core_request.dry_run || !write->path.kind->defines_namespace)
        delete_show_started(write->api, write->path.kind, write->core_request.grace_ms, json);
    return json;
}

/* Takes ownership of `json`, the object that results. `result` is the header Shoal-Result. */
static void respond_result(const struct write *write, const char *result, int status, json_t *json)
{
    const struct model_kind_info *kind = write->path.kind;
    const bool deletes = write->core_request.verb == CORE_DELETE;
    respond_header(write->request, "Shoal-Result", deletes ? "deleted" : result);
    json = view_in_version(view_old_version(write->request, kind),
                           deletes ? show_deleted(write, json) : json);
    if (write->present != NULL)
        json = deletes && kind->is_custom ? delete_status_of(kind, json) : write->present(json);
    conversion_respond(write->request, kind,
                       write->present == created_status ? 201
                       : deletes                        ? 200
                                                        : status,
                       json, respond_json);
}

static void respond_object(const struct write *write, const struct store_object *object,
                           bool is_same)
{
    const bool dry_run = write->core_request.dry_run;
    const bool deletes = write->core_request.verb == CORE_DELETE;
    const bool is_created = write->core_request.base_hlc == 0 && !write->is_first_store;
    json_t *json = find_presented(write);
    if (json == NULL)
        json = (media_types_prefer_protobuf(write->request) ? present_object : present_folded)(
            write->api, object, write->path.kind);
    if (dry_run && !deletes)
        computed_fields_add(write->api, &write->path, json);
    if (dry_run && is_created)
        json_object_del(json_object_get(json, "metadata"), "resourceVersion");
    if (!dry_run && !deletes)
        quarantine_warn(write->request, json);
    if (!dry_run)
        changes_served(write->request, write->path.kind, (struct presented){.tree = json});
    /* In Kubernetes, a controller raises the number later. Terraform fails if a write does. */
    if (write->revision_before != 0)
        json_object_set_new(field_at(json, "metadata.annotations"), MODEL_ANNOTATION_REVISION,
                            json_sprintf("%ld", write->revision_before));
    respond_result(write,
                   is_created ? "created"
                   : is_same  ? "unchanged"
                              : "configured",
                   is_created ? 201 : 200, json);
}

static void respond_stored(const struct write *write)
{
    struct wire_arena arena;
    struct wire_object object;
    wire_arena_init(&arena, (size_t)1 << 20);
    if (wire_object_decode(write->outcome->object, &arena, &object) != WIRE_OK) {
        respond_success(write->request);
    } else {
        memo_auto_t memo = {.pool = NULL};
        struct store_object view = {
            .memo = &memo,
            .key = write->key,
            .version = object.version,
            .generation = object.generation,
            .created_wall_ms = object.created_wall_ms,
            .body = object.body,
        };
        ARRAY_COPY(view.uid, object.uid);
        if (write->core_request.verb != CORE_DELETE && !quarantine_shows_raw(write->api, &view))
            record_user_write(write->api, write->path.kind, &view, write->replicas_before);
        respond_object(write, &view, object.version.hlc == write->core_request.base_hlc);
    }
    wire_arena_fini(&arena);
}

/* Responds to a dry run with the result that the write would have had on the current object. */
static void respond_dry_run(const struct write *write)
{
    struct api *api = write->api;
    memo_auto_t memo = {.pool = NULL};
    struct store_object view = {.created_wall_ms = api_now(api).wall_ms};
    const bool exists = core_raw_object(api->host.core, write->key, &view);
    const struct bytes body = write->core_request.body;
    const bool is_same = exists && bytes_equal(view.body, body);
    view.key = write->key;
    if (!exists)
        ARRAY_COPY(view.uid, write->core_request.new_uid);
    if (write->core_request.verb != CORE_DELETE) {
        view.generation += !exists || model_changed(view.body, body);
        view.body = body;
        view.memo = &memo;
    }
    respond_object(write, &view, is_same);
}

static bool respond_committed(struct write *write)
{
    if (write->respond != NULL)
        return write->respond(write);
    if (write->core_request.dry_run)
        respond_dry_run(write);
    else if (write->outcome->object.size_bytes > 0)
        respond_stored(write);
    else if (write->response != NULL) /* The deleted pod had no object. */
        respond_result(write, "deleted", 200, NULL);
    else if (write->present == created_status)
        respond_json(write->request, 201, created_status(NULL));
    else
        respond_success(write->request);
    return true;
}

/* ---- The commit */

/* Returns the version of `key` on this node, or 0 if there is no such object. */
static uint64_t current_hlc(const struct api *api, const char *key)
{
    struct store_object current;
    return key != NULL && core_raw_object(api->host.core, key, &current) ? current.version.hlc : 0;
}

/* Returns true if the write failed because it was derived from an outdated version. This node has
 * merged the newer one by now. */
static bool was_outdated(const struct write *write, enum error_code code)
{
    const struct api *api = write->api;
    return code == ERROR_CONFLICT &&
           (current_hlc(api, write->key) != write->core_request.base_hlc ||
            current_hlc(api, write->core_request.companion_key) !=
                write->core_request.companion_hlc);
}

/* An object and its status share a resourceVersion, so a write of either depends on both. `current`
 * is the stored version of the request's key, or NULL. */
static void add_companion(struct write *write, const struct store_object *current)
{
    struct core_request *request = &write->core_request;
    bool has_companion =
        model_status_is_key(request->key)
            ? model_status_subject(request->body, write->companion_key)
            : current != NULL && status_may_be_stored(write->path.kind) &&
                  model_status_key_of(request->key, current->uid, write->companion_key);
    if (!has_companion)
        return;
    request->companion_hlc = current_hlc(write->api, write->companion_key);
    request->companion_key = write->companion_key;
}

/* A key rotation adds a mark to each object that it encrypts again, and a client's write lacks that
 * mark. If the write differs in nothing else, keep the stored body, so that no new version is
 * created. */
static void keep_reseal_mark(struct write *write, struct buf *sealed)
{
    const struct store_object *current = core_get(write->api->host.core, write->key);
    struct model_reseal change;
    if (current == NULL || !model_reseal_read(current->body, &change))
        return;
    json_auto_t *before = model_body_parse(current->body);
    json_auto_t *after = model_stored_parse(sealed->data, sealed->size_bytes);
    model_reseal_mark(after, change);
    if (json_equal(before, after)) {
        buf_clear(sealed);
        buf_append_bytes(sealed, current->body);
    }
}

static bool seal_body(struct write *write)
{
    struct core_request *request = &write->core_request;
    struct buf sealed = BUF_INIT;
    struct error error = ERROR_INIT;
    if (!write->path.kind->sealed || request->body.size_bytes == 0)
        return true;
    const int result = vault_seal(&write->api->host, request->key, request->body, &sealed, &error);
    if (result == 0)
        keep_reseal_mark(write, &sealed);
    buf_fini(&write->text);
    write->text = sealed;
    request->body = bytes_of_buf(&write->text);
    if (result < 0)
        respond_with_error(write->request, &error);
    return result >= 0;
}

static long current_revision(struct write *write)
{
    if (write->path.name == NULL || write->path.kind->revisions == NULL ||
        !model_kind_is_workload(write->path.kind->revisions))
        return 0;
    return model_revision_of(write_shown(write));
}

/* Records the version on which the write is based, and what the response must know about it. */
static bool record_base(struct write *write)
{
    const struct model_kind_info *kind = write->path.kind;
    struct core_request *request = &write->core_request;
    struct store_object current;
    uint8_t pod_uid[16];
    ASSERT(request->key == write->key);
    if (kind->unreplicated)
        return true;
    const bool exists = core_raw_object(write->api->host.core, write->key, &current);
    write->replicas_before = exists && !quarantine_shows_raw(write->api, &current)
                                 ? recorder_replicas(write->api, kind, &current)
                                 : -1;
    write->revision_before = current_revision(write);
    write->is_first_store =
        !exists &&
        (kind->standalone ? model_pod_given_uid(request->body, pod_uid)
                          : request->verb == CORE_APPLY &&
                                implicit_is_writable(write->api, &write->request->subject));
    if (request->verb == CORE_DELETE && kind->standalone && write->respond == NULL &&
        write->present == NULL)
        write->response = object_find(write->api, &write->path);
    if (!request->dry_run)
        access_log(write->request, http1_method_str(write->request->method), write->key);
    if (request->commit == CORE_COMMIT_LOCAL)
        request->commit = CORE_COMMIT_COORDINATED;
    if (write->request->on_response != NULL) /* One of Shoal's own controllers is the client. */
        request->allows_minority = true;
    /* If the object that is in the way of a creation turns out to be deleted, the write starts
     * over, because that deletion may have revoked its user. */
    request->has_base = request->verb != CORE_CREATE || exists;
    request->base_hlc = exists ? current.version.hlc : 0;
    add_companion(write, exists ? &current : NULL);
    return true;
}

static bool commit(struct write *write)
{
    const struct write_outcome *outcome = write->outcome;
    if (outcome == NULL)
        return write_needs(write, WRITE_NEEDS_COMMIT);
    if (was_outdated(write, outcome->code))
        return write_needs(write, WRITE_NEEDS_REREAD);
    if (outcome->code != ERROR_NONE)
        respond_write_failure(write->request, write->key, outcome->code, outcome->message);
    else if (outcome->message[0] != '\0')
        respond_warning(write->request, outcome->message);
    return outcome->code == ERROR_NONE;
}

/* Credentials that are older than their namespace are not bound to its UID.
 * Deleting them comes last, because it steps the core. */
static bool conclude_write(struct write *write)
{
    const bool is_done = respond_committed(write);
    if (write->path.kind->defines_namespace && write->core_request.verb == CORE_DELETE &&
        !write->core_request.dry_run)
        credentials_delete_namespace(write->api, model_key_name(write->key));
    return is_done;
}

/* ---- The review */

/* Returns true if the write would store exactly `stored`. */
static bool keeps_body(struct write *write, struct bytes stored)
{
    const struct bytes body = write->core_request.body;
    buf_auto_t sealed = BUF_INIT;
    if (!write->path.kind->sealed || body.size_bytes == 0)
        return bytes_equal(body, stored);
    if (vault_seal(&write->api->host, write->key, body, &sealed, &ERROR_INIT) < 0)
        return false;
    keep_reseal_mark(write, &sealed);
    return bytes_equal(bytes_of_buf(&sealed), stored);
}

/* A manifest whose roles and bindings are as they were can still be applied on any node. If the
 * coordinator turns out to have another version, the write reads that and comes here again. */
static bool changes_access(struct write *write)
{
    bool (*const gives_access)(struct bytes) = strategy_of(write->path.kind)->gives_access;
    struct store_object stored;
    if (gives_access == NULL)
        return false;
    if (!core_raw_object(write->api->host.core, write->key, &stored))
        return gives_access(write->core_request.body);
    return (gives_access(stored.body) || gives_access(write->core_request.body)) &&
           !keeps_body(write, stored.body);
}

/* Every verb and subresource passes this stage. */
static bool confirm_majority(struct write *write)
{
    const struct core_request *request = &write->core_request;
    if (request->dry_run)
        return true;
    if (changes_access(write))
        trust_require_majority(write->request);
    const bool records_trust = write->request->trust.namespace_name[0] != '\0';
    return (request->commit != CORE_COMMIT_QUORUM && !records_trust) || confirm_writer(write);
}

const struct write_stage write_submit_stages[] = {
    {WRITE_REVIEWING, confirm_majority},
    {WRITE_REVIEWING, admit_submission},
    {WRITE_REVIEWING, quota_coordinator_admits},
    {WRITE_REVIEWING, confirm_trust},
    {WRITE_COMMITTING, seal_body},
    {WRITE_COMMITTING, record_base},
    {WRITE_COMMITTING, commit},
    {WRITE_RESPONDING, conclude_write},
    WRITE_STAGES_END,
};
