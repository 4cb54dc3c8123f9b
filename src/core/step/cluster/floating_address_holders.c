/* Chooses the holders of floating addresses (shoal/floating.h). */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_parser.h"
#include "model/load.h"
#include "model/validation/canonical.h"
#include "shoal/coordinator.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/members/members.h"

/* ---- This node's report */

static bool is_same_link(const struct wire_link *a, const struct wire_link *b)
{
    return a->ip == b->ip && a->prefix_bits == b->prefix_bits && a->router == b->router &&
           ARRAY_EQUAL(a->mac, b->mac);
}

static bool is_same_report(const struct floating_report *a, const struct floating_report *b)
{
    bool same = a->links_count == b->links_count && a->conflicts_count == b->conflicts_count &&
                a->draining == b->draining;
    for (size_t i = 0; same && i < a->links_count; i++)
        same = is_same_link(&a->links[i], &b->links[i]);
    for (size_t i = 0; same && i < a->conflicts_count; i++)
        same = a->conflicts[i].ip == b->conflicts[i].ip &&
               ARRAY_EQUAL(a->conflicts[i].mac, b->conflicts[i].mac);
    return same;
}

void floating_take_report(struct core *core, const struct floating_report *report)
{
    core->status_unpublished |= !is_same_report(&core->floating, report);
    core->floating = *report;
    /* The agent sends a report after each change of a Service or Gateway, so this is the time to
     * look for duplicate addresses. */
    core->reallocate_boot_ms = core->now.boot_ms;
}

static bool is_drained(const struct wire_member *record)
{
    return record->unschedulable || leaving_is_announced(record);
}

bool core_is_draining(const struct core *core)
{
    struct member_view self;
    return core->floating.draining ||
           (member_find(core->members, core->node, &self) && is_drained(self.record));
}

/* ---- The snapshot */

/* A live node that has reported links. */
struct holder {
    uint64_t node;
    struct bytes name;
    bool is_self, serves_api, serves_ingress, draining, is_remote, is_temporary;
    const struct wire_link *links;
    const struct wire_conflict *conflicts;
    size_t links_count, conflicts_count;
};

struct floating_nodes {
    struct holder *holders; /* Sorted by node ID. */
    size_t holders_count;
    struct number_range *reserved;
    size_t reserved_count, reserved_capacity;
};

static void reserve(struct floating_nodes *nodes, uint32_t ip)
{
    MEM_GROW(nodes->reserved, nodes->reserved_count, nodes->reserved_capacity);
    nodes->reserved[nodes->reserved_count++] = (struct number_range){ip, ip};
}

static void reserve_links(struct floating_nodes *nodes, const struct wire_node_status *status)
{
    for (size_t i = 0; i < status->links_count; i++) {
        const struct wire_link *link = &status->links[i];
        const struct number_range subnet = ranges_of_subnet(link->ip, link->prefix_bits);
        reserve(nodes, link->ip);
        reserve(nodes, link->router);
        reserve(nodes, subnet.first);
        reserve(nodes, subnet.last);
    }
}

static void *copy_array(struct arena *arena, const void *items, size_t count, size_t item_bytes)
{
    void *copy = arena_alloc(arena, count + 1, item_bytes);
    return count > 0 ? memcpy(copy, items, count * item_bytes) : copy;
}

static void add_member(const struct core *core, const struct member_view *view, struct arena *arena,
                       struct floating_nodes *nodes)
{
    struct wire_node_status space;
    struct address address = {.port = 0};
    ARRAY_COPY(address.ip, view->record->address.ip);
    if (address_is_ipv4(&address))
        reserve(nodes, load_be32(address.ip + 12));
    const struct wire_node_status *status =
        store_node_status_transient(core->store, view->node, &space);
    if (status == NULL || status->links_count == 0)
        return;
    reserve_links(nodes, status);
    /* Unlike placement, this does not wait for a suspect to be declared dead. That is safe, because
     * the next node takes over an address only if nothing responds at it. A node that has restarted
     * is also skipped until its new run has published a status. */
    if (view->status != MEMBER_ALIVE || status->generation != view->record->generation)
        return;
    nodes->holders[nodes->holders_count++] = (struct holder){
        .node = view->node,
        .name = view->record->name,
        .is_self = view->self,
        .serves_api = view->record->api_port != 0 && address_is_ipv4(&address),
        .serves_ingress = !status->no_ingress,
        .draining = status->draining || is_drained(view->record),
        .is_temporary = view->record->temporary || view->record->flapping,
        .links = copy_array(arena, status->links, status->links_count, sizeof(status->links[0])),
        .links_count = status->links_count,
        .conflicts = copy_array(arena, status->conflicts, status->conflicts_count,
                                sizeof(status->conflicts[0])),
        .conflicts_count = status->conflicts_count,
    };
    nodes->holders[nodes->holders_count - 1].is_remote = peer_is_remote(core, view);
}

