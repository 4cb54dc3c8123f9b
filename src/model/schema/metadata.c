/* Finds fields in a validation table. */
#include "src/model/schema/tables.h"
#include "src/model/validation/checker.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/object/owner.h"

void model_check_owner_reference(struct model_checker *checker, json_t *object,
                                 const struct model_path *path)
{
    const char *text = json_string_value(json_object_get(object, "uid"));
    uint8_t uid[16];
    if (text != NULL && !model_uid_parse(text, uid))
        model_check_dubious(checker, MODEL_PATH_KEY(path, "uid"), MODEL_REASON_INVALID,
                            "must be an object's UID, as shown by `shoal get -o yaml`");
}

/* clang-format off */
/* clang-format on */

/* The metadata fields of every template, except the name. */
/* clang-format off */
/* clang-format on */

/* No built-in object has this many fields, but a custom one may have thousands. */
#define UNSORTED_FIELDS_MAX 128

static int compare_fields(const void *a, const void *b)
{
    const struct model_schema_field *x = a, *y = b;
    return strcmp(x->name, y->name);
}

void model_schema_sort(struct model_schema_field *fields, size_t count)
{
    if (count > UNSORTED_FIELDS_MAX)
        ARRAY_SORT(fields, count, compare_fields);
}

const struct model_schema_field *model_schema_find(const struct model_schema_object *object,
                                                   const char *name)
{
    if (object->fields_count > UNSORTED_FIELDS_MAX)
        return bsearch(&(struct model_schema_field){.name = name}, object->fields,
                       object->fields_count, sizeof(*object->fields), compare_fields);
    for (size_t i = 0; i < object->fields_count; i++)
        if (string_equal(object->fields[i].name, name))
            return &object->fields[i];
    return NULL;
}
