/* JSON patch (RFC 6902) with JSON pointers (RFC 6901), in the dialect of Kubernetes, on which
 * clients rely: a missing member or "value" counts as null, and a negative index counts from the
 * end. */
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/patch/patch.h"
#include "model/schema/limits.h"
#include "src/model/encoding/json/json.h"

/* Maximum JSON values that one patch may add, copy or move. Limited because each value is visited
 * to check the nesting depth. */
#define VALUES_MAX (2 * MODEL_REQUEST_VALUES_MAX)
/* For the work limit, shifting this many list items counts as one value. */
#define SHIFTS_PER_VALUE 256

struct patching {
    json_t **document;
    size_t copied_bytes, values_count;
    struct error *error;
};

/* Unescapes the component after the slash at `pointer` into `part`. Returns the rest. */
static const char *next_part(const char *pointer, struct buf *part)
{
    buf_clear(part);
    for (pointer++; *pointer != '\0' && *pointer != '/'; pointer++) {
        char c = *pointer;
        if (c == '~' && (pointer[1] == '0' || pointer[1] == '1'))
            c = *++pointer == '0' ? '~' : '/';
        buf_append_byte(part, (uint8_t)c);
    }
    return pointer;
}

/* Parses a list index, or returns SIZE_MAX. If `end` is set, the list has a further position after
 * its last item, which is also called "-". */
static size_t index_of(const json_t *list, const char *part, bool end)
{
    const long count = (long)json_array_size(list) + end;
    char *rest = NULL;
    const long index = strtol(part, &rest, 10);
    if (end && string_equal(part, "-"))
        return json_array_size(list);
    if (rest == part || *rest != '\0' || part[0] <= ' ' || index < -count || index >= count)
        return SIZE_MAX;
    return (size_t)(index < 0 ? index + count : index);
}

static json_t *child(json_t *parent, const char *part)
{
    return json_is_array(parent) ? json_array_get(parent, index_of(parent, part, false))
                                 : json_object_get(parent, part);
}

static void report_missing(struct patching *patching, const char *pointer)
{
    error_set(patching->error, ERROR_INVALID, "path %.200s does not exist", pointer);
}

/* Returns the parent of the pointer's target and leaves the last component in `part`. Returns NULL
 * with an error if there is none. Text before the first slash is ignored. */
static json_t *find_parent(struct patching *patching, const char *pointer, struct buf *part)
{
    const char *rest = strchr(pointer, '/');
    json_t *at = rest != NULL ? *patching->document : NULL;
    while (at != NULL && *(rest = next_part(rest, part)) != '\0')
        at = child(at, buf_text(part));
    if (json_is_object(at) || json_is_array(at))
        return at;
    report_missing(patching, pointer);
    return NULL;
}

/* Returns the value at `pointer`, which is null for a missing member, or NULL with an error. */
static json_t *find(struct patching *patching, const char *pointer)
{
    buf_auto_t part = BUF_INIT;
    json_t *parent = find_parent(patching, pointer, &part);
    json_t *found = child(parent, buf_text(&part));
    if (found == NULL && json_is_object(parent))
        return json_null();
    if (found == NULL)
        report_missing(patching, pointer);
    return found;
}

/* Adds the JSON values in `value` to the patch's count. Fails if there are too many, or if they
 * would be nested too deeply at `pointer`. */
static int measure(struct patching *patching, const char *pointer, const json_t *value)
{
    size_t depth = 0;
    for (; *pointer != '\0'; pointer++)
        depth += *pointer == '/';
    return model_measure(value, depth, VALUES_MAX, &patching->values_count, patching->error);
}

/* Adds or replaces the value at `pointer`. Takes ownership of `value`. */
static int put(struct patching *patching, const char *pointer, json_t *value, bool replace)
{
    if (measure(patching, pointer, value) < 0) {
        json_decref(value);
        return -1;
    }
    if (replace && pointer[0] == '\0') {
        json_decref(*patching->document);
        *patching->document = value;
        return 0;
    }
    buf_auto_t part = BUF_INIT;
    json_t *parent = find_parent(patching, pointer, &part);
    int result = -1;
    if (json_is_object(parent)) {
        model_json_put(parent, buf_text(&part), json_incref(value));
        result = 0;
    } else if (parent != NULL) {
        size_t index = index_of(parent, buf_text(&part), !replace);
        if (!replace && index != SIZE_MAX)
            patching->values_count += (json_array_size(parent) - index) / SHIFTS_PER_VALUE;
        if (index == SIZE_MAX)
            error_set(patching->error, ERROR_INVALID, "path %.200s has an invalid list index",
                      pointer);
        else
            result = replace ? json_array_set(parent, index, value)
                             : json_array_insert(parent, index, value);
    }
    json_decref(value);
    return result;
}

