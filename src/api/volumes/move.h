/* Request handlers for volume moves. See move.c. */
#ifndef SHOAL_API_VOLUMES_MOVE_H
#define SHOAL_API_VOLUMES_MOVE_H

#include "src/api/request/request.h"

void volumes_move_check(struct api_request *request);
void volumes_move(struct api_request *request);
void volumes_move_cancel(struct api_request *request);
void volumes_move_renew(struct api_request *request);
void volumes_copy(struct api_request *request);
void volumes_precopy(struct api_request *request);

#endif
