/*
 * Hybrid logical clock (Kulkarni et al. 2014): wall milliseconds << 16 | counter. Orders writes so
 * that what a writer had seen is always older than what it writes, and stays close to wall time.
 * Normative: proto/state.md 2.
 *
 * Invariant: `latest` never falls, whatever the wall clock does.
 */
#ifndef SHOAL_STORE_HLC_H
#define SHOAL_STORE_HLC_H

#include <stdbool.h>
#include <stdint.h>

#include "base/time.h"

#define HLC_COUNTER_BITS 16
/* Times outside these are of a clock that was never set: 2024-01-01 and 2200-01-01. No version may
 * be later than the second, which leaves room for every counter and the top bit free for summaries
 * (proto/state.md 6). */
#define HLC_WALL_MIN_MS UINT64_C(1704067200000)
#define HLC_WALL_MAX_MS UINT64_C(7258118400000)
/* A version further ahead than this is reported. */
#define HLC_AHEAD_REPORT_MS 500
/* Agents before schema 10 reject a version that is further ahead than this. */
#define HLC_AHEAD_MAX_MS ((uint64_t)24 * 3600 * 1000)
/* No clock that shows a later time is believed, and no later version is accepted: 2150-01-01. That
 * leaves the version clock 50 years below HLC_WALL_MAX_MS. */
#define HLC_WALL_PLAUSIBLE_MAX_MS UINT64_C(5680281600000)

struct hlc {
    uint64_t latest; /* newest made or observed; 0: none yet */
    /* Version time was `anchor_ms` at `anchor_boot_ms`; see hlc_time_ms. */
    wall_ms_t anchor_ms;
    boot_ms_t anchor_boot_ms;
};

/* Returns false for a time that no correct clock shows. */
bool hlc_is_plausible(wall_ms_t wall_ms);
/* Returns true if a stored time is too far ahead for skew to explain: a wrong clock wrote it. */
bool hlc_is_future(wall_ms_t stored_ms, wall_ms_t now_wall_ms);
/* Returns version time, the time to pass to hlc_next. It is the wall clock, unless a wrong clock
 * has left versions in the future. Then it continues from the newest of them, at 15/16 of the speed
 * of the boot clock, until the wall clock catches up. So versions keep ordering writes by real
 * time, and tombstones keep aging. */
wall_ms_t hlc_time_ms(const struct hlc *hlc, struct instant now);
/* Ties version time to `latest`. Call it after `latest` may have risen. */
void hlc_anchor(struct hlc *hlc, boot_ms_t now_boot_ms);

wall_ms_t hlc_wall_ms(uint64_t hlc);
/* The smallest value of a millisecond; of HLC_WALL_MAX_MS for later ones. */
uint64_t hlc_from_wall_ms(wall_ms_t wall_ms);
/* A new value, larger than every one made or observed before. */
uint64_t hlc_next(struct hlc *hlc, wall_ms_t wall_ms);
/* Takes note of a version that was on the disk at the start of the run `generation`. Earlier runs
 * may have made versions after it and told them to others that did not get to the disk: each run
 * makes its first in a millisecond of its own, 1 to 128 after what was stored, for with a wall
 * clock that was set back since, the same value would be made twice. Fewer than 65,536 are made so.
 */
void hlc_resume(struct hlc *hlc, uint64_t stored, uint64_t generation);
/*
 * Takes note of a version that came from elsewhere. `*ret_ahead_ms` says how far it is ahead of
 * both our wall clock and everything seen before (0: it is not). False, and nothing noted, when
 * that is above HLC_AHEAD_MAX_MS, or the value is 0 or after HLC_WALL_MAX_MS.
 */
bool hlc_observe(struct hlc *hlc, uint64_t remote, wall_ms_t wall_ms, uint64_t *ret_ahead_ms);

#endif
