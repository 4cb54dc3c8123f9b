/*
 * ConfigMaps and Secrets for the pods of this node: read from the cluster's state, written as files
 * that follow every change while the pod runs, which the containers see read-only. Volumes with a
 * Secret are kept in memory (secretdir.h), others in `configs/POD` in the data directory, beside
 * the pod's description.
 */
#ifndef SHOAL_LOOP_CONFIGS_H
#define SHOAL_LOOP_CONFIGS_H

#include <jansson.h>

#include "agent_internal.h"
#include "podspec.h"
#include "spec/pod.h"

/* An object of the cluster, a Secret opened; a new reference. NULL: ERROR_NOT_FOUND, or its values
 * do not open. */
json_t *configs_object(struct agent *agent, const char *key, struct error *error);
/* Fills `podspec->configs` with the objects that the pod names and the tokens that it wants.
 * ERROR_LIMIT: they are too large or too many for one pod. */
int configs_read(struct agent *agent, struct podspec *podspec, const struct podspec_place *place,
                 struct error *error);
/* Writes the files of the pod's volumes. ERROR_UNAVAILABLE: they are many, so a job writes them and
 * then tries the pod again. The job may take `*podspec`, which is NULL then. */
int configs_write(struct agent *agent, struct agent_pod *pod, struct podspec **podspec,
                  struct error *error);
void configs_remove(struct agent *agent, const uint8_t pod_uid[static 16]);

/* An object was written. If it was a ConfigMap or Secret, pods that wait are tried and files
 * brought up to date soon, a part at each turn of the loop if there is much to do. */
void configs_changed(struct agent *agent, struct bytes key);

/* As if one had changed somewhere. */
void configs_look_again(struct agent *agent);

#endif
