/* Creates and deletes the pod in which a build runs (model/pod/build_pod.h). */
#ifndef SHOAL_BUILDS_CLI_BUILD_POD_H
#define SHOAL_BUILDS_CLI_BUILD_POD_H

#include "src/cli/images/images_build.h"
#include "src/cli/pods/own_pod.h"

/* Creates the pod and waits until it runs. `node` is the one that responds. Call build_pod_remove()
 * even after a failure. */
int build_pod_start(struct own_pod *pod, const struct build_request *request, const char *node,
                    struct error *error);
/* Deletes the pod, and waits briefly until it has released its share of the quota. */
void build_pod_remove(struct own_pod *pod);

#endif
