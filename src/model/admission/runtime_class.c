#include "model/admission/runtime_class.h"

#include <string.h>

#include "base/array.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"

/* Returns the member `key`, which is set to `empty` if it is missing. Takes ownership of `empty`.
 */
static json_t *ensure(json_t *object, const char *key, json_t *empty)
{
    json_t *value = json_object_get(object, key);
    if (value != NULL && !json_is_null(value))
        json_decref(empty);
    else
        json_object_set_new(object, key, empty);
    return json_object_get(object, key);
}

void model_runtime_class_apply(const json_t *class, json_t *pod_spec)
{
    json_t *overhead = field_at(class, "overhead.podFixed");
    json_t *selector = field_at(class, "scheduling.nodeSelector");
    const json_t *tolerations = field_at(class, "scheduling.tolerations");
    if (overhead != NULL)
        (void)ensure(pod_spec, "overhead", json_deep_copy(overhead));
    if (selector != NULL)
        json_object_update_missing(ensure(pod_spec, "nodeSelector", json_object()), selector);
    JSON_ARRAY_FOREACH (toleration, tolerations) {
        json_t *own = ensure(pod_spec, "tolerations", json_array());
        if (!json_list_has_value(own, toleration))
            json_array_append(own, toleration);
    }
}

const char *model_runtime_class_conflict(const json_t *class, const json_t *pod_spec)
{
    const json_t *overhead = field_at(class, "overhead.podFixed");
    const json_t *own = json_object_get(pod_spec, "overhead");
    if ((overhead != NULL || own != NULL) && !json_equal(overhead, own))
        return "overhead";
    JSON_OBJECT_FOREACH (key, value, field_at(class, "scheduling.nodeSelector")) {
        if (!json_equal(value, json_object_get(json_object_get(pod_spec, "nodeSelector"), key)))
            return "nodeSelector";
    }
    return NULL;
}

json_t *model_runtime_class_builtin(const char *name)
{
    return string_equal(name, "nvidia")
               ? json_pack("{s:{s:s}, s:s}", "metadata", "name", name, "handler", name)
               : NULL;
}

int model_runtime_class_check_handler(const json_t *class, struct error *error)
{
    /* NVIDIA's handlers are runc with GPUs, which Shoal provides under every handler. */
    static const char *const handlers[] = {"shoal",  "runc",       "crun",
                                           "nvidia", "nvidia-cdi", "nvidia-legacy"};
    const char *handler = field_text(class, "handler");
    for (size_t i = 0; i < ARRAY_LENGTH(handlers); i++)
        if (string_equal(handler, handlers[i]))
            return 0;
    return error_set(error, ERROR_UNSUPPORTED,
                     "RuntimeClass %s: no runtime for \"%s\" is configured; the supported handlers "
                     "are shoal, runc, crun, nvidia, nvidia-cdi and nvidia-legacy",
                     field_text(class, "metadata.name"), handler);
}
