/* Serves the disk usage of volumes. */
#ifndef SHOAL_API_VOLUMES_DISK_USAGE_H
#define SHOAL_API_VOLUMES_DISK_USAGE_H

#include "server/server.h"

void volumes_list(struct api_connection *connection);
void volumes_local(struct api_connection *connection);

#endif
