/* Garbage collection rules for objects that are not in the replicated store: Leases and Events.
 * As for other objects, only a tombstone counts as proof of a deletion. */
#ifndef SHOAL_LEASES_H
#define SHOAL_LEASES_H

#include "shoal/core.h"

/* The reason of an EVENT_POD_STATUS before EVENT_ADOPTION_DONE, for a pod whose processes were gone
 * although the host had not rebooted. If it had a lease, the shim has killed it at its deadline. */
#define CORE_POD_KILLED "Killed"

/* Returns true if the namespace is deleted, or was deleted after `written_wall_ms` and then created
 * again. */
bool core_outlived_namespace(const struct core *core, struct bytes namespace_name,
                             wall_ms_t written_wall_ms);
/* Returns true if the Lease in the register `key` has lost its namespace or all of its owners. The
 * API treats it as deleted, and a voter deletes the register once the lease has expired. */
bool core_lease_is_orphaned(const struct core *core, struct bytes key,
                            const struct wire_register_value *value);

/* Returns the Lease object in a register's value. It is empty if an agent that does not store
 * objects wrote the value last. */
static inline struct bytes core_lease_object(const struct wire_register_value *value)
{
    return value->lease.object_operation == value->operation ? value->lease.object
                                                             : (struct bytes){.data = NULL};
}

#endif
