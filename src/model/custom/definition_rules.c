/* The cross-field validation of a CustomResourceDefinition. Follows kube-apiserver, including the
 * paths at which it reports errors. */
#include "src/model/custom/definition_rules.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "src/model/custom/structural.h"
#include "src/model/validation/formats.h"

#define REPORT(checker, path, reason, ...)                                                         \
    model_check_report((checker), (path), MODEL_REASON_##reason, __VA_ARGS__)
#define AT(path, name) MODEL_PATH_KEY((path), (name))

#define APPROVAL "api-approved.kubernetes.io"
#define LABEL "at most 63 letters, digits and '-', starting with a letter and not ending with '-'"
#define WARNING_CHARS_MAX 256

/* ---- Names */

/* Returns NULL if the name is too long for a label. */
static const char *lowercase(const char *name, char text[static MODEL_NAMESPACE_CHARS_MAX + 1])
{
    if (strlen(name) > MODEL_NAMESPACE_CHARS_MAX)
        return NULL;
    for (size_t i = 0; i <= strlen(name); i++)
        text[i] = name[i] >= 'A' && name[i] <= 'Z' ? (char)(name[i] | 0x20) : name[i];
    return text;
}

/* RFC 1035. `name` may be NULL. */
static bool is_label(const char *name)
{
    return name != NULL && !is_digit(name[0]) && model_format_fits(MODEL_FORMAT_LABEL_NAME, name);
}

static void check_label(struct model_checker *checker, const char *name,
                        const struct model_path *path)
{
    if (!is_label(name))
        REPORT(checker, path, INVALID, "must be in lowercase, and " LABEL);
}

static void check_names(struct model_checker *checker, json_t *names, const struct model_path *path)
{
    static const char *const single[] = {"plural", "singular", "kind", "listKind"};
    static const char *const lists[] = {"shortNames", "categories"};
    char text[MODEL_NAMESPACE_CHARS_MAX + 1];
    const char *kind = field_text(names, "kind");
    if (kind[0] != '\0' && json_object_get(names, "singular") == NULL)
        model_json_put(names, "singular", json_string(lowercase(kind, text) ? text : kind));
    if (kind[0] != '\0' && json_object_get(names, "listKind") == NULL)
        model_json_put(names, "listKind", json_sprintf("%sList", kind));
    for (size_t i = 0; i < ARRAY_LENGTH(single); i++) {
        const char *name = field_text(names, single[i]);
        if (name[0] == '\0')
            REPORT(checker, AT(path, single[i]), REQUIRED, "is required");
        else if (i < 2)
            check_label(checker, name, AT(path, single[i]));
        else if (!is_label(lowercase(name, text)))
            REPORT(checker, AT(path, single[i]), INVALID, "must be " LABEL);
    }
    for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
        for (size_t at = 0; at < json_array_size(json_object_get(names, lists[i])); at++)
            check_label(checker, json_text(json_array_get(json_object_get(names, lists[i]), at)),
                        MODEL_PATH_INDEX(AT(path, lists[i]), at));
    if (kind[0] != '\0' && string_equal(kind, field_text(names, "listKind")))
        REPORT(checker, AT(path, "listKind"), INVALID, "must differ from kind");
}

static bool is_in_domain(const char *group, const char *domain)
{
    const size_t length = strlen(group), domain_length = strlen(domain);
    return length >= domain_length && string_equal(group + length - domain_length, domain) &&
           (length == domain_length || group[length - domain_length - 1] == '.');
}

static void check_group(struct model_checker *checker, const json_t *object,
                        const struct model_path *root)
{
    const struct model_path *path = AT(AT(root, "spec"), "group");
    const struct model_path *approval_path =
        MODEL_PATH_MAP_KEY(AT(AT(root, "metadata"), "annotations"), APPROVAL);
    const char *group = field_text(object, "spec.group");
    const char *approval = schema_text(field_at(object, "metadata.annotations"), APPROVAL);
    buf_auto_t name = BUF_INIT;
    buf_printf(&name, "%s.%s", field_text(object, "spec.names.plural"), group);
    if (!string_equal(buf_text(&name), field_text(object, "metadata.name")))
        REPORT(checker, AT(AT(root, "metadata"), "name"), INVALID,
               "must be spec.names.plural+\".\"+spec.group");
    if (group[0] == '\0')
        REPORT(checker, path, REQUIRED, "is required");
    else if (!model_format_fits(MODEL_FORMAT_SUBDOMAIN, group) || strchr(group, '.') == NULL)
        REPORT(checker, path, INVALID, "must be a domain with at least one dot");
    else if (!model_group_is_custom(group))
        REPORT(checker, path, FORBIDDEN, "has built-in resources; use another group");
    if (!is_in_domain(group, "k8s.io") && !is_in_domain(group, "kubernetes.io"))
        return;
    if (approval[0] == '\0')
        REPORT(checker, approval_path, REQUIRED, "is required in the groups of Kubernetes");
    else if (!string_has_prefix(approval, "unapproved") && strstr(approval, "://") == NULL)
        REPORT(checker, approval_path, INVALID, "must be a URL, or start with \"unapproved\"");
}

/* ---- The parts of a version */

struct part {
    struct model_checker *checker;
    const json_t *version;
    json_t *value;
    const struct model_path *path;
    struct structural_budget *budget; /* Shared by all versions. */
};

static void check_schema(const struct part *part)
{
    json_t *schema = json_object_get(part->value, "openAPIV3Schema");
    if (json_is_object(schema))
        structural_check(part->checker, schema,
                         field_at(part->version, "subresources.status") != NULL,
                         AT(part->path, "openAPIV3Schema"), part->budget);
}

static void check_subresources(const struct part *part)
{
    static const struct {
        const char *name, *prefix;
    } paths[] = {{"specReplicasPath", ".spec."}, {"statusReplicasPath", ".status."}};
    const json_t *scale = json_object_get(part->value, "scale");
    const char *selector = field_text(scale, "labelSelectorPath");
    for (size_t i = 0; i < ARRAY_LENGTH(paths) && scale != NULL; i++) {
        const struct model_path *at = AT(AT(part->path, "scale"), paths[i].name);
        if (json_object_get(scale, paths[i].name) == NULL)
            REPORT(part->checker, at, REQUIRED, "is required");
        else if (!string_has_prefix(field_text(scale, paths[i].name), paths[i].prefix))
            REPORT(part->checker, at, INVALID, "must start with %s", paths[i].prefix);
    }
    if (selector[0] != '\0' && !string_has_prefix(selector, ".spec.") &&
        !string_has_prefix(selector, ".status."))
        REPORT(part->checker, AT(AT(part->path, "scale"), "labelSelectorPath"), INVALID,
               "must start with .spec. or .status.");
}

static void check_columns(const struct part *part)
{
    static const char *const types[] = {"boolean", "date", "integer", "number", "string", NULL};
    static const char *const formats[] = {"",      "byte",  "date",  "date-time", "double",
                                          "float", "int32", "int64", "password",  NULL};
    struct model_checker *checker = part->checker;
    for (size_t i = 0; i < json_array_size(part->value); i++) {
        const json_t *column = json_array_get(part->value, i);
        const struct model_path *at = MODEL_PATH_INDEX(part->path, i);
        const char *type = field_text(column, "type"), *path = field_text(column, "jsonPath");
        const char *path_name = model_check_is_manifest(checker) ? "jsonPath" : "JSONPath";
        if (json_object_get(column, "name") == NULL)
            REPORT(checker, AT(at, "name"), REQUIRED, "is required");
        if (!string_in_list(type, types))
            model_check_report(checker, AT(at, "type"),
                               type[0] != '\0' ? MODEL_REASON_INVALID : MODEL_REASON_REQUIRED,
                               "must be boolean, date, integer, number or string");
        if (!string_in_list(field_text(column, "format"), formats))
            REPORT(checker, AT(at, "format"), INVALID,
                   "must be byte, date, date-time, double, float, int32, int64 or password");
        if (path[0] != '.')
            model_check_report(checker, AT(at, path_name),
                               path[0] != '\0' ? MODEL_REASON_INVALID : MODEL_REASON_REQUIRED,
                               "must be a JSON path that starts with a dot");
    }
}

/* Returns the type of the field at a path such as ".spec.color", or "". */
static const char *type_at(const json_t *schema, const char *path)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    for (size_t length = 0; *path == '.'; path += 1 + length) {
        length = strcspn(path + 1, ".");
        TEXT_FORMAT(name, "%.*s", (int)length, path + 1);
        schema = schema_member(schema, name);
    }
    return *path == '\0' ? schema_text(schema, "type") : "";
}

