/* Submits a write to the core, and responds or starts the request over when the reply arrives. */
#include <string.h>

#include "admission/admit.h"
#include "api/vault.h"
#include "auth/authorize.h"
#include "backends/backend.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "custom/conversion.h"
#include "delete.h"
#include "events/recorder.h"
#include "kinds/implicit.h"
#include "kinds/kinds.h"
#include "model/encoding/json_field.h"
#include "model/object/generation.h"
#include "model/object/status_register.h"
#include "model/pod/mirror.h"
#include "pods/pod_writes.h"
#include "quarantine.h"
#include "quota_coordinator.h"
#include "request/pending.h"
#include "status/status.h"
#include "watch/changes.h"
#include "write.h"

struct submitted_write {
    struct api_request *request; /* NULL if the client has disconnected. */
    const struct model_kind_info *kind;
    enum core_verb verb;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    bool existed;
    bool is_first_store; /* It stores a pod or an implicit object that clients have seen. */
    uint64_t hlc_before;
    /* The key of the object's status, or of the status's object; empty if there is none. */
    char companion_key[MODEL_KEY_TEXT_BYTES_MAX];
    uint64_t companion_hlc;
    int64_t replicas_before; /* -1 if there was no replica count. */
    bool dry_run;
    uint32_t grace_ms;
    json_t *deleted_pod;                /* The pod as clients saw it before its deletion. */
    struct buf body;                    /* The body that a dry run would have written. */
    json_t *(*present)(json_t *object); /* See `write_submit`. */
};

/* Returns the object as clients read it, for kinds with a `find` hook. Otherwise returns NULL. */
static json_t *find_presented(const struct submitted_write *write)
{
    struct model_key key;
    const struct api_kind *kind = api_kind(write->kind);
    if (kind->find == NULL || write->dry_run || write->verb == CORE_DELETE ||
        !model_key_parse(write->key, &key))
        return NULL;
    return kind->find(write->request->api, key.namespace_name, key.name);
}

/* Adds the current object's computed fields to the result of a dry run. */
static void add_computed_fields(const struct submitted_write *write, json_t *json)
{
    struct model_key key;
    if (model_key_parse(write->key, &key))
        computed_fields_add(write->request->api,
                            &(struct resource_path){.kind = write->kind,
                                                    .namespace_name = key.namespace_name,
                                                    .name = key.name},
                            json);
}

/* An eviction deletes the pod, but to the client it creates an Eviction. */
static bool is_eviction(const struct submitted_write *write)
{
    return write->verb == CORE_DELETE && write->request->method == HTTP1_POST &&
           write->present != NULL;
}

/* Takes ownership of `json`, the deleted object. */
static void respond_deleted(struct submitted_write *write, json_t *json)
{
    struct api_request *request = write->request;
    /* A pod's object lacks its node and status. It is better only if it is newer. */
    if (write->deleted_pod != NULL && field_at(json, "metadata.deletionTimestamp") == NULL) {
        json_decref(json);
        json = json_incref(write->deleted_pod);
    } else if (write->deleted_pod != NULL) {
        (void)json_object_set(json, "status", json_object_get(write->deleted_pod, "status"));
    }
    if (write->dry_run || !write->kind->defines_namespace)
        delete_show_started(request->api, write->kind, write->grace_ms, json);
    respond_header(request, "Shoal-Result", "deleted");
    json = view_in_version(view_old_version(request, write->kind), json);
    if (write->present != NULL)
        json = write->kind->is_custom ? delete_status_of(write->kind, json) : write->present(json);
    conversion_respond(request, write->kind, is_eviction(write) ? 201 : 200, json, respond_json);
}

