/* Removes the images that Shoal has built for a project, for `shoal down --volumes`. */
#ifndef SHOAL_CLI_PROJECT_IMAGES_REMOVAL_H
#define SHOAL_CLI_PROJECT_IMAGES_REMOVAL_H

#include "src/cli/project/project.h"

/* Returns true if a service of the converted project has `build`. */
bool project_has_builds(const struct project *project);

/* Removes the names that Shoal has chosen for the project's builds. The nodes then collect those
 * images, like any that has neither a name nor a user. A name that the Compose file gives is the
 * user's, and stays. So does one that another workload uses.
 *
 * `deleted` is from project_list(), and `neighbors` from project_list_namespace(), both before the
 * deletion. Extends `neighbors`, and replaces the manifests of the converted project. Adds the
 * number of removed names to `count`. */
int project_remove_images(const struct project *project, json_t *neighbors, const json_t *deleted,
                          size_t *count, struct error *error);

#endif
