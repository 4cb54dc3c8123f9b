/* Finds a path that works to each peer whose direct paths are in doubt (proto/gossip.md 2.2).
 *
 * A firewall may block UDP but not TCP, or two nodes may be unable to reach each other although
 * both reach a third. Membership would keep such a peer alive through its indirect probes, while
 * all other messages to it were lost. Any overdue response therefore puts the peer's paths *in
 * doubt*, and this file then tests them in *rounds* of path probes.
 *
 * Each tested peer has two *lanes*: one for payloads that fit in a datagram, and one for larger
 * ones. A lane uses the cheapest path that works, in the order direct datagrams, a direct stream,
 * relayed datagrams and relayed streams. The rounds end when both direct paths work again. Lanes
 * react to a single lost packet, so links.c derives a steadier state from them. */
#include "src/core/step/members/relay_and_tcp_fallback.h"

#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "shoal/paths.h"
#include "src/core/step/members/detour.h"
#include "src/core/step/members/links.h"
#include "src/core/step/members/members.h"

#define OVERDUE_MS_MIN 100
/* Beyond this many peers, a new one replaces a random one. */
#define TESTED_PEERS_MAX 256
/* A round of probes lasts this long, or this many round trips if that is longer, so that the
 * probes do not add to the queue of a peer that is only slow. */
#define PATH_ROUND_MS     200
#define PATH_ROUND_TRIPS  4
#define PATH_ROUND_MS_MAX 5000
/* A search for a path gets this many quick rounds. Once it has succeeded or given up, each round
 * lasts this many times as long. */
#define SEARCH_ROUNDS 6

enum lane_state { LANE_UNTESTED, LANE_WORKS, LANE_BROKEN };

/* The path for one size of payloads. */
struct lane {
    struct peer_path path;
    enum lane_state state;
    bool is_confirmed; /* In this round. */
};

struct tested_peer {
    uint64_t node;
    struct lane small, large; /* `large` always consists of streams. */
    boot_ms_t round_boot_ms;  /* When the current round began. */
    uint64_t round_ms;        /* 0 before the first round. */
    uint32_t failed_rounds;   /* Consecutive rounds that have left a lane unconfirmed. */
    /* Rounds that have begun since the last stream message from any member. */
    uint32_t streamless_rounds;
    bool is_doubted; /* Since the round began. */
};

struct paths {
    struct tested_peer *peers;
    size_t count, capacity;
    uint64_t stream_peer; /* The member that sent the last stream message, or 0. */
    bool has_heard_stream, lacks_streams;
};

static const struct peer_path direct_datagram = {.is_stream = false};
static const struct peer_path direct_stream = {.is_stream = true};

struct paths *paths_new(void)
{
    return MEM_NEW(struct paths);
}

void paths_free(struct paths *paths)
{
    mem_free(paths->peers);
    mem_free(paths);
}

static struct tested_peer *find_tested(const struct paths *paths, uint64_t node)
{
    for (size_t i = 0; i < paths->count; i++)
        if (paths->peers[i].node == node)
            return &paths->peers[i];
    return NULL;
}

/* Returns the default path to a peer: through the relay that links.c has chosen for it, if any, and
 * otherwise direct. Each of the peer's two lanes, for small and for large payloads, starts on this
 * path, and returns to it when its current path breaks. A relay that is known to work is thus not
 * replaced by a random one. */
static struct peer_path settled_path(const struct core *core, uint64_t node, bool is_stream)
{
    return (struct peer_path){.relay = link_pod_relay(core, node), .is_stream = is_stream};
}

static struct tested_peer *ensure_tested(struct core *core, uint64_t node)
{
    struct paths *paths = core->paths;
    struct tested_peer *peer = find_tested(paths, node);
    if (peer != NULL)
        return peer;
    if (paths->count == TESTED_PEERS_MAX) {
        peer = &paths->peers[prng_below(&core->prng, paths->count)];
        link_forget(core, peer->node);
    } else {
        MEM_GROW(paths->peers, paths->count, paths->capacity);
        peer = &paths->peers[paths->count++];
    }
    *peer = (struct tested_peer){.node = node,
                                 .small.path = settled_path(core, node, false),
                                 .large.path = settled_path(core, node, true),
                                 .round_boot_ms = core->now.boot_ms};
    return peer;
}

