/* Lists the retained snapshots of a PVC. */
#ifndef SHOAL_API_VOLUMES_SNAPSHOTS_H
#define SHOAL_API_VOLUMES_SNAPSHOTS_H

#include "src/api/request/request.h"

void volumes_snapshots(struct api_request *request);
void volumes_snapshots_local(struct api_request *request);

#endif
