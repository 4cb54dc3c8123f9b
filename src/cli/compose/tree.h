/* Shorthands for building JSON trees. Each function takes ownership of `value`. */
#ifndef SHOAL_COMPOSE_TREE_H
#define SHOAL_COMPOSE_TREE_H

#include "base/ascii.h"
#include "base/json/list.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"

/* Sets a key, unless `value` is NULL. */
static inline void put(json_t *object, const char *key, json_t *value)
{
    json_object_set_new(object, key, value);
}

/* Appends an item, unless `value` is NULL. */
static inline void push(json_t *list, json_t *value)
{
    json_array_append_new(list, value);
}

/* Sets a key that is missing or null, and returns the key's value. */
static inline json_t *put_default(json_t *object, const char *key, json_t *value)
{
    json_t *present = json_object_get(object, key);
    if (present == NULL || json_is_null(present))
        put(object, key, value);
    else
        json_decref(value);
    return json_object_get(object, key);
}

/* Returns the map at `key`, creating it if necessary. */
static inline json_t *map_at(json_t *object, const char *key)
{
    return put_default(object, key, json_object());
}

/* Returns the list at `key`, creating it if necessary. */
static inline json_t *list_at(json_t *object, const char *key)
{
    return put_default(object, key, json_array());
}

static inline bool has_key(const json_t *object, const char *key)
{
    return json_object_get(object, key) != NULL;
}

/* Returns true if the string at a dotted path equals `text`. */
static inline bool text_is(const json_t *object, const char *path, const char *text)
{
    return string_equal(field_text(object, path), text);
}

/* Returns a new list with the parts of `text` between the separators. It is never empty. */
static inline json_t *split_text(const char *text, const char *separators)
{
    json_t *parts = json_array();
    for (;; text++) {
        size_t length = strcspn(text, separators);
        push(parts, json_stringn(text, length));
        text += length;
        if (*text == '\0')
            return parts;
    }
}

static inline const char *text_at(const json_t *list, size_t index)
{
    return json_text(json_array_get(list, index));
}

#endif
