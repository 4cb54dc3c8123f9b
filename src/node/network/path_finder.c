/* A round examines one peer in a series of trials. A trial sends a candidate probe along with a
 * control probe: direct routing against the tunnel, or a large packet against a small one. The
 * candidate fails only if the control keeps getting responses. Packet loss and a stopped peer
 * affect both, and so change no route.
 *
 * Strict reverse path filtering drops traffic unless both nodes use the same path. Each probe
 * therefore says whether direct routing fails for its sender, and both nodes use the tunnel if it
 * does for either. Anyone could forge a request, so a request can only start a round. */
#include "network/path_finder.h"

#include "base/assert.h"
#include "base/bisect.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/prng.h"

/* Bounds the burst of probes when a node joins a large cluster. */
#define ROUNDS_MAX 16
/* A trial without any response ends after 3 s, plus the waits below. Late responses count until
 * then. */
#define ATTEMPT_MS   200
#define ATTEMPTS_MAX 15
/* A node whose timer is late lacks CPU, and would only add to its load by repeating requests. It
 * waits longer by a multiple of the delay. That extra wait shrinks by 1 ms every RECOVERY_MS. */
#define LATE_FACTOR    4
#define BACKOFF_MS_MAX 3000
#define RECOVERY_MS    8
/* The wait for the candidate's response once the control has had one. */
#define GRACE_MS 30
/* At 10% loss in each direction, a working candidate misses this many in 1 of 20,000 trials. */
#define MISSES_MAX 6
/* One of the peers that did not respond is probed again this often. */
#define SILENT_RETRY_MS 5000
/* How long to keep a reduced MTU before trying a larger one (RFC 8899 5.1.1, PMTU_RAISE_TIMER). */
#define RAISE_MS 600000

static_assert(PATH_SAMPLE_MS % SILENT_RETRY_MS == 0 && PATH_SIZE_SAMPLE_MS % SILENT_RETRY_MS == 0,
              "one timer serves all rotations");

struct finder_peer {
    struct path_peer public;
    bool direct_fails;        /* As this node found. */
    bool remote_direct_fails; /* As the peer found. */
    bool is_due;
    bool is_sample; /* The next round is a routine one. */
    bool is_small;  /* The next round need not test the MTU. */
    bool is_busy;
    boot_ms_t silent_boot_ms; /* When the first unanswered round in a row ended; 0 if none. */
    boot_ms_t raise_boot_ms;  /* Until then, no packet above the known MTU is tried. */
};

struct round {
    struct finder_peer *peer; /* NULL if the slot is free. */
    bool is_sample, is_small, has_changes;
    /* The current trial. A `size_bytes` of 0 tries direct routing. */
    uint16_t size_bytes;
    uint64_t token; /* The candidate's. That of the control is one more. */
    uint32_t attempts_count, misses_count;
    bool control_responded; /* Since the last attempt. */
    boot_ms_t attempt_boot_ms;
    /* The MTU is in this inclusive range. */
    uint16_t low_bytes, high_bytes;
};

/* Takes turns among the peers, in the order of their subnets. */
struct rotation {
    uint32_t last_network;
    boot_ms_t next_boot_ms;
};

/* A peer `is_busy` exactly if one of `rounds` points to it. */
struct path_finder {
    struct path_finder_host host;
    struct prng prng;
    struct finder_peer *peers;
    size_t peers_count;
    struct round rounds[ROUNDS_MAX];
    /* Peers behind a router have their own turns. They would otherwise delay the discovery that
     * direct routing has stopped working. */
    struct rotation link_samples, routed_samples, size_samples, retries;
    boot_ms_t due_boot_ms;       /* The last result of `path_finder_advance`. */
    boot_ms_t recovered_boot_ms; /* When the extra wait for responses reaches 0. */
    bool may_have_due, has_changed;
};

static bool can_probe(const struct finder_peer *peer)
{
    const uint16_t *mtu_max = peer->public.mtu_max;
    return peer->public.generation != 0 && (mtu_max[PATH_DIRECT] != 0 || mtu_max[PATH_TUNNEL] != 0);
}