static void check_selectable(const struct part *part)
{
    static const char *const types[] = {"boolean", "integer", "string", NULL};
    const json_t *schema = field_at(part->version, "schema.openAPIV3Schema");
    for (size_t i = 0; i < json_array_size(part->value); i++) {
        const json_t *field = json_array_get(part->value, i);
        const char *path = field_text(field, "jsonPath");
        const struct model_path *at = AT(MODEL_PATH_INDEX(part->path, i), "jsonPath");
        if (path[0] == '\0')
            REPORT(part->checker, at, REQUIRED, "is required");
        else if (string_has_prefix(path, ".metadata") ||
                 !string_in_list(type_at(schema, path), types))
            REPORT(part->checker, at, INVALID,
                   "must point to a string, boolean or integer in the schema, outside of metadata");
        else if (field_find(part->value, "jsonPath", path) != field)
            REPORT(part->checker, at, DUPLICATE, "is listed twice");
    }
    if (json_array_size(part->value) > MODEL_SELECTABLE_MAX)
        REPORT(part->checker, part->path, TOO_MANY, "must have at most %d items",
               MODEL_SELECTABLE_MAX);
}

/* If all versions have the same value, kube-apiserver reports its errors under `shared_name`. */
static const struct {
    const char *name, *shared_name;
    void (*check)(const struct part *part);
} parts[] = {
    {"schema", "validation", check_schema},
    {"subresources", "subresources", check_subresources},
    {"additionalPrinterColumns", "additionalPrinterColumns", check_columns},
    {"selectableFields", "selectableFields", check_selectable},
};

