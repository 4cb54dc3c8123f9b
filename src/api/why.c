/* The why subresource, a Shoal extension: explains the placement of a pod or of a workload's
 * pods. */
#include "api_internal.h"
#include "kinds.h"

static void answer(struct api_connection *connection, const uint8_t workload_uid[static 16],
                   const struct wire_claim *pod)
{
    const struct api_host *host = &connection->api->host;
    respond_json(connection, 200,
                 json_pack("{s:s, s:o}", "kind", "Placement", "slots",
                           brain_explain(host->brain(host->context), workload_uid, pod)));
}

void why_handle(struct api_connection *connection, const struct resource_path *path)
{
    struct api *api = connection->api;
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    struct brain_object object;
    struct wire_claim claim;
    if (path->kind->kind == SPEC_KIND_POD &&
        pods_claim(api, path->namespace_name, path->name, &claim))
        answer(connection, claim.slot.workload_uid, &claim);
    else if (spec_key_set(&key, path->kind->kind, path->namespace_name, path->name) &&
             brain_object(api->host.brain(api->host.context), spec_key_format(&key, text), &object))
        answer(connection, object.uid, NULL);
    else
        respond_not_found(connection, path->kind, path->name);
}
