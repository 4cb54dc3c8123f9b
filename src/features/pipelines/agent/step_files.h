/* Passes files between pipeline steps. A step writes them to a volume of its pod. When the pod
 * succeeds, the volume becomes a single-layer image, which is replicated like a manually loaded
 * one. Only then is the pod reported as finished, with the digest in its assignment. Later steps
 * mount the layer as a read-only volume.
 *
 * `files/POD` in the data directory holds:
 *   for      the namespace; written before the pod starts
 *   data     the volume, once the pod has stopped
 *   digest   the resulting layer; replaces `data`
 *   problem  the error, if creating the image failed */
#ifndef SHOAL_PIPELINES_AGENT_STEP_FILES_H
#define SHOAL_PIPELINES_AGENT_STEP_FILES_H

#include "shoal/core.h"
#include "src/agent/podspec/podspec.h"

struct pod_status;
struct agent_pod;
struct agent;
struct pulls_wait;

/* Creates the `files` directory in the data directory. */
int step_files_open(struct agent *agent, struct error *error);
/* Removes the files of pods that no longer exist. Call it once the previous agent's pods are
 * adopted. */
void step_files_remove_orphans(struct agent *agent);

/* ---- step_files.c: inputs of a starting pod */

/* Returns true if the files from earlier steps are on this node. Otherwise starts fetching them, or
 * sets the reason in `wait`. */
bool step_files_are_available(struct agent *agent, struct agent_pod *pod,
                              const struct model_pod *spec, struct pulls_wait *wait);
/* Adds the input and output volumes, and pins the input images. Call it after pinning the
 * containers' images, which use the first pin indexes. */
int step_files_add(struct agent *agent, const struct agent_pod *pod, struct podspec *podspec,
                   struct error *error);

/* ---- step_outputs.c: outputs of a finished pod */

/* Implements `runtime_config.keep_volumes`. */
void step_files_save(void *user, const char *pod_id, const char *directory);
/* Checks the files in the directory `name` against the limits for a step's output, and resets their
 * timestamps. Fails with ERROR_LIMIT if they exceed the limits. Blocks the calling thread. */
int step_files_prepare(int dir_fd, const char *name, struct error *error);
#define STEP_FILES_DIRECTORY "files"
#define STEP_FILES_VOLUME    "shoal-step-files"
/* Adjusts the status of a succeeded pod that has output files. The pod is reported as running until
 * they are saved, then as succeeded with their digest, or as failed if saving fails. */
void step_files_adjust_status(struct agent *agent, struct agent_pod *pod, struct pod_status *report,
                              struct core_pod *status);
/* Removes the pod's files. */
void step_files_forget(struct agent *agent, const uint8_t pod_uid[static 16]);
/* Removes file images that no run refers to anymore. Call it periodically. */
void step_files_prune(struct agent *agent);

#endif
