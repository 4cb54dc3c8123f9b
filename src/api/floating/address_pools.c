/* The status and admission of AddressPools, and the addresses of the Ingresses and the API. */
#include <string.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/decode/address_pool.h"
#include "src/api/floating/floating.h"

/* ---- Status */

static bool is_in_pool(const struct model_address_pool *pool, uint32_t ip)
{
    for (size_t i = 0; i < pool->addresses.count; i++)
        if (pool->addresses.ranges[i].first <= ip && ip <= pool->addresses.ranges[i].last)
            return true;
    return ip == pool->ingress_ip || ip == pool->api_ip;
}

static json_t *present_users(const struct floating_address *address)
{
    buf_auto_t text = BUF_INIT;
    for (const struct service *at = address->service; at != NULL; at = at->next_sharing)
        buf_printf(&text, "%s %s/%s", at == address->service ? "Service" : ",", at->namespace_name,
                   at->name);
    if (address->gateway[0] != '\0')
        buf_printf(&text, "Gateway %s", strchr(address->gateway, '/') + 1);
    if (text.size_bytes > 0)
        return json_string(buf_text(&text));
    return json_string(!address->api ? "Ingresses" : address->ingress ? "Ingresses, API" : "API");
}

static json_t *present_address(struct api *api, const struct floating_address *address,
                               const struct floating_choice *choice)
{
    struct core_member member;
    bool is_held =
        choice->problem == FLOATING_OK && core_member(api->host.core, choice->node, &member);
    return json_pack("{s:o, s:o, s:o*}", "ip", present_ipv4(address->ip), "usedBy",
                     present_users(address), "node",
                     is_held ? present_text(member.record->name) : NULL);
}

json_t *addresspool_status(struct api *api, const struct store_object *object)
{
    struct model_address_pool pool;
    struct error ignored = ERROR_INIT;
    buf_auto_t why = BUF_INIT;
    struct arena arena;
    size_t count = 0;
    const char *reason = "Held";
    if (model_address_pool_decode(object->body, &pool, &ignored) < 0)
        return json_object();
    json_t *list = json_array(), *status = json_pack("{s:o}", "addresses", list);
    const struct floating_address *addresses =
        services_floating(core_services(api->host.core), &count);
    arena_init(&arena, SIZE_MAX);
    const struct floating_nodes *nodes = core_floating_nodes(api->host.core, &arena);
    for (size_t i = 0; i < count; i++) {
        if (!is_in_pool(&pool, addresses[i].ip))
            continue;
        const struct floating_choice choice = floating_choose(nodes, &addresses[i]);
        json_array_append_new(list, present_address(api, &addresses[i], &choice));
        if (why.size_bytes == 0)
            reason = floating_explain(addresses[i].ip, &choice, &why);
    }
    present_condition(status, "Ready", why.size_bytes == 0, reason,
                      why.size_bytes > 0 ? buf_text(&why) : "each address in use has a node",
                      object->version.hlc >> 16);
    arena_fini(&arena);
    model_address_pool_fini(&pool);
    return status;
}

const char *floating_why(struct api *api, const struct floating_address *address, struct buf *text)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    const struct floating_choice choice =
        floating_choose(core_floating_nodes(api->host.core, &arena), address);
    arena_fini(&arena);
    return floating_explain(address->ip, &choice, text);
}

/* ---- Admission */

static size_t size_of(struct bytes body)
{
    struct model_address_pool pool;
    struct error ignored = ERROR_INIT;
    if (model_address_pool_decode(body, &pool, &ignored) < 0)
        return 0;
    size_t count = model_address_pool_size(&pool);
    model_address_pool_fini(&pool);
    return count;
}

static bool overlaps_service_range(struct bytes body, struct number_range range)
{
    struct model_address_pool pool;
    struct error ignored = ERROR_INIT;
    if (model_address_pool_decode(body, &pool, &ignored) < 0)
        return false;
    bool found = model_service_range_contains(range, pool.ingress_ip) ||
                 model_service_range_contains(range, pool.api_ip);
    for (size_t i = 0; i < pool.addresses.count; i++)
        found |= pool.addresses.ranges[i].first <= range.last &&
                 range.first <= pool.addresses.ranges[i].last;
    model_address_pool_fini(&pool);
    return found;
}

bool addresspool_admit(struct api_request *request, const struct model_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    size_t stored_count = 0, others_count = 0;
    model_key_format(&object->key, key);
    const struct bytes body = {(const uint8_t *)object->canonical, object->size_bytes};
    const struct number_range range = core_service_range(request->api->host.core);
    size_t count = size_of(body);
    if (overlaps_service_range(body, range)) {
        char text[MODEL_SERVICE_RANGE_TEXT_BYTES];
        respond_failure(request, 422, "Invalid", NULL,
                        "spec: the addresses must be outside the Service range %s",
                        model_service_range_format(range, text));
        return false;
    }
    CORE_OBJECTS_FOREACH (pool, request->api->host.core,
                          MODEL_KEY_PREFIX(&model_kind_addresspool, NULL)) {
        if (string_equal(pool->key, key))
            stored_count = size_of(pool->body);
        else
            others_count += size_of(pool->body);
    }
    if (count <= stored_count || count + others_count <= MODEL_POOL_ADDRESSES_MAX)
        return true;
    respond_failure(request, 403, "Forbidden", NULL,
                    "all AddressPools together would have %zu addresses, and the limit is %d; use "
                    "smaller ranges",
                    count + others_count, MODEL_POOL_ADDRESSES_MAX);
    return false;
}

/* ---- The Ingresses and the API */

void floating_list_ingress(struct api *api, json_t *list)
{
    size_t count = 0;
    const struct floating_address *addresses =
        services_floating(core_services(api->host.core), &count);
    for (size_t i = 0; i < count; i++)
        if (addresses[i].ingress)
            json_array_append_new(list, json_pack("{s:o}", "ip", present_ipv4(addresses[i].ip)));
}

json_t *floating_list_api(struct api *api)
{
    struct core *core = api->host.core;
    struct core_member member;
    struct arena arena;
    char text[MODEL_IPV4_TEXT_BYTES];
    size_t count = 0;
    json_t *list = json_array();
    const struct floating_address *addresses = services_floating(core_services(core), &count);
    arena_init(&arena, SIZE_MAX);
    const struct floating_nodes *nodes = core_floating_nodes(core, &arena);
    for (size_t i = 0; i < count; i++) {
        const struct floating_choice choice = floating_choose(nodes, &addresses[i]);
        if (addresses[i].api && choice.problem == FLOATING_OK &&
            core_member(core, choice.node, &member))
            json_array_append_new(list,
                                  json_sprintf("%s:%u", model_ipv4_format(addresses[i].ip, text),
                                               (unsigned)member.record->api_port));
    }
    arena_fini(&arena);
    return list;
}

void traffic_handle(struct api_request *request)
{
    bool is_draining = core_is_draining(request->api->host.core);
    respond(request, is_draining ? 503 : 200, "text/plain",
            bytes_of_string(is_draining ? "draining" : "ok"));
}
