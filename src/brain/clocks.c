/* Samples the clocks of peers (proto/state.md 2.1) for clock_choice.c. A query and its response
 * bound the error by half a round trip. A packet that was queued while either side was paused
 * proves nothing and is dropped. */
#include <stdlib.h>

#include "brain_internal.h"

/* Longer round trips are too imprecise, because the error can be half of one. */
#define ROUND_TRIP_MAX_MS 400
/* Crystals drift 0.1 ms in ten seconds. Peers are queried more often until enough have
 * responded. */
#define QUERY_MS      10000
#define QUERY_SOON_MS 1000
/* Initial query interval while the system clock is in doubt; it doubles each time. */
#define POLL_MIN_MS 50
/* How long a sample is valid: normally, and once clocks disagree, because the peer's clock may have
 * been set since. */
#define SAMPLE_MS       120000
#define SAMPLE_FRESH_MS 2500
/* At startup, a system clock this close to the newest version on disk is used without querying
 * peers. */
#define PLAUSIBLE_GAP_MS ((int64_t)3600 * 1000)

static bool is_in_doubt(const struct clock *clock)
{
    return clock->overridden || clock->trust == CLOCK_TRUST_NONE;
}

/* Drops the samples that are older than `age_ms`, and those of nodes that are gone. */
static void drop_samples(struct brain *brain, uint64_t age_ms)
{
    struct clock *clock = &brain->clock;
    for (size_t i = clock->samples_count; i-- > 0;)
        if (brain->now.boot_ms - clock->samples[i].taken_boot_ms > age_ms ||
            !member_is_live(brain->members, clock->samples[i].node))
            clock->samples[i] = clock->samples[--clock->samples_count];
}

static void doubt(struct brain *brain)
{
    struct clock *clock = &brain->clock;
    clock->samples_count = 0;
    clock->refuted = false;
    clock->doubt_boot_ms = clock->query_boot_ms = clock->poll_boot_ms = brain->now.boot_ms;
    clock->poll_ms = POLL_MIN_MS;
    clock_choose(brain);
}

void clocks_start(struct brain *brain)
{
    int64_t newest_ms = (int64_t)hlc_wall_ms(store_hlc(brain->store));
    bool fits_disk = llabs((int64_t)brain->now.wall_ms - newest_ms) <= PLAUSIBLE_GAP_MS;
    if (fits_disk && hlc_is_plausible(brain->now.wall_ms))
        brain->clock.trust = CLOCK_TRUST_ASSUMED;
    else
        brain->clock.unverified = !brain->alone_at_start;
    brain->clock.accepts_future = swim_all_support(brain, 10);
    doubt(brain);
}

void clocks_look(struct brain *brain)
{
    struct clock *clock = &brain->clock;
    int64_t system_base_ms = (int64_t)(brain->now.wall_ms - brain->now.boot_ms);
    bool was_set =
        brain->started && llabs(system_base_ms - clock->system_base_ms) > CLOCK_TOLERANCE_MS;
    clock->system_base_ms = system_base_ms;
    /* A trusted time stays in use until the new one is confirmed. */
    if (was_set && !clock->overridden && clock->trust != CLOCK_TRUST_NONE) {
        clock->overridden = true;
        clock->override_boot_ms = brain->now.boot_ms;
    }
    if (llabs(system_base_ms - clock->base_ms) <= CLOCK_TOLERANCE_MS)
        clock->overridden = false;
    if (!clock->overridden)
        clock->base_ms = system_base_ms;
    brain->now.wall_ms = brain->now.boot_ms + (uint64_t)clock->base_ms;
    if (was_set)
        doubt(brain);
}

static void poll_peers(struct brain *brain)
{
    struct member_view peers[MEMBER_PICK_MAX];
    struct buf packet = BUF_INIT;
    size_t count = member_pick(brain->members, CLOCK_PEERS_WANTED + 1, 0, NULL, NULL, peers);
    wire_put_clock_query(&packet, &(struct wire_clock_query){.sent_boot_ms = brain->now.boot_ms});
    for (size_t i = 0; i < count; i++)
        tell(brain, peers[i].node, (struct bytes){packet.data, packet.size_bytes});
    buf_fini(&packet);
}

void clocks_tend(struct brain *brain)
{
    struct clock *clock = &brain->clock;
    bool is_due = is_in_doubt(clock) && (clock->poll_boot_ms <= brain->now.boot_ms ||
                                         (clock->unverified && brain->members_changed));
    if (brain->members_changed)
        clock->accepts_future = swim_all_support(brain, 10);
    if (!is_due && !brain->members_changed)
        return;
    drop_samples(brain, is_in_doubt(clock) ? SAMPLE_FRESH_MS : SAMPLE_MS);
    clock_choose(brain);
    if (!is_due)
        return;
    poll_peers(brain);
    clock->poll_boot_ms = brain->now.boot_ms + clock->poll_ms;
    clock->poll_ms = clock->poll_ms * 2 < QUERY_SOON_MS ? clock->poll_ms * 2 : QUERY_SOON_MS;
}

boot_ms_t clocks_deadline(const struct brain *brain)
{
    return is_in_doubt(&brain->clock) ? brain->clock.poll_boot_ms : BOOT_MS_NEVER;
}

bool clocks_query_due(const struct brain *brain)
{
    return brain->clock.query_boot_ms <= brain->now.boot_ms &&
           member_live_count(brain->members) > 1;
}

bool clocks_unknown(void *context, const struct member_view *view)
{
    const struct brain *brain = context;
    for (size_t i = 0; i < brain->clock.samples_count; i++)
        if (brain->clock.samples[i].node == view->node)
            return false;
    return true;
}

