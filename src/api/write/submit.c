/* The last stages of a write: the review, the commit and the response. */
#include <string.h>

#include "admission/admit.h"
#include "api/vault.h"
#include "auth/authorize.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "changes/changes.h"
#include "custom/conversion.h"
#include "delete.h"
#include "events/recorder.h"
#include "kinds/implicit.h"
#include "kinds/kinds.h"
#include "lookup/lookup.h"
#include "model/encoding/json_field.h"
#include "model/object/generation.h"
#include "model/object/status_register.h"
#include "model/pod/mirror.h"
#include "pod_writes.h"
#include "quarantine.h"
#include "quota_coordinator.h"
#include "request/failures.h"
#include "status/status.h"
#include "watch/flush.h"
#include "write.h"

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

/* Adds the current object's computed fields to the result of a dry run. */
static void add_computed_fields(const struct write *write, json_t *json)
{
    struct model_key key;
    if (model_key_parse(write->key, &key))
        computed_fields_add(write->api,
                            &(struct resource_path){.kind = write->path.kind,
                                                    .namespace_name = key.namespace_name,
                                                    .name = key.name},
                            json);
}

/* An eviction deletes the pod, but to the client it creates an Eviction. */
static bool is_eviction(const struct write *write)
{
    return write->core_request.verb == CORE_DELETE && write->request->method == HTTP1_POST &&
           write->present != NULL;
}

/* Takes ownership of `json`, the deleted object. */
static void respond_deleted(struct write *write, json_t *json)
{
    struct api_request *request = write->request;
    /* A pod's object lacks its node and status. It is better only if it is newer. */
    if (write->response != NULL && field_at(json, "metadata.deletionTimestamp") == NULL) {
        json_decref(json);
        json = json_incref(write->response);
    } else if (write->response != NULL) {
        (void)json_object_set(json, "status", json_object_get(write->response, "status"));
    }
    if (write->core_request.dry_run || !write->path.kind->defines_namespace)
        delete_show_started(request->api, write->path.kind, write->core_request.grace_ms, json);
    respond_header(request, "Shoal-Result", "deleted");
    json = view_in_version(view_old_version(request, write->path.kind), json);
    if (write->present != NULL)
        json = write->path.kind->is_custom ? delete_status_of(write->path.kind, json)
                                           : write->present(json);
    conversion_respond(request, write->path.kind, is_eviction(write) ? 201 : 200, json,
                       respond_json);
}

static void respond_result(struct write *write, const char *result, int status,
                           const struct core_object *object)
{
    json_t *json = find_presented(write);
    if (write->is_first_store) {
        result = "configured";
        status = 200;
    } else if (write->present == present_binding) {
        status = 201;
    }
    if (json == NULL)
        json = present_object(write->api, object, write->path.kind);
    if (write->core_request.dry_run && write->core_request.verb != CORE_DELETE)
        add_computed_fields(write, json);
    if (write->core_request.dry_run && status == 201)
        (void)json_object_del(json_object_get(json, "metadata"), "resourceVersion");
    if (write->core_request.verb != CORE_DELETE && !write->core_request.dry_run)
        quarantine_warn(write->request, json);
    if (!write->core_request.dry_run)
        changes_acknowledged(write->api, write->path.kind, json);
    if (write->core_request.verb == CORE_DELETE) {
        respond_deleted(write, json);
        return;
    }
    respond_header(write->request, "Shoal-Result", result);
    json = view_in_version(view_old_version(write->request, write->path.kind), json);
    conversion_respond(write->request, write->path.kind, status,
                       write->present != NULL ? write->present(json) : json, respond_json);
}

static void respond_object(struct write *write, struct bytes encoded)
{
    struct wire_arena arena;
    struct wire_object object;
    wire_arena_init(&arena, (size_t)1 << 20);
    if (wire_object_decode(encoded, &arena, &object) != WIRE_OK) {
        respond_success(write->request);
    } else {
        struct core_object view = {
            .key = write->key,
            .version = object.version,
            .generation = object.generation,
            .created_wall_ms = object.created_wall_ms,
            .body = object.body,
        };
        memcpy(view.uid, object.uid, sizeof(view.uid));
        const bool existed = write->core_request.base_hlc != 0;
        bool same = existed && object.version.hlc == write->core_request.base_hlc;
        if (write->core_request.verb != CORE_DELETE && !quarantine_shows_raw(write->api, &view))
            record_user_write(write->api, write->path.kind, &view, write->replicas_before);
        respond_result(write,
                       !existed ? "created"
                       : same   ? "unchanged"
                                : "configured",
                       existed ? 200 : 201, &view);
    }
    wire_arena_fini(&arena);
}

