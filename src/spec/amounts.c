#include "amounts.h"

#include <string.h>

#include "json.h"
#include "names.h"

uint64_t spec_amount_milli(const json_t *quantity)
{
    uint64_t milli = 0;
    const char *text = json_string_value(quantity);
    if (text == NULL || spec_quantity_parse_milli(text, &milli) != SPEC_QUANTITY_OK)
        return 0;
    return milli;
}

const char *spec_amount_format(const char *resource, uint64_t milli,
                               char text[static SPEC_QUANTITY_TEXT_BYTES_MAX])
{
    return spec_resource_kind(resource) == SPEC_RESOURCE_BYTES
               ? spec_quantity_format_whole(milli / 1000, text)
               : spec_quantity_format_milli(milli, text);
}

bool spec_container_amount(const json_t *container, const char *list, const char *resource,
                           uint64_t *ret_milli)
{
    const json_t *resources = json_object_get(container, "resources");
    const json_t *amount = json_object_get(json_object_get(resources, list), resource);
    if (amount == NULL && strcmp(list, "requests") == 0)
        amount = json_object_get(json_object_get(resources, "limits"), resource);
    *ret_milli = spec_amount_milli(amount);
    return amount != NULL;
}

/* Adds with saturation. Each quantity is below 2^63. */
static uint64_t add(uint64_t a, uint64_t b)
{
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

uint64_t spec_pod_amount(const json_t *pod_spec, const char *list, const char *resource,
                         const char **ret_silent)
{
    static const char *const lists[] = {"initContainers", "containers"};
    uint64_t together = 0, most = 0;
    *ret_silent = NULL;
    for (size_t l = 0; l < 2; l++) {
        const json_t *containers = json_object_get(pod_spec, lists[l]);
        for (size_t i = 0; i < json_array_size(containers); i++) {
            const json_t *container = json_array_get(containers, i);
            uint64_t milli = 0;
            if (!spec_container_amount(container, list, resource, &milli))
                *ret_silent = spec_json_text(container, "name");
            /* Sidecars keep running. Other init containers overlap only with earlier sidecars. */
            if (l == 1 || spec_json_text(container, "restartPolicy") != NULL)
                together = add(together, milli);
            else if (add(together, milli) > most)
                most = add(together, milli);
        }
    }
    return together > most ? together : most;
}
