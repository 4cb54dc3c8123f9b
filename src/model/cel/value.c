/* Presents JSON as the values that its schema describes, and reads collections. */
#include "base/array.h"
#include "base/base64.h"
#include "base/json_text.h"
#include "base/text.h"
#include "src/model/cel/library.h"

const char *cel_kind_name(enum cel_kind kind)
{
    static const char *const names[CEL_PARAMETER + 1] = {
        [CEL_NULL] = "null_type",
        [CEL_BOOL] = "bool",
        [CEL_INT] = "int",
        [CEL_UINT] = "uint",
        [CEL_DOUBLE] = "double",
        [CEL_STRING] = "string",
        [CEL_BYTES] = "bytes",
        [CEL_DURATION] = "google.protobuf.Duration",
        [CEL_TIMESTAMP] = "google.protobuf.Timestamp",
        [CEL_LIST] = "list",
        [CEL_MAP] = "map",
        [CEL_OBJECT] = "object",
        [CEL_OPTIONAL] = "optional_type",
        [CEL_TYPE] = "type",
        [CEL_URL] = "kubernetes.URL",
        [CEL_QUANTITY] = "kubernetes.Quantity",
        [CEL_IP] = "net.IP",
        [CEL_CIDR] = "net.CIDR",
        [CEL_SEMVER] = "kubernetes.Semver",
        [CEL_FORMAT] = "kubernetes.NamedFormat",
        [CEL_AUTHORIZER] = "kubernetes.authorization.Authorizer",
        [CEL_PATH_CHECK] = "kubernetes.authorization.PathCheck",
        [CEL_GROUP_CHECK] = "kubernetes.authorization.GroupCheck",
        [CEL_RESOURCE_CHECK] = "kubernetes.authorization.ResourceCheck",
        [CEL_DECISION] = "kubernetes.authorization.Decision",
        [CEL_ERROR] = "!error!",
        [CEL_DYN] = "dyn",
        [CEL_PARAMETER] = "dyn",
    };
    return names[kind];
}

enum cel_kind cel_schema_kind(const json_t *schema)
{
    static const struct {
        const char *type, *format;
        enum cel_kind kind;
    } kinds[] = {
        {"object", NULL, CEL_OBJECT},         {"array", NULL, CEL_LIST},
        {"integer", NULL, CEL_INT},           {"boolean", NULL, CEL_BOOL},
        {"number", NULL, CEL_DOUBLE},         {"string", "byte", CEL_BYTES},
        {"string", "date", CEL_TIMESTAMP},    {"string", "date-time", CEL_TIMESTAMP},
        {"string", "duration", CEL_DURATION}, {"string", NULL, CEL_STRING},
    };
    const char *type = json_text(json_object_get(schema, "type"));
    const char *format = json_text(json_object_get(schema, "format"));
    for (size_t i = 0; i < ARRAY_LENGTH(kinds) && *type != '\0'; i++) {
        if (!string_equal(type, kinds[i].type) ||
            (kinds[i].format != NULL && !string_equal(format, kinds[i].format)))
            continue;
        const bool is_map = kinds[i].kind == CEL_OBJECT &&
                            json_is_object(json_object_get(schema, "additionalProperties"));
        return is_map ? CEL_MAP : kinds[i].kind;
    }
    return CEL_DYN;
}

static struct cel_value from_string(struct cel_meter *meter, const json_t *json, enum cel_kind kind)
{
    const char *text = json_text(json);
    const size_t size_bytes = json_string_length(json);
    struct cel_value value = CEL_STRING_OF(((struct bytes){(const uint8_t *)text, size_bytes}));
    if ((kind != CEL_DURATION && kind != CEL_TIMESTAMP && kind != CEL_BYTES) ||
        !cel_spend(meter, (kind == CEL_BYTES ? 1 : CEL_TIME_BYTE_STEPS) * size_bytes))
        return value;
    if (kind == CEL_DURATION && !cel_parse_duration(text, true, &value))
        return cel_printf(meter, CEL_ERROR, "Invalid duration %s", text);
    if (kind == CEL_TIMESTAMP && !cel_parse_timestamp(text, &value) &&
        !cel_parse_date(text, &value))
        return cel_printf(meter, CEL_ERROR, "Invalid date-time formatted string %s", text);
    if (kind != CEL_BYTES)
        return value;
    if (!base64_is_valid(text))
        return cel_printf(meter, CEL_ERROR, "Invalid byte formatted string %s", text);
    struct buf data = CEL_BUF;
    base64_decode(text, &data);
    return cel_take_text(meter, CEL_BYTES, &data);
}

