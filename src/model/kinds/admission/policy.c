/* admissionregistration.k8s.io/v1 ValidatingAdmissionPolicy and its binding. */
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/json_text.h"
#include "model/admission/policy.h"
#include "src/model/admission/policy_programs.h"
#include "src/model/kinds/admission/matching.h"
#include "src/model/validation/formats.h"

#define REPORT(path, name, reason, ...)                                                            \
    model_check_report(checker, MODEL_PATH_KEY((path), (name)), MODEL_REASON_##reason, __VA_ARGS__)

/* clang-format off */
/* clang-format on */

/* Reports each item of `list` that equals an earlier one, or whose member `key` does. */
static void check_distinct(struct model_checker *checker, const json_t *list, const char *key,
                           const struct model_path *path)
{
    json_auto_t *seen = model_json_require(json_object());
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *item = json_array_get(list, i);
        const struct model_path *at = MODEL_PATH_INDEX(path, i);
        const char *text = key != NULL ? field_text(item, key) : json_text(item);
        if (json_object_get(seen, text) != NULL)
            model_check_report(checker, key != NULL ? MODEL_PATH_KEY(at, key) : at,
                               MODEL_REASON_DUPLICATE, "'%s' is listed more than once", text);
        model_json_put(seen, text, json_true());
    }
}

/* ---- MatchResources */

void model_check_named_rule_with_operations(struct model_checker *checker, json_t *rule,
                                            const struct model_path *path)
{
    check_distinct(checker, json_object_get(rule, "resourceNames"), NULL,
                   MODEL_PATH_KEY(path, "resourceNames"));
    model_check_rule(checker, rule, path);
}

/* ---- The policy */

static bool is_word(const char *text, const char *others)
{
    bool fits = text[0] != '\0' && !is_digit(text[0]);
    for (; *text != '\0'; text++)
        fits = fits && (is_digit(*text) || ((*text | 0x20) >= 'a' && (*text | 0x20) <= 'z') ||
                        strchr(others, *text) != NULL);
    return fits;
}

void model_check_param_kind(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    const char *api_version = field_text(object, "apiVersion"), *slash = strchr(api_version, '/');
    const char *version = slash != NULL ? slash + 1 : api_version;
    buf_auto_t group = BUF_INIT;
    buf_append(&group, api_version, slash != NULL ? (size_t)(slash - api_version) : 0);
    if (is_digit(version[0]) || !model_format_fits(MODEL_FORMAT_LABEL_NAME, version) ||
        (group.size_bytes > 0 && !model_format_fits(MODEL_FORMAT_SUBDOMAIN, buf_text(&group))))
        REPORT(path, "apiVersion", INVALID, "must be a version such as v1 or example.com/v1");
    if (!is_word(field_text(object, "kind"), "-"))
        REPORT(path, "kind", INVALID, "must be letters, digits and '-', starting with a letter");
}

void model_check_validation(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    const char *message = field_text(object, "message");
    const struct bytes line = cel_trim(message);
    if (message[0] != '\0' &&
        (line.size_bytes == 0 || strcspn((const char *)line.data, "\r\n") < line.size_bytes))
        REPORT(path, "message", INVALID, "must be one line that is not blank");
}

static void check_variable_names(struct model_checker *checker, const json_t *list,
                                 const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *name = field_text(json_array_get(list, i), "name");
        if (name[0] != '\0' && (!is_word(name, "_") || cel_is_reserved(bytes_of_string(name))))
            REPORT(MODEL_PATH_INDEX(path, i), "name", INVALID, "must be a valid CEL identifier");
    }
}

void model_check_validating_admission_policy_spec(struct model_checker *checker, json_t *spec,
                                                  const struct model_path *path)
{
    const json_t *annotations = json_object_get(spec, "auditAnnotations");
    struct cel_budget budget = CEL_REQUEST_BUDGET;
    struct policy_programs programs;
    if (json_object_get(spec, "matchConstraints") != NULL &&
        json_array_size(field_at(spec, "matchConstraints.resourceRules")) == 0)
        REPORT(MODEL_PATH_KEY(path, "matchConstraints"), "resourceRules", REQUIRED, "is required");
    if (json_array_size(annotations) + json_array_size(field_at(spec, "validations")) == 0) {
        REPORT(path, "validations", REQUIRED, "is required unless auditAnnotations is set");
        REPORT(path, "auditAnnotations", REQUIRED, "is required unless validations is set");
    }
    check_distinct(checker, annotations, "key", MODEL_PATH_KEY(path, "auditAnnotations"));
    check_variable_names(checker, json_object_get(spec, "variables"),
                         MODEL_PATH_KEY(path, "variables"));
    policy_programs_init(&programs, spec, NULL);
    model_check_match_conditions(checker, json_object_get(spec, "matchConditions"),
                                 MODEL_PATH_KEY(path, "matchConditions"), programs.variables,
                                 POLICY_BASE_VARIABLES_COUNT, &budget);
    policy_programs_compile(&programs, &budget, checker, path);
    policy_programs_fini(&programs);
}

