/* Handlers for the objects that this node set aside (shoal/set_aside.h). The `key` query parameter
 * selects an object. */
#ifndef SHOAL_API_ADMIN_SET_ASIDE_H
#define SHOAL_API_ADMIN_SET_ASIDE_H

#include "src/api/request/request.h"

void set_aside_list(struct api_request *request);
void set_aside_restore(struct api_request *request);
/* Discards the set-aside object named by the `key` parameter, or all of them if it is absent. */
void set_aside_discard(struct api_request *request);

#endif
