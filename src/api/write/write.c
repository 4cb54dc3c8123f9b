/* Create, replace and patch: turns the request into the document that enters the pipeline. */
#include <string.h>

#include "base/status/cause.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/scale_decision.h"
#include "model/patch/patch.h"
#include "shoal/quarantine.h"
#include "src/api/custom/conversion.h"
#include "src/api/kinds/autoscaler_status.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/pods/pod_defaults.h"
#include "src/api/request/failures.h"
#include "src/api/write/field_managers.h"
#include "src/api/write/write.h"

bool write_begin(struct api_request *request, const struct model_kind_info *kind,
                 struct core_request *core_request)
{
    if (!kind->writable) {
        respond_failure(request, 405, "MethodNotAllowed", NULL,
                        "%s are managed by the cluster and cannot be written", kind->plural);
        return false;
    }
    return write_parse_options(request, core_request);
}

/* A stored custom object can violate a schema that was tightened later. `shoal restore` uses this
 * extension to write it again. */
static bool parse_schema_validation(struct api_request *request)
{
    const char *value = request_query(request, "schemaValidation");
    if (value == NULL)
        return true;
    if (!string_equal(value, "Ignore"))
        respond_bad_option(request, "schemaValidation", "FieldValueNotSupported", "must be Ignore");
    else if (!access_is_owner(&request->user))
        respond_failure(request, 403, "Forbidden", NULL,
                        "only a cluster administrator can set schemaValidation");
    else
        return true;
    return false;
}

bool write_skips_schema(const struct api_request *request)
{
    return request_query(request, "schemaValidation") != NULL && access_is_owner(&request->user);
}

bool write_parse_options(struct api_request *request, struct core_request *core_request)
{
    const char *dry_run = request_query(request, "dryRun");
    if (dry_run != NULL && dry_run[0] != '\0' && !string_equal(dry_run, "All")) {
        respond_bad_option(request, "dryRun", "FieldValueNotSupported", "must be All");
        return false;
    }
    core_request->dry_run = dry_run != NULL && dry_run[0] != '\0';
    return parse_schema_validation(request) &&
           managers_check_options(request, write_is_apply(request)) &&
           ack_parse(request, &core_request->ack, &core_request->ack_timeout_ms);
}

bool write_read_options(struct write *write)
{
    write->core_request.verb = CORE_REPLACE;
    /* This node has no current copy of an object that is not replicated. */
    return !(write->path.kind->unreplicated && write_fetches(write)) &&
           write_begin(write->request, write->path.kind, &write->core_request);
}

/* Returns true if a PUT creates the object when it does not exist, as it does for these kinds in
 * Kubernetes. A client that names a version or a UID expects an existing object. */
static bool creates_on_update(const struct model_kind_info *kind, const json_t *json)
{
    static const bool kinds[MODEL_KINDS_COUNT] = {
        [MODEL_KIND_CLUSTERROLE] = true,  [MODEL_KIND_CLUSTERROLEBINDING] = true,
        [MODEL_KIND_ENDPOINTS] = true,    [MODEL_KIND_LIMITRANGE] = true,
        [MODEL_KIND_ROLE] = true,         [MODEL_KIND_ROLEBINDING] = true,
        [MODEL_KIND_RUNTIMECLASS] = true, [MODEL_KIND_SERVICE] = true,
    };
    return kinds[kind->kind] && field_text(json, "metadata.resourceVersion")[0] == '\0' &&
           field_text(json, "metadata.uid")[0] == '\0';
}

/* Sends an error response and returns false for a replacement that lacks a required version. */
static bool has_needed_version(struct write *write)
{
    const struct resource_path *path = &write->path;
    if (!api_kind(path->kind)->needs_version || path->name == NULL ||
        field_text(write->document, "metadata.resourceVersion")[0] != '\0' ||
        write_shown(write) == NULL)
        return true;
    respond_cause(write->request, CAUSE_VERSION_REQUIRED);
    respond_invalid_field(write->request, path->kind->plural, path->name,
                          "metadata.resourceVersion", "must be specified for an update");
    return false;
}

/* Sends an error response and returns false for a custom object of another kind. Kubernetes
 * decodes it anyway, so it is invalid rather than malformed. */
static bool has_own_kind(struct api_request *request, const struct model_kind_info *kind,
                         const json_t *json)
{
    const char *given = field_text(json, "kind");
    buf_auto_t problem = BUF_INIT;
    if (!kind->is_custom || given[0] == '\0' || string_equal(given, kind->name))
        return true;
    buf_printf(&problem, "must be %s", kind->name);
    respond_invalid_field(request, given, field_text(json, "metadata.name"), "kind",
                          buf_text(&problem));
    return false;
}

static bool read_object(struct write *write)
{
    struct api_request *request = write->request;
    const struct resource_path *path = &write->path;
    if (!write_keep(&write->document, body_document(request)) ||
        !has_own_kind(request, path->kind, write->document) || !has_needed_version(write) ||
        !status_is_unchanged(request, path, write->document))
        return false;
    if (path->name == NULL)
        write->core_request.verb = CORE_CREATE;
    else if (creates_on_update(path->kind, write->document) && write_shown(write) == NULL)
        write->core_request.verb = CORE_APPLY;
    computed_fields_remove(write->api, path, write->document);
    return write_document(write);
}

