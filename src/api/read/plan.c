/* The plan subresource, a Shoal extension: shows how writing the workload in the request body would
 * affect its pods. */
#include "read.h"

void plan_handle(struct api_request *request, const struct resource_path *path)
{
    struct model_object object;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *json = body_document(request);
    if (json == NULL)
        return;
    computed_fields_remove(request->api, path, json);
    if (body_check(request, path, json, &object)) {
        const struct bytes body = {(const uint8_t *)object.canonical, object.size_bytes};
        respond_json(request, 200,
                     json_pack("{s:s, s:o}", "kind", "Plan", "pods",
                               core_plan(request->api->host.core,
                                         model_key_format(&object.key, key), body)));
        model_object_fini(&object);
    }
    json_decref(json);
}
