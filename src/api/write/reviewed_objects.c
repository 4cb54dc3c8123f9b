/* Builds the objects that admission sees for a write of a whole object. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "model/admission/defaults.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/generation.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "model/validation/status.h"
#include "shoal/quarantine.h"
#include "src/api/admission/admit.h"
#include "src/api/admission/default_forms.h"
#include "src/api/admission/defaults.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/pods/pod_defaults.h"
#include "src/api/status/status.h"
#include "src/api/strategies/namespace_lifecycle.h"
#include "src/api/strategies/strategies.h"
#include "src/api/write/field_managers.h"
#include "src/api/write/field_validation.h"
#include "src/api/write/quota_coordinator.h"
#include "src/api/write/write.h"

/* Takes ownership of `object`, which may be NULL. */
static json_t *in_request_version(const struct api_request *request, json_t *object)
{
    return object != NULL
               ? view_in_version(view_old_version(request, request->subject.kind), object)
               : NULL;
}

/* Returns false if the write is about to conflict. A webhook that compares the object with its old
 * version would deny it, and the client would not know to try again. */
static bool is_current(struct write *write, const json_t *old)
{
    const uint64_t given = write->core_request.precondition_hlc, current = status_revision_of(old);
    if (given == 0 || api_kind(write->path.kind)->find != NULL ||
        core_revision_raise(given, 0) == core_revision_raise(current, 0))
        return true;
    if (given >> 16 > current >> 16)
        return !write_fetches(write);
    status_respond_conflict(write->request, &write->path);
    return false;
}

/* Sets `current` to the object that the write replaces or deletes, or NULL if it creates one. */
static bool find_old(struct write *write)
{
    const struct resource_path *path = &write->path;
    const enum core_verb verb = write->core_request.verb;
    if (path->name == NULL)
        return true;
    if (write_keep(&write->current,
                   in_request_version(write->request, model_json_copy(write_shown(write)))))
        return is_current(write, write->current);
    return verb == CORE_APPLY || (verb == CORE_REPLACE && path->kind->unreplicated) ||
           write_lacks_object(write);
}

static bool may_apply(struct api_request *request, unsigned phases, enum core_verb verb)
{
    if (verb == CORE_DELETE)
        return admit_is_needed(request, phases, "DELETE");
    return (verb != CORE_CREATE && admit_is_needed(request, phases, "UPDATE")) ||
           admit_is_needed(request, phases, "CREATE");
}

/* Takes a field of the metadata from `from`, or removes it. */
static void copy_metadata(const json_t *from, const char *name, json_t *object)
{
    json_t *metadata = json_object_get(object, "metadata");
    json_object_del(metadata, name);
    json_object_set(metadata, name, json_object_get(json_object_get(from, "metadata"), name));
}

/* ---- The mutating phase */

/* Returns the client's document with its defaults, or NULL after responding. Kubernetes reports
 * unknown fields at this point, and drops those that a webhook adds. */
static json_t *decode(const struct write *write)
{
    struct api_request *request = write->request;
    const struct resource_path *path = &write->path;
    struct model_issues issues;
    enum model_unknown unknown = MODEL_UNKNOWN_REJECTED;
    if (!field_validation_parse(write, &unknown) || !write_matches_url(write, write->document))
        return NULL;
    json_t *decoded = admission_decode(request->api, path->kind, write->document, unknown, &issues);
    bool is_valid = field_validation_allows(write, &issues);
    if (is_valid && model_admission_undecodable(&issues) != NULL) {
        respond_issues(request, 422, "Invalid", &issues);
        is_valid = false;
    }
    model_issues_fini(&issues);
    if (is_valid)
        return decoded;
    json_decref(decoded);
    return NULL;
}

/* Computes the managers before the mutation, so that no client owns what a webhook adds. */
static bool record_managers(struct write *write, const json_t *decoded)
{
    static const char *const server_fields[] = {
        "uid", "resourceVersion", "generation", "creationTimestamp", "managedFields", "selfLink"};
    const struct resource_path *path = &write->path;
    struct model_object object = {.canonical = NULL};
    json_auto_t *body = model_json_copy(decoded);
    for (size_t i = 0; i < ARRAY_LENGTH(server_fields); i++)
        copy_metadata(NULL, server_fields[i], body);
    if (!path->kind->is_custom || status_is_writable(path->kind))
        json_object_del(body, "status");
    defaults_match(path->kind, write_stored(write), body);
    /* A canonical object has a name, which a mutation may still supply. */
    if (!json_is_object(json_object_get(body, "metadata")))
        json_object_set_new(body, "metadata", json_object());
    if (field_text(body, "metadata.name")[0] == '\0')
        json_object_set_new(json_object_get(body, "metadata"), "name", json_string("new"));
    (void)model_key_of(&object.key, path->kind, field_text(body, "metadata.namespace"),
                       path->name != NULL ? path->name : "(new)");
    object.canonical = model_dump_generated(body, &object.size_bytes);
    const bool resolved = managed_record(write, &object);
    (void)write_keep(
        &write->managers,
        slice_parse(slice_member(slice_from_member(model_object_body(&object), "metadata"),
                                 "managedFields")));
    model_object_fini(&object);
    return resolved;
}

