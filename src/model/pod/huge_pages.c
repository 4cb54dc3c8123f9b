#include "model/pod/huge_pages.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/pod/gpu_sharing.h"
#include "model/units/quantity.h"

#define HUGE_MEDIUM "HugePages"

static uint64_t size_after(const char *text, const char *prefix)
{
    uint64_t bytes = 0;
    return string_has_prefix(text, prefix) &&
                   model_quantity_parse_count(text + strlen(prefix), &bytes) == MODEL_QUANTITY_OK
               ? bytes
               : 0;
}

uint64_t model_huge_page_bytes(const char *resource)
{
    return size_after(resource, MODEL_HUGE_PAGES_PREFIX);
}

uint64_t model_huge_page_bytes_of_amount(const char *amount)
{
    return size_after(amount, amount[0] == 'r' ? "requests." MODEL_HUGE_PAGES_PREFIX
                                               : "limits." MODEL_HUGE_PAGES_PREFIX);
}

bool model_is_huge_medium(const char *medium)
{
    return string_equal(medium, HUGE_MEDIUM) || size_after(medium, HUGE_MEDIUM "-") != 0;
}

uint64_t model_huge_page_bytes_of_medium(const struct kube_pod_spec *spec, const char *medium)
{
    const struct kube_container_list lists[] = {spec->init_containers, spec->containers};
    const uint64_t named_bytes = size_after(medium, HUGE_MEDIUM "-");
    uint64_t found_bytes = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
        KUBE_FOREACH (container, lists[i])
            KUBE_FOREACH (limit, container->resources->limits) {
                const uint64_t bytes = model_huge_page_bytes(limit.key);
                if (bytes == 0 || (named_bytes != 0 && bytes != named_bytes) ||
                    string_equal(limit.value, "0"))
                    continue;
                if (found_bytes != 0 && found_bytes != bytes)
                    return 0;
                found_bytes = bytes;
            }
    return found_bytes;
}

uint64_t model_extended_unit_bytes(const char *resource)
{
    return string_equal(resource, MODEL_GPU_MEMORY) ? MODEL_GPU_MEMORY_UNIT_BYTES
                                                    : model_huge_page_bytes(resource);
}

uint64_t model_extended_amount(const char *resource, uint64_t count)
{
    const uint64_t unit_bytes = model_extended_unit_bytes(resource);
    return unit_bytes == 0                  ? count
           : count > INT64_MAX / unit_bytes ? INT64_MAX
                                            : count * unit_bytes;
}
