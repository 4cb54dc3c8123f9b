/* Generates read-only Endpoints and EndpointSlices from the pods of a Service with a selector. Pods
 * that resolve the Service's ports to different numbers, as during a rolling update, get a separate
 * subset or slice. The Endpoints of a Service without a selector are mirrored to slices instead. */
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/decode/endpoints.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/kube/shoal.h"
#include "model/object/owner.h"
#include "src/api/changes/changes.h"
#include "src/api/kinds/generated_endpoints.h"
#include "src/api/kinds/implicit.h"
#include "src/api/lookup/lookup.h"

#define LABEL_SKIP_MIRROR "endpointslice.kubernetes.io/skip-mirror"
#define LABEL_MANAGED_BY  "endpointslice.kubernetes.io/managed-by"

/* ---- Single endpoints */

static json_t *reference_of(const struct service *service, const struct service_endpoint *endpoint)
{
    char uid[MODEL_UID_TEXT_BYTES];
    model_uid_format(endpoint->object_uid, uid);
    return json_pack("{s:s, s:s, s:s, s:s}", "kind", "Pod", "namespace", service->namespace_name,
                     "name", endpoint->pod_name, "uid", uid);
}

static json_t *ports_of(const struct service *service, const struct service_endpoint *endpoint)
{
    json_t *list = json_array();
    for (size_t i = 0; i < service->spec->ports_count; i++) {
        const struct model_service_port *port = &service->spec->ports[i];
        if (endpoint->ports[i] == 0)
            continue;
        json_t *item =
            json_pack("{s:s, s:i, s:s}", "name", port->name, "port", (int)endpoint->ports[i],
                      "protocol", model_protocol_names[port->protocol]);
        if (port->app_protocol[0] != '\0')
            json_object_set_new(item, "appProtocol", json_string(port->app_protocol));
        json_array_append_new(list, item);
    }
    return list;
}

/* Returns false for a user-written address, which appears only in the object that the user wrote.
 * The API's Service has neither a selector nor pods. */
static bool is_visible(const struct service *service, size_t index)
{
    return service->spec->selector.count == 0 || service->endpoints[index].pod_name[0] != '\0';
}

/* Returns true if both endpoints are visible and have the same ports. */
static bool has_same_ports(const struct service *service, size_t index, size_t first)
{
    return is_visible(service, index) && is_visible(service, first) &&
           memcmp(service->endpoints[index].ports, service->endpoints[first].ports,
                  service->spec->ports_count * sizeof(uint16_t)) == 0;
}

/* Returns true if the endpoint is visible and no earlier visible endpoint has the same ports. */
static bool is_first(const struct service *service, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (has_same_ports(service, i, index))
            return false;
    return is_visible(service, index);
}

/* Returns true if the endpoint is ready. As in Kubernetes, terminating endpoints normally are
 * not. */
static bool is_ready(const struct service *service, const struct service_endpoint *endpoint)
{
    return endpoint->ready && (!endpoint->terminating || service->spec->publish_not_ready);
}

/* ---- Metadata */

static bool is_api(const struct service *service)
{
    return model_service_is_api(service->namespace_name, service->name);
}

void endpoints_slice_name(const struct service *service, size_t index, struct buf *name)
{
    buf_append_text(name, service->name);
    if (index > 0 || !is_api(service))
        buf_printf(name, "-%zu", index);
}

/* Works like `metadata_of` for the API's Service, which is not stored. */
static json_t *api_metadata(struct api *api, const struct service *service, const char *name)
{
    const struct resource_path path = {.kind = name != NULL ? &model_kind_endpointslice
                                                            : &model_kind_endpoints,
                                       .namespace_name = service->namespace_name,
                                       .name = name != NULL ? name : service->name};
    json_t *metadata = implicit_metadata(api, &path);
    json_object_set_new(metadata, "labels",
                        name != NULL ? json_object()
                                     : json_pack("{s:s}", LABEL_SKIP_MIRROR, "true"));
    return metadata;
}

bool endpoints_are_generated(const struct service *service)
{
    return service != NULL && service->spec != NULL &&
           service->spec->type != KUBE_SERVICE_TYPE_EXTERNAL_NAME &&
           (service->spec->selector.count > 0 || is_api(service));
}

/* The labels that tell clients which of Kubernetes' controllers maintains an object. */
static void add_labels(const struct service *service, bool is_slice, json_t *labels)
{
    const bool is_mirrored = !endpoints_are_generated(service);
    json_object_set_new(labels, is_slice ? LABEL_MANAGED_BY : "endpoints.kubernetes.io/managed-by",
                        json_string(!is_slice     ? "endpoint-controller"
                                    : is_mirrored ? "endpointslicemirroring-controller.k8s.io"
                                                  : "endpointslice-controller.k8s.io"));
    if (!is_mirrored && service->spec->headless)
        json_object_set_new(labels, "service.kubernetes.io/headless", json_string(""));
}