static void add_status(const struct model_kind_info *kind, const json_t *old, json_t *object)
{
    if (old != NULL) {
        json_object_set_new(object, "status", model_json_copy(json_object_get(old, "status")));
    } else if (!kind->is_custom) {
        json_object_set_new(object, "status", json_object());
        model_status_normalize(kind->api_version, kind->name, object);
    }
}

/* Kubernetes fills in these fields of a Service after the mutation. Until then they are the
 * client's, or for an apply those of `old`, although validation drops the redundant ones. */
static void show_addresses(const struct write *write, const json_t *old, json_t *object)
{
    static const char *const names[] = {"clusterIPs", "ipFamilies", "ipFamilyPolicy"};
    json_t *spec = json_object_get(object, "spec");
    const bool inherits =
        write->config != NULL &&
        json_equal(field_at(old, "spec.type"), json_object_get(spec, "type")) &&
        json_equal(field_at(old, "spec.clusterIP"), json_object_get(spec, "clusterIP"));
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        json_t *value = json_object_get(json_object_get(write->document, "spec"), names[i]);
        if (value == NULL && inherits)
            value = json_object_get(json_object_get(old, "spec"), names[i]);
        if (old == NULL)
            json_object_del(spec, names[i]);
        json_object_set(spec, names[i], value);
    }
}

/* Adds what the server sets to the decoded document, which it consumes. */
static json_t *show_document(const struct write *write, json_t *decoded, const json_t *old)
{
    static const char *const from_old[] = {"uid", "creationTimestamp", "generation",
                                           "deletionTimestamp", "deletionGracePeriodSeconds"};
    struct api *api = write->api;
    const struct resource_path *path = &write->path;
    json_t *shown = decoded;
    if (old == NULL) {
        shown =
            admission_defaults(api, path->kind, field_text(decoded, "metadata.namespace"), decoded);
        json_decref(decoded);
    } else {
        computed_fields_add(api, path, shown);
        if (path->kind->standalone)
            pod_defaults_add(api, path->namespace_name, json_object_get(shown, "spec"));
        present_implied(path->kind, shown);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(from_old); i++)
        copy_metadata(old, from_old[i], shown);
    copy_metadata(field_text(write->document, "metadata.resourceVersion")[0] != '\0' || old == NULL
                      ? write->document
                      : old,
                  "resourceVersion", shown);
    if (path->kind->routes_to_pods)
        show_addresses(write, old, shown);
    copy_metadata(NULL, "managedFields", shown);
    json_object_set(json_object_get(shown, "metadata"), "managedFields", write->managers);
    if (json_object_get(shown, "status") == NULL && status_is_writable(path->kind))
        add_status(path->kind, old, shown);
    return in_request_version(write->request, shown);
}

/* Sets the namespace, and checks that it accepts the object, as Kubernetes does first. */
static bool enter_namespace(const struct write *write, json_t *decoded)
{
    const struct resource_path *path = &write->path;
    json_t *metadata = json_object_get(decoded, "metadata");
    const char *name =
        path->namespace_name[0] != '\0' ? path->namespace_name : field_text(metadata, "namespace");
    struct model_key key;
    if (!path->kind->namespaced) {
        json_object_del(metadata, "namespace");
        return true;
    }
    json_object_set_new(metadata, "namespace",
                        json_string(name[0] != '\0' ? name : MODEL_NAMESPACE_DEFAULT));
    return !model_key_of(&key, path->kind, field_text(metadata, "namespace"),
                         field_text(write->document, "metadata.name")) ||
           namespace_admits(write->request, path, &key);
}

