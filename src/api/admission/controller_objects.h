/* Implements `api_admit`. */
#ifndef SHOAL_API_ADMISSION_CONTROLLER_OBJECTS_H
#define SHOAL_API_ADMISSION_CONTROLLER_OBJECTS_H

#include "src/api/api_internal.h"

/* Cancels the admissions in progress, without responding to the core. */
void creations_free(struct api *api);

#endif