/* Builds the metadata of the slice `name`, or of the Endpoints object if `name` is NULL. It derives
 * from the Service, or from the Endpoints that the slice mirrors. */
static json_t *metadata_of(struct api *api, const struct service *service, const char *name)
{
    char uid[MODEL_UID_TEXT_BYTES];
    uint8_t own_uid[16];
    struct model_key key;
    const struct model_kind_info *source =
        endpoints_are_generated(service) ? &model_kind_service : &model_kind_endpoints;
    if (is_api(service))
        return api_metadata(api, service, name);
    const struct store_object *stored =
        lookup_get(api->host.core, source, service->namespace_name, service->name);
    const struct store_object object =
        stored != NULL ? *stored : (struct store_object){.key = NULL};
    json_t *labels = json_object();
    KUBE_FOREACH (label, KUBE_METADATA(stored)->labels)
        json_object_set_new(labels, label.key, json_string(label.value));
    for (uint64_t i = 0; i < 2; i++) {
        uint64_t hash =
            hash64(object.uid, sizeof(object.uid),
                   i + hash64(string_or_empty(name), name != NULL ? strlen(name) : 0, 0));
        memcpy(own_uid + 8 * i, &hash, sizeof(hash));
    }
    model_uid_format(own_uid, uid);
    json_t *metadata = json_pack(
        "{s:s, s:s, s:s, s:o, s:o}", "name", name != NULL ? name : service->name, "namespace",
        service->namespace_name, "uid", uid, "resourceVersion", revision_of_object(api, &object),
        "creationTimestamp", present_time(object.created_wall_ms));
    json_object_set_new(metadata, "labels", labels);
    add_labels(service, name != NULL, json_object_get(metadata, "labels"));
    if (name != NULL && model_key_of(&key, source, service->namespace_name, service->name))
        json_object_set_new(metadata, "ownerReferences",
                            json_pack("[o]", model_owner_reference(&key, object.uid)));
    return metadata;
}

/* ---- Endpoints */

static json_t *subset_of(const struct service *service, size_t first)
{
    json_auto_t *ready = json_array(), *others = json_array();
    for (size_t i = first; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        if (!has_same_ports(service, i, first) ||
            (endpoint->terminating && !is_ready(service, endpoint)))
            continue;
        json_t *address = json_pack("{s:o}", "ip", present_ipv4(endpoint->ip));
        if (endpoint->pod_name[0] != '\0')
            json_object_set_new(address, "targetRef", reference_of(service, endpoint));
        if (endpoint->hostname[0] != '\0')
            json_object_set_new(address, "hostname", json_string(endpoint->hostname));
        json_array_append_new(is_ready(service, endpoint) ? ready : others, address);
    }
    json_t *subset = json_pack("{s:o}", "ports", ports_of(service, &service->endpoints[first]));
    if (json_array_size(ready) > 0)
        json_object_set(subset, "addresses", ready);
    if (json_array_size(others) > 0)
        json_object_set(subset, "notReadyAddresses", others);
    if (json_array_size(ready) + json_array_size(others) == 0) {
        json_decref(subset);
        subset = NULL;
    }
    return subset;
}

json_t *endpoints_present(struct api *api, const struct service *service, size_t index)
{
    json_auto_t *subsets = json_array();
    for (size_t i = 0; i < service->endpoints_count; i++) {
        json_t *subset = is_first(service, i) ? subset_of(service, i) : NULL;
        if (subset != NULL)
            json_array_append_new(subsets, subset);
    }
    json_t *json = json_pack("{s:s, s:s, s:o}", "apiVersion", "v1", "kind", "Endpoints", "metadata",
                             metadata_of(api, service, NULL));
    if (json_array_size(subsets) > 0)
        json_object_set(json, "subsets", subsets);
    return json;
}

/* ---- EndpointSlices */

/* Returns the first endpoint of slice `index`, or `endpoints_count` if the slice is empty. */
static size_t first_of(const struct service *service, size_t index)
{
    size_t i = 0;
    for (; i < service->endpoints_count; i++)
        if (is_first(service, i) && index-- == 0)
            break;
    return i;
}

static json_t *endpoint_in_slice(struct api *api, const struct service *service,
                                 const struct service_endpoint *endpoint)
{
    char node[256];
    json_t *json = json_pack("{s:[o], s:{s:b, s:b, s:b}}", "addresses", present_ipv4(endpoint->ip),
                             "conditions", "ready", (int)is_ready(service, endpoint), "serving",
                             (int)endpoint->serving, "terminating", (int)endpoint->terminating);
    const char *node_name =
        endpoint->node != 0 ? nodes_name(api, endpoint->node, node) : endpoint->node_name;
    if (node_name[0] != '\0')
        json_object_set_new(json, "nodeName", json_string(node_name));
    if (endpoint->pod_name[0] != '\0')
        json_object_set_new(json, "targetRef", reference_of(service, endpoint));
    if (endpoint->hostname[0] != '\0')
        json_object_set_new(json, "hostname", json_string(endpoint->hostname));
    return json;
}