void write_object(struct api_request *request)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, write_read_options},
        {WRITE_READING, read_object},
        WRITE_STAGES_END,
    };
    write_start(request, stages);
}

/* ---- Patches */

static json_t *present_current(struct write *write, const struct store_object *object)
{
    struct api_request *request = write->request;
    const struct model_kind_info *kind = write->path.kind;
    json_t *json = present_parsed(write->api, object, kind, model_json_copy(write_stored(write)));
    if (conversion_require(request, kind, &json))
        return view_in_version(view_old_version(request, kind), json);
    json_decref(json);
    return NULL;
}

json_t *write_current(struct write *write)
{
    struct api_request *request = write->request;
    const struct resource_path *path = &write->path;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct store_object object;
    const bool has_key = write_path_key(write, &key);
    if (has_key && core_raw_object(write->api->host.core, model_key_format(&key, text), &object))
        return present_current(write, &object);
    json_t *unstored = has_key && api_kind(path->kind)->unstored != NULL
                           ? api_kind(path->kind)->unstored(request->api, &key)
                           : NULL;
    if (unstored != NULL) {
        json_object_del(json_object_get(unstored, "metadata"), "resourceVersion");
        pod_defaults_add(request->api, path->namespace_name, json_object_get(unstored, "spec"));
        present_implied(path->kind, unstored);
        return unstored;
    }
    json_t *shown = object_find(request->api, path);
    if (shown != NULL && path->kind->unreplicated)
        return view_in_version(view_old_version(request, path->kind), shown);
    if (shown != NULL && implicit_is_writable(request->api, path))
        return shown;
    if (shown != NULL)
        respond_failure(request, 405, "MethodNotAllowed", NULL,
                        "%s \"%s\" is generated by the cluster; change its owner instead",
                        path->kind->plural, path->name);
    else
        (void)write_lacks_object(write);
    json_decref(shown);
    return NULL;
}

/* Returns the annotation of a workload that is scaled to zero, or NULL. A patch that replaces all
 * annotations must not remove it, because that would turn the workload off. */
static json_t *idle_count_of(const struct api_request *request, const json_t *document)
{
    if (request->definition != NULL || field_number(document, "spec.replicas", 1) != 0)
        return NULL;
    return json_incref(json_object_get(field_at(document, "metadata.annotations"),
                                       MODEL_ANNOTATION_IDLE_REPLICAS));
}

bool write_patch(struct api_request *request, json_t **document,
                 const struct model_schema_object *schema)
{
    const char *type = buf_text(&request->content_type);
    struct error error = ERROR_INIT;
    json_t *idle_count = idle_count_of(request, *document);

    int result;
    json_auto_t *patch = body_json(request, &error);
    if (patch == NULL)
        result = -1;
    else if (strstr(type, "application/json-patch+json") != NULL)
        result = model_patch_json(document, patch, &error);
    else if (strstr(type, "application/merge-patch+json") != NULL)
        result = model_patch_merge(*document, patch, &error);
    else
        result = model_patch_strategic(*document, patch, schema, &error);
    /* The failure of a well-formed JSON patch depends on the object. */
    bool is_invalid =
        model_patch_is_json(patch) && strstr(type, "application/json-patch+json") != NULL;
    bool is_too_long = is_invalid && json_array_size(patch) > MODEL_PATCH_OPERATIONS_MAX;
    body_drop_marks(*document);
    if (idle_count != NULL)
        autoscaled_mark_idle(*document, idle_count);
    if (result < 0 && is_too_long) {
        respond_status(request, 413, "RequestEntityTooLarge", NULL, error.message);
    } else if (result < 0) {
        error_prefix(&error, "cannot apply the patch");
        respond_status(request, is_invalid ? 422 : 400, is_invalid ? "Invalid" : "BadRequest",
                       is_invalid ? json_object() : NULL, error.message);
    }
    return result == 0;
}

bool write_is_apply(const struct api_request *request)
{
    return request->method == HTTP1_PATCH &&
           strstr(buf_text(&request->content_type), "application/apply-patch+yaml") != NULL;
}

bool write_accepts_patch_type(struct api_request *request)
{
    const char *type = buf_text(&request->content_type);
    const bool has_strategy = request->definition == NULL; /* As in Kubernetes. */
    if (strstr(type, "application/json-patch+json") != NULL ||
        strstr(type, "application/merge-patch+json") != NULL ||
        (has_strategy && strstr(type, "application/strategic-merge-patch+json") != NULL))
        return true;
    respond_failure(
        request, 415, "UnsupportedMediaType", NULL,
        "the patch type must be application/json-patch+json, application/merge-patch+json%s "
        "or application/apply-patch+yaml",
        has_strategy ? ", application/strategic-merge-patch+json" : "");
    return false;
}

static bool read_patched(struct write *write)
{
    return write_keep(&write->document, write_current(write)) &&
           write_patch(write->request, &write->document, write->path.kind->schema) &&
           status_is_unchanged(write->request, &write->path, write->document) &&
           write_document(write);
}

void patch_object(struct api_request *request)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, write_read_options},
        {WRITE_READING, read_patched},
        WRITE_STAGES_END,
    };
    if (write_is_apply(request))
        write_start(request, apply_stages);
    else if (write_accepts_patch_type(request))
        write_start(request, stages);
}
