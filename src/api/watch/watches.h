/* Starts watches, and runs their timers. */
#ifndef SHOAL_API_WATCH_WATCHES_H
#define SHOAL_API_WATCH_WATCHES_H

#include "src/api/resource/resource.h"

/* ---- watch.c */
/* Starts a watch. Takes ownership of the contents of `view`. */
void watch_handle(struct api_request *request, const struct resource_path *path,
                  const struct view *view, const struct list_options *options);
/* Ends a watch, or responds to the request for one, with the event that reports 410 Expired. */
void watch_respond_expired(struct api_request *request);
/* Logs the reported changes and sends them, as far as the time budgets allow. */
void watches_flush(struct api *api);
boot_ms_t watches_deadline(const struct api *api);
void watches_tick(struct api *api);

#endif
