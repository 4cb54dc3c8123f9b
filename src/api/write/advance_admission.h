/* Admits in advance the pods that controllers start later, when there is no user to reject: those
 * of an autoscaler, and those of an automatic rollback. */
#ifndef SHOAL_API_WRITE_ADVANCE_ADMISSION_H
#define SHOAL_API_WRITE_ADVANCE_ADMISSION_H

#include "src/api/request/request.h"

/* `changes_pods` is false if the write itself neither changes nor adds pods. Sends an error
 * response and returns false on denial. */
bool later_pods_allow(struct api_request *request, const char *key,
                      const struct model_object *object, bool changes_pods);

#endif
