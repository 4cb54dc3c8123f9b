/* Walks the project model along the field table, and calls a visitor for each field that the table
 * lists. */
#include "base/text.h"
#include "src/cli/compose/spec/spec.h"

const struct spec_field *spec_find(const struct spec_field *fields, const char *name)
{
    for (; fields != NULL && fields->name != NULL; fields++)
        if (string_equal(fields->name, name))
            return fields;
    return NULL;
}

void spec_walk(const struct spec_field *fields, json_t *object, const struct model_path *path,
               spec_visitor *visit, void *context)
{
    for (; json_is_object(object) && fields->name != NULL; fields++) {
        const struct model_path *at = MODEL_PATH_KEY(path, fields->name);
        if (!visit(context, fields, object, at) || fields->fields == NULL)
            continue;
        json_t *value = json_object_get(object, fields->name), *item = NULL;
        const char *name = NULL;
        size_t index = 0;
        if (fields->flags & SPEC_NAMED) {
            json_object_foreach(value, name, item)
                spec_walk(fields->fields, item, MODEL_PATH_KEY(at, name), visit, context);
        } else if (fields->flags & SPEC_LIST) {
            json_array_foreach(value, index, item)
                spec_walk(fields->fields, item, MODEL_PATH_INDEX(at, index), visit, context);
        } else {
            spec_walk(fields->fields, value, at, visit, context);
        }
    }
}
