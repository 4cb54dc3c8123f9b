/* `shoal explain` for custom resources, whose schemas only the cluster has. */
#ifndef SHOAL_CLI_OBJECTS_EXPLAIN_CUSTOM_H
#define SHOAL_CLI_OBJECTS_EXPLAIN_CUSTOM_H

#include "src/cli/client/resource.h"

/* Prints the field at a dotted `path`, which it modifies, or the whole kind if that is NULL. */
int explain_custom(struct cli *cli, const struct model_kind_info *kind, char *path, bool recursive,
                   struct error *error);

#endif
