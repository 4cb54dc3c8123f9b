/* Helpers for the store tests, which build records, dump states and synchronize two stores. */
#ifndef SHOAL_TESTS_STORE_LIB_H
#define SHOAL_TESTS_STORE_LIB_H

#include <check.h>

#include "base/prng.h"
#include "store/assignments.h"
#include "store/objects.h"
#include "store/store.h"
#include "store/sync.h"

/* The start of test time: 2025-06-01, in milliseconds. */
#define WALL_0  UINT64_C(1748736000000)
#define HOUR_MS UINT64_C(3600000)

static inline struct instant at_ms(uint64_t ms)
{
    return (struct instant){.boot_ms = 1000 + ms, .wall_ms = WALL_0 + ms};
}
/* Returns the hybrid logical clock at that time. */
static inline uint64_t hlc_at(uint64_t ms)
{
    return (WALL_0 + ms) << 16;
}

struct store *make_store(uint64_t node);
struct store *make_store_with(struct store_config config);

/* Returns a version of `key` that `node` wrote `ms` after WALL_0. A `parent_ms` of 0 means a
 * creation. The UID is the byte `uid` repeated 16 times. */
struct wire_object make_object(const char *key, uint64_t ms, uint64_t node, uint64_t parent_ms,
                               uint8_t uid, const char *body);
struct wire_object make_tombstone(const char *key, uint64_t ms, uint64_t node, uint64_t parent_ms,
                                  uint8_t uid);
enum store_verdict put_object(struct store *store, const struct wire_object *object);

struct wire_assignment make_assignment(uint64_t node, uint64_t generation, uint64_t seq,
                                       uint8_t pod, uint8_t workload, uint32_t ordinal);
struct wire_decline make_decline(uint64_t node, uint64_t generation, uint64_t seq, uint8_t workload,
                                 uint32_t ordinal, uint32_t hold_ms);
struct wire_node_status make_status(uint64_t node, uint64_t generation, uint64_t seq,
                                    bool complete);
enum store_verdict put_assignment(struct store *store, uint64_t ms,
                                  const struct wire_assignment *assignment);
enum store_verdict put_decline(struct store *store, uint64_t ms,
                               const struct wire_decline *decline);
enum store_verdict put_status(struct store *store, const struct wire_node_status *status);

void fill_uid(uint8_t uid[static 16], uint8_t value);

/* A set of records, stored as messages. */
struct records {
    struct wire_message *items;
    size_t count, capacity;
};
void records_push_object(struct records *records, struct wire_object object);
void records_push_assignment(struct records *records, struct wire_assignment assignment);
void records_push_decline(struct records *records, struct wire_decline decline);
void records_push_status(struct records *records, struct wire_node_status status);
void records_free(struct records *records);
void shuffle(struct prng *prng, size_t *order, size_t count);

/* Returns the complete contents of a store as a string. */
char *dump_state(const struct store *store);

/* Traffic counters of an exchange between two stores. */
struct exchange {
    size_t rounds, datagrams, streams, records, bytes, bytes_max;
};
/* Runs one exchange, started by `a`, to completion. Returns true if the digests are then equal. */
bool exchange_at(struct store *a, struct instant now_a, struct store *b, struct instant now_b,
                 struct exchange *ret_exchange);
/* Like exchange_at(), but starts with the datagram `first` from `a`, which it frees. */
bool exchange_after(struct store *a, struct instant now_a, struct store *b, struct instant now_b,
                    struct buf first, struct exchange *ret_exchange);
bool exchange(struct store *a, struct store *b, struct instant now, struct exchange *ret_exchange);

#endif
