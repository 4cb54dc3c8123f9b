#include "namespace_lifecycle.h"

#include <string.h>

#include "admission/admit.h"
#include "base/json_text.h"
#include "kinds.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/finalizers.h"
#include "model/object/namespace.h"
#include "status/status.h"
#include "write/write.h"

/* Limits the work and the text of the conditions. The counts are lower bounds beyond this. */
#define COUNTED_MAX          500
#define FINALIZERS_NAMED_MAX 20

static const char *key_of(const char *name, char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    return model_key_set(&key, MODEL_KIND_NAMESPACE, "", name) ? model_key_format(&key, text) : "";
}

bool namespace_is_terminating(struct api *api, const char *name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object object;
    return core_object(api->host.core, key_of(name, text), &object) &&
           model_deletion_of(object.body).marked;
}

/* ---- Status */

struct remaining {
    size_t total_count, count; /* Of all kinds so far, and of the current kind. */
    json_t *finalizers;        /* The number of objects with each finalizer. */
};

static bool count_object(void *context, const struct core_object *object)
{
    struct remaining *remaining = context;
    json_t *names =
        slice_parse(slice_member(slice_from_member(object->body, "metadata"), "finalizers"));
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_text(json_array_get(names, i));
        json_int_t count = json_integer_value(json_object_get(remaining->finalizers, name));
        if (count > 0 || json_object_size(remaining->finalizers) < FINALIZERS_NAMED_MAX)
            (void)json_object_set_new(remaining->finalizers, name, json_integer(count + 1));
    }
    json_decref(names);
    remaining->count++;
    return ++remaining->total_count < COUNTED_MAX;
}

static bool count_pod(void *context, const struct wire_assignment *assignment)
{
    size_t *count = context;
    *count += assignment->state != WIRE_ASSIGNMENT_STATE_SUCCEEDED &&
              assignment->state != WIRE_ASSIGNMENT_STATE_FAILED;
    return *count < COUNTED_MAX;
}

static void describe_remaining(struct api *api, const char *name, struct buf *objects,
                               struct buf *finalizers)
{
    struct remaining remaining = {.finalizers = json_object()};
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    const char *finalizer = NULL;
    json_t *count = NULL;
    const struct model_kind_info *kind = NULL;
    size_t pods_count = 0; /* Most pods have no stored object, and none keeps it while it stops. */
    core_each_assignment_by_name(api->host.core, name, NULL, count_pod, &pods_count);
    for (size_t i = 0; (kind = kinds_served(api, i)) != NULL; i++) {
        remaining.count = 0;
        if (kind->namespaced && kind->writable &&
            (kind->custom == NULL || kind->custom == kind->custom->definition->storage))
            core_each_object(api->host.core, model_key_prefix(kind, name, prefix), count_object,
                             &remaining);
        if (kind->standalone && remaining.count < pods_count)
            remaining.count = pods_count;
        if (remaining.count > 0)
            buf_printf(objects, "%s%zu %s",
                       objects->size_bytes > 0 ? ", " : "objects remain: ", remaining.count,
                       kind->plural);
    }
    json_object_foreach(remaining.finalizers, finalizer, count)
    {
        buf_printf(finalizers, "%s%s (%" JSON_INTEGER_FORMAT ")",
                   finalizers->size_bytes > 0 ? ", " : "objects have finalizers: ", finalizer,
                   json_integer_value(count));
    }
    json_decref(remaining.finalizers);
}

/* The conditions of a terminating namespace. Shoal needs no discovery to find the contents, and
 * retries deletions, so the first three are never true. */
static const struct {
    const char *type, *good_reason, *good_message, *bad_reason;
} conditions[] = {
    {"NamespaceDeletionDiscoveryFailure", "ResourcesDiscovered", "all kinds are known", NULL},
    {"NamespaceDeletionGroupVersionParsingFailure", "ParsedGroupVersions",
     "all API versions are known", NULL},
    {"NamespaceDeletionContentFailure", "ContentDeleted", "no deletion has failed", NULL},
    {"NamespaceContentRemaining", "ContentRemoved", "no objects remain", "SomeResourcesRemain"},
    {"NamespaceFinalizersRemaining", "ContentHasNoFinalizers", "no object has finalizers",
     "SomeFinalizersRemain"},
};
#define CONDITIONS_COUNT (sizeof(conditions) / sizeof(conditions[0]))