static bool has_both_paths(const struct finder_peer *peer)
{
    return peer->public.mtu_max[PATH_DIRECT] != 0 && peer->public.mtu_max[PATH_TUNNEL] != 0;
}

static void make_due(struct path_finder *finder, struct finder_peer *peer)
{
    peer->is_due = finder->may_have_due = true;
    peer->is_small = false;
}

/* ---- Conclusions */

static void set_silent(struct path_finder *finder, struct finder_peer *peer, boot_ms_t now_boot_ms)
{
    if (peer->silent_boot_ms == 0)
        peer->silent_boot_ms = now_boot_ms;
    if (!peer->public.is_unreachable && now_boot_ms - peer->silent_boot_ms >= PATH_UNREACHABLE_MS)
        peer->public.is_unreachable = finder->has_changed = true;
}

static void clear_silent(struct path_finder *finder, struct finder_peer *peer)
{
    finder->has_changed |= peer->public.is_unreachable;
    peer->public.is_unreachable = false;
    peer->silent_boot_ms = 0;
}

/* Returns true if the path has changed. */
static bool choose_kind(struct path_finder *finder, struct round *round)
{
    struct finder_peer *peer = round->peer;
    const bool needs_tunnel = peer->direct_fails || peer->remote_direct_fails;
    const enum path_kind kind =
        needs_tunnel && peer->public.mtu_max[PATH_TUNNEL] != 0 ? PATH_TUNNEL : PATH_DIRECT;
    if (kind == peer->public.choice.kind)
        return false;
    peer->public.choice = (struct path_choice){.kind = kind};
    round->has_changes = finder->has_changed = true;
    return true;
}

static void end_round(struct path_finder *finder, struct round *round, bool is_silent,
                      boot_ms_t now_boot_ms)
{
    struct finder_peer *peer = round->peer;
    round->has_changes |= is_silent != (peer->silent_boot_ms != 0);
    if (is_silent)
        set_silent(finder, peer, now_boot_ms);
    else
        clear_silent(finder, peer);
    for (size_t i = 0; i < finder->peers_count && round->is_sample && round->has_changes; i++)
        if (&finder->peers[i] != peer)
            make_due(finder, &finder->peers[i]);
    finder->may_have_due |= peer->is_due;
    peer->is_busy = false;
    round->peer = NULL;
}

/* ---- Trials */

static void send_request(struct path_finder *finder, const struct finder_peer *peer,
                         enum path_kind kind, uint64_t token, uint16_t size_bytes)
{
    const struct path_probe request = {
        .direct_fails = peer->direct_fails, .token = token, .size_bytes = size_bytes};
    ASSERT(peer->public.mtu_max[kind] >= size_bytes);
    finder->host.send(finder->host.user, kind,
                      path_probe_ip(peer->public.network, peer->public.prefix_bits, kind),
                      &request);
}

/* The first attempt has no control, because the candidate usually succeeds. */
static void attempt(struct path_finder *finder, struct round *round, boot_ms_t now_boot_ms)
{
    const struct finder_peer *peer = round->peer;
    const bool tries_size = round->size_bytes != 0;
    send_request(finder, peer, tries_size ? peer->public.choice.kind : PATH_DIRECT, round->token,
                 tries_size ? round->size_bytes : PATH_PROBE_BYTES_MIN);
    if (round->attempts_count++ > 0)
        send_request(finder, peer, tries_size ? peer->public.choice.kind : PATH_TUNNEL,
                     round->token + 1, PATH_PROBE_BYTES_MIN);
    round->control_responded = false;
    round->attempt_boot_ms = now_boot_ms + ATTEMPT_MS;
    if (finder->recovered_boot_ms > now_boot_ms)
        round->attempt_boot_ms += (finder->recovered_boot_ms - now_boot_ms) / RECOVERY_MS;
}

static void begin_trial(struct path_finder *finder, struct round *round, uint16_t size_bytes,
                        boot_ms_t now_boot_ms)
{
    round->size_bytes = size_bytes;
    round->token = prng_next(&finder->prng);
    round->attempts_count = round->misses_count = 0;
    attempt(finder, round, now_boot_ms);
}

