#include "src/api/kinds/scale.h"
#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "model/patch/managed_fields.h"

/* Formats the selector as a string, such as "app=web,tier=a". */
static void put_selector(const json_t *workload, struct buf *text)
{
    JSON_OBJECT_FOREACH (key, value, field_selector(workload)) {
        const char *label = json_string_value(value);
        buf_printf(text, "%s%s=%s", text->size_bytes > 0 ? "," : "", key, string_or_empty(label));
    }
}

const struct scale_paths workload_paths = {"spec.replicas", "status.replicas", NULL};

static const char *custom_path(const struct model_kind_info *kind, const char *name)
{
    const char *path = field_text(field_at(kind->custom->spec, "subresources.scale"), name);
    return path + (path[0] == '.');
}

struct scale_paths scale_paths_of(const struct model_kind_info *kind)
{
    if (kind->custom == NULL)
        return workload_paths;
    return (struct scale_paths){model_replicas_path(kind), custom_path(kind, "statusReplicasPath"),
                                custom_path(kind, "labelSelectorPath")};
}

json_t *scale_of(json_t *workload, struct scale_paths paths)
{
    static const char *const metadata_keys[] = {"name", "namespace", "uid", "resourceVersion",
                                                "creationTimestamp"};
    buf_auto_t selector = BUF_INIT;
    json_t *metadata = json_object();
    for (size_t i = 0; i < ARRAY_LENGTH(metadata_keys); i++) {
        json_t *value = json_object_get(json_object_get(workload, "metadata"), metadata_keys[i]);
        if (value != NULL)
            json_object_set(metadata, metadata_keys[i], value);
    }
    if (paths.selector != NULL)
        buf_append_text(&selector, field_text(workload, paths.selector));
    else
        put_selector(workload, &selector);
    json_t *scale = json_pack(
        "{s:s, s:s, s:o, s:{s:I}, s:{s:I, s:s*}}", "kind", "Scale", "apiVersion", "autoscaling/v1",
        "metadata", metadata, "spec", "replicas",
        (json_int_t)field_number(workload, paths.desired, paths.selector == NULL), "status",
        "replicas", (json_int_t)field_number(workload, paths.actual, 0), "selector",
        paths.selector == NULL || selector.size_bytes > 0 ? buf_text(&selector) : NULL);
    json_decref(workload);
    return scale;
}

json_t *scale_of_object(const struct model_kind_info *kind, json_t *object)
{
    return scale_of(object, scale_paths_of(kind));
}
