/* A hybrid logical clock (Kulkarni et al. 2014; proto/state.md 2): wall milliseconds << 16 |
 * counter. A write is always newer than everything that its writer has seen, and stays close to
 * wall time.
 *
 * Invariant: `latest` never decreases, whatever the wall clock does. */
#ifndef SHOAL_STORE_HLC_H
#define SHOAL_STORE_HLC_H

#include <stdint.h>

#include "base/time.h"

#define HLC_COUNTER_BITS 16
/* Valid wall times: 2024-01-01 to 2200-01-01. Other times come from a clock that was never set. The
 * upper bound leaves space for the counter and keeps the top bit free for summaries (proto/state.md
 * 6). */
#define HLC_WALL_MIN_MS UINT64_C(1704067200000)
#define HLC_WALL_MAX_MS UINT64_C(7258118400000)
/* A version this far ahead of the local clock is reported as skew. */
#define HLC_AHEAD_REPORT_MS 500
/* A version that is further ahead of the local clock comes from a wrong clock. */
#define HLC_AHEAD_MAX_MS ((uint64_t)24 * 3600 * 1000)
/* 2150-01-01. Later clocks and versions are rejected, which leaves a margin of 50 years to
 * `HLC_WALL_MAX_MS`. */
#define HLC_WALL_PLAUSIBLE_MAX_MS UINT64_C(5680281600000)

struct hlc {
    uint64_t latest; /* The newest value issued or observed, or 0. */
    /* Version time was `anchor_ms` at `anchor_boot_ms`; see hlc_time_ms. */
    wall_ms_t anchor_ms;
    boot_ms_t anchor_boot_ms;
};

/* Returns false if no correctly set clock could show this time. */
bool hlc_is_plausible(wall_ms_t wall_ms);
/* Returns true if a stored time is too far ahead to be skew, which means that a wrong clock wrote
 * it. */
bool hlc_is_future(wall_ms_t stored_ms, wall_ms_t now_wall_ms);
/* Returns "version time", the time to pass to hlc_next. This is the wall clock, unless a wrong
 * clock wrote versions in the future. In that case it runs from the newest version at 15/16 of real
 * speed until the wall clock catches up, so that writes stay ordered and tombstones keep aging. */
wall_ms_t hlc_time_ms(const struct hlc *hlc, struct instant now);
/* Sets the point from which `hlc_time_ms` counts to `latest`. Call this whenever `latest` may have
 * increased. */
void hlc_anchor(struct hlc *hlc, boot_ms_t now_boot_ms);

wall_ms_t hlc_wall_ms(uint64_t hlc);
/* Returns the smallest HLC value for the millisecond `wall_ms`, which is clamped to
 * `HLC_WALL_MAX_MS`. */
uint64_t hlc_from_wall_ms(wall_ms_t wall_ms);
/* Returns a value larger than all values issued or observed before. */
uint64_t hlc_next(struct hlc *hlc, wall_ms_t wall_ms);
/* Observes a version that was on disk when `generation` started. Earlier runs may have sent later
 * versions without persisting them, and a wall clock that was set back would issue those values
 * again. Each run therefore starts in its own millisecond, 1 to 128 after the stored one. This
 * assumes that fewer than 65,536 versions were lost. */
void hlc_resume(struct hlc *hlc, uint64_t stored, uint64_t generation);
/* Advances the clock to at least `remote`. Sets `*ret_ahead_ms` to its lead over the wall clock and
 * all earlier values, or 0. Returns false and changes nothing if `remote` is 0, is after
 * `HLC_WALL_MAX_MS`, or leads by more than `HLC_AHEAD_MAX_MS`. The lead is ignored if the wall
 * clock is not set. */
bool hlc_observe(struct hlc *hlc, uint64_t remote, wall_ms_t wall_ms, uint64_t *ret_ahead_ms);

#endif
