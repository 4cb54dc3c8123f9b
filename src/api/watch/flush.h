/* Renders the reported changes into the change log. */
#ifndef SHOAL_API_WATCH_FLUSH_H
#define SHOAL_API_WATCH_FLUSH_H

#include "src/api/changes/notes.h"
#include "src/api/lookup/rendered.h"

/* Logs the reported changes, as far as the time budget allows. Returns false if there were
 * none. */
bool changes_flush(struct api *api);
/* Logs one report at once, and frees it. `note` may be NULL. */
void changes_render(struct api *api, struct note *note);
/* Reports the changes of a kind that a list can already show. */
void changes_collect(struct api *api, const struct model_kind_info *kind);
void changes_tick(struct api *api);
boot_ms_t changes_deadline(const struct api *api);
/* Starts or continues logging a kind, because its client may watch it next. */
void changes_follow(struct api *api, const struct model_kind_info *kind);
/* Calls `changes_follow` if the request writes an object. */
void changes_follow_writer(struct api_request *request, const struct resource_path *path);
void changes_watch_opened(struct api *api, const struct model_kind_info *kind);
void changes_watch_closed(struct api *api, const struct model_kind_info *kind);
/* Returns a hash that identifies the client by its user and its program. */
uint64_t changes_client(const struct api_request *request);
/* Records that `item` is the response to a write or a GET, so that the client can start a watch
 * from its version. */
void changes_served(struct api_request *request, const struct model_kind_info *kind,
                    struct presented item);
/* Remembers the computed object that a client has read, so that it gets an event only if that
 * changes. The next event also gets a higher revision. A workload's revision can rise without a
 * report, as when a pod that this node never saw is released. A write that is older than the newest
 * pod changes only the hash in the revision, which can then fall or stay the same. No report of
 * `key` may be waiting. */
void changes_shown(struct api *api, const struct model_kind_info *kind, const char *key,
                   struct presented item);

#endif
