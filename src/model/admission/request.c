/* Matches a request against the rules, selectors and conditions of webhooks and policies. */
#include "model/admission/request.h"

#include <string.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"
#include "src/model/encoding/json/json.h"

static struct bytes group_of(const char *api_version)
{
    const char *slash = strchr(api_version, '/');
    return (struct bytes){(const uint8_t *)api_version,
                          slash != NULL ? (size_t)(slash - api_version) : 0};
}

static const char *version_of(const char *api_version)
{
    const char *slash = strchr(api_version, '/');
    return slash != NULL ? slash + 1 : api_version;
}

/* Returns a GroupVersionKind or a GroupVersionResource. */
static json_t *qualified(const char *api_version, const char *key, const char *name)
{
    return json_pack("{s:s%, s:s, s:s}", "group", api_version, group_of(api_version).size_bytes,
                     "version", version_of(api_version), key, name);
}

static const char *unless_empty(const char *text)
{
    return text[0] != '\0' ? text : NULL;
}

json_t *model_admission_describe(const struct model_admission_request *request,
                                 const char *api_version)
{
    const bool has_own_type = !string_equal(request->kind_api_version, request->api_version);
    const char *subresource = unless_empty(request->subresource);
    return json_pack(
        "{s:o, s:o, s:s*, s:o, s:o, s:s*, s:s*, s:s*, s:s, s:o, s:b, s:O?}", "kind",
        qualified(has_own_type ? request->kind_api_version : api_version, "kind", request->kind),
        "resource", qualified(api_version, "resource", request->resource), "subResource",
        subresource, "requestKind", qualified(request->kind_api_version, "kind", request->kind),
        "requestResource", qualified(request->api_version, "resource", request->resource),
        "requestSubResource", subresource, "name", unless_empty(request->name), "namespace",
        unless_empty(request->namespace_name), "operation", request->operation, "userInfo",
        request->user_info != NULL ? json_incref(request->user_info) : json_object(), "dryRun",
        request->dry_run, "options", request->options);
}

/* ---- Rules */

bool model_admission_skips_webhooks(const struct model_admission_request *request)
{
    return bytes_equal_string(group_of(request->api_version), MODEL_ADMISSION_GROUP);
}

bool model_admission_is_exempt(const struct model_admission_request *request)
{
    return model_admission_skips_webhooks(request) &&
           strstr(request->resource, "webhookconfigurations") == NULL;
}

static bool is_for_namespace(const struct model_admission_request *request)
{
    const struct model_kind_info *kind =
        model_kind_find_resource("", request->api_version, request->resource);
    return kind != NULL && kind->defines_namespace;
}

static bool has_item(const json_t *list, struct bytes value)
{
    JSON_ARRAY_FOREACH (item, list)
        if (bytes_equal_string(value, json_text(item)))
            return true;
    return false;
}

static bool covers(const json_t *rule, const char *field, struct bytes value)
{
    const json_t *list = json_object_get(rule, field);
    return has_item(list, value) || has_item(list, bytes_of_string("*"));
}

/* A wildcard for the subresource also covers the resource itself. */
static bool covers_resource(const json_t *rule, const struct model_admission_request *request)
{
    JSON_ARRAY_FOREACH (entry, json_object_get(rule, "resources")) {
        const char *item = json_text(entry);
        const struct bytes resource = {(const uint8_t *)item, strcspn(item, "/")};
        const char *subresource = item + resource.size_bytes + (item[resource.size_bytes] == '/');
        if ((bytes_equal_string(resource, "*") ||
             bytes_equal_string(resource, request->resource)) &&
            (string_equal(subresource, "*") || string_equal(subresource, request->subresource)))
            return true;
    }
    return false;
}

static bool covers_scope(const json_t *rule, const struct model_admission_request *request)
{
    const bool is_namespaced = request->namespace_name[0] != '\0' && !is_for_namespace(request);
    return !string_equal(field_text(rule, "scope"), is_namespaced ? "Cluster" : "Namespaced");
}

static bool rule_matches(const json_t *rule, const struct model_admission_request *request,
                         const char *api_version)
{
    const json_t *names = json_object_get(rule, "resourceNames");
    return covers(rule, "operations", bytes_of_string(request->operation)) &&
           covers(rule, "apiGroups", group_of(api_version)) &&
           covers(rule, "apiVersions", bytes_of_string(version_of(api_version))) &&
           covers_resource(rule, request) && covers_scope(rule, request) &&
           (json_array_size(names) == 0 || request->is_name_unknown ||
            has_item(names, bytes_of_string(request->name)));
}

