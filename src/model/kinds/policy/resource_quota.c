/* core/v1 ResourceQuota: limits the total resources of a namespace (model/admission/quota.h). */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/admission/quota.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/formats.h"

void model_check_scoped_resource_selector_requirement(struct model_checker *checker, json_t *object,
                                                      const struct model_path *path)
{
    const char *operator = field_text(object, "operator");
    bool valued = STRING_IS_ONE_OF(operator, "In", "NotIn");
    if (valued && !string_equal(field_text(object, "scopeName"), "PriorityClass"))
        model_check_report(checker, MODEL_PATH_KEY(path, "operator"), MODEL_REASON_INVALID,
                           "must be Exists for a scope other than PriorityClass");
    else if (valued != (json_array_size(json_object_get(object, "values")) > 0) &&
             model_check_has_no_errors(checker))
        model_check_report(checker, MODEL_PATH_KEY(path, "values"),
                           valued ? MODEL_REASON_REQUIRED : MODEL_REASON_INVALID,
                           valued ? "is required when operator is In or NotIn"
                                  : "must be empty when operator is Exists or DoesNotExist");
}

void model_check_resource_quota_spec(struct model_checker *checker, json_t *object,
                                     const struct model_path *path)
{
    JSON_OBJECT_FOREACH (resource, amount, json_object_get(object, "hard")) {
        const struct model_path *at = MODEL_PATH_MAP_KEY(MODEL_PATH_KEY(path, "hard"), resource);
        if (model_quota_counts(resource))
            continue;
        if (string_has_prefix(resource, "count/") &&
            model_format_fits(MODEL_FORMAT_QUALIFIED, resource))
            model_check_dubious(checker, at, MODEL_REASON_NOT_SUPPORTED,
                                "counts a resource that is not served");
        else
            model_check_report_as(checker, MODEL_CAUSES(MODEL_AS(INVALID)), at,
                                  MODEL_REASON_NOT_SUPPORTED,
                                  "is not a supported quota resource; examples are requests.cpu, "
                                  "limits.memory, pods, services and count/deployments.apps");
    }
}

/* Shows usage and limits, such as "pods: 2/10, requests.cpu: 1/4". */
static void fill(const json_t *object, bool limits, struct model_cell *cell)
{
    const json_t *used = field_at(object, "status.used");
    JSON_OBJECT_FOREACH (resource, hard, field_at(object, "spec.hard")) {
        const char *amount = json_string_value(json_object_get(used, resource));
        if ((string_has_prefix(resource, "limits.")) == limits)
            buf_printf(&cell->text, "%s%s: %s/%s", cell->text.size_bytes > 0 ? ", " : "", resource,
                       amount != NULL ? amount : "?", json_text(hard));
    }
}

static void fill_requests(const json_t *object, struct model_cell *cell)
{
    fill(object, false, cell);
}

static void fill_limits(const json_t *object, struct model_cell *cell)
{
    fill(object, true, cell);
}

static const struct model_column columns[] = {
    {"Request", "string/blank", false, fill_requests, NULL},
    {"Limit", "string/blank", false, fill_limits, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_resourcequota = {
    .kind = MODEL_KIND_RESOURCEQUOTA,
    MODEL_CORE_V1,
    .name = "ResourceQuota",
    .plural = "resourcequotas",
    .singular = "resourcequota",
    .short_name = "quota",
    .namespaced = true,
    .writable = true,
    .schema = &model_schema_resource_quota,
    MODEL_LIST(columns),
};
