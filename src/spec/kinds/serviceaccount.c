/* core/v1 ServiceAccount: the identity that pods use with the API. */
#include "base/podrules.h"
#include "common.h"

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "secrets",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &spec_schema_object_reference,
     .merge_key = "name"},
    {.name = "imagePullSecrets",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &spec_schema_local_reference,
     .items_max = POD_PULL_SECRETS_MAX},
    {.name = "automountServiceAccountToken", .type = SPEC_TYPE_BOOL, .keep_zero = true},
};

static const struct spec_schema_object schema = {"ServiceAccount", fields, SPEC_COUNT(fields),
                                                 NULL};

static void fill_secrets(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    buf_printf(&cell->text, "%zu", json_array_size(json_object_get(object, "secrets")));
}

static const struct spec_column columns[] = {
    {"Secrets", "integer", false, fill_secrets, NULL},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_serviceaccount = {
    .kind = SPEC_KIND_SERVICEACCOUNT,
    .group = "",
    .version = "v1",
    .api_version = "v1",
    .name = "ServiceAccount",
    .plural = "serviceaccounts",
    .singular = "serviceaccount",
    .short_name = "sa",
    .namespaced = true,
    .writable = true,
    .schema = &schema,
    SPEC_LIST(columns),
};
