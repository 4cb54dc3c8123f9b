/* Ends the pods of a machine by evictions, which PodDisruptionBudgets put off. */
#ifndef SHOAL_CLI_DRAIN_H
#define SHOAL_CLI_DRAIN_H

#include <jansson.h>

#include "cli_internal.h"
#include "client.h"

struct drain {
    struct cli *cli;
    struct client *client;
    uint64_t until_ms; /* by client_now_ms */
    long grace_s;      /* -1: as the pods say */
    bool force;        /* also pods that were applied by themselves */
    /* Only pods go that these PodDisruptionBudgets select and that somebody starts again. NULL: all
     * but those of DaemonSets. */
    const json_t *budgets;
};

/* Evicts until none is left, and says so. ERROR_TIMEOUT: some are, with the reason of the last. */
int drain_node(const struct drain *drain, const char *node, struct error *error);

#endif
