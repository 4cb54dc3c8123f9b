#include "model/pod/secret_scripts.h"

#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"

#define MODE_EXECUTABLE 0111

static bool has_executable(const json_t *secret)
{
    const int64_t default_mode = field_number(secret, "defaultMode", 0);
    const json_t *items = field_at(secret, "items");
    JSON_ARRAY_FOREACH (item, items)
        if (field_number(item, "mode", default_mode) & MODE_EXECUTABLE)
            return true;
    return json_array_size(items) == 0 && (default_mode & MODE_EXECUTABLE) != 0;
}

bool model_mounts_secret_script(struct bytes body)
{
    static const char *const paths[] = {"spec", "spec.template.spec",
                                        "spec.jobTemplate.spec.template.spec", NULL};
    json_auto_t *object = model_body_parse(body);
    for (const char *const *path = paths; *path != NULL; path++) {
        const json_t *pod = field_at(object, *path);
        const json_t *container = json_array_get(field_at(pod, "containers"), 0);
        JSON_ARRAY_FOREACH (mount, field_at(container, "volumeMounts")) {
            const json_t *volume =
                field_find(field_at(pod, "volumes"), "name", field_text(mount, "name"));
            if (has_executable(field_at(volume, "secret")))
                return true;
        }
    }
    return false;
}
