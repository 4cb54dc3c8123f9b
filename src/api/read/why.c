/* The why subresource, a Shoal extension: explains the placement of a pod or of a workload's
 * pods. Also serves GET /shoal/v1/queue[?namespace=NAME]. */
#include "base/text.h"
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

/* `uid` is that of the workload, or of a Pending pod of it. */
static void respond_placement(struct api_request *request, const uint8_t uid[static 16],
                              const uint8_t workload_uid[static 16],
                              const struct wire_assignment *pod)
{
    struct core *core = request->api->host.core;
    const struct core_queue_query query = {workload_uid, "", may_list_pods, request};
    json_t *slots = core_explain(core, uid, pod);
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
                          &assignment);
    else if ((object = lookup_get(api->host.core, path->kind, path->namespace_name, path->name)) ==
             NULL)
        respond_not_found(request, path->kind, path->name);
    else if (path->kind->standalone && model_pod_mirror_read(object->body, &mirror))
        respond_placement(request,
                          core_pod_is_pending(api->host.core, object->uid) ? object->uid
                                                                           : mirror.workload_uid,
                          mirror.workload_uid, NULL);
    else
        respond_placement(request, object->uid, object->uid, NULL);
}
