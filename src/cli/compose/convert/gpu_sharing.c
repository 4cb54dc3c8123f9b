/* Finds the services that name the same GPU, and so share it as in Docker (docs/adr/0321). */
#include "model/pod/gpu_sharing.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "src/cli/compose/convert/convert.h"

#define EVERY_GPU "all"

/* Returns the name of the service's GPU, EVERY_GPU, or NULL if it does not name exactly one. */
static const char *named_gpu(const json_t *model)
{
    const json_t *requests = has_key(model, "gpus")
                                 ? json_object_get(model, "gpus")
                                 : field_at(model, "deploy.resources.reservations.devices");
    const json_t *request = json_array_get(requests, 0),
                 *ids = json_object_get(request, "device_ids");
    const char *name = NULL;
    size_t count = json_array_size(requests);
    if (json_array_size(ids) == 1)
        name = text_at(ids, 0);
    else if (field_number(request, "count", 0) < 0)
        name = EVERY_GPU;
    JSON_ARRAY_FOREACH (device, json_object_get(model, "devices"))
        if (string_has_prefix(field_text(device, "source"), MODEL_GPU "=")) {
            name = field_text(device, "source") + strlen(MODEL_GPU "=");
            count++;
        }
    if (count > 0 || !text_is(model, "runtime", "nvidia"))
        return count == 1 ? name : NULL;
    name = field_text(model, "environment.NVIDIA_VISIBLE_DEVICES");
    return name[0] == '\0' ? EVERY_GPU : strchr(name, ',') == NULL ? name : NULL;
}

/* A service that asks for every GPU gets one: the first that any service names. */
static const char *first_named_gpu(json_t *services)
{
    const char *first = NULL;
    JSON_OBJECT_FOREACH (key, model, services) {
        const char *other = named_gpu(model);
        if (other != NULL && !string_equal(other, EVERY_GPU) &&
            (first == NULL || strcmp(other, first) < 0))
            first = other;
    }
    return first != NULL ? first : "0";
}

const char *gpu_sharing_group(json_t *services, const json_t *own)
{
    const char *name = named_gpu(own);
    size_t sharing_count = 0;
    if (name == NULL)
        return NULL;
    const char *first = first_named_gpu(services);
    name = string_equal(name, EVERY_GPU) ? first : name;
    JSON_OBJECT_FOREACH (key, model, services) {
        const char *other = named_gpu(model);
        sharing_count +=
            other != NULL && string_equal(string_equal(other, EVERY_GPU) ? first : other, name);
    }
    return sharing_count > 1 ? name : NULL;
}
