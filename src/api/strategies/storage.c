/* Warns of ephemeral volumes that name the class of a CSI driver. */
#include "base/json_foreach.h"
#include "lookup/lookup.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_search.h"
#include "model/object/storage_class.h"
#include "model/object/volume_attachment.h"
#include "shoal/storage_classes.h"
#include "strategies.h"

void ephemeral_volumes_warn(struct api_request *request, const struct model_kind_info *kind,
                            struct bytes body)
{
    const struct core *core = request->api->host.core;
    json_auto_t *json =
        model_json_contains(body, "\"volumeClaimTemplate\":", 1) ? model_body_parse(body) : NULL;
    const json_t *template = json;
    for (const char *const *key = kind->pod_keys; *key != NULL; key++)
        template = json_object_get(template, *key);
    JSON_ARRAY_FOREACH (volume, field_at(template, "spec.volumes")) {
        const json_t *claim = field_at(volume, "ephemeral.volumeClaimTemplate");
        const char *name = model_claim_lacks_class(claim)
                               ? core_default_storage_class(core)
                               : field_text(claim, "spec.storageClassName");
        struct core_object class;
        if (claim != NULL && name != NULL &&
            lookup_object(core, &model_kind_storageclass, "", name, &class) &&
            model_class_decode(class.body).is_external)
            respond_warning(request, "an ephemeral volume is a directory on the node's disk, also "
                                     "if its class belongs to a CSI driver");
    }
}
