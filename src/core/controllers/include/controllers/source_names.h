/* The names of the data of source volumes (model/pod/source_volume.h). */
#ifndef SHOAL_CONTROLLERS_SOURCE_NAMES_H
#define SHOAL_CONTROLLERS_SOURCE_NAMES_H

#include "model/pod/source_volume.h"
#include "store/store.h"

/* Like `model_source_name`, with the UID that the namespace has now. */
void control_source_name(const struct store *store, const char *namespace_name,
                         const char *description, char ret_name[static MODEL_SOURCE_NAME_BYTES]);

#endif
