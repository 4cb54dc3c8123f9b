/* The why subresource, a Shoal extension: explains the placement of a pod or of a workload's
 * pods. */
#include "lookup/lookup.h"
#include "model/pod/mirror.h"
#include "read.h"
#include "shoal/pod_objects.h"

static void respond_placement(struct api_request *request, const uint8_t workload_uid[static 16],
                              const struct wire_assignment *pod)
{
    respond_json(request, 200,
                 json_pack("{s:s, s:o}", "kind", "Placement", "slots",
                           core_explain(request->api->host.core, workload_uid, pod)));
}

void why_handle(struct api_request *request, const struct resource_path *path)
{
    struct api *api = request->api;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct core_object object;
    struct model_mirror mirror;
    struct wire_assignment assignment;
    if (path->kind->standalone &&
        pods_assignment(api, path->namespace_name, path->name, &assignment))
        respond_placement(request, assignment.slot.workload_uid, &assignment);
    else if (model_key_of(&key, path->kind, path->namespace_name, path->name) &&
             core_object(api->host.core, model_key_format(&key, text), &object))
        respond_placement(request,
                          path->kind->standalone && model_pod_mirror_read(object.body, &mirror) &&
                                  !core_pod_is_pending(api->host.core, object.uid)
                              ? mirror.workload_uid
                              : object.uid,
                          NULL);
    else
        respond_not_found(request, path->kind, path->name);
}
