/* Decodes a schema as Kubernetes decodes JSONSchemaProps. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "src/model/custom/structural.h"

enum keyword_type {
    KEYWORD_ANY,
    KEYWORD_TEXT,
    KEYWORD_FLAG,
    KEYWORD_INTEGER,
    KEYWORD_NUMBER,
    KEYWORD_LIST,
    KEYWORD_TEXTS,
    KEYWORD_MAP,
    KEYWORD_SCHEMA,
    KEYWORD_SCHEMAS,
    KEYWORD_NAMED_SCHEMAS,
    KEYWORD_SCHEMA_OR_FLAG,
    KEYWORD_SCHEMA_OR_LIST,
    KEYWORD_RULES,
};

/* The most frequent ones come first. */
static const struct keyword {
    const char *name;
    enum keyword_type type;
    bool keeps_empty;
} keywords[] = {
    {"type", KEYWORD_TEXT, false},
    {"description", KEYWORD_TEXT, false},
    {"properties", KEYWORD_NAMED_SCHEMAS, false},
    {"required", KEYWORD_TEXTS, false},
    {"items", KEYWORD_SCHEMA_OR_LIST, true},
    {"format", KEYWORD_TEXT, false},
    {X_LIST_TYPE, KEYWORD_TEXT, true},
    {X_MAP_TYPE, KEYWORD_TEXT, true},
    {"additionalProperties", KEYWORD_SCHEMA_OR_FLAG, true},
    {"default", KEYWORD_ANY, true},
    {"anyOf", KEYWORD_SCHEMAS, false},
    {X_INT_OR_STRING, KEYWORD_FLAG, false},
    {"pattern", KEYWORD_TEXT, false},
    {"enum", KEYWORD_LIST, false},
    {X_LIST_KEYS, KEYWORD_TEXTS, false},
    {X_PRESERVE, KEYWORD_FLAG, true},
    {X_EMBEDDED, KEYWORD_FLAG, false},
    {X_VALIDATIONS, KEYWORD_RULES, false},
    {"$ref", KEYWORD_TEXT, true},
    {"$schema", KEYWORD_TEXT, false},
    {"additionalItems", KEYWORD_SCHEMA_OR_FLAG, true},
    {"allOf", KEYWORD_SCHEMAS, false},
    {"definitions", KEYWORD_MAP, false},
    {"dependencies", KEYWORD_MAP, true},
    {"example", KEYWORD_ANY, true},
    {"exclusiveMaximum", KEYWORD_FLAG, false},
    {"exclusiveMinimum", KEYWORD_FLAG, false},
    {"externalDocs", KEYWORD_MAP, true},
    {"id", KEYWORD_TEXT, false},
    {"maxItems", KEYWORD_INTEGER, true},
    {"maxLength", KEYWORD_INTEGER, true},
    {"maxProperties", KEYWORD_INTEGER, true},
    {"maximum", KEYWORD_NUMBER, true},
    {"minItems", KEYWORD_INTEGER, true},
    {"minLength", KEYWORD_INTEGER, true},
    {"minProperties", KEYWORD_INTEGER, true},
    {"minimum", KEYWORD_NUMBER, true},
    {"multipleOf", KEYWORD_NUMBER, true},
    {"not", KEYWORD_SCHEMA, true},
    {"nullable", KEYWORD_FLAG, false},
    {"oneOf", KEYWORD_SCHEMAS, false},
    {"patternProperties", KEYWORD_MAP, false},
    {"title", KEYWORD_TEXT, false},
    {"uniqueItems", KEYWORD_FLAG, false},
};

static const char *const rule_reasons[] = {"FieldValueInvalid", "FieldValueForbidden",
                                           "FieldValueRequired", "FieldValueDuplicate", NULL};

static const struct model_schema_field rule[] = {
    {.name = "rule", .type = MODEL_TYPE_STRING, .bytes_max = 65536, .required = true},
    {.name = "message", .type = MODEL_TYPE_STRING, .bytes_max = 65536},
    {.name = "messageExpression", .type = MODEL_TYPE_STRING, .bytes_max = 65536},
    {.name = "reason", .type = MODEL_TYPE_STRING, .values = rule_reasons},
    {.name = "fieldPath", .type = MODEL_TYPE_STRING},
    {.name = "optionalOldSelf", .type = MODEL_TYPE_BOOL, .keep_zero = true},
};
static const struct model_schema_object schema_rule = {"ValidationRule", rule, ARRAY_LENGTH(rule),
                                                       NULL};