const char *model_admission_match_rules(const json_t *rules, const char *match_policy,
                                        const struct model_admission_request *request)
{
    JSON_ARRAY_FOREACH (rule, rules)
        if (rule_matches(rule, request, request->api_version))
            return request->api_version;
    if (string_equal(match_policy, "Exact"))
        return NULL;
    JSON_ARRAY_FOREACH (item, rules)
        JSON_ARRAY_FOREACH (equivalent, request->equivalents) {
            const char *api_version = json_text(equivalent);
            if (rule_matches(item, request, api_version))
                return api_version;
        }
    return NULL;
}

/* ---- Selectors */

static bool requirement_holds(const json_t *requirement, const json_t *labels)
{
    const char *relation = field_text(requirement, "operator");
    const json_t *value = json_object_get(labels, field_text(requirement, "key"));
    const bool negated = STRING_IS_ONE_OF(relation, "NotIn", "DoesNotExist");
    const bool compares = STRING_IS_ONE_OF(relation, "In", "NotIn");
    const bool found =
        value != NULL && (!compares || has_item(json_object_get(requirement, "values"),
                                                bytes_of_string(json_text(value))));
    return found != negated;
}

bool model_label_selector_matches(const json_t *selector, const json_t *labels)
{
    const json_t *requirements = json_object_get(selector, "matchExpressions");
    JSON_OBJECT_FOREACH (key, value, json_object_get(selector, "matchLabels")) {
        if (!json_equal(value, json_object_get(labels, key)))
            return false;
    }
    JSON_ARRAY_FOREACH (requirement, requirements)
        if (!requirement_holds(requirement, labels))
            return false;
    return true;
}

static bool is_empty(const json_t *selector)
{
    return json_object_size(json_object_get(selector, "matchLabels")) == 0 &&
           json_array_size(json_object_get(selector, "matchExpressions")) == 0;
}

/* An object without metadata, such as PodExecOptions, matches no selector. */
static bool selects(const json_t *selector, const json_t *object)
{
    return json_object_get(object, "metadata") != NULL &&
           model_label_selector_matches(selector, field_at(object, "metadata.labels"));
}

enum model_match model_admission_match_selectors(const json_t *selectors,
                                                 const struct model_admission_request *request)
{
    const json_t *by_object = json_object_get(selectors, "objectSelector");
    const json_t *by_namespace = json_object_get(selectors, "namespaceSelector");
    if (!is_empty(by_object) && !selects(by_object, request->object) &&
        !selects(by_object, request->old_object))
        return MODEL_MATCH_NO;
    if (is_empty(by_namespace) ||
        (request->namespace_name[0] == '\0' && !is_for_namespace(request)))
        return MODEL_MATCH_YES;
    const json_t *namespace =
        is_for_namespace(request) && request->subresource[0] == '\0' && request->object != NULL
            ? request->object
            : request->namespace_object;
    if (namespace == NULL)
        return MODEL_MATCH_ERROR;
    return selects(by_namespace, namespace) ? MODEL_MATCH_YES : MODEL_MATCH_NO;
}

/* ---- Expressions */

/* Takes ownership of `properties`, and adds a string for each of the NULL-terminated `names`. */
static json_t *object_type(const char *const *names, json_t *properties)
{
    for (; *names != NULL; names++)
        model_json_put(properties, *names, json_pack("{s:s}", "type", "string"));
    return json_pack("{s:s, s:o}", "type", "object", "properties", properties);
}
#define NAMES(...) ((const char *const[]){__VA_ARGS__, NULL})

static json_t *strings_type(void)
{
    return json_pack("{s:s, s:{s:s}}", "type", "array", "items", "type", "string");
}

static json_t *request_type(void)
{
    json_t *kind = object_type(NAMES("group", "version", "kind"), json_object());
    json_t *resource = object_type(NAMES("group", "version", "resource"), json_object());
    json_t *user = object_type(NAMES("username", "uid"),
                               json_pack("{s:o, s:{s:s, s:o}}", "groups", strings_type(), "extra",
                                         "type", "object", "additionalProperties", strings_type()));
    return object_type(NAMES("subResource", "requestSubResource", "name", "namespace", "operation"),
                       json_pack("{s:O, s:o, s:O, s:o, s:o, s:{s:s}, s:{s:b}}", "kind", kind,
                                 "requestKind", kind, "resource", resource, "requestResource",
                                 resource, "userInfo", user, "dryRun", "type", "boolean", "options",
                                 "x-kubernetes-int-or-string", true));
}

