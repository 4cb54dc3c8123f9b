/* The part of `shoal run SERVICE` that knows the project (docs/adr/0230). */
#ifndef SHOAL_CLI_PROJECT_RUN_SERVICE_H
#define SHOAL_CLI_PROJECT_RUN_SERVICE_H

#include <jansson.h>

#include "src/cli/cli_internal.h"

/* Starts the dependencies of the service that the first operand names, and creates what its pod
 * needs. Returns a new manifest for a pod that runs the other operands, or NULL after printing the
 * error. Prints nothing to stdout.
 * `ret_mounts` then gets the service's local_files_writable(). */
json_t *one_off_prepare(struct cli *cli, const struct cli_arguments *arguments,
                        json_t **ret_mounts);

#endif
