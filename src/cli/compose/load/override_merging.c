/* Merges an override into a base, for several files, `extends` and `include` (compose-spec.io,
 * "Merge"). Maps are merged by key, lists are concatenated, and scalars are replaced. */
#include "src/cli/compose/load/load.h"

#include "base/json_foreach.h"

/* ---- The identity of list items */

void identify_whole(const json_t *item, struct buf *identity)
{
    buf_append_text(identity, json_text(item));
}

/* For "NAME=VALUE", only the name counts. */
void identify_text(const json_t *item, struct buf *identity)
{
    buf_append(identity, json_text(item), strcspn(json_text(item), "="));
}

void identify_path(const json_t *item, struct buf *identity)
{
    buf_append_text(identity, field_text(item, "path"));
}

void identify_subnet(const json_t *item, struct buf *identity)
{
    buf_append_text(identity, field_text(item, "subnet"));
}

void identify_target(const json_t *item, struct buf *identity)
{
    buf_append_text(identity, field_text(item, "target"));
}

void identify_config(const json_t *item, struct buf *identity)
{
    if (has_key(item, "target"))
        identify_target(item, identity);
    else
        buf_printf(identity, "/%s", field_text(item, "source"));
}

void identify_secret(const json_t *item, struct buf *identity)
{
    buf_append_text(identity, has_key(item, "target") ? "" : "/run/secrets");
    identify_config(item, identity);
}

void identify_port(const json_t *item, struct buf *identity)
{
    buf_printf(identity, "%s %s %lld %s",
               has_key(item, "host_ip") ? field_text(item, "host_ip") : "0.0.0.0",
               field_text(item, "published"), (long long)field_number(item, "target", 0),
               has_key(item, "protocol") ? field_text(item, "protocol") : "tcp");
}

void identify_route(const json_t *item, struct buf *identity)
{
    buf_printf(identity, "%s %s %s", field_text(item, "host"), field_text(item, "path"),
               field_text(item, "model"));
}

static bool deduplicate_field(void *context, const struct spec_field *field, json_t *object,
                              const struct model_path *path)
{
    json_t *list = json_object_get(object, field->name);
    if (field->identify == NULL || !json_is_array(list))
        return true;
    json_auto_t *items = json_object(); /* A key keeps its position when its value is replaced. */
    JSON_ARRAY_FOREACH (entry, list) {
        buf_auto_t identity = BUF_INIT;
        field->identify(entry, &identity);
        put(items, buf_text(&identity), json_incref(entry));
    }
    json_array_clear(list);
    JSON_OBJECT_FOREACH (key, item, items)
        push(list, json_incref(item));
    return true;
}

void merge_deduplicate(json_t *model)
{
    spec_walk(spec_project, model, MODEL_PATH_ROOT, deduplicate_field, NULL);
}

/* ---- Merging */

static bool is_replaced(const struct spec_field *field, const json_t *base, const json_t *override)
{
    if (field == NULL)
        return false;
    if (field->flags & SPEC_DRIVER)
        return has_key(base, "driver") && has_key(override, "driver") &&
               !text_is(base, "driver", field_text(override, "driver"));
    return field->flags & SPEC_REPLACE;
}

/* Merges `value` into `object[key]`. `field` describes it, and is NULL within an extension. */
static void merge_value(const struct spec_field *field, json_t *object, const char *key,
                        json_t *value)
{
    json_t *base = json_object_get(object, key);
    bool is_merged = base != NULL && !is_replaced(field, base, value);
    if (is_merged && json_is_array(base) && json_is_array(value))
        json_array_extend(base, value);
    else if (!is_merged || !json_is_object(base) || !json_is_object(value))
        put(object, key, json_incref(is_merged && json_is_null(value) ? base : value));
    else if (field != NULL && field->type == SPEC_PAIRS)
        json_object_update(base, value);
    else
        merge_maps(field != NULL ? field->fields : NULL, base, value);
}

void merge_maps(const struct spec_field *fields, json_t *base, json_t *override)
{
    JSON_OBJECT_FOREACH (key, value, override) {
        const struct spec_field *field = spec_find(fields, key);
        if (field == NULL || !(field->flags & SPEC_NAMED) ||
            (!has_key(base, key) && !json_is_object(value))) {
            merge_value(field, base, key, value);
            continue;
        }
        json_t *map = map_at(base, key);
        JSON_OBJECT_FOREACH (name, item, value)
            merge_value(field, map, name, item);
    }
}
