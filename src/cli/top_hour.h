/* What one pod or node used over time: `shoal top pod NAME --since 1h`. */
#ifndef SHOAL_CLI_TOP_HOUR_H
#define SHOAL_CLI_TOP_HOUR_H

#include <jansson.h>

#include "cli_internal.h"

/* Prints the "hour" of an answer of metrics.k8s.io (api/usage.c): least, mean and most, and a line
 * of bars. Returns the command's code. */
int top_hour_print(struct cli *cli, const json_t *metrics, bool headers);

#endif
