/* Samples the clocks of peers (proto/state.md 2.1) for clock_choice.c. A sample is off by at most
 * half of its round-trip time. A packet that was queued while either side was paused gives no
 * usable sample and is dropped. */
#include <stdlib.h>

#include "base/backoff.h"
#include "base/bytes.h"
#include "src/core/step/members/members.h"
#include "src/core/step/members/relay_and_tcp_fallback.h"
#include "src/core/step/replication/replication.h"

/* Maximum round-trip time of a usable sample. The error is up to half of this. */
#define ROUND_TRIP_MAX_MS 400
/* Clock query intervals. The shorter one applies until enough peers have responded. Clocks drift
 * about 0.1 ms during the longer one. */
#define QUERY_MS      10000
#define QUERY_SOON_MS 1000
/* Initial query interval while the system clock is in doubt; it doubles each time. */
#define POLL_MIN_MS 50
/* How long a sample is valid. The shorter time applies once clocks disagree, because the peer's
 * clock may have been corrected since. */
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
static void drop_samples(struct core *core, uint64_t age_ms)
{
    struct clock *clock = &core->clock;
    for (size_t i = clock->samples_count; i-- > 0;)
        if (core->now.boot_ms - clock->samples[i].taken_boot_ms > age_ms ||
            !member_is_live(core->members, clock->samples[i].node))
            clock->samples[i] = clock->samples[--clock->samples_count];
}

static void doubt(struct core *core)
{
    struct clock *clock = &core->clock;
    clock->samples_count = 0;
    clock->refuted = false;
    clock->doubt_boot_ms = clock->query_boot_ms = clock->poll_boot_ms = core->now.boot_ms;
    clock->poll_ms = POLL_MIN_MS;
    clock_choose(core);
}

void clocks_start(struct core *core)
{
    int64_t newest_ms = (int64_t)hlc_wall_ms(store_hlc(core->store));
    bool fits_disk = llabs((int64_t)core->now.wall_ms - newest_ms) <= PLAUSIBLE_GAP_MS;
    if (fits_disk && hlc_is_plausible(core->now.wall_ms))
        core->clock.trust = CLOCK_TRUST_ASSUMED;
    else
        core->clock.unverified = !core->alone_at_start;
    doubt(core);
}

void clocks_observe(struct core *core)
{
    struct clock *clock = &core->clock;
    int64_t system_base_ms = (int64_t)(core->now.wall_ms - core->now.boot_ms);
    bool was_set =
        core->started && llabs(system_base_ms - clock->system_base_ms) > CLOCK_TOLERANCE_MS;
    clock->system_base_ms = system_base_ms;
    /* The system clock was just set. Keep using the previous, trusted time until the new one is
     * confirmed. */
    if (was_set && !clock->overridden && clock->trust != CLOCK_TRUST_NONE) {
        clock->overridden = true;
        clock->override_boot_ms = core->now.boot_ms;
    }
    if (llabs(system_base_ms - clock->base_ms) <= CLOCK_TOLERANCE_MS)
        clock->overridden = false;
    if (!clock->overridden)
        clock->base_ms = system_base_ms;
    core->now.wall_ms = core->now.boot_ms + (uint64_t)clock->base_ms;
    if (was_set)
        doubt(core);
}

static void poll_peers(struct core *core)
{
    struct member_view peers[MEMBER_PICK_MAX];
    buf_auto_t packet = BUF_INIT;
    size_t count = member_pick(core->members, CLOCK_PEERS_WANTED + 1, 0, NULL, NULL, peers);
    wire_put_clock_query(&packet, &(struct wire_clock_query){.sent_boot_ms = core->now.boot_ms});
    for (size_t i = 0; i < count; i++)
        send_to_node(core, peers[i].node, bytes_of_buf(&packet));
}

void clocks_tick(struct core *core)
{
    struct clock *clock = &core->clock;
    bool is_due = is_in_doubt(clock) && (clock->poll_boot_ms <= core->now.boot_ms ||
                                         (clock->unverified && core->members_changed));
    if (!is_due && !core->members_changed)
        return;
    drop_samples(core, is_in_doubt(clock) ? SAMPLE_FRESH_MS : SAMPLE_MS);
    clock_choose(core);
    if (!is_due)
        return;
    poll_peers(core);
    clock->poll_boot_ms = core->now.boot_ms + clock->poll_ms;
    clock->poll_ms = (uint32_t)backoff_next_ms(clock->poll_ms, POLL_MIN_MS, QUERY_SOON_MS);
}

