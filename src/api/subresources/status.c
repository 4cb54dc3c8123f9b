/* Writes to /status. A request may also change labels and annotations, and its object may not be
 * stored yet. In those cases it first updates the object, and then reads again to write the status.
 * Everything is validated before the first commit. `body` is the object as the client wants it. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/custom/object.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/status_register.h"
#include "model/validation/status.h"
#include "shoal/quarantine.h"
#include "src/api/admission/admit.h"
#include "src/api/auth/authorize.h"
#include "src/api/custom/conversion.h"
#include "src/api/lookup/lookup.h"
#include "src/api/read/read.h"
#include "src/api/request/media_types.h"
#include "src/api/status/status.h"
#include "src/api/strategies/strategies.h"
#include "src/api/subresources/subresources.h"
#include "src/api/watch/flush.h"
#include "src/api/write/field_managers.h"
#include "src/api/write/field_validation.h"
#include "src/api/write/write.h"

static const char *const writable_metadata[] = {"labels", "annotations"};
#define WRITABLE_METADATA_COUNT ARRAY_LENGTH(writable_metadata)

/* Returns the kind, with the schema of /status. */
static struct model_kind_info status_kind(const struct write *write)
{
    struct model_kind_info kind = *write->path.kind;
    kind.schema = kind.custom != NULL ? kind.custom->status_schema : &model_schema_status_document;
    return kind;
}

/* Returns the version in the URL if it is an older one, or NULL. */
static const struct model_legacy_version *old_version_of(const struct write *write)
{
    return view_old_version(write->request, write->path.kind);
}

static json_t *check_types(const struct write *write, json_t *status, enum model_unknown unknown,
                           struct model_issues *ret_issues)
{
    const char *api_version = old_version_of(write) != NULL ? old_version_of(write)->api_version
                                                            : write->path.kind->api_version;
    return model_status_check(api_version, write->path.kind->name, status, unknown, ret_issues);
}

static json_t *read_shown(const struct write *write)
{
    json_t *status = json_object_get(write->current, "status");
    struct model_issues issues;
    if (write->path.kind->is_custom)
        return json_is_object(status) ? json_incref(status) : json_object();
    json_t *shown = check_types(write, status, MODEL_UNKNOWN_DROPPED, &issues);
    model_issues_fini(&issues);
    return shown;
}

/* ---- Reading and validation */

static bool read_status_options(struct write *write)
{
    return write_parse_options(write->request, &write->core_request);
}

static bool read_current(struct write *write)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (!write_path_key(write, &key) ||
        !write_keep(&write->current, object_find(write->api, &write->path)))
        return write_lacks_object(write);
    if (!conversion_require(write->request, write->path.kind, &write->current))
        return false;
    write->current = view_in_version(old_version_of(write), write->current);
    write->status.shown = read_shown(write);
    const struct store_object *stored =
        core_get(write->api->host.core, status_key(write->current, text));
    write->status.stored =
        stored != NULL ? present_body(write->api, stored) : json_pack("{s:{}}", "status");
    return true;
}

/* Merges an apply into `base`. The labels and annotations that it lists are added. */
static json_t *merge_config(struct write *write, json_t *base)
{
    const struct model_kind_info kind = status_kind(write);
    struct author author;
    json_t *metadata = json_object_get(base, "metadata");
    json_t *managers = field_at(write->status.stored, "metadata.managedFields");
    author_init(write->request, &write->path, &author);
    json_object_set_new(metadata, "managedFields",
                        managers != NULL ? json_incref(managers) : json_array());
    json_t *merged = model_apply_merge(base, write->status.config, &kind, &author.writer);
    if (converter_succeeded(&author.converter))
        return merged;
    json_decref(merged);
    return NULL;
}

