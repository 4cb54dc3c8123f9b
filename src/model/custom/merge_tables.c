/* Loads the schema of a version. Server-side apply reads the same tables for custom and built-in
 * kinds, so this translates what merging needs: list types, list keys and map types. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_slice.h"
#include "model/schema/limits.h"
#include "model/validation/status.h"
#include "src/model/custom/rules.h"
#include "src/model/schema/tables.h"

static struct model_schema_field field_of(struct arena *arena, const char *name, json_t *schema);

static const struct model_schema_field metadata_field = {
    .name = "metadata", .type = MODEL_TYPE_OBJECT, .object = &model_schema_object_meta};

/* A value without a schema. If it is a map, its members are merged in the same way. */
static const struct model_schema_object untyped;
static const struct model_schema_field untyped_member = {
    .name = MODEL_OTHER_FIELDS, .type = MODEL_TYPE_OBJECT, .object = &untyped};
static const struct model_schema_object untyped = {"", &untyped_member, 1, NULL};

/* The metadata of a resource hides the property of that name. */
static struct model_schema_object *object_of(struct arena *arena, json_t *schema, bool is_resource)
{
    json_t *properties = json_object_get(schema, "properties");
    json_t *others = json_object_get(schema, "additionalProperties");
    struct model_schema_object *object = arena_alloc(arena, 1, sizeof(*object));
    struct model_schema_field *fields =
        arena_alloc(arena, json_object_size(properties) + 2, sizeof(*fields));
    *object = (struct model_schema_object){.name = "", .fields = fields};
    if (is_resource)
        fields[object->fields_count++] = metadata_field;
    JSON_OBJECT_FOREACH (name, property, properties) {
        if (!is_resource || !string_equal(name, "metadata"))
            fields[object->fields_count++] = field_of(arena, name, property);
    }
    if ((others != NULL || schema_has(schema, X_PRESERVE)) &&
        json_object_get(properties, MODEL_OTHER_FIELDS) == NULL)
        fields[object->fields_count++] = field_of(arena, MODEL_OTHER_FIELDS, others);
    model_schema_sort(fields, object->fields_count);
    return object;
}

/* Gives a list key its default, which identifies an item that omits the key. */
static void add_key_default(struct arena *arena, const json_t *items, const char *name,
                            struct model_schema_object *object)
{
    const struct model_schema_field *found = model_schema_find(object, name);
    const json_t *value = json_object_get(schema_property(items, name), "default");
    size_t size_bytes = 0;
    if (found == NULL || value == NULL)
        return;
    struct model_schema_field *key = (struct model_schema_field *)(uintptr_t)found;
    MEM_AUTO char *text = model_json_dump(value, &size_bytes);
    key->type = json_is_string(value) ? MODEL_TYPE_STRING : MODEL_TYPE_INT;
    key->default_value = json_is_string(value)
                             ? json_text(value)
                             : (const char *)arena_copy(arena, text, size_bytes).data;
}

static void describe_list(struct arena *arena, const json_t *schema,
                          struct model_schema_field *field)
{
    const json_t *keys = json_object_get(schema, X_LIST_KEYS);
    json_t *items = json_object_get(schema, "items");
    field->shape = MODEL_SHAPE_LIST;
    if (string_equal(schema_text(schema, X_LIST_TYPE), "set"))
        field->merge_key = "";
    if (json_array_size(keys) == 0)
        return;
    const char **names = arena_alloc(arena, json_array_size(keys) + 1, sizeof(*names));
    struct model_schema_object *object = object_of(arena, items, schema_has(items, X_EMBEDDED));
    for (size_t i = 0; i < json_array_size(keys); i++) {
        names[i] = json_text(json_array_get(keys, i));
        add_key_default(arena, items, names[i], object);
    }
    field->type = MODEL_TYPE_OBJECT;
    field->object = object;
    field->merge_key = names[0];
    field->merge_also = names + 1;
}

/* Every value without parts of its own is described as a string. */
static struct model_schema_field field_of(struct arena *arena, const char *name, json_t *schema)
{
    struct model_schema_field field = {.name = name, .type = MODEL_TYPE_STRING};
    const char *type = schema_text(schema, "type");
    if (string_equal(schema_text(schema, X_MAP_TYPE), "atomic"))
        return field;
    if (string_equal(type, "array")) {
        describe_list(arena, schema, &field);
    } else if (string_equal(type, "object")) {
        field.type = MODEL_TYPE_OBJECT;
        field.object = object_of(arena, schema, schema_has(schema, X_EMBEDDED));
    } else if (type[0] == '\0') {
        field.type = MODEL_TYPE_OBJECT;
        field.object = &untyped;
    }
    return field;
}

static const struct model_schema_object *status_document_of(struct arena *arena,
                                                            const struct model_schema_object *root)
{
    const struct model_schema_field *status = model_schema_find(root, "status");
    struct model_schema_object *object = arena_alloc(arena, 1, sizeof(*object));
    struct model_schema_field *fields = arena_alloc(arena, 2, sizeof(*fields));
    fields[0] = metadata_field;
    fields[1] = status != NULL ? *status : field_of(arena, "status", NULL);
    *object = (struct model_schema_object){model_schema_status_document.name, fields, 2, NULL};
    return object;
}

static void remove_descriptions(json_t *schema)
{
    if (!json_is_object(schema))
        return;
    json_object_del(schema, "description");
    remove_descriptions(json_object_get(schema, "items"));
    remove_descriptions(json_object_get(schema, "additionalProperties"));
    JSON_OBJECT_FOREACH (name, property, json_object_get(schema, "properties"))
        remove_descriptions(property);
}

void model_custom_load_schema(struct model_custom_version *version, struct bytes body)
{
    struct error ignored = ERROR_INIT;
    model_json_prepare();
    model_custom_unload_schema(version);
    json_t *schema = slice_parse(model_definition_schema(body, version->info.version));
    remove_descriptions(schema);
    if (!json_is_object(schema) ||
        model_measure(schema, 0, MODEL_REQUEST_VALUES_MAX, &version->values_count, &ignored) < 0) {
        json_decref(schema);
        schema = model_json_require(json_pack("{s:b}", X_PRESERVE, 1));
    }
    arena_init(&version->tables, 0);
    version->schema = schema;
    version->has_rules = rules_exist(schema);
    version->info.schema = object_of(&version->tables, schema, true);
    version->status_schema = status_document_of(&version->tables, version->info.schema);
}

void model_custom_unload_schema(struct model_custom_version *version)
{
    if (version->schema == NULL)
        return;
    arena_fini(&version->tables);
    json_decref(version->schema);
    version->schema = NULL;
    version->info.schema = model_kind_custom.schema;
    version->status_schema = NULL;
    version->values_count = 0;
}
