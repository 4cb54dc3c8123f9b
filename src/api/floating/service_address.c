/* Assigns floating addresses to LoadBalancer Services. The node that receives a write stores the
 * address in an annotation, so it stays the same for the life of the Service. */
#include <string.h>

#include "base/text.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_field.h"
#include "model/load.h"
#include "src/api/floating/floating.h"

struct assignment {
    struct api_request *request;
    const struct services *services;
    const struct floating_nodes *nodes;
    const char *namespace_name, *name;
    const json_t *stored; /* NULL unless a LoadBalancer of this name is stored. */
    uint32_t stored_ip;
    struct model_service spec; /* Zeroed if the cluster has no pools. */
};

static bool is_load_balancer(const json_t *service)
{
    return string_equal(field_text(service, "spec.type"), "LoadBalancer");
}

/* Sharing depends on defaults and normalized values, which the document does not have yet. Returns
 * false if it is invalid. */
static bool decode_draft(json_t *json, const char *namespace_name, struct model_service *ret_spec)
{
    struct model_object object;
    struct model_issues issues;
    int result = model_load_json_as(json, namespace_name, MODEL_UNKNOWN_DROPPED, &object, &issues);
    model_issues_fini(&issues);
    if (result < 0)
        return false;
    result =
        model_service_decode((struct bytes){(const uint8_t *)object.canonical, object.size_bytes},
                             ret_spec, &ERROR_INIT);
    model_object_fini(&object);
    return result == 0;
}

static bool has_address(const struct assignment *assignment, uint32_t ip)
{
    const struct service *current =
        services_find(assignment->services, assignment->namespace_name, assignment->name);
    return ip != 0 && current != NULL && current->floating_ip == ip;
}

static const char *find_other_user(const struct assignment *assignment, uint32_t ip)
{
    const struct floating_address *used = services_floating_at(assignment->services, ip);
    return used != NULL ? floating_sharing_obstacle(used, &assignment->spec) : NULL;
}

/* Returns NULL if the Service may have the address, or else the reason. It does not name other
 * namespaces. */
static const char *find_obstacle(const struct assignment *assignment, uint32_t ip)
{
    if (ip == 0)
        return "is not an IPv4 address";
    if (!services_pools_permit(assignment->services, assignment->namespace_name, ip))
        return "is not in an AddressPool that this namespace may use";
    if (floating_is_reserved(assignment->nodes, ip))
        return "is the address of a node or a router, or the first or last of its subnet";
    if (services_floating_is_withheld(assignment->services, ip))
        return "is still stored by an object that may no longer use it";
    return find_other_user(assignment, ip);
}

static void warn(const struct assignment *assignment, const char *field, const char *value,
                 const char *obstacle)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s: ignored: %s %s", field, value, obstacle);
    respond_warning(assignment->request, buf_text(&text));
}

static bool refuse_address(const struct assignment *assignment, const char *field,
                           const char *value, const char *obstacle)
{
    json_t *causes = json_pack("[{s:s, s:s, s:s}]", "reason", "FieldValueInvalid", "message",
                               obstacle, "field", field);
    respond_failure(assignment->request, 422, "Invalid", causes,
                    "%s: %s %s; request another address, or ask an administrator for one", field,
                    value, obstacle);
    return false;
}

/* Handles a request for an address. A value that cannot be used is only a warning if it is stored
 * already, or if the cluster has no pools, so that manifests for other clusters can be applied. */
static bool take_requested(const struct assignment *assignment,
                           const struct model_address_request *requested, uint32_t *ret_ip)
{
    char text[MODEL_IPV4_TEXT_BYTES];
    KUBE_LOCAL_TREE(service, requester, assignment->stored);
    const struct model_address_request stored = model_service_address_request(requester);
    const char *obstacle = find_obstacle(assignment, requested->ip);
    const char *shown = requested->ip != 0 ? model_ipv4_format(requested->ip, text) : "the value";
    *ret_ip = obstacle == NULL ? requested->ip : assignment->stored_ip;
    if (obstacle == NULL && requested->has_others)
        warn(assignment, requested->field, "every address but", shown);
    if (obstacle == NULL)
        return true;
    if (!services_have_pools(assignment->services) ||
        (stored.field != NULL && stored.ip == requested->ip)) {
        warn(assignment, requested->field, shown, obstacle);
        return true;
    }
    return refuse_address(assignment, requested->field, shown, obstacle);
}

/* Returns an address that the Service can share, or 0. */
static uint32_t find_shared(const struct assignment *assignment)
{
    size_t count = 0;
    const struct floating_address *addresses = services_floating(assignment->services, &count);
    for (size_t i = 0; i < count; i++)
        if (find_obstacle(assignment, addresses[i].ip) == NULL)
            return addresses[i].ip;
    return 0;
}

/* Chooses an address for a Service that requests none. `given` is its annotation, which keeps
 * the address of a Service that is restored from a backup. */