static bool read_document(struct write *write)
{
    struct api_request *request = write->request;
    const struct model_schema_object *schema = status_kind(write).schema;
    if (request->method == HTTP1_PUT)
        return write_keep(&write->body, body_document(request));
    (void)write_keep(&write->body, model_json_copy(write->current));
    json_object_set_new(write->body, "status", model_json_copy(write->status.shown));
    if (!write_is_apply(request))
        return write_accepts_patch_type(request) && write_patch(request, &write->body, schema);
    return write_keep(&write->status.config, apply_read_config(request, schema)) &&
           write_keep(&write->body, merge_config(write, write->body));
}

/* Returns true if `revision` is from before the last change of the object itself. Only the time
 * parts are ordered, and a status can give two versions the same one. */
static bool is_of_older_version(const struct write *write, uint64_t revision)
{
    uint64_t current = status_revision_of(write->current);
    return revision != 0 && revision >> 16 <= current >> 16 && write->path.kind->writable &&
           core_revision_raise(revision, 0) != core_revision_raise(current, 0);
}

static void restore_labels(const struct write *write)
{
    json_t *labels = field_at(write->current, "metadata.labels");
    json_t *metadata = json_object_get(write->draft, "metadata");
    if (labels != NULL)
        json_object_set(metadata, "labels", labels);
    else
        json_object_del(metadata, "labels");
}

static bool check_identity(struct write *write)
{
    struct api_request *request = write->request;
    const char *name = field_text(write->body, "metadata.name");
    const char *namespace_name = field_text(write->body, "metadata.namespace");
    const char *uid = field_text(write->body, "metadata.uid");
    struct preconditions preconditions;
    if (!string_equal(name, write->path.name) ||
        (write->path.kind->namespaced && namespace_name[0] != '\0' &&
         !string_equal(namespace_name, write->path.namespace_name))) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "the name or namespace in the body does not match the URL");
        return false;
    }
    json_auto_t *version =
        json_pack("{s:s}", "resourceVersion", field_text(write->body, "metadata.resourceVersion"));
    bool parsed = body_preconditions(request, version, &preconditions);
    if (!parsed)
        return false;
    /* The request's own update of the object has already met the preconditions. */
    if (!write->has_committed &&
        ((uid[0] != '\0' && !string_equal(uid, field_text(write->current, "metadata.uid"))) ||
         is_of_older_version(write, preconditions.hlc))) {
        status_respond_conflict(request, &write->path);
        return false;
    }
    return status_is_unchanged(request, &write->path, write->body);
}

static bool check_status(struct write *write)
{
    struct api_request *request = write->request;
    const struct status_rules *rules = status_rules(write->path.kind, write->current);
    (void)write_keep(&write->draft, model_json_copy(write->body));
    json_t *status = json_object_get(write->draft, "status");
    struct model_issues issues;
    enum model_unknown unknown;
    if (rules->keeps_labels)
        restore_labels(write);
    if (!field_validation_parse(write, &unknown))
        return false;
    /* Clients send back the fields that only Shoal has, such as status.shoal. */
    JSON_OBJECT_FOREACH (name, value, json_object_get(write->current, "status")) {
        if (json_object_get(write->status.shown, name) == NULL && !json_is_null(value))
            json_object_del(status, name);
    }
    const struct model_custom_write custom = {write->path.kind->custom, write->draft,
                                              write->current, unknown, write_skips_schema(request)};
    (void)write_keep(&write->status.written, write->path.kind->is_custom
                                                 ? model_custom_check_status(&custom, &issues)
                                                 : check_types(write, status, unknown, &issues));
    bool valid = field_validation_allows(write, &issues);
    if (valid)
        respond_warnings(request, &issues);
    if (valid && issues.errors_count > 0) {
        respond_issues(request, 422, "Invalid", &issues);
        valid = false;
    }
    model_issues_fini(&issues);
    const struct strategy *strategy = strategy_of(write->path.kind);
    return valid &&
           (rules->check == NULL ||
            rules->check(request, &write->path, write->current, write->status.written)) &&
           (strategy->check_status == NULL ||
            strategy->check_status(request, &write->path, write->current, write->status.written));
}

