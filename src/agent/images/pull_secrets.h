/* Reads registry credentials from the imagePullSecrets of pods. */
#ifndef SHOAL_AGENT_IMAGES_PULL_SECRETS_H
#define SHOAL_AGENT_IMAGES_PULL_SECRETS_H

#include <jansson.h>

#include "model/decode/pod.h"

struct agent;

/* Appends the pod's pull secrets as "NAMESPACE/NAME,...". As in Kubernetes, a pod that lists none
 * uses its service account's pull secrets. */
void pull_secrets_list(struct agent *agent, const struct model_pod *pod, struct buf *secrets);
/* Appends those of the namespace's default service account, or none if the namespace is NULL. */
void pull_secrets_list_default(struct agent *agent, const char *namespace_name,
                               struct buf *secrets);

/* Returns a new array with the current Docker config.json of each Secret. Appends a message to
 * `missing` for each Secret that is absent or invalid. Call it from a job's thread. */
json_t *pull_secrets_read(struct agent *agent, const char *secrets, struct buf *missing);

#endif