static int path_cost(struct peer_path path)
{
    return 2 * (path.relay != 0) + path.is_stream;
}

static bool is_same_path(struct peer_path a, struct peer_path b)
{
    return a.relay == b.relay && a.is_stream == b.is_stream;
}

static bool has_direct_stream(const struct tested_peer *peer)
{
    return peer->large.state == LANE_WORKS && peer->large.path.relay == 0;
}

static uint64_t under_load_ms(const struct core *core, uint64_t ms)
{
    return ms * (1 + batches_congestion(core->batches, core->now.boot_ms));
}

static uint64_t round_ms_for(uint64_t round_trip_ms)
{
    return min_u64(max_u64(PATH_ROUND_MS, PATH_ROUND_TRIPS * round_trip_ms), PATH_ROUND_MS_MAX);
}

/* ---- Sending */

size_t path_datagram_bytes(const struct core *core, uint64_t node)
{
    const struct tested_peer *peer = find_tested(core->paths, node);
    const bool is_relayed = peer != NULL && peer->small.path.relay != 0;
    return DATAGRAM_BYTES_MAX - (is_relayed ? DETOUR_BYTES_MAX : 0);
}

void path_send(struct core *core, uint64_t node, const struct address *address, enum member_via via,
               struct bytes payload)
{
    const struct tested_peer *peer = find_tested(core->paths, node);
    const bool is_stream = via == MEMBER_VIA_STREAM || payload.size_bytes > DATAGRAM_BYTES_MAX;
    const struct peer_path usual = is_stream ? direct_stream : direct_datagram;
    const bool is_large = is_stream || payload.size_bytes > path_datagram_bytes(core, node);
    const struct peer_path path = peer == NULL ? usual
                                  : is_large   ? peer->large.path
                                               : peer->small.path;
    if (!is_same_path(path, usual))
        detour_send(core, node, path, is_stream, payload);
    else
        direct_send(core, node, *address, is_stream, payload);
    /* Rounds end when a peer stops being live, so the payload has just taken the direct path. If
     * the peer could only be reached through a relay, it would then never learn that it must refute
     * its death. Send a copy through its last relay. */
    const struct peer_path last = settled_path(core, node, false);
    if (peer == NULL && last.relay != 0 &&
        payload.size_bytes + DETOUR_BYTES_MAX <= DATAGRAM_BYTES_MAX && !is_stream)
        detour_send(core, node, last, false, payload);
}

bool path_relays_streams(const struct core *core, uint64_t node)
{
    const struct tested_peer *peer = find_tested(core->paths, node);
    return peer != NULL && peer->large.state == LANE_WORKS && peer->large.path.relay != 0;
}

static void send_over(struct core *core, uint64_t node, struct peer_path path,
                      struct wire_path_probe probe)
{
    buf_auto_t payload = BUF_INIT;
    if (!probe.is_response) {
        probe.sent_ms = (uint32_t)core->now.boot_ms;
        probe.relay = path.relay;
        probe.is_stream = path.is_stream;
    }
    wire_put_path_probe(&payload, &probe);
    detour_send(core, node, path, path.is_stream, bytes_of_buf(&payload));
}

/* ---- Evidence */

uint64_t path_overdue_ms(const struct core *core, uint64_t node)
{
    struct member_view view;
    const uint64_t rtt_ms = member_find(core->members, node, &view) ? view.rtt_us / 1000 : 0;
    return under_load_ms(core, max_u64(OVERDUE_MS_MIN, 2 * rtt_ms));
}

void path_doubt(struct core *core, uint64_t node)
{
    if (node != core->node && member_is_live(core->members, node))
        ensure_tested(core, node)->is_doubted = true;
}

void path_member_changed(struct core *core, uint64_t node, enum member_status status)
{
    if (status == MEMBER_LEFT)
        link_forget(core, node);
    else if (core->config.self.behind_nat || link_is_indirect(core, node))
        path_doubt(core, node);
    links_members_changed(core);
}

/* Notes that `path` works. The lane switches to it only if the lane is broken or the path is
 * cheaper, so that it does not alternate between equal paths. Returns true if the lane was
 * broken. */
