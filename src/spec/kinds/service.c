/* core/v1 Service: a stable address and DNS name for the pods that match its selector. */
#include <stdio.h>
#include <string.h>

#include "../foreign_annotations.h"
#include "../names.h"
#include "base/address.h"
#include "common.h"
#include "spec/service.h"

/* ---- cross-field validation */

static bool is(const json_t *object, const char *key, const char *value)
{
    const char *text = spec_json_text(object, key);
    return text != NULL && strcmp(text, value) == 0;
}

static bool has_node_ports(const json_t *spec)
{
    return is(spec, "type", "NodePort") || is(spec, "type", "LoadBalancer");
}

static void check_port(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const json_t *port = json_object_get(object, "port");
    (void)checker;
    (void)path;
    if (json_object_get(object, "targetPort") == NULL && json_is_integer(port))
        spec_json_put(object, "targetPort", json_integer(json_integer_value(port)));
}

/* Reports a name, port or nodePort that an earlier port already uses. */
static void check_unique(struct spec_checker *checker, const json_t *ports, size_t index,
                         const struct spec_path *path)
{
    static const char *const fields[] = {"name", "port", "nodePort"};
    const json_t *port = json_array_get(ports, index);
    for (size_t field = 0; field < SPEC_COUNT(fields); field++) {
        const json_t *value = json_object_get(port, fields[field]);
        for (size_t i = 0; value != NULL && i < index; i++) {
            const json_t *other = json_array_get(ports, i);
            if (!json_equal(value, json_object_get(other, fields[field])) ||
                (field > 0 && !json_equal(json_object_get(port, "protocol"),
                                          json_object_get(other, "protocol"))))
                continue;
            spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_INDEX(path, index), fields[field]),
                              SPEC_REASON_DUPLICATE, "is already used by ports[%zu]", i);
            break;
        }
    }
}

static void check_ports(struct spec_checker *checker, const json_t *spec,
                        const struct spec_path *path)
{
    const json_t *ports = json_object_get(spec, "ports");
    size_t count = json_array_size(ports);
    if (count == 0 && !is(spec, "type", "ExternalName") && !is(spec, "clusterIP", "None") &&
        spec_check_clean(checker))
        spec_check_report(checker, SPEC_PATH_KEY(path, "ports"), SPEC_REASON_REQUIRED,
                          "is required, for example [{port: 80}]");
    for (size_t i = 0; i < count; i++) {
        const struct spec_path *list = SPEC_PATH_KEY(path, "ports");
        const json_t *port = json_array_get(ports, i);
        if (count > 1 && json_object_get(port, "name") == NULL)
            spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_INDEX(list, i), "name"),
                              SPEC_REASON_REQUIRED, "is required when there are several ports");
        const json_t *node_port = json_object_get(port, "nodePort");
        if (node_port != NULL && json_integer_value(node_port) < SPEC_NODE_PORT_MIN)
            spec_check_report(
                checker, SPEC_PATH_KEY(SPEC_PATH_INDEX(list, i), "nodePort"), SPEC_REASON_INVALID,
                "must be between %d and %d, not %" JSON_INTEGER_FORMAT, SPEC_NODE_PORT_MIN,
                SPEC_NODE_PORT_MAX, json_integer_value(node_port));
        if (node_port != NULL && !has_node_ports(spec))
            spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_INDEX(list, i), "nodePort"),
                              SPEC_REASON_FORBIDDEN,
                              "is allowed only when type is NodePort or LoadBalancer");
        check_unique(checker, ports, i, list);
    }
}

static void check_address(struct spec_checker *checker, const json_t *spec,
                          const struct spec_path *path)
{
    const char *text = spec_json_text(spec, "clusterIP");
    struct address address;
    struct error ignored = ERROR_INIT;
    if (text == NULL)
        return;
    if (strcmp(text, "None") == 0) {
        if (!is(spec, "type", "ClusterIP"))
            spec_check_report(checker, SPEC_PATH_KEY(path, "clusterIP"), SPEC_REASON_INVALID,
                              "can be None only when type is ClusterIP");
        return;
    }
    bool fits = address_parse(text, 0, &address, &ignored) == 0 && address_is_ipv4(&address) &&
                address.port == 0 && address.ip[12] == 10 && (address.ip[13] & 0xf0) == 96;
    if (is(spec, "type", "ExternalName"))
        spec_check_report(checker, SPEC_PATH_KEY(path, "clusterIP"), SPEC_REASON_FORBIDDEN,
                          "is not allowed when type is ExternalName");
    else if (!fits)
        spec_check_report(checker, SPEC_PATH_KEY(path, "clusterIP"), SPEC_REASON_INVALID,
                          "'%.*s' must be None or an address in 10.96.0.0/12; omit it to allocate "
                          "one automatically",
                          SPEC_SHOWN_CHARS_MAX, text);
}

