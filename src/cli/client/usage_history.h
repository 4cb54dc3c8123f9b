/* Reads the history of usage or of warnings (docs/reference/history.md). */
#ifndef SHOAL_CLI_CLIENT_USAGE_HISTORY_H
#define SHOAL_CLI_CLIENT_USAGE_HISTORY_H

#include "src/cli/client/resource.h"

struct past_query {
    const char *section;        /* "usage" or "warnings" */
    const char *namespace_name; /* NULL for the usage of a node, or the warnings of all. */
    const struct model_kind_info *kind;
    const char *name; /* NULL for all objects. */
    uint64_t since_ms;
};

/* Gets a new array of the items, oldest first. Prints a warning if some may be missing. */
int past_get(struct cli *cli, struct client *client, const struct past_query *query,
             json_t **ret_items, struct error *error);

#endif
