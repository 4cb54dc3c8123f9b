/* Replaces a service whose `image` has been built or loaded again under the same name. */
#ifndef SHOAL_CLI_PROJECT_IMAGES_REBUILT_H
#define SHOAL_CLI_PROJECT_IMAGES_REBUILT_H

#include "src/cli/project/up.h"

/* What a command has read so far. Start with zeros. */
struct rebuilt_survey {
    json_t *pods;              /* The project's. */
    json_t *namespace_digests; /* Maps canonical names to digests. */
    /* The same map for the images of the whole cluster. Empty for a user who may not list them. */
    json_t *cluster_digests;
};

void rebuilt_survey_fini(struct rebuilt_survey *survey);

/* Warns if the service's restored template is from before its image was built again. */
void rebuilt_warn_if_kept(const struct project *project, const struct up_service *service);

/* These are for a service whose image is a tag, and the same as in its live workload. */

/* Gives the pod template the mark of the live one. Dropping it would replace the pods. */
void rebuilt_keep_mark(const struct up_service *service);
/* Marks the pod template if a pod runs another image than the cluster has under that name. */
int rebuilt_update_mark(const struct project *project, struct rebuilt_survey *survey,
                        const struct up_service *service, struct error *error);

#endif
