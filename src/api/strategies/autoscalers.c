/* Rejects ContainerResource metrics during an upgrade. An older node reports no container's usage.
 */

#include "base/bytes.h"
#include "lookup/lookup.h"
#include "model/encoding/json_search.h"
#include "request/request.h"
#include "shoal/features.h"
#include "strategies.h"

static bool measures_containers(struct bytes body)
{
    return model_json_contains(body, "\"containerResource\":{", 10);
}

bool autoscaler_admit(struct api_request *request, const struct model_object *object)
{
    const struct core *core = request->api->host.core;
    struct core_object old;
    if (core_all_support(core, CORE_FEATURE_POD_SIZES) ||
        !measures_containers(
            (struct bytes){(const uint8_t *)object->canonical, object->size_bytes}) ||
        (lookup_object(core, &model_kind_horizontalpodautoscaler, object->key.namespace_name,
                       object->key.name, &old) &&
         measures_containers(old.body)))
        return true;
    respond_error(
        request, ERROR_UNSUPPORTED,
        "ContainerResource metrics need a newer agent on every node; finish the upgrade first");
    return false;
}
