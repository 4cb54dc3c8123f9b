/* Audit policies. Rules match as in Kubernetes (k8s.io/apiserver/pkg/audit/policy). */
#include "src/api/audit/policy.h"

#include <string.h>

#include "api/audit.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/yaml_reader.h"

const char *const audit_levels[] = {"None", "Metadata", "Request", "RequestResponse", NULL};
const char *const audit_stages[] = {"RequestReceived", "ResponseStarted", "ResponseComplete",
                                    "Panic", NULL};

/* docs/how-to/audit.md shows this text, and a test compares the two. */
const char audit_policy_default[] =
    "apiVersion: audit.k8s.io/v1\n"
    "kind: Policy\n"
    "omitStages: [RequestReceived]\n"
    "recordDenied: true\n"
    "rules:\n"
    "# Requests that nodes make for themselves.\n"
    "- level: None\n"
    "  userGroups: [\"system:nodes\"]\n"
    "# Access to secrets, to containers and to their images.\n"
    "- level: Metadata\n"
    "  resources:\n"
    "  - resources: [secrets/*, \"*/exec\", \"*/attach\", \"*/portforward\", \"*/proxy\", "
    "\"*/log\"]\n"
    "  - group: shoal.dev\n"
    "    resources: [acmeaccounts/*, acmeorders/*, imageblobs]\n"
    "- level: Metadata\n"
    "  nonResourceURLs: [/shoal/v1/backup, /shoal/v1/blobs/*, /shoal/v1/ended, "
    "/shoal/v1/logs*,\n"
    "    /shoal/v1/set-aside]\n"
    "# Other reads, and frequent requests that grant nothing.\n"
    "- level: None\n"
    "  verbs: [get, list, watch, head, options]\n"
    "- level: None\n"
    "  resources:\n"
    "  - resources: [events]\n"
    "  - group: events.k8s.io\n"
    "  - group: coordination.k8s.io\n"
    "  - group: authentication.k8s.io\n"
    "  - group: authorization.k8s.io\n"
    "# Changes of permissions, with their content.\n"
    "- level: Request\n"
    "  resources:\n"
    "  - group: rbac.authorization.k8s.io\n"
    "- level: Metadata\n";

/* Returns the position of `name` in `names`, or -1. */
static int audit_index(const char *const *names, const char *name)
{
    for (int i = 0; names[i] != NULL; i++)
        if (string_equal(names[i], name))
            return i;
    return -1;
}

/* ---- Validation */

enum policy_type { POLICY_STRING, POLICY_BOOLEAN, POLICY_OBJECT, POLICY_STRINGS, POLICY_OBJECTS };

struct policy_field {
    const char *name; /* NULL ends a list. */
    enum policy_type type;
    const char *const *values; /* The allowed strings, or NULL for any. */
};

static const struct policy_field group_resources_fields[] = {
    {.name = "group", .type = POLICY_STRING},
    {.name = "resources", .type = POLICY_STRINGS},
    {.name = "resourceNames", .type = POLICY_STRINGS},
    {.name = NULL},
};

static const struct policy_field policy_rule_fields[] = {
    {.name = "level", .type = POLICY_STRING, .values = audit_levels},
    {.name = "users", .type = POLICY_STRINGS},
    {.name = "userGroups", .type = POLICY_STRINGS},
    {.name = "verbs", .type = POLICY_STRINGS},
    {.name = "resources", .type = POLICY_OBJECTS},
    {.name = "namespaces", .type = POLICY_STRINGS},
    {.name = "nonResourceURLs", .type = POLICY_STRINGS},
    {.name = "omitStages", .type = POLICY_STRINGS, .values = audit_stages},
    {.name = "omitManagedFields", .type = POLICY_BOOLEAN},
    {.name = NULL},
};

static const struct policy_field policy_fields[] = {
    {.name = "apiVersion", .type = POLICY_STRING},
    {.name = "kind", .type = POLICY_STRING},
    {.name = "metadata", .type = POLICY_OBJECT},
    {.name = "rules", .type = POLICY_OBJECTS},
    {.name = "omitStages", .type = POLICY_STRINGS, .values = audit_stages},
    {.name = "omitManagedFields", .type = POLICY_BOOLEAN},
    {.name = "recordDenied", .type = POLICY_BOOLEAN},
    {.name = NULL},
};