/* Responds to a dry run with the result that the write would have had on the current object. */
static void respond_dry_run(struct write *write)
{
    struct api *api = write->api;
    struct core_object view = {.created_wall_ms = api_now(api).wall_ms};
    bool exists = core_raw_object(api->host.core, write->key, &view);
    const struct bytes body = write->core_request.body;
    bool same = exists && bytes_equal(view.body, body);
    view.key = write->key;
    if (!exists)
        memcpy(view.uid, write->core_request.new_uid, sizeof(view.uid));
    if (write->core_request.verb != CORE_DELETE) {
        view.generation += !exists || model_changed(view.body, body);
        view.body = body;
    }
    respond_result(write,
                   !exists ? "created"
                   : same  ? "unchanged"
                           : "configured",
                   exists ? 200 : 201, &view);
}

static bool respond_committed(struct write *write)
{
    if (write->respond != NULL)
        return write->respond(write);
    if (write->core_request.dry_run)
        respond_dry_run(write);
    else if (write->outcome->object.size_bytes > 0)
        respond_object(write, write->outcome->object);
    else if (is_eviction(write))
        respond_json(write->request, 201, write->present(NULL));
    else if (write->response != NULL)
        respond_deleted(write, NULL);
    else
        respond_success(write->request);
    return true;
}

/* ---- The commit */

/* Responds with an error in Kubernetes' wording. For a conflict, appends the core's message. */
static void respond_write_failure(struct write *write, enum error_code code, const char *message)
{
    const struct model_kind_info *kind = write->path.kind;
    const char *name = strrchr(write->key, '/') + 1;
    const char *dot = kind->group[0] != '\0' ? "." : "";
    if (code == ERROR_NOT_FOUND)
        respond_not_found(write->request, kind, name);
    else if (code == ERROR_EXISTS)
        respond_failure(write->request, 409, "AlreadyExists", NULL, "%s%s%s \"%s\" already exists",
                        kind->plural, dot, kind->group, name);
    else if (code == ERROR_CONFLICT)
        respond_failure(write->request, 409, "Conflict", NULL,
                        "Operation cannot be fulfilled on %s%s%s \"%s\": %s", kind->plural, dot,
                        kind->group, name, message);
    else
        respond_error(write->request, code, message);
}

/* Returns the version of `key` on this node, or 0 if there is no such object. */
static uint64_t current_hlc(const struct api *api, const char *key)
{
    struct core_object current;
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
static void add_companion(struct write *write, const struct core_object *current)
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

static json_t *find_deleted_pod(const struct write *write)
{
    struct model_key key;
    if (write->core_request.verb != CORE_DELETE || !write->path.kind->standalone ||
        is_eviction(write) || !model_key_parse(write->key, &key))
        return NULL;
    return object_find(write->api, &(struct resource_path){.kind = write->path.kind,
                                                           .namespace_name = key.namespace_name,
                                                           .name = key.name});
}

static bool seal_body(struct write *write)
{
    struct core_request *request = &write->core_request;
    struct buf sealed = BUF_INIT;
    struct error error = ERROR_INIT;
    if (!write->path.kind->sealed || request->body.size_bytes == 0)
        return true;
    const int result = vault_seal(&write->api->host, request->key, request->body, &sealed, &error);
    buf_fini(&write->text);
    write->text = sealed;
    request->body = bytes_of_buf(&write->text);
    if (result < 0)
        respond_error(write->request, error.code, error.message);
    return result >= 0;
}

/* Records the version on which the write is based, and what the response must know about it. */
static bool record_base(struct write *write)
{
    const struct model_kind_info *kind = write->path.kind;
    struct core_request *request = &write->core_request;
    struct core_object current;
    uint8_t pod_uid[16];
    ASSERT(request->key == write->key);
    if (kind->unreplicated)
        return true;
    const bool exists = core_raw_object(write->api->host.core, write->key, &current);
    write->replicas_before = exists && !quarantine_shows_raw(write->api, &current)
                                 ? recorder_replicas(kind, current.body)
                                 : -1;
    write->is_first_store =
        !exists &&
        (kind->standalone ? model_pod_given_uid(request->body, pod_uid)
                          : request->verb == CORE_APPLY &&
                                implicit_is_writable(write->api, &write->request->subject));
    if (write->respond == NULL)
        write->response = find_deleted_pod(write);
    if (!request->dry_run)
        access_log(write->request, http1_method_str(write->request->method), write->key);
    if (request->commit == CORE_COMMIT_LOCAL)
        request->commit = CORE_COMMIT_COORDINATED;
    request->has_base = request->verb != CORE_CREATE;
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
        respond_write_failure(write, outcome->code, outcome->message);
    else if (outcome->message[0] != '\0')
        respond_warning(write->request, outcome->message);
    return outcome->code == ERROR_NONE;
}

const struct write_stage write_submit_stages[] = {
    {WRITE_REVIEWING, admit_submission},
    {WRITE_REVIEWING, quota_coordinator_admits},
    {WRITE_COMMITTING, seal_body},
    {WRITE_COMMITTING, record_base},
    {WRITE_COMMITTING, commit},
    {WRITE_RESPONDING, respond_committed},
    WRITE_STAGES_END,
};
