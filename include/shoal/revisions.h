/* The revision history of workloads (model/object/revision.h). */
#ifndef SHOAL_REVISIONS_H
#define SHOAL_REVISIONS_H

#include "shoal/core.h"

/* Returns true if this node lacks the revision of the workload's current template, or the one
 * before it. A controller writes a revision after the workload, possibly on another node.
 * O(revisions). */
bool core_lacks_revision(const struct core *core, const struct store_object *workload);

#endif
