/* Chooses the time that the core uses (proto/state.md 2.2, docs/adr/0064): the system clock, unless
 * it may be wrong. The whole core reads `core->now`, so a wrong system clock affects no version,
 * schedule, deadline or TTL. */
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "src/core/step/problems.h"
#include "src/core/step/records/records.h"
#include "src/core/step/replication/replication.h"

#define SECOND_MS INT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
#define HOUR_MS   (60 * MINUTE_MS)
#define DAY_MS    (24 * HOUR_MS)

/* How long to wait for a live peer's first response (RESPONSE_WAIT_MS), and for any peer to appear
 * at startup (CONTACT_WAIT_MS). */
#define RESPONSE_WAIT_MS 5000
#define CONTACT_WAIT_MS  1500
/* Largest plausible clock jump. A paused virtual machine or a stopped node can miss months. */
#define JUMP_MAX_MS (180 * DAY_MS)
/* How long a suspicious clock must run before it is trusted without confirmation. The shorter time
 * is for a single-node cluster, where no peer can confirm it. */
#define PROBATION_MS       (10 * MINUTE_MS)
#define PROBATION_ALONE_MS (15 * SECOND_MS)
/* How long clocks must disagree before a problem is reported. This allows time to set the nodes'
 * clocks one by one. */
#define REPORT_AFTER_MS 2000
/* A time change larger than this makes the controllers recompute their timers. */
#define RESCHEDULE_MS (5 * SECOND_MS)

struct votes {
    int64_t bases_ms[CLOCK_SAMPLES_MAX + 1];
    size_t count;
};

static wall_ms_t system_wall_ms(const struct core *core)
{
    return core->now.boot_ms + (uint64_t)core->clock.system_base_ms;
}

static struct clock_sample own_sample(const struct core *core)
{
    return (struct clock_sample){.is_set = hlc_is_plausible(system_wall_ms(core)),
                                 .system_base_ms = core->clock.system_base_ms,
                                 .base_ms = core->clock.base_ms,
                                 .trust = core->clock.trust};
}

static int compare_bases(const void *left, const void *right)
{
    const int64_t *a = left, *b = right;
    return *a < *b ? -1 : *a > *b;
}

/* Collects and sorts the times that nodes use at this trust level. For CLOCK_TRUST_NONE, collects
 * their system clocks instead. */
static struct votes collect(const struct core *core, enum clock_trust trust)
{
    const struct clock *clock = &core->clock;
    struct votes votes = {.count = 0};
    for (size_t i = 0; i <= clock->samples_count; i++) {
        struct clock_sample one = i < clock->samples_count ? clock->samples[i] : own_sample(core);
        if (trust == CLOCK_TRUST_NONE && one.is_set)
            votes.bases_ms[votes.count++] = one.system_base_ms;
        else if (trust != CLOCK_TRUST_NONE && one.trust == trust)
            votes.bases_ms[votes.count++] = one.base_ms;
    }
    ARRAY_SORT(votes.bases_ms, votes.count, compare_bases);
    return votes;
}

/* Returns the median. With two middle values, it picks the earlier time, so that nothing expires
 * too soon. */
static int64_t median(const struct votes *votes)
{
    return votes->bases_ms[(votes->count - 1) / 2];
}

/* Returns the number of clocks that have a vote, including this node's. */
static size_t clock_voters_count(const struct core *core)
{
    size_t live_count = member_live_count(core->members);
    size_t wanted_count = live_count <= CLOCK_PEERS_WANTED ? live_count : CLOCK_PEERS_WANTED + 1;
    return wanted_count > core->clock.samples_count ? wanted_count : core->clock.samples_count + 1;
}

static bool is_majority(const struct core *core, const struct votes *votes)
{
    size_t agree_count = 0;
    for (size_t i = 0; i < votes->count; i++)
        agree_count += llabs(votes->bases_ms[i] - median(votes)) <= CLOCK_TOLERANCE_MS;
    return agree_count * 2 > clock_voters_count(core);
}

/* Limits a time to the range of the system clocks, if all of them are known. Without a majority of
 * agreeing clocks, nodes adopt the time that their peers use. That time may come from a wrong clock
 * that has since been corrected, and without this limit they would pass it to each other
 * forever. */
static int64_t limit_to_system_clocks(const struct core *core, const struct votes *systems,
                                      int64_t base_ms)
{
    if (systems->count < clock_voters_count(core))
        return base_ms;
    int64_t earliest_ms = systems->bases_ms[0], latest_ms = systems->bases_ms[systems->count - 1];
    return base_ms < earliest_ms ? earliest_ms : base_ms > latest_ms ? latest_ms : base_ms;
}

/* Adopts the time given by `base_ms`, or the system clock if the two agree. */
static void use(struct core *core, int64_t base_ms, enum clock_trust trust)
{
    struct clock *clock = &core->clock;
    int64_t before_ms = clock->base_ms;
    bool overrides = llabs(clock->system_base_ms - base_ms) > CLOCK_TOLERANCE_MS;
    if (overrides && !clock->overridden)
        clock->override_boot_ms = clock->poll_boot_ms = core->now.boot_ms;
    if (!overrides)
        clock->base_ms = clock->system_base_ms;
    else if (!clock->overridden || llabs(before_ms - base_ms) > CLOCK_TOLERANCE_MS / 2)
        /* Keep an existing override unless the new time differs by more than the error of a sample,
         * so that the time in use does not jitter. */
        clock->base_ms = base_ms;
    clock->overridden = overrides;
    clock->trust = trust;
    clock->unverified = false;
    core->now.wall_ms = core->now.boot_ms + (uint64_t)clock->base_ms;
    if (llabs(clock->base_ms - before_ms) > RESCHEDULE_MS && core->adoption_done)
        STORE_OBJECTS_FOREACH (object, core->store, "")
            records_mark_object(core, object->key);
}

