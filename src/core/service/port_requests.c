/* Records when each port on the nodes was requested, and whether by a tenant. The earliest request
 * gets a port, so a Service's creation time would let it take one that it has added later. */
#include "service/port_requests.h"

#include <stdio.h>

#include "base/json_foreach.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/kube/shoal.h"
#include "model/patch/patch.h"
#include "service/refresh.h"
#include "src/core/service/services_internal.h"

#define PORT_KEY_BYTES 16

static const char *port_key(enum model_protocol protocol, uint16_t port,
                            char key[static PORT_KEY_BYTES])
{
    snprintf(key, PORT_KEY_BYTES, "%u/%u", port, (unsigned)protocol);
    return key;
}

static void add_requested_port(json_t *ports, enum model_protocol protocol, uint16_t port)
{
    char key[PORT_KEY_BYTES];
    json_object_set_new(ports, port_key(protocol, port, key), json_integer(protocol << 16 | port));
}

/* Returns the ports that a Service requests on the nodes. */
static json_t *requested_ports(struct bytes body)
{
    struct model_service spec;
    json_t *ports = json_object();
    if (body.size_bytes == 0 || model_service_decode(body, &spec, &ERROR_INIT) < 0)
        return ports;
    for (size_t i = 0; i < spec.ports_count; i++) {
        const struct model_service_port *port = &spec.ports[i];
        if (port->node_port != 0)
            add_requested_port(ports, port->protocol, port->node_port);
        if (spec.type == KUBE_SERVICE_TYPE_LOAD_BALANCER && spec.floating_ip == 0)
            add_requested_port(ports, port->protocol, port->port);
    }
    model_service_fini(&spec);
    return ports;
}

static bool wants_loopback(struct bytes body)
{
    struct model_service spec;
    if (body.size_bytes == 0 || model_service_decode(body, &spec, &ERROR_INIT) < 0)
        return false;
    const bool wants = spec.wants_loopback;
    model_service_fini(&spec);
    return wants;
}

/* A record is [time, is_by_tenant, has_returned, is_confined, needs_grant]. It may be NULL, and
 * omits a last element that is false. */
static struct port_request decode_port_request(const json_t *record, wall_ms_t created_wall_ms)
{
    const bool has_returned = json_is_true(json_array_get(record, 2));
    return (struct port_request){max_u64(has_returned ? 0 : created_wall_ms,
                                         (uint64_t)json_integer_value(json_array_get(record, 0))),
                                 json_is_true(json_array_get(record, 1)),
                                 json_is_true(json_array_get(record, 3)),
                                 json_is_true(json_array_get(record, 4))};
}

static json_t *encode_port_request(struct port_request request, bool has_returned)
{
    return json_pack("[I, b, b, b, o*]", (json_int_t)request.wall_ms, request.is_by_tenant,
                     has_returned, request.is_confined, request.needs_grant ? json_true() : NULL);
}

/* Returns a new record. */
static json_t *with_need_of_grant(const json_t *record)
{
    const bool has_returned = json_is_true(json_array_get(record, 2));
    struct port_request request = decode_port_request(record, 0);
    request.needs_grant = true;
    return encode_port_request(request, has_returned);
}

size_t service_list_ports(const struct store_object *object, struct bytes next,
                          struct kept_port ports[static STORE_RELEASED_PORTS_MAX])
{
    size_t count = 0;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    if (!string_has_prefix(object->key, model_key_prefix(&model_kind_service, NULL, prefix)))
        return 0;
    json_auto_t *requested = requested_ports(object->body);
    if (json_object_size(requested) == 0)
        return 0;
    json_auto_t *remaining = requested_ports(next), *records = services_read_requests(object->body);
    JSON_OBJECT_FOREACH (key, port, requested)
        if (count < STORE_RELEASED_PORTS_MAX && json_object_get(remaining, key) == NULL)
            ports[count++] = (struct kept_port){
                .protocol = (uint8_t)(json_integer_value(port) >> 16),
                .number = (uint16_t)json_integer_value(port),
                .requested_wall_ms =
                    decode_port_request(json_object_get(records, key), object->created_wall_ms)
                        .wall_ms};
    return count;
}

