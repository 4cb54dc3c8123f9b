/* Serves PriorityClasses: the built-in ones and those that users create. */
#include <stdio.h>

#include "base/text.h"
#include "model/decode/priority.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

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
        TEXT_COPY(cursor->after, model_priority_builtins[i].name);
    }
    if (cursor->part == 0)
        list_next_part(cursor);
    return objects_each(api, &model_kind_priorityclass, namespace_name, cursor, add, context);
}

json_t *priorityclasses_find(struct api *api, const char *namespace_name, const char *name)
{
    size_t builtin = model_priority_builtin_find(name);
    if (builtin < MODEL_PRIORITY_BUILTINS_COUNT)
        return present_builtin(builtin);
    const struct store_object *object =
        lookup_get(api->host.core, &model_kind_priorityclass, "", name);
    return object != NULL ? present_object(api, object, &model_kind_priorityclass) : NULL;
}

void priorityclasses_check(struct api_request *request, const char *name)
{
    buf_auto_t warning = BUF_INIT;
    if (name[0] == '\0' || priorityclasses_is_builtin(name) ||
        lookup_get(request->api->host.core, &model_kind_priorityclass, "", name) != NULL)
        return;
    buf_printf(
        &warning,
        "PriorityClass %s does not exist; the pods use the default priority until it is created",
        name);
    respond_warning(request, buf_text(&warning));
}
