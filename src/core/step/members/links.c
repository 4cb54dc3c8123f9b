#include "src/core/step/members/links.h"

#include "base/address_scope.h"
#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "shoal/paths.h"
#include "src/core/step/members/members.h"
#include "src/core/step/problems.h"

/* A path counts as lost once it has failed for this many rounds and this long. All paths also fail
 * when a peer dies, which must not change any route. Only rounds with an alive peer count, and
 * membership suspects a dead one well within this time. */
#define LOST_ROUNDS 3
#define LOST_MS     5000
#define WARNING_MS  10000
#define LINKS_MAX   1024
/* How much of a peer's name a warning shows. Messages have a limited length, and the advice at the
 * end must not be cut off. */
#define NAME_SHOWN_BYTES 63
/* The value lists the IDs of each relayed peer and its relay. */
#define RELAYS_KEY       EFFECT_META_PREFIX "relays"
#define RELAY_PAIR_BYTES 16

/* Consecutive rounds in which a path has failed. */
struct outage {
    uint32_t rounds_count;
    boot_ms_t since_boot_ms;
    bool is_restored; /* It began before the agent started. */
};

/* A link that has failed in its last round, at least in part. */
struct link {
    uint64_t node;
    struct outage datagrams, streams, relays;
    boot_ms_t direct_boot_ms;
    uint64_t own_relay; /* This node's choice, which its status names. */
    enum core_path path;
    uint64_t relay;
    bool needs_udp, needs_tcp; /* The warning asks for these. */
};

struct links {
    struct link *items;
    size_t count, capacity;
    struct buf unreachable_pods; /* As in EVENT_PODS_UNREACHABLE. */
    bool is_remote;
    struct wire_relayed_peer published[WIRE_NODE_STATUS_DETOURS_COUNT_MAX];
};

struct links *links_new(void)
{
    return MEM_NEW(struct links);
}

void links_free(struct links *links)
{
    buf_fini(&links->unreachable_pods);
    mem_free(links->items);
    mem_free(links);
}

static struct link *find_link(const struct links *links, uint64_t node)
{
    for (size_t i = 0; i < links->count; i++)
        if (links->items[i].node == node)
            return &links->items[i];
    return NULL;
}

bool link_is_indirect(const struct core *core, uint64_t node)
{
    const struct link *link = find_link(core->links, node);
    return link != NULL && link->path >= CORE_PATH_RELAY;
}

struct core_link core_link(const struct core *core, uint64_t node)
{
    const struct link *link = find_link(core->links, node);
    const struct member_link measured = member_link(core->members, node);
    struct core_link result = {.direct_boot_ms = measured.direct_boot_ms,
                               .loss_percent = measured.loss_percent};
    (void)swim_address(core, node, &result.endpoint);
    member_translate(core->members, node, &result.endpoint);
    if (link != NULL) {
        result.path = link->path;
        result.relay = link->relay;
        result.direct_boot_ms = link->direct_boot_ms;
    }
    return result;
}

/* ---- Endpoints */

static void refresh_unreachable_pods(struct core *core)
{
    const struct buf *nodes = &core->links->unreachable_pods;
    for (size_t at = 0; at < nodes->size_bytes; at += 8)
        services_node_changed(core->services, core->store, load_be(nodes->data + at, 8));
}

void links_set_unreachable_pods(struct core *core, struct bytes nodes)
{
    struct buf *known = &core->links->unreachable_pods;
    ASSERT(nodes.size_bytes % 8 == 0);
    if (bytes_equal(nodes, bytes_of_buf(known)))
        return;
    refresh_unreachable_pods(core);
    buf_clear(known);
    buf_append(known, nodes.data, nodes.size_bytes);
    refresh_unreachable_pods(core);
}

bool link_is_avoided(const struct core *core, uint64_t node)
{
    const struct buf *nodes = &core->links->unreachable_pods;
    for (size_t at = 0; at < nodes->size_bytes; at += 8)
        if (load_be(nodes->data + at, 8) == node)
            return true;
    return link_is_indirect(core, node) || member_link(core->members, node).is_lossy;
}

void link_loss_changed(struct core *core, uint64_t node)
{
    buf_auto_t text = BUF_INIT;
    services_node_changed(core->services, core->store, node);
    MEMBERS_FOREACH (view, core->members)
        if (text.size_bytes == 0 && member_link(core->members, view.node).is_lossy)
            buf_printf(&text,
                       "the link to %.*s keeps losing packets, so Services prefer the pods of "
                       "other nodes",
                       (int)min_u64(view.record->name.size_bytes, NAME_SHOWN_BYTES),
                       (const char *)view.record->name.data);
    if (problems_set(core, "LinkLossy", PROBLEM_WARNING, buf_text(&text)) && text.size_bytes > 0)
        effects_warn(core->effects, "%s", buf_text(&text));
}

