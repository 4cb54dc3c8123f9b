/* The handler for the files of a PVC. */
#ifndef SHOAL_API_VOLUMES_FILES_H
#define SHOAL_API_VOLUMES_FILES_H

#include "src/api/request/request.h"

void volumes_files(struct api_request *request);

#endif
