/* Renders the objects of a kind again after a change that any of them may depend on. */
#ifndef SHOAL_API_WATCH_RECHECK_H
#define SHOAL_API_WATCH_RECHECK_H

#include "src/api/api_internal.h"

void recheck_tick(struct api *api);
boot_ms_t recheck_deadline(const struct api *api);

#endif
