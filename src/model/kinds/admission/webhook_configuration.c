/* admissionregistration.k8s.io/v1 MutatingWebhookConfiguration and
 * ValidatingWebhookConfiguration. */
#include <string.h>

#include "base/array.h"
#include "base/json_text.h"
#include "base/text.h"
#include "src/model/kinds/admission/matching.h"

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
        has_known = has_known || STRING_IS_ONE_OF(version, "v1", "v1beta1");
    }
    if (!has_known && list != NULL)
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must include at least one of v1, v1beta1");
}

void model_check_webhook(struct model_checker *checker, json_t *webhook,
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
/* clang-format on */

void model_check_mutating_webhook_configuration(struct model_checker *checker, json_t *object,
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
            ARRAY_LENGTH(variables), &budget);
}

/* clang-format off */
/* clang-format on */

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
    .schema = &model_schema_mutating_webhook_configuration,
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
    .schema = &model_schema_validating_webhook_configuration,
    MODEL_LIST(columns),
};
