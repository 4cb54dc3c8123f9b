/* The why subresource, a Shoal extension: explains the placement of a pod or of a workload's
 * pods. Also serves GET /shoal/v1/queue[?namespace=NAME]. */
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kube/shoal.h"
#include "model/pod/compose_settings.h"
#include "model/pod/compose_terms.h"
#include "model/pod/mirror.h"
#include "shoal/pod_objects.h"
#include "shoal/queue.h"
#include "src/api/auth/authorize.h"
#include "src/api/lookup/lookup.h"
#include "src/api/read/read.h"

static bool may_list_pods(void *request, const char *namespace_name)
{
    return access_may_list(request, &model_kind_pod, namespace_name);
}

void queue_handle(struct api_request *request)
{
    const char *namespace_name = request_query(request, "namespace");
    const struct core_queue_query query = {NULL, string_or_empty(namespace_name), may_list_pods,
                                           request};
    respond_json(request, 200, core_queue(request->api->host.core, &query));
}

static void reword(json_t *holder, const char *key)
{
    buf_auto_t text = BUF_INIT;
    model_compose_reword(field_text(holder, key), &text);
    if (text.size_bytes > 0)
        json_object_set_new(holder, key, json_string(buf_text(&text)));
}

static void reword_for_compose(json_t *slots)
{
    JSON_ARRAY_FOREACH (slot, slots) {
        reword(slot, "reason");
        reword(slot, "next");
        JSON_ARRAY_FOREACH (node, json_object_get(slot, "nodes"))
            reword(node, "verdict");
    }
}

/* `uid` is that of the workload, or of a Pending pod of it. */
static void respond_placement(struct api_request *request, const uint8_t uid[static 16],
                              const uint8_t workload_uid[static 16],
                              const struct wire_assignment *pod, bool is_service)
{
    struct core *core = request->api->host.core;
    const struct core_queue_query query = {workload_uid, "", may_list_pods, request};
    json_t *slots = core_explain(core, uid, pod);
    if (is_service)
        reword_for_compose(slots);
    respond_json(request, 200,
                 json_pack("{s:s, s:o, s:o*}", "kind", "Placement", "slots", slots, "queue",
                           pod == NULL ? core_queue(core, &query) : NULL));
}

void why_handle(struct api_request *request, const struct resource_path *path)
{
    struct api *api = request->api;
    const struct store_object *object = NULL;
    struct model_mirror mirror;
    struct wire_assignment assignment;
    if (path->kind->standalone &&
        pods_assignment(api, path->namespace_name, path->name, &assignment))
        respond_placement(request, assignment.slot.workload_uid, assignment.slot.workload_uid,
                          &assignment, false);
    else if ((object = lookup_get(api->host.core, path->kind, path->namespace_name, path->name)) ==
             NULL)
        respond_not_found(request, path->kind, path->name);
    else if (path->kind->standalone && model_pod_mirror_read(object->body, &mirror))
        respond_placement(request,
                          core_pod_is_pending(api->host.core, object->uid) ? object->uid
                                                                           : mirror.workload_uid,
                          mirror.workload_uid, NULL, false);
    else
        respond_placement(
            request, object->uid, object->uid, NULL,
            model_pairs_get(&KUBE_METADATA(object)->labels, MODEL_LABEL_COMPOSE_PROJECT) != NULL);
}
