/* Writes to /status. A request may also change labels and annotations, and its object may not be
 * stored yet. In those cases it first updates the object, and then runs again to write the status.
 * Everything is validated before the first write. */
#include <string.h>

#include "admission/admit.h"
#include "auth/authorize.h"
#include "base/memory.h"
#include "custom/conversion.h"
#include "kinds/kinds.h"
#include "model/custom/object.h"
#include "model/encoding/json_field.h"
#include "model/object/status_register.h"
#include "model/validation/canonical.h"
#include "model/validation/status.h"
#include "request/field_validation.h"
#include "request/pending.h"
#include "shoal/quarantine.h"
#include "status.h"
#include "watch/changes.h"
#include "write/managers.h"
#include "write/write.h"

static const char *const writable_metadata[] = {"labels", "annotations"};
#define WRITABLE_METADATA_COUNT (sizeof(writable_metadata) / sizeof(writable_metadata[0]))

/* One write. It owns its JSON values. */
struct change {
    struct api_request *request;
    const struct resource_path *path;
    const struct model_legacy_version *old_version; /* The version in the URL, or NULL. */
    struct model_kind_info kind;                    /* The kind, with the schema of /status. */
    struct core_request core_request;
    char object_key[MODEL_KEY_TEXT_BYTES_MAX], status_key[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *object;   /* The object as clients read it now. */
    json_t *shown;    /* Its status, without Shoal's extensions. */
    json_t *stored;   /* The body of the stored status. */
    json_t *config;   /* The body of a server-side apply; otherwise NULL. */
    json_t *document; /* The object as the client wants it. */
    json_t *written;  /* The validated status of `document`. */
    json_t *next;     /* The body to store. */
};

static void change_fini(struct change *change)
{
    json_t *const values[] = {change->object,   change->shown,   change->stored, change->config,
                              change->document, change->written, change->next};
    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
        json_decref(values[i]);
}

static json_t *check_types(const struct change *change, json_t *status, enum model_unknown unknown,
                           struct model_issues *ret_issues)
{
    const char *api_version =
        change->old_version != NULL ? change->old_version->api_version : change->kind.api_version;
    return model_status_check(api_version, change->kind.name, status, unknown, ret_issues);
}

static json_t *read_shown(const struct change *change)
{
    json_t *status = json_object_get(change->object, "status");
    struct model_issues issues;
    if (change->kind.is_custom)
        return json_is_object(status) ? json_incref(status) : json_object();
    json_t *shown = check_types(change, status, MODEL_UNKNOWN_DROPPED, &issues);
    model_issues_fini(&issues);
    return shown;
}

/* ---- Steps. Each one sends an error response and returns false on failure. */

static bool read_current(struct change *change)
{
    struct api *api = change->request->api;
    const struct resource_path *path = change->path;
    struct model_key key;
    struct core_object stored;
    if (model_key_of(&key, path->kind, path->namespace_name, path->name))
        change->object = object_find(api, path);
    if (change->object == NULL) {
        pending_fetch_missing(change->request, path);
        return false;
    }
    if (!conversion_require(change->request, path->kind, &change->object))
        return false;
    (void)model_key_format(&key, change->object_key);
    change->object = view_in_version(change->old_version, change->object);
    change->shown = read_shown(change);
    bool has_stored =
        core_object(api->host.core, status_key(change->object, change->status_key), &stored);
    change->stored = has_stored ? present_body(api, &stored) : json_pack("{s:{}}", "status");
    return true;
}

/* Merges an apply into `base`. The labels and annotations that it lists are added. */
static json_t *merge_config(struct change *change, json_t *base)
{
    struct author author;
    json_t *metadata = json_object_get(base, "metadata");
    json_t *managers = field_at(change->stored, "metadata.managedFields");
    author_init(change->request, change->path, &author);
    (void)json_object_set_new(metadata, "managedFields",
                              managers != NULL ? json_incref(managers) : json_array());
    json_t *merged = model_apply_merge(base, change->config, &change->kind, &author.writer);
    if (converter_succeeded(&author.converter))
        return merged;
    json_decref(merged);
    return NULL;
}

static bool read_document(struct change *change)
{
    struct api_request *request = change->request;
    if (request->method == HTTP1_PUT) {
        change->document = body_document(request);
        return change->document != NULL;
    }
    json_t *base = json_deep_copy(change->object);
    (void)json_object_set_new(base, "status", json_deep_copy(change->shown));
    if (!write_is_apply(request)) {
        change->document = base;
        return write_accepts_patch_type(request) &&
               write_patch(request, &change->document, change->kind.schema);
    }
    change->config = apply_read_config(request, change->kind.schema);
    if (change->config != NULL)
        change->document = merge_config(change, base);
    json_decref(base);
    return change->document != NULL;
}

/* Returns true if `revision` is from before the last change of the object itself. Only the time
 * parts are ordered, and a status can give two versions the same one. */
static bool is_of_older_version(const struct change *change, uint64_t revision)
{
    uint64_t current = status_revision_of(change->object);
    return revision != 0 && revision >> 16 <= current >> 16 && change->kind.writable &&
           core_revision_raise(revision, 0) != core_revision_raise(current, 0);
}

static void restore_labels(const struct change *change)
{
    json_t *labels = field_at(change->object, "metadata.labels");
    json_t *metadata = json_object_get(change->document, "metadata");
    if (labels != NULL)
        (void)json_object_set(metadata, "labels", labels);
    else
        (void)json_object_del(metadata, "labels");
}

static bool check_identity(struct change *change)
{
    struct api_request *request = change->request;
    const char *name = field_text(change->document, "metadata.name");
    const char *namespace_name = field_text(change->document, "metadata.namespace");
    const char *uid = field_text(change->document, "metadata.uid");
    struct preconditions preconditions;
    if (strcmp(name, change->path->name) != 0 ||
        (change->kind.namespaced && namespace_name[0] != '\0' &&
         strcmp(namespace_name, change->path->namespace_name) != 0)) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "the name or namespace in the body does not match the URL");
        return false;
    }
    json_t *version = json_pack("{s:s}", "resourceVersion",
                                field_text(change->document, "metadata.resourceVersion"));
    bool parsed = body_preconditions(request, version, &preconditions);
    json_decref(version);
    if (!parsed)
        return false;
    /* The request's own update of the object has already met the preconditions. */
    if (!request->chain.has_written &&
        ((uid[0] != '\0' && strcmp(uid, field_text(change->object, "metadata.uid")) != 0) ||
         is_of_older_version(change, preconditions.hlc))) {
        status_respond_conflict(request, change->path);
        return false;
    }
    return status_is_unchanged(request, change->path, change->document);
}

