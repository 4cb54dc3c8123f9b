/* Serves the disk usage of volumes. */
#ifndef SHOAL_API_VOLUMES_DISK_USAGE_H
#define SHOAL_API_VOLUMES_DISK_USAGE_H

#include "src/api/request/request.h"

void volumes_list(struct api_request *request);

#endif
