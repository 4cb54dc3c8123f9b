/* The plan subresource, a Shoal extension: shows how writing the workload in the request body would
 * affect its pods. */
#include "read.h"

void plan_handle(struct api_connection *connection, const struct resource_path *path)
{
    struct model_object object;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *json = body_document(connection);
    if (json == NULL)
        return;
    computed_fields_remove(connection->api, path, json);
    if (body_check(connection, path, json, &object)) {
        const struct bytes body = {(const uint8_t *)object.canonical, object.size_bytes};
        respond_json(connection, 200,
                     json_pack("{s:s, s:o}", "kind", "Plan", "pods",
                               core_plan(connection->api->host.core,
                                         model_key_format(&object.key, key), body)));
        model_object_fini(&object);
    }
    json_decref(json);
}
