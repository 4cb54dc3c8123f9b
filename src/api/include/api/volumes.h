/* Background maintenance of PVC bindings. */
#ifndef SHOAL_API_VOLUMES_H
#define SHOAL_API_VOLUMES_H

#include "api/api.h"

/* Cancels interrupted moves, and restores registers that were lost in a voter reset. Call it every
 * few seconds. Unfinished work continues in `api_tick`. O(bindings). */
void api_review_volumes(struct api *api);

#endif
