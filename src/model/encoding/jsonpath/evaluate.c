/* Evaluates kubectl's JSONPath, for the CLI's output and for printer columns. */
#include "model/encoding/jsonpath.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/model/encoding/jsonpath/jsonpath_internal.h"

struct search {
    json_t *document;
    int64_t steps_left; /* Each value that is visited costs one step. */
};

/* ---- steps; each appends its matches in `value` to `found` */

static json_t *walk(const struct jsonpath_path *path, struct search *search, json_t *current);

static void add_elements(const struct jsonpath_step *step, json_t *value, json_t *found)
{
    int64_t size = (int64_t)json_array_size(value);
    int64_t from = step->from < 0 ? step->from + size : step->from;
    int64_t to = step->to < 0 ? step->to + size : step->to;
    for (int64_t i = from; i >= 0 && i < to && i < size; i += step->by)
        json_array_append(found, json_array_get(value, (size_t)i));
}

static void add_all(json_t *value, json_t *found)
{
    JSON_OBJECT_FOREACH (key, item, value)
        json_array_append(found, item);
    if (json_is_array(value))
        json_array_extend(found, value);
}

/* Adds `value` and all its descendants. Recursion is bounded by jansson's limit of 2048 levels. */
static void add_descendants(json_t *value, json_t *found)
{
    json_auto_t *children = json_array();
    json_array_append(found, value);
    add_all(value, children);
    JSON_ARRAY_FOREACH (item, children)
        add_descendants(item, found);
}

static int compare(const json_t *a, const json_t *b)
{
    if (json_is_string(a) && json_is_string(b))
        return strcmp(json_text(a), json_text(b));
    double left = json_number_value(a), right = json_number_value(b);
    return (left > right) - (left < right);
}

static json_t *operand_value(const struct jsonpath_operand *operand, struct search *search,
                             json_t *current)
{
    if (operand->literal != NULL)
        return json_incref(operand->literal);
    json_auto_t *found = walk(&operand->path, search, current);
    return json_incref(json_array_get(found, 0));
}

static bool holds(const char *comparison, const json_t *left, const json_t *right)
{
    bool equal = json_equal(left, right) == 1;
    if (comparison[0] == '\0')
        return left != NULL;
    if (left == NULL || right == NULL)
        return false;
    if (string_equal(comparison, "=="))
        return equal;
    if (string_equal(comparison, "!="))
        return !equal;
    bool comparable = (json_is_string(left) && json_is_string(right)) ||
                      (json_is_number(left) && json_is_number(right));
    int order = compare(left, right);
    return comparable &&
           ((comparison[1] == '=' && order == 0) || (comparison[0] == '<' ? order < 0 : order > 0));
}

static void add_filtered(const struct jsonpath_filter *filter, struct search *search, json_t *value,
                         json_t *found)
{
    for (size_t i = 0; i < json_array_size(value) && search->steps_left-- > 0; i++) {
        json_t *item = json_array_get(value, i);
        json_auto_t *left = operand_value(&filter->left, search, item);
        json_auto_t *right =
            filter->comparison[0] != '\0' ? operand_value(&filter->right, search, item) : NULL;
        if (holds(filter->comparison, left, right))
            json_array_append(found, item);
    }
}

static void apply(const struct jsonpath_step *step, struct search *search, json_t *value,
                  json_t *found)
{
    json_t *field = NULL;
    switch (step->kind) {
    case STEP_FIELD:
        field = json_object_get(value, step->name);
        if (field != NULL)
            json_array_append(found, field);
        break;
    case STEP_ELEMENTS:
        add_elements(step, value, found);
        break;
    case STEP_ALL:
        add_all(value, found);
        break;
    case STEP_DESCENDANTS:
        add_descendants(value, found);
        break;
    case STEP_FILTER:
        add_filtered(step->filter, search, value, found);
        break;
    }
}

/* Returns a new array of the values that the path matches. */
static json_t *walk(const struct jsonpath_path *path, struct search *search, json_t *current)
{
    json_t *values = json_pack("[O]", path->from_root ? search->document : current);
    for (size_t first = 0, last = 0; first < path->steps_count; first = last + 1) {
        json_t *found = json_array();
        for (last = first; path->steps[last].is_union; last++)
            ASSERT(last + 1 < path->steps_count);
        JSON_ARRAY_FOREACH (value, values)
            for (size_t step = first; step <= last && search->steps_left > 0; step++) {
                size_t count = json_array_size(found);
                apply(&path->steps[step], search, value, found);
                search->steps_left -= 1 + (int64_t)(json_array_size(found) - count);
            }
        json_decref(values);
        values = found;
    }
    return values;
}

json_t *jsonpath_find(const struct jsonpath *path, json_t *document)
{
    return jsonpath_find_within(path, document, INT64_MAX);
}

json_t *jsonpath_find_within(const struct jsonpath *path, json_t *document, int64_t steps_max)
{
    ASSERT(path->parts_count == 1 && path->parts[0].kind == PART_PATH);
    return walk(&path->parts[0].path, &(struct search){document, steps_max}, document);
}

void jsonpath_print_value(const json_t *value, struct buf *out)
{
    if (json_is_string(value)) {
        buf_append_text(out, json_text(value));
        return;
    }
    MEM_AUTO char *text = json_dump_text(value, JSON_COMPACT | JSON_ENCODE_ANY | JSON_SORT_KEYS);
    buf_append_text(out, string_or_empty(text));
}

/* Prints the parts from `first` up to but excluding `end`. Recurses once per nested range. */
static void print_parts(const struct jsonpath *jsonpath, size_t first, size_t end, json_t *document,
                        json_t *current, struct buf *out)
{
    for (size_t i = first; i < end; i++) {
        const struct jsonpath_part *part = &jsonpath->parts[i];
        if (part->kind == PART_TEXT)
            buf_append(out, part->text.data, part->text.size_bytes);
        if (part->kind != PART_PATH && part->kind != PART_RANGE)
            continue;
        json_auto_t *values = walk(&part->path, &(struct search){document, INT64_MAX}, current);
        for (size_t item = 0; item < json_array_size(values); item++) {
            json_t *value = json_array_get(values, item);
            if (part->kind == PART_RANGE) {
                print_parts(jsonpath, i + 1, part->end, document, value, out);
                continue;
            }
            if (item > 0)
                buf_append_byte(out, ' ');
            jsonpath_print_value(value, out);
        }
        if (part->kind == PART_RANGE)
            i = part->end;
    }
}

void jsonpath_print(const struct jsonpath *jsonpath, json_t *document, struct buf *out)
{
    print_parts(jsonpath, 0, jsonpath->parts_count, document, document, out);
}