static void begin_sizes(struct path_finder *finder, struct round *round, boot_ms_t now_boot_ms)
{
    struct finder_peer *peer = round->peer;
    const struct path_choice *choice = &peer->public.choice;
    if (round->is_small && !round->has_changes) {
        begin_trial(finder, round, PATH_PROBE_BYTES_MIN, now_boot_ms);
        return;
    }
    round->low_bytes = PATH_MTU_MIN;
    round->high_bytes = peer->public.mtu_max[choice->kind];
    if (choice->mtu != 0 && choice->mtu < round->high_bytes && now_boot_ms < peer->raise_boot_ms)
        round->high_bytes = choice->mtu;
    else
        peer->raise_boot_ms = now_boot_ms + RAISE_MS;
    begin_trial(finder, round, round->high_bytes, now_boot_ms);
}

/* Continues the binary search for the MTU. */
static void narrow_sizes(struct path_finder *finder, struct round *round, bool passed,
                         boot_ms_t now_boot_ms)
{
    struct path_peer *peer = &round->peer->public;
    if (passed)
        round->low_bytes = round->size_bytes;
    else
        round->high_bytes = (uint16_t)(round->size_bytes - 1);
    if (round->low_bytes < round->high_bytes) {
        begin_trial(finder, round, (uint16_t)((round->low_bytes + round->high_bytes + 1) / 2),
                    now_boot_ms);
        return;
    }
    const uint16_t mtu = round->low_bytes < peer->mtu_max[peer->choice.kind] ? round->low_bytes : 0;
    if (mtu != peer->choice.mtu)
        round->has_changes = finder->has_changed = true;
    peer->choice.mtu = mtu;
    end_round(finder, round, false, now_boot_ms);
}

static void end_trial(struct path_finder *finder, struct round *round, bool passed,
                      boot_ms_t now_boot_ms)
{
    if (round->size_bytes == PATH_PROBE_BYTES_MIN) {
        end_round(finder, round, false, now_boot_ms);
    } else if (round->size_bytes != 0) {
        narrow_sizes(finder, round, passed, now_boot_ms);
    } else {
        round->peer->direct_fails = !passed;
        if (!choose_kind(finder, round) && round->is_small &&
            round->peer->public.choice.kind == PATH_DIRECT)
            end_round(finder, round, false, now_boot_ms);
        else
            begin_sizes(finder, round, now_boot_ms); /* Its requests tell the peer the result. */
    }
}

/* Counts at most one miss for each attempt, because a peer that was paused responds in a burst. */
static void end_attempt(struct path_finder *finder, struct round *round, boot_ms_t now_boot_ms)
{
    round->misses_count += round->control_responded;
    if (round->misses_count == MISSES_MAX)
        end_trial(finder, round, false, now_boot_ms);
    else if (round->attempts_count - round->misses_count == ATTEMPTS_MAX)
        end_round(finder, round, true, now_boot_ms);
    else
        attempt(finder, round, now_boot_ms);
}

void path_finder_receive(struct path_finder *finder, const struct path_probe *response,
                         boot_ms_t now_boot_ms)
{
    for (struct round *round = finder->rounds; round < finder->rounds + ROUNDS_MAX; round++) {
        if (round->peer == NULL || response->token - round->token > 1)
            continue;
        round->peer->remote_direct_fails = response->direct_fails;
        if (round->size_bytes != 0 && choose_kind(finder, round)) {
            begin_sizes(finder, round, now_boot_ms);
        } else if (response->token == round->token) {
            end_trial(finder, round, true, now_boot_ms);
        } else if (!round->control_responded) {
            round->control_responded = true;
            round->attempt_boot_ms = now_boot_ms + GRACE_MS;
        }
        return;
    }
}

/* Returns the peer whose subnet contains `ip`, or NULL. */
static struct finder_peer *find_peer(const struct path_finder *finder, uint32_t ip)
{
    size_t after;
    BISECT(after, finder->peers_count, finder->peers[after].public.network <= ip);
    if (after == 0)
        return NULL;
    struct finder_peer *peer = &finder->peers[after - 1];
    return (ip ^ peer->public.network) >> (32 - peer->public.prefix_bits) == 0 ? peer : NULL;
}

