/* Helpers shared by the volume commands. */
#ifndef SHOAL_CLI_VOLUMES_VOLUME_H
#define SHOAL_CLI_VOLUMES_VOLUME_H

#include <jansson.h>
#include <stdbool.h>

/* Returns true if the pod mounts the PVC and has not finished. */
bool volume_is_used(const json_t *claim, const json_t *pod);
/* Finds a node's volume in `nodes`, the response to GET /shoal/v1/volumes, or returns NULL. */
const json_t *volume_on_node(const json_t *nodes, const char *node, const char *name);
/* Returns a new array of the volumes that no PVC is bound to. Those whose last PVC was in another
 * namespace are left out, unless `namespace_name` is NULL. */
json_t *volume_orphans(const json_t *nodes, const char *namespace_name);

#endif
