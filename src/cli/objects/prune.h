/* The interface of `shoal apply --prune`. */
#ifndef SHOAL_CLI_OBJECTS_PRUNE_H
#define SHOAL_CLI_OBJECTS_PRUNE_H

#include "src/cli/client/client.h"
#include "src/cli/client/manifests.h"

struct prune {
    struct cli *cli;
    struct client *client;
    const struct manifests *manifests;
    const char *selector; /* Only objects that match this label selector are pruned. */
    bool dry_run;
};

/* Deletes the user-created objects in the manifests' namespaces that match the selector but are not
 * in the manifests. The catalog must be loaded, for custom resources. */
int prune_run(const struct prune *prune, struct error *error);

#endif
