/* Presents a Service to clients: the cluster IP and node ports in use, the addresses of its load
 * balancer, and the conditions that explain why it does not work. */
#include "base/address.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/status/port_list.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/implied_defaults.h"
#include "service/port_requests.h"
#include "service/service.h"
#include "src/api/floating/floating.h"
#include "src/api/kinds/autoscaler_status.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

static const struct services *table_of(struct api *api)
{
    return core_services(api->host.core);
}

void service_enrich(struct api *api, const struct store_object *object, json_t *json)
{
    json_t *spec = json_object_get(json, "spec");
    json_t *metadata = json_object_get(json, "metadata");
    const struct service *service = services_find(table_of(api), field_text(metadata, "namespace"),
                                                  field_text(metadata, "name"));
    /* The Service of a dry run is not in the table. */
    bool is_known = service != NULL && ARRAY_EQUAL(service->uid, object->uid);
    if (is_known && service->cluster_ip != 0)
        json_object_set_new(spec, "clusterIP", present_ipv4(service->cluster_ip));
    if (json_object_get(spec, "clusterIP") != NULL) {
        bool has_both = model_service_is_name_only(spec) &&
                        !string_equal(field_text(spec, "ipFamilyPolicy"), "SingleStack");
        json_object_set_new(spec, "clusterIPs",
                            json_pack("[O]", json_object_get(spec, "clusterIP")));
        json_object_set_new(spec, "ipFamilies",
                            json_pack("[s, s*]", "IPv4", has_both ? "IPv6" : NULL));
    }
    json_t *ports = json_object_get(spec, "ports");
    for (size_t i = 0; is_known && i < json_array_size(ports) && i < service->spec->ports_count;
         i++)
        if (service->node_ports[i] != 0)
            json_object_set_new(json_array_get(ports, i), "nodePort",
                                json_integer(service->node_ports[i]));
}

static bool has_endpoint(const struct service *service, const struct core_member *member)
{
    const struct bytes name = member->record->name;
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        bool named = bytes_equal_string(name, endpoint->node_name);
        if (endpoint->ready && (endpoint->node == member->node || named))
            return true;
    }
    return false;
}

static void add_node(const struct service *service, json_t *ingress,
                     const struct core_member *member)
{
    char text[ADDRESS_TEXT_BYTES_MAX];
    if (member->status != CORE_MEMBER_ALIVE || member->banned ||
        (service->spec->external_local && !has_endpoint(service, member)))
        return;
    address_format_ip(member->record->address.ip, text);
    json_array_append_new(ingress, json_pack("{s:s, s:s}", "ip", text, "ipMode", "VIP"));
}

/* Adds a condition that reports a problem. Transition times are not tracked. The time of the last
 * write is stable, and the same on all nodes. */
static void add_problem(const struct store_object *object, json_t *status, const char *type,
                        const char *reason, const struct buf *why)
{
    if (why->size_bytes > 0 &&
        field_find(json_object_get(status, "conditions"), "type", type) == NULL)
        present_condition(status, type, false, reason, buf_text(why), object->version.hlc >> 16);
}

/* Adds a condition for each reason why the Service does not work as it is configured. */
static void add_conditions(struct api *api, const struct service *service,
                           const struct store_object *object, json_t *status)
{
    const struct services *services = table_of(api);
    buf_auto_t why = BUF_INIT;
    if (service->over_budget && service_why(services, service, &why))
        add_problem(object, status, "Available", "OverBudget", &why);
    buf_clear(&why);
    service_ports_taken(services, service, &why);
    add_problem(object, status, "LoadBalancerPortsError", "PortTaken", &why);
    buf_clear(&why);
    if (service->spec->floating_ip != 0)
        add_problem(object, status, "FloatingAddressReady",
                    floating_why_service(api, service, &why), &why);
}

/* Returns true, and sets `message`, if the pod's node reports that nothing listens on the port. */
static bool reports_closed(const struct wire_assignment *pod, uint16_t port, struct buf *message)
{
    for (size_t i = 0; pod != NULL && i < pod->containers_count; i++) {
        if (!pod->containers[i].ready || pod->containers[i].closed_ports.size_bytes == 0)
            continue;
        buf_auto_t list = BUF_INIT;
        buf_append_bytes(&list, pod->containers[i].closed_ports);
        buf_clear(message);
        buf_append_bytes(message, pod->containers[i].message);
        return port_list_has(buf_text(&list), port);
    }
    return false;
}