static void check_parts(struct model_checker *checker, const json_t *versions,
                        const struct model_path *path)
{
    struct structural_budget budget = {STRUCTURAL_STEPS_MAX, CEL_REQUEST_BUDGET};
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++) {
        const json_t *first = json_object_get(json_array_get(versions, 0), parts[i].name);
        bool is_shared = !model_check_is_manifest(checker);
        for (size_t at = 1; at < json_array_size(versions) && is_shared; at++)
            is_shared =
                json_equal(first, json_object_get(json_array_get(versions, at), parts[i].name));
        for (size_t at = 0; at < (is_shared ? 1 : json_array_size(versions)); at++) {
            const json_t *version = json_array_get(versions, at);
            parts[i].check(&(struct part){
                checker, version, json_object_get(version, parts[i].name),
                is_shared ? AT(path, parts[i].shared_name)
                          : AT(MODEL_PATH_INDEX(AT(path, "versions"), at), parts[i].name),
                &budget});
        }
    }
}

/* ---- Versions */

static void check_version(struct model_checker *checker, const json_t *version,
                          const struct model_path *path)
{
    const struct model_path *schema_path = AT(AT(path, "schema"), "openAPIV3Schema");
    json_t *schema = field_at(version, "schema.openAPIV3Schema");
    const char *warning = field_text(version, "deprecationWarning");
    bool is_printable = strlen(warning) <= WARNING_CHARS_MAX;
    for (const char *at = warning; *at != '\0'; at++)
        is_printable = is_printable && (uint8_t)*at >= ' ' && *at != '\x7f';
    check_label(checker, field_text(version, "name"), AT(path, "name"));
    if (warning[0] != '\0' && (!is_printable || !field_true(version, "deprecated")))
        REPORT(checker, AT(path, "deprecationWarning"), INVALID,
               "must be at most %d printable characters, in a deprecated version",
               WARNING_CHARS_MAX);
    if (schema == NULL)
        REPORT(checker, schema_path, REQUIRED, "is required");
    else
        structural_decode(checker, schema, schema_path);
}