static int check_policy_string(const struct policy_field *field, const json_t *value,
                               struct error *error)
{
    if (!json_is_string(value))
        return error_set(error, ERROR_INVALID, "%s: expected a string", field->name);
    if (field->values != NULL && audit_index(field->values, json_text(value)) < 0)
        return error_set(error, ERROR_INVALID, "%s: unknown value \"%.60s\"", field->name,
                         json_text(value));
    return 0;
}

static int check_policy_value(const struct policy_field *field, const json_t *value,
                              struct error *error)
{
    if (field->type == POLICY_STRING)
        return check_policy_string(field, value, error);
    if (field->type == POLICY_BOOLEAN  ? !json_is_boolean(value)
        : field->type == POLICY_OBJECT ? !json_is_object(value)
                                       : !json_is_array(value))
        return error_set(error, ERROR_INVALID, "%s: the value has the wrong type", field->name);
    JSON_ARRAY_FOREACH (item, value)
        if (field->type == POLICY_STRINGS && check_policy_string(field, item, error) < 0)
            return -1;
    return 0;
}

/* Checks the members of an object, but not those of the objects in its lists. A misspelled field is
 * an error, because the rule would otherwise match more than it should. */
static int check_policy_object(const struct policy_field *fields, json_t *object,
                               struct error *error)
{
    if (!json_is_object(object))
        return error_set(error, ERROR_INVALID, "expected an object");
    JSON_OBJECT_FOREACH (name, value, object) {
        const struct policy_field *field = fields;
        while (field->name != NULL && !string_equal(field->name, name))
            field++;
        if (field->name == NULL)
            return error_set(error, ERROR_INVALID, "unknown field \"%.60s\"", name);
        if (!json_is_null(value) && check_policy_value(field, value, error) < 0)
            return -1;
    }
    return 0;
}

static bool lists_any(const json_t *object, const char *name)
{
    return json_array_size(json_object_get(object, name)) > 0;
}

static int check_policy_rule(json_t *rule, struct error *error)
{
    if (check_policy_object(policy_rule_fields, rule, error) < 0)
        return -1;
    if (field_text(rule, "level")[0] == '\0')
        return error_set(error, ERROR_INVALID, "level: required");
    if (lists_any(rule, "nonResourceURLs") &&
        (lists_any(rule, "resources") || lists_any(rule, "namespaces")))
        return error_set(error, ERROR_INVALID,
                         "nonResourceURLs: cannot be combined with resources or namespaces");
    JSON_ARRAY_FOREACH (item, json_object_get(rule, "nonResourceURLs")) {
        const char *url = json_text(item), *star = strchr(url, '*');
        if ((url[0] != '/' && star != url) || (star != NULL && star[1] != '\0'))
            return error_set(error, ERROR_INVALID,
                             "nonResourceURLs: must begin with '/', and may only end with '*'");
    }
    JSON_ARRAY_FOREACH (item, json_object_get(rule, "resources")) {
        if (check_policy_object(group_resources_fields, item, error) < 0)
            return error_prefix(error, "resources");
        if (lists_any(item, "resourceNames") && !lists_any(item, "resources"))
            return error_set(error, ERROR_INVALID, "resources: resourceNames requires resources");
    }
    return 0;
}

static int check_audit_policy(json_t *policy, struct error *error)
{
    const json_t *rules = json_object_get(policy, "rules");
    if (!string_equal(field_text(policy, "apiVersion"), "audit.k8s.io/v1") ||
        !string_equal(field_text(policy, "kind"), "Policy"))
        return error_set(error, ERROR_INVALID, "expected one Policy of audit.k8s.io/v1");
    if (check_policy_object(policy_fields, policy, error) < 0)
        return -1;
    for (size_t i = 0; i < json_array_size(rules); i++)
        if (check_policy_rule(json_array_get(rules, i), error) < 0)
            return error_prefix(error, "rules[%zu]", i);
    return lists_any(policy, "rules") ? 0 : error_set(error, ERROR_INVALID, "rules: required");
}

json_t *audit_policy_parse(struct bytes text, struct error *error)
{
    struct model_documents documents;
    if (model_documents_parse(text.data, text.size_bytes, &MODEL_LIMITS_DEFAULT, &documents,
                              error) < 0)
        return NULL;
    json_auto_t *policy = documents.count == 1 ? json_incref(documents.items[0].json) : NULL;
    model_documents_fini(&documents);
    return check_audit_policy(policy, error) == 0 ? json_incref(policy) : NULL;
}