static uint32_t allocate(const struct assignment *assignment, const char *given)
{
    const uint32_t given_ip = model_ipv4_parse(given);
    const char *obstacle = find_obstacle(assignment, given_ip);
    if (obstacle == NULL)
        return given_ip;
    if (given_ip != 0)
        warn(assignment, MODEL_ANNOTATION_FLOATING_ADDRESS, given, obstacle);
    /* A Service leaves an address that it can no longer share only if it is told to. */
    if (find_obstacle(assignment, assignment->stored_ip) == NULL ||
        (has_address(assignment, assignment->stored_ip) &&
         find_other_user(assignment, assignment->stored_ip) != NULL &&
         !string_equal(given, MODEL_FLOATING_ADDRESS_AUTO)))
        return assignment->stored_ip;
    /* Clients of a Service on the nodes' addresses would lose it if it moved unasked. */
    if (assignment->stored != NULL && assignment->stored_ip == 0 && given[0] == '\0')
        return 0;
    uint32_t ip = find_shared(assignment);
    if (ip == 0)
        ip = services_choose_floating(assignment->services, assignment->namespace_name,
                                      assignment->name, floating_reserved(assignment->nodes));
    if (ip == 0 && assignment->stored_ip == 0 &&
        (given[0] != '\0' ||
         services_offer_floating(assignment->services, assignment->namespace_name)))
        respond_warning(assignment->request,
                        "no AddressPool has a free address for this Service, so it uses the "
                        "addresses of the nodes");
    return ip != 0 ? ip : assignment->stored_ip;
}

static void warn_of_pool_name(struct api_request *request, const json_t *json)
{
    const json_t *annotations = field_at(json, "metadata.annotations");
    if (json_object_get(annotations, "metallb.io/address-pool") != NULL ||
        json_object_get(annotations, "metallb.universe.tf/address-pool") != NULL)
        respond_warning(request, "MetalLB's annotation address-pool is ignored; set "
                                 "spec.loadBalancerIP to an address of that pool");
}

/* Returns true if a Service that has no address asks not to get one with this write. */
static bool declines_address(const json_t *json, const json_t *stored)
{
    return string_equal(model_service_floating_annotation(json), MODEL_FLOATING_ADDRESS_NONE) &&
           model_service_floating_annotation(stored)[0] == '\0';
}

bool floating_assign(struct api_request *request, const char *namespace_name, json_t *json,
                     const json_t *stored)
{
    struct core *core = request->api->host.core;
    KUBE_LOCAL_TREE(service, requester, json);
    const struct model_address_request requested = model_service_address_request(requester);
    char text[MODEL_IPV4_TEXT_BYTES];
    struct arena arena;
    uint32_t ip = 0;
    bool allowed = true;
    if (!is_load_balancer(json) || declines_address(json, stored)) {
        model_service_set_floating_ip(json, 0);
        return true;
    }
    warn_of_pool_name(request, json);
    struct model_service spec = {.memory = NULL};
    if (services_have_pools(core_services(core)) && !decode_draft(json, namespace_name, &spec)) {
        /* Validation rejects the document. In case it does not, no unchecked address may remain.
         * A malformed one stays, because removing it could make the document valid. */
        if (model_ipv4_parse(model_service_floating_annotation(json)) != 0)
            model_service_set_floating_ip(
                json, model_ipv4_parse(model_service_floating_annotation(stored)));
        return true;
    }
    arena_init(&arena, SIZE_MAX);
    struct assignment assignment = {.request = request,
                                    .services = core_services(core),
                                    .nodes = core_floating_nodes(core, &arena),
                                    .namespace_name = namespace_name,
                                    .spec = spec,
                                    .name = field_text(json, "metadata.name"),
                                    .stored = is_load_balancer(stored) ? stored : NULL};
    assignment.stored_ip = model_ipv4_parse(model_service_floating_annotation(assignment.stored));
    if (requested.field != NULL)
        allowed = take_requested(&assignment, &requested, &ip);
    else
        ip = allocate(&assignment, model_service_floating_annotation(json));
    /* Conflicts go to the older Service, so an update could otherwise evict a newer one. */
    const char *obstacle =
        allowed && has_address(&assignment, ip) ? find_other_user(&assignment, ip) : NULL;
    if (obstacle != NULL)
        allowed = refuse_address(&assignment, requested.field != NULL ? requested.field : "spec",
                                 model_ipv4_format(ip, text), obstacle);
    model_service_set_floating_ip(json, ip);
    model_service_fini(&assignment.spec);
    arena_fini(&arena);
    return allowed;
}

const char *floating_why_service(struct api *api, const struct service *service, struct buf *text)
{
    char address[MODEL_IPV4_TEXT_BYTES];
    const struct services *services = core_services(api->host.core);
    if (service->floating_ip != 0)
        return floating_why(api, services_floating_at(services, service->floating_ip), text);
    (void)model_ipv4_format(service->spec->floating_ip, address);
    if (service->floating_taken) {
        buf_printf(text,
                   "%s is used by an older Service that cannot share it, and this one needs "
                   "another address",
                   address);
        return "AddressTaken";
    }
    buf_printf(text,
               "%s is no longer in an AddressPool that this namespace may use; restore the pool, "
               "or apply the Service again to get another address",
               address);
    return "AddressNotPermitted";
}
