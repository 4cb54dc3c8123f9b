/* The status and the finalizers of a namespace. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "model/kube/shoal.h"
#include "model/object/finalizers.h"
#include "model/object/namespace.h"
#include "src/api/custom/definitions.h"
#include "src/api/kinds/kinds.h"

/* Limits the work and the text of the conditions. The counts are lower bounds beyond this. */
#define COUNTED_MAX 500

#define FINALIZERS_NAMED_MAX 20

struct remaining {
    size_t total_count, count; /* Of all kinds so far, and of the current kind. */
    json_t *finalizers;        /* The number of objects with each finalizer. */
};

static bool count_object(struct remaining *remaining, const struct store_object *object)
{
    KUBE_FOREACH (name, KUBE_METADATA(object)->finalizers) {
        json_int_t count = json_integer_value(json_object_get(remaining->finalizers, name));
        if (count > 0 || json_object_size(remaining->finalizers) < FINALIZERS_NAMED_MAX)
            json_object_set_new(remaining->finalizers, name, json_integer(count + 1));
    }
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
    const struct model_kind_info *kind = NULL;
    size_t pods_count = 0; /* Most pods have no stored object, and none keeps it while it stops. */
    core_each_assignment_by_name(api->host.core, name, NULL, count_pod, &pods_count);
    for (size_t i = 0; (kind = kinds_served(api, i)) != NULL; i++) {
        remaining.count = 0;
        if (kind->namespaced && kind->writable &&
            (kind->custom == NULL || kind->custom == kind->custom->definition->storage))
            CORE_OBJECTS_FOREACH (object, api->host.core, MODEL_KEY_PREFIX(kind, name))
                if (!count_object(&remaining, object))
                    break;
        if (kind->standalone && remaining.count < pods_count)
            remaining.count = pods_count;
        if (remaining.count > 0)
            buf_printf(objects, "%s%zu %s",
                       objects->size_bytes > 0 ? ", " : "objects remain: ", remaining.count,
                       kind->plural);
    }
    JSON_OBJECT_FOREACH (finalizer, count, remaining.finalizers)
        buf_printf(finalizers, "%s%s (%" JSON_INTEGER_FORMAT ")",
                   finalizers->size_bytes > 0 ? ", " : "objects have finalizers: ", finalizer,
                   json_integer_value(count));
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

#define CONDITIONS_COUNT ARRAY_LENGTH(conditions)

json_t *namespace_status(struct api *api, const struct store_object *object)
{
    struct buf problems[CONDITIONS_COUNT] = {{.data = NULL}};
    if (!model_deletion_of(object->body).marked)
        return json_pack("{s:s}", "phase", "Active");
    json_t *list = json_array();
    json_auto_t *since = present_time(KUBE_METADATA(object)->deletion_timestamp_wall_ms);
    describe_remaining(api, model_key_name(object->key), &problems[CONDITIONS_COUNT - 2],
                       &problems[CONDITIONS_COUNT - 1]);
    for (size_t i = 0; i < CONDITIONS_COUNT; i++) {
        bool holds = problems[i].size_bytes > 0;
        json_array_append_new(
            list, json_pack("{s:s, s:s, s:O*, s:s, s:s}", "type", conditions[i].type, "status",
                            holds ? "True" : "False", "lastTransitionTime", since, "reason",
                            holds ? conditions[i].bad_reason : conditions[i].good_reason, "message",
                            holds ? buf_text(&problems[i]) : conditions[i].good_message));
        buf_fini(&problems[i]);
    }
    return json_pack("{s:s, s:o}", "phase", "Terminating", "conditions", list);
}

void namespace_enrich(struct api *api, const struct store_object *object, json_t *json)
{
    json_t *finalizers = model_namespace_finalizers(json);
    model_namespace_set_finalizers(json, finalizers);
    if (json_array_size(finalizers) == 0)
        model_namespace_set_finalizers(json, NULL);
}
