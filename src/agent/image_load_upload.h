/* Loads and lists images for the API. The slow final phase of a load runs in a worker. */
#ifndef SHOAL_AGENT_IMAGE_LOAD_UPLOAD_H
#define SHOAL_AGENT_IMAGE_LOAD_UPLOAD_H

#include "api/host/images.h"

extern const struct api_host_images host_images;

struct agent;
/* Cancels the loads of uploaded archives. Call it before `jobs_close`. */
void image_api_close(struct agent *agent);

#endif
