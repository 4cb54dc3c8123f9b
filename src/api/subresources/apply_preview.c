/* The plan subresource, a Shoal extension: shows how writing the workload in the request body would
 * affect its pods. */
#include "src/api/resource/resource.h"
#include "src/api/subresources/subresources.h"
#include "src/api/write/manual_scale_override.h"
#include "src/api/write/write.h"

static bool read_planned(struct write *write)
{
    if (!write_keep(&write->document, body_document(write->request)))
        return false;
    computed_fields_remove(write->api, &write->path, write->document);
    return true;
}

static bool respond_plan(struct write *write)
{
    const struct bytes body = model_object_body(&write->object);
    respond_json(write->request, 200,
                 json_pack("{s:s, s:o}", "kind", "Plan", "pods",
                           core_plan(write->api->host.core, write->key, body)));
    return true;
}

void plan_handle(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, read_planned},
        {WRITE_VALIDATING, write_validate},
        {WRITE_VALIDATING, scale_basis_record},
        {WRITE_VALIDATING, respond_plan},
        WRITE_STAGES_END,
    };
    write_start(request, stages);
}
