/* Pulls the images that pods are waiting for. pods/pods.c starts the pods afterward. */
#ifndef SHOAL_AGENT_IMAGES_PULLS_H
#define SHOAL_AGENT_IMAGES_PULLS_H

#include "api/host/images.h"
#include "base/status/cause.h"
#include "image/image.h"
#include "runtime/pod.h"
#include "src/agent/images/fetch.h"
#include "src/agent/images/loaded_images.h"

struct agent_pod;

/* Why a pod is waiting, as a Kubernetes reason and message. */
struct pulls_wait {
    char reason[RUNTIME_REASON_BYTES_MAX];
    char message[RUNTIME_MESSAGE_BYTES_MAX];
    enum cause cause; /* Of `message`. */
};

void pulls_open(struct agent *agent);
/* Waits for the threads, which exit within a second. Call it after the last pod was dropped. */
void pulls_close(struct agent *agent);

/* Makes the pod wait for this image. Returns true if the image has been pulled. Each finished pull
 * makes WORK_WAITING_PODS due. An image that has been removed since is pulled again. */
bool pulls_join(struct agent *agent, struct agent_pod *pod, const struct fetch_request *request);
/* Retries failed pulls that use this Secret, given as "NAMESPACE/NAME". */
void pulls_secret_changed(struct agent *agent, const char *secret);
/* Describes the first unfinished pull that the pod waits for, preferring failed ones. Leaves `wait`
 * unchanged if there is none. */
void pulls_describe(const struct agent_pod *pod, struct pulls_wait *wait);
/* Call `pulls_keep` for every image that this node must replicate, between `pulls_keep_begin` and
 * `pulls_keep_end`. These images are pulled as if a pod needed them. Pulls of images that are no
 * longer listed are canceled. */
void pulls_keep_begin(struct agent *agent);
void pulls_keep(struct agent *agent, const struct loaded_image *image);
void pulls_keep_end(struct agent *agent);
/* Schedules `loaded_reconcile` to run after the current `core_step`. */
void pulls_reconcile_soon(struct agent *agent);
/* `pulls_hold` joins or starts the pull of an image for a caller other than a pod. It uses the
 * share of `namespace_name`, or of the cluster if that is "". */
struct pull;
struct pull *pulls_hold(struct agent *agent, const char *namespace_name,
                        const struct fetch_request *request);
void pulls_release(struct pull *pull);
/* Gets the pull's state. Its strings are valid until the next loop iteration. */
void pulls_get_state(const struct pull *pull, struct api_pull *ret_state);

/* Defined in pull_client.c for `struct api_host_images`. `context` is the agent. */
int pull_client_join(void *context, const char *namespace_name, const char *image,
                     void (*on_progress)(void *user, const struct api_pull *state), void *user,
                     void **ret_handle, struct error *error);
void pull_client_leave(void *context, void *handle);

/* Adds the names of the source volumes of the pods that have not started yet. */
void pulls_add_sources(const struct agent *agent, struct image_strings *images);
bool pulls_is_running(const struct agent *agent, const char *image);
bool pulls_are_running(const struct agent *agent);
/* Deletes downloaded data that no image needs, in a worker. */
void pulls_clean(struct agent *agent);
/* Removes the pod from its pulls, and cancels those that have no other waiter. */
void pulls_leave(struct agent_pod *pod);

#endif