/* ---- Relays */

bool core_is_relay(const struct core *core)
{
    for (size_t i = 0; i < member_count(core->members); i++) {
        enum member_status member_status;
        struct wire_node_status space;
        const uint64_t node = member_record_at(core->members, i, &member_status)->node;
        const struct wire_node_status *status =
            store_node_status_transient(core->store, node, &space);
        for (size_t k = 0; status != NULL && k < status->detours_count; k++)
            if (status->detours[k].relay == core->node)
                return true;
    }
    return false;
}

static bool may_relay(void *context, const struct member_view *view)
{
    return !link_is_indirect(context, view->node);
}

static bool is_open_relay(void *context, const struct member_view *view)
{
    return !view->record->behind_nat && may_relay(context, view);
}

/* Returns true if the member can relay for a node behind NAT. The pods of such a node are reached
 * only through WireGuard, so the relay needs a tunnel key. */
static bool is_tunnel_relay(void *context, const struct member_view *view)
{
    return view->record->tunnel_key.size_bytes > 0 && is_open_relay(context, view);
}

size_t links_pick_relays(struct core *core, uint64_t node, uint64_t likely,
                         uint64_t ret_relays[static TRIED_RELAYS_COUNT + 1])
{
    struct member_view views[MEMBER_PICK_MAX], view;
    const bool has_nat = core->config.self.behind_nat || peer_is_behind_nat(core, node);
    member_filter filter = has_nat ? is_tunnel_relay : is_open_relay;
    size_t picked = member_pick(core->members, TRIED_RELAYS_COUNT, node, filter, core, views);
    size_t count = 0;
    if (picked == 0) {
        filter = may_relay;
        picked = member_pick(core->members, TRIED_RELAYS_COUNT, node, filter, core, views);
    }
    if (likely != node && member_find(core->members, likely, &view) &&
        is_live_status(view.status) && filter(core, &view))
        ret_relays[count++] = likely;
    for (size_t i = 0; i < picked; i++)
        if (views[i].node != likely)
            ret_relays[count++] = views[i].node;
    return count;
}

/* Returns the relay that the routes of pods use, or 0. */
static uint64_t pod_relay_of(const struct link *link)
{
    return link->path >= CORE_PATH_RELAY ? link->relay : 0;
}

uint64_t link_pod_relay(const struct core *core, uint64_t node)
{
    const struct link *link = find_link(core->links, node);
    return link != NULL ? pod_relay_of(link) : 0;
}

/* Stores the relay of each indirect link. Pods and their routes keep working while the agent
 * restarts. If the next agent began with direct paths, it would replace those routes with ones that
 * do not work, until it had found the relays again. */
static void persist_relays(struct core *core)
{
    buf_auto_t pairs = BUF_INIT;
    for (size_t i = 0; i < core->links->count; i++) {
        const struct link *link = &core->links->items[i];
        uint8_t pair[RELAY_PAIR_BYTES];
        store_be(pair, link->node, 8);
        store_be(pair + 8, link->relay, 8);
        if (pod_relay_of(link) != 0)
            buf_append(&pairs, pair, sizeof(pair));
    }
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_META,
                    bytes_of_string(RELAYS_KEY), bytes_of_buf(&pairs));
}

void links_restore(struct links *links, struct bytes key, struct bytes payload)
{
    if (!bytes_equal_string(key, RELAYS_KEY))
        return;
    for (size_t at = 0; at + RELAY_PAIR_BYTES <= payload.size_bytes && links->count < LINKS_MAX;
         at += RELAY_PAIR_BYTES) {
        const uint64_t relay = load_be(payload.data + at + 8, 8);
        MEM_GROW(links->items, links->count, links->capacity);
        links->items[links->count++] = (struct link){.node = load_be(payload.data + at, 8),
                                                     .datagrams.is_restored = true,
                                                     .streams.is_restored = true,
                                                     .own_relay = relay,
                                                     .path = CORE_PATH_RELAY,
                                                     .relay = relay};
    }
}

/* ---- What other nodes and users see */

void links_publish(struct core *core, struct wire_node_status *status)
{
    struct links *links = core->links;
    status->is_remote = links->is_remote;
    status->detours = links->published;
    for (size_t i = 0; i < links->count; i++)
        if (links->items[i].path >= CORE_PATH_RELAY &&
            status->detours_count < WIRE_NODE_STATUS_DETOURS_COUNT_MAX)
            links->published[status->detours_count++] = (struct wire_relayed_peer){
                .node = links->items[i].node, .relay = links->items[i].own_relay};
}

