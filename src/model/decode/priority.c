#include "model/decode/priority.h"

#include <string.h>

#include "base/text.h"

/* The system classes are those of Kubernetes, which common cluster add-ons use. */
const struct model_priority_builtin model_priority_builtins[MODEL_PRIORITY_BUILTINS_COUNT] = {
    {"shoal-preemptible", -1000, "Used for Jobs that run on capacity that no other pod needs."},
    {"system-cluster-critical", 2000000000,
     "Used for system critical pods that must run in the cluster, but can be moved to another node "
     "if necessary."},
    {"system-node-critical", 2000001000,
     "Used for system critical pods that must not be moved from their current node."},
};

size_t model_priority_builtin_find(const char *name)
{
    size_t i = 0;
    while (i < MODEL_PRIORITY_BUILTINS_COUNT &&
           !string_equal(model_priority_builtins[i].name, name))
        i++;
    return i;
}

struct model_priority model_priority_of(const struct kube_priority_class *class)
{
    return (struct model_priority){class->value, class->preemption_policy != KUBE_PREEMPTION_NEVER};
}
