/* The scale subresource (autoscaling/v1), which reads and sets a workload's replica count. */

#include "model/encoding/json_field.h"

#include "admission/admit.h"
#include "managers.h"
#include "model/custom/definition.h"
#include "model/object/scale_decision.h"
#include "read/read.h"
#include "status/status.h"
#include "write.h"
#include <string.h>

/* Formats the selector as a string, such as "app=web,tier=a". */
static void put_selector(const json_t *workload, struct buf *text)
{
    const char *key = NULL;
    json_t *value = NULL;
    json_object_foreach(field_selector(workload), key, value)
    {
        const char *label = json_string_value(value);
        buf_printf(text, "%s%s=%s", text->size_bytes > 0 ? "," : "", key,
                   label != NULL ? label : "");
    }
}

/* The dotted paths of the fields that a Scale shows. */
struct scale_paths {
    const char *desired, *actual;
    const char *selector; /* NULL for a workload, whose selector is not a string. */
};

static const struct scale_paths workload_paths = {"spec.replicas", "status.replicas", NULL};

static const char *custom_path(const struct model_kind_info *kind, const char *name)
{
    const char *path = field_text(field_at(kind->custom->spec, "subresources.scale"), name);
    return path + (path[0] == '.');
}

static struct scale_paths paths_of(const struct model_kind_info *kind)
{
    if (kind->custom == NULL)
        return workload_paths;
    return (struct scale_paths){model_replicas_path(kind), custom_path(kind, "statusReplicasPath"),
                                custom_path(kind, "labelSelectorPath")};
}

/* Sets the field at a dotted path, creating the objects above it. Takes ownership of `value`. */
static void set_field(json_t *object, const char *path, json_t *value)
{
    size_t length = 0;
    for (; path[length = strcspn(path, ".")] == '.'; path += length + 1) {
        if (!json_is_object(json_object_getn(object, path, length)))
            (void)json_object_setn_new(object, path, length, json_object());
        object = json_object_getn(object, path, length);
    }
    (void)json_object_set_new(object, path, value);
}

/* Builds the Scale object of a workload. Takes ownership of `workload`. */
static json_t *scale_of(json_t *workload, struct scale_paths paths)
{
    static const char *const metadata_keys[] = {"name", "namespace", "uid", "resourceVersion",
                                                "creationTimestamp"};
    struct buf selector = BUF_INIT;
    json_t *metadata = json_object();
    for (size_t i = 0; i < sizeof(metadata_keys) / sizeof(metadata_keys[0]); i++) {
        json_t *value = json_object_get(json_object_get(workload, "metadata"), metadata_keys[i]);
        if (value != NULL)
            (void)json_object_set(metadata, metadata_keys[i], value);
    }
    if (paths.selector != NULL)
        buf_append_text(&selector, field_text(workload, paths.selector));
    else
        put_selector(workload, &selector);
    json_t *scale = json_pack(
        "{s:s, s:s, s:o, s:{s:I}, s:{s:I, s:s*}}", "kind", "Scale", "apiVersion", "autoscaling/v1",
        "metadata", metadata, "spec", "replicas",
        (json_int_t)field_number(workload, paths.desired, paths.selector == NULL), "status",
        "replicas", (json_int_t)field_number(workload, paths.actual, 0), "selector",
        paths.selector == NULL || selector.size_bytes > 0 ? buf_text(&selector) : NULL);
    buf_fini(&selector);
    json_decref(workload);
    return scale;
}

json_t *scale_of_object(const struct model_kind_info *kind, json_t *object)
{
    return scale_of(object, paths_of(kind));
}

/* Like `scale_of`, but omits a count of zero, as Kubernetes does. */
static json_t *present_at(json_t *workload, struct scale_paths paths)
{
    json_t *scale = scale_of(workload, paths);
    if (field_number(scale, "spec.replicas", 0) == 0)
        (void)json_object_clear(json_object_get(scale, "spec"));
    return scale;
}

static json_t *present_scale(json_t *workload)
{
    return present_at(workload, workload_paths);
}

static void respond_custom(struct api_request *request)
{
    json_t *object = object_find(request->api, &request->subject);
    (void)json_object_set(json_object_get(request->chain.response, "metadata"), "resourceVersion",
                          field_at(object, "metadata.resourceVersion"));
    json_decref(object);
    respond_json(request, 200, json_incref(request->chain.response));
}

/* Prepares the response for a custom object, because `present_scale` cannot know its paths. */
static void expect_custom(struct api_request *request, const struct resource_path *path,
                          json_t *object)
{
    struct write_chain *chain = &request->chain;
    if (path->kind->custom == NULL)
        return;
    json_decref(chain->response);
    chain->response = present_at(json_incref(object), paths_of(path->kind));
    chain->then = respond_custom;
}