/* Takes ownership of `endpoints` and `ports`. */
static json_t *slice_of(struct api *api, const struct service *service, size_t index,
                        json_t *endpoints, json_t *ports)
{
    buf_auto_t name = BUF_INIT;
    endpoints_slice_name(service, index, &name);
    json_t *metadata = metadata_of(api, service, buf_text(&name));
    json_object_set_new(json_object_get(metadata, "labels"), MODEL_LABEL_SERVICE_NAME,
                        json_string(service->name));
    return json_pack("{s:s, s:s, s:o, s:s, s:o, s:o}", "apiVersion", "discovery.k8s.io/v1", "kind",
                     "EndpointSlice", "metadata", metadata, "addressType", "IPv4", "endpoints",
                     endpoints, "ports", ports);
}

/* ---- Mirrored EndpointSlices: one for each subset, whatever the ports of the Service */

/* Returns the `subsets` of the Endpoints to mirror, as text; empty if there are none. */
static struct bytes mirrored_subsets(struct api *api, const struct service *service)
{
    const struct store_object *object = NULL;
    if (service == NULL || service->spec == NULL ||
        service->spec->type == KUBE_SERVICE_TYPE_EXTERNAL_NAME ||
        (object = lookup_get(api->host.core, &model_kind_endpoints, service->namespace_name,
                             service->name)) == NULL)
        return (struct bytes){.data = NULL};
    const struct bytes labels = slice_member(slice_from_member(object->body, "metadata"), "labels");
    return bytes_equal_string(slice_member(labels, LABEL_SKIP_MIRROR), "\"true\"")
               ? (struct bytes){.data = NULL}
               : slice_member(object->body, "subsets");
}

static void mirror_addresses(const json_t *addresses, bool is_ready, json_t *endpoints)
{
    JSON_ARRAY_FOREACH (address, addresses) {
        if (strchr(field_text(address, "ip"), ':') != NULL)
            continue; /* Services do not support IPv6. */
        json_array_append_new(endpoints,
                              json_pack("{s:[s], s:{s:b}, s:O*, s:O*, s:O*}", "addresses",
                                        field_text(address, "ip"), "conditions", "ready",
                                        (int)is_ready, "hostname", field_at(address, "hostname"),
                                        "nodeName", field_at(address, "nodeName"), "targetRef",
                                        field_at(address, "targetRef")));
    }
}

static json_t *mirrored_slice(struct api *api, const struct service *service, size_t index)
{
    json_auto_t *subset = slice_parse(slice_item(mirrored_subsets(api, service), index));
    json_t *endpoints = json_array(), *ports = json_array();
    mirror_addresses(json_object_get(subset, "addresses"), true, endpoints);
    mirror_addresses(json_object_get(subset, "notReadyAddresses"), false, endpoints);
    for (size_t i = 0; i < json_array_size(json_object_get(subset, "ports")); i++) {
        json_t *port = json_pack("{s:s, s:s}", "name", "", "protocol", "TCP");
        json_object_update(port, json_array_get(json_object_get(subset, "ports"), i));
        json_array_append_new(ports, port);
    }
    return slice_of(api, service, index, endpoints, ports);
}

/* ---- The slices of a Service */

json_t *endpoints_present_slice(struct api *api, const struct service *service, size_t index)
{
    if (!endpoints_are_generated(service))
        return mirrored_slice(api, service, index);
    json_t *endpoints = json_array();
    size_t first = first_of(service, index);
    json_t *ports = first < service->endpoints_count ? ports_of(service, &service->endpoints[first])
                                                     : json_array();
    for (size_t i = first; i < service->endpoints_count; i++)
        if (has_same_ports(service, i, first))
            json_array_append_new(endpoints,
                                  endpoint_in_slice(api, service, &service->endpoints[i]));
    return slice_of(api, service, index, endpoints, ports);
}

size_t endpoints_slices_count(struct api *api, const struct service *service)
{
    size_t count = 0;
    if (!endpoints_are_generated(service)) {
        const struct bytes subsets = mirrored_subsets(api, service);
        while (count < ENDPOINTS_SLICES_MAX && slice_item(subsets, count).size_bytes > 0)
            count++;
        return count;
    }
    for (size_t i = 0; i < service->endpoints_count; i++)
        count += is_first(service, i);
    return count == 0 ? 1 : count < ENDPOINTS_SLICES_MAX ? count : ENDPOINTS_SLICES_MAX;
}
