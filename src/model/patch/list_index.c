#include "src/model/patch/list_index.h"

#include <string.h>

#include "base/memory.h"
#include "src/model/encoding/json/json.h"

/* Cost of one lookup, expressed as a number of bytes hashed. */
#define ITEM_WORK_BYTES 64

/* Appends a merge key value. Strings are length-prefixed, so that different keys cannot collide. */
static void append_key(struct buf *name, const json_t *value)
{
    const char *text = json_string_value(value);
    size_t size_bytes = 0;
    if (text != NULL) {
        buf_printf(name, "s%zu:", strlen(text));
        buf_append_text(name, text);
    } else if (value != NULL) {
        MEM_AUTO char *dumped = model_json_dump(value, &size_bytes);
        buf_append(name, dumped, size_bytes);
    }
    buf_append_byte(name, '\n');
}

const char *list_key_name(const struct model_schema_field *field, size_t index)
{
    if (index == 0)
        return field->merge_key;
    return field->merge_also != NULL ? field->merge_also[index - 1] : NULL;
}

json_t *list_key_default(const struct model_schema_field *field, const char *name)
{
    const struct model_schema_field *member = model_schema_find(field->object, name);
    if (member == NULL || member->default_value == NULL)
        return NULL;
    return member->type == MODEL_TYPE_STRING
               ? json_string(member->default_value)
               : json_loads(member->default_value, JSON_DECODE_ANY, NULL);
}

json_t *list_item_key(const json_t *item, const char *name)
{
    json_t *value = json_object_get(item, name);
    bool is_unset =
        json_is_null(value) || (json_is_string(value) && json_string_length(value) == 0);
    return is_unset ? NULL : value;
}

static const char *name_of(struct list_index *index, const json_t *item)
{
    buf_clear(&index->name);
    const char *name = NULL;
    if (index->field == NULL)
        append_key(&index->name, item);
    for (size_t i = 0; i < index->keys_max && (name = list_key_name(index->field, i)) != NULL;
         i++) {
        const json_t *value = list_item_key(item, name);
        json_auto_t *otherwise = value == NULL ? list_key_default(index->field, name) : NULL;
        append_key(&index->name, value != NULL ? value : otherwise);
    }
    index->work_bytes += ITEM_WORK_BYTES + index->name.size_bytes;
    return buf_text(&index->name);
}

void list_index_init(struct list_index *index, const json_t *list,
                     const struct model_schema_field *field, enum list_keys keys)
{
    *index = (struct list_index){.positions = model_json_require(json_object()), .name = BUF_INIT};
    if (field != NULL && field->object != NULL && field->merge_key != NULL) {
        index->field = field;
        index->keys_max = keys == LIST_KEYS_ALL ? SIZE_MAX : 1;
    }
    for (size_t i = 0; i < json_array_size(list); i++)
        list_index_add(index, json_array_get(list, i), i);
}

void list_index_fini(struct list_index *index)
{
    json_decref(index->positions);
    buf_fini(&index->name);
}

size_t list_index_find(struct list_index *index, const json_t *item)
{
    if (json_object_size(index->positions) == 0)
        return SIZE_MAX;
    const json_t *position = json_object_get(index->positions, name_of(index, item));
    return position != NULL ? (size_t)json_integer_value(position) : SIZE_MAX;
}

void list_index_add(struct list_index *index, const json_t *item, size_t position)
{
    const char *name = name_of(index, item);
    if (json_object_get(index->positions, name) == NULL)
        model_json_put(index->positions, name, json_integer((json_int_t)position));
}

void list_index_remove_from(struct list_index *index, json_t *list)
{
    size_t kept_count = 0;
    if (json_object_size(index->positions) == 0)
        return;
    for (size_t i = 0; i < json_array_size(list); i++)
        if (list_index_find(index, json_array_get(list, i)) == SIZE_MAX)
            json_array_set(list, kept_count++, json_array_get(list, i));
    while (json_array_size(list) > kept_count)
        json_array_remove(list, json_array_size(list) - 1);
}
