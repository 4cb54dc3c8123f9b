/* The step table shared by `shoal pipeline` and `shoal describe`. */
#ifndef SHOAL_PIPELINES_CLI_PIPELINE_H
#define SHOAL_PIPELINES_CLI_PIPELINE_H

#include <jansson.h>

#include "src/cli/cli_internal.h"

/* Prints the status, duration and outputs of each step of a PipelineRun. `indent` may be NULL. */
void pipeline_print_steps(const struct cli *cli, const json_t *run, const char *indent);

struct describe;
int describe_pipelinerun(const struct describe *describe, const json_t *run, struct error *error);

#endif
