/*
 * The registers that bind claims and volumes (proto/registers.md 7). Each has two possible keys:
 * the current one, and the legacy one that earlier builds use. A request first reads the key that
 * this cluster would not create, and uses that one if it has a value.
 */
#ifndef SHOAL_BRAIN_BINDINGS_H
#define SHOAL_BRAIN_BINDINGS_H

#include "register/register.h"

/* Marks the ids of those reads; the ids of other requests are smaller, or have a higher bit. */
#define BINDINGS_LOOKUP (UINT64_C(1) << 61)

struct brain;
struct lookup;

struct bindings {
    struct lookup **lookups; /* at most one for each operation on registers */
    size_t lookups_count, lookups_capacity;
    uint64_t numbers_count;
};

void bindings_fini(struct bindings *bindings);
/* False: the request is not for such a register. Otherwise it is answered through `output`. */
bool bindings_submit(struct brain *brain, const struct register_request *request,
                     struct register_output *output);
/* False: the result is not that of a lookup. Otherwise bindings_continue must follow. */
bool bindings_take_answer(struct brain *brain, const struct register_result *result);
/* Carries out the requests whose lookups were answered. */
void bindings_continue(struct brain *brain, struct register_output *output);
/* Whether this is such a register, and this node holds the tombstone of the claim in it. */
bool bindings_is_obsolete(const struct brain *brain, struct bytes key, struct bytes value);

#endif
