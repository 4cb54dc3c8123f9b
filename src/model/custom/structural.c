/* Checks the schema of a CustomResourceDefinition by kube-apiserver's rules, with its paths. */
#include "src/model/custom/structural.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "src/model/custom/pattern.h"
#include "src/model/custom/rules.h"

#define REPORT(walk, path, reason, ...)                                                            \
    model_check_report((walk)->checker, (path), MODEL_REASON_##reason, __VA_ARGS__)
#define AT(path, keyword)    MODEL_PATH_KEY((path), (keyword))
#define PROPERTY(path, name) MODEL_PATH_MAP_KEY(AT((path), "properties"), (name))

struct walk {
    struct model_checker *checker;
    int64_t *steps_left;
    struct cel_budget *rules_budget;
};

static const char *const junctors[] = {"allOf", "anyOf", "oneOf"};

static bool is_type(const json_t *schema, const char *type)
{
    return string_equal(schema_text(schema, "type"), type);
}

static bool has(const json_t *schema, const char *keyword)
{
    return json_object_get(schema, keyword) != NULL;
}

static void require_type(struct walk *walk, const json_t *schema, const char *type,
                         const char *keyword, const struct model_path *path)
{
    if (!is_type(schema, type))
        model_check_report(walk->checker, AT(path, "type"),
                           has(schema, "type") ? MODEL_REASON_INVALID : MODEL_REASON_REQUIRED,
                           "must be %s if %s is specified", type, keyword);
}

/* ---- Rules for every schema, including those in allOf, anyOf, oneOf and not */

static void check_supported(struct walk *walk, const json_t *schema, const struct model_path *path)
{
    static const char *const types[] = {"",       "array",  "boolean", "integer",
                                        "number", "object", "string",  NULL};
    static const char *const unsupported[] = {
        "$ref",         "$schema", "additionalItems",  "definitions",
        "dependencies", "id",      "patternProperties"};
    for (size_t i = 0; i < ARRAY_LENGTH(unsupported); i++)
        if (has(schema, unsupported[i]))
            REPORT(walk, AT(path, unsupported[i]), FORBIDDEN, "%s is not supported",
                   unsupported[i]);
    if (!string_in_list(schema_text(schema, "type"), types))
        REPORT(walk, AT(path, "type"), NOT_SUPPORTED,
               "must be array, boolean, integer, number, object or string");
    if (is_type(schema, "null"))
        REPORT(walk, AT(path, "type"), FORBIDDEN, "cannot be null; use nullable instead");
    if (json_is_array(json_object_get(schema, "items")))
        REPORT(walk, AT(path, "items"), FORBIDDEN, "must be a schema, not a list");
    if (has(schema, "uniqueItems"))
        REPORT(walk, AT(path, "uniqueItems"), FORBIDDEN,
               "cannot be true, because the check takes quadratic time; use " X_LIST_TYPE ": set");
    if (has(schema, "properties") && has(schema, "additionalProperties") &&
        !schema_has(schema, "additionalProperties"))
        REPORT(walk, AT(path, "additionalProperties"), FORBIDDEN,
               "additionalProperties and properties are mutually exclusive");
    if (json_is_false(json_object_get(schema, X_PRESERVE)))
        REPORT(walk, AT(path, X_PRESERVE), INVALID, "must be true or undefined");
}

static void check_pattern(struct walk *walk, const json_t *schema, const struct model_path *path)
{
    struct pattern pattern;
    if (!has(schema, "pattern"))
        return;
    const char *problem =
        pattern_compile(schema_text(schema, "pattern"), walk->steps_left, &pattern);
    if (problem != NULL)
        REPORT(walk, AT(path, "pattern"), INVALID,
               "must be a valid regular expression, but isn't: %s", problem);
    pattern_fini(&pattern);
}

/* Returns a new set of the strings in `list`. */
static json_t *set_of(const json_t *list)
{
    json_t *set = model_json_require(json_object());
    JSON_ARRAY_FOREACH (item, list)
        model_json_put(set, json_text(item), json_true());
    return set;
}

static void check_list_keys(struct walk *walk, const json_t *schema, const struct model_path *path)
{
    const json_t *items = json_object_get(schema, "items");
    const json_t *list = json_object_get(schema, X_LIST_KEYS);
    json_auto_t *keys = set_of(list), *required = set_of(json_object_get(items, "required"));
    if (list == NULL)
        REPORT(walk, AT(path, X_LIST_KEYS), REQUIRED,
               "must not be empty if " X_LIST_TYPE " is map");
    if (json_object_size(keys) < json_array_size(list))
        REPORT(walk, AT(path, X_LIST_KEYS), INVALID, "must not contain duplicate entries");
    if (items == NULL)
        REPORT(walk, AT(path, "items"), REQUIRED, "must have a schema if " X_LIST_TYPE " is map");
    else if (!is_type(items, "object"))
        REPORT(walk, AT(AT(path, "items"), "type"), INVALID,
               "must be object if the list's " X_LIST_TYPE " is map");
    JSON_OBJECT_FOREACH (name, ignored, is_type(items, "object") ? keys : NULL) {
        const json_t *key = schema_property(items, name);
        const struct model_path *at = PROPERTY(AT(path, "items"), name);
        if (key == NULL)
            REPORT(walk, AT(path, X_LIST_KEYS), INVALID,
                   "entries must be names of item properties");
        if (is_type(key, "array") || is_type(key, "object"))
            REPORT(walk, AT(at, "type"), INVALID,
                   "must be a scalar type, because it is a list key");
        if (key != NULL && !has(required, name) && !has(key, "default"))
            REPORT(walk, AT(at, "default"), REQUIRED,
                   "a list key must be required or have a default");
        if (has(key, "nullable"))
            REPORT(walk, AT(at, "nullable"), FORBIDDEN, "a list key cannot be nullable");
    }
}

static void check_set_items(struct walk *walk, const json_t *items, const struct model_path *path)
{
    const char *keyword = is_type(items, "object") ? X_MAP_TYPE : X_LIST_TYPE;
    if ((is_type(items, "object") || has(items, X_LIST_TYPE)) &&
        !string_equal(schema_text(items, keyword), "atomic"))
        REPORT(walk, AT(path, keyword), INVALID, "must be atomic in an item of a set");
}

static void check_merge_types(struct walk *walk, const json_t *schema,
                              const struct model_path *path)
{
    static const char *const map_types[] = {"atomic", "granular", NULL};
    static const char *const list_types[] = {"atomic", "map", "set", NULL};
    const char *list_type = schema_text(schema, X_LIST_TYPE);
    const json_t *items = json_object_get(schema, "items");
    const bool is_map = string_equal(list_type, "map"), is_set = string_equal(list_type, "set");
    if (has(schema, X_MAP_TYPE)) {
        require_type(walk, schema, "object", X_MAP_TYPE, path);
        if (!string_in_list(schema_text(schema, X_MAP_TYPE), map_types))
            REPORT(walk, AT(path, X_MAP_TYPE), NOT_SUPPORTED, "must be atomic or granular");
    }
    if (has(schema, X_LIST_TYPE)) {
        require_type(walk, schema, "array", X_LIST_TYPE, path);
        if (!string_in_list(list_type, list_types))
            REPORT(walk, AT(path, X_LIST_TYPE), NOT_SUPPORTED, "must be atomic, set or map");
    }
    if (has(schema, X_LIST_KEYS) && !is_map)
        model_check_report(walk->checker, AT(path, X_LIST_TYPE),
                           has(schema, X_LIST_TYPE) ? MODEL_REASON_INVALID : MODEL_REASON_REQUIRED,
                           "must be map if " X_LIST_KEYS " is not empty");
    if (is_map)
        check_list_keys(walk, schema, path);
    if (is_set)
        check_set_items(walk, items, AT(path, "items"));
    if ((is_map || is_set) && has(items, "nullable"))
        REPORT(walk, AT(AT(path, "items"), "nullable"), FORBIDDEN,
               "cannot be nullable when " X_LIST_TYPE " is %s", list_type);
}

static void check_any(struct walk *walk, const json_t *schema, const struct model_path *path)
{
    check_supported(walk, schema, path);
    check_pattern(walk, schema, path);
    check_merge_types(walk, schema, path);
}

/* ---- Schemas in allOf, anyOf, oneOf and not, which may only restrict values */

static bool is_int_or_string_choice(const json_t *schemas)
{
    const json_t *first = json_array_get(schemas, 0), *second = json_array_get(schemas, 1);
    return json_array_size(schemas) == 2 && json_object_size(first) == 1 &&
           json_object_size(second) == 1 && is_type(first, "integer") && is_type(second, "string");
}

/* A restriction, and the structural schema of the same value. */
struct restriction {
    const json_t *schema, *outer;
    const struct model_path *path;
    const struct model_path *outer_path; /* NULL if `outer` may be missing. */
};

static void check_junctors(struct walk *walk, const struct restriction *parent);

static void check_restriction(struct walk *walk, const struct restriction *restriction)
{
    static const char *const structural[] = {"additionalProperties",
                                             "default",
                                             "description",
                                             "nullable",
                                             "title",
                                             "type",
                                             X_EMBEDDED,
                                             X_INT_OR_STRING,
                                             X_LIST_KEYS,
                                             X_LIST_TYPE,
                                             X_MAP_TYPE,
                                             X_PRESERVE,
                                             X_VALIDATIONS};
    const json_t *schema = restriction->schema, *outer = restriction->outer;
    const struct model_path *path = restriction->path, *outer_path = restriction->outer_path;
    if (!json_is_object(schema))
        return;
    check_any(walk, schema, path);
    for (size_t i = 0; i < ARRAY_LENGTH(structural); i++)
        if (has(schema, structural[i]))
            REPORT(walk, AT(path, structural[i]), FORBIDDEN, "must be empty to be structural");
    if (outer == NULL && outer_path != NULL) {
        REPORT(walk, outer_path, REQUIRED, "because allOf, anyOf, oneOf or not mentions it");
        return;
    }
    if (schema_property(schema, "metadata") != NULL)
        REPORT(walk, PROPERTY(path, "metadata"), FORBIDDEN,
               "must not be specified in a nested context");
    check_junctors(walk, restriction);
    check_restriction(walk, &(struct restriction){
                                json_object_get(schema, "items"), json_object_get(outer, "items"),
                                AT(path, "items"), outer_path ? AT(outer_path, "items") : NULL});
    JSON_OBJECT_FOREACH (name, property, json_object_get(schema, "properties"))
        check_restriction(
            walk, &(struct restriction){property, schema_member(outer, name), PROPERTY(path, name),
                                        outer_path ? PROPERTY(outer_path, name) : NULL});
}

static void check_junctors(struct walk *walk, const struct restriction *parent)
{
    struct restriction nested = *parent;
    for (size_t i = 0; i < ARRAY_LENGTH(junctors); i++) {
        const json_t *schemas = json_object_get(parent->schema, junctors[i]);
        if (string_equal(junctors[i], "anyOf") && is_int_or_string_choice(schemas))
            continue;
        for (size_t at = 0; at < json_array_size(schemas); at++) {
            nested.schema = json_array_get(schemas, at);
            nested.path = MODEL_PATH_INDEX(AT(parent->path, junctors[i]), at);
            check_restriction(walk, &nested);
        }
    }
    nested.schema = json_object_get(parent->schema, "not");
    nested.path = AT(parent->path, "not");
    check_restriction(walk, &nested);
}

/* ---- Structural schemas */

static void check_resource(struct walk *walk, const json_t *schema, const struct model_path *path)
{
    static const char *const types[][2] = {
        {"apiVersion", "string"}, {"kind", "string"}, {"metadata", "object"}};
    if (has(schema, "additionalProperties"))
        REPORT(walk, AT(path, "additionalProperties"), FORBIDDEN,
               "must not be used at the root or in an embedded resource");
    for (size_t i = 0; i < ARRAY_LENGTH(types); i++) {
        const json_t *property = schema_property(schema, types[i][0]);
        if (property != NULL && !is_type(property, types[i][1]))
            REPORT(walk, AT(PROPERTY(path, types[i][0]), "type"), INVALID, "must be %s",
                   types[i][1]);
    }
}

static void check_shape(struct walk *walk, const json_t *schema, const struct model_path *path)
{
    const bool is_embedded = schema_has(schema, X_EMBEDDED),
               preserves = schema_has(schema, X_PRESERVE);
    if (is_type(schema, "array") && !has(schema, "items"))
        REPORT(walk, AT(path, "items"), REQUIRED, "must be specified");
    if (has(schema, X_INT_OR_STRING) && (preserves || is_embedded))
        REPORT(walk, AT(path, preserves ? X_PRESERVE : X_EMBEDDED), INVALID,
               "must be false if " X_INT_OR_STRING " is true");
    if (!is_embedded && !has(schema, "type") && !has(schema, "$ref") &&
        !has(schema, X_INT_OR_STRING) && !preserves)
        REPORT(walk, AT(path, "type"), REQUIRED, "must not be empty");
    if (!is_embedded)
        return;
    require_type(walk, schema, "object", X_EMBEDDED, path);
    check_resource(walk, schema, path);
    if (!preserves && !has(schema, "properties"))
        REPORT(walk, AT(path, "properties"), REQUIRED,
               "must not be empty in an embedded resource without " X_PRESERVE);
}

static void check_default(struct walk *walk, const json_t *schema, const struct model_path *path)
{
    const json_t *given = json_object_get(schema, "default");
    const size_t errors_before = walk->checker->errors_count;
    if (given == NULL || *walk->steps_left < 0)
        return;
    json_auto_t *value = model_json_require(model_json_copy(given));
    structural_prune(NULL, schema, false, value, path);
    if (!json_equal(value, given))
        REPORT(walk, path, INVALID, "must not have unknown fields");
    else
        structural_validate(walk->checker, schema, value, NULL, path, walk->steps_left);
    if (walk->checker->errors_count == errors_before && walk->rules_budget->steps_left >= 0)
        rules_validate_default(walk->checker, schema, value, path, walk->rules_budget);
}

/* As in Kubernetes, only the junctors at the root must not mention fields that the schema lacks. */
static void check_node(struct walk *walk, const json_t *schema, bool is_root,
                       const struct model_path *path)
{
    const size_t errors_before = walk->checker->errors_count;
    if (!json_is_object(schema))
        return;
    check_any(walk, schema, path);
    check_shape(walk, schema, path);
    check_junctors(walk, &(struct restriction){schema, schema, path, is_root ? path : NULL});
    check_node(walk, json_object_get(schema, "items"), false, AT(path, "items"));
    check_node(walk, json_object_get(schema, "additionalProperties"), false,
               AT(path, "additionalProperties"));
    JSON_OBJECT_FOREACH (name, property, json_object_get(schema, "properties"))
        check_node(walk, property, false, PROPERTY(path, name));
    if (walk->checker->errors_count == errors_before)
        check_default(walk, schema, AT(path, "default"));
}

static void check_root_metadata(struct walk *walk, const json_t *metadata,
                                const struct model_path *path)
{
    const json_t *name = schema_property(metadata, "name");
    const json_t *prefix = schema_property(metadata, "generateName");
    const size_t names_count = (size_t)(name != NULL) + (prefix != NULL);
    if (json_object_size(metadata) > (size_t)has(metadata, "type") + has(metadata, "properties") +
                                         has(metadata, "default") ||
        json_object_size(json_object_get(metadata, "properties")) > names_count)
        REPORT(walk, path, FORBIDDEN, "must not specify anything other than name and generateName");
    if (has(metadata, "default") || has(name, "default") || has(prefix, "default"))
        REPORT(walk, AT(path, "default"), FORBIDDEN, "must not be set in top-level metadata");
}

/* A status is validated on its own, so no restriction may relate it to the rest of the object. */
static void check_root_with_status(struct walk *walk, json_t *schema, const struct model_path *path)
{
    static const char *const forbidden[] = {
        "additionalProperties", "allOf", "anyOf", "default",  "enum",    "maxProperties",
        "minProperties",        "not",   "oneOf", X_EMBEDDED, X_MAP_TYPE};
    for (size_t i = 0; i < ARRAY_LENGTH(forbidden); i++)
        if (has(schema, forbidden[i]))
            REPORT(walk, path, INVALID,
                   "%s is not allowed at the root if the status subresource is enabled",
                   forbidden[i]);
}

void structural_check(struct model_checker *checker, json_t *schema, bool has_status,
                      const struct model_path *path, struct structural_budget *budget)
{
    struct walk walk = {checker, &budget->steps_left, &budget->rules};
    const size_t errors_before = checker->errors_count;
    if (has_status)
        check_root_with_status(&walk, schema, path);
    if (has(schema, "nullable"))
        REPORT(&walk, AT(path, "nullable"), FORBIDDEN, "cannot be true at the root");
    if (has(schema, "type") && !is_type(schema, "object"))
        REPORT(&walk, AT(path, "type"), INVALID, "must be object at the root");
    if (schema_property(schema, "shoal") != NULL)
        REPORT(&walk, PROPERTY(path, "shoal"), FORBIDDEN, "is reserved; use another name");
    check_resource(&walk, schema, path);
    check_root_metadata(&walk, schema_property(schema, "metadata"), PROPERTY(path, "metadata"));
    check_node(&walk, schema, true, path);
    rules_check(checker, schema, checker->errors_count == errors_before, path, &budget->rules);
}
