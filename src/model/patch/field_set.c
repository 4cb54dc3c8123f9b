#include "src/model/patch/field_set.h"

#include <string.h>

#include "base/buf.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/model/encoding/json/json.h"

#define SELF "."
/* Maximum JSON values in a "k:" path element, which is a map with at most two keys. */
#define STEP_VALUES_MAX 3

/* ---- Sets from clients */

static bool is_step(const char *name)
{
    if (string_has_prefix(name, "f:") || string_equal(name, SELF))
        return true;
    if (!string_has_prefix(name, "k:") && !string_has_prefix(name, "v:"))
        return false;
    json_auto_t *value = model_json_parse(name + 2, STEP_VALUES_MAX);
    return value != NULL && (name[0] == 'v' || json_is_object(value));
}

bool fieldset_is_valid(json_t *set)
{
    if (!json_is_object(set))
        return false;
    JSON_OBJECT_FOREACH (name, child, set) {
        if (!is_step(name) || !fieldset_is_valid(child))
            return false;
    }
    return true;
}

/* ---- Set operations */

bool fieldset_is_member(const json_t *node)
{
    return node != NULL && (json_object_size(node) == 0 || json_object_get(node, SELF) != NULL);
}

bool fieldset_settle(json_t *node, bool is_member)
{
    json_object_del(node, SELF);
    if (json_object_size(node) == 0)
        return is_member;
    if (is_member)
        model_json_put(node, SELF, json_object());
    return true;
}

void fieldset_add(json_t *set, json_t *other)
{
    JSON_OBJECT_FOREACH (key, theirs, other) {
        json_t *ours = json_object_get(set, key);
        if (ours == NULL) {
            model_json_put(set, key, model_json_copy(theirs));
            continue;
        }
        bool is_member = fieldset_is_member(ours) || fieldset_is_member(theirs);
        fieldset_add(ours, theirs);
        (void)fieldset_settle(ours, is_member);
    }
}

void fieldset_subtract(json_t *set, json_t *other)
{
    const char *key = NULL;
    json_t *ours = NULL;
    void *next = NULL;
    json_object_foreach_safe(set, next, key, ours)
    {
        json_t *theirs = json_object_get(other, key);
        if (theirs == NULL)
            continue;
        bool is_member = fieldset_is_member(ours) && !fieldset_is_member(theirs);
        fieldset_subtract(ours, theirs);
        if (!fieldset_settle(ours, is_member))
            json_object_del(set, key);
    }
}

json_t *fieldset_common(json_t *a, json_t *b)
{
    json_t *common = model_json_require(json_object());
    JSON_OBJECT_FOREACH (key, ours, a) {
        json_t *theirs = json_object_get(b, key);
        if (theirs == NULL)
            continue;
        json_t *child = fieldset_common(ours, theirs);
        if (fieldset_settle(child, fieldset_is_member(ours) && fieldset_is_member(theirs)))
            model_json_put(common, key, child);
        else
            json_decref(child);
    }
    return common;
}

/* ---- Formatting */

/* Appends one path element. For example, `k:{"name":"web"}` becomes `[name="web"]`. */
static void append_step(struct buf *path, const char *name)
{
    if (string_has_prefix(name, "f:")) {
        buf_printf(path, ".%s", name + 2);
        return;
    }
    json_auto_t *keys = model_json_parse(name + 2, STEP_VALUES_MAX);
    bool first = true;
    buf_append_text(path, "[");
    JSON_OBJECT_FOREACH (key, value, keys) {
        size_t size_bytes = 0;
        MEM_AUTO char *text = model_json_dump(value, &size_bytes);
        buf_printf(path, "%s%s=%s", first ? "" : ",", key, text);
        first = false;
    }
    if (!json_is_object(keys))
        buf_printf(path, "=%s", name + 2);
    buf_append_text(path, "]");
}

static void walk(json_t *set, const struct buf *path, void (*each)(void *, const char *),
                 void *context)
{
    JSON_OBJECT_FOREACH (name, child, set) {
        buf_auto_t at = BUF_INIT;
        buf_append(&at, path->data, path->size_bytes);
        if (!string_equal(name, SELF))
            append_step(&at, name);
        if (json_object_size(child) > 0)
            walk(child, &at, each, context);
        else
            each(context, buf_text(&at));
    }
}

void fieldset_each(json_t *set, void (*each)(void *context, const char *path), void *context)
{
    const struct buf path = BUF_INIT;
    walk(set, &path, each, context);
}