/* Writes the warning about a degraded link, with the port to open. That is the peer's port, unless
 * the peer is behind NAT. It then opens all connections, to this node's port. */
static void explain_link(const struct core *core, const struct link *link, size_t others_count,
                         struct buf *text)
{
    struct member_view view;
    struct address address = {.port = 0};
    ASSERT(member_find(core->members, link->node, &view));
    const struct wire_member *peer = view.record;
    (void)swim_address(core, peer->behind_nat ? core->node : link->node, &address);
    const char *protocols = !link->needs_tcp ? "UDP" : !link->needs_udp ? "TCP" : "UDP and TCP";
    char where[ADDRESS_TEXT_BYTES_MAX];
    buf_printf(text, "no direct %s to %.*s", protocols,
               (int)min_u64(peer->name.size_bytes, NAME_SHOWN_BYTES),
               (const char *)peer->name.data);
    if (others_count > 0)
        buf_printf(text, " (degraded links: %zu)", others_count + 1);
    buf_printf(text, "; open %s port %u between the two nodes, in both directions (%s)", protocols,
               address.port, address_format(&address, where));
}

static void review_links(struct core *core)
{
    struct links *links = core->links;
    const struct link *shown = NULL;
    size_t indirect_count = 0, degraded_count = 0;
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < links->count; i++) {
        const struct link *link = &links->items[i];
        const bool is_degraded = link->needs_udp || link->needs_tcp;
        if ((link->path < CORE_PATH_RELAY && !is_degraded) ||
            !member_is_live(core->members, link->node))
            continue;
        indirect_count += link->path >= CORE_PATH_RELAY;
        degraded_count += is_degraded;
        if (is_degraded && (shown == NULL || link->node < shown->node))
            shown = link;
    }
    const bool is_remote =
        indirect_count > 0 && 2 * indirect_count >= member_live_count(core->members) - 1;
    core->status_unpublished |= is_remote != links->is_remote;
    links->is_remote = is_remote;
    if (shown != NULL)
        explain_link(core, shown, degraded_count - 1, &text);
    if (problems_set(core, "LinkDegraded", PROBLEM_WARNING, buf_text(&text)) && shown != NULL)
        effects_warn(core->effects, "%s", buf_text(&text));
}

static void announce_link(struct core *core, const struct link *old, const struct link *new)
{
    uint8_t key[8];
    store_be(key, old->node, sizeof(key));
    const bool was_indirect = old->path >= CORE_PATH_RELAY,
               is_indirect = new->path >= CORE_PATH_RELAY;
    if (was_indirect != is_indirect)
        services_node_changed(core->services, core->store, old->node);
    if (was_indirect != is_indirect || (is_indirect && old->own_relay != new->own_relay))
        core->status_unpublished = true;
    if (pod_relay_of(old) != pod_relay_of(new))
        persist_relays(core);
    if (old->path != new->path || old->relay != new->relay)
        effects_notify(core->effects, EFFECT_TABLE_MEMBER, EFFECT_CHANGED,
                       (struct bytes){key, sizeof(key)}, (struct bytes){.data = NULL});
    if (was_indirect != is_indirect || old->needs_udp != new->needs_udp ||
        old->needs_tcp != new->needs_tcp)
        review_links(core);
}

void links_members_changed(struct core *core)
{
    if (core->links->count > 0)
        review_links(core);
}

/* ---- Rounds */

void link_forget(struct core *core, uint64_t node)
{
    struct link *link = find_link(core->links, node);
    if (link == NULL)
        return;
    const struct link old = *link;
    *link = core->links->items[--core->links->count];
    announce_link(core, &old, &(struct link){.node = node});
}

static void count_round(const struct core *core, struct outage *outage, bool works)
{
    if (works || outage->rounds_count == 0)
        outage->since_boot_ms = core->now.boot_ms;
    outage->rounds_count = works ? 0 : outage->rounds_count + 1;
    outage->is_restored &= !works;
}

static bool has_lasted(const struct core *core, const struct outage *outage, uint64_t ms)
{
    return outage->rounds_count >= LOST_ROUNDS && core->now.boot_ms >= outage->since_boot_ms + ms;
}

static bool is_lost(const struct core *core, const struct outage *outage)
{
    return outage->is_restored || has_lasted(core, outage, LOST_MS);
}

