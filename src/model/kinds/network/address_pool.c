/* shoal.dev/v1 AddressPool: floating addresses for Ingresses, the API and LoadBalancer Services. */
#include "model/decode/address_pool.h"

#include "base/array.h"
#include "base/json/list.h"
#include "base/json_text.h"
#include "src/model/kinds/common.h"

/* Returns true if hosts on a LAN can have all of these addresses. */
static bool is_usable(struct number_range range)
{
    const struct number_range excluded[] = {
        ranges_of_subnet(0x00000000, 8),  /* "This network" */
        ranges_of_subnet(0x7f000000, 8),  /* Loopback */
        ranges_of_subnet(0xa9fe0000, 16), /* Link-local, with the metadata services of clouds */
        ranges_of_subnet(0xe0000000, 3),  /* Multicast and reserved */
    };
    for (size_t i = 0; i < ARRAY_LENGTH(excluded); i++)
        if (range.first <= excluded[i].last && excluded[i].first <= range.last)
            return false;
    return true;
}

static void check_range(struct model_checker *checker, const json_t *value, bool is_single,
                        const struct model_path *path)
{
    struct number_range range;
    const char *text = json_text(value);
    if (!json_is_string(value))
        return;
    if (is_single && model_ipv4_parse(text) == 0)
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must be an IPv4 address, such as 192.0.2.10");
    else if (!model_ipv4_range_parse(text, &range))
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must be at most %d IPv4 addresses, written like 192.0.2.20, "
                           "192.0.2.20-192.0.2.29 or 192.0.2.32/28",
                           MODEL_POOL_ADDRESSES_MAX);
    else if (!is_usable(range))
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must be in a subnet of the nodes, and not a loopback, link-local or "
                           "multicast address");
}

void model_check_address_pool_spec(struct model_checker *checker, json_t *spec,
                                   const struct model_path *path)
{
    const json_t *ingress = json_object_get(spec, "ingress"), *api = json_object_get(spec, "api");
    const json_t *ranges = json_object_get(spec, "addresses");
    const struct model_path *list = MODEL_PATH_KEY(path, "addresses");
    check_range(checker, ingress, true, MODEL_PATH_KEY(path, "ingress"));
    check_range(checker, api, true, MODEL_PATH_KEY(path, "api"));
    for (size_t i = 0; i < json_array_size(ranges); i++)
        check_range(checker, json_array_get(ranges, i), false, MODEL_PATH_INDEX(list, i));
    if (ingress == NULL && api == NULL && ranges == NULL && model_check_has_no_errors(checker))
        model_check_report(checker, list, MODEL_REASON_REQUIRED,
                           "is required unless ingress or api is set");
}

static void fill_ranges(const json_t *object, struct model_cell *cell)
{
    const json_t *list = field_at(object, "spec.addresses");
    json_list_join(list, NULL, ",", &cell->text);
}

static void fill_holders(const json_t *object, struct model_cell *cell)
{
    const json_t *list = field_at(object, "status.addresses");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *node = field_text(json_array_get(list, i), "node");
        buf_printf(&cell->text, "%s%s=%s", i > 0 ? "," : "",
                   field_text(json_array_get(list, i), "ip"), node[0] != '\0' ? node : "<none>");
    }
}

static const struct model_column columns[] = {
    {"Ingress", "string", false, NULL, "spec.ingress"}, {"API", "string", false, NULL, "spec.api"},
    {"Addresses", "string", false, fill_ranges, NULL},  MODEL_COLUMN_AGE,
    {"Holders", "string", true, fill_holders, NULL},
};

const struct model_kind_info model_kind_addresspool = {
    .kind = MODEL_KIND_ADDRESSPOOL,
    MODEL_GROUP_VERSION("shoal.dev", "v1"),
    .name = "AddressPool",
    .plural = "addresspools",
    .singular = "addresspool",
    .writable = true,
    .apply_priority = 1, /* Apply an AddressPool before the Services that use it. */
    .schema = &model_schema_address_pool,
    MODEL_LIST(columns),
};