static void respond_result(struct submitted_write *write, const char *result, int status,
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
        json = present_object(write->request->api, object, write->kind);
    if (write->dry_run && write->verb != CORE_DELETE)
        add_computed_fields(write, json);
    if (write->dry_run && status == 201)
        (void)json_object_del(json_object_get(json, "metadata"), "resourceVersion");
    if (write->verb != CORE_DELETE && !write->dry_run)
        quarantine_warn(write->request, json);
    if (!write->dry_run)
        changes_acknowledged(write->request->api, write->kind, json);
    if (write->verb == CORE_DELETE) {
        respond_deleted(write, json);
        return;
    }
    respond_header(write->request, "Shoal-Result", result);
    json = view_in_version(view_old_version(write->request, write->kind), json);
    conversion_respond(write->request, write->kind, status,
                       write->present != NULL ? write->present(json) : json, respond_json);
}

static void respond_object(struct submitted_write *write, struct bytes encoded)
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
        bool same = write->existed && object.version.hlc == write->hlc_before;
        if (write->verb != CORE_DELETE && !quarantine_shows_raw(write->request->api, &view))
            record_user_write(write->request->api, write->kind, &view, write->replicas_before);
        respond_result(write,
                       !write->existed ? "created"
                       : same          ? "unchanged"
                                       : "configured",
                       write->existed ? 200 : 201, &view);
    }
    wire_arena_fini(&arena);
}

/* Responds to a dry run with the result that the write would have had on the current object. */
static void respond_dry_run(struct submitted_write *write)
{
    struct api *api = write->request->api;
    struct core_object view = {.created_wall_ms = api->host.now(api->host.context).wall_ms};
    bool exists = core_raw_object(api->host.core, write->key, &view);
    struct bytes body = {write->body.data, write->body.size_bytes};
    bool same = exists && bytes_equal(view.body, body);
    view.key = write->key;
    if (!exists)
        memcpy(view.uid, write->request->attempt.new_uid, sizeof(view.uid));
    if (write->verb != CORE_DELETE) {
        view.generation += !exists || model_changed(view.body, body);
        view.body = body;
    }
    respond_result(write,
                   !exists ? "created"
                   : same  ? "unchanged"
                           : "configured",
                   exists ? 200 : 201, &view);
}

/* Responds with an error in Kubernetes' wording. For a conflict, appends the core's message. */
static void respond_write_failure(struct submitted_write *write, enum error_code code,
                                  const char *message)
{
    const struct model_kind_info *kind = write->kind;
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
    return key[0] != '\0' && core_raw_object(api->host.core, key, &current) ? current.version.hlc
                                                                            : 0;
}

/* Returns true if the write failed because it was derived from an outdated version. This node has
 * merged the newer one by now. */
static bool was_outdated(const struct submitted_write *write, enum error_code code)
{
    const struct api *api = write->request->api;
    return code == ERROR_CONFLICT &&
           (current_hlc(api, write->key) != write->hlc_before ||
            current_hlc(api, write->companion_key) != write->companion_hlc);
}

/* An object and its status share a resourceVersion, so a write of either depends on both. `current`
 * is the stored version of the request's key, or NULL. */
static void add_companion(struct submitted_write *write, const struct core_object *current,
                          struct core_request *request)
{
    bool has_companion =
        model_status_is_key(request->key)
            ? model_status_subject(request->body, write->companion_key)
            : current != NULL && status_may_be_stored(write->kind) &&
                  model_status_key_of(request->key, current->uid, write->companion_key);
    if (!has_companion)
        return;
    write->companion_hlc = current_hlc(write->request->api, write->companion_key);
    request->companion_key = write->companion_key;
    request->companion_hlc = write->companion_hlc;
}

static void on_reply(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct submitted_write *write = user;
    if (write->request != NULL) {
        write->request->pending = (struct pending){.state = NULL};
        if (code == ERROR_NONE && message[0] != '\0')
            respond_warning(write->request, message);
        if (was_outdated(write, code))
            request_restart(write->request);
        else if (code != ERROR_NONE)
            respond_write_failure(write, code, message);
        else if (write->request->chain.then != NULL)
            write->request->chain.then(write->request);
        else if (write->dry_run)
            respond_dry_run(write);
        else if (object.size_bytes > 0)
            respond_object(write, object);
        else if (is_eviction(write))
            respond_json(write->request, 201, write->present(NULL));
        else if (write->deleted_pod != NULL)
            respond_deleted(write, NULL);
        else
            respond_success(write->request);
    }
    json_decref(write->deleted_pod);
    buf_fini(&write->body);
    mem_free(write);
}