static bool show_unmutated(struct write *write)
{
    json_t *decoded = decode(write);
    if (decoded == NULL || !enter_namespace(write, decoded) ||
        (write->current == NULL && !write->path.kind->unreplicated &&
         quota_coordinator_takes_creation(write, field_text(decoded, "metadata.namespace"))) ||
        !record_managers(write, decoded)) {
        json_decref(decoded);
        return false;
    }
    if (write->is_unnamed) /* The name is generated after the mutation. */
        copy_metadata(NULL, "name", decoded);
    write->has_checked_fields = true;
    return write_keep(&write->unmutated, show_document(write, decoded, write->current));
}

bool admit_show_document(struct write *write)
{
    struct api_request *request = write->request;
    if (!may_apply(request, ADMISSION_MUTATE, write->core_request.verb))
        return true;
    if (write->path.name == NULL && field_text(write->document, "metadata.name")[0] == '\0')
        write->is_unnamed = true;
    write_complete(write, write->document);
    return find_old(write) && conversion_require(request, write->path.kind, &write->current) &&
           (!admit_is_needed(request, ADMISSION_MUTATE,
                             write->current != NULL ? "UPDATE" : "CREATE") ||
            show_unmutated(write));
}

bool admit_mutate_document(struct write *write)
{
    const json_t *unmutated = write->unmutated;
    if (unmutated == NULL)
        return true;
    if (!admit_objects(write, ADMISSION_MUTATE, &write->unmutated, write->current))
        return false;
    write->is_mutated = write->unmutated != unmutated;
    if (write->is_mutated) {
        computed_fields_remove(write->api, &write->path, write->unmutated);
        (void)write_keep(&write->document, json_incref(write->unmutated));
    }
    (void)write_keep(&write->unmutated, NULL);
    return true;
}

/* ---- The validating phase */

/* Chooses the UID of a new object. It is the same each time. */
static void choose_uid(struct write *write, uint8_t ret_uid[static 16])
{
    const uint64_t words[4] = {write->seed, write->request->arrived_wall_ms,
                               relay_self(write->api)};
    model_uid_generate(words, 0, write->core_request.new_uid);
    write->core_request.has_new_uid = true;
    memcpy(ret_uid, write->core_request.new_uid, 16);
}

/* Clients read an autoscaler's replica count. The stored count of an idle workload takes effect
 * when the autoscaler is deleted, so admission must see it. */
static void show_written_replicas(struct bytes before, struct bytes after, json_t *shown)
{
    const struct bytes replicas = slice_member(slice_from_member(after, "spec"), "replicas");
    if (replicas.size_bytes > 0 &&
        !bytes_equal(replicas, slice_member(slice_from_member(before, "spec"), "replicas")))
        json_object_set_new(json_object_get(shown, "spec"), "replicas", slice_parse(replicas));
}

/* Returns the object as clients would read it after the write. */
static json_t *show_result(struct write *write)
{
    static const char *const from_old[] = {"resourceVersion", "deletionTimestamp",
                                           "deletionGracePeriodSeconds"};
    struct api *api = write->api;
    const struct resource_path *path = &write->path;
    const struct core_request *core_request = &write->core_request;
    const json_t *old = write->current;
    memo_auto_t memo = {.pool = NULL};
    struct store_object view = {.created_wall_ms = write->request->arrived_wall_ms};
    const bool is_stored = core_request->verb != CORE_CREATE &&
                           core_raw_object(api->host.core, core_request->key, &view);
    if (old == NULL)
        choose_uid(write, view.uid);
    const struct bytes before = view.body;
    view.key = core_request->key;
    view.generation += !is_stored || model_changed(before, core_request->body);
    view.body = core_request->body;
    view.memo = &memo;
    json_t *shown = present_object(api, &view, path->kind);
    if (path->kind->scalable && !path->kind->is_custom)
        show_written_replicas(before, core_request->body, shown);
    computed_fields_add(api, path, shown);
    for (size_t i = 0; i < ARRAY_LENGTH(from_old); i++)
        copy_metadata(old, from_old[i], shown);
    if (old != NULL) {
        copy_metadata(old, "uid", shown);
        copy_metadata(old, "creationTimestamp", shown);
    }
    return in_request_version(write->request, shown);
}

bool admit_submission(struct write *write)
{
    const bool deletes = write->core_request.verb == CORE_DELETE;
    const unsigned phases = deletes ? ADMISSION_MUTATE | ADMISSION_VALIDATE : ADMISSION_VALIDATE;
    if (write->is_admitted || !may_apply(write->request, phases, write->core_request.verb))
        return true;
    if (quota_coordinator_takes(write) || !find_old(write))
        return false;
    json_auto_t *object = deletes ? NULL : show_result(write);
    return admit_objects(write, phases, &object, write->current);
}