static int remove_value(struct patching *patching, const char *pointer)
{
    buf_auto_t part = BUF_INIT;
    json_t *parent = find_parent(patching, pointer, &part);
    int result = json_is_array(parent)
                     ? json_array_remove(parent, index_of(parent, buf_text(&part), false))
                     : json_object_del(parent, buf_text(&part));
    if (result < 0)
        report_missing(patching, pointer);
    return result;
}

/* Returns a copy of the value at `from`, enforcing the total copy limit. */
static json_t *copy_from(struct patching *patching, const char *from)
{
    json_t *source = find(patching, from);
    if (source == NULL)
        return NULL;
    patching->copied_bytes += json_dumpb(source, NULL, 0, JSON_ENCODE_ANY | JSON_COMPACT);
    if (patching->copied_bytes > MODEL_PATCH_COPIED_BYTES_MAX) {
        error_set(patching->error, ERROR_LIMIT, "the JSON patch copies more than %zu bytes",
                  MODEL_PATCH_COPIED_BYTES_MAX);
        return NULL;
    }
    return model_json_require(model_json_copy(source));
}

static int move(struct patching *patching, const char *from, const char *path)
{
    json_t *value = find(patching, from);
    if (value == NULL)
        return -1;
    json_incref(value);
    if (remove_value(patching, from) == 0)
        return put(patching, path, value, false);
    json_decref(value);
    return -1;
}

static int test(struct patching *patching, const char *path, json_t *value)
{
    json_t *found = path[0] == '\0' ? *patching->document : find(patching, path);
    if (found == NULL || !json_equal(found, value))
        return error_set(patching->error, ERROR_CONFLICT,
                         "test failed: %.200s does not have the expected value", path);
    return 0;
}

static int apply(struct patching *patching, const json_t *operation)
{
    const char *op = json_string_value(json_object_get(operation, "op"));
    const char *path = json_string_value(json_object_get(operation, "path"));
    const char *from = json_string_value(json_object_get(operation, "from"));
    json_t *value = json_object_get(operation, "value");
    if (op == NULL || path == NULL)
        return error_set(patching->error, ERROR_INVALID,
                         "a patch operation requires the fields \"op\" and \"path\"");
    bool adds = string_equal(op, "add"), replaces = string_equal(op, "replace");
    if (value == NULL)
        value = json_null();
    if (adds || replaces)
        return put(patching, path, model_json_require(model_json_copy(value)), replaces);
    if (string_equal(op, "test"))
        return test(patching, path, value);
    if (string_equal(op, "remove"))
        return remove_value(patching, path);
    bool is_mutable = string_equal(op, "move");
    if (!is_mutable && !string_equal(op, "copy"))
        return error_set(
            patching->error, ERROR_INVALID,
            "unknown operation \"%.40s\": must be add, remove, replace, move, copy or test", op);
    if (from == NULL)
        return error_set(patching->error, ERROR_INVALID,
                         "operation \"%s\" requires the field \"from\"", op);
    if (is_mutable)
        return move(patching, from, path);
    json_t *copy = copy_from(patching, from);
    return copy != NULL ? put(patching, path, copy, false) : -1;
}

bool model_patch_is_json(const json_t *patch)
{
    JSON_ARRAY_FOREACH (item, patch)
        if (!json_is_object(item))
            return false;
    return json_is_array(patch);
}

int model_patch_json(json_t **document, const json_t *patch, struct error *error)
{
    struct patching patching = {.document = document, .error = error};
    model_json_prepare();
    if (!model_patch_is_json(patch))
        return error_set(error, ERROR_INVALID, "a JSON patch must be a list of operations");
    if (json_array_size(patch) > MODEL_PATCH_OPERATIONS_MAX)
        return error_set(error, ERROR_LIMIT, "a JSON patch may have at most %d operations",
                         MODEL_PATCH_OPERATIONS_MAX);
    for (size_t i = 0; i < json_array_size(patch); i++)
        if (apply(&patching, json_array_get(patch, i)) < 0)
            return error_prefix(error, "patch operation %zu", i);
    if (!json_is_object(*document))
        return error_set(error, ERROR_INVALID, "the patched document is not a JSON object");
    return 0;
}
