#include "src/cli/compose/variable_origins.h"

#include <inttypes.h>

#include "base/hash.h"
#include "base/json_foreach.h"

json_t *origin_of(const struct compose_source *source, const json_t *value)
{
    char key[32];
    TEXT_FORMAT(key, "%p", (const void *)value);
    return json_array_get(json_object_get(source->origins, key), 1);
}

void origin_set(struct compose_source *source, json_t *value, json_t *origin)
{
    char key[32];
    TEXT_FORMAT(key, "%p", (const void *)value);
    /* The reference keeps the address from being reused. */
    put(source->origins, key, json_pack("[O, O]", value, origin));
    json_decref(origin);
}

json_t *origin_for_variable(const char *name, const char *text)
{
    return json_pack("{s:[{s:s, s:s, s:[s]}]}", "parts", "text", string_or_empty(text), "name",
                     name, text != NULL ? "set" : "unset", name);
}

void origin_inherit(struct compose_source *source, const json_t *whole, size_t skipped_bytes,
                    json_t *rest)
{
    if (skipped_bytes == 0) {
        origin_set(source, rest, json_incref(origin_of(source, whole)));
        return;
    }
    json_auto_t *origin = json_deep_copy(origin_of(source, whole));
    json_t *first = json_array_get(json_object_get(origin, "parts"), 0);
    if (first == NULL || strlen(field_text(first, "text")) < skipped_bytes)
        return;
    put(first, "text", json_string(field_text(first, "text") + skipped_bytes));
    origin_set(source, rest, json_incref(origin));
}

static void add_names(json_t *names, const json_t *more)
{
    JSON_ARRAY_FOREACH (name, more)
        if (!json_list_has(names, json_text(name)))
            json_array_append(names, name);
}

/* Defaults and messages are left out, so that ${NAME} can become ${NAME:?}. */
static json_t *form_of(const json_t *origin)
{
    buf_auto_t form = BUF_INIT;
    JSON_ARRAY_FOREACH (part, json_object_get(origin, "parts")) {
        if (has_key(part, "name"))
            buf_printf(&form, "${%s}", field_text(part, "name"));
        else
            buf_append_text(&form, field_text(part, "text"));
    }
    return json_sprintf("%016" PRIx64, hash64(buf_text(&form), form.size_bytes, 0));
}

static void add_variables(json_t *entry, const json_t *origin)
{
    JSON_ARRAY_FOREACH (part, json_object_get(origin, "parts")) {
        add_names(list_at(map_at(entry, "record"), "from"), json_object_get(part, "set"));
        add_names(list_at(entry, "unset"), json_object_get(part, "unset"));
    }
}

json_t *origin_entry(const json_t *origin, const char *label)
{
    const json_t *stored = json_object_get(origin, "stored");
    json_t *entry = stored != NULL ? json_pack("{s:b, s:b, s:o*}", "isKept", true, "isBorrowed",
                                               field_true(origin, "isBorrowed"), "record",
                                               json_deep_copy(field_at(stored, "record")))
                                   : json_pack("{s:{}}", "record");
    add_variables(entry, origin);
    /* The text of an `env_file` may be a password, which a hash would let others guess. */
    if (has_key(origin, "file"))
        put(map_at(entry, "record"), "file", json_incref(json_object_get(origin, "file")));
    else if (has_key(origin, "parts") && label == NULL)
        put(map_at(entry, "record"), "form", form_of(origin));
    if (label != NULL)
        put(map_at(entry, "record"), "label", json_string(label));
    return entry;
}

static void add_members(const struct compose_source *source, json_t *entry, const json_t *list)
{
    JSON_ARRAY_FOREACH (item, list) {
        add_variables(entry, origin_of(source, item));
        add_members(source, entry, item);
    }
}

json_t *origin_describe(const struct compose_source *source, const json_t *value, const char *label)
{
    json_t *entry = origin_entry(origin_of(source, value), label);
    add_members(source, entry, value);
    return entry;
}
