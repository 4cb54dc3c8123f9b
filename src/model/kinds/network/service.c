/* core/v1 Service: a stable address and DNS name for the pods that match its selector. */
#include <string.h>

#include "base/address.h"
#include "base/array.h"
#include "base/integer.h"
#include "base/json/list.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/decode/service.h"
#include "model/decode/service_range.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/foreign_annotations.h"

/* ---- cross-field validation */

#define NEEDS_NODE_PORTS "is allowed only when type is NodePort or LoadBalancer"

static bool is(const json_t *object, const char *key, const char *value)
{
    const char *text = model_json_text(object, key);
    return text != NULL && string_equal(text, value);
}

static bool has_node_ports(const json_t *spec)
{
    return is(spec, "type", "NodePort") || is(spec, "type", "LoadBalancer");
}

void model_check_service_port(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    const json_t *port = json_object_get(object, "port");
    if (json_object_get(object, "targetPort") == NULL && json_is_integer(port))
        model_json_put(object, "targetPort", json_integer(json_integer_value(port)));
}

/* Reports a name, port or nodePort that an earlier port already uses. */
static void check_unique(struct model_checker *checker, const json_t *ports, size_t index,
                         const struct model_path *path)
{
    static const char *const fields[] = {"name", "port", "nodePort"};
    const json_t *port = json_array_get(ports, index);
    for (size_t field = 0; field < ARRAY_LENGTH(fields); field++) {
        const json_t *value = json_object_get(port, fields[field]);
        for (size_t i = 0; value != NULL && i < index; i++) {
            const json_t *other = json_array_get(ports, i);
            if (!json_equal(value, json_object_get(other, fields[field])) ||
                (field > 0 && !json_equal(json_object_get(port, "protocol"),
                                          json_object_get(other, "protocol"))))
                continue;
            /* Kubernetes reports a duplicate port at the item, because the protocol counts too. */
            const struct model_path *item = MODEL_PATH_INDEX(path, index);
            bool blames_item =
                string_equal(fields[field], "port") && !model_check_is_manifest(checker);
            model_check_report(checker, blames_item ? item : MODEL_PATH_KEY(item, fields[field]),
                               MODEL_REASON_DUPLICATE, "is already used by ports[%zu]", i);
            break;
        }
    }
}

static void check_ports(struct model_checker *checker, const json_t *spec,
                        const struct model_path *path)
{
    const json_t *ports = json_object_get(spec, "ports");
    size_t count = json_array_size(ports);
    for (size_t i = 0; i < count; i++) {
        const struct model_path *list = MODEL_PATH_KEY(path, "ports");
        const json_t *port = json_array_get(ports, i);
        if (count > 1 && json_object_get(port, "name") == NULL)
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(list, i), "name"),
                               MODEL_REASON_REQUIRED, "is required when there are several ports");
        const json_t *node_port = json_object_get(port, "nodePort");
        if (node_port != NULL && json_integer_value(node_port) < MODEL_NODE_PORT_MIN)
            model_check_report(
                checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(list, i), "nodePort"),
                MODEL_REASON_INVALID, "must be between %d and %d, not %" JSON_INTEGER_FORMAT,
                MODEL_NODE_PORT_MIN, MODEL_NODE_PORT_MAX, json_integer_value(node_port));
        if (node_port != NULL &&
            (is(spec, "type", "ClusterIP") || is(spec, "type", "ExternalName")))
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(list, i), "nodePort"),
                               MODEL_REASON_FORBIDDEN, NEEDS_NODE_PORTS);
        check_unique(checker, ports, i, list);
    }
}

static void check_address(struct model_checker *checker, const json_t *spec,
                          const struct model_path *path)
{
    const char *text = model_json_text(spec, "clusterIP");
    struct address address;
    struct error ignored = ERROR_INIT;
    if (text == NULL)
        return;
    if (string_equal(text, "None")) {
        if (!is(spec, "type", "ClusterIP"))
            model_check_report_as(checker, MODEL_CAUSES(MODEL_AT("clusterIPs[0]", INVALID, NULL)),
                                  MODEL_PATH_KEY(path, "clusterIP"), MODEL_REASON_INVALID,
                                  "can be None only when type is ClusterIP");
        return;
    }
    bool is_address = address_parse(text, 0, &address, &ignored) == 0 && address.port == 0;
    /* The API knows the cluster's range and checks it. */
    bool fits = is_address && address_is_ipv4(&address) &&
                model_service_range_may_contain(load_be32(address.ip + 12));
    if (is(spec, "type", "ExternalName"))
        model_check_report_as(checker, MODEL_CAUSES(MODEL_AT("clusterIPs", FORBIDDEN, NULL)),
                              MODEL_PATH_KEY(path, "clusterIP"), MODEL_REASON_FORBIDDEN,
                              "is not allowed when type is ExternalName");
    else if (!fits)
        model_check_report_as(
            checker,
            MODEL_CAUSES(MODEL_AT(is_address ? "clusterIPs" : "clusterIPs[0]", INVALID, NULL)),
            MODEL_PATH_KEY(path, "clusterIP"), MODEL_REASON_INVALID,
            "'%.*s' must be None or an address in the Service range; omit it to "
            "allocate one automatically",
            MODEL_SHOWN_CHARS_MAX, text);
}

