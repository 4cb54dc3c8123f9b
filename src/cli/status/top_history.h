/* Usage history of one pod, workload or node, for `shoal top pod NAME --since 1h`. */
#ifndef SHOAL_CLI_STATUS_TOP_HISTORY_H
#define SHOAL_CLI_STATUS_TOP_HISTORY_H

#include <jansson.h>

#include "src/cli/cli_internal.h"

/* Prints the minimum, mean, maximum and a sparkline for the "hour" field of a metrics.k8s.io
 * response (api/metrics/metrics_api.c), or for the items of `past_get`. Returns the exit code. */
int top_history_print(struct cli *cli, const json_t *points, bool headers);

#endif