boot_ms_t clocks_deadline(const struct core *core)
{
    return is_in_doubt(&core->clock) ? core->clock.poll_boot_ms : BOOT_MS_NEVER;
}

bool clocks_query_due(const struct core *core)
{
    return core->clock.query_boot_ms <= core->now.boot_ms && member_live_count(core->members) > 1;
}

bool clocks_unknown(void *context, const struct member_view *view)
{
    const struct core *core = context;
    for (size_t i = 0; i < core->clock.samples_count; i++)
        if (core->clock.samples[i].node == view->node)
            return false;
    return true;
}

void clocks_put_query(struct core *core, struct buf *packet)
{
    if (!clocks_query_due(core))
        return;
    size_t count = core->clock.samples_count;
    bool soon = count < CLOCK_PEERS_WANTED && count + 1 < member_live_count(core->members);
    core->clock.query_boot_ms = core->now.boot_ms + (soon ? QUERY_SOON_MS : QUERY_MS);
    const struct wire_clock_query query = {.sent_boot_ms = core->now.boot_ms};
    wire_put_clock_query(packet, &query);
}

void clocks_respond(struct core *core, uint64_t node, const struct address *address,
                    const struct wire_clock_query *query)
{
    buf_auto_t packet = BUF_INIT;
    const struct wire_clock clock = {.sent_boot_ms = query->sent_boot_ms,
                                     .wall_ms =
                                         core->now.boot_ms + (uint64_t)core->clock.system_base_ms,
                                     .cluster_wall_ms = core->now.wall_ms,
                                     .trust = (uint8_t)core->clock.trust};
    wire_put_clock(&packet, &clock);
    path_send(core, node, address, MEMBER_VIA_DATAGRAM, bytes_of_buf(&packet));
}

/* Returns the entry for a new sample: the same peer's, a free one, or the oldest. */
static struct clock_sample *sample_place(struct core *core, uint64_t node)
{
    struct clock_sample *oldest = &core->clock.samples[0];
    for (size_t i = 0; i < core->clock.samples_count; i++) {
        struct clock_sample *sample = &core->clock.samples[i];
        if (sample->node == node)
            return sample;
        if (sample->taken_boot_ms < oldest->taken_boot_ms)
            oldest = sample;
    }
    if (core->clock.samples_count == CLOCK_SAMPLES_MAX)
        return oldest;
    return &core->clock.samples[core->clock.samples_count++];
}

/* Builds a sample. `then_boot_ms` is when the peer read its clocks. */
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

void clocks_take(struct core *core, uint64_t node, const struct wire_clock *clock)
{
    boot_ms_t now_boot_ms = core->now.boot_ms;
    if (clock->sent_boot_ms > now_boot_ms ||
        now_boot_ms - clock->sent_boot_ms > ROUND_TRIP_MAX_MS ||
        !member_is_live(core->members, node))
        return;
    struct clock_sample sample =
        sample_of(clock, now_boot_ms - (now_boot_ms - clock->sent_boot_ms) / 2);
    sample.node = node;
    sample.taken_boot_ms = now_boot_ms;
    bool agrees = llabs(sample.system_base_ms - core->clock.base_ms) <= CLOCK_TOLERANCE_MS;
    drop_samples(core, agrees && !is_in_doubt(&core->clock) ? SAMPLE_MS : SAMPLE_FRESH_MS);
    *sample_place(core, node) = sample;
    clock_choose(core);
}

void core_clocks(const struct core *core, struct core_clocks *ret_clocks)
{
    const struct clock *clock = &core->clock;
    *ret_clocks = core->clocks;
    ret_clocks->ahead_ms = clock->ahead_ms;
    ret_clocks->base_ms = clock->base_ms;
    ret_clocks->is_checked = clock->overridden || (clock->trust != CLOCK_TRUST_NONE &&
                                                   member_live_count(core->members) > 1);
    ret_clocks->rejects_writes = clock->unverified;
    ret_clocks->peers_count = (uint32_t)clock->samples_count;
}
