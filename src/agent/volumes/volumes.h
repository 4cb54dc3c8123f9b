/* The data of PersistentVolumeClaims on this node. */
#ifndef SHOAL_AGENT_VOLUMES_VOLUMES_H
#define SHOAL_AGENT_VOLUMES_VOLUMES_H

#include "api/host/volumes.h"

struct agent;

void volumes_init(struct agent *agent);
void volumes_close(struct agent *agent);
void volumes_free(struct agent *agent);

extern const struct api_host_volumes host_volumes;

#endif
