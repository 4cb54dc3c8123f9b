/* Finds the PriorityClass of a pod, and the priority that it gives. */
#include "controllers/priority.h"

#include "model/admission/quota.h"
#include "src/core/controllers/control_internal.h"

static const struct store_object *named_class(const struct store *store, const char *name)
{
    return name[0] != '\0' ? object_named(store, MODEL_KIND_PRIORITYCLASS, NULL, name) : NULL;
}

/* Of several default classes, the lowest applies, as in Kubernetes. Returns NULL without any. */
static const struct store_object *default_class(const struct store *store)
{
    const struct store_object *lowest = NULL;
    STORE_OBJECTS_FOREACH (other, store, MODEL_KEY_PREFIX(&model_kind_priorityclass, NULL)) {
        const struct kube_priority_class *class = KUBE_OF(priority_class, other);
        if (class->global_default &&
            (lowest == NULL || class->value < KUBE_OF(priority_class, lowest)->value))
            lowest = other;
    }
    return lowest;
}

struct model_priority control_priority(const struct store *store, const char *class_name)
{
    size_t builtin = model_priority_builtin_find(class_name);
    if (builtin < MODEL_PRIORITY_BUILTINS_COUNT)
        return (struct model_priority){.value = model_priority_builtins[builtin].value,
                                       .preempts = true};
    const struct store_object *object = named_class(store, class_name);
    if (object == NULL)
        object = default_class(store);
    return object != NULL ? model_priority_of(KUBE_OF(priority_class, object))
                          : (struct model_priority){.value = 0, .preempts = true};
}

void control_resolve_class(const struct store *store, struct model_quota_object *object)
{
    if (object->pods_count == 0)
        return;
    const char *name = model_quota_named_class(object);
    if (model_priority_builtin_find(name) < MODEL_PRIORITY_BUILTINS_COUNT ||
        named_class(store, name) != NULL)
        return;
    const struct store_object *class = default_class(store);
    object->default_class = class != NULL ? model_key_name(class->key) : "";
}