static bool check_status(struct change *change)
{
    struct api_request *request = change->request;
    const struct status_rules *rules = status_rules(change->path->kind);
    json_t *status = json_object_get(change->document, "status"), *value = NULL;
    const char *name = NULL;
    struct model_issues issues;
    enum model_unknown unknown;
    if (status_rules(change->path->kind)->keeps_labels)
        restore_labels(change);
    if (!field_validation_parse(request, &unknown))
        return false;
    /* Clients send back the fields that only Shoal has, such as status.shoal. */
    json_object_foreach(json_object_get(change->object, "status"), name, value)
    {
        if (json_object_get(change->shown, name) == NULL && !json_is_null(value))
            (void)json_object_del(status, name);
    }
    const struct model_custom_write custom = {change->kind.custom, change->document, change->object,
                                              unknown, request->skips_schema};
    change->written = change->kind.is_custom ? model_custom_check_status(&custom, &issues)
                                             : check_types(change, status, unknown, &issues);
    bool valid = field_validation_allows(request, &issues);
    if (valid)
        respond_warnings(request, &issues);
    if (valid && issues.errors_count > 0) {
        respond_issues(request, 422, "Invalid", &issues);
        valid = false;
    }
    model_issues_fini(&issues);
    return valid && (rules->check == NULL ||
                     rules->check(request, change->path, change->object, change->written));
}

