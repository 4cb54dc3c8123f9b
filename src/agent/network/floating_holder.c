/* Probes, adds, announces and removes floating addresses. An address is added with a lifetime and
 * must be renewed, so that it expires if the agent dies. */
#include "src/agent/network/floating_holder.h"

#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "model/decode/address_pool.h"
#include "os/file.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/floating.h"
#include "src/agent/state/problems.h"

/* Packets to read at once: enough for a response to the probe for every address. */
#define PACKETS_MAX (2 * MODEL_POOL_ADDRESSES_MAX)
/* An address that was not renewed for this long may have expired. */
#define EXPIRY_MS_MIN (ACD_LIFETIME_S * 1000 * 3 / 4)

/* An address that this node holds or wants. */
struct candidate {
    uint32_t ip;
    struct podnet_address link;
    enum acd_goal goal;
    struct acd acd;
    bool is_in_conflict;
    bool failed;                   /* The last attempt to add it failed. */
    boot_ms_t lasts_until_boot_ms; /* The kernel certainly has it until then. */
};

struct floating_holder {
    struct agent *agent;
    const struct podnet_host *host;
    const struct floating_nodes *nodes; /* The basis of the goals; NULL before the first ones. */
    struct podnet_address links[ARP_LINKS_MAX];
    size_t links_count;
    struct candidate *candidates;
    size_t candidates_count, candidates_capacity;
    uv_timer_t timer;
    int arp_fd; /* -1 until there is a link. */
    uv_poll_t poll;
    struct error arp_error, address_error;
    bool has_gained; /* The host has gained an address since the last `capture_flows` began. */
    bool is_capturing;
};

static struct candidate *find(const struct floating_holder *holder, uint32_t ip)
{
    for (size_t i = 0; i < holder->candidates_count; i++)
        if (holder->candidates[i].ip == ip)
            return &holder->candidates[i];
    return NULL;
}

static struct candidate *add(struct floating_holder *holder, uint32_t ip,
                             const struct podnet_address *link)
{
    MEM_GROW(holder->candidates, holder->candidates_count, holder->candidates_capacity);
    struct candidate *candidate = &holder->candidates[holder->candidates_count++];
    *candidate = (struct candidate){.ip = ip, .link = *link, .goal = ACD_HOLD};
    return candidate;
}

/* ---- Actions */

static void capture_flows(struct floating_holder *holder);

static void run_capture(void *context)
{
    const struct floating_holder *holder = context;
    podnet_capture_flows(holder->agent->podnet);
}

static void on_captured(void *context)
{
    struct floating_holder *holder = context;
    holder->is_capturing = false;
    capture_flows(holder);
}

/* Clients keep sending to a node while it lacks the address. The kernel would never translate those
 * UDP flows, because it decides at their first packet. */
static void capture_flows(struct floating_holder *holder)
{
    if (!holder->has_gained || holder->is_capturing)
        return;
    holder->has_gained = false;
    holder->is_capturing = true;
    pool_submit(holder->agent->loop, POOL_NETWORK, run_capture, on_captured, holder);
}

static void add_address(struct floating_holder *holder, struct candidate *candidate)
{
    struct error error = ERROR_INIT;
    const boot_ms_t before_boot_ms = agent_now().boot_ms;
    candidate->failed = podnet_hold_address(holder->agent->podnet, candidate->link.index,
                                            candidate->ip, ACD_LIFETIME_S, &error) < 0;
    if (candidate->failed) {
        holder->address_error = error;
        return;
    }
    holder->has_gained |= agent_now().boot_ms >= candidate->lasts_until_boot_ms;
    candidate->lasts_until_boot_ms = before_boot_ms + EXPIRY_MS_MIN;
}

static void perform(struct floating_holder *holder, struct candidate *candidate, bool was_held,
                    unsigned int actions)
{
    struct podnet *podnet = holder->agent->podnet;
    struct error ignored = ERROR_INIT;
    char text[MODEL_IPV4_TEXT_BYTES];
    const uint32_t ip = candidate->ip;
    if (actions & ACD_ADD)
        add_address(holder, candidate);
    /* An address that cannot be removed expires. */
    if (actions & ACD_REMOVE) {
        (void)podnet_drop_address(podnet, candidate->link.index, ip, &ignored);
        candidate->lasts_until_boot_ms = 0;
    }
    /* A probe that was not sent proves nothing, so start over. Announcements are repeated. */
    if ((actions & ACD_PROBE) && arp_probe(holder->arp_fd, &candidate->link, ip, &ignored) < 0 &&
        !candidate->acd.is_held)
        candidate->acd.sent_count = 0;
    if ((actions & ACD_ANNOUNCE) && !candidate->failed)
        (void)arp_announce(holder->arp_fd, &candidate->link, ip, &ignored);
    if (was_held != candidate->acd.is_held)
        agent_log("%s the floating address %s", was_held ? "released" : "holding",
                  model_ipv4_format(ip, text));
}

