/* Request handlers that send volume data to other nodes. See data.c. */
#ifndef SHOAL_API_VOLUMES_DATA_H
#define SHOAL_API_VOLUMES_DATA_H

#include "src/api/request/request.h"

void volumes_data(struct api_request *request);
void volumes_delta(struct api_request *request);
void volumes_index(struct api_request *request);
void volumes_archive(struct api_request *request);

#endif