/* Returns true if the request changes a field that Shoal computes. */
static bool is_replaced(const struct change *change, const char *name)
{
    return json_object_get(json_object_get(change->next, "status"), name) == NULL &&
           json_object_get(json_object_get(change->stored, "status"), name) == NULL &&
           !model_status_is_same(json_object_get(change->written, name),
                                 json_object_get(change->shown, name));
}

/* Stores the status as it was written if Shoal replaces a part of it, for `status_as_written`. */
static void keep_written(struct change *change)
{
    json_t *both = json_copy(change->shown), *value = NULL;
    const char *name = NULL;
    (void)json_object_update(both, change->written);
    json_object_foreach(both, name, value)
    {
        if (is_replaced(change, name))
            (void)json_object_set(change->next, "written", change->written);
    }
    json_decref(both);
}

/* Only a custom object can be without a status. */
static bool lacks_status(const struct change *change)
{
    return change->kind.is_custom && json_object_get(change->object, "status") == NULL;
}

/* Returns the object as its field managers see it. A conversion webhook needs all of it. */
static json_t *managed_form(const struct change *change, json_t *metadata, json_t *status)
{
    if (!change->kind.is_custom)
        return json_pack("{s:s, s:O*, s:O*}", "apiVersion",
                         field_text(change->object, "apiVersion"), "metadata", metadata, "status",
                         status);
    json_t *object = json_copy(change->object);
    json_t *own = json_copy(json_object_get(object, "metadata"));
    (void)json_object_del(own, "managedFields");
    (void)json_object_update(own, metadata);
    (void)json_object_set_new(object, "metadata", own);
    (void)json_object_set(object, "status", status);
    return object;
}

/* Sets the managers of `body`, for a write of `status`. They own what they changed in the status
 * that clients see. */
static bool record_managers(const struct change *change, json_t *status, json_t *body)
{
    const char *version = field_text(change->object, "apiVersion");
    json_t *managers = NULL;
    const struct model_managed_write write = {
        .kind = &change->kind,
        .live = managed_form(change, json_object_get(change->stored, "metadata"),
                             lacks_status(change) ? NULL : change->shown),
        .after = managed_form(change, NULL, status),
        .config = change->config != NULL ? json_pack("{s:s, s:O*}", "apiVersion", version, "status",
                                                     json_object_get(change->config, "status"))
                                         : NULL};
    bool resolved = managers_compute(change->request, change->path, &write, &managers);
    if (managers != NULL)
        (void)json_object_set_new(body, "metadata", json_pack("{s:o}", "managedFields", managers));
    json_decref(write.config);
    json_decref(write.after);
    json_decref(write.live);
    return resolved;
}

static bool mutate(struct change *change)
{
    if (!admit_is_needed(change->request, ADMISSION_MUTATE, "UPDATE"))
        return true;
    json_t *status = json_object_get(change->document, "status"), *body = json_object();
    admit_complete(change->request, change->document);
    const bool resolved = !json_is_object(status) || record_managers(change, status, body);
    status_add_managers(change->document, body);
    json_decref(body);
    return resolved &&
           admit_objects(change->request, ADMISSION_MUTATE, &change->document, change->object);
}

/* The status of a custom object is stored in the storage version, and says which that was. */
static bool convert_next(struct change *change)
{
    if (!change->kind.is_custom)
        return true;
    const struct model_kind_info *storage = &change->kind.custom->definition->storage->info;
    json_t *object = managed_form(change, NULL, change->written);
    const bool is_converted = conversion_require(change->request, storage, &object);
    json_t *status = json_object_get(object, "status");
    (void)json_object_set_new(change->next, "apiVersion", json_string(storage->api_version));
    (void)json_object_set_new(change->next, "status",
                              json_is_object(status) ? json_incref(status) : json_object());
    json_decref(object);
    return is_converted;
}