const struct floating_nodes *core_floating_nodes(const struct core *core, struct arena *arena)
{
    struct floating_nodes *nodes = arena_alloc(arena, 1, sizeof(*nodes));
    *nodes = (struct floating_nodes){
        .holders = arena_alloc(arena, member_count(core->members), sizeof(nodes->holders[0]))};
    MEMBERS_FOREACH (view, core->members)
        if (view.status != MEMBER_LEFT && !core_is_banned(core, view.node))
            add_member(core, &view, arena, nodes);
    struct number_range *reserved = nodes->reserved;
    if (reserved != NULL)
        nodes->reserved_count = ranges_normalize(reserved, nodes->reserved_count);
    nodes->reserved = copy_array(arena, reserved, nodes->reserved_count, sizeof(reserved[0]));
    mem_free(reserved);
    return nodes;
}

struct number_set floating_reserved(const struct floating_nodes *nodes)
{
    return (struct number_set){nodes->reserved, nodes->reserved_count};
}

bool floating_is_reserved(const struct floating_nodes *nodes, uint32_t ip)
{
    for (size_t i = 0; i < nodes->reserved_count; i++)
        if (nodes->reserved[i].first <= ip && ip <= nodes->reserved[i].last)
            return true;
    return false;
}

bool floating_is_peer(const struct floating_nodes *nodes, const uint8_t mac[static 6])
{
    for (size_t i = 0; i < nodes->holders_count; i++) {
        const struct holder *holder = &nodes->holders[i];
        for (size_t j = 0; j < holder->links_count && !holder->is_self; j++)
            if (ARRAY_EQUAL(holder->links[j].mac, mac))
                return true;
    }
    return false;
}

/* ---- The choice */

static bool can_serve(const struct holder *holder, const struct floating_address *address)
{
    if ((address->api && !holder->serves_api) ||
        (floating_is_for_proxy(address) && !holder->serves_ingress))
        return false;
    for (size_t i = 0; i < holder->links_count; i++) {
        const struct number_range subnet =
            ranges_of_subnet(holder->links[i].ip, holder->links[i].prefix_bits);
        if (subnet.first < address->ip && address->ip < subnet.last)
            return true;
    }
    return false;
}

/* Returns whichever comes first in the address's preference list. `best` may be NULL. */
static const struct holder *prefer(const struct holder *best, const struct holder *other,
                                   uint32_t ip)
{
    if (best == NULL)
        return other;
    if (best->draining != other->draining)
        return best->draining ? other : best;
    if (best->is_temporary != other->is_temporary)
        return best->is_temporary ? other : best;
    if (best->is_remote != other->is_remote)
        return best->is_remote ? other : best;
    return hash64_pair(ip, other->node) > hash64_pair(ip, best->node) ? other : best;
}

static int compare_node(const void *node, const void *holder)
{
    return compare_u64(*(const uint64_t *)node, ((const struct holder *)holder)->node);
}

static const struct holder *holder_of(const struct floating_nodes *nodes,
                                      const struct service_endpoint *endpoint)
{
    for (size_t i = 0; i < nodes->holders_count && endpoint->node_name[0] != '\0'; i++)
        if (bytes_equal_string(nodes->holders[i].name, endpoint->node_name))
            return &nodes->holders[i];
    return bsearch(&endpoint->node, nodes->holders, nodes->holders_count, sizeof(nodes->holders[0]),
                   compare_node);
}

/* With externalTrafficPolicy Local, only nodes with a ready endpoint are candidates. */
static const struct holder *choose_local(const struct floating_nodes *nodes,
                                         const struct floating_address *address,
                                         const struct service *service)
{
    const struct holder *best = NULL;
    for (size_t i = 0; i < service->endpoints_count; i++) {
        const struct service_endpoint *endpoint = &service->endpoints[i];
        const struct holder *holder = endpoint->ready ? holder_of(nodes, endpoint) : NULL;
        if (holder != NULL && can_serve(holder, address))
            best = prefer(best, holder, address->ip);
    }
    return best;
}

struct floating_choice floating_choose(const struct floating_nodes *nodes,
                                       const struct floating_address *address)
{
    const struct service *service = address->service;
    const struct holder *best = NULL;
    /* Services that share an address have the same traffic policy and pods, so any of them can
     * decide. Prefer one that is not over budget. */
    while (service != NULL && service->over_budget && service->next_sharing != NULL)
        service = service->next_sharing;
    if (floating_is_reserved(nodes, address->ip))
        return (struct floating_choice){.problem = FLOATING_RESERVED};
    for (size_t i = 0; i < nodes->holders_count; i++)
        if (can_serve(&nodes->holders[i], address))
            best = prefer(best, &nodes->holders[i], address->ip);
    if (best == NULL)
        return (struct floating_choice){.problem = FLOATING_NO_LINK};
    if (service != NULL && service->spec->external_local)
        best = choose_local(nodes, address, service);
    if (best == NULL || (service != NULL && service->over_budget))
        return (struct floating_choice){.problem = FLOATING_NO_ENDPOINTS};
    struct floating_choice choice = {.node = best->node};
    for (size_t i = 0; i < best->conflicts_count; i++) {
        if (best->conflicts[i].ip != address->ip)
            continue;
        choice.problem = FLOATING_IN_USE;
        ARRAY_COPY(choice.mac, best->conflicts[i].mac);
    }
    return choice;
}

