/* shoal describe service: addresses, ports and endpoints. */
#include <string.h>

#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/describe/describe.h"
#include "src/cli/output/table.h"

static void addresses(const struct describe *describe, const json_t *service)
{
    buf_auto_t ips = BUF_INIT;
    const json_t *ingress = field_at(service, "status.loadBalancer.ingress");
    json_list_join(ingress, "ip", ", ", &ips);
    describe_line(describe, "Address", field_text(service, "spec.clusterIP"));
    describe_line(describe, "Nodes", buf_text(&ips));
    describe_line(describe, "External name", field_text(service, "spec.externalName"));
}

/* Prints one line per port, with its target port and node port. */
static void ports(const struct describe *describe, const json_t *service)
{
    const json_t *list = field_at(service, "spec.ports");
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *port = json_array_get(list, i), *to = json_object_get(port, "targetPort");
        const char *name = field_text(port, "name");
        long long node_port = field_number(port, "nodePort", 0);
        buf_auto_t text = BUF_INIT;
        buf_printf(&text, "%s%s%lld/%s to port ", name, name[0] != '\0' ? ": " : "",
                   (long long)field_number(port, "port", 0), field_text(port, "protocol"));
        if (json_is_string(to))
            buf_printf(&text, "%s of the pods", json_text(to));
        else
            buf_printf(&text, "%lld of the pods", (long long)json_integer_value(to));
        if (node_port != 0)
            buf_printf(&text, "; also port %lld on every node", node_port);
        describe_line(describe, i == 0 ? "Ports" : "", buf_text(&text));
    }
}

static void add_endpoint(const json_t *endpoint, struct table *table)
{
    const json_t *conditions = json_object_get(endpoint, "conditions");
    bool ready = field_true(conditions, "ready");
    const char *address =
        json_string_value(json_array_get(json_object_get(endpoint, "addresses"), 0));
    table_cell(table, TONE_NONE, "%s", field_text(endpoint, "targetRef.name"));
    table_cell(table, TONE_NONE, "%s", string_or_empty(address));
    table_cell(table, TONE_NONE, "%s", field_text(endpoint, "nodeName"));
    table_cell(table, ready ? TONE_GOOD : TONE_BAD, "%s",
               ready                                   ? "Ready"
               : field_true(conditions, "terminating") ? "Terminating"
                                                       : "NotReady");
}

static int endpoints(const struct describe *describe, const json_t *service, struct error *error)
{
    table_auto_t table = {.indent = "  "};
    buf_auto_t selector = BUF_INIT;
    json_t *slices = NULL;
    buf_printf(&selector, "labelSelector=kubernetes.io/service-name%%3D%s&",
               field_text(service, "metadata.name"));
    int result = resource_select(describe->client, model_kind_info(MODEL_KIND_ENDPOINTSLICE),
                                 field_text(service, "metadata.namespace"), buf_text(&selector),
                                 &slices, error);
    if (result < 0)
        return -1;
    TABLE_COLUMNS(&table, "POD", "ADDRESS", "NODE", "STATUS");
    JSON_ARRAY_FOREACH (slice, slices)
        JSON_ARRAY_FOREACH (item, json_object_get(slice, "endpoints"))
            add_endpoint(item, &table);
    if (table_is_empty(&table)) {
        describe_line(describe, "Endpoints", "<none>");
    } else {
        describe_heading(describe, "Endpoints");
        table_print(&table, describe->cli, true);
    }
    json_decref(slices);
    return 0;
}

int describe_service(const struct describe *describe, const json_t *service, struct error *error)
{
    const json_t *conditions = field_at(service, "status.conditions");
    bool external = string_equal(field_text(service, "spec.type"), "ExternalName");
    describe_metadata(describe, service);
    describe_line(describe, "Type", field_text(service, "spec.type"));
    addresses(describe, service);
    ports(describe, service);
    if (!external)
        describe_pairs(describe, "Selector", field_at(service, "spec.selector"), NULL);
    for (size_t i = 0; i < json_array_size(conditions); i++)
        describe_line(describe, i == 0 ? "Problem" : "",
                      field_text(json_array_get(conditions, i), "message"));
    return external ? 0 : endpoints(describe, service, error);
}