json_t *services_read_requests(struct bytes body)
{
    KUBE_LOCAL(port_requester, service, body);
    return slice_parse(service->shoal->ports);
}

json_t *service_record_requests(struct bytes before, struct bytes after,
                                struct port_request request)
{
    json_auto_t *old_ports = requested_ports(before), *ports = requested_ports(after);
    json_auto_t *old_records = services_read_requests(before), *records = json_object();
    request.wall_ms = before.size_bytes > 0 ? request.wall_ms : 0;
    const bool all_need_grant =
        request.needs_grant && wants_loopback(after) && !wants_loopback(before);
    const char *key;
    json_t *value;
    json_object_foreach(ports, key, value)
    {
        if (json_object_get(old_ports, key) != NULL && all_need_grant)
            json_object_set_new(records, key,
                                with_need_of_grant(json_object_get(old_records, key)));
        else if (json_object_get(old_ports, key) != NULL)
            json_object_set(records, key, json_object_get(old_records, key));
        else if (request.wall_ms != 0 || request.is_by_tenant)
            json_object_set_new(records, key, encode_port_request(request, false));
    }
    return json_object_size(records) > 0 ? json_pack("{s:O}", "ports", records) : NULL;
}

json_t *service_record_return(const struct kept_port *kept, struct port_request request,
                              json_t *record)
{
    char key[PORT_KEY_BYTES];
    port_key(kept->protocol, kept->number, key);
    request.wall_ms = kept->requested_wall_ms;
    json_auto_t *patch = json_pack("{s:{s:o}}", "ports", key, encode_port_request(request, true));
    if (record == NULL)
        return json_incref(patch);
    (void)model_patch_merge(record, patch, &ERROR_INIT);
    return record;
}

struct port_request service_port_request(const struct service *service,
                                         enum model_protocol protocol, uint16_t port)
{
    char key[PORT_KEY_BYTES];
    const struct entry *entry = (const struct entry *)service;
    for (size_t i = 0; service->port_taken && i < service->spec->ports_count; i++)
        if (service->node_ports[i] == port && service->spec->ports[i].protocol == protocol) {
            port = service->spec->ports[i].node_port; /* The port that was requested. */
            break;
        }
    const json_t *record = entry->requests != NULL
                               ? json_object_get(entry->requests, port_key(protocol, port, key))
                               : NULL;
    return decode_port_request(record, entry->created_wall_ms);
}

/* ---- The ports of the ingress proxy */

bool ingress_is_by_tenant(struct bytes body)
{
    KUBE_LOCAL(port_requester, ingress, body);
    return ingress->shoal->tenant;
}

json_t *ingress_read_dates(struct bytes body)
{
    KUBE_LOCAL(port_requester, ingress, body);
    return slice_parse(ingress->shoal->hosts);
}

bool ingress_record_request(struct bytes stored, bool is_by_tenant, json_t *json)
{
    if (!(stored.size_bytes > 0 ? ingress_is_by_tenant(stored) : is_by_tenant))
        return false;
    json_auto_t *patch = json_pack("{s:{s:b}}", "shoal", "tenant", true);
    (void)model_patch_merge(json, patch, &ERROR_INIT);
    return true;
}

bool ingress_record_needs_ports(const struct ingress_record *record)
{
    return record->is_served &&
           (record->gateway == NULL || model_gateway_kind_of(record->key) == MODEL_GATEWAY);
}

static bool routes_are_by_tenants(const struct services *services)
{
    for (size_t i = 0; i < services->ingresses.records_count; i++) {
        const struct ingress_record *record = services->ingresses.records[i];
        if (ingress_record_needs_ports(record) && !record->is_by_tenant)
            return false;
    }
    return true;
}

bool services_routes_may_take_port(const struct services *services, const char *owner)
{
    for (size_t i = 0; i < services->ingresses.records_count; i++) {
        const struct ingress_record *record = services->ingresses.records[i];
        struct model_key key;
        if (ingress_record_needs_ports(record) && model_key_parse(record->key, &key) &&
            string_equal(key.namespace_name, owner))
            return true;
    }
    return !routes_are_by_tenants(services);
}