static bool build_next(struct change *change)
{
    json_t *before = json_object_get(change->stored, "status");
    /* No field of an older API version belongs to clients. */
    json_t *kept =
        change->old_version != NULL
            ? json_incref(before)
            : status_owned_part(change->path->kind, change->shown, before, change->written);
    change->next = json_pack("{s:I, s:s, s:o}", "after",
                             (json_int_t)(status_revision_of(change->object) >> 16), "object",
                             change->object_key, "status", kept);
    if (change->old_version == NULL && !change->kind.is_custom &&
        !status_rules(change->path->kind)->has_addresses)
        keep_written(change);
    bool valid = record_managers(change, change->written, change->next) && convert_next(change);
    if (valid && json_dumpb(change->next, NULL, 0, JSON_COMPACT) > MODEL_STATUS_BYTES_MAX) {
        respond_failure(change->request, 422, "Invalid", NULL, "status: must be at most %zu bytes",
                        MODEL_STATUS_BYTES_MAX);
        valid = false;
    }
    return valid;
}

/* ---- The object */

static json_t *metadata_field(const json_t *object, size_t index)
{
    return json_object_get(json_object_get(object, "metadata"), writable_metadata[index]);
}

static void copy_metadata(const json_t *from, json_t *to)
{
    json_t *metadata = json_object_get(to, "metadata");
    for (size_t i = 0; i < WRITABLE_METADATA_COUNT; i++)
        if (metadata_field(from, i) != NULL)
            (void)json_object_set(metadata, writable_metadata[i], metadata_field(from, i));
        else
            (void)json_object_del(metadata, writable_metadata[i]);
}

/* Returns true if the request changes labels or annotations. They select pods, configure Ingresses
 * and set Pod Security levels, so the right to write the status is not enough. */
static bool changes_metadata(const struct change *change)
{
    struct api_request *request = change->request;
    struct access_attrs attrs = access_attrs_of(request);
    bool differs = false;
    if (change->kind.is_custom) /* Kubernetes takes only the status from such a write. */
        return false;
    for (size_t i = 0; i < WRITABLE_METADATA_COUNT; i++) {
        const json_t *a = metadata_field(change->object, i),
                     *b = metadata_field(change->document, i);
        differs = differs || (json_object_size(a) + json_object_size(b) > 0 && !json_equal(a, b));
    }
    attrs.subresource = "";
    if (!differs || (change->kind.writable && access_may(request->api, &request->user, &attrs)))
        return differs;
    respond_warning(request, "labels and annotations were not changed: change them on the "
                             "object itself, which requires its own permission");
    return false;
}

static bool is_stored(const struct change *change)
{
    struct core_object object;
    return !change->kind.writable ||
           core_raw_object(change->request->api->host.core, change->object_key, &object);
}

static void run_again(struct api_request *request)
{
    request->chain.has_written = true;
    request_restart(request);
}

static void write_object_first(struct change *change, bool with_metadata)
{
    struct api_request *request = change->request;
    struct resource_path path = *change->path;
    json_t *object = json_deep_copy(change->object);
    path.subresource = NULL;
    if (with_metadata)
        copy_metadata(change->document, object);
    /* If the object changes meanwhile, the request runs again and checks its own preconditions. */
    (void)json_object_del(json_object_get(object, "metadata"), "resourceVersion");
    computed_fields_remove(request->api, &path, object);
    change->core_request.verb = CORE_REPLACE;
    request->chain.then = run_again;
    write_document(request, &path, object, &change->core_request, NULL);
    json_decref(object);
}

/* ---- The status */

static void warn_of_computed_fields(const struct change *change)
{
    json_t *value = NULL;
    const char *name = NULL;
    struct buf text = BUF_INIT;
    json_object_foreach(change->written, name, value)
    {
        if (!change->kind.is_custom && is_replaced(change, name))
            buf_printf(&text, "%sstatus.%s", text.size_bytes > 0 ? ", " : "", name);
    }
    if (text.size_bytes > 0) {
        buf_append_text(&text, ": computed by Shoal, which replaces the written value");
        respond_warning(change->request, buf_text(&text));
    }
    buf_fini(&text);
}

/* As in Kubernetes, the response has the status as it was written, and later reads show the fields
 * that a controller has replaced. */