static bool confirm_lane(struct lane *lane, struct peer_path path)
{
    const bool was_broken = lane->state == LANE_BROKEN;
    if (was_broken || path_cost(path) < path_cost(lane->path) || is_same_path(path, lane->path))
        *lane = (struct lane){.path = path, .state = LANE_WORKS, .is_confirmed = true};
    return was_broken;
}

static void set_lacks_streams(struct core *core, bool lacks)
{
    if (core->paths->lacks_streams == lacks)
        return;
    core->paths->lacks_streams = lacks;
    core->status_unpublished = true;
    effects_trace(core->effects, "%s",
                  lacks ? "no peer responds over TCP; other nodes will coordinate all writes"
                        : "a peer responds over TCP again");
}

void path_stream_heard(struct core *core, uint64_t node)
{
    struct paths *paths = core->paths;
    paths->has_heard_stream = true;
    if (node == core->node || !member_is_live(core->members, node))
        return;
    paths->stream_peer = node;
    for (size_t i = 0; i < paths->count; i++) {
        /* If this node had no streams at all until now, the network has changed. Searches that have
         * given up may now succeed, so start them again. */
        if (paths->lacks_streams)
            paths->peers[i].failed_rounds = 0;
        paths->peers[i].streamless_rounds = 0;
        /* Any stream message from the peer confirms the direct stream. The response to a probe may
         * be stuck behind a long transfer on a connection that works. */
        if (paths->peers[i].node == node)
            (void)confirm_lane(&paths->peers[i].large, direct_stream);
    }
    set_lacks_streams(core, false);
}

bool paths_have_heard_stream(const struct core *core)
{
    return core->paths->has_heard_stream;
}

bool paths_lack_streams(const struct core *core)
{
    return core->paths->lacks_streams;
}

/* Responds to a path probe over the path on which it came. That path may work in one direction
 * only, and the sender would then never learn that its probe has arrived. The response to a
 * datagram is therefore also sent over this node's own path to the sender, and through random
 * relays if neither node has found a path. */
static void answer_probe(struct core *core, uint64_t node, const struct wire_path_probe *probe)
{
    const struct tested_peer *peer = find_tested(core->paths, node);
    const struct peer_path back = {probe->relay, probe->is_stream};
    const struct peer_path own =
        peer != NULL && peer->small.state == LANE_WORKS ? peer->small.path : direct_datagram;
    const struct wire_path_probe response = {.relay = back.relay,
                                             .is_stream = back.is_stream,
                                             .is_response = true,
                                             .sent_ms = probe->sent_ms};
    uint64_t relays[TRIED_RELAYS_COUNT + 1];
    send_over(core, node, back, response);
    if (back.is_stream)
        return;
    if (!is_same_path(own, back))
        send_over(core, node, own, response);
    if (!probe->is_unanswered || peer == NULL || peer->small.state != LANE_BROKEN)
        return;
    for (size_t i = links_pick_relays(core, node, core->paths->stream_peer, relays); i > 0; i--)
        send_over(core, node, (struct peer_path){.relay = relays[i - 1]}, response);
}

/* Called when a peer keeps probing this node over `path`, so the peer has a problem with the direct
 * paths, and this one works toward this node. Lanes that have no working path yet assume that it
 * also works in the other direction. */
static void follow_peer(struct tested_peer *peer, struct peer_path path)
{
    if (peer->small.state != LANE_WORKS && path_cost(path) > 0)
        peer->small.path = has_direct_stream(peer) ? direct_stream : path;
    if (peer->large.state != LANE_WORKS && path.is_stream)
        peer->large.path = path;
}