struct cel_value cel_from_json(struct cel_meter *meter, const json_t *json, const json_t *schema)
{
    const enum cel_kind kind = cel_schema_kind(schema);
    struct cel_value value = {.kind = CEL_NULL};
    (void)cel_spend(meter, schema != NULL ? 12 : 2);
    if (json == NULL || json_is_null(json))
        return value;
    if (json_is_string(json)) {
        value = from_string(meter, json, kind);
    } else if (json_is_boolean(json)) {
        value = CEL_BOOL_OF(json_is_true(json));
    } else if (json_is_integer(json) && kind != CEL_DOUBLE) {
        value = CEL_INT_OF(json_integer_value(json));
    } else if (json_is_number(json)) {
        value = CEL_DOUBLE_OF(json_number_value(json));
    } else {
        value.kind = json_is_array(json) ? CEL_LIST : kind == CEL_OBJECT ? CEL_OBJECT : CEL_MAP;
        value.collection =
            (struct cel_collection){.json = json,
                                    .schema = schema,
                                    .count = json_array_size(json) + json_object_size(json)};
    }
    if (kind == CEL_DYN || value.kind == kind || value.kind == CEL_ERROR)
        return value;
    return cel_printf(meter, CEL_ERROR, "invalid data, expected %s, got %s", cel_kind_name(kind),
                      cel_kind_name(value.kind));
}

struct cel_value cel_collection_of(enum cel_kind kind, const struct cel_value *items, size_t count)
{
    return (struct cel_value){.kind = kind,
                              .collection = {.items = items, .count = items != NULL ? count : 0}};
}

struct cel_value cel_some(struct cel_meter *meter, struct cel_value value)
{
    if (value.kind == CEL_ERROR)
        return value;
    struct cel_value *copy = CEL_NEW(meter, struct cel_value);
    *copy = value;
    return (struct cel_value){.kind = CEL_OPTIONAL, .optional = copy};
}

size_t cel_size(const struct cel_value *value)
{
    size_t count = 0;
    switch (value->kind) {
    case CEL_STRING:
        for (size_t i = 0; i < value->text.size_bytes; i++)
            count += !cel_is_continuation(value->text.data[i]);
        return count;
    case CEL_BYTES:
        return value->text.size_bytes;
    case CEL_LIST:
    case CEL_MAP:
    case CEL_OBJECT:
        return value->collection.count;
    default:
        return 1;
    }
}

struct cel_value cel_list_get(struct cel_meter *meter, const struct cel_value *list, size_t index)
{
    const struct cel_collection *collection = &list->collection;
    if (collection->json == NULL)
        return collection->items[index];
    return cel_from_json(meter, json_array_get(collection->json, index),
                         json_object_get(collection->schema, "items"));
}

static struct cel_value from_member(struct cel_meter *meter, const struct cel_value *map,
                                    struct bytes name, const json_t *member)
{
    const json_t *schema = map->collection.schema;
    (void)cel_spend(meter, 8 + name.size_bytes / 8);
    if (map->kind == CEL_MAP)
        return cel_from_json(meter, member, json_object_get(schema, "additionalProperties"));
    const json_t *properties = json_object_get(schema, "properties");
    return cel_from_json(meter, member,
                         json_object_getn(properties, (const char *)name.data, name.size_bytes));
}

bool cel_map_find(struct cel_meter *meter, const struct cel_value *map, const struct cel_value *key,
                  struct cel_value *ret_value)
{
    const struct cel_collection *collection = &map->collection;
    if (collection->json == NULL) {
        for (size_t i = 0; i < collection->count && meter->halt == NULL; i++) {
            if (cel_equal(meter, key, &collection->items[2 * i])) {
                *ret_value = collection->items[2 * i + 1];
                return true;
            }
        }
        return false;
    }
    if (key->kind != CEL_STRING || !cel_spend(meter, key->text.size_bytes / 8))
        return false;
    const json_t *member =
        json_object_getn(collection->json, (const char *)key->text.data, key->text.size_bytes);
    if (member != NULL)
        *ret_value = from_member(meter, map, key->text, member);
    return member != NULL;
}

bool cel_next(struct cel_meter *meter, struct cel_cursor *cursor)
{
    const struct cel_collection *collection = &cursor->of->collection;
    if (cursor->visited_count == collection->count || !cel_spend(meter, 2))
        return false;
    const size_t index = cursor->visited_count++;
    if (cursor->of->kind == CEL_LIST) {
        cursor->key = CEL_INT_OF(index);
        cursor->value = cel_list_get(meter, cursor->of, index);
    } else if (collection->json == NULL) {
        cursor->key = collection->items[2 * index];
        cursor->value = collection->items[2 * index + 1];
    } else {
        json_t *object = (json_t *)(uintptr_t)collection->json; /* Iterating changes nothing. */
        cursor->member =
            index == 0 ? json_object_iter(object) : json_object_iter_next(object, cursor->member);
        const struct bytes name = {(const uint8_t *)json_object_iter_key(cursor->member),
                                   json_object_iter_key_len(cursor->member)};
        cursor->key = CEL_STRING_OF(name);
        cursor->value =
            from_member(meter, cursor->of, name, json_object_iter_value(cursor->member));
    }
    return true;
}

void cel_append(struct cel_builder *builder, struct cel_value value)
{
    if (builder->count == builder->capacity) {
        struct cel_value *items = cel_allocate_values(builder->meter, 2 * builder->capacity + 4);
        if (items == NULL)
            return;
        if (builder->count > 0)
            memcpy(items, builder->items, builder->count * sizeof(*items));
        builder->items = items;
        builder->capacity = 2 * builder->capacity + 4;
    }
    builder->items[builder->count++] = value;
}

struct cel_value cel_build(const struct cel_builder *builder, enum cel_kind kind)
{
    return cel_collection_of(kind, builder->items, builder->count / (kind == CEL_MAP ? 2 : 1));
}
