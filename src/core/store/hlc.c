/* Issues and observes the timestamps that order versions: a hybrid logical clock (Kulkarni et al.
 * 2014; proto/state.md 2). A new timestamp is the wall clock, or one more than the largest
 * timestamp seen if that is later. A write thus always wins against the versions that its writer
 * has seen, and concurrent writes are ordered roughly by real time.
 *
 * This differs from the paper in three ways:
 *
 * - The time and the counter are one integer, so a counter that overflows carries into the time.
 *   Receiving a timestamp does not increment the counter, because only writes need timestamps.
 * - The paper ignores a timestamp that is too far ahead. Here it belongs to a write that may have
 *   been acknowledged, so the store accepts it unless no working clock could show that time. Until
 *   the wall clock catches up, time then runs on from that version at a slightly slower rate
 *   (`hlc_time_ms`), rather than standing still.
 * - A node that restarts skips ahead, because it may have sent timestamps that never reached its
 *   disk (`hlc_resume`). */
#include "store/hlc.h"

#include "base/assert.h"

/* Maximum offset that `hlc_resume` adds. Far below HLC_AHEAD_REPORT_MS. */
#define RESUME_MS_MAX 128u
/* While version time is ahead of the wall clock, it runs slower by 1 ms per period. */
#define SLEW_PERIOD_MS 16
/* Version time follows the wall clock unless it is more than this far ahead. The HLC counter
 * absorbs smaller differences. */
#define LEAD_MIN_MS 1000
/* Largest difference that counts as skew rather than a wrong clock. Partitioned nodes may differ by
 * minutes. */
#define SKEW_MAX_MS ((uint64_t)15 * 60 * 1000)

bool hlc_is_plausible(wall_ms_t wall_ms)
{
    return wall_ms >= HLC_WALL_MIN_MS && wall_ms <= HLC_WALL_PLAUSIBLE_MAX_MS;
}

bool hlc_is_future(wall_ms_t stored_ms, wall_ms_t now_wall_ms)
{
    return hlc_is_plausible(now_wall_ms) && stored_ms > now_wall_ms + SKEW_MAX_MS;
}

static wall_ms_t projected_ms(const struct hlc *hlc, boot_ms_t now_boot_ms)
{
    if (hlc->anchor_ms == 0 || now_boot_ms < hlc->anchor_boot_ms)
        return hlc->anchor_ms;
    uint64_t elapsed_ms = now_boot_ms - hlc->anchor_boot_ms;
    return hlc->anchor_ms + elapsed_ms - elapsed_ms / SLEW_PERIOD_MS;
}

wall_ms_t hlc_time_ms(const struct hlc *hlc, struct instant now)
{
    wall_ms_t wall_ms = now.wall_ms <= HLC_WALL_PLAUSIBLE_MAX_MS ? now.wall_ms : 0;
    wall_ms_t time_ms = projected_ms(hlc, now.boot_ms);
    return time_ms > wall_ms + LEAD_MIN_MS ? time_ms : wall_ms;
}

void hlc_anchor(struct hlc *hlc, boot_ms_t now_boot_ms)
{
    if (hlc_wall_ms(hlc->latest) <= projected_ms(hlc, now_boot_ms))
        return;
    hlc->anchor_ms = hlc_wall_ms(hlc->latest);
    hlc->anchor_boot_ms = now_boot_ms;
}

wall_ms_t hlc_wall_ms(uint64_t hlc)
{
    return hlc >> HLC_COUNTER_BITS;
}

uint64_t hlc_from_wall_ms(wall_ms_t wall_ms)
{
    return (wall_ms <= HLC_WALL_MAX_MS ? wall_ms : HLC_WALL_MAX_MS) << HLC_COUNTER_BITS;
}

uint64_t hlc_next(struct hlc *hlc, wall_ms_t wall_ms)
{
    uint64_t wall = wall_ms <= HLC_WALL_MAX_MS ? hlc_from_wall_ms(wall_ms) : 0;
    /* Counter overflow carries into the milliseconds, which preserves order. The clock cannot run
     * away, because no node sustains 65,536 writes per millisecond. */
    uint64_t next = wall > hlc->latest ? wall : hlc->latest + 1;
    ASSERT(next > hlc->latest && next < UINT64_C(1) << 63);
    hlc->latest = next;
    return next;
}

void hlc_resume(struct hlc *hlc, uint64_t stored, uint64_t generation)
{
    uint64_t past = stored;
    if (hlc_wall_ms(stored) + RESUME_MS_MAX <= HLC_WALL_MAX_MS)
        past += (1 + generation % RESUME_MS_MAX) << HLC_COUNTER_BITS;
    if (past > hlc->latest)
        hlc->latest = past;
}

bool hlc_observe(struct hlc *hlc, uint64_t remote, wall_ms_t wall_ms, uint64_t *ret_ahead_ms)
{
    wall_ms_t remote_ms = hlc_wall_ms(remote);
    if (remote == 0 || remote_ms > HLC_WALL_MAX_MS)
        return false;
    bool wall_set = wall_ms >= HLC_WALL_MIN_MS && wall_ms <= HLC_WALL_MAX_MS;
    wall_ms_t known_ms = wall_set ? wall_ms : 0;
    if (hlc_wall_ms(hlc->latest) > known_ms)
        known_ms = hlc_wall_ms(hlc->latest);
    uint64_t ahead_ms = remote_ms > known_ms ? remote_ms - known_ms : 0;
    if (wall_set && ahead_ms > HLC_AHEAD_MAX_MS)
        return false;
    if (remote > hlc->latest)
        hlc->latest = remote;
    *ret_ahead_ms = wall_set ? ahead_ms : 0;
    return true;
}
