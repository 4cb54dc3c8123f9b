/* Finds the priority that a PriorityClass gives a pod. */
#include "controllers/priority.h"

#include "src/core/controllers/control_internal.h"

struct model_priority control_priority(const struct store *store, const char *class_name)
{
    struct model_priority lowest = {.value = 0, .preempts = true};
    bool found = false;
    size_t builtin = model_priority_builtin_find(class_name);
    if (builtin < MODEL_PRIORITY_BUILTINS_COUNT)
        return (struct model_priority){.value = model_priority_builtins[builtin].value,
                                       .preempts = true};
    const struct store_object *object =
        class_name[0] != '\0' ? object_named(store, MODEL_KIND_PRIORITYCLASS, NULL, class_name)
                              : NULL;
    if (object != NULL)
        return model_priority_of(KUBE_OF(priority_class, object));
    /* Of several default classes, the lowest applies, as in Kubernetes. */
    STORE_OBJECTS_FOREACH (other, store, MODEL_KEY_PREFIX(&model_kind_priorityclass, NULL)) {
        const struct kube_priority_class *class = KUBE_OF(priority_class, other);
        if (class->global_default && (!found || class->value < lowest.value))
            lowest = model_priority_of(class);
        found |= class->global_default;
    }
    return lowest;
}
