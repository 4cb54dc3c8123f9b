/* The registers that bind PVCs and volumes (proto/registers.md 7). Each has two possible keys: the
 * current one, and a legacy one from earlier builds. A request first reads the key that the cluster
 * does not use for new registers, and uses that key if it has a value. */
#ifndef SHOAL_STEP_CLUSTER_BINDING_REGISTERS_H
#define SHOAL_STEP_CLUSTER_BINDING_REGISTERS_H

#include "register/register.h"

/* The bit that marks a request ID as a key lookup. All other request IDs are smaller or have a
 * higher bit set. */
#define BINDINGS_LOOKUP (UINT64_C(1) << 61)

struct core;
struct lookup;

struct bindings {
    struct lookup **lookups; /* At most one per register operation. */
    size_t lookups_count, lookups_capacity;
    uint64_t numbers_count;
};

void bindings_fini(struct bindings *bindings);
/* Returns false if the request is not for a binding register. Otherwise the result is delivered
 * through `output`. */
bool bindings_submit(struct core *core, const struct register_request *request,
                     struct register_output *output);
/* Handles the result of a key lookup; call `bindings_continue` afterward. Returns false for any
 * other result. */
bool bindings_take_response(struct core *core, const struct register_result *result);
/* Submits the requests whose lookups have completed. */
void bindings_continue(struct core *core, struct register_output *output);
/* Returns true if this is a binding register and this node has the tombstone of the PVC that it
 * names. */
bool bindings_is_obsolete(const struct core *core, struct bytes key, struct bytes value);

#endif