/* Returns true if the request changes a field that Shoal computes. */
static bool is_replaced(const struct write *write, const char *name)
{
    return json_object_get(json_object_get(write->status.next, "status"), name) == NULL &&
           json_object_get(json_object_get(write->status.stored, "status"), name) == NULL &&
           !model_status_is_same(json_object_get(write->status.written, name),
                                 json_object_get(write->status.shown, name));
}

/* Stores the status as it was written if Shoal replaces a part of it, for `status_as_written`. */
static void keep_written(struct write *write)
{
    json_auto_t *both = json_copy(write->status.shown);
    json_object_update(both, write->status.written);
    JSON_OBJECT_FOREACH (name, value, both) {
        if (is_replaced(write, name))
            json_object_set(write->status.next, "written", write->status.written);
    }
}

/* Only a custom object can be without a status. */
static bool lacks_status(const struct write *write)
{
    return write->path.kind->is_custom && json_object_get(write->current, "status") == NULL;
}

/* Returns the object as its field managers see it. A conversion webhook needs all of it. */
static json_t *managed_form(const struct write *write, json_t *metadata, json_t *status)
{
    if (!write->path.kind->is_custom)
        return json_pack("{s:s, s:O*, s:O*}", "apiVersion",
                         field_text(write->current, "apiVersion"), "metadata", metadata, "status",
                         status);
    json_t *object = json_copy(write->current);
    json_t *own = json_copy(json_object_get(object, "metadata"));
    json_object_del(own, "managedFields");
    json_object_update(own, metadata);
    json_object_set_new(object, "metadata", own);
    json_object_set(object, "status", status);
    return object;
}

/* Sets the managers of `body`, for a write of `status`. They own what they changed in the status
 * that clients see. */
static bool record_managers(const struct write *write, json_t *status, json_t *body)
{
    const char *version = field_text(write->current, "apiVersion");
    json_t *managers = NULL;
    const struct model_kind_info kind = status_kind(write);
    const struct model_managed_write managed = {
        .kind = &kind,
        .live = managed_form(write, json_object_get(write->status.stored, "metadata"),
                             lacks_status(write) ? NULL : write->status.shown),
        .after = managed_form(write, NULL, status),
        .config = write->status.config != NULL
                      ? json_pack("{s:s, s:O*}", "apiVersion", version, "status",
                                  json_object_get(write->status.config, "status"))
                      : NULL};
    bool resolved = managers_compute(write->request, &write->path, &managed, &managers);
    if (managers != NULL)
        json_object_set_new(body, "metadata", json_pack("{s:o}", "managedFields", managers));
    json_decref(managed.config);
    json_decref(managed.after);
    json_decref(managed.live);
    return resolved;
}

static bool show_status_managers(struct write *write)
{
    if (!admit_is_needed(write->request, ADMISSION_MUTATE, "UPDATE"))
        return true;
    json_t *status = json_object_get(write->body, "status"), *body = json_object();
    admit_complete(write->request, write->body);
    const bool resolved = !json_is_object(status) || record_managers(write, status, body);
    if (resolved)
        status_add_managers(write->body, body);
    json_decref(body);
    return resolved;
}

static bool mutate_status(struct write *write)
{
    return admit_objects(write, ADMISSION_MUTATE, &write->body, write->current);
}

/* The status of a custom object is stored in the storage version, and says which that was. */
static bool convert_next(struct write *write)
{
    if (!write->path.kind->is_custom)
        return true;
    const struct model_kind_info *storage = &write->path.kind->custom->definition->storage->info;
    json_auto_t *object = managed_form(write, NULL, write->status.written);
    const bool is_converted = conversion_require(write->request, storage, &object);
    json_t *status = json_object_get(object, "status");
    json_object_set_new(write->status.next, "apiVersion", json_string(storage->api_version));
    json_object_set_new(write->status.next, "status",
                        json_is_object(status) ? json_incref(status) : json_object());
    return is_converted;
}

