/* Finds the GPUs that services name. Those that name the same one share it, as in Docker
 * (docs/adr/0321). */
#include "model/pod/gpu_sharing.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "src/cli/compose/convert/convert.h"

#define EVERY_GPU  "all"
#define CDI_PREFIX MODEL_GPU "="

static const json_t *requests_of(const json_t *model)
{
    return has_key(model, "gpus") ? json_object_get(model, "gpus")
                                  : field_at(model, "deploy.resources.reservations.devices");
}

/* With `driver: cdi`, an ID is a CDI name. */
static const char *without_kind(const char *id)
{
    return string_has_prefix(id, CDI_PREFIX) ? id + strlen(CDI_PREFIX) : id;
}

/* Returns the name of the service's GPU, EVERY_GPU, or NULL if it does not name exactly one. */
static const char *named_gpu(const json_t *model)
{
    const json_t *requests = requests_of(model), *request = json_array_get(requests, 0),
                 *ids = json_object_get(request, "device_ids");
    const char *name = NULL;
    size_t count = json_array_size(requests);
    if (json_array_size(ids) == 1)
        name = without_kind(text_at(ids, 0));
    else if (field_number(request, "count", 0) < 0)
        name = EVERY_GPU;
    JSON_ARRAY_FOREACH (device, json_object_get(model, "devices"))
        if (string_has_prefix(field_text(device, "source"), CDI_PREFIX)) {
            name = without_kind(field_text(device, "source"));
            count++;
        }
    if (count > 0 || !text_is(model, "runtime", "nvidia"))
        return count == 1 ? name : NULL;
    name = field_text(model, "environment.NVIDIA_VISIBLE_DEVICES");
    return name[0] == '\0' ? EVERY_GPU : strchr(name, ',') == NULL ? name : NULL;
}

static void add_id(struct buf *ids, const char *id)
{
    buf_printf(ids, "%s%s", ids->size_bytes > 0 ? "," : "", without_kind(id));
}

bool gpu_list_ids(const json_t *model, struct buf *ids)
{
    bool has_others = false;
    JSON_ARRAY_FOREACH (request, requests_of(model)) {
        has_others |= json_array_size(json_object_get(request, "device_ids")) == 0;
        JSON_ARRAY_FOREACH (id, json_object_get(request, "device_ids"))
            add_id(ids, json_text(id));
    }
    JSON_ARRAY_FOREACH (device, json_object_get(model, "devices"))
        if (string_has_prefix(field_text(device, "source"), CDI_PREFIX))
            add_id(ids, field_text(device, "source"));
    if (ids->size_bytes == 0 && !has_others && text_is(model, "runtime", "nvidia"))
        add_id(ids, field_text(model, "environment.NVIDIA_VISIBLE_DEVICES"));
    return !has_others && model_gpu_ids_are_valid(buf_text(ids));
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

bool gpu_is_named(json_t *services, const char *name)
{
    JSON_OBJECT_FOREACH (key, model, services)
        if (string_equal(string_or_empty(named_gpu(model)), name))
            return model_gpu_ids_are_valid(name);
    return false;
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