static const struct model_schema_field rules = {.name = X_VALIDATIONS,
                                                .type = MODEL_TYPE_OBJECT,
                                                .shape = MODEL_SHAPE_LIST,
                                                .object = &schema_rule};

static const struct keyword *find_keyword(const char *name)
{
    for (size_t i = 0; i < ARRAY_LENGTH(keywords); i++)
        if (string_equal(keywords[i].name, name))
            return &keywords[i];
    return NULL;
}

static bool is_empty(const json_t *value)
{
    return !json_is_true(value) &&
           json_string_length(value) + json_array_size(value) + json_object_size(value) == 0;
}

static bool is_list_of_strings(const json_t *value)
{
    JSON_ARRAY_FOREACH (item, value)
        if (!json_is_string(item))
            return false;
    return json_is_array(value);
}

/* Returns what the value should be, or NULL if it has the right type. */
static const char *expected_type(enum keyword_type type, const json_t *value)
{
    switch (type) {
    case KEYWORD_ANY:
        break;
    case KEYWORD_TEXT:
        return json_is_string(value) ? NULL : "a string";
    case KEYWORD_FLAG:
        return json_is_boolean(value) ? NULL : "true or false";
    case KEYWORD_INTEGER:
        return json_is_integer(value) ? NULL : "an integer";
    case KEYWORD_NUMBER:
        return json_is_number(value) ? NULL : "a number";
    case KEYWORD_LIST:
    case KEYWORD_SCHEMAS:
    case KEYWORD_RULES:
        return json_is_array(value) ? NULL : "a list";
    case KEYWORD_TEXTS:
        return is_list_of_strings(value) ? NULL : "a list of strings";
    case KEYWORD_MAP:
    case KEYWORD_SCHEMA:
    case KEYWORD_NAMED_SCHEMAS:
        return json_is_object(value) ? NULL : "a map";
    case KEYWORD_SCHEMA_OR_FLAG:
        return json_is_object(value) || json_is_boolean(value) ? NULL : "a schema, true or false";
    case KEYWORD_SCHEMA_OR_LIST:
        return json_is_object(value) || json_is_array(value) ? NULL : "a schema";
    }
    return NULL;
}

static void decode_nested(struct model_checker *checker, enum keyword_type type, json_t *value,
                          const struct model_path *path)
{
    if (type == KEYWORD_NAMED_SCHEMAS) {
        JSON_OBJECT_FOREACH (name, child, value) {
            if (json_is_null(child))
                model_json_put(value, name, json_object());
            else
                structural_decode(checker, child, MODEL_PATH_KEY(path, name));
        }
    } else if (type == KEYWORD_SCHEMAS) {
        for (size_t i = 0; i < json_array_size(value); i++)
            structural_decode(checker, json_array_get(value, i), MODEL_PATH_INDEX(path, i));
    } else if (type == KEYWORD_RULES) {
        json_auto_t *checked = model_check_field(checker, &rules, value, path);
        json_array_clear(value);
        json_array_extend(value, checked);
    } else if (type >= KEYWORD_SCHEMA && json_is_object(value)) {
        structural_decode(checker, value, path);
    }
}

void structural_decode(struct model_checker *checker, json_t *schema, const struct model_path *path)
{
    const char *name = NULL;
    json_t *value = NULL;
    void *next = NULL;
    if (!json_is_object(schema))
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID, "must be a schema, not %s",
                           model_json_type_name(schema));
    json_object_foreach_safe(schema, next, name, value)
    {
        const struct model_path *at = MODEL_PATH_KEY(path, name);
        const struct keyword *keyword = find_keyword(name);
        const char *expected =
            keyword != NULL && !json_is_null(value) ? expected_type(keyword->type, value) : NULL;
        if (keyword == NULL)
            model_check_report(checker, at, MODEL_REASON_UNKNOWN_FIELD, "unknown field");
        else if (expected != NULL)
            model_check_report(checker, at, MODEL_REASON_TYPE_INVALID, "must be %s, not %s",
                               expected, model_json_type_name(value));
        if (keyword == NULL || expected != NULL || json_is_null(value) ||
            (!keyword->keeps_empty && is_empty(value)))
            json_object_del(schema, name);
        else
            decode_nested(checker, keyword->type, value, at);
    }
}
