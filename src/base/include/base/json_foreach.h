/* Loops over JSON arrays and objects. Unlike jansson's, they declare their variables and evaluate
 * the container once. NULL, or a value of another type, counts as empty. The variables are
 * borrowed, and `break` and `continue` work as in any loop, because the outer `for` runs only once.
 * For modules that use jansson. */
#ifndef SHOAL_BASE_JSON_FOREACH_H
#define SHOAL_BASE_JSON_FOREACH_H

#include <jansson.h>

struct json_cursor {
    const json_t *array;
    size_t index;
};

/* Declares `json_t *item`. The body may append to the array, and then visits the new items too. */
#define JSON_ARRAY_FOREACH(item, items)                                                            \
    for (struct json_cursor item##_cursor = {(items), 0}; item##_cursor.array != NULL;             \
         item##_cursor.array = NULL)                                                               \
        for (json_t * item;                                                                        \
             (item = json_array_get(item##_cursor.array, item##_cursor.index++)) != NULL;)

/* Declares `const char *key` and `json_t *value`. The body must not delete the current member. */
#define JSON_OBJECT_FOREACH(key, value, object)                                                    \
    for (json_t * value, *value##_parent = (object); value##_parent != NULL;                       \
         value##_parent = NULL)                                                                    \
        for (const char *key = json_object_iter_key(json_object_iter(value##_parent));             \
             key != NULL && (value = json_object_iter_value(json_object_key_to_iter(key)));        \
             key = json_object_iter_key(                                                           \
                 json_object_iter_next(value##_parent, json_object_key_to_iter(key))))

#endif
