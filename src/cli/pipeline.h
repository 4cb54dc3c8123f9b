/* What `shoal pipeline` and `shoal describe` share. */
#ifndef SHOAL_CLI_PIPELINE_H
#define SHOAL_CLI_PIPELINE_H

#include <jansson.h>

#include "cli_internal.h"

/* A table of the steps of a PipelineRun: how each stands, how long it took, what it wrote. `indent`
 * may be NULL. */
void pipeline_print_steps(const struct cli *cli, const json_t *run, const char *indent);

#endif
