/* A seeded xoshiro256** generator, embedded in the struct that uses it. Not for keys or nonces. */
#ifndef SHOAL_BASE_PRNG_H
#define SHOAL_BASE_PRNG_H

#include <stdint.h>

struct prng {
    uint64_t state[4];
};

void prng_seed(struct prng *prng, uint64_t seed);
uint64_t prng_next(struct prng *prng);
/* Returns a uniform value in [0, `bound`) without modulo bias. `bound` must be positive. */
uint64_t prng_below(struct prng *prng, uint64_t bound);
/* Returns a uniform value in [`low`, `high`]. Requires `low` <= `high`. */
uint64_t prng_between(struct prng *prng, uint64_t low, uint64_t high);
/* Returns true with probability `ppm` / 1,000,000. */
bool prng_chance_ppm(struct prng *prng, uint32_t ppm);

#endif
