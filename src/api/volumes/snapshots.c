/* /shoal/v1/volumes/snapshots?namespace=NAMESPACE&name=PVC responds with {"items": [...]}, which it
 * gets from the node with the volume. /shoal/v1/volumes/snapshots/here queries only this node. */
#include "src/api/volumes/snapshots.h"

#include "api/host/volumes.h"
#include "src/api/peers/gather.h"

/* Sends an error response and returns false unless the query names a PVC. */
static bool read_key(struct api_request *request, struct model_key *ret_key)
{
    const char *namespace_name = request_query(request, "namespace");
    const char *name = request_query(request, "name");
    if (namespace_name != NULL && name != NULL &&
        model_key_set(ret_key, MODEL_KIND_PERSISTENTVOLUMECLAIM, namespace_name, name))
        return true;
    respond_failure(request, 400, "BadRequest", NULL,
                    "the name and namespace parameters must identify a PVC");
    return false;
}

/* The result has no items unless the PVC is bound to this node. */
static json_t *local_result(const struct api_host *host, const struct model_key *key)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    return json_pack("{s:o*}", "items",
                     host->volumes->snapshots(host->context, model_key_format(key, text)));
}

void volumes_snapshots_local(struct api_request *request)
{
    struct model_key key;
    if (read_key(request, &key))
        respond_json(request, 200, local_result(&request->api->host, &key));
}

static void take(void *state, const json_t *response)
{
    const json_t *items = json_object_get(response, "items");
    if (json_is_array(items))
        json_object_set_new(state, "items", json_deep_copy(items));
}

static void finish(void *state, struct api_request *request)
{
    if (json_object_size(state) > 0)
        respond_json(request, 200, json_incref(state));
    else
        respond_failure(request, 404, "NotFound", NULL,
                        "the PVC has no volume, or the node with its volume is not responding");
}

static const struct gather_handler handler = {
    .take = take, .finish = finish, .free = gather_decref};

void volumes_snapshots(struct api_request *request)
{
    struct model_key key;
    if (!read_key(request, &key))
        return;
    struct peer_target target = PEER_TARGET("/shoal/v1/volumes/snapshots/here");
    peer_target_query(&target, "namespace", key.namespace_name);
    peer_target_query(&target, "name", key.name);
    gather(request, target, local_result(&request->api->host, &key), &handler, json_object());
}
