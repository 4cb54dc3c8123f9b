/* Chooses the handler of a request for a resource. */
#ifndef SHOAL_API_SERVER_RESOURCES_H
#define SHOAL_API_SERVER_RESOURCES_H

#include "src/api/request/request.h"

void objects_handle(struct api_request *request, const struct resource_path *path);

#endif