static json_t *find_deleted_pod(const struct submitted_write *write)
{
    struct model_key key;
    if (write->verb != CORE_DELETE || !write->kind->standalone || is_eviction(write) ||
        !model_key_parse(write->key, &key))
        return NULL;
    return object_find(write->request->api,
                       &(struct resource_path){.kind = write->kind,
                                               .namespace_name = key.namespace_name,
                                               .name = key.name});
}

static void submit(struct api_request *request, const struct model_kind_info *kind,
                   const struct core_request *core_request, json_t *(*present)(json_t *object))
{
    struct api *api = request->api;
    struct core_object current;
    struct submitted_write *write = MEM_NEW(struct submitted_write);
    write->request = request;
    write->kind = kind;
    write->verb = core_request->verb;
    write->present = present;
    ASSERT(strlen(core_request->key) < sizeof(write->key));
    memcpy(write->key, core_request->key, strlen(core_request->key) + 1);
    write->existed = core_raw_object(api->host.core, core_request->key, &current);
    write->hlc_before = write->existed ? current.version.hlc : 0;
    write->replicas_before = write->existed && !quarantine_shows_raw(api, &current)
                                 ? recorder_replicas(kind, current.body)
                                 : -1;
    uint8_t pod_uid[16];
    write->is_first_store =
        !write->existed &&
        (kind->standalone ? model_pod_given_uid(core_request->body, pod_uid)
                          : core_request->verb == CORE_APPLY && request->subject.kind == kind &&
                                implicit_is_writable(api, &request->subject));
    write->dry_run = core_request->dry_run;
    write->grace_ms = core_request->grace_ms;
    write->deleted_pod = find_deleted_pod(write);
    if (core_request->dry_run)
        buf_append(&write->body, core_request->body.data, core_request->body.size_bytes);
    else
        access_log(request, http1_method_str(request->method), core_request->key);
    pending_wait(request, &write->request, true);
    struct core_request coordinated = *core_request;
    if (coordinated.commit == CORE_COMMIT_LOCAL)
        coordinated.commit = CORE_COMMIT_COORDINATED;
    coordinated.has_base = core_request->verb != CORE_CREATE;
    coordinated.base_hlc = write->hlc_before;
    coordinated.charges_quota = request->attempt.charges_quota && !write->dry_run;
    add_companion(write, write->existed ? &current : NULL, &coordinated);
    api->host.submit(api->host.context, &coordinated, on_reply, write);
}

void write_submit(struct api_request *request, const struct model_kind_info *kind,
                  const struct core_request *core_request, json_t *(*present)(json_t *object))
{
    struct buf sealed = BUF_INIT;
    struct error error = ERROR_INIT;
    struct core_request stored = *core_request;
    if (!admit_submission(request, core_request))
        return;
    stored.has_new_uid = request->attempt.has_new_uid;
    memcpy(stored.new_uid, request->attempt.new_uid, sizeof(stored.new_uid));
    if (kind->unreplicated) {
        backend_submit(request, kind, &stored);
        return;
    }
    if (!quota_coordinator_admits(request, core_request))
        return;
    if (kind->sealed && core_request->body.size_bytes > 0) {
        if (vault_seal(&request->api->host, core_request->key, core_request->body, &sealed,
                       &error) < 0) {
            respond_error(request, error.code, error.message);
            return;
        }
        stored.body = (struct bytes){sealed.data, sealed.size_bytes};
    }
    submit(request, kind, &stored, present);
    buf_fini(&sealed);
}