void clocks_put_query(struct brain *brain, struct buf *packet)
{
    if (!clocks_query_due(brain))
        return;
    size_t count = brain->clock.samples_count;
    bool soon = count < CLOCK_PEERS_WANTED && count + 1 < member_live_count(brain->members);
    brain->clock.query_boot_ms = brain->now.boot_ms + (soon ? QUERY_SOON_MS : QUERY_MS);
    const struct wire_clock_query query = {.sent_boot_ms = brain->now.boot_ms};
    wire_put_clock_query(packet, &query);
}

void clocks_answer(struct brain *brain, uint64_t node, const struct address *address,
                   const struct wire_clock_query *query)
{
    struct buf packet = BUF_INIT;
    const struct wire_clock clock = {.sent_boot_ms = query->sent_boot_ms,
                                     .wall_ms =
                                         brain->now.boot_ms + (uint64_t)brain->clock.system_base_ms,
                                     .cluster_wall_ms = brain->now.wall_ms,
                                     .trust = (uint8_t)brain->clock.trust};
    wire_put_clock(&packet, &clock);
    effects_datagram(brain->effects, node, address, (struct bytes){packet.data, packet.size_bytes});
    buf_fini(&packet);
}

/* Returns the entry for a new sample: the same peer's, a free one, or the oldest. */
static struct clock_sample *sample_place(struct brain *brain, uint64_t node)
{
    struct clock_sample *oldest = &brain->clock.samples[0];
    for (size_t i = 0; i < brain->clock.samples_count; i++) {
        struct clock_sample *sample = &brain->clock.samples[i];
        if (sample->node == node)
            return sample;
        if (sample->taken_boot_ms < oldest->taken_boot_ms)
            oldest = sample;
    }
    if (brain->clock.samples_count == CLOCK_SAMPLES_MAX)
        return oldest;
    return &brain->clock.samples[brain->clock.samples_count++];
}

/* `then_boot_ms` is when the peer read its clocks. */
static struct clock_sample sample_of(const struct wire_clock *clock, boot_ms_t then_boot_ms)
{
    bool is_older = clock->cluster_wall_ms == 0;
    wall_ms_t used_ms = is_older ? clock->wall_ms : clock->cluster_wall_ms;
    struct clock_sample sample = {.is_set = hlc_is_plausible(clock->wall_ms)};
    if (sample.is_set)
        sample.system_base_ms = (int64_t)(clock->wall_ms - then_boot_ms);
    if (hlc_is_plausible(used_ms)) {
        sample.base_ms = (int64_t)(used_ms - then_boot_ms);
        sample.trust = is_older ? CLOCK_TRUST_ASSUMED : (enum clock_trust)clock->trust;
    }
    return sample;
}

void clocks_take(struct brain *brain, uint64_t node, const struct wire_clock *clock)
{
    boot_ms_t now_boot_ms = brain->now.boot_ms;
    if (clock->sent_boot_ms > now_boot_ms ||
        now_boot_ms - clock->sent_boot_ms > ROUND_TRIP_MAX_MS ||
        !member_is_live(brain->members, node))
        return;
    struct clock_sample sample =
        sample_of(clock, now_boot_ms - (now_boot_ms - clock->sent_boot_ms) / 2);
    sample.node = node;
    sample.taken_boot_ms = now_boot_ms;
    bool agrees = llabs(sample.system_base_ms - brain->clock.base_ms) <= CLOCK_TOLERANCE_MS;
    drop_samples(brain, agrees && !is_in_doubt(&brain->clock) ? SAMPLE_MS : SAMPLE_FRESH_MS);
    *sample_place(brain, node) = sample;
    clock_choose(brain);
}

void clocks_note(struct brain *brain, const struct store_change *change,
                 const struct wire_message *message)
{
    if (message->type != WIRE_MESSAGE_OBJECT ||
        (change->ahead_ms == 0 && change->verdict != STORE_AHEAD))
        return;
    const struct wire_version *version = &message->as.object.version;
    bool refused = change->verdict == STORE_AHEAD;
    wall_ms_t written_ms = hlc_wall_ms(version->hlc);
    brain->clocks.versions_ahead += !refused;
    brain->clocks.versions_refused += refused;
    brain->clocks.last_writer = version->node;
    brain->clocks.last_ahead_ms =
        written_ms > brain->now.wall_ms ? written_ms - brain->now.wall_ms : 0;
    /* A fast writer is logged once, because its next write is barely ahead of this one. Only every
     * thousandth rejected version is logged. */
    if (!refused || brain->clocks.versions_refused % 1000 == 1)
        effects_trace(brain->effects, "clock: a version written by %016llx is %llu ms ahead%s",
                      (unsigned long long)version->node,
                      (unsigned long long)brain->clocks.last_ahead_ms,
                      refused ? " and is rejected" : "");
}

void brain_clocks(const struct brain *brain, struct brain_clocks *ret_clocks)
{
    const struct clock *clock = &brain->clock;
    *ret_clocks = brain->clocks;
    ret_clocks->ahead_ms = clock->ahead_ms;
    ret_clocks->base_ms = clock->base_ms;
    ret_clocks->is_checked = clock->trust != CLOCK_TRUST_NONE &&
                             (clock->overridden || member_live_count(brain->members) > 1);
    ret_clocks->rejects_writes =
        clock->unverified || store_is_too_far_ahead(brain->store, brain->now);
    ret_clocks->peers_count = (uint32_t)clock->samples_count;
}