static void tick(struct floating_holder *holder, struct candidate *candidate, boot_ms_t now_boot_ms)
{
    const bool was_held = candidate->acd.is_held;
    perform(holder, candidate, was_held, acd_tick(&candidate->acd, candidate->goal, now_boot_ms));
    const bool is_in_conflict = acd_is_in_conflict(&candidate->acd, now_boot_ms);
    if (is_in_conflict != candidate->is_in_conflict)
        floating_changed(holder->agent);
    candidate->is_in_conflict = is_in_conflict;
}

/* ---- Packets */

static bool is_own_mac(const struct podnet_host *host, const uint8_t mac[static PODNET_MAC_BYTES])
{
    for (size_t i = 0; i < host->macs_count; i++)
        if (memcmp(host->macs[i], mac, PODNET_MAC_BYTES) == 0)
            return true;
    return false;
}

/* Returns true if any packet was about a candidate. */
static bool read_packets(struct floating_holder *holder)
{
    const struct agent *agent = holder->agent;
    struct arp_sighting sighting;
    bool any = false;
    for (int i = 0; i < PACKETS_MAX && arp_receive(holder->arp_fd, &sighting); i++) {
        struct candidate *candidate = find(holder, sighting.ip);
        /* Linux responds on every interface, so a host with two on one link hears itself. */
        if (candidate == NULL || candidate->link.index != sighting.index ||
            is_own_mac(holder->host, sighting.mac))
            continue;
        any = true;
        /* With newer nodes than the goals, this node would take the address from a peer that has
         * just come back and should keep it. */
        const bool is_from_peer =
            holder->nodes != NULL && floating_is_peer(holder->nodes, sighting.mac);
        const boot_ms_t now_boot_ms = agent_now().boot_ms;
        const bool was_held = candidate->acd.is_held;
        perform(holder, candidate, was_held,
                acd_receive(&candidate->acd, &sighting, is_from_peer,
                            (uint32_t)hash64_pair(agent->identity.id, now_boot_ms), now_boot_ms));
    }
    return any;
}

static void on_timer(uv_timer_t *timer)
{
    holder_run(timer->data);
}

static void on_packets(uv_poll_t *poll, int status, int events)
{
    if (read_packets(poll->data))
        holder_run(poll->data);
}

/* ---- Links and goals */

static int listen_on_links(struct floating_holder *holder, struct error *error)
{
    int indexes[ARP_LINKS_MAX];
    if (holder->arp_fd < 0) {
        holder->arp_fd = arp_open(error);
        if (holder->arp_fd < 0)
            return -1;
        ASSERT(uv_poll_init(holder->agent->loop, &holder->poll, holder->arp_fd) == 0);
        holder->poll.data = holder;
        (void)uv_poll_start(&holder->poll, UV_READABLE, on_packets);
    }
    for (size_t i = 0; i < holder->links_count; i++)
        indexes[i] = holder->links[i].index;
    return arp_listen(holder->arp_fd, indexes, holder->links_count, error);
}

bool holder_set_links(struct floating_holder *holder, const struct podnet_address *links,
                      size_t count)
{
    bool changed = count != holder->links_count || holder->arp_error.code != ERROR_NONE;
    for (size_t i = 0; i < count; i++) {
        changed = changed || holder->links[i].index != links[i].index;
        holder->links[i] = links[i];
    }
    holder->links_count = count;
    holder->arp_error = ERROR_INIT;
    if (changed && (count > 0 || holder->arp_fd >= 0))
        (void)listen_on_links(holder, &holder->arp_error);
    agent_failure(holder->agent, "ARPUnavailable", "cannot hold floating addresses",
                  &holder->arp_error);
    return holder->arp_error.code == ERROR_NONE;
}

static const struct podnet_address *link_for(const struct floating_holder *holder, uint32_t ip)
{
    for (size_t i = 0; i < holder->links_count; i++) {
        const struct podnet_address *link = &holder->links[i];
        const struct number_range subnet = ranges_of_subnet(link->ip, link->prefix_bits);
        if (subnet.first < ip && ip < subnet.last)
            return link;
    }
    return NULL;
}

void holder_begin_goals(struct floating_holder *holder, const struct floating_nodes *nodes)
{
    holder->nodes = nodes;
    for (size_t i = 0; i < holder->candidates_count; i++)
        holder->candidates[i].goal = ACD_RELEASE;
}

void holder_set_goal(struct floating_holder *holder, uint32_t ip, enum acd_goal goal)
{
    const struct podnet_address *link = link_for(holder, ip);
    struct candidate *candidate = find(holder, ip);
    if (link == NULL || (candidate == NULL && goal != ACD_HOLD))
        return;
    if (candidate == NULL)
        candidate = add(holder, ip, link);
    /* If the subnet has moved to another interface, start over there. */
    if (candidate->link.index != link->index) {
        candidate->goal = ACD_RELEASE;
        tick(holder, candidate, agent_now().boot_ms);
    }
    candidate->link = *link;
    candidate->goal = goal;
}

