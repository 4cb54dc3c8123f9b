/* Describes the objects of a Compose project in the terms of its file. The scheduler and the nodes
 * know only the Kubernetes fields into which that file was converted. */
#ifndef SHOAL_MODEL_POD_COMPOSE_TERMS_H
#define SHOAL_MODEL_POD_COMPOSE_TERMS_H

#include "base/buf.h"

/* The name that the Compose file gives an object, if the object has another one. */
#define MODEL_LABEL_COMPOSE_BASE_NAME "compose.shoal.dev/base-name"

/* Appends a message about a service's pod, with the Compose setting in place of each field. */
void model_compose_reword(const char *message, struct buf *text);

#endif
