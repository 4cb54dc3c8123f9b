/* The subresource pods/resize, which changes the CPU and memory of a Pod's containers. The pod's
 * node does the rest (docs/adr/0239). As in Kubernetes, other changes in the body are dropped. */
#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/api/kinds/kinds.h"
#include "src/api/request/failures.h"
#include "src/api/subresources/subresources.h"
#include "src/api/write/write.h"

static const char *const resized_lists[] = {"initContainers", "containers"};
static const char *const resized_fields[] = {"name", "resources", "resizePolicy"};

static void take_members(json_t *to, const json_t *from, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        json_object_del(to, names[i]);
        json_object_set(to, names[i], json_object_get(from, names[i]));
    }
}

/* Copies what a resize may change, and the preconditions, from `wanted` to `pod`. Added, removed
 * and renamed containers are copied too, for validation to reject. */
static void take_resize(json_t *pod, const json_t *wanted)
{
    static const char *const identity[] = {"name", "uid", "resourceVersion"};
    const json_t *metadata = json_object_get(wanted, "metadata");
    json_t *spec = json_object_get(pod, "spec");
    for (size_t i = 0; i < ARRAY_LENGTH(identity); i++)
        if (field_text(metadata, identity[i])[0] != '\0')
            take_members(json_object_get(pod, "metadata"), metadata, &identity[i], 1);
    for (size_t l = 0; l < 2; l++) {
        const json_t *from = json_object_get(json_object_get(wanted, "spec"), resized_lists[l]);
        const json_t *to = json_object_get(spec, resized_lists[l]);
        if (json_array_size(from) != json_array_size(to))
            take_members(spec, json_object_get(wanted, "spec"), &resized_lists[l], 1);
        else
            for (size_t i = 0; i < json_array_size(to); i++)
                take_members(json_array_get(to, i), json_array_get(from, i), resized_fields, 3);
    }
}

/* Reduces the body of a server-side apply to the same fields. */
static json_t *config_of_resize(const json_t *given)
{
    json_t *spec = json_object();
    for (size_t l = 0; l < 2; l++)
        JSON_ARRAY_FOREACH (container,
                            json_object_get(json_object_get(given, "spec"), resized_lists[l])) {
            json_t *reduced = json_object();
            take_members(reduced, container, resized_fields, 3);
            json_append_to(spec, resized_lists[l], reduced);
        }
    return json_pack("{s:{s:O*}, s:o}", "metadata", "resourceVersion",
                     field_at(given, "metadata.resourceVersion"), "spec", spec);
}

static bool read_resize(struct write *write)
{
    struct api_request *request = write->request;
    if (!write_keep(&write->document, write_current(write)))
        return false;
    if (write_is_apply(request)) {
        json_auto_t *given = apply_read_config(request, write->path.kind->schema);
        return given != NULL && write_keep(&write->config, config_of_resize(given)) &&
               apply_merge(write);
    }
    const bool is_patch = request->method == HTTP1_PATCH;
    if (!write_keep(&write->body,
                    is_patch ? model_json_copy(write->document) : body_document(request)) ||
        (is_patch && !write_patch(request, &write->body, write->path.kind->schema)) ||
        !status_is_unchanged(request, &write->path, write->body))
        return false;
    take_resize(write->document, write->body);
    return write_document(write);
}

void resize_handle(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, write_read_options},
        {WRITE_READING, read_resize},
        WRITE_STAGES_END,
    };
    json_t *pod = request->method == HTTP1_GET ? object_find(request->api, path) : NULL;
    if (pod != NULL)
        respond_json(request, 200, pod);
    else if (request->method == HTTP1_GET)
        respond_not_found(request, path->kind, path->name);
    else if (request->method == HTTP1_PUT || write_is_apply(request) ||
             write_accepts_patch_type(request))
        write_start(request, stages);
}