static void respond_written(struct api_request *request)
{
    json_t *response = json_incref(request->chain.response);
    json_t *object = object_find(request->api, &request->subject);
    if (request->subject.kind->is_custom) /* Its labels and annotations may have been converted. */
        copy_metadata(response, object);
    if (strcmp(field_text(object, "metadata.uid"), field_text(response, "metadata.uid")) == 0)
        (void)json_object_set(response, "metadata", json_object_get(object, "metadata"));
    json_decref(object);
    changes_acknowledged(request->api, request->subject.kind, response);
    respond_json(request, 200, response);
}

static bool changes_status(const struct change *change)
{
    /* A custom object has no Go type, so a zero value differs from a missing one. */
    return (change->kind.is_custom ? !json_equal(change->shown, change->written)
                                   : !model_status_is_same(change->shown, change->written)) ||
           (change->config != NULL &&
            !model_status_is_same(json_object_get(change->stored, "metadata"),
                                  json_object_get(change->next, "metadata")));
}

static bool deletes_object(const struct change *change)
{
    const struct status_rules *rules = status_rules(change->path->kind);
    return rules->deletes != NULL && rules->deletes(change->object, change->written);
}

/* Returns the object as the write leaves it. */
static json_t *result_of(const struct change *change, bool with_metadata)
{
    json_t *result = json_deep_copy(change->object);
    if (!lacks_status(change) || changes_status(change))
        (void)json_object_set(result, "status", change->written);
    if (with_metadata)
        copy_metadata(change->document, result);
    return result;
}

static bool admit_result(const struct change *change, bool with_metadata)
{
    json_t *result = admit_is_needed(change->request, ADMISSION_VALIDATE, "UPDATE")
                         ? result_of(change, with_metadata)
                         : json_incref(change->object);
    if (result != change->object && changes_status(change))
        status_add_managers(result, change->next);
    const bool admitted =
        admit_objects(change->request, ADMISSION_VALIDATE, &result, change->object);
    json_decref(result);
    return admitted;
}

static void write_status(struct change *change, bool with_metadata)
{
    struct api_request *request = change->request;
    struct core_request *core_request = &change->core_request;
    json_t *response = result_of(change, with_metadata);
    json_decref(request->chain.response);
    request->chain.response = response;
    request->chain.then = respond_written;
    if (!deletes_object(change))
        warn_of_computed_fields(change);
    if (core_request->dry_run && changes_status(change))
        status_add_managers(response, change->next);
    if (core_request->dry_run || !changes_status(change)) {
        respond_json(request, 200, json_incref(response));
        return;
    }
    if (deletes_object(change)) {
        core_request->verb = CORE_DELETE;
        core_request->key = change->object_key;
        write_submit(request, change->path->kind, core_request, NULL);
        return;
    }
    char *body = model_dump_generated(change->next, &core_request->body.size_bytes);
    core_request->verb = CORE_APPLY;
    core_request->key = change->status_key;
    core_request->body.data = (const uint8_t *)body;
    write_submit(request, change->path->kind, core_request, NULL);
    mem_free(body);
}

static void submit(struct change *change)
{
    const bool with_metadata = changes_metadata(change);
    if (!admit_result(change, with_metadata))
        return;
    if (!change->request->chain.has_written && !deletes_object(change) &&
        (with_metadata || !is_stored(change)))
        write_object_first(change, with_metadata);
    else
        write_status(change, with_metadata);
}

void status_handle(struct api_request *request, const struct resource_path *path)
{
    struct change change = {.request = request,
                            .path = path,
                            .old_version = view_old_version(request, path->kind),
                            .kind = *path->kind};
    if (request->method == HTTP1_GET) {
        struct resource_path whole = *path;
        whole.subresource = NULL;
        objects_handle(request, &whole);
        return;
    }
    change.kind.schema = path->kind->custom != NULL ? path->kind->custom->status_schema
                                                    : &model_schema_status_document;
    if (write_parse_options(request, &change.core_request) && read_current(&change) &&
        read_document(&change) && check_identity(&change) && mutate(&change) &&
        check_status(&change) && build_next(&change))
        submit(&change);
    change_fini(&change);
}
