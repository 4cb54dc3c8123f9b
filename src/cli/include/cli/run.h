/* Lets a command of the program run a container, as `shoal run` does. */
#ifndef SHOAL_CLI_RUN_H
#define SHOAL_CLI_RUN_H

#include <jansson.h>

#include "cli/command.h"

/* Runs `container` in a pod on this host's node, prints its output, deletes the pod and returns the
 * exit code. Prints the error and returns another nonzero code if it cannot, as when the node lacks
 * an extended resource in the container's limits. Takes ownership of `container`. The command must
 * be `remote`. */
int cli_run_on_node(struct cli *cli, const struct cli_arguments *arguments, json_t *container);

#endif
