#include "src/model/admission/resource_amounts.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/sizes.h"
#include "model/pod/status.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/formats.h"

uint64_t model_quota_milli(const json_t *quantity)
{
    return model_amount_milli(json_text(quantity));
}

uint64_t model_amount_milli(const char *quantity)
{
    uint64_t milli = 0;
    const enum model_quantity_result result = model_quantity_parse_milli(quantity, &milli);
    /* From 9Pi, a valid number of bytes has too many thousandths. */
    return result == MODEL_QUANTITY_OK ? milli : result == MODEL_QUANTITY_TOO_LARGE ? INT64_MAX : 0;
}

const char *model_quota_format(const char *resource, uint64_t milli,
                               char text[static MODEL_QUANTITY_TEXT_BYTES_MAX])
{
    return model_resource_kind(resource) == MODEL_RESOURCE_BYTES
               ? model_quantity_format_whole(milli / 1000, text)
               : model_quantity_format_milli(milli, text);
}

bool model_container_amount(const json_t *container, const char *list, const char *resource,
                            uint64_t *ret_milli)
{
    const json_t *resources = json_object_get(container, "resources");
    const json_t *amount = json_object_get(json_object_get(resources, list), resource);
    if (amount == NULL && string_equal(list, "requests"))
        amount = json_object_get(json_object_get(resources, "limits"), resource);
    *ret_milli = model_quota_milli(amount);
    /* A node enforces no limit of 0, except for devices and huge pages. */
    const bool is_unlimited = *ret_milli == 0 && string_equal(list, "limits") &&
                              STRING_IS_ONE_OF(resource, "cpu", "memory", "ephemeral-storage");
    return amount != NULL && !is_unlimited;
}

/* Adds with saturation. Each quantity is below 2^63. */
static uint64_t add(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

uint64_t model_containers_amount(const json_t *pod_spec, const char *list, const char *resource,
                                 const char **ret_unset)
{
    static const char *const lists[] = {"initContainers", "containers"};
    uint64_t together = 0, most = 0;
    *ret_unset = NULL;
    for (size_t l = 0; l < 2; l++) {
        JSON_ARRAY_FOREACH (container, json_object_get(pod_spec, lists[l])) {
            uint64_t milli = 0;
            if (!model_container_amount(container, list, resource, &milli))
                *ret_unset = model_json_text(container, "name");
            /* Sidecars keep running. Other init containers overlap only with earlier sidecars. */
            if (l == 1 || model_container_is_sidecar(container))
                together = add(together, milli);
            else if (add(together, milli) > most)
                most = add(together, milli);
        }
    }
    return together > most ? together : most;
}

static bool is_requested_by_container(const json_t *pod_spec, const char *resource)
{
    static const char *const lists[] = {"initContainers", "containers"};
    uint64_t milli = 0;
    for (size_t l = 0; l < 2; l++)
        JSON_ARRAY_FOREACH (container, json_object_get(pod_spec, lists[l]))
            if (model_container_amount(container, "requests", resource, &milli))
                return true;
    return false;
}

bool model_pod_level_amount(const json_t *pod_spec, const char *list, const char *resource,
                            uint64_t *ret_milli)
{
    const json_t *resources = json_object_get(pod_spec, "resources");
    const char *unset = NULL;
    const bool is_default = string_equal(list, "requests") &&
                            json_object_get(resources, "limits") != NULL &&
                            json_object_get(json_object_get(resources, list), resource) == NULL &&
                            STRING_IS_ONE_OF(resource, "cpu", "memory");
    if (!is_default || !is_requested_by_container(pod_spec, resource))
        return model_container_amount(pod_spec, list, resource, ret_milli);
    *ret_milli = model_containers_amount(pod_spec, list, resource, &unset);
    return true;
}

struct container_size model_pod_level_size(const json_t *pod_spec)
{
    struct container_size size = model_container_size(pod_spec);
    uint64_t milli = 0;
    if (field_at(pod_spec, "resources.requests.cpu") == NULL)
        (void)model_pod_level_amount(pod_spec, "requests", "cpu", &size.cpu_request_milli);
    if (field_at(pod_spec, "resources.requests.memory") == NULL &&
        model_pod_level_amount(pod_spec, "requests", "memory", &milli))
        size.memory_request_bytes = milli / 1000;
    return size;
}

uint64_t model_pod_amount(const json_t *pod_spec, const char *list, const char *resource,
                          const char **ret_unset)
{
    uint64_t milli = 0;
    *ret_unset = NULL;
    return model_pod_level_amount(pod_spec, list, resource, &milli)
               ? milli
               : model_containers_amount(pod_spec, list, resource, ret_unset);
}
