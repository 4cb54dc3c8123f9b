/* The entries of docs/reference/compose-differences.md that depend on what a project uses. */
#ifndef SHOAL_COMPOSE_DOCKER_DIFFERENCES_H
#define SHOAL_COMPOSE_DOCKER_DIFFERENCES_H

#include "compose/project.h"

/* Prints one line for each difference that affects a service of a converted project, to the stream
 * of its notes. Prints nothing if there is none. */
void compose_differences_print(const struct compose_project *project);

#endif