bool path_take_probe(struct core *core, uint64_t node, const struct wire_path_probe *probe)
{
    const struct peer_path path = {probe->relay, probe->is_stream};
    struct tested_peer *peer = find_tested(core->paths, node);
    struct member_view view;
    if (!member_find(core->members, node, &view) || view.self || view.status == MEMBER_LEFT)
        return false;
    if (!probe->is_response) {
        answer_probe(core, node, probe);
        if (probe->is_repeated)
            follow_peer(ensure_tested(core, node), path);
        return false;
    }
    if (peer == NULL)
        return false;
    peer->round_ms =
        max_u64(round_ms_for((uint32_t)core->now.boot_ms - probe->sent_ms), peer->round_ms * 3 / 4);
    if (path.relay != 0 && path.relay == link_pod_relay(core, node) && path.is_stream &&
        peer->large.path.relay != 0)
        /* The relay that pods use works, but another may have responded first, and `confirm_lane`
         * keeps a path of equal cost. Switch back, so that the routes of pods need not change. */
        peer->large.path = path;
    const bool has_small = confirm_lane(&peer->small, path) && path_cost(path) > 0;
    const bool has_large = path.is_stream && confirm_lane(&peer->large, path) && path.relay != 0;
    return has_small || has_large;
}

/* ---- Rounds */

static bool is_reached(const struct tested_peer *peer)
{
    return peer->small.is_confirmed && peer->large.is_confirmed;
}

static bool is_reached_directly(const struct tested_peer *peer)
{
    return is_reached(peer) && path_cost(peer->small.path) == 0 && peer->large.path.relay == 0;
}

static void probe_relays(struct core *core, const struct tested_peer *peer,
                         struct wire_path_probe probe)
{
    uint64_t relays[TRIED_RELAYS_COUNT + 1];
    const size_t count = links_pick_relays(core, peer->node, core->paths->stream_peer, relays);
    for (size_t i = 0; i < count; i++) {
        if (!peer->small.is_confirmed)
            send_over(core, peer->node, (struct peer_path){relays[i], false}, probe);
        /* No stream message has arrived from anyone for a while. Probe the relay itself, to find
         * out whether it is this node or the peer that cannot use streams. */
        if (peer->streamless_rounds > 1)
            send_over(core, relays[i], direct_stream, (struct wire_path_probe){.relay = 0});
    }
    /* Try only one relay with a stream. The peer may merely be overloaded, and it can drop excess
     * datagrams, but has to process every stream message. */
    if (count > 0 && !peer_lacks_streams(core, peer->node))
        send_over(core, peer->node,
                  (struct peer_path){relays[peer->failed_rounds % 2 == 1 ? 0 : count - 1], true},
                  probe);
}

/* Sends this node's status, which says that it lacks streams, directly to the peer. Gossip goes
 * only to alive members, and a node that receives nothing soon suspects them all, so the status
 * would never leave it. */
static void send_own_status(struct core *core, const struct tested_peer *peer)
{
    struct wire_node_status space;
    buf_auto_t payload = BUF_INIT;
    wire_put_node_status(&payload, store_node_status_transient(core->store, core->node, &space));
    detour_send(core, peer->node, peer->small.path, false, bytes_of_buf(&payload));
}

static void begin_path_round(struct core *core, struct tested_peer *peer, uint32_t rtt_us)
{
    const struct wire_path_probe probe = {
        .is_repeated = peer->round_ms != 0 && !is_reached_directly(peer),
        .is_unanswered = peer->small.state == LANE_BROKEN && peer->failed_rounds > 1};
    send_over(core, peer->node, direct_datagram, probe);
    send_over(core, peer->node, direct_stream, probe);
    if (peer->small.path.relay != 0)
        send_over(core, peer->node, peer->small.path, probe);
    if (peer->large.path.relay != 0 && !is_same_path(peer->large.path, peer->small.path))
        send_over(core, peer->node, peer->large.path, probe);
    if (peer->failed_rounds > 0 && !has_direct_stream(peer))
        probe_relays(core, peer, probe);
    if (peer->small.state == LANE_BROKEN)
        peer->small.path = settled_path(core, peer->node, false);
    if (peer->large.state == LANE_BROKEN)
        peer->large.path = settled_path(core, peer->node, true);
    if (peer_lacks_streams(core, core->node))
        send_own_status(core, peer);
    peer->small.is_confirmed = peer->large.is_confirmed = peer->is_doubted = false;
    peer->streamless_rounds++;
    peer->round_boot_ms = core->now.boot_ms;
    if (peer->round_ms == 0)
        peer->round_ms = round_ms_for(rtt_us / 1000);
}

