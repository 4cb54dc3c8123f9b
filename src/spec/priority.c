#include "spec/priority.h"

#include <string.h>

#include "json.h"
#include "spec/stored.h"

/* The manifests of common cluster add-ons use these classes. */
const struct spec_priority_builtin spec_priority_builtins[SPEC_PRIORITY_BUILTINS_COUNT] = {
    {"system-cluster-critical", 2000000000,
     "Used for system critical pods that must run in the cluster, but can be moved to another node "
     "if necessary."},
    {"system-node-critical", 2000001000,
     "Used for system critical pods that must not be moved from their current node."},
};

size_t spec_priority_builtin_find(const char *name)
{
    size_t i = 0;
    while (i < SPEC_PRIORITY_BUILTINS_COUNT && strcmp(spec_priority_builtins[i].name, name) != 0)
        i++;
    return i;
}

struct spec_priority spec_priority_read(struct bytes canonical, bool *ret_is_default)
{
    spec_json_prepare();
    json_t *json = spec_stored_parse(canonical.data, canonical.size_bytes);
    const char *policy = spec_json_text(json, "preemptionPolicy");
    struct spec_priority priority = {
        .value = (int32_t)json_integer_value(json_object_get(json, "value")),
        .preempts = policy == NULL || strcmp(policy, "Never") != 0};
    *ret_is_default = json_is_true(json_object_get(json, "globalDefault"));
    json_decref(json);
    return priority;
}
