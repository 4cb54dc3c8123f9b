/* Translates the core's change notifications into changes of API objects. */
#ifndef SHOAL_API_SERVER_NOTIFICATIONS_H
#define SHOAL_API_SERVER_NOTIFICATIONS_H

#include "src/api/request/request.h"

/* Records which nodes exist at startup, so that later ones are reported as new. */
void changes_know_nodes(struct api *api);

#endif
