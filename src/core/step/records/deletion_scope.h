/* Limits a deletion to the objects that its writer has seen (docs/adr/0081). */
#ifndef SHOAL_STEP_RECORDS_DELETION_SCOPE_H
#define SHOAL_STEP_RECORDS_DELETION_SCOPE_H

#include "src/core/step/core_internal.h"

/* Sets the scope of the tombstone or the mark that `write` may become, and the Namespace of a new
 * object. `controller` is NULL for a client's write. */
void deletion_scope_set(const struct core *core, const struct control_write *controller,
                        struct store_request *write);
/* Deletes the concurrent creations that had lost to the object `uid`, after it was deleted by name
 * or marked with the version `hlc`. They would otherwise take its place. */
void deletion_scope_discard_duplicates(struct core *core, const char *key,
                                       const uint8_t uid[static 16], uint64_t hlc);

#endif
