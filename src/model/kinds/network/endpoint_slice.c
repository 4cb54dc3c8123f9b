/* discovery.k8s.io/v1 EndpointSlice: backends of the Service named by the label
 * kubernetes.io/service-name. Shoal generates the slices for pods, and users may write their
 * own. */
#include <string.h>

#include "base/json_text.h"
#include "base/text.h"
#include "model/decode/endpoints.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/formats.h"

static const char *const types[] = {"IPv4", "IPv6", "FQDN", NULL};

/* Only IPv4 slices are used. No other slice may contain anything that reads as an IPv4 address. */
static void check_address(struct model_checker *checker, const char *type, const char *text,
                          const struct model_path *path)
{
    struct address address;
    struct error ignored = ERROR_INIT;
    const bool is_ip = address_parse(text, 0, &address, &ignored) == 0;
    const bool wants_ipv4 = string_equal(type, "IPv4");
    if (string_equal(type, "FQDN")) {
        if (is_ip || strchr(text, '.') == NULL || !model_format_fits(MODEL_FORMAT_DNS_NAME, text))
            model_check_report(checker, path, MODEL_REASON_INVALID,
                               "must be a fully qualified domain name, such as db.example.org");
    } else if (is_ip && address_is_ipv4(&address) != wants_ipv4) {
        model_check_report(checker, path->parent, MODEL_REASON_INVALID,
                           "'%.*s' is not an %s address", MODEL_SHOWN_CHARS_MAX, text, type);
    } else {
        model_check_endpoint_address(checker, text, wants_ipv4, path);
    }
}

void model_check_endpoint(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    const char *type = json_string_value(model_check_raw_field(checker, "addressType"));
    const json_t *addresses = json_object_get(object, "addresses");
    const struct model_path *list = MODEL_PATH_KEY(path, "addresses");
    bool is_known = false;
    for (size_t i = 0; type != NULL && types[i] != NULL; i++)
        is_known = is_known || string_equal(type, types[i]);
    for (size_t i = 0; is_known && i < json_array_size(addresses); i++)
        check_address(checker, type, json_text(json_array_get(addresses, i)),
                      MODEL_PATH_INDEX(list, i));
    /* Further addresses have no defined meaning, and kube-proxy ignores them too. */
    if (json_array_size(addresses) > 1)
        model_check_dubious(checker, list, MODEL_REASON_TOO_MANY,
                            "only the first address is used; give each address its own endpoint");
}

void model_check_discovery_endpoint_port(struct model_checker *checker, json_t *object,
                                         const struct model_path *path)
{
    int64_t number = field_number(object, "port", 0);
    if (number < 1 || number > UINT16_MAX)
        model_check_dubious(checker, MODEL_PATH_KEY(path, "port"), MODEL_REASON_INVALID,
                            "must be between 1 and 65535 to receive traffic");
}

/* Kubernetes accepts a slice that no Service uses, because other programs may read it. */
void model_check_endpoint_slice(struct model_checker *checker, json_t *object,
                                const struct model_path *path)
{
    const char *type = model_json_text(object, "addressType");
    const json_t *labels = json_object_get(json_object_get(object, "metadata"), "labels");
    if (!model_check_is_manifest(checker))
        return;
    if (type != NULL && !string_equal(type, "IPv4"))
        model_check_report(checker, MODEL_PATH_KEY(path, "addressType"), MODEL_REASON_NOT_SUPPORTED,
                           "must be IPv4%s",
                           string_equal(type, "FQDN")
                               ? "; for a DNS name, create a Service of type ExternalName"
                               : "; Services do not support IPv6");
    if (json_object_get(labels, MODEL_LABEL_SERVICE_NAME) == NULL &&
        model_check_has_no_errors(checker))
        model_check_warn(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "labels"),
                         "the label %s is missing, so the slice belongs to no Service",
                         MODEL_LABEL_SERVICE_NAME);
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    model_check_fixed(checker, before, after, "addressType", MODEL_REASON_INVALID,
                      "create a new slice with another name");
}

/* Maximum items shown in a cell, as in kubectl. */
#define SHOWN_MAX 3

static void fill_ports(const json_t *object, struct model_cell *cell)
{
    const json_t *ports = json_object_get(object, "ports");
    size_t count = json_array_size(ports);
    for (size_t i = 0; i < count && i < SHOWN_MAX; i++)
        buf_printf(&cell->text, "%s%lld", i > 0 ? "," : "",
                   (long long)field_number(json_array_get(ports, i), "port", 0));
    if (count == 0)
        buf_append_text(&cell->text, "<unset>");
    if (count > SHOWN_MAX)
        buf_printf(&cell->text, " + %zu more...", count - SHOWN_MAX);
}

static void fill_endpoints(const json_t *object, struct model_cell *cell)
{
    const json_t *endpoints = json_object_get(object, "endpoints");
    size_t count = json_array_size(endpoints);
    for (size_t i = 0; i < count && i < SHOWN_MAX; i++) {
        const json_t *addresses = json_object_get(json_array_get(endpoints, i), "addresses");
        const char *address = json_string_value(json_array_get(addresses, 0));
        buf_printf(&cell->text, "%s%s", i > 0 ? "," : "", string_or_empty(address));
    }
    if (count == 0)
        buf_append_text(&cell->text, "<unset>");
    if (count > SHOWN_MAX)
        buf_printf(&cell->text, " + %zu more...", count - SHOWN_MAX);
}

static const struct model_column columns[] = {
    {"AddressType", "string", false, NULL, "addressType"},
    {"Ports", "string", false, fill_ports, NULL},
    {"Endpoints", "string", false, fill_endpoints, NULL},
    MODEL_COLUMN_AGE,
};

const struct model_kind_info model_kind_endpointslice = {
    .kind = MODEL_KIND_ENDPOINTSLICE,
    MODEL_GROUP_VERSION("discovery.k8s.io", "v1"),
    .name = "EndpointSlice",
    .plural = "endpointslices",
    .singular = "endpointslice",
    .namespaced = true,
    .writable = true,
    .schema = &model_schema_endpoint_slice,
    .check_update = check_update,
    MODEL_LIST(columns),
};
