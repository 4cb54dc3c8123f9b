/* The image of the pods of builds. */
#ifndef SHOAL_AGENT_IMAGES_PAUSE_IMAGE_H
#define SHOAL_AGENT_IMAGES_PAUSE_IMAGE_H

#include "base/error.h"

struct agent;
/* Creates MODEL_BUILD_IMAGE in the store. Call it from a job's thread. */
int pause_image_create(struct agent *agent, struct error *error);

#endif
