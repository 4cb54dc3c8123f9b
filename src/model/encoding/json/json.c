#include "src/model/encoding/json/json.h"

#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "model/encoding/json_writer.h"
#include "model/schema/limits.h"

/* Any nonzero seed works. Zero would make jansson read system randomness. */
#define HASH_SEED 0x5110a1

void model_json_prepare(void)
{
    json_object_seed(HASH_SEED);
}

json_t *model_json_require(json_t *json)
{
    ASSERT(json != NULL);
    return json;
}

void model_json_put(json_t *object, const char *key, json_t *value)
{
    int put = json_object_set_new_nocheck(object, key, value);
    ASSERT(put == 0);
}

void model_json_push(json_t *array, json_t *value)
{
    int pushed = json_array_append_new(array, value);
    ASSERT(pushed == 0);
}

json_t *model_json_ensure(json_t *object, const char *key, json_t *(*create)(void))
{
    json_t *member = json_object_get(object, key);
    if (member == NULL) {
        member = model_json_require(create());
        model_json_put(object, key, member);
    }
    return member;
}

const char *model_json_text(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

const char *model_json_type_name(const json_t *json)
{
    switch (json_typeof(json)) {
    case JSON_OBJECT:
        return "a map";
    case JSON_ARRAY:
        return "a list";
    case JSON_STRING:
        return "a string";
    case JSON_INTEGER:
    case JSON_REAL:
        return "a number";
    case JSON_TRUE:
        return "true";
    case JSON_FALSE:
        return "false";
    case JSON_NULL:
        return "empty";
    }
    return "unknown";
}

json_t *model_json_copy(const json_t *original)
{
    json_t *json = (json_t *)(uintptr_t)original; /* jansson's iterators are not const. */
    if (json_is_array(json)) {
        json_t *array = model_json_require(json_array());
        const int extended = json_array_extend(array, json);
        ASSERT(extended == 0);
        for (size_t i = 0, count = json_array_size(json); i < count; i++) {
            const json_t *item = json_array_get(json, i);
            if (json_is_object(item) || json_is_array(item))
                json_array_set_new(array, i, model_json_copy(item));
        }
        return array;
    }
    if (!json_is_object(json))
        return json_incref(json);
    json_t *object = model_json_require(json_object());
    for (void *at = json_object_iter(json); at != NULL; at = json_object_iter_next(json, at)) {
        int put = json_object_setn_new_nocheck(object, json_object_iter_key(at),
                                               json_object_iter_key_len(at),
                                               model_json_copy(json_object_iter_value(at)));
        ASSERT(put == 0);
    }
    return object;
}

char *model_json_dump(const json_t *json, size_t *ret_size_bytes)
{
    struct buf text;
    buf_init(&text, 0);
    model_json_write_sorted(json, &text);
    ASSERT(json != NULL && !text.overflowed);
    return (char *)buf_take(&text, ret_size_bytes);
}

bool model_json_contains(struct bytes canonical, const char *text, size_t rare_at)
{
    if (canonical.size_bytes == 0)
        return false;
    const uint8_t *at = canonical.data, *end = canonical.data + canonical.size_bytes;
    const size_t text_bytes = strlen(text);
    while (at < end && (at = memchr(at, text[rare_at], (size_t)(end - at))) != NULL) {
        if ((size_t)(at - canonical.data) >= rare_at &&
            (size_t)(end - at) >= text_bytes - rare_at &&
            memcmp(at - rare_at, text, text_bytes) == 0)
            return true;
        at++;
    }
    return false;
}

json_t *model_json_parse(const char *text, size_t values_max)
{
    struct error ignored = ERROR_INIT;
    return model_parse_bounded(bytes_of_string(text), values_max, &ignored);
}

void model_json_dump_into(json_t *object, struct buf *ret_body)
{
    ASSERT(object != NULL);
    model_json_write_sorted(object, ret_body);
    json_decref(object);
}
