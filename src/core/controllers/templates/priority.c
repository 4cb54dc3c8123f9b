/* Finds the priority that a PriorityClass gives a pod. */
#include "controllers/priority.h"

#include "model/kind.h"
#include "store/objects.h"

struct default_search {
    struct model_priority priority;
    bool found;
};

/* Finds the default PriorityClass. If there are several, the lowest applies, as in Kubernetes. */
static bool note_default(void *context, const struct store_object *object)
{
    struct default_search *search = context;
    if (!model_priority_is_default(object->body))
        return true;
    struct model_priority priority = model_priority_read(object->body);
    if (!search->found || priority.value < search->priority.value) {
        search->priority = priority;
        search->found = true;
    }
    return true;
}

struct model_priority control_priority(const struct store *store, const char *class_name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct default_search search = {.priority = {.value = 0, .preempts = true}};
    size_t builtin = model_priority_builtin_find(class_name);
    if (builtin < MODEL_PRIORITY_BUILTINS_COUNT)
        return (struct model_priority){.value = model_priority_builtins[builtin].value,
                                       .preempts = true};
    const struct store_object *object =
        class_name[0] != '\0' && model_key_set(&key, MODEL_KIND_PRIORITYCLASS, NULL, class_name)
            ? store_object(store, model_key_format(&key, text))
            : NULL;
    if (object != NULL)
        return model_priority_read(object->body);
    store_each_object(store, model_key_prefix(&model_kind_priorityclass, NULL, text), note_default,
                      &search);
    return search.priority;
}
