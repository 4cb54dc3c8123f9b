/* Finds the node and the container that a request for a stream is about. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/auth/authorize.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/streams/streams.h"

/* Responds with 404 for a missing pod, or with 400 for a Pod that has no assignment. */
void pods_reject_unscheduled(struct api_request *request, const struct resource_path *path,
                             const char *consequence)
{
    json_auto_t *pod = pods_find(request->api, path->namespace_name, path->name);
    const char *why = json_string_value(json_object_get(json_object_get(pod, "status"), "message"));
    if (pod == NULL)
        respond_not_found(request, &model_kind_pod, path->name);
    else
        respond_failure(request, 400, "BadRequest", NULL, "pod %s %s, so %s%s%s", path->name,
                        string_equal(field_text(pod, "status.phase"), "Pending")
                            ? "is not scheduled yet"
                            : "is no longer on a reachable node",
                        consequence, why != NULL && why[0] != '\0' ? ": " : "",
                        string_or_empty(why));
}

void target_serve(struct api_request *request, const struct wire_assignment *assignment,
                  target_handler serve)
{
    if (assignment->node == relay_self(request->api))
        serve(request, assignment);
    else if (request->client.from_peer)
        respond_failure(request, 404, "NotFound", NULL, "pod %s is no longer on this node",
                        request->subject.name);
    else
        relay(request, assignment->node, "the pod's node");
}

bool target_find(struct api_request *request, const struct resource_path *path, const char *verb,
                 const char *consequence, struct wire_assignment *ret_assignment)
{
    if (!pods_assignment(request->api, path->namespace_name, path->name, ret_assignment)) {
        pods_reject_unscheduled(request, path, consequence);
        return false;
    }
    if (!escalation_allows_entering(request, ret_assignment))
        return false;
    if (!request->client.from_peer)
        access_log(request, verb, request->path);
    return true;
}

void target_route(struct api_request *request, const struct resource_path *path, const char *verb,
                  const char *consequence, target_handler serve)
{
    struct wire_assignment assignment;
    if (target_find(request, path, verb, consequence, &assignment))
        target_serve(request, &assignment, serve);
}

const char *target_container(const struct api_request *request)
{
    const char *name = request_query(request, "container");
    return name != NULL && name[0] != '\0' ? name : NULL;
}

bool target_check_container(struct api_request *request)
{
    static const char *const lists[] = {"spec.containers", "spec.initContainers",
                                        "spec.ephemeralContainers"};
    const struct resource_path *path = &request->subject;
    const char *name = target_container(request);
    json_auto_t *pod = pods_find(request->api, path->namespace_name, path->name);
    const size_t count = json_array_size(field_at(pod, lists[0]));
    /* If this node cannot show the pod's spec, the runtime decides. */
    bool is_valid = count == 0 || (name == NULL && count == 1);
    buf_auto_t names = BUF_INIT;
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
        JSON_ARRAY_FOREACH (item, field_at(pod, lists[i])) {
            const char *other = field_text(item, "name");
            is_valid = is_valid || (name != NULL && string_equal(name, other));
            buf_printf(&names, "%s%s", names.size_bytes > 0 ? " " : "", other);
        }
    /* Clients match on the wording of Kubernetes. */
    if (!is_valid && name != NULL)
        respond_failure(request, 400, "BadRequest", NULL,
                        "container %s is not valid for pod %s, choose one of: [%s]", name,
                        path->name, buf_text(&names));
    else if (!is_valid)
        respond_failure(request, 400, "BadRequest", NULL,
                        "a container name must be specified for pod %s, choose one of: [%s]",
                        path->name, buf_text(&names));
    return is_valid;
}