struct path_probe path_finder_respond(struct path_finder *finder, uint32_t ip,
                                      const struct path_probe *request)
{
    struct finder_peer *peer = find_peer(finder, ip);
    if (peer != NULL && (request->direct_fails != peer->remote_direct_fails ||
                         (peer->silent_boot_ms != 0 && !peer->is_busy)))
        make_due(finder, peer);
    return (struct path_probe){.is_response = true,
                               .direct_fails = peer != NULL && peer->direct_fails,
                               .token = request->token,
                               .size_bytes = PATH_PROBE_BYTES_MIN};
}

/* ---- Scheduling */

static void begin_round(struct path_finder *finder, struct round *round, struct finder_peer *peer,
                        boot_ms_t now_boot_ms)
{
    ASSERT(round->peer == NULL && !peer->is_busy);
    *round = (struct round){.peer = peer, .is_sample = peer->is_sample, .is_small = peer->is_small};
    peer->is_due = peer->is_sample = false;
    peer->is_busy = true;
    if (has_both_paths(peer))
        begin_trial(finder, round, 0, now_boot_ms);
    else
        begin_sizes(finder, round, now_boot_ms);
}

static void begin_due_rounds(struct path_finder *finder, boot_ms_t now_boot_ms)
{
    size_t next = 0;
    for (size_t i = 0; i < ROUNDS_MAX && finder->may_have_due; i++) {
        if (finder->rounds[i].peer != NULL)
            continue;
        while (next < finder->peers_count &&
               !(finder->peers[next].is_due && !finder->peers[next].is_busy &&
                 can_probe(&finder->peers[next])))
            next++;
        finder->may_have_due = next < finder->peers_count;
        if (finder->may_have_due)
            begin_round(finder, &finder->rounds[i], &finder->peers[next], now_boot_ms);
    }
}

static bool takes_part(const struct path_finder *finder, const struct rotation *rotation,
                       const struct finder_peer *peer)
{
    if (!can_probe(peer))
        return false;
    if (peer->silent_boot_ms != 0)
        return rotation == &finder->retries;
    return rotation == &finder->size_samples ||
           rotation == (has_both_paths(peer) ? &finder->link_samples : &finder->routed_samples);
}

/* Picks the next peer if it is time. */
static void rotate(struct path_finder *finder, struct rotation *rotation, uint32_t period_ms,
                   boot_ms_t now_boot_ms)
{
    struct finder_peer *chosen = NULL;
    if (now_boot_ms < rotation->next_boot_ms)
        return;
    rotation->next_boot_ms = now_boot_ms + period_ms;
    const uint32_t first = rotation->last_network + 1;
    for (struct finder_peer *at = finder->peers; at < finder->peers + finder->peers_count; at++)
        if (takes_part(finder, rotation, at) &&
            (chosen == NULL || at->public.network - first < chosen->public.network - first))
            chosen = at;
    if (chosen == NULL || (chosen->is_busy && rotation != &finder->size_samples))
        return;
    const bool is_small =
        (rotation == &finder->link_samples || rotation == &finder->routed_samples) &&
        !chosen->is_due;
    rotation->last_network = chosen->public.network;
    chosen->is_sample = true;
    make_due(finder, chosen);
    chosen->is_small = is_small;
}