/* Validates clusterIPs and ipFamilies, then drops them as redundant. They are accepted because
 * exported manifests contain them. */
static void check_families(struct model_checker *checker, json_t *spec,
                           const struct model_path *path)
{
    const json_t *addresses = json_object_get(spec, "clusterIPs");
    const json_t *families = json_object_get(spec, "ipFamilies");
    const char *family = json_string_value(json_array_get(families, 0));
    if (family != NULL && !string_equal(family, "IPv4"))
        model_check_report(checker, MODEL_PATH_KEY(path, "ipFamilies"), MODEL_REASON_NOT_SUPPORTED,
                           "must start with IPv4; Services do not support IPv6");
    if (json_array_size(addresses) > 0 && json_object_get(spec, "clusterIP") == NULL)
        model_json_put(spec, "clusterIP", json_incref(json_array_get(addresses, 0)));
    if (json_array_size(addresses) > 0 &&
        !json_equal(json_array_get(addresses, 0), json_object_get(spec, "clusterIP")))
        model_check_report(checker, MODEL_PATH_KEY(path, "clusterIPs"), MODEL_REASON_INVALID,
                           "the first item must equal clusterIP");
    /* The API restores clusterIPs when the Service is read. */
    json_object_del(spec, "clusterIPs");
    json_object_del(spec, "ipFamilies");
}

void model_check_service_spec(struct model_checker *checker, json_t *object,
                              const struct model_path *path)
{
    bool external = is(object, "type", "ExternalName");
    bool named = json_object_get(object, "externalName") != NULL;
    if (external && !named)
        model_check_report(checker, MODEL_PATH_KEY(path, "externalName"), MODEL_REASON_REQUIRED,
                           "is required when type is ExternalName");
    if (!external && named)
        model_check_report(checker, MODEL_PATH_KEY(path, "externalName"), MODEL_REASON_FORBIDDEN,
                           "is allowed only when type is ExternalName");
    if (!has_node_ports(object) && json_object_get(object, "externalTrafficPolicy") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(path, "externalTrafficPolicy"),
                           MODEL_REASON_INVALID, NEEDS_NODE_PORTS);
    if (has_node_ports(object) && json_object_get(object, "externalTrafficPolicy") == NULL)
        model_json_put(object, "externalTrafficPolicy", json_string("Cluster"));
    if (!external && json_object_get(object, "internalTrafficPolicy") == NULL)
        model_json_put(object, "internalTrafficPolicy", json_string("Cluster"));
    check_families(checker, object, path);
    check_address(checker, object, path);
    check_ports(checker, object, path);
    if (json_object_get(object, "loadBalancerIP") != NULL && !is(object, "type", "LoadBalancer"))
        model_check_warn(checker, MODEL_PATH_KEY(path, "loadBalancerIP"),
                         "ignored: the type is not LoadBalancer");
}

static void check_source_ranges(struct model_checker *checker, const json_t *object,
                                const struct model_path *path)
{
    const bool is_field = json_array_size(field_at(object, "spec.loadBalancerSourceRanges")) > 0;
    /* Kubernetes' causes have the name of the Go field. */
    const char *name =
        model_check_is_manifest(checker) ? "loadBalancerSourceRanges" : "LoadBalancerSourceRanges";
    const struct model_path *field = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "spec"), name);
    const struct model_path *annotation =
        MODEL_PATH_MAP_KEY(MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "annotations"),
                           MODEL_ANNOTATION_SOURCE_RANGES);
    const struct model_path *at = is_field ? field : annotation;
    KUBE_LOCAL_TREE(service, service, object);
    json_auto_t *ranges = model_service_source_ranges(service);
    const size_t count = json_array_size(ranges);
    size_t ipv6_count = 0;
    if (!is(json_object_get(object, "spec"), "type", "LoadBalancer") &&
        (is_field || json_object_get(field_at(object, "metadata.annotations"),
                                     MODEL_ANNOTATION_SOURCE_RANGES) != NULL))
        model_check_report(checker, at, MODEL_REASON_FORBIDDEN,
                           "is allowed only when type is LoadBalancer");
    if (count > MODEL_SOURCE_RANGES_MAX && !is_field)
        model_check_report(checker, at, MODEL_REASON_INVALID, "must have at most %d ranges",
                           MODEL_SOURCE_RANGES_MAX);
    for (size_t i = 0; i < count; i++) {
        const char *text = json_text(json_array_get(ranges, i));
        const struct model_path *item = MODEL_PATH_INDEX(field, i);
        if (model_subnet_is_ipv6(text))
            ipv6_count++;
        else if (!model_subnet_parse(text, &(struct model_subnet){0, 0}))
            model_check_report(checker, is_field ? item : at, MODEL_REASON_INVALID,
                               "'%.*s' must be a CIDR, such as 192.0.2.0/24", MODEL_SHOWN_CHARS_MAX,
                               text);
    }
    if (count > 0 && ipv6_count == count)
        model_check_warn(checker, at, "has no IPv4 range, so it blocks all clients");
}

