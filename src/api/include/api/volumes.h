/* Work on the bindings of PVCs that no client asks for. */
#ifndef SHOAL_API_VOLUMES_H
#define SHOAL_API_VOLUMES_H

#include "api/api.h"

/* Cancels moves that were interrupted, and restores registers that a reset of the voters has lost.
 * Call it every few seconds; while there is work, it continues from api_tick. O(bindings). */
void api_review_volumes(struct api *api);

#endif
