/* core/v1 Endpoints: the backends of the Service with the same name. They are derived from pods if
 * the Service has a selector, and written by users otherwise. */
#include "model/decode/endpoints.h"
#include "base/json_foreach.h"
#include "src/model/kinds/common.h"

void model_check_endpoint_address_fields(struct model_checker *checker, json_t *object,
                                         const struct model_path *path)
{
    model_check_endpoint_address(checker, field_text(object, "ip"), true,
                                 MODEL_PATH_KEY(path, "ip"));
}

void model_check_endpoint_subset(struct model_checker *checker, json_t *object,
                                 const struct model_path *path)
{
    const json_t *ports = json_object_get(object, "ports");
    const struct model_path *list = MODEL_PATH_KEY(path, "ports");
    if (json_object_get(object, "addresses") == NULL &&
        json_object_get(object, "notReadyAddresses") == NULL)
        model_check_ratcheted(checker, path, MODEL_REASON_REQUIRED,
                              "must have addresses or notReadyAddresses");
    for (size_t i = 0; json_array_size(ports) > 1 && i < json_array_size(ports); i++)
        if (json_object_get(json_array_get(ports, i), "name") == NULL)
            model_check_ratcheted(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(list, i), "name"),
                                  MODEL_REASON_REQUIRED,
                                  "is required when there are several ports");
}

/* Maximum endpoints shown in a cell, as in kubectl. */
#define SHOWN_MAX 3

static void fill_endpoints(const json_t *object, struct model_cell *cell)
{
    size_t count = 0;
    JSON_ARRAY_FOREACH (subset, json_object_get(object, "subsets")) {
        const json_t *addresses = json_object_get(subset, "addresses");
        const json_t *ports = json_object_get(subset, "ports");
        size_t ports_count = json_array_size(ports);
        for (size_t j = 0; j < json_array_size(addresses) * (ports_count > 0 ? ports_count : 1);
             j++) {
            const json_t *address =
                json_array_get(addresses, ports_count > 0 ? j / ports_count : j);
            if (count++ >= SHOWN_MAX)
                continue;
            buf_printf(&cell->text, "%s%s", count > 1 ? "," : "", field_text(address, "ip"));
            if (ports_count > 0)
                buf_printf(
                    &cell->text, ":%lld",
                    (long long)field_number(json_array_get(ports, j % ports_count), "port", 0));
        }
    }
    if (count > SHOWN_MAX)
        buf_printf(&cell->text, " + %zu more...", count - SHOWN_MAX);
}

static const struct model_column columns[] = {
    {"Endpoints", "string", false, fill_endpoints, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_endpoints = {
    .kind = MODEL_KIND_ENDPOINTS,
    MODEL_CORE_V1,
    .name = "Endpoints",
    .plural = "endpoints",
    .singular = "endpoints",
    .short_name = "ep",
    .namespaced = true,
    .writable = true,
    .schema = &model_schema_endpoints,
    MODEL_LIST(columns),
};