static struct link_round result_of(const struct core *core, const struct tested_peer *peer)
{
    const struct lane *small = &peer->small, *large = &peer->large;
    /* The two lanes may use different relays. Report that of the large lane for as long as it
     * works, even in a round that has not confirmed it. Otherwise one lost response would move the
     * routes of pods to the other relay. */
    const struct lane *relayed = large->state == LANE_WORKS ? large : small;
    return (struct link_round){.datagrams_work =
                                   small->is_confirmed && path_cost(small->path) == 0 &&
                                   member_link(core->members, peer->node).direct_boot_ms >=
                                       peer->round_boot_ms,
                               .streams_work = large->is_confirmed && large->path.relay == 0,
                               .relay = relayed->is_confirmed ? relayed->path.relay : 0};
}

/* Returns false if the peer needs no more rounds. Those of a node behind NAT never end, because
 * they keep its router's mappings and its connections open. */
static bool end_path_round(struct core *core, struct tested_peer *peer,
                           const struct member_view *view)
{
    const bool is_direct = is_reached_directly(peer) && !peer->is_doubted;
    link_take_round(core, view, result_of(core, peer));
    if ((is_direct && !core->config.self.behind_nat) ||
        (!is_live_status(view->status) && !peer->small.is_confirmed))
        return false;
    peer->failed_rounds = is_reached(peer) ? 0 : peer->failed_rounds + 1;
    if (!peer->small.is_confirmed)
        peer->small.state = LANE_BROKEN;
    if (!peer->large.is_confirmed)
        peer->large.state = LANE_BROKEN;
    /* No stream message has arrived from any member during a whole search, so the fault is probably
     * this node's. With only one peer, it could just as well be the peer's. */
    if (peer->streamless_rounds >= SEARCH_ROUNDS && member_live_count(core->members) > 2)
        set_lacks_streams(core, true);
    return true;
}

/* Returns when the peer's current round ends. Rounds are short only while a search is in progress.
 * A peer whose direct paths work with a long round trip is not searched for, even if new doubts
 * arise. Its slowness explains the overdue responses, and more probes would add to it. */
static boot_ms_t round_end_of(const struct core *core, const struct tested_peer *peer)
{
    if (core->config.self.behind_nat && is_reached(peer) && !peer->is_doubted &&
        peer->failed_rounds == 0)
        return peer->round_boot_ms + PATH_ROUND_MS_MAX;
    const bool is_only_slow = is_reached_directly(peer) && peer->round_ms > PATH_ROUND_MS;
    const bool is_searching = (peer->is_doubted || !is_reached(peer)) && !is_only_slow &&
                              peer->failed_rounds <= SEARCH_ROUNDS;
    const uint64_t round_ms =
        min_u64(peer->round_ms * (is_searching ? 1 : SEARCH_ROUNDS), PATH_ROUND_MS_MAX);
    return peer->round_boot_ms + under_load_ms(core, round_ms);
}

void paths_settle(struct core *core)
{
    struct paths *paths = core->paths;
    struct member_view views[MEMBER_PICK_MAX], view;
    if (paths->lacks_streams && paths->count == 0 &&
        member_pick(core->members, 1, 0, NULL, NULL, views) > 0)
        path_doubt(core, views[0].node);
    for (size_t i = paths->count; i-- > 0;) {
        struct tested_peer *peer = &paths->peers[i];
        if (core->now.boot_ms < round_end_of(core, peer))
            continue;
        const bool is_known = member_find(core->members, peer->node, &view);
        if (is_known && (peer->round_ms == 0 || end_path_round(core, peer, &view))) {
            begin_path_round(core, peer, view.rtt_us);
            continue;
        }
        /* Stop testing the peer, and forget its link unless the peer is down and has a relay. Its
         * pods may still be running without their agent, and their traffic needs that relay. */
        if (!is_known || is_live_status(view.status) || view.status == MEMBER_LEFT ||
            link_pod_relay(core, peer->node) == 0)
            link_forget(core, peer->node);
        *peer = paths->peers[--paths->count];
    }
}

boot_ms_t paths_deadline(const struct core *core)
{
    boot_ms_t deadline = BOOT_MS_NEVER;
    for (size_t i = 0; i < core->paths->count; i++)
        deadline = min_u64(deadline, round_end_of(core, &core->paths->peers[i]));
    return max_u64(deadline, core->now.boot_ms);
}
