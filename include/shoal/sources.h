/* Decides how the data of source volumes reaches the nodes, and when it is dropped
 * (docs/adr/0201). The driver publishes its records with ordinary writes. */
#ifndef SHOAL_SOURCES_H
#define SHOAL_SOURCES_H

#include "model/object/source_copy.h"
#include "shoal/core.h"

/* Gets the name of the data that a pod of the namespace means by a volume's description. */
void core_source_name(const struct core *core, const char *namespace_name, const char *description,
                      char ret_name[static MODEL_SOURCE_NAME_BYTES]);

/* Decides what this node does next, given its record `own`. O(nodes with a record). */
void core_source_plan(const struct core *core, const struct model_source_copy *own,
                      struct model_source_plan *ret_plan);

/* Chooses live peers that may have files of the source, because they have sources of its namespace.
 * Returns their number. O(records of the namespace). */
size_t core_source_holders(const struct core *core, const char *name, uint64_t *ret_nodes,
                           size_t nodes_max);

/* Returns true if the source's namespace has been deleted. */
bool core_source_is_orphaned(const struct core *core, const char *name);
/* Returns true if a download should continue without a pod, because the template of a Deployment or
 * StatefulSet has the source. O(those of the namespace). */
bool core_source_is_wanted(const struct core *core, const char *name, const char *description);

enum core_copy_verdict {
    CORE_COPY_KEEP,
    CORE_COPY_EXPIRED,  /* Drop it unless a pod is using it. */
    CORE_COPY_ORPHANED, /* Its namespace or its node is gone. */
};
/* Visits this node's records, and the orphaned ones of nodes that are gone. `visit` may step the
 * core. O(records). */
void core_each_source_copy(const struct core *core,
                           void (*visit)(void *context, const struct model_source_copy *copy,
                                         enum core_copy_verdict verdict),
                           void *context);

#endif
