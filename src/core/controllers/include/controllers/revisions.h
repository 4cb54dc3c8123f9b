/* The revision history of workloads (model/object/revision.h). */
#ifndef SHOAL_CONTROLLERS_REVISIONS_H
#define SHOAL_CONTROLLERS_REVISIONS_H

#include "controllers/control.h"

/* Implements `core_lacks_revision` (shoal/revisions.h). */
bool control_lacks_revision(const struct control *control, const struct store *store,
                            const struct store_object *workload);

#endif
