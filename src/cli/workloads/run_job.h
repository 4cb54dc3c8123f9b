/* shoal run --image: runs a command on the files of the current directory, as a Job
 * (docs/adr/0279). */
#ifndef SHOAL_CLI_WORKLOADS_RUN_JOB_H
#define SHOAL_CLI_WORKLOADS_RUN_JOB_H

#include <jansson.h>

#include "src/cli/cli_internal.h"

/* Exit code for a container that could not be run, as in `docker run`. */
#define RUN_CODE_NOT_RUN     125
#define RUN_CODE_INTERRUPTED 130 /* 128 + SIGINT */

/* Turns the manifest of a Pod into a Job, runs it, and returns the exit code. Modifies `pod`. */
int run_job(struct cli *cli, const struct cli_arguments *arguments, json_t *pod);
/* Mounts a volume of type `type` in the pod's first container. Takes ownership of `settings`. */
void run_mount(json_t *pod, const char *name, const char *path, const char *type, json_t *settings);

#endif
