/*
 * Files that steps of pipelines hand on (docs/pipelines.md). A step writes them into a volume of
 * its pod. When the pod has succeeded, the volume becomes an image of one layer, which other nodes
 * get as they get images that were loaded by hand, and only then others hear that the pod has
 * ended. Its claim says the digest. Later steps have the layer as a volume that is read-only.
 *
 * What is not an image yet lies in `files/POD` in the data directory:
 *   for      the namespace; there from before the pod's start
 *   data     the volume, once nothing of the pod runs
 *   digest   what it has become; `data` is gone then
 *   trouble  why it has not
 */
#ifndef SHOAL_LOOP_STEPFILES_H
#define SHOAL_LOOP_STEPFILES_H

#include "agent_internal.h"
#include "loaded.h"
#include "podspec.h"

struct pulls_wait;

/* Makes the folder. */
int stepfiles_open(struct agent *agent, struct error *error);
/* The pods of the last agent are adopted: removes the files of those that are gone. */
void stepfiles_settle(struct agent *agent);

/* ---- stepfiles.c: for a pod that starts */

/* Are the files here that the pod gets from earlier steps? Else they are on their way, or `wait`
 * says what is wrong. */
bool stepfiles_are_there(struct agent *agent, struct agent_pod *pod, const struct spec_pod *spec,
                         struct pulls_wait *wait);
/* Adds their volumes and that for the pod's own, and holds what is behind them. After the images of
 * the containers, whose pins come first. */
int stepfiles_add(struct agent *agent, const struct agent_pod *pod, struct podspec *podspec,
                  struct error *error);

/* ---- stepkeep.c: for one that has ended */

/* struct runtime_config.keep_volumes */
void stepfiles_keep(void *user, const char *pod_id, const char *folder);
/* Checks the files in the directory `name` against the limits of a step (ERROR_LIMIT) and resets
 * their times. Blocks. */
int stepfiles_prepare(int dir_fd, const char *name, struct error *error);
#define STEPFILES_FOLDER "files"
#define STEPFILES_VOLUME "shoal-step-files"
/* Changes the news of a pod that has succeeded and leaves files: it runs until they are kept, then
 * it says their digest; it has failed if they cannot be kept. */
void stepfiles_tell(struct agent *agent, struct agent_pod *pod, struct podnews *told,
                    struct brain_pod *news);
/* Nothing of the pod is left. */
void stepfiles_forget(struct agent *agent, const uint8_t pod_uid[static 16]);
/* Removes images of files that no run has any more; now and then. */
void stepfiles_review(struct agent *agent);

#endif
