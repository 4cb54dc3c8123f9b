/* Converts `devices`. Each becomes a hostPath volume, so that the rules for those apply to it. */
#include <stdlib.h>

#include "base/text.h"
#include "model/pod/compose_settings.h"
#include "model/pod/gpu_sharing.h"
#include "src/cli/compose/convert/convert.h"
#include "src/cli/compose/load/load.h"

#define DEVICES_MAX 64 /* The runtime's limit. */

static bool is_device_path(const char *path)
{
    return string_has_prefix(path, "/dev/") && strchr(path, ',') == NULL;
}

/* Requests a CDI device, such as "nvidia.com/gpu=0", by its kind. */
static void request_device(struct service *service, const char *name, const struct model_path *path)
{
    json_auto_t *parts = split_text(name, "=");
    json_t *limits = map_at(map_at(service->container, "resources"), "limits");
    const long count = strtol(json_text(json_object_get(limits, text_at(parts, 0))), NULL, 10);
    put(limits, text_at(parts, 0), json_sprintf("%ld", count + 1));
    if (!string_equal(text_at(parts, 0), MODEL_GPU) || string_equal(text_at(parts, 1), "all"))
        source_note(service->source, path, "the service gets one %.80s, which its node chooses",
                    text_at(parts, 0));
}

static void add_device(struct service *service, const json_t *device, const struct model_path *path)
{
    json_auto_t *from = path_simplify(field_text(device, "source")),
                *target = path_simplify(field_text(device, "target"));
    const char *permissions = field_text(device, "permissions");
    if (!is_device_path(json_text(from)) || !is_device_path(json_text(target))) {
        source_error(service->source, path, "the source and the target must be below /dev");
        return;
    }
    json_auto_t *name =
        json_sprintf(MODEL_DEVICE_VOLUME_PREFIX "%s", json_text(target) + strlen("/dev/"));
    volumes_add(
        service, json_text(name), "hostPath", json_pack("{s:O}", "path", from),
        &(struct mount){.target = json_text(target),
                        .read_only = permissions[0] != '\0' && strchr(permissions, 'w') == NULL});
    service->is_exclusive = true;
    source_detail(service->source, path, "the service runs only on a node that has %.80s",
                  json_text(from));
}

void devices_convert(struct service *service, json_t *value, const struct model_path *path)
{
    if (json_array_size(value) > DEVICES_MAX) {
        source_error(service->source, path, "a service can have at most %d devices", DEVICES_MAX);
        return;
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        const json_t *device = json_array_get(value, i);
        const char *from = field_text(device, "source");
        if (from[0] != '/' && strchr(from, '=') != NULL)
            request_device(service, from, MODEL_PATH_INDEX(path, i));
        else
            add_device(service, device, MODEL_PATH_INDEX(path, i));
    }
}
