#include "model/admission/defaults.h"

#include "model/custom/definition.h"
#include "model/schema/limits.h"
#include "src/model/custom/structural.h"

/* Stands in for a name that will be generated, whose absence would stop the checks that add
 * defaults. */
#define PLACEHOLDER_NAME "unnamed"

static void restore_object(const struct model_schema_object *schema, json_t *given, json_t *object);

static void restore_field(const struct model_schema_field *field, json_t *given, json_t *object)
{
    json_t *checked = json_object_get(object, field->name);
    if (checked == NULL || json_array_size(checked) != json_array_size(given))
        model_json_put(object, field->name, json_deep_copy(given));
    else if (field->shape == MODEL_SHAPE_MAP)
        json_object_update_missing(checked, given);
    else if (field->object != NULL && field->shape == MODEL_SHAPE_SINGLE)
        restore_object(field->object, given, checked);
    else if (field->object != NULL)
        for (size_t i = 0; i < json_array_size(given); i++)
            restore_object(field->object, json_array_get(given, i), json_array_get(checked, i));
}

/* Puts back the values that the checker has dropped because they are invalid. */
static void restore_object(const struct model_schema_object *schema, json_t *given, json_t *object)
{
    for (size_t i = 0; i < schema->fields_count && json_is_object(object); i++) {
        json_t *value = json_object_get(given, schema->fields[i].name);
        if (value != NULL && !json_is_null(value))
            restore_field(&schema->fields[i], value, object);
    }
}

static void keep_server_fields(const struct model_schema_object *schema, const json_t *given,
                               json_t *object)
{
    for (size_t i = 0; i < schema->fields_count; i++) {
        const json_t *value = json_object_get(given, schema->fields[i].name);
        if (schema->fields[i].support == MODEL_SERVER && value != NULL && !json_is_null(value))
            json_object_set_new(object, schema->fields[i].name, json_deep_copy(value));
    }
}

static json_t *with_defaults(struct model_checker *checker,
                             const struct model_schema_object *schema, json_t *json)
{
    json_auto_t *given = model_json_require(json_copy(json));
    json_t *metadata = json_object_get(json, "metadata");
    const bool is_unnamed =
        json_is_object(metadata) && json_string_length(json_object_get(metadata, "name")) == 0;
    if (is_unnamed) {
        model_json_put(given, "metadata", json_copy(metadata));
        model_json_put(json_object_get(given, "metadata"), "name", json_string(PLACEHOLDER_NAME));
    }
    json_t *object = model_check_object(checker, schema, given, MODEL_PATH_ROOT);
    if (checker->errors_count > 0)
        restore_object(schema, given, object);
    keep_server_fields(schema, given, object);
    keep_server_fields(&model_schema_object_meta, metadata, json_object_get(object, "metadata"));
    if (is_unnamed)
        json_object_del(json_object_get(object, "metadata"), "name");
    return object;
}

static json_t *custom_with_defaults(struct model_checker *checker, const json_t *schema,
                                    json_t *json)
{
    json_t *object = model_json_require(json_deep_copy(json));
    json_auto_t *head = model_json_require(json_object());
    for (size_t i = 0; i < model_kind_custom.schema->fields_count; i++) {
        const char *name = model_kind_custom.schema->fields[i].name;
        json_object_set(head, name, json_object_get(json, name));
    }
    json_object_del(object, "metadata");
    structural_prune(checker, schema, true, object, MODEL_PATH_ROOT);
    if (!structural_default(schema, object))
        model_check_report(checker, MODEL_PATH_ROOT, MODEL_REASON_TOO_MANY,
                           "the object is too large with the defaults of its schema");
    json_object_update_new(object, with_defaults(checker, model_kind_custom.schema, head));
    return object;
}

json_t *model_admission_defaults(const struct model_kind_info *kind, json_t *json,
                                 enum model_unknown unknown, struct model_issues *ret_issues)
{
    struct model_checker checker;
    struct error error = ERROR_INIT;
    model_json_prepare();
    *ret_issues = (struct model_issues){.items = NULL};
    model_checker_init(&checker, NULL, NULL, 0, ret_issues);
    checker.kind = kind->kind;
    checker.unknown = unknown;
    if (!json_is_object(json) ||
        model_measure(json, 0, MODEL_LIMITS_DEFAULT.nodes_max, &(size_t){0}, &error) < 0) {
        model_check_report(&checker, MODEL_PATH_ROOT, MODEL_REASON_DOCUMENT, "%s",
                           json_is_object(json) ? error.message : "must be an object");
        return model_json_require(json_object());
    }
    return kind->custom != NULL ? custom_with_defaults(&checker, kind->custom->schema, json)
                                : with_defaults(&checker, kind->schema, json);
}

const struct model_issue *model_admission_undecodable(const struct model_issues *issues)
{
    for (size_t i = 0; i < issues->count; i++) {
        const struct model_issue *issue = &issues->items[i];
        if (!issue->warning &&
            (issue->reason == MODEL_REASON_TYPE_INVALID || issue->reason == MODEL_REASON_DOCUMENT ||
             issue->reason == MODEL_REASON_TOO_MANY))
            return issue;
    }
    return NULL;
}
