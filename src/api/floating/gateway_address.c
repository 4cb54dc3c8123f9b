/* Assigns floating addresses to Gateways (docs/adr/0242). As for a Service, the node that receives
 * a write stores the address in an annotation. */
#include <string.h>

#include "base/text.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_field.h"
#include "service/gateway.h"
#include "src/api/floating/floating.h"

struct gateway_draft {
    const struct services *services;
    const struct floating_nodes *nodes;
    const char *namespace_name, *name;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_gateway_address given;
    const struct gateway_report *stored; /* NULL for a new Gateway. */
};

static bool names_own_class(const struct services *services, const json_t *json)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct gateway_report *class =
        model_gateway_key(MODEL_GATEWAY_CLASS, "", field_text(json, "spec.gatewayClassName"), key)
            ? services_gateway_report(services, key)
            : NULL;
    return class != NULL && class->is_own;
}

static bool draft_may_have(const struct gateway_draft *draft, uint32_t ip)
{
    const struct floating_address *used = services_floating_at(draft->services, ip);
    return ip != 0 && services_pools_permit(draft->services, draft->namespace_name, ip) &&
           (used != NULL ? string_equal(used->gateway, draft->key)
                         : !floating_is_reserved(draft->nodes, ip) &&
                               !services_floating_is_withheld(draft->services, ip));
}

/* Returns the address for a Gateway of Shoal that requests no particular one, or 0. */
static uint32_t allocate_to_gateway(const struct gateway_draft *draft, uint32_t kept_ip)
{
    /* Clients of a Gateway on the shared addresses would lose it if it moved unasked. */
    if (draft_may_have(draft, kept_ip) ||
        (draft->stored != NULL && kept_ip == 0 && !draft->given.is_wanted))
        return kept_ip;
    const uint32_t ip = services_choose_floating(draft->services, draft->namespace_name,
                                                 draft->name, floating_reserved(draft->nodes));
    return ip != 0 ? ip : kept_ip;
}

/* Returns why the Gateway cannot have what it asks for, or NULL. */
static const char *choose_gateway_ip(const struct gateway_draft *draft, bool is_own,
                                     uint32_t *ret_ip)
{
    const struct model_gateway_address *given = &draft->given;
    const struct model_gateway_address stored =
        draft->stored != NULL ? draft->stored->spec.address : (struct model_gateway_address){0};
    const struct floating_address *used =
        services_floating_at(draft->services, given->requested_ip);
    /* A given annotation keeps the address of a Gateway that is restored from a backup. */
    *ret_ip = draft_may_have(draft, given->assigned_ip) ? given->assigned_ip : stored.assigned_ip;
    if (!is_own || !given->is_supported)
        return NULL;
    if (given->requested_ip == 0) {
        *ret_ip = allocate_to_gateway(draft, *ret_ip);
        return *ret_ip == 0 && given->is_wanted
                   ? "no AddressPool has a free address for this Gateway"
                   : NULL;
    }
    if (used != NULL && used->ingress)
        *ret_ip = 0;
    else if (draft_may_have(draft, given->requested_ip))
        *ret_ip = given->requested_ip;
    else if (given->requested_ip != stored.requested_ip)
        return "the address is in use, or is not in an AddressPool that this namespace may use";
    return NULL;
}

bool floating_assign_gateway(struct api_request *request, const struct resource_path *path,
                             json_t *json)
{
    struct core *core = request->api->host.core;
    struct gateway_draft draft = {.namespace_name = path->namespace_name,
                                  .name = field_text(json, "metadata.name"),
                                  .given = model_gateway_address(json)};
    const struct model_kind_info *gateway = &model_gateway_kinds[MODEL_GATEWAY].info;
    struct arena arena;
    uint32_t ip = 0;
    if (!string_equal(path->kind->key_type, gateway->key_type) ||
        !model_gateway_key(MODEL_GATEWAY, draft.namespace_name, draft.name, draft.key))
        return true;
    draft.services = core_services(core);
    draft.stored = services_gateway_report(draft.services, draft.key);
    if (string_equal(model_service_floating_annotation(json), MODEL_FLOATING_ADDRESS_NONE)) {
        model_service_set_floating_ip(json, 0);
        return true;
    }
    arena_init(&arena, SIZE_MAX);
    draft.nodes = core_floating_nodes(core, &arena);
    const bool is_own = names_own_class(draft.services, json);
    const char *obstacle = choose_gateway_ip(&draft, is_own, &ip);
    arena_fini(&arena);
    if (obstacle != NULL) {
        respond_failure(request, 422, "Invalid", NULL,
                        "spec.addresses: %s; ask an administrator for an address", obstacle);
        return false;
    }
    if (ip == 0 && is_own && draft.stored == NULL && !draft.given.is_wanted &&
        services_offer_floating(draft.services, draft.namespace_name))
        respond_warning(request, "no AddressPool has a free address for this Gateway, so it shares "
                                 "the addresses of the Ingresses");
    model_service_set_floating_ip(json, ip);
    /* Its class may come later. A Gateway that had an address must not then become public. */
    if (ip == 0 && !is_own && draft.given.is_wanted && field_at(json, "spec.addresses") == NULL)
        model_service_set_floating_annotation(json, MODEL_FLOATING_ADDRESS_AUTO);
    return true;
}