/* Validates and drops clusterIPs and ipFamilies, which exported manifests contain but which repeat
 * other fields. */
static void check_families(struct spec_checker *checker, json_t *spec, const struct spec_path *path)
{
    const json_t *addresses = json_object_get(spec, "clusterIPs");
    const json_t *families = json_object_get(spec, "ipFamilies");
    const char *family = json_string_value(json_array_get(families, 0));
    if (family != NULL && strcmp(family, "IPv4") != 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "ipFamilies"), SPEC_REASON_NOT_SUPPORTED,
                          "must start with IPv4; Services do not support IPv6");
    if (json_array_size(addresses) > 0 && json_object_get(spec, "clusterIP") == NULL)
        spec_json_put(spec, "clusterIP", json_incref(json_array_get(addresses, 0)));
    if (json_array_size(addresses) > 0 &&
        !json_equal(json_array_get(addresses, 0), json_object_get(spec, "clusterIP")))
        spec_check_report(checker, SPEC_PATH_KEY(path, "clusterIPs"), SPEC_REASON_INVALID,
                          "the first item must equal clusterIP");
    (void)json_object_del(spec, "clusterIPs"); /* The API adds it back on reads. */
    (void)json_object_del(spec, "ipFamilies");
}

static void check_spec(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    bool external = is(object, "type", "ExternalName");
    bool named = json_object_get(object, "externalName") != NULL;
    if (external && !named)
        spec_check_report(checker, SPEC_PATH_KEY(path, "externalName"), SPEC_REASON_REQUIRED,
                          "is required when type is ExternalName");
    if (!external && named)
        spec_check_report(checker, SPEC_PATH_KEY(path, "externalName"), SPEC_REASON_FORBIDDEN,
                          "is allowed only when type is ExternalName");
    if (!has_node_ports(object) && json_object_get(object, "externalTrafficPolicy") != NULL)
        spec_check_report(checker, SPEC_PATH_KEY(path, "externalTrafficPolicy"),
                          SPEC_REASON_FORBIDDEN,
                          "is allowed only when type is NodePort or LoadBalancer");
    if (has_node_ports(object) && json_object_get(object, "externalTrafficPolicy") == NULL)
        spec_json_put(object, "externalTrafficPolicy", json_string("Cluster"));
    if (!external && json_object_get(object, "internalTrafficPolicy") == NULL)
        spec_json_put(object, "internalTrafficPolicy", json_string("Cluster"));
    check_families(checker, object, path);
    check_address(checker, object, path);
    check_ports(checker, object, path);
}

static void check(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    spec_check_foreign_annotations(checker, object, false, path);
}

static void check_update(struct spec_checker *checker, json_t *before, json_t *after)
{
    const json_t *was = json_object_get(before, "spec"), *now = json_object_get(after, "spec");
    if (!is(was, "type", "ExternalName") && !is(now, "type", "ExternalName"))
        spec_check_unchanged(checker, before, after, "clusterIP",
                             "delete the Service first or use another name");
}

/* ---- schema */

static const char *const protocols[] = {"TCP", "UDP", "SCTP", NULL};
static const char *const types[] = {"ClusterIP", "NodePort", "LoadBalancer", "ExternalName", NULL};
static const char *const affinities[] = {"None", "ClientIP", NULL};
static const char *const policies[] = {"Cluster", "Local", NULL};
static const char *const families[] = {"IPv4", "IPv6", NULL};

static const struct spec_schema_field port[] = {
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME},
    {.name = "protocol", .type = SPEC_TYPE_STRING, .values = protocols, .fallback = "TCP"},
    {.name = "port", .type = SPEC_TYPE_INT, .min = 1, .max = 65535, .required = true},
    {.name = "targetPort", .type = SPEC_TYPE_INT_OR_STRING, .format = SPEC_FORMAT_PORT},
    {.name = "nodePort",
     .type = SPEC_TYPE_INT,
     .min = 0, /* 0 means any; `check_ports` checks the minimum. */
     .max = SPEC_NODE_PORT_MAX},
    {.name = "appProtocol", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_QUALIFIED},
};

static const struct spec_schema_object schema_port = {"ServicePort", port, SPEC_COUNT(port),
                                                      check_port};

#define OWN_ADDRESSES "a Service's external addresses are always the node addresses"