/* Copies the replica count and resourceVersion from `scale` to the workload. */
static bool apply_scale(struct api_request *request, const struct resource_path *path,
                        json_t *workload, const json_t *scale)
{
    const json_t *replicas = field_at(scale, "spec.replicas");
    json_t *metadata = json_object_get(workload, "metadata");
    const char *version = field_text(scale, "metadata.resourceVersion");
    const json_t *spec = json_object_get(scale, "spec");
    if (replicas != NULL ? !json_is_integer(replicas)
                         : spec != NULL && !json_is_null(spec) && !json_is_object(spec)) {
        respond_failure(request, 422, "Invalid", NULL, "spec.replicas: must be a number");
        return false;
    }
    set_field(workload, paths_of(path->kind).desired, json_integer(json_integer_value(replicas)));
    if (path->kind->custom == NULL) /* This count is the user's choice, even if it is 0. */
        (void)json_object_del(json_object_get(metadata, "annotations"),
                              MODEL_ANNOTATION_IDLE_REPLICAS);
    expect_custom(request, path, workload);
    if (version[0] != '\0')
        (void)json_object_set_new(metadata, "resourceVersion", json_string(version));
    return true;
}

/* As in Kubernetes, only the mutating phase sees the managers of a Scale. */
static bool admit_scale(struct api_request *request, const struct resource_path *path,
                        json_t *workload, json_t **scale)
{
    json_t *old = present_at(json_incref(workload), paths_of(path->kind));
    json_t *managed_old = json_deep_copy(old);
    admit_complete(request, *scale);
    (void)json_object_set_new(json_object_get(*scale, "metadata"), "name", json_string(path->name));
    if (admit_is_needed(request, ADMISSION_MUTATE, "UPDATE"))
        managed_scale(request, workload, write_is_apply(request), managed_old, *scale);
    bool admitted = admit_objects(request, ADMISSION_MUTATE, scale, managed_old);
    json_decref(managed_old);
    (void)json_object_del(json_object_get(*scale, "metadata"), "managedFields");
    admitted = admitted && admit_objects(request, ADMISSION_VALIDATE, scale, old);
    json_decref(old);
    return admitted;
}

/* Admits the Scale that results from applying `config`, and sets `config` to its replica count. */
static bool admit_applied(struct api_request *request, const struct resource_path *path,
                          json_t *workload, json_t *config)
{
    json_t *scale = scale_of(json_incref(workload), paths_of(path->kind));
    json_t *given = field_at(config, "spec.replicas");
    if (given != NULL)
        set_field(scale, "spec.replicas", json_incref(given));
    json_t *before = json_incref(field_at(scale, "spec.replicas"));
    const bool admitted = admit_scale(request, path, workload, &scale);
    if (admitted && !json_equal(before, field_at(scale, "spec.replicas")))
        set_field(config, "spec.replicas", json_integer(field_number(scale, "spec.replicas", 0)));
    json_decref(before);
    json_decref(scale);
    return admitted;
}

/* Turns the server-side apply of a Scale into one of the workload's replica count. */
static void apply_replicas(struct api_request *request, const struct resource_path *path,
                           json_t *workload, struct core_request *core_request)
{
    json_t *scale = apply_read_config(request, path->kind->schema);
    if (scale == NULL || !admit_applied(request, path, workload, scale)) {
        json_decref(scale);
        return;
    }
    json_t *replicas = field_at(scale, "spec.replicas");
    json_t *config = json_pack("{s:{s:O*}}", "metadata", "resourceVersion",
                               field_at(scale, "metadata.resourceVersion"));
    if (replicas != NULL) {
        set_field(config, paths_of(path->kind).desired, json_incref(replicas));
        set_field(workload, paths_of(path->kind).desired, json_incref(replicas));
    }
    expect_custom(request, path, workload);
    apply_config(request, path, config, core_request, present_scale);
    json_decref(config);
    json_decref(scale);
}

void scale_handle(struct api_request *request, const struct resource_path *path)
{
    enum http1_method method = request->method;
    struct core_request core_request = {.verb = CORE_REPLACE};
    if (method != HTTP1_GET && method != HTTP1_PUT && method != HTTP1_PATCH) {
        respond_failure(request, 405, "MethodNotAllowed", NULL, "%s is not allowed here",
                        http1_method_str(method));
        return;
    }
    if (method != HTTP1_GET && !write_begin(request, path->kind, &core_request))
        return;
    json_t *workload = write_current(request, path);
    if (workload == NULL)
        return;
    if (method == HTTP1_GET) {
        respond_json(request, 200, present_at(workload, paths_of(path->kind)));
        return;
    }
    if (write_is_apply(request)) {
        apply_replicas(request, path, workload, &core_request);
        json_decref(workload);
        return;
    }
    json_t *scale = method == HTTP1_PUT ? body_document(request)
                                        : scale_of(json_incref(workload), paths_of(path->kind));
    if (scale != NULL && (method == HTTP1_PUT || write_patch(request, &scale, NULL)) &&
        status_is_unchanged(request, path, scale) && admit_scale(request, path, workload, &scale) &&
        apply_scale(request, path, workload, scale))
        write_document(request, path, workload, &core_request, present_scale);
    json_decref(scale);
    json_decref(workload);
}
