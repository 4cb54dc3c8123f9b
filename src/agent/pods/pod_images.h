/* Fetches the images of a pod's containers and volumes before it starts, and pins them while it
 * runs. */
#ifndef SHOAL_AGENT_PODS_POD_IMAGES_H
#define SHOAL_AGENT_PODS_POD_IMAGES_H

#include "src/agent/podspec/podspec.h"

struct agent_pod;
struct agent;
struct pulls_wait;

/* Fills in `ret_place` for a pod on this node, except for its `tag` field. The strings are borrowed
 * from the arguments. */
void podspec_place_here(const struct agent *agent, const uint8_t uid[static 16], const char *key,
                        char host_ip[static ADDRESS_TEXT_BYTES_MAX],
                        struct podspec_place *ret_place);
/* Sets `place->users_base` for a pod with a user namespace. */
int podspec_choose_users(struct agent *agent, const struct podspec *podspec,
                         struct podspec_place *place, struct error *error);
/* Returns true if the node has all images and sources under their pull policies. Otherwise starts
 * the pulls. `ret_wait` is empty unless one cannot start. With `accepts_stored`, the policy Always
 * counts as IfNotPresent. */
bool pod_images_fetch(struct agent *agent, struct agent_pod *pod, const struct podspec *podspec,
                      bool accepts_stored, struct pulls_wait *ret_wait);
/* Builds a self-contained argument for `runtime_start_pod`. Fails with ERROR_UNAVAILABLE while the
 * pod waits for the image that `wait` names. */
int podspec_build(struct agent *agent, struct agent_pod *pod, struct podspec **ret_podspec,
                  struct pulls_wait *wait, struct error *error);

#endif
