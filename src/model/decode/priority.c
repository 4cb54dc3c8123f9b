#include "model/decode/priority.h"

#include <string.h>

#include "encoding/json/json.h"
#include "model/encoding/json_parser.h"

/* The Kubernetes built-in classes, which common cluster add-ons use. */
const struct model_priority_builtin model_priority_builtins[MODEL_PRIORITY_BUILTINS_COUNT] = {
    {"system-cluster-critical", 2000000000,
     "Used for system critical pods that must run in the cluster, but can be moved to another node "
     "if necessary."},
    {"system-node-critical", 2000001000,
     "Used for system critical pods that must not be moved from their current node."},
};

size_t model_priority_builtin_find(const char *name)
{
    size_t i = 0;
    while (i < MODEL_PRIORITY_BUILTINS_COUNT && strcmp(model_priority_builtins[i].name, name) != 0)
        i++;
    return i;
}

struct model_priority model_priority_read(struct bytes canonical, bool *ret_is_default)
{
    model_json_prepare();
    json_t *json = model_body_parse(canonical);
    const char *policy = model_json_text(json, "preemptionPolicy");
    struct model_priority priority = {
        .value = (int32_t)json_integer_value(json_object_get(json, "value")),
        .preempts = policy == NULL || strcmp(policy, "Never") != 0};
    *ret_is_default = json_is_true(json_object_get(json, "globalDefault"));
    json_decref(json);
    return priority;
}
