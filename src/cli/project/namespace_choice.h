/* Decides in which namespace a project lives (docs/adr/0316). The first of these applies:
 *
 * 1. --namespace
 * 2. the namespace of the kubeconfig's context, unless that is "default"
 * 3. the namespace to which this directory has deployed it, or that 0.4.0 created for it
 * 4. "default"
 *
 * The record for the third is an annotation of the Namespace, which only a cluster administrator
 * can write. A tenant therefore cannot attract another user's project, with its secrets. */
#ifndef SHOAL_CLI_PROJECT_NAMESPACE_CHOICE_H
#define SHOAL_CLI_PROJECT_NAMESPACE_CHOICE_H

#include "src/cli/project/project.h"

/* Connects, and sets the namespace of a loaded project. Fails with ERROR_CONFLICT if this directory
 * has deployed it to several. */
int home_connect(struct project *project, const struct cli_arguments *arguments,
                 struct error *error);
/* Records the namespace that --namespace has chosen for a deployment, if the user may. */
void home_remember(const struct project *project, const struct cli_arguments *arguments);
/* Sets `error` to the message for a project that is not in its namespace, and returns -1. */
int home_fail_absent(const struct project *project, struct error *error);

#endif