boot_ms_t path_finder_advance(struct path_finder *finder, boot_ms_t now_boot_ms, bool *ret_changed)
{
    if (now_boot_ms > finder->due_boot_ms) {
        const uint64_t backoff_ms =
            min_u64(LATE_FACTOR * (now_boot_ms - finder->due_boot_ms), BACKOFF_MS_MAX);
        finder->recovered_boot_ms =
            max_u64(finder->recovered_boot_ms, now_boot_ms + backoff_ms * RECOVERY_MS);
    }
    for (struct round *round = finder->rounds; round < finder->rounds + ROUNDS_MAX; round++)
        if (round->peer != NULL && round->attempt_boot_ms <= now_boot_ms)
            end_attempt(finder, round, now_boot_ms);
    rotate(finder, &finder->retries, SILENT_RETRY_MS, now_boot_ms);
    rotate(finder, &finder->size_samples, PATH_SIZE_SAMPLE_MS, now_boot_ms);
    rotate(finder, &finder->link_samples, PATH_SAMPLE_MS, now_boot_ms);
    rotate(finder, &finder->routed_samples, PATH_SAMPLE_MS, now_boot_ms);
    begin_due_rounds(finder, now_boot_ms);
    *ret_changed = finder->has_changed;
    finder->has_changed = false;
    boot_ms_t next_boot_ms = finder->retries.next_boot_ms; /* The other periods are multiples. */
    for (const struct round *round = finder->rounds; round < finder->rounds + ROUNDS_MAX; round++)
        if (round->peer != NULL && round->attempt_boot_ms < next_boot_ms)
            next_boot_ms = round->attempt_boot_ms;
    return finder->due_boot_ms = finder->peers_count > 0 ? next_boot_ms : BOOT_MS_NEVER;
}

/* ---- Peers */

static bool has_same_paths(const struct path_peer *a, const struct path_peer *b)
{
    return a->network == b->network && a->prefix_bits == b->prefix_bits && a->node == b->node &&
           a->mtu_max[PATH_DIRECT] == b->mtu_max[PATH_DIRECT] &&
           a->mtu_max[PATH_TUNNEL] == b->mtu_max[PATH_TUNNEL];
}

/* Initializes `peer` from `given`, and from `old` if that is not NULL. */
static void carry_over(struct path_finder *finder, struct finder_peer *peer,
                       const struct path_peer *given, const struct finder_peer *old)
{
    if (old != NULL && has_same_paths(&old->public, given)) {
        *peer = *old;
        if (old->public.generation == given->generation)
            return;
    } else {
        *peer = (struct finder_peer){.public = *given,
                                     .direct_fails = given->choice.kind == PATH_TUNNEL};
    }
    peer->public.generation = given->generation;
    peer->is_busy = peer->is_sample = false;
    clear_silent(finder, peer);
    make_due(finder, peer);
}

void path_finder_set_peers(struct path_finder *finder, const struct path_peer *peers, size_t count)
{
    struct finder_peer *old = finder->peers, *new = MEM_NEW_ARRAY(struct finder_peer, count + 1);
    for (size_t i = 0; i < count; i++) {
        ASSERT(i == 0 || peers[i - 1].network < peers[i].network);
        ASSERT(peers[i].mtu_max[peers[i].choice.kind] != 0 ||
               peers[i].mtu_max[!peers[i].choice.kind] == 0);
        carry_over(finder, &new[i], &peers[i], find_peer(finder, peers[i].network));
    }
    finder->peers = new;
    finder->peers_count = count;
    for (struct round *round = finder->rounds; round < finder->rounds + ROUNDS_MAX; round++) {
        struct finder_peer *peer =
            round->peer != NULL ? find_peer(finder, round->peer->public.network) : NULL;
        round->peer =
            peer != NULL && peer->is_busy && has_same_paths(&peer->public, &round->peer->public)
                ? peer
                : NULL;
    }
    mem_free(old);
}

const struct path_peer *path_finder_peer(const struct path_finder *finder, size_t index)
{
    return index < finder->peers_count ? &finder->peers[index].public : NULL;
}

struct path_finder *path_finder_new(const struct path_finder_host *host, uint32_t network,
                                    uint64_t seed)
{
    struct path_finder *finder = MEM_NEW(struct path_finder);
    finder->host = *host;
    finder->due_boot_ms = BOOT_MS_NEVER;
    prng_seed(&finder->prng, seed);
    /* Each node starts with a different peer, which spreads the requests evenly. */
    finder->link_samples.last_network = finder->routed_samples.last_network =
        finder->size_samples.last_network = finder->retries.last_network = network;
    finder->peers = MEM_NEW(struct finder_peer);
    return finder;
}

void path_finder_free(struct path_finder *finder)
{
    if (finder != NULL)
        mem_free(finder->peers);
    mem_free(finder);
}
