/* Any user of a namespace can move its tags. This module keeps the images that those tags choose
 * out of the pods that such a user may not create (docs/adr/0095). */
#ifndef SHOAL_AGENT_IMAGES_TENANT_TAGS_H
#define SHOAL_AGENT_IMAGES_TENANT_TAGS_H

#include "image/image.h"
#include "model/decode/pod.h"

struct agent;
struct agent_pod;

/* Returns true if the users of the pod's namespace may not create it, or if that is unknown. */
bool tenant_tags_are_barred(struct agent *agent, const struct agent_pod *pod,
                            const struct model_pod *spec);
/* Call this before a pod uses the image that `name` resolved to. Fails with ERROR_DENIED if a
 * barred tag chose it. */
int tenant_tags_admit(struct agent *agent, struct agent_pod *pod, const struct model_pod *spec,
                      const struct image *image, const char *name, struct error *error);

#endif