const char *floating_explain(uint32_t ip, const struct floating_choice *choice, struct buf *text)
{
    char address[MODEL_IPV4_TEXT_BYTES];
    const uint8_t *mac = choice->mac;
    (void)model_ipv4_format(ip, address);
    switch (choice->problem) {
    case FLOATING_OK:
        break;
    case FLOATING_RESERVED:
        buf_printf(text,
                   "%s is the address of a node or a router, or the first or last of its subnet; "
                   "use another address",
                   address);
        return "AddressReserved";
    case FLOATING_NO_LINK:
        buf_printf(text,
                   "no live node that can serve %s has a link in its subnet; use an address in a "
                   "subnet of the nodes",
                   address);
        return "NoLink";
    case FLOATING_NO_ENDPOINTS:
        buf_printf(text, "no node in the subnet of %s has a ready endpoint of the Service",
                   address);
        return "NoEndpoints";
    case FLOATING_IN_USE:
        buf_printf(text,
                   "%s is in use by the host with MAC address %02x:%02x:%02x:%02x:%02x:%02x; "
                   "remove it from that host, or use another address",
                   address, mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
        return "AddressInUse";
    }
    return "Held";
}

/* ---- Duplicate allocations. Two nodes may allocate the same address at once. The coordinator of
 * the Service or Gateway that has lost it stores another one. */

#define REALLOCATE_RETRY_MS 1000
#define SERVICES_MAX        100

struct reallocation {
    struct core *core;
    struct arena arena;
    const struct floating_nodes *nodes; /* NULL until needed. */
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_object object; /* Only the body, with its new address. */
};

static bool load_with_address(struct reallocation *reallocation, uint32_t ip)
{
    const struct store_object *stored = core_get(reallocation->core, reallocation->key);
    if (stored == NULL)
        return false;
    json_auto_t *json = model_body_parse(stored->body);
    model_service_set_floating_ip(json, ip);
    reallocation->object.canonical = model_dump_generated(json, &reallocation->object.size_bytes);
    return true;
}

/* Returns 0 unless this node coordinates the object, and an address is free. */
static uint32_t choose_another(struct reallocation *reallocation, const struct model_key *key)
{
    struct core *core = reallocation->core;
    if (core_coordinator(core, model_key_format(key, reallocation->key)) != core->node)
        return 0;
    if (reallocation->nodes == NULL)
        reallocation->nodes = core_floating_nodes(core, &reallocation->arena);
    return services_choose_floating(core->services, key->namespace_name, key->name,
                                    floating_reserved(reallocation->nodes));
}

static bool find_duplicate(void *context, const struct service *service)
{
    struct model_key key;
    if (!service->floating_taken || service->spec->floating_is_requested ||
        !model_key_set(&key, MODEL_KIND_SERVICE, service->namespace_name, service->name))
        return true;
    const uint32_t ip = choose_another(context, &key);
    return ip == 0 || !load_with_address(context, ip);
}

static bool move_gateway(void *context, const char *text)
{
    struct model_key key;
    const uint32_t ip = model_key_parse(text, &key) ? choose_another(context, &key) : 0;
    return ip == 0 || !load_with_address(context, ip);
}

void floating_reallocate(struct core *core)
{
    struct reallocation reallocation = {.core = core};
    const struct model_object *object = &reallocation.object;
    core->reallocate_boot_ms = core->now.boot_ms + (core->synced ? 1 : REALLOCATE_RETRY_MS);
    if (!core->synced || !core_refresh_services(core, SERVICES_MAX))
        return;
    arena_init(&reallocation.arena, SIZE_MAX);
    services_each(core->services, NULL, find_duplicate, &reallocation);
    if (object->canonical == NULL)
        services_each_displaced_gateway(core->services, move_gateway, &reallocation);
    arena_fini(&reallocation.arena);
    core->reallocate_boot_ms = BOOT_MS_NEVER;
    if (object->canonical == NULL)
        return;
    effects_warn(core->effects,
                 "%s: an older object has the same floating address; allocating another",
                 reallocation.key);
    (void)core->control_output.write_object(
        core,
        &(struct control_write){.key = reallocation.key,
                                .body = {(const uint8_t *)object->canonical, object->size_bytes}});
    model_object_fini(&reallocation.object);
    core->reallocate_boot_ms = core->now.boot_ms + REALLOCATE_RETRY_MS;
}