json_t *namespace_status(struct api *api, const struct core_object *object)
{
    struct buf problems[CONDITIONS_COUNT] = {{.data = NULL}};
    if (!model_deletion_of(object->body).marked)
        return json_pack("{s:s}", "phase", "Active");
    json_t *list = json_array();
    json_t *since =
        slice_parse(slice_member(slice_from_member(object->body, "metadata"), "deletionTimestamp"));
    describe_remaining(api, strrchr(object->key, '/') + 1, &problems[CONDITIONS_COUNT - 2],
                       &problems[CONDITIONS_COUNT - 1]);
    for (size_t i = 0; i < CONDITIONS_COUNT; i++) {
        bool holds = problems[i].size_bytes > 0;
        (void)json_array_append_new(
            list, json_pack("{s:s, s:s, s:O*, s:s, s:s}", "type", conditions[i].type, "status",
                            holds ? "True" : "False", "lastTransitionTime", since, "reason",
                            holds ? conditions[i].bad_reason : conditions[i].good_reason, "message",
                            holds ? buf_text(&problems[i]) : conditions[i].good_message));
        buf_fini(&problems[i]);
    }
    json_decref(since);
    return json_pack("{s:s, s:o}", "phase", "Terminating", "conditions", list);
}

/* ---- spec.finalizers */

void namespace_enrich(struct api *api, const struct core_object *object, json_t *json)
{
    json_t *finalizers = model_namespace_finalizers(json);
    (void)api, (void)object;
    model_namespace_set_finalizers(json, finalizers);
    if (json_array_size(finalizers) == 0)
        model_namespace_set_finalizers(json, NULL);
}

/* Returns the list to store for a new Namespace, or NULL for the default. */
static json_t *initial_finalizers(const json_t *json)
{
    json_t *finalizers = model_namespace_finalizers(json);
    if (model_namespace_find_contents(finalizers) == json_array_size(finalizers))
        (void)json_array_append_new(finalizers, json_string(MODEL_FINALIZER_CONTENTS));
    if (json_array_size(finalizers) > 1)
        return finalizers;
    json_decref(finalizers);
    return NULL;
}

bool namespace_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *name = field_text(json, "metadata.name");
    if (path->subresource != NULL)
        return true;
    json_t *stored = object_stored(request->api, key_of(name, text));
    model_namespace_set_finalizers(json, stored != NULL
                                             ? json_incref(field_at(stored, "spec.finalizers"))
                                             : initial_finalizers(json));
    json_decref(stored);
    return true;
}

static bool read_finalization(struct write *write)
{
    return write_keep(&write->body, body_document(write->request)) &&
           status_is_unchanged(write->request, &write->path, write->body) &&
           write_keep(&write->current, write_current(write));
}

/* Unlike Kubernetes, this ignores the rest of the body, whose labels set the Pod Security level. */
static bool finalize_namespace(struct write *write)
{
    static const char *const copied[] = {"name", "uid", "resourceVersion"};
    if (!admit_subresource(write, &write->body, write->current))
        return false;
    write->document = json_incref(write->current);
    json_t *metadata = json_object_get(write->document, "metadata");
    json_t *finalizers = field_at(write->body, "spec.finalizers");
    for (size_t i = 0; i < sizeof(copied) / sizeof(copied[0]); i++) {
        (void)json_object_del(metadata, copied[i]);
        (void)json_object_set(metadata, copied[i],
                              json_object_get(json_object_get(write->body, "metadata"), copied[i]));
    }
    model_namespace_set_finalizers(write->document, finalizers == NULL || json_is_null(finalizers)
                                                        ? json_array()
                                                        : json_incref(finalizers));
    return write_document(write);
}

void namespace_finalize_handle(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, write_read_options},
        {WRITE_READING, read_finalization},
        {WRITE_REVIEWING, finalize_namespace},
        WRITE_STAGES_END,
    };
    (void)path;
    write_start(request, stages);
}

/* ---- Admission */

static bool updates_existing(struct api *api, const struct resource_path *path)
{
    json_t *object = path->name != NULL ? object_find(api, path) : NULL;
    json_decref(object);
    return object != NULL;
}

bool namespace_admits(struct api_request *request, const struct resource_path *path,
                      const struct model_key *key)
{
    const struct model_kind_info *kind = path->kind;
    const char *name = key->namespace_name;
    bool is_terminating = namespace_is_terminating(request->api, name);
    if ((!is_terminating && namespace_exists(request->api, name)) ||
        updates_existing(request->api, path))
        return true;
    if (!is_terminating) {
        respond_not_found(request, &model_kind_namespace, name);
        return false;
    }
    json_t *causes =
        json_pack("[{s:s, s:s++, s:s}]", "reason", "NamespaceTerminating", "message", "namespace ",
                  name, " is being terminated", "field", "metadata.namespace");
    respond_failure(request, 403, "Forbidden", causes,
                    "%s%s%s \"%s\" is forbidden: unable to create new content in namespace %s "
                    "because it is being terminated",
                    kind->plural, kind->group[0] != '\0' ? "." : "", kind->group, key->name, name);
    return false;
}
