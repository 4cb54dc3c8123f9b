/* Network coordinates, which estimate the round-trip time between any two members from a few
 * samples (docs/adr/0020). This is Vivaldi with height vectors (Dabek, Cox, Kaashoek, Morris 2004),
 * plus Serf's additions: an adjustment term (Lee et al. 2007: 13 to 14), gravity (Pyxida) and a
 * median filter.
 *
 * The arithmetic is fixed point: lengths in 1/16 us, errors in 1/65536. A peer's coordinate is
 * bounded by the wire limits, and moves this node by at most a quarter of the measured round trip.
 * Invariant: lengths, height and error stay within the `COORDINATE_*` limits. */
#ifndef SHOAL_MEMBERSHIP_VIVALDI_H
#define SHOAL_MEMBERSHIP_VIVALDI_H

#include "base/prng.h"
#include "wire/wire.h"

#define COORDINATE_DIMENSIONS 3
#define COORDINATE_UNITS_US   16
/* Maximum coordinate value: 10 s, the wire limit. A longer round trip counts as a timeout. */
#define COORDINATE_MAX        (10000000 * COORDINATE_UNITS_US)
#define COORDINATE_HEIGHT_MIN (10 * COORDINATE_UNITS_US)
#define COORDINATE_ERROR_MAX  98304u /* Maximum error, 1.5: no confidence. */
/* Minimum error, 0.01. Also applied to the errors that peers report. */
#define COORDINATE_ERROR_MIN 655u
#define COORDINATE_WINDOW    20 /* Number of samples that `adjustment` is computed from. */

struct coordinate {
    int32_t position[COORDINATE_DIMENSIONS];
    int32_t height;     /* Latency of the node's access link, added to every path. */
    int32_t adjustment; /* Residual correction; may be negative. */
    uint32_t error;
};

struct coordinate_state {
    struct coordinate own;
    int32_t residues[COORDINATE_WINDOW]; /* Measured minus estimated RTT. */
    uint32_t next_residue;
    uint64_t updates_count;
};

void coordinate_state_init(struct coordinate_state *state);
/* Updates the coordinate with a round trip to `peer` of `rtt_us`, which must be at least 1. */
void coordinate_update(struct coordinate_state *state, const struct coordinate *peer,
                       uint32_t rtt_us, struct prng *prng);
/* Returns the estimated round-trip time, which is symmetric. */
uint32_t coordinate_distance_us(const struct coordinate *a, const struct coordinate *b);
/* Returns the median of three samples. 0 marks a missing sample. */
uint32_t coordinate_median_us(uint32_t a, uint32_t b, uint32_t c);

struct wire_coordinate coordinate_to_wire(const struct coordinate *coordinate);
/* Converts a coordinate. Any value within the wire limits is valid. */
struct coordinate coordinate_from_wire(const struct wire_coordinate *wire);
void coordinate_validate(const struct coordinate *coordinate);

#endif
