/* The writes that involve CSI drivers. Their objects are kept out of a cluster that has an older
 * agent, which would give their PVCs directories on its own disk. */
#include "base/json_foreach.h"
#include "lookup/lookup.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_search.h"
#include "model/object/storage_class.h"
#include "model/object/volume_attachment.h"
#include "shoal/features.h"
#include "shoal/storage_classes.h"
#include "strategies.h"

bool csi_admit(struct api_request *request, const struct model_object *object)
{
    const struct core *core = request->api->host.core;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object stored;
    if (core_all_support(core, CORE_FEATURE_CSI) ||
        core_object(core, model_key_format(&object->key, key), &stored))
        return true;
    respond_error(request, ERROR_UNSUPPORTED,
                  "CSI drivers need a newer agent on every node; finish the upgrade first");
    return false;
}

bool external_storage_admit(struct api_request *request, const struct model_object *object)
{
    json_auto_t *json = model_stored_parse(object->canonical, object->size_bytes);
    return !(model_volume_is_external(json) ||
             model_provisioner_is_external(field_text(json, "provisioner"))) ||
           csi_admit(request, object);
}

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
