/* Reads optional fields of a JSON document by dotted path. */
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"

json_t *field_at(const json_t *json, const char *path)
{
    json_t *at = NULL;
    while (*path != '\0') {
        char key[64];
        size_t length = strcspn(path, ".");
        if (length >= sizeof(key))
            return NULL;
        memcpy(key, path, length);
        key[length] = '\0';
        at = json_object_get(json, key); /* Returns NULL if `json` is NULL or not an object. */
        json = at;
        path += length + (path[length] == '.');
    }
    return at;
}

const char *field_text(const json_t *json, const char *path)
{
    const char *text = json_string_value(field_at(json, path));
    return string_or_empty(text);
}

int64_t field_number(const json_t *json, const char *path, int64_t otherwise)
{
    const json_t *value = field_at(json, path);
    return json_is_integer(value) ? json_integer_value(value) : otherwise;
}

bool field_true(const json_t *json, const char *path)
{
    return json_is_true(field_at(json, path));
}

json_t *field_find(const json_t *list, const char *key, const char *value)
{
    JSON_ARRAY_FOREACH (item, list) {
        if (string_equal(field_text(item, key), value))
            return item;
    }
    return NULL;
}

const char *field_condition(const json_t *object, const char *type)
{
    return field_text(field_find(field_at(object, "status.conditions"), "type", type), "status");
}

json_t *field_selector(const json_t *workload)
{
    json_t *selector = field_at(workload, "spec.selector");
    json_t *labels = json_object_get(selector, "matchLabels");
    /* A ReplicationController's selector is a plain label map. */
    return json_is_object(labels) || !string_equal(field_text(workload, "apiVersion"), "v1")
               ? labels
               : selector;
}

void field_set_time(json_t *object, const char *key, uint64_t wall_ms)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    if (wall_ms > 0)
        json_object_set_new(object, key, json_string(timestamp_format(wall_ms, text)));
}
