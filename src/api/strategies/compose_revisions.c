/* `shoal rollback` deploys the manifests in a ConfigMap, so it must know whether only cluster
 * administrators have written that (docs/adr/0167). */
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/pod/compose_settings.h"
#include "src/api/auth/trust.h"
#include "src/api/strategies/strategies.h"

/* A tenant cannot remove the mark, because each of its writes sets it again. */
bool compose_revision_mark(struct api_request *request, const struct resource_path *path,
                           struct model_object *object)
{
    const struct bytes body = model_object_body(object);
    if (access_is_owner(&request->user) ||
        slice_member(slice_from_member(slice_from_member(body, "metadata"), "labels"),
                     MODEL_LABEL_COMPOSE_REVISION)
                .size_bytes == 0 ||
        trust_of(request->api, object->key.namespace_name).usage == USED_BY_ADMINISTRATORS)
        return true;
    json_auto_t *json = model_body_parse(body);
    json_auto_t *mark = json_pack("{s:{s:{s:s}}}", "metadata", "annotations",
                                  "shoal.dev/written-by-tenant", "true");
    json_object_update_recursive(json, mark);
    return grant_reload(request, json, object);
}
