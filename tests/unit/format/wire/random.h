/* Generates random values at and between limits. Their memory is allocated in the arena. */
#ifndef SHOAL_TESTS_WIRE_RANDOM_H
#define SHOAL_TESTS_WIRE_RANDOM_H

#include "base/prng.h"
#include "wire/wire.h"

/* Returns `min`, `max`, a value near them or a value of random width, so that every MessagePack
 * form occurs. */
uint64_t random_unsigned(struct prng *prng, uint64_t min, uint64_t max);
int64_t random_signed(struct prng *prng, int64_t min, int64_t max);
/* Returns a usually short string with UTF-8 characters of one to four bytes. */
struct bytes random_text(struct prng *prng, struct wire_arena *arena, size_t min_bytes,
                         size_t max_bytes);
struct bytes random_bytes(struct prng *prng, struct wire_arena *arena, size_t min_bytes,
                          size_t max_bytes);
void random_fixed(struct prng *prng, uint8_t *ret, size_t size_bytes);
/* Returns no fields three times out of four, and otherwise up to three whose keys are not in the
 * sorted array `keys`. */
struct bytes random_unknown(struct prng *prng, struct wire_arena *arena, const uint16_t *keys,
                            size_t keys_count);

#endif