/* ---- Running */

void holder_run(struct floating_holder *holder)
{
    boot_ms_t due_boot_ms = BOOT_MS_NEVER;
    size_t kept_count = 0;
    bool failed = false;
    /* A response that waits in the socket must not be taken for silence. */
    if (holder->arp_fd >= 0)
        (void)read_packets(holder);
    for (size_t i = 0; i < holder->candidates_count; i++) {
        struct candidate *candidate = &holder->candidates[i];
        tick(holder, candidate, agent_now().boot_ms);
        const boot_ms_t deadline_boot_ms = acd_deadline(&candidate->acd);
        if (deadline_boot_ms == BOOT_MS_NEVER)
            continue;
        due_boot_ms = deadline_boot_ms < due_boot_ms ? deadline_boot_ms : due_boot_ms;
        failed = failed || candidate->failed;
        holder->candidates[kept_count++] = *candidate;
    }
    holder->candidates_count = kept_count;
    capture_flows(holder);
    if (!failed)
        holder->address_error = ERROR_INIT;
    agent_failure(holder->agent, "FloatingAddressFailure", "cannot hold a floating address",
                  &holder->address_error);
    const boot_ms_t now_boot_ms = agent_now().boot_ms;
    if (due_boot_ms == BOOT_MS_NEVER)
        uv_timer_stop(&holder->timer);
    else
        uv_timer_start(&holder->timer, on_timer,
                       due_boot_ms > now_boot_ms ? due_boot_ms - now_boot_ms : 1, 0);
}

void holder_report_conflicts(const struct floating_holder *holder, struct floating_report *report)
{
    for (size_t i = 0; i < holder->candidates_count; i++) {
        const struct candidate *candidate = &holder->candidates[i];
        if (!candidate->is_in_conflict ||
            report->conflicts_count == WIRE_NODE_STATUS_CONFLICTS_COUNT_MAX)
            continue;
        struct wire_conflict *conflict = &report->conflicts[report->conflicts_count++];
        conflict->ip = candidate->ip;
        memcpy(conflict->mac, candidate->acd.other_mac, sizeof(conflict->mac));
    }
}

bool holder_has_goal(const struct floating_holder *holder, enum acd_goal goal)
{
    for (size_t i = 0; i < holder->candidates_count; i++)
        if (holder->candidates[i].acd.is_held && holder->candidates[i].goal == goal)
            return true;
    return false;
}

/* ---- Lifecycle */

/* Adds the interface of an adopted address to the links, so that a takeover is noticed. */
static void add_link(struct podnet_address *links, size_t *count,
                     const struct podnet_address *address)
{
    for (size_t i = 0; i < *count; i++)
        if (links[i].index == address->index)
            return;
    if (*count < ARP_LINKS_MAX)
        links[(*count)++] = *address;
}

struct floating_holder *holder_new(struct agent *agent, const struct podnet_host *host)
{
    struct podnet_address links[ARP_LINKS_MAX];
    size_t links_count = 0;
    struct floating_holder *holder = MEM_NEW(struct floating_holder);
    *holder = (struct floating_holder){.agent = agent, .host = host, .arp_fd = -1};
    loop_timer_init(agent, &holder->timer, holder);
    for (size_t i = 0; i < host->addresses_count; i++) {
        const struct podnet_address *address = &host->addresses[i];
        if (!address->is_floating)
            continue;
        acd_adopt(&add(holder, address->ip, address)->acd, agent_now().boot_ms);
        add_link(links, &links_count, address);
    }
    (void)holder_set_links(holder, links, links_count);
    holder_run(holder);
    return holder;
}

void holder_close(struct floating_holder *holder, bool (*keeps)(void *context, uint32_t ip),
                  void *context)
{
    struct podnet *podnet = holder->agent->podnet;
    for (size_t i = 0; i < holder->candidates_count; i++) {
        const struct candidate *candidate = &holder->candidates[i];
        struct error error = ERROR_INIT;
        if (!candidate->acd.is_held)
            continue;
        int result =
            candidate->goal == ACD_HOLD && keeps(context, candidate->ip)
                ? podnet_hold_address(podnet, candidate->link.index, candidate->ip,
                                      ACD_RESTART_LIFETIME_S, &error)
                : podnet_drop_address(podnet, candidate->link.index, candidate->ip, &error);
        if (result < 0)
            agent_warn("%s", error.message);
    }
    holder->candidates_count = 0;
    holder->has_gained = false;
    uv_close((uv_handle_t *)&holder->timer, NULL);
    if (holder->arp_fd >= 0)
        uv_close((uv_handle_t *)&holder->poll, NULL);
}

void holder_free(struct floating_holder *holder)
{
    fd_close(holder->arp_fd);
    mem_free(holder->candidates);
    mem_free(holder);
}
