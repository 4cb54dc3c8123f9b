/* admissionregistration.k8s.io/v1 MutatingWebhookConfiguration and
 * ValidatingWebhookConfiguration. */
#include <string.h>

#include "base/json_text.h"
#include "matching.h"

#define WEBHOOKS_MAX 256 /* In one configuration. Large operators have about 60. */

static const struct model_schema_field rule[] = {MODEL_FIELDS_RULE};

static const struct model_schema_object schema_rule = {"RuleWithOperations", rule,
                                                       MODEL_COUNT(rule), model_check_rule};

static void check_review_versions(struct model_checker *checker, const json_t *list,
                                  const struct model_path *path)
{
    bool has_known = false;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *version = json_text(json_array_get(list, i));
        size_t first = 0;
        while (!json_equal(json_array_get(list, first), json_array_get(list, i)))
            first++;
        if (first < i)
            model_check_report(checker, MODEL_PATH_INDEX(path, i), MODEL_REASON_INVALID,
                               "duplicate version");
        has_known = has_known || strcmp(version, "v1") == 0 || strcmp(version, "v1beta1") == 0;
    }
    if (!has_known && list != NULL)
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must include at least one of v1, v1beta1");
}

static void check_webhook(struct model_checker *checker, json_t *webhook,
                          const struct model_path *path)
{
    const char *name = field_text(webhook, "name");
    if (strchr(name, '.') == strrchr(name, '.'))
        model_check_report(checker, MODEL_PATH_KEY(path, "name"), MODEL_REASON_INVALID,
                           "should be a domain with at least three segments separated by dots");
    check_review_versions(checker, json_object_get(webhook, "admissionReviewVersions"),
                          MODEL_PATH_KEY(path, "admissionReviewVersions"));
}

/* clang-format off */
#define CHOICE(name_, ...) \
    .name = (name_), .type = MODEL_TYPE_STRING, .values = (const char *const[]){__VA_ARGS__, NULL}
/* clang-format on */

static const struct model_schema_field webhook[] = {
    {.name = "name", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_SUBDOMAIN, .required = true},
    {.name = "clientConfig",
     .type = MODEL_TYPE_OBJECT,
     .object = &model_schema_webhook_client_config,
     .required = true,
     .if_missing = MODEL_CAUSES(MODEL_AS(REQUIRED))},
    {.name = "rules", .type = MODEL_TYPE_OBJECT, .shape = MODEL_SHAPE_LIST, .object = &schema_rule},
    {CHOICE("failurePolicy", "Fail", "Ignore"), .default_value = "Fail"},
    {CHOICE("matchPolicy", "Equivalent", "Exact"), .default_value = "Equivalent"},
    MODEL_FIELD_ADMISSION_SELECTOR("namespaceSelector"),
    MODEL_FIELD_ADMISSION_SELECTOR("objectSelector"),
    {CHOICE("sideEffects", "None", "NoneOnDryRun"), .required = true},
    {.name = "timeoutSeconds", .type = MODEL_TYPE_INT, .min = 1, .max = 30, .default_value = "10"},
    {.name = "admissionReviewVersions",
     .type = MODEL_TYPE_STRING,
     .shape = MODEL_SHAPE_LIST,
     .format = MODEL_FORMAT_LABEL_NAME,
     .items_max = 32,
     .is_checked_further = true,
     .required = true},
    MODEL_FIELD_MATCH_CONDITIONS,
    /* Last, because a validating webhook lacks it. */
    {CHOICE("reinvocationPolicy", "IfNeeded", "Never"), .default_value = "Never"},
};

static const struct model_schema_object schema_mutating_webhook = {
    "MutatingWebhook", webhook, MODEL_COUNT(webhook), check_webhook};
static const struct model_schema_object schema_validating_webhook = {
    "ValidatingWebhook", webhook, MODEL_COUNT(webhook) - 1, check_webhook};

static void check_configuration(struct model_checker *checker, json_t *object,
                                const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(path, "webhooks");
    const json_t *webhooks = json_object_get(object, "webhooks");
    struct cel_variable variables[MODEL_ADMISSION_VARIABLES_COUNT];
    struct cel_budget budget = {.cost_left = CEL_OBJECT_COST_MAX,
                                .steps_left = 5 * MODEL_CONDITIONS_STEPS_MAX};
    json_auto_t *schemas = model_admission_declare(NULL, variables);
    (void)schemas; /* `variables` points into it. */
    model_check_unique_names(checker, webhooks, at);
    for (size_t i = 0; i < json_array_size(webhooks); i++)
        model_check_match_conditions(
            checker, json_object_get(json_array_get(webhooks, i), "matchConditions"),
            MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "matchConditions"), variables,
            MODEL_COUNT(variables), &budget);
}

/* clang-format off */
#define FIELD_WEBHOOKS(schema_) \
    {.name = "webhooks", .type = MODEL_TYPE_OBJECT, .shape = MODEL_SHAPE_LIST, \
     .object = &(schema_), .items_max = WEBHOOKS_MAX, .merge_key = "name"}
/* clang-format on */

static const struct model_schema_field mutating[] = {MODEL_FIELDS_BEGIN,
                                                     FIELD_WEBHOOKS(schema_mutating_webhook)};
static const struct model_schema_field validating[] = {MODEL_FIELDS_BEGIN,
                                                       FIELD_WEBHOOKS(schema_validating_webhook)};

static const struct model_schema_object schema_mutating = {
    "MutatingWebhookConfiguration", mutating, MODEL_COUNT(mutating), check_configuration};
static const struct model_schema_object schema_validating = {
    "ValidatingWebhookConfiguration", validating, MODEL_COUNT(validating), check_configuration};

static void cell_webhooks(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%zu", json_array_size(json_object_get(object, "webhooks")));
}

static const struct model_column columns[] = {
    {"Webhooks", "integer", false, cell_webhooks, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_mutatingwebhookconfiguration = {
    .kind = MODEL_KIND_MUTATINGWEBHOOKCONFIGURATION,
    MODEL_GROUP_VERSION(MODEL_ADMISSION_GROUP, "v1"),
    .name = "MutatingWebhookConfiguration",
    .plural = "mutatingwebhookconfigurations",
    .singular = "mutatingwebhookconfiguration",
    .category = "api-extensions",
    .writable = true,
    .allows_plain_finalizers = true,
    .schema = &schema_mutating,
    MODEL_LIST(columns),
};

const struct model_kind_info model_kind_validatingwebhookconfiguration = {
    .kind = MODEL_KIND_VALIDATINGWEBHOOKCONFIGURATION,
    MODEL_GROUP_VERSION(MODEL_ADMISSION_GROUP, "v1"),
    .name = "ValidatingWebhookConfiguration",
    .plural = "validatingwebhookconfigurations",
    .singular = "validatingwebhookconfiguration",
    .category = "api-extensions",
    .writable = true,
    .allows_plain_finalizers = true,
    .schema = &schema_validating,
    MODEL_LIST(columns),
};