/* Returns true if the target of the port at `index` is closed in every ready pod. Fills `why` if it
 * is empty. */
static bool is_target_closed(struct api *api, const struct service *service, size_t index,
                             struct buf *why)
{
    const struct service_endpoint *example = NULL;
    buf_auto_t message = BUF_INIT;
    for (size_t i = 0; i < service->endpoints_count; i++) {
        if (!service->endpoints[i].ready)
            continue;
        example = &service->endpoints[i];
        if (!reports_closed(core_assignment_of_pod(api->host.core, example->pod_uid),
                            example->ports[index], &message))
            return false;
    }
    if (example != NULL && why->size_bytes == 0)
        buf_printf(why, "port %u has the target port %u, but in pod %s, %s",
                   service->spec->ports[index].port, example->ports[index], example->pod_name,
                   buf_text(&message));
    return example != NULL;
}

static void add_closed_ports(struct api *api, const struct service *service,
                             const struct store_object *object, json_t *status)
{
    buf_auto_t why = BUF_INIT;
    size_t closed_count = 0;
    for (size_t i = 0; i < service->spec->ports_count; i++)
        closed_count += service->spec->ports[i].protocol == MODEL_PROTOCOL_TCP &&
                        is_target_closed(api, service, i, &why);
    add_problem(object, status, "Available",
                closed_count == service->spec->ports_count ? "TargetPortClosed" : "SomePortsClosed",
                &why);
}

/* A Job has no pods before its turn or after its end, and reports any other lack itself. */
static bool selects_job(const struct api *api, const struct service *service)
{
    static const char *const keys[] = {"batch.kubernetes.io/job-name", "job-name"};
    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++) {
        const char *name = model_pairs_get(&service->spec->selector, keys[i]);
        if (name != NULL &&
            lookup_get(api->host.core, &model_kind_job, service->namespace_name, name) != NULL)
            return true;
    }
    return false;
}

void service_diagnose(struct api *api, const struct store_object *object, json_t *item)
{
    const struct service *service = services_find(
        table_of(api), field_text(item, "metadata.namespace"), field_text(item, "metadata.name"));
    buf_auto_t why = BUF_INIT;
    size_t spent_bytes = 0;
    /* The name of a Compose service outlives its task, and has a selector that cannot be wrong. */
    if (service == NULL || (service->endpoints_count == 0 &&
                            (service->spec->has_tasks_name || selects_job(api, service))))
        return;
    if (service_why(table_of(api), service, &why) &&
        !autoscaled_service_is_idle(api, service, &spent_bytes))
        add_problem(object, json_object_get(item, "status"), "Available", "NoEndpoints", &why);
    add_closed_ports(api, service, object, json_object_get(item, "status"));
}

/* Lists a LoadBalancer's floating address, or else all live nodes unless one of its ports is
 * taken. */
static json_t *list_addresses(struct api *api, const struct service *service)
{
    json_t *ingress = json_array();
    if (service->floating_ip != 0)
        json_array_append_new(
            ingress,
            json_pack("{s:o, s:s}", "ip", present_ipv4(service->floating_ip), "ipMode", "VIP"));
    else if (service->spec->type == KUBE_SERVICE_TYPE_LOAD_BALANCER &&
             service->spec->floating_ip == 0 && !service->port_taken && !service->over_budget)
        CORE_MEMBERS_FOREACH (member, api->host.core)
            add_node(service, ingress, member);
    return ingress;
}

json_t *service_status(struct api *api, const struct store_object *object)
{
    struct model_key key;
    json_t *balancer = json_object(), *status = json_pack("{s:o}", "loadBalancer", balancer);
    const struct service *service = model_key_parse(object->key, &key)
                                        ? services_find(table_of(api), key.namespace_name, key.name)
                                        : NULL;
    if (service == NULL)
        return status;
    json_auto_t *addresses = list_addresses(api, service);
    if (json_array_size(addresses) > 0)
        json_object_set(balancer, "ingress", addresses);
    add_conditions(api, service, object, status);
    return status;
}

void service_describe_ports_taken(const struct services *services, const char *key,
                                  struct buf *text)
{
    struct model_key parsed;
    const struct service *service =
        model_key_parse(key, &parsed) ? services_find(services, parsed.namespace_name, parsed.name)
                                      : NULL;
    if (service != NULL)
        service_ports_taken(services, service, text);
}
