/* core/v1 Endpoints: the backends of the Service with the same name. They are derived from pods if
 * the Service has a selector, and written by users otherwise. */
#include "spec/endpoints.h"
#include "common.h"

/* ---- schema */

static void check_address(struct spec_checker *checker, json_t *object,
                          const struct spec_path *path)
{
    spec_check_endpoint_address(checker, json_object_get(object, "ip"), SPEC_PATH_KEY(path, "ip"));
}

static const struct spec_schema_field address_fields[] = {
    {.name = "ip", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_IP, .required = true},
    {.name = "targetRef", .type = SPEC_TYPE_OBJECT, .object = &spec_schema_object_reference},
    {.name = "hostname", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME},
    {.name = "nodeName", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN},
};
static const struct spec_schema_object schema_address = {"EndpointAddress", address_fields,
                                                         SPEC_COUNT(address_fields), check_address};

static const struct spec_schema_field port[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME},
    {.name = "port", .type = SPEC_TYPE_INT, .min = 1, .max = 65535, .required = true},
    {.name = "protocol",
     .type = SPEC_TYPE_STRING,
     .values = spec_protocol_names,
     .fallback = "TCP"},
    {.name = "appProtocol", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_QUALIFIED},
};
static const struct spec_schema_object schema_port = {"EndpointPort", port, SPEC_COUNT(port), NULL};

#define ADDRESSES(name_)                                                                           \
    {                                                                                              \
        .name = (name_), .type = SPEC_TYPE_OBJECT, .shape = SPEC_SHAPE_LIST,                       \
        .object = &schema_address, .items_max = SPEC_ENDPOINTS_MAX                                 \
    }

static const struct spec_schema_field subset_fields[] = {
    ADDRESSES("addresses"),
    ADDRESSES("notReadyAddresses"),
    {.name = "ports",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_port,
     .items_max = SPEC_SERVICE_PORTS_MAX},
};
static const struct spec_schema_object schema_subset = {"EndpointSubset", subset_fields,
                                                        SPEC_COUNT(subset_fields), NULL};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "subsets",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_subset,
     .items_max = SPEC_ENDPOINT_GROUPS_MAX},
};
static const struct spec_schema_object schema = {"Endpoints", fields, SPEC_COUNT(fields), NULL};

/* ---- columns */

/* The number that kubectl shows. */
#define SHOWN_MAX 3

static void fill_endpoints(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    const json_t *subsets = json_object_get(object, "subsets");
    size_t count = 0;
    (void)now_wall_ms;
    for (size_t i = 0; i < json_array_size(subsets); i++) {
        const json_t *subset = json_array_get(subsets, i);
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

static const struct spec_column columns[] = {
    {"Endpoints", "string", false, fill_endpoints, NULL},
    SPEC_COLUMN_AGE,
};

const struct spec_kind_info spec_kind_endpoints = {
    .kind = SPEC_KIND_ENDPOINTS,
    .group = "",
    .version = "v1",
    .api_version = "v1",
    .name = "Endpoints",
    .plural = "endpoints",
    .singular = "endpoints",
    .short_name = "ep",
    .namespaced = true,
    .writable = true,
    .schema = &schema,
    SPEC_LIST(columns),
};
