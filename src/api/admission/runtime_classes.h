/* Applies RuntimeClasses when an object with a pod template is written. */
#ifndef SHOAL_API_ADMISSION_RUNTIME_CLASSES_H
#define SHOAL_API_ADMISSION_RUNTIME_CLASSES_H

#include "src/api/request/request.h"

/* Adds the values of the pod's class to a document before validation. */
void runtime_class_complete(struct api *api, const struct resource_path *path, json_t *json);
/* Checks that the class exists and agrees with the pod. Sends an error response and returns false
 * otherwise. */
bool runtime_class_allows(struct api_request *request, const struct model_object *object);

#endif