/* ---- Matching */

/* An empty list allows any value. */
static bool list_allows(const json_t *object, const char *name, const char *value)
{
    return !lists_any(object, name) || json_list_has(json_object_get(object, name), value);
}

/* A pattern is "*", or a resource with an optional subresource, either of which may be "*". */
static bool audit_pattern_matches(const char *pattern, const struct access_attrs *attrs)
{
    const size_t length = strcspn(pattern, "/");
    const char *subresource = pattern + length + (pattern[length] == '/');
    if (pattern[0] == '*' && length == 1)
        return pattern[1] == '\0' ||
               (subresource[0] != '\0' && string_equal(subresource, attrs->subresource));
    return strlen(attrs->resource) == length && memcmp(pattern, attrs->resource, length) == 0 &&
           (string_equal(subresource, "*") || string_equal(subresource, attrs->subresource));
}

static bool audit_resources_match(const json_t *rule, const struct access_attrs *attrs)
{
    JSON_ARRAY_FOREACH (item, json_object_get(rule, "resources")) {
        const char *group = field_text(item, "group");
        if ((!string_equal(group, attrs->group) && !string_equal(group, "*")) ||
            !list_allows(item, "resourceNames", attrs->name))
            continue;
        if (!lists_any(item, "resources"))
            return true;
        JSON_ARRAY_FOREACH (pattern, json_object_get(item, "resources"))
            if (audit_pattern_matches(json_text(pattern), attrs))
                return true;
    }
    return !lists_any(rule, "resources");
}

static bool audit_path_matches(const json_t *rule, const char *path)
{
    JSON_ARRAY_FOREACH (item, json_object_get(rule, "nonResourceURLs")) {
        const char *url = json_text(item);
        const size_t length = strcspn(url, "*");
        if (strncmp(url, path, length) == 0 && (url[length] == '*' || path[length] == '\0'))
            return true;
    }
    return false;
}

static bool audit_groups_match(const json_t *rule, const json_t *user)
{
    JSON_ARRAY_FOREACH (group, json_object_get(rule, "userGroups"))
        if (json_list_has(json_object_get(user, "groups"), json_text(group)))
            return true;
    return !lists_any(rule, "userGroups");
}

static bool audit_rule_matches(const json_t *rule, const json_t *user,
                               const struct access_attrs *attrs)
{
    if (!list_allows(rule, "users", field_text(user, "username")) ||
        !audit_groups_match(rule, user) || !list_allows(rule, "verbs", attrs->verb))
        return false;
    if (lists_any(rule, "namespaces") || lists_any(rule, "resources"))
        return attrs->path == NULL && list_allows(rule, "namespaces", attrs->namespace_name) &&
               audit_resources_match(rule, attrs);
    return !lists_any(rule, "nonResourceURLs") ||
           (attrs->path != NULL && audit_path_matches(rule, attrs->path));
}

/* Applies the options that both a policy and a rule can have. */
static void add_omissions(const json_t *object, struct audit_choice *choice)
{
    const json_t *omits_managed_fields = json_object_get(object, "omitManagedFields");
    JSON_ARRAY_FOREACH (stage, json_object_get(object, "omitStages"))
        choice->omitted_stages |= 1u << audit_index(audit_stages, json_text(stage));
    if (json_is_boolean(omits_managed_fields))
        choice->omits_managed_fields = json_is_true(omits_managed_fields);
}

struct audit_choice audit_policy_choose(const json_t *policy, const json_t *user,
                                        const struct access_attrs *attrs, bool is_denied)
{
    struct audit_choice choice = {.level = AUDIT_NONE};
    const json_t *rules = json_object_get(policy, "rules");
    size_t index = 0;
    while (index < json_array_size(rules) &&
           !audit_rule_matches(json_array_get(rules, index), user, attrs))
        index++;
    const json_t *rule = json_array_get(rules, index);
    add_omissions(policy, &choice);
    add_omissions(rule, &choice);
    if (rule != NULL)
        choice.level = (enum audit_level)audit_index(audit_levels, field_text(rule, "level"));
    if (choice.level == AUDIT_NONE && is_denied && field_true(policy, "recordDenied"))
        choice.level = AUDIT_METADATA;
    return choice;
}
