/* Serves PriorityClasses: the two built-in ones and those that users create. */
#include <stdio.h>
#include <string.h>

#include "kinds.h"
#include "model/decode/priority.h"

static json_t *present_builtin(size_t index)
{
    const struct model_priority_builtin *builtin = &model_priority_builtins[index];
    return json_pack("{s:s, s:s, s:{s:s, s:s}, s:I, s:s, s:s}", "apiVersion",
                     model_kind_priorityclass.api_version, "kind", model_kind_priorityclass.name,
                     "metadata", "name", builtin->name, "resourceVersion", "1", "value",
                     (json_int_t)builtin->value, "description", builtin->description,
                     "preemptionPolicy", "PreemptLowerPriority");
}

bool priorityclasses_is_builtin(const char *name)
{
    return model_priority_builtin_find(name) < MODEL_PRIORITY_BUILTINS_COUNT;
}

bool priorityclasses_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                          list_item add, void *context)
{
    size_t first = cursor->after[0] != '\0' ? model_priority_builtin_find(cursor->after) + 1 : 0;
    for (size_t i = first; cursor->part == 0 && i < MODEL_PRIORITY_BUILTINS_COUNT; i++) {
        if (!add(context, present_builtin(i)))
            return false;
        (void)snprintf(cursor->after, sizeof(cursor->after), "%s", model_priority_builtins[i].name);
    }
    if (cursor->part == 0)
        *cursor = (struct list_cursor){.part = 1};
    return objects_each(api, &model_kind_priorityclass, namespace_name, cursor, add, context);
}

static bool find_object(struct api *api, const char *name, struct core_object *ret_object)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    return model_key_set(&key, MODEL_KIND_PRIORITYCLASS, NULL, name) &&
           core_object(api->host.core, model_key_format(&key, text), ret_object);
}

json_t *priorityclasses_find(struct api *api, const char *namespace_name, const char *name)
{
    struct core_object object;
    size_t builtin = model_priority_builtin_find(name);
    (void)namespace_name;
    if (builtin < MODEL_PRIORITY_BUILTINS_COUNT)
        return present_builtin(builtin);
    return find_object(api, name, &object) ? present_object(api, &object, &model_kind_priorityclass)
                                           : NULL;
}

struct class_search {
    struct model_priority priority;
    char default_name[MODEL_NAME_CHARS_MAX + 1];
};

/* If there are several default classes, the lowest applies. */
static bool note_default(void *context, const struct core_object *object)
{
    struct class_search *search = context;
    if (!model_priority_is_default(object->body))
        return true;
    const struct model_priority priority = model_priority_read(object->body);
    if (search->default_name[0] == '\0' || priority.value < search->priority.value) {
        search->priority = priority;
        (void)snprintf(search->default_name, sizeof(search->default_name), "%s",
                       strrchr(object->key, '/') + 1);
    }
    return true;
}

json_t *priorityclasses_pod_fields(struct api *api, const char *name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct class_search search = {.priority = {.preempts = true}};
    struct core_object object;
    size_t builtin = model_priority_builtin_find(name);
    if (builtin < MODEL_PRIORITY_BUILTINS_COUNT)
        search.priority.value = model_priority_builtins[builtin].value;
    else if (find_object(api, name, &object))
        search.priority = model_priority_read(object.body);
    else
        core_each_object(api->host.core, model_key_prefix(&model_kind_priorityclass, NULL, prefix),
                         note_default, &search);
    return json_pack("{s:i, s:s, s:s*}", "priority", (int)search.priority.value, "preemptionPolicy",
                     search.priority.preempts ? "PreemptLowerPriority" : "Never",
                     "priorityClassName",
                     search.default_name[0] != '\0' ? search.default_name : NULL);
}

void priorityclasses_check(struct api_request *request, const char *name)
{
    struct core_object object;
    struct buf warning = BUF_INIT;
    if (name[0] == '\0' || priorityclasses_is_builtin(name) ||
        find_object(request->api, name, &object))
        return;
    buf_printf(
        &warning,
        "PriorityClass %s does not exist; the pods use the default priority until it is created",
        name);
    respond_warning(request, buf_text(&warning));
    buf_fini(&warning);
}