void model_check_service(struct model_checker *checker, json_t *object,
                         const struct model_path *path)
{
    const json_t *spec = json_object_get(object, "spec");
    const struct model_path *at = MODEL_PATH_KEY(path, "spec");
    bool has_address = !is(spec, "type", "ExternalName") && !is(spec, "clusterIP", "None");
    bool all_ports = model_service_wants_all_ports(object);
    if (all_ports && (!has_address || json_object_size(json_object_get(spec, "selector")) == 0)) {
        model_check_warn(checker, at,
                         MODEL_ANNOTATION_ALL_PORTS " is ignored: it requires a selector and a "
                                                    "cluster IP");
        all_ports = false;
    }
    if (json_array_size(json_object_get(spec, "ports")) == 0 && has_address &&
        (!all_ports || has_node_ports(spec)) && model_check_has_no_errors(checker))
        model_check_report(checker, MODEL_PATH_KEY(at, "ports"), MODEL_REASON_REQUIRED,
                           "is required, for example [{port: 80}]");
    check_source_ranges(checker, object, path);
    model_check_foreign_annotations(checker, object, false, path);
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    const json_t *was = json_object_get(before, "spec"), *now = json_object_get(after, "spec");
    if (!is(was, "type", "ExternalName") && !is(now, "type", "ExternalName") &&
        !string_equal(field_text(was, "clusterIP"), field_text(now, "clusterIP")))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec.clusterIPs[0]"),
                           MODEL_REASON_INVALID,
                           "field is immutable; delete the Service first or use another name");
}

/* ---- Columns */

static void fill_address(const json_t *object, struct model_cell *cell)
{
    buf_append_text(&cell->text, field_text(object, "spec.clusterIP"));
}

static void fill_external(const json_t *object, struct model_cell *cell)
{
    const json_t *list = field_at(object, "status.loadBalancer.ingress");
    buf_append_text(&cell->text, field_text(object, "spec.externalName"));
    json_list_join(list, "ip", ",", &cell->text);
    if (cell->text.size_bytes == 0 && is(json_object_get(object, "spec"), "type", "LoadBalancer"))
        buf_append_text(&cell->text, "<pending>");
}

static void fill_ports(const json_t *object, struct model_cell *cell)
{
    const json_t *ports = field_at(object, "spec.ports");
    for (size_t i = 0; i < json_array_size(ports); i++) {
        const json_t *item = json_array_get(ports, i);
        long long node_port = field_number(item, "nodePort", 0);
        buf_printf(&cell->text, "%s%lld", i > 0 ? "," : "",
                   (long long)field_number(item, "port", 0));
        if (node_port != 0)
            buf_printf(&cell->text, ":%lld", node_port);
        buf_printf(&cell->text, "/%s", field_text(item, "protocol"));
    }
}

static void fill_selector(const json_t *object, struct model_cell *cell)
{
    model_cell_pairs(field_at(object, "spec.selector"), cell);
}

static const struct model_column columns[] = {
    {"Type", "string", false, NULL, "spec.type"},
    {"Cluster-IP", "string", false, fill_address, NULL},
    {"External-IP", "string", false, fill_external, NULL},
    {"Port(s)", "string", false, fill_ports, NULL},
    MODEL_COLUMN_AGE,
    {"Selector", "string", true, fill_selector, NULL},
};

static const char *const selectable[] = {"spec.clusterIP", "spec.type", NULL};

const struct model_kind_info model_kind_service = {
    .kind = MODEL_KIND_SERVICE,
    MODEL_CORE_V1,
    .name = "Service",
    .plural = "services",
    .singular = "service",
    .short_name = "svc",
    .category = "all",
    .namespaced = true,
    .keeps_replaced = model_keeps_small,
    .writable = true,
    .name_is_label = true,
    .routes_to_pods = true,
    .schema = &model_schema_service,
    .check_update = check_update,
    MODEL_LIST(columns),
    .selectable = selectable,
};
