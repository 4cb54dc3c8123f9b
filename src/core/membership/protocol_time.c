/* Protocol time, local health and ping timeouts (proto/gossip.md 4.8 and 9).
 *
 * When this process resumes after it was stopped, starved or suspended, all of its timeouts have
 * expired, while the responses may be waiting unread in its socket. It would then accuse healthy
 * peers. Lifeguard's local health score reacts only after probes have failed, so this module also
 * detects the stall itself, from a timer that is overdue.
 *
 * All timers run on *protocol time*. That clock leaves out the time by which the process is late,
 * and resumes shortly before the overdue timer. After a stall of more than two periods, called a
 * *gap*, the node is also *muted*: it suspects nobody and lets no suspicion time out, until a new
 * ping is acknowledged or two periods have passed. */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/membership/table.h"

/* The largest factor by which `clock_stretch_ms` lengthens a time. It is reached at a round trip of
 * 1 s. */
#define STRETCH_MAX 10

protocol_ms_t clock_earlier(protocol_ms_t a, protocol_ms_t b)
{
    return a < b ? a : b;
}

/* Returns the timer delay that is normal for a busy event loop: an eighth of a probe period. */
static uint32_t slack_ms(const struct member_table *table)
{
    return table->timing.period_ms / 8;
}

/* After a stall, the protocol clock resumes this long before the overdue timer, so that waiting
 * packets are read first. */
static uint32_t grace_ms(const struct member_table *table)
{
    return table->timing.period_ms / 5;
}

/* Mutes this node and worsens its local health after a stall of more than two periods. */
static void gap(struct member_table *table, uint64_t late_ms)
{
    absence_skip_stall(table, late_ms);
    table->stats.gaps++;
    table->gap_ms = table->now_ms;
    table->muted_until_ms = table->now_ms + 2 * clock_period_ms(table);
    clock_health(table, 1);
}

void clock_enter(struct member_table *table, struct instant now)
{
    if (now.boot_ms > table->now_boot_ms)
        table->now_boot_ms = now.boot_ms;
    table->now_wall_ms = now.wall_ms;
    table->now_sub_us = now.boot_ms == table->now_boot_ms ? now.sub_us : 0;
    protocol_ms_t reading = table->now_boot_ms - table->lost_ms;
    protocol_ms_t due = clock_due(table);
    ASSERT(reading >= table->now_ms);
    if (due != PROTOCOL_MS_NEVER && reading > due && reading - due > slack_ms(table)) {
        protocol_ms_t resume = due > grace_ms(table) ? due - grace_ms(table) : 0;
        if (resume < table->now_ms)
            resume = table->now_ms;
        uint64_t late_ms = reading - due;
        table->lost_ms += reading - resume;
        table->now_ms = resume;
        if (late_ms > 2 * table->timing.period_ms)
            gap(table, late_ms);
        return;
    }
    table->now_ms = reading;
}

bool clock_is_muted(const struct member_table *table)
{
    return table->now_ms < table->muted_until_ms;
}

void clock_unmute(struct member_table *table, protocol_ms_t ping_sent_ms)
{
    if (ping_sent_ms >= table->gap_ms)
        table->muted_until_ms = 0;
}

uint32_t clock_period_ms(const struct member_table *table)
{
    return table->timing.period_ms * (1 + table->health);
}

/* The default times allow for a round trip of half of `timeout_max_ms`, and the factor is how many
 * times longer the member's round trip is. That is taken as the shorter of the last two
 * measurements. One stall of a member would otherwise lengthen its timeouts, and delay the
 * detection of its death. */
uint32_t clock_stretch_ms(const struct member_table *table, const struct entry *entry, uint32_t ms)
{
    const struct peer *peer = entry->peer;
    const uint64_t usual_ms = table->timing.timeout_max_ms;
    const uint64_t needed_ms = peer == NULL ? 0 : 2 * min_u64(peer->trips_ms[0], peer->trips_ms[1]);
    return (uint32_t)(ms * min_u64(max_u64(needed_ms, usual_ms), STRETCH_MAX * usual_ms) /
                      usual_ms);
}

/* The timeout is the smoothed round trip plus four deviations, as in TCP (RFC 6298). It is kept
 * within the configured bounds, and then multiplied for local health (Lifeguard 4.1). */
uint32_t clock_timeout_ms(const struct member_table *table, const struct entry *entry)
{
    const uint32_t max_ms = clock_stretch_ms(table, entry, table->timing.timeout_max_ms);
    uint64_t ms = max_ms;
    const struct peer *peer = entry->peer;
    if (peer != NULL && peer->srtt_us != 0)
        ms = ((uint64_t)peer->srtt_us + 4 * (uint64_t)peer->rttvar_us + 999) / 1000;
    ms = min_u64(max_u64(ms, clock_stretch_ms(table, entry, table->timing.timeout_min_ms)), max_ms);
    return (uint32_t)ms * (1 + table->health);
}

void clock_health(struct member_table *table, int32_t change)
{
    int32_t health = (int32_t)table->health + change;
    if (health < 0)
        health = 0;
    if (health > MEMBER_LOCAL_HEALTH_MAX)
        health = MEMBER_LOCAL_HEALTH_MAX;
    table->health = (uint32_t)health;
}
