/* policy/v1 PodDisruptionBudget: limits how many pods may be evicted during node maintenance
 * (model/decode/disruption_budget.h). */
#include <stdlib.h>

#include "base/array.h"
#include "base/json_text.h"
#include "src/model/kinds/common.h"

void model_check_pod_disruption_budget_spec(struct model_checker *checker, json_t *object,
                                            const struct model_path *path)
{
    static const char *const names[] = {"minAvailable", "maxUnavailable"};
    size_t given_count = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        const json_t *share = json_object_get(object, names[i]);
        given_count += share != NULL;
        if (json_is_string(share) && strtol(json_text(share), NULL, 10) > 100)
            model_check_report(checker, MODEL_PATH_KEY(path, names[i]), MODEL_REASON_INVALID,
                               "must not be more than 100%%");
    }
    if (given_count == 2)
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "cannot have both minAvailable and maxUnavailable");
    else if (given_count == 0)
        model_check_dubious(checker, path, MODEL_REASON_REQUIRED,
                            "must have minAvailable or maxUnavailable, such as maxUnavailable: 1");
}

static void fill(const json_t *share, struct model_cell *cell)
{
    if (json_is_integer(share))
        buf_printf(&cell->text, "%" JSON_INTEGER_FORMAT, json_integer_value(share));
    else
        buf_append_text(&cell->text, json_is_string(share) ? json_text(share) : "N/A");
}

static void fill_available(const json_t *object, struct model_cell *cell)
{
    fill(field_at(object, "spec.minAvailable"), cell);
}

static void fill_unavailable(const json_t *object, struct model_cell *cell)
{
    fill(field_at(object, "spec.maxUnavailable"), cell);
}

static const struct model_column columns[] = {
    {"Min Available", "string", false, fill_available, NULL},
    {"Max Unavailable", "string", false, fill_unavailable, NULL},
    {"Allowed Disruptions", "integer", false, NULL, "status.disruptionsAllowed"},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_poddisruptionbudget = {
    .kind = MODEL_KIND_PODDISRUPTIONBUDGET,
    MODEL_GROUP_VERSION("policy", "v1"),
    .name = "PodDisruptionBudget",
    .plural = "poddisruptionbudgets",
    .singular = "poddisruptionbudget",
    .short_name = "pdb",
    .namespaced = true,
    .writable = true,
    .name_is_segment = true,
    .allows_plain_finalizers = true,
    .schema = &model_schema_pod_disruption_budget,
    MODEL_LIST(columns),
};