static void check_versions(struct model_checker *checker, const json_t *versions,
                           const struct model_path *path)
{
    const struct model_path *list_path = AT(path, "versions");
    const char *first = field_text(json_array_get(versions, 0), "name");
    size_t stored_count = 0;
    bool has_duplicates = false;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *version = json_array_get(versions, i);
        const json_t *same = field_find(versions, "name", field_text(version, "name"));
        check_version(checker, version, MODEL_PATH_INDEX(list_path, i));
        stored_count += field_true(version, "storage");
        has_duplicates = has_duplicates || (same != NULL && same != version);
    }
    if (has_duplicates)
        REPORT(checker, list_path, INVALID, "must contain unique version names");
    if (stored_count != 1)
        REPORT(checker, list_path, INVALID,
               "must have exactly one version marked as storage version");
    /* kube-apiserver also reports the fields that it derives from these. */
    if (!model_check_is_manifest(checker) && first[0] != '\0' && !is_label(first))
        check_label(checker, first, AT(path, "version"));
    if (!model_check_is_manifest(checker) && stored_count != 1)
        REPORT(checker, AT(AT(path->parent, "status"), "storedVersions"), INVALID,
               "must have the storage version");
    check_parts(checker, versions, path);
}

static bool converts_by_webhook(const json_t *spec)
{
    return string_equal(field_text(spec, "conversion.strategy"), "Webhook");
}

static void check_review_versions(struct model_checker *checker, const json_t *names,
                                  const struct model_path *path)
{
    static const char *const known[] = {"v1", "v1beta1", NULL};
    bool has_known = false;
    for (size_t i = 0; i < json_array_size(names); i++) {
        const json_t *name = json_array_get(names, i);
        size_t first = 0;
        while (!json_equal(json_array_get(names, first), name))
            first++;
        if (first < i)
            REPORT(checker, MODEL_PATH_INDEX(path, i), INVALID, "is listed twice");
        else
            check_label(checker, json_text(name), MODEL_PATH_INDEX(path, i));
        has_known = has_known || string_in_list(json_text(name), known);
    }
    if (!has_known)
        REPORT(checker, path, INVALID, "must include v1 or v1beta1");
}

static void check_conversion(struct model_checker *checker, const json_t *spec,
                             const struct model_path *path)
{
    const json_t *config = field_at(spec, "conversion.webhook.clientConfig");
    const json_t *versions = field_at(spec, "conversion.webhook.conversionReviewVersions");
    const struct model_path *config_path = AT(path, "webhookClientConfig");
    const struct model_path *versions_path = AT(path, "conversionReviewVersions");
    const char *url = field_text(config, "url");
    if (!converts_by_webhook(spec)) {
        if (config != NULL)
            REPORT(checker, config_path, FORBIDDEN, "requires the strategy Webhook");
        if (versions != NULL)
            REPORT(checker, versions_path, FORBIDDEN, "requires the strategy Webhook");
        return;
    }
    if ((url[0] != '\0') == (json_object_get(config, "service") != NULL))
        REPORT(checker, config_path, REQUIRED, "exactly one of url and service is required");
    else if (url[0] != '\0' && !string_has_prefix(url, "https://"))
        REPORT(checker, AT(config_path, "url"), INVALID, "must start with https://");
    if (versions == NULL)
        REPORT(checker, versions_path, REQUIRED, "is required");
    else
        check_review_versions(checker, versions, versions_path);
}

void definition_check(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    static const char *const scopes[] = {"Cluster", "Namespaced", NULL};
    const json_t *spec = json_object_get(object, "spec");
    const struct model_path *at = AT(path, "spec");
    const char *scope = field_text(spec, "scope");
    check_group(checker, object, path);
    if (!string_in_list(scope, scopes))
        model_check_report(checker, AT(at, "scope"),
                           scope[0] != '\0' ? MODEL_REASON_NOT_SUPPORTED : MODEL_REASON_REQUIRED,
                           "must be Cluster or Namespaced");
    if (field_true(spec, "preserveUnknownFields"))
        REPORT(checker, AT(at, "preserveUnknownFields"), INVALID,
               "cannot be true; set " X_PRESERVE " in the schema instead");
    check_names(checker, json_object_get(spec, "names"), AT(at, "names"));
    check_versions(checker, json_object_get(spec, "versions"), at);
    check_conversion(checker, spec, AT(at, "conversion"));
}