/* Formats the key of the object, which `read_current` has found. Returns `text`. */
static const char *object_key_of(const struct write *write,
                                 char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    const bool has_key = write_path_key(write, &key);
    ASSERT(has_key);
    return model_key_format(&key, text);
}

static bool build_next(struct write *write)
{
    json_t *before = json_object_get(write->status.stored, "status");
    /* No field of an older API version belongs to clients. */
    json_t *kept = old_version_of(write) != NULL
                       ? json_incref(before)
                       : status_owned_part(status_rules(write->path.kind, write->current),
                                           write->status.shown, before, write->status.written);
    (void)write_keep(&write->status.next,
                     json_pack("{s:I, s:s, s:o}", "after",
                               (json_int_t)(status_revision_of(write->current) >> 16), "object",
                               object_key_of(write, write->key), "status", kept));
    if (old_version_of(write) == NULL && !write->path.kind->is_custom &&
        !status_rules(write->path.kind, write->current)->has_addresses)
        keep_written(write);
    bool valid =
        record_managers(write, write->status.written, write->status.next) && convert_next(write);
    if (valid && json_dumpb(write->status.next, NULL, 0, JSON_COMPACT) > MODEL_STATUS_BYTES_MAX) {
        respond_failure(write->request, 422, "Invalid", NULL, "status: must be at most %zu bytes",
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
            json_object_set(metadata, writable_metadata[i], metadata_field(from, i));
        else
            json_object_del(metadata, writable_metadata[i]);
}

/* Returns true if the request changes labels or annotations. They select pods, configure Ingresses
 * and set Pod Security levels, so the right to write the status is not enough. */
static bool changes_metadata(const struct write *write)
{
    struct api_request *request = write->request;
    struct access_attrs attrs = access_attrs_of(request);
    bool differs = false;
    if (write->path.kind->is_custom) /* Kubernetes takes only the status from such a write. */
        return false;
    for (size_t i = 0; i < WRITABLE_METADATA_COUNT; i++) {
        const json_t *a = metadata_field(write->current, i), *b = metadata_field(write->draft, i);
        differs = differs || (json_object_size(a) + json_object_size(b) > 0 && !json_equal(a, b));
    }
    attrs.subresource = "";
    if (!differs ||
        (write->path.kind->writable && access_may(request->api, &request->user, &attrs)))
        return differs;
    respond_warning(request, "labels and annotations were not changed: change them on the "
                             "object itself, which requires its own permission");
    return false;
}

static bool is_stored(const struct write *write)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object object;
    return !write->path.kind->writable ||
           core_raw_object(write->api->host.core, object_key_of(write, text), &object);
}

static bool read_status_again(struct write *write)
{
    write->has_committed = true;
    return write_needs(write, WRITE_NEEDS_REREAD);
}

static bool write_object_first(struct write *write, bool with_metadata)
{
    (void)write_keep(&write->document, model_json_copy(write->current));
    write->path.subresource = NULL;
    if (with_metadata)
        copy_metadata(write->draft, write->document);
    /* If the object changes meanwhile, the write reads it again and checks its own preconditions.
     */
    json_object_del(json_object_get(write->document, "metadata"), "resourceVersion");
    computed_fields_remove(write->api, &write->path, write->document);
    write->core_request.verb = CORE_REPLACE;
    write->respond = read_status_again;
    return write_document(write);
}

/* ---- The status */

static void warn_of_computed_fields(const struct write *write)
{
    buf_auto_t text = BUF_INIT;
    JSON_OBJECT_FOREACH (name, value, write->status.written) {
        if (!write->path.kind->is_custom && is_replaced(write, name))
            buf_printf(&text, "%sstatus.%s", text.size_bytes > 0 ? ", " : "", name);
    }
    if (text.size_bytes > 0) {
        buf_append_text(&text, ": computed by Shoal, which replaces the written value");
        respond_warning(write->request, buf_text(&text));
    }
}

/* As in Kubernetes, the response has the status as it was written, and later reads show the fields
 * that a controller has replaced. */
static bool respond_written(struct write *write)
{
    struct api_request *request = write->request;
    json_t *response = json_incref(write->response);
    json_auto_t *object = object_find(request->api, &request->subject);
    if (request->subject.kind->is_custom) /* Its labels and annotations may have been converted. */
        copy_metadata(response, object);
    if (string_equal(field_text(object, "metadata.uid"), field_text(response, "metadata.uid")))
        json_object_set(response, "metadata", json_object_get(object, "metadata"));
    changes_served(request, request->subject.kind, (struct presented){.tree = response});
    respond_json(request, 200, response);
    return true;
}

static bool changes_status(const struct write *write)
{
    /* A custom object has no Go type, so a zero value differs from a missing one. */
    return (write->path.kind->is_custom
                ? !json_equal(write->status.shown, write->status.written)
                : !model_status_is_same(write->status.shown, write->status.written)) ||
           (write->status.config != NULL &&
            !model_status_is_same(json_object_get(write->status.stored, "metadata"),
                                  json_object_get(write->status.next, "metadata")));
}

static bool deletes_object(const struct write *write)
{
    const struct status_rules *rules = status_rules(write->path.kind, write->current);
    return rules->deletes != NULL && rules->deletes(write->current, write->status.written);
}

/* Returns the object as the write leaves it. */
static json_t *result_of(const struct write *write, bool with_metadata)
{
    json_t *result = model_json_copy(write->current);
    if (!lacks_status(write) || changes_status(write))
        json_object_set(result, "status", write->status.written);
    if (with_metadata)
        copy_metadata(write->draft, result);
    return result;
}

static bool admit_result(struct write *write, bool with_metadata)
{
    json_auto_t *result = admit_is_needed(write->request, ADMISSION_VALIDATE, "UPDATE")
                              ? result_of(write, with_metadata)
                              : json_incref(write->current);
    if (result != write->current && changes_status(write))
        status_add_managers(result, write->status.next);
    write->is_admitted = admit_objects(write, ADMISSION_VALIDATE, &result, write->current);
    return write->is_admitted;
}

static bool write_status(struct write *write, bool with_metadata)
{
    struct core_request *core_request = &write->core_request;
    const bool changes = changes_status(write);
    (void)write_keep(&write->response, result_of(write, with_metadata));
    write->respond = respond_written;
    if (!deletes_object(write))
        warn_of_computed_fields(write);
    if (core_request->dry_run && changes)
        status_add_managers(write->response, write->status.next);
    if (core_request->dry_run || (!changes && write->has_committed)) {
        respond_json(write->request, 200, json_incref(write->response));
        return false;
    }
    /* A write that changes nothing here may still change the coordinator's newer status. */
    core_request->dry_run = core_request->confirms_base = !changes;
    if (changes && deletes_object(write)) {
        core_request->verb = CORE_DELETE;
        core_request->key = object_key_of(write, write->key);
    } else {
        core_request->verb = CORE_APPLY;
        core_request->key = status_key(write->current, write->key);
        write_set_body(write, write->status.next);
    }
    return write_continue(write, write_submit_stages);
}

static bool review_status(struct write *write)
{
    const bool with_metadata = changes_metadata(write);
    if (!admit_result(write, with_metadata))
        return false;
    if (!write->has_committed && !deletes_object(write) && (with_metadata || !is_stored(write)))
        return write_object_first(write, with_metadata);
    return write_status(write, with_metadata);
}

void status_handle(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, read_status_options},   {WRITE_READING, read_current},
        {WRITE_READING, read_document},         {WRITE_READING, check_identity},
        {WRITE_MUTATING, show_status_managers}, {WRITE_MUTATING, mutate_status},
        {WRITE_VALIDATING, check_status},       {WRITE_VALIDATING, build_next},
        {WRITE_REVIEWING, review_status},       WRITE_STAGES_END,
    };
    struct resource_path whole = *path;
    whole.subresource = NULL;
    if (request->method != HTTP1_GET)
        write_start(request, stages);
    else if (media_types_allow(request))
        get_handle(request, &whole);
}
