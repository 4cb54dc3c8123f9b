/* The records that a workload owns, and that are deleted with it. Each is a JobProgress object
 * named NAME.UID, followed by a suffix if it is about one slot (proto/placement.md 13). */
#ifndef SHOAL_CONTROLLERS_STATE_PROGRESS_RECORDS_H
#define SHOAL_CONTROLLERS_STATE_PROGRESS_RECORDS_H

#include "src/core/controllers/control_internal.h"

#define NO_SLOT UINT32_MAX

struct progress_name {
    uint32_t ordinal; /* NO_SLOT for the record of the whole workload. */
    bool is_permit;   /* Distinguishes a slot's permit from its verdict. */
};

#define PROGRESS_OF_WORKLOAD ((struct progress_name){.ordinal = NO_SLOT})

/* Returns false if the workload's key is invalid. */
bool progress_key_of(const struct control_workload *workload, struct progress_name name,
                     struct model_key *ret_key);
/* Returns the record of this kind for the object with this key and UID, or NULL. */
const struct store_object *progress_of_object(const struct store *store, enum model_kind kind,
                                              const struct model_key *owner,
                                              const uint8_t uid[static 16]);
/* Returns the workload's record, or NULL. */
const struct store_object *progress_read(const struct store *store,
                                         const struct control_workload *workload,
                                         struct progress_name name);

#endif