json_t *
model_admission_declare(const struct cel_authorizer *authorizer,
                        struct cel_variable ret_variables[static MODEL_ADMISSION_VARIABLES_COUNT])
{
    json_t *schema = model_json_require(request_type());
    ret_variables[MODEL_VARIABLE_OBJECT] = (struct cel_variable){.name = "object"};
    ret_variables[MODEL_VARIABLE_OLD_OBJECT] = (struct cel_variable){.name = "oldObject"};
    ret_variables[MODEL_VARIABLE_REQUEST] = (struct cel_variable){
        .name = "request", .schema = schema, .type_name = "kubernetes.AdmissionRequest"};
    ret_variables[MODEL_VARIABLE_NAMESPACE] = (struct cel_variable){.name = "namespaceObject"};
    ret_variables[MODEL_VARIABLE_AUTHORIZER] = (struct cel_variable){
        .name = "authorizer", .role = CEL_ROLE_AUTHORIZER, .authorizer = authorizer};
    ret_variables[MODEL_VARIABLE_REQUEST_RESOURCE] =
        (struct cel_variable){.name = "authorizer.requestResource",
                              .role = CEL_ROLE_REQUEST_RESOURCE,
                              .authorizer = authorizer};
    return schema;
}

void model_admission_bind(const json_t *request, const json_t *object, const json_t *old_object,
                          const json_t *ret_values[static MODEL_ADMISSION_VARIABLES_COUNT])
{
    ret_values[MODEL_VARIABLE_OBJECT] = object;
    ret_values[MODEL_VARIABLE_OLD_OBJECT] = old_object;
    ret_values[MODEL_VARIABLE_REQUEST] = request;
    ret_values[MODEL_VARIABLE_NAMESPACE] = NULL;
    ret_values[MODEL_VARIABLE_AUTHORIZER] = ret_values[MODEL_VARIABLE_REQUEST_RESOURCE] = request;
}

struct conditions {
    const struct cel_variable *variables;
    size_t variables_count;
    struct cel_budget budget;
    struct cel_evaluation *evaluation;
    struct buf errors;
    size_t errors_count;
};

/* Returns true if the expression is false. */
static bool excludes(struct conditions *conditions, const char *source)
{
    struct error error = ERROR_INIT;
    struct cel_program *program = NULL;
    json_auto_t *result = NULL;
    const char *separator = conditions->errors_count > 0 ? ", " : "";
    if (cel_compile(source, conditions->variables, conditions->variables_count, &conditions->budget,
                    &program, &error) < 0)
        buf_printf(&conditions->errors, "%scompilation error: %s", separator, error.message);
    else if (cel_evaluate(conditions->evaluation, program, &result, &error) < 0)
        buf_printf(&conditions->errors, "%sexpression '%s' resulted in error: %s", separator,
                   source, error.message);
    conditions->errors_count += result == NULL;
    const bool is_false = json_is_false(result);
    cel_program_free(program);
    return is_false;
}

enum model_match model_admission_match_conditions(const json_t *list,
                                                  const struct cel_variable *variables,
                                                  const json_t *const *values,
                                                  size_t variables_count, struct buf *message)
{
    struct conditions conditions = {
        .variables = variables,
        .variables_count = variables_count,
        .budget = {.cost_left = CEL_CONDITIONS_COST_MAX, .steps_left = MODEL_CONDITIONS_STEPS_MAX},
        .errors = BUF_INIT};
    enum model_match match = MODEL_MATCH_YES;
    conditions.evaluation =
        cel_evaluation_new(variables, values, variables_count, &conditions.budget);
    for (size_t i = 0; i < json_array_size(list) && match == MODEL_MATCH_YES; i++) {
        if (excludes(&conditions, field_text(json_array_get(list, i), "expression"))) {
            match = MODEL_MATCH_NO;
        } else if (conditions.budget.cost_left < 0 || conditions.budget.steps_left < 0) {
            buf_append_text(message, "validation failed due to running out of cost budget, no "
                                     "further validation rules will be run");
            match = MODEL_MATCH_ERROR;
        }
    }
    if (match == MODEL_MATCH_YES && conditions.errors_count > 0) {
        buf_printf(message, conditions.errors_count > 1 ? "[%s]" : "%s",
                   buf_text(&conditions.errors));
        match = MODEL_MATCH_ERROR;
    }
    cel_evaluation_free(conditions.evaluation);
    buf_fini(&conditions.errors);
    return match;
}
