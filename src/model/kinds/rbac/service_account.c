/* core/v1 ServiceAccount: the identity that pods use with the API. */
#include "base/pod_rules.h"
#include "src/model/kinds/common.h"

static void fill_secrets(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%zu", json_array_size(json_object_get(object, "secrets")));
}

static const struct model_column columns[] = {
    {"Secrets", "string/integer", false, fill_secrets, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_serviceaccount = {
    .kind = MODEL_KIND_SERVICEACCOUNT,
    MODEL_CORE_V1,
    .name = "ServiceAccount",
    .plural = "serviceaccounts",
    .singular = "serviceaccount",
    .short_name = "sa",
    .namespaced = true,
    .writable = true,
    .apply_priority = 1, /* Apply a ServiceAccount before its token Secret. */
    .schema = &model_schema_service_account,
    MODEL_LIST(columns),
};
