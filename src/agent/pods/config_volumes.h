/* Provides ConfigMaps and Secrets to this node's pods as read-only files that are updated while the
 * pod runs. Volumes with a Secret are kept in memory (secret_dir.h). Others are in `configs/POD` in
 * the data directory, next to the pod's description. */
#ifndef SHOAL_AGENT_PODS_CONFIG_VOLUMES_H
#define SHOAL_AGENT_PODS_CONFIG_VOLUMES_H

#include <jansson.h>

#include "model/decode/pod.h"
#include "model/pod/sizes.h"
#include "src/agent/podspec/podspec.h"

struct agent_pod;
struct agent;

/* Records the objects that the pod's files and variables depend on, whether or not they exist. */
void configs_note_inputs(struct agent_pod *pod, const struct model_pod *spec);
/* Fills in `podspec->configs` with the objects and tokens that the pod refers to. Fails with
 * ERROR_LIMIT if they are too large or too many. */
int configs_read(struct agent *agent, struct podspec *podspec, const struct podspec_place *place,
                 struct error *error);
/* Writes the files of the pod's volumes. If there are many, fails with ERROR_UNAVAILABLE, and a
 * background job writes them and then retries the pod. The job may take ownership of `*podspec` and
 * set it to NULL. */
int configs_write(struct agent *agent, struct agent_pod *pod, struct podspec **podspec,
                  struct error *error);
void configs_remove(struct agent *agent, const uint8_t pod_uid[static 16]);
/* Gives the pod's description these sizes, if it has one, and schedules an update of its files. */
void configs_resize(struct agent *agent, const uint8_t pod_uid[static 16],
                    const struct model_sizes *sizes);

/* These schedule an update of files, and a retry of pods that wait: for one pod, for those that
 * depend on an object, or for all. The last then repeats, which renews the tokens. The work is
 * spread over several loop iterations if necessary. */
void configs_refresh_pod(struct agent *agent, struct agent_pod *pod);
void configs_object_changed(struct agent *agent, const char *key);
void configs_refresh(struct agent *agent);

#endif
