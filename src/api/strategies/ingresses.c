#include "lookup/lookup.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_slice.h"
#include "shoal/features.h"
#include "strategies.h"

static bool has_auth_url(struct bytes body)
{
    return slice_annotation(body, MODEL_INGRESS_ANNOTATION "auth-url").size_bytes > 0;
}

bool ingress_admit(struct api_request *request, const struct model_object *object)
{
    const struct core *core = request->api->host.core;
    struct core_object old;
    if (core_all_support(core, CORE_FEATURE_FORWARD_AUTH) ||
        !has_auth_url((struct bytes){(const uint8_t *)object->canonical, object->size_bytes}) ||
        (lookup_object(core, &model_kind_ingress, object->key.namespace_name, object->key.name,
                       &old) &&
         has_auth_url(old.body)))
        return true;
    respond_error(request, ERROR_UNSUPPORTED,
                  "auth-url needs a newer agent on every node; finish the upgrade first");
    return false;
}

bool acmeissuer_admit(struct api_request *request, const struct model_object *object)
{
    const struct bytes body = {(const uint8_t *)object->canonical, object->size_bytes};
    if (slice_member(slice_from_member(body, "spec"), "dns01").size_bytes == 0 ||
        core_all_support(request->api->host.core, CORE_FEATURE_DNS_CHALLENGES))
        return true;
    respond_error(request, ERROR_UNSUPPORTED,
                  "dns01 needs a newer agent on every node; finish the upgrade first");
    return false;
}
