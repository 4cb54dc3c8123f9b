/* Evicts the pods of a node, respecting PodDisruptionBudgets. */
#ifndef SHOAL_CLI_CLUSTER_DRAIN_H
#define SHOAL_CLI_CLUSTER_DRAIN_H

#include <jansson.h>

#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

struct drain {
    struct cli *cli;
    struct client *client;
    uint64_t until_ms; /* Deadline on the client_now_ms() clock. */
    long grace_s;      /* Grace period in seconds; -1 uses each pod's own. */
    bool force;        /* Also evict pods that have no controller. */
    /* If set, evict only pods that have a controller and match these PodDisruptionBudgets. If NULL,
     * evict all pods except those of DaemonSets. */
    const json_t *budgets;
};

/* Evicts pods until none is left, printing progress. Fails with ERROR_TIMEOUT, which includes the
 * reason the last pod was blocked. Unless `budgets` is set, then waits for replicas and the vote.
 */
int drain_node(const struct drain *drain, const char *node, struct error *error);
/* Waits until the replicas of the node's volumes have every write. `pods` are those that remain on
 * the node. Fails with ERROR_TIMEOUT. */
int drain_await_replicas(const struct drain *drain, const char *node, const json_t *pods,
                         struct error *error);

#endif