static const struct spec_schema_field service_spec[] = {
    {.name = "ports",
     .type = SPEC_TYPE_OBJECT,
     .shape = SPEC_SHAPE_LIST,
     .object = &schema_port,
     .items_max = SPEC_SERVICE_PORTS_MAX,
     .merge_key = "port"},
    {.name = "selector",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_MAP,
     .key_format = SPEC_FORMAT_QUALIFIED,
     .format = SPEC_FORMAT_LABEL_VALUE},
    {.name = "clusterIP", .type = SPEC_TYPE_STRING},
    {.name = "type", .type = SPEC_TYPE_STRING, .values = types, .fallback = "ClusterIP"},
    {.name = "externalIPs",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .reason = OWN_ADDRESSES "; use type LoadBalancer or NodePort"},
    {.name = "sessionAffinity", .type = SPEC_TYPE_STRING, .values = affinities, .fallback = "None"},
    {.name = "loadBalancerIP",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_IGNORED,
     .reason = OWN_ADDRESSES},
    {.name = "loadBalancerSourceRanges",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .support = SPEC_REFUSED,
     .reason = "clients cannot be filtered by address"},
    {.name = "externalName", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_DNS_NAME},
    {.name = "externalTrafficPolicy", .type = SPEC_TYPE_STRING, .values = policies},
    {.name = "healthCheckNodePort",
     .type = SPEC_TYPE_INT,
     .support = SPEC_IGNORED,
     .reason = "no external load balancer is provisioned"},
    {.name = "publishNotReadyAddresses", .type = SPEC_TYPE_BOOL},
    {.name = "sessionAffinityConfig",
     .support = SPEC_IGNORED,
     .harmless = "{\"clientIP\":{\"timeoutSeconds\":10800}}",
     .reason = "the pod is chosen by client address without a timeout; clients may move when pods "
               "are added or removed"},
    {.name = "ipFamilyPolicy",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_IGNORED,
     .fallback = "SingleStack",
     .harmless = "\"PreferDualStack\"",
     .reason = "Services have only IPv4 addresses"},
    {.name = "clusterIPs", .type = SPEC_TYPE_STRING, .shape = SPEC_SHAPE_LIST, .items_max = 2},
    {.name = "ipFamilies",
     .type = SPEC_TYPE_STRING,
     .shape = SPEC_SHAPE_LIST,
     .values = families,
     .items_max = 2},
    {.name = "allocateLoadBalancerNodePorts",
     .type = SPEC_TYPE_BOOL,
     .keep_zero = true,
     .support = SPEC_IGNORED,
     .fallback = "true",
     .reason = "a LoadBalancer always has node ports"},
    {.name = "loadBalancerClass",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_IGNORED,
     .reason = OWN_ADDRESSES},
    {.name = "internalTrafficPolicy", .type = SPEC_TYPE_STRING, .values = policies},
    {.name = "trafficDistribution",
     .type = SPEC_TYPE_STRING,
     .support = SPEC_IGNORED,
     .reason = "traffic is spread evenly over all pods"},
};

static const struct spec_schema_object schema_spec = {"ServiceSpec", service_spec,
                                                      SPEC_COUNT(service_spec), check_spec};

static const struct spec_schema_field fields[] = {
    SPEC_FIELDS_BEGIN,
    {.name = "spec", .type = SPEC_TYPE_OBJECT, .object = &schema_spec, .required = true},
    SPEC_FIELD_STATUS,
};

static const struct spec_schema_object schema = {"Service", fields, SPEC_COUNT(fields), check};

/* ---- columns */

static void fill_address(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    buf_append_text(&cell->text, field_text(object, "spec.clusterIP"));
}

static void fill_external(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    const json_t *list = field_at(object, "status.loadBalancer.ingress");
    (void)now_wall_ms;
    buf_append_text(&cell->text, field_text(object, "spec.externalName"));
    for (size_t i = 0; i < json_array_size(list); i++)
        buf_printf(&cell->text, "%s%s", i > 0 ? "," : "",
                   field_text(json_array_get(list, i), "ip"));
    if (cell->text.size_bytes == 0 && is(json_object_get(object, "spec"), "type", "LoadBalancer"))
        buf_append_text(&cell->text, "<pending>");
}

static void fill_ports(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    const json_t *ports = field_at(object, "spec.ports");
    (void)now_wall_ms;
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

static void fill_selector(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    spec_cell_pairs(field_at(object, "spec.selector"), cell);
}

static const struct spec_column columns[] = {
    {"Type", "string", false, NULL, "spec.type"},
    {"Cluster-IP", "string", false, fill_address, NULL},
    {"External-IP", "string", false, fill_external, NULL},
    {"Port(s)", "string", false, fill_ports, NULL},
    SPEC_COLUMN_AGE,
    {"Selector", "string", true, fill_selector, NULL},
};

const struct spec_kind_info spec_kind_service = {
    .kind = SPEC_KIND_SERVICE,
    .group = "",
    .version = "v1",
    .api_version = "v1",
    .name = "Service",
    .plural = "services",
    .singular = "service",
    .short_name = "svc",
    .category = "all",
    .namespaced = true,
    .writable = true,
    .name_is_label = true,
    .schema = &schema,
    .check_update = check_update,
    SPEC_LIST(columns),
};
