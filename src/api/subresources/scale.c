/* The scale subresource (autoscaling/v1), which reads and sets a workload's replica count. */

#include "model/encoding/json_field.h"

#include "model/object/scale_decision.h"
#include "src/api/admission/admit.h"
#include "src/api/custom/conversion.h"
#include "src/api/kinds/scale.h"
#include "src/api/request/pending.h"
#include "src/api/resource/resource.h"
#include "src/api/subresources/subresources.h"
#include "src/api/write/field_managers.h"
#include "src/api/write/write.h"
#include <string.h>

/* Sets the field at a dotted path, creating the objects above it. Takes ownership of `value`. */
static void set_field(json_t *object, const char *path, json_t *value)
{
    size_t length = 0;
    for (; path[length = strcspn(path, ".")] == '.'; path += length + 1) {
        if (!json_is_object(json_object_getn(object, path, length)))
            json_object_setn_new(object, path, length, json_object());
        object = json_object_getn(object, path, length);
    }
    json_object_set_new(object, path, value);
}

/* Like `scale_of`, but omits a count of zero, as Kubernetes does. */
static json_t *present_at(json_t *workload, struct scale_paths paths)
{
    json_t *scale = scale_of(workload, paths);
    if (field_number(scale, "spec.replicas", 0) == 0)
        json_object_clear(json_object_get(scale, "spec"));
    return scale;
}

static json_t *present_scale(json_t *workload)
{
    return present_at(workload, workload_paths);
}

static void send_scale(struct api_request *request, int status, json_t *workload)
{
    respond_json(request, status, present_at(workload, scale_paths_of(request->subject.kind)));
}

/* ---- Writes. `current` is the workload, and `body` is its Scale. */

static bool read_workload(struct write *write)
{
    write->present = present_scale;
    return write_keep(&write->current, write_current(write));
}

static bool read_scale(struct write *write)
{
    struct api_request *request = write->request;
    if (request->method == HTTP1_PUT)
        write->body = body_document(request);
    else
        write->body = scale_of_object(write->path.kind, json_incref(write->current));
    if (!write_is_apply(request))
        return write->body != NULL &&
               (request->method == HTTP1_PUT || write_patch(request, &write->body, NULL)) &&
               status_is_unchanged(request, &write->path, write->body);
    write->config = apply_read_config(request, write->path.kind->schema);
    if (field_at(write->config, "spec.replicas") != NULL)
        set_field(write->body, "spec.replicas",
                  json_incref(field_at(write->config, "spec.replicas")));
    return write->config != NULL;
}

static json_t *old_scale(const struct write *write)
{
    return present_at(json_incref(write->current), scale_paths_of(write->path.kind));
}

/* As in Kubernetes, only the mutating phase sees the managers of a Scale. */
static bool mutate_scale(struct write *write)
{
    admit_complete(write->request, write->body);
    json_object_set_new(json_object_get(write->body, "metadata"), "name",
                        json_string(write->path.name));
    if (!admit_is_needed(write->request, ADMISSION_MUTATE, "UPDATE"))
        return true;
    json_auto_t *old = old_scale(write),
                *given = json_incref(field_at(write->body, "spec.replicas"));
    managed_scale(write->request, write->current, write->config != NULL, old, write->body);
    const bool is_admitted = admit_objects(write, ADMISSION_MUTATE, &write->body, old);
    if (write->config != NULL && !json_equal(given, field_at(write->body, "spec.replicas")))
        set_field(write->config, "spec.replicas",
                  json_integer(field_number(write->body, "spec.replicas", 0)));
    return is_admitted;
}

static bool review_scale(struct write *write)
{
    json_auto_t *old = old_scale(write);
    json_object_del(json_object_get(write->body, "metadata"), "managedFields");
    write->is_admitted = admit_objects(write, ADMISSION_VALIDATE, &write->body, old);
    return write->is_admitted;
}

static bool respond_custom(struct write *write)
{
    json_auto_t *object = object_find(write->api, &write->path);
    json_object_set(json_object_get(write->response, "metadata"), "resourceVersion",
                    field_at(object, "metadata.resourceVersion"));
    respond_json(write->request, 200, json_incref(write->response));
    return true;
}

/* Also prepares the response for a custom object, because `present_scale` cannot know its paths. */
static void set_replicas(struct write *write, json_t *replicas)
{
    if (replicas != NULL)
        set_field(write->current, scale_paths_of(write->path.kind).desired, replicas);
    if (write->path.kind->custom == NULL)
        return;
    write->response = old_scale(write);
    write->respond = respond_custom;
}

/* Turns the server-side apply of a Scale into one of the workload's replica count. */
static bool apply_replicas(struct write *write)
{
    static const struct write_stage stages[] = {{WRITE_VALIDATING, apply_merge}, WRITE_STAGES_END};
    json_t *replicas = field_at(write->config, "spec.replicas");
    json_t *config = json_pack("{s:{s:O*}}", "metadata", "resourceVersion",
                               field_at(write->config, "metadata.resourceVersion"));
    if (replicas != NULL)
        set_field(config, scale_paths_of(write->path.kind).desired, json_incref(replicas));
    set_replicas(write, json_incref(replicas));
    return write_keep(&write->config, config) && write_continue(write, stages);
}

/* Copies the replica count and resourceVersion from the Scale to the workload. */
static bool scale_workload(struct write *write)
{
    const json_t *replicas = field_at(write->body, "spec.replicas");
    json_t *metadata = json_object_get(write->current, "metadata");
    const char *version = field_text(write->body, "metadata.resourceVersion");
    const json_t *spec = json_object_get(write->body, "spec");
    if (write->config != NULL)
        return apply_replicas(write);
    if (replicas != NULL ? !json_is_integer(replicas)
                         : spec != NULL && !json_is_null(spec) && !json_is_object(spec)) {
        respond_failure(write->request, 422, "Invalid", NULL, "spec.replicas: must be a number");
        return false;
    }
    set_replicas(write, json_integer(json_integer_value(replicas)));
    if (write->path.kind->custom == NULL) /* This count is the user's choice, even if it is 0. */
        json_object_del(json_object_get(metadata, "annotations"), MODEL_ANNOTATION_IDLE_REPLICAS);
    if (version[0] != '\0')
        json_object_set_new(metadata, "resourceVersion", json_string(version));
    write->document = json_incref(write->current);
    return write_document(write);
}

void scale_handle(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, write_read_options},
        {WRITE_READING, read_workload},
        {WRITE_READING, read_scale},
        {WRITE_MUTATING, mutate_scale},
        {WRITE_REVIEWING, review_scale},
        {WRITE_REVIEWING, scale_workload},
        WRITE_STAGES_END,
    };
    if (request->method == HTTP1_GET && pending_fetch_workload(request, path))
        return;
    json_t *workload = request->method == HTTP1_GET ? object_find(request->api, path) : NULL;
    if (request->method != HTTP1_GET)
        write_start(request, stages);
    else if (workload == NULL)
        pending_fetch_missing(request, path);
    else
        conversion_respond(request, path->kind, 200, workload, send_scale);
}