/* Chooses the time on which a majority of system clocks agree, or else the most trusted time that
 * any node uses. Returns false if no node has a plausible time. */
static bool choose_with_peers(struct core *core)
{
    struct clock *clock = &core->clock;
    enum clock_trust trust = CLOCK_TRUST_CONFIRMED;
    struct votes systems = collect(core, CLOCK_TRUST_NONE);
    struct votes votes = is_majority(core, &systems) ? systems : collect(core, trust);
    if (votes.count == 0) {
        trust = CLOCK_TRUST_ASSUMED;
        votes = collect(core, trust);
    }
    if (votes.count == 0)
        votes = systems;
    if (votes.count == 0)
        return false;
    int64_t base_ms = limit_to_system_clocks(core, &systems, median(&votes));
    use(core, base_ms, trust);
    clock->ahead_ms = clock->system_base_ms - base_ms;
    clock->refuted = clock->overridden;
    clock->doubt_boot_ms = core->now.boot_ms;
    return true;
}

/* Returns the latest time known from the disk: the time of the newest version or of this run's
 * generation. Either can be in the future, so the earlier is used (proto/gossip.md 3.4). It may
 * still be implausible. */
static wall_ms_t disk_wall_ms(const struct core *core)
{
    wall_ms_t version_ms = hlc_wall_ms(store_hlc(core->store));
    uint64_t start_s = core->config.self.generation;
    return start_s < version_ms / 1000 && hlc_is_plausible(start_s * 1000) ? start_s * 1000
                                                                           : version_ms;
}

static bool is_suspicious(const struct core *core)
{
    wall_ms_t known_ms = hlc_wall_ms(store_hlc(core->store));
    if (core->clock.trust != CLOCK_TRUST_NONE && core->now.wall_ms > known_ms)
        known_ms = core->now.wall_ms;
    return core->clock.refuted ||
           (hlc_is_plausible(known_ms) && system_wall_ms(core) > known_ms + JUMP_MAX_MS);
}

static void choose_alone(struct core *core)
{
    struct clock *clock = &core->clock;
    int64_t waited_ms = (int64_t)(core->now.boot_ms - clock->doubt_boot_ms);
    int64_t probation_ms = member_count(core->members) > 1 ? PROBATION_MS : PROBATION_ALONE_MS;
    bool has_peers = member_live_count(core->members) > 1;
    if ((!clock->overridden && clock->trust != CLOCK_TRUST_NONE) ||
        (has_peers && waited_ms < RESPONSE_WAIT_MS) ||
        (clock->unverified && waited_ms < CONTACT_WAIT_MS))
        return;
    clock->unverified = false;
    if (hlc_is_plausible(system_wall_ms(core)) &&
        (!is_suspicious(core) || waited_ms >= probation_ms)) {
        use(core, clock->system_base_ms, CLOCK_TRUST_ASSUMED);
        clock->refuted = false;
    } else if (!clock->overridden && hlc_is_plausible(disk_wall_ms(core))) {
        use(core, (int64_t)(disk_wall_ms(core) - core->now.boot_ms), CLOCK_TRUST_NONE);
    }
    clock->ahead_ms = clock->system_base_ms - clock->base_ms;
}

/* ---- Reporting */

static void describe_skew(int64_t ahead_ms, char *text, size_t size_bytes)
{
    static const struct {
        int64_t ms;
        const char *name;
    } units[] = {{DAY_MS, "days"},
                 {HOUR_MS, "hours"},
                 {MINUTE_MS, "minutes"},
                 {SECOND_MS, "seconds"},
                 {1, "ms"}};
    size_t i = 0;
    while (units[i].ms > 1 && llabs(ahead_ms) < 2 * units[i].ms)
        i++;
    snprintf(text, size_bytes,
             "the system clock is %lld %s %s the cluster's time, which Shoal uses instead; "
             "pods still see the system clock. Set the clock, or enable NTP",
             (llabs(ahead_ms) + units[i].ms / 2) / units[i].ms, units[i].name,
             ahead_ms > 0 ? "ahead of" : "behind");
}

static void report_skew(struct core *core)
{
    struct clock *clock = &core->clock;
    char text[WIRE_PROBLEM_MESSAGE_BYTES_MAX + 1] = "";
    bool is_wrong =
        clock->overridden && core->now.boot_ms >= clock->override_boot_ms + REPORT_AFTER_MS;
    int64_t ahead_ms = is_wrong ? clock->system_base_ms - clock->base_ms : 0;
    if (llabs(ahead_ms - clock->reported_ms) <= llabs(ahead_ms) / 4)
        return; /* Ignore small changes, because every updated report is gossiped. */
    clock->reported_ms = ahead_ms;
    if (is_wrong)
        describe_skew(ahead_ms, text, sizeof(text));
    problems_set(core, "ClockSkew", PROBLEM_WARNING, text);
    effects_trace(core->effects, "clock: %s",
                  is_wrong ? text : "the system clock agrees with the cluster's time again");
    if (is_wrong)
        effects_mark_warning(core->effects);
}

void clock_choose(struct core *core)
{
    const struct clock *clock = &core->clock;
    if (clock->samples_count == 0 || !choose_with_peers(core))
        choose_alone(core);
    store_set_clock(core->store, (struct store_clock){.unverified = clock->unverified});
    report_skew(core);
    problems_set(core, "ClockNotSet", PROBLEM_ERROR,
                 clock->unverified || hlc_is_plausible(core->now.wall_ms)
                     ? NULL
                     : "the system clock is not set, so timestamps, schedules and certificates are "
                       "wrong. Set the clock, or enable NTP");
}