static void cell_validations(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%zu", json_array_size(field_at(object, "spec.validations")));
}

static void cell_param_kind(const json_t *object, struct model_cell *cell)
{
    const json_t *kind = field_at(object, "spec.paramKind");
    if (kind == NULL)
        buf_append_text(&cell->text, "<unset>");
    else
        buf_printf(&cell->text, "%s/%s", field_text(kind, "apiVersion"), field_text(kind, "kind"));
}

static const struct model_column policy_columns[] = {
    {"Validations", "integer", false, cell_validations, NULL},
    {"ParamKind", "string", false, cell_param_kind, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_validatingadmissionpolicy = {
    .kind = MODEL_KIND_VALIDATINGADMISSIONPOLICY,
    MODEL_GROUP_VERSION(MODEL_ADMISSION_GROUP, "v1"),
    .name = "ValidatingAdmissionPolicy",
    .plural = "validatingadmissionpolicies",
    .singular = "validatingadmissionpolicy",
    .category = "api-extensions",
    .writable = true,
    .allows_plain_finalizers = true,
    .schema = &model_schema_validating_admission_policy,
    .columns = policy_columns,
    .columns_count = ARRAY_LENGTH(policy_columns),
};

/* ---- The binding */

void model_check_param_ref(struct model_checker *checker, json_t *object,
                           const struct model_path *path)
{
    const bool has_name = field_text(object, "name")[0] != '\0';
    const bool has_selector = json_object_get(object, "selector") != NULL;
    if (has_name && has_selector) {
        REPORT(path, "name", FORBIDDEN, "cannot be set together with selector");
        REPORT(path, "selector", FORBIDDEN, "cannot be set together with name");
    } else if (!has_name && !has_selector) {
        model_check_report(checker, path, MODEL_REASON_REQUIRED, "must have a name or a selector");
    }
}

void model_check_validating_admission_policy_binding_spec(struct model_checker *checker,
                                                          json_t *spec,
                                                          const struct model_path *path)
{
    const json_t *actions = json_object_get(spec, "validationActions");
    check_distinct(checker, actions, NULL, MODEL_PATH_KEY(path, "validationActions"));
    if (model_binding_has_action(spec, "Deny") && model_binding_has_action(spec, "Warn"))
        REPORT(path, "validationActions", INVALID, "must not contain both Deny and Warn");
}

static void cell_param_ref(const json_t *object, struct model_cell *cell)
{
    const json_t *ref = field_at(object, "spec.paramRef");
    const char *namespace_name = field_text(ref, "namespace");
    if (ref == NULL)
        buf_append_text(&cell->text, "<unset>");
    else if (json_object_get(ref, "name") != NULL)
        buf_printf(&cell->text, "%s/%s", namespace_name[0] != '\0' ? namespace_name : "*",
                   field_text(ref, "name"));
    else
        model_cell_pairs(field_at(ref, "selector.matchLabels"), cell);
}

static const struct model_column binding_columns[] = {
    {"PolicyName", "string", false, NULL, "spec.policyName"},
    {"ParamRef", "string", false, cell_param_ref, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_validatingadmissionpolicybinding = {
    .kind = MODEL_KIND_VALIDATINGADMISSIONPOLICYBINDING,
    MODEL_GROUP_VERSION(MODEL_ADMISSION_GROUP, "v1"),
    .name = "ValidatingAdmissionPolicyBinding",
    .plural = "validatingadmissionpolicybindings",
    .singular = "validatingadmissionpolicybinding",
    .category = "api-extensions",
    .writable = true,
    .allows_plain_finalizers = true,
    .schema = &model_schema_validating_admission_policy_binding,
    .columns = binding_columns,
    .columns_count = ARRAY_LENGTH(binding_columns),
};