/* Returns the relay for an indirect link, or 0. Pod traffic must use the same relay in both
 * directions, because WireGuard accepts a subnet from only one peer. Each end may have found a
 * different one, so both use the one that the node with the lower ID lists in its status, if it is
 * usable. A node that has found none, as when only one direction is broken, also takes its
 * peer's. */
static uint64_t agreed_relay(const struct core *core, const struct link *link)
{
    struct wire_node_status space;
    const struct wire_node_status *status =
        link->node < core->node || link->own_relay == 0
            ? store_node_status_transient(core->store, link->node, &space)
            : NULL;
    for (size_t i = 0; status != NULL && i < status->detours_count; i++) {
        const uint64_t relay = status->detours[i].relay;
        if (status->detours[i].node == core->node && relay != core->node && relay != link->node &&
            member_is_live(core->members, relay) && !link_is_indirect(core, relay))
            return relay;
    }
    return link->own_relay;
}

/* Routes the link through the agreed relay. If no relay works, pods keep using the last one. Only
 * its agent may be down, while its kernel still forwards their packets. */
static void make_indirect(const struct core *core, struct link *link)
{
    const uint64_t relay = agreed_relay(core, link);
    link->relay = relay != 0 ? relay : pod_relay_of(link);
    link->path = relay != 0 ? CORE_PATH_RELAY : CORE_PATH_NONE;
}

void link_status_changed(struct core *core, uint64_t node)
{
    struct link *link = find_link(core->links, node);
    if (link == NULL || link->path < CORE_PATH_RELAY)
        return;
    const struct link old = *link;
    make_indirect(core, link);
    announce_link(core, &old, link);
}

/* Returns true if the two nodes may be at different sites with no direct route between them: one is
 * behind NAT, and the other has only a private address. */
static bool may_be_apart(const struct wire_member *a, const struct wire_member *b)
{
    return (a->behind_nat && !ip_is_public(b->address.ip)) ||
           (b->behind_nat && !ip_is_public(a->address.ip));
}

/* Chooses the link's path from its outages, and decides whether to warn about it. The warning tells
 * the user to open a port, which would not help if both nodes are behind NAT, or if they may be at
 * different sites and have never reached each other directly. Two nodes behind NAT that have never
 * done so also take the first relay that works, without waiting for `LOST_MS`. */
static void settle_link(const struct core *core, struct link *link, const struct wire_member *peer)
{
    struct member_view own;
    ASSERT(member_find(core->members, core->node, &own));
    const struct wire_member *self = own.record;
    const bool is_natural = peer->behind_nat && self->behind_nat;
    const bool is_expected = is_natural && link->direct_boot_ms == 0 && link->own_relay != 0;
    const bool lacks_datagrams = is_expected || is_lost(core, &link->datagrams);
    const bool lacks_streams = is_expected || is_lost(core, &link->streams);
    if (lacks_datagrams && lacks_streams) {
        make_indirect(core, link);
    } else {
        link->path = lacks_datagrams ? CORE_PATH_STREAM : CORE_PATH_DATAGRAM;
        link->relay = lacks_streams ? link->own_relay : 0;
    }
    const bool is_fault = !is_natural && !(link->path == CORE_PATH_RELAY &&
                                           link->direct_boot_ms == 0 && may_be_apart(self, peer));
    link->needs_udp = is_fault && has_lasted(core, &link->datagrams, WARNING_MS);
    link->needs_tcp = is_fault && has_lasted(core, &link->streams, WARNING_MS);
}

void link_take_round(struct core *core, const struct member_view *peer, struct link_round round)
{
    struct links *links = core->links;
    struct link *link = find_link(links, peer->node);
    if (round.datagrams_work && round.streams_work) {
        link_forget(core, peer->node);
        return;
    }
    if (peer->status != MEMBER_ALIVE || (link == NULL && links->count == LINKS_MAX))
        return;
    const bool is_new = link == NULL;
    if (is_new) {
        MEM_GROW(links->items, links->count, links->capacity);
        link = &links->items[links->count++];
        *link = (struct link){.node = peer->node};
    }
    const struct link old = *link;
    if (is_new || round.datagrams_work || round.streams_work)
        link->direct_boot_ms = member_link(core->members, peer->node).direct_boot_ms;
    count_round(core, &link->datagrams, round.datagrams_work);
    count_round(core, &link->streams, round.streams_work);
    count_round(core, &link->relays, round.relay != 0);
    if (round.relay != 0 || is_lost(core, &link->relays))
        link->own_relay = round.relay;
    settle_link(core, link, peer->record);
    announce_link(core, &old, link);
}
