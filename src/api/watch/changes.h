/* Turns reports of changed objects into entries of the change log. A kind is logged only while it
 * is watched, and for five minutes after it was listed, watched or written through this node. */
#ifndef SHOAL_API_WATCH_CHANGES_H
#define SHOAL_API_WATCH_CHANGES_H

#include "request/request.h"

struct changes *changes_new(struct instant now);
void changes_free(struct changes *changes);

/* ---- Reporting changes */

/* `change_note` in read/read.h reports any other change. */

/* Reports a write to the store. It is rendered before changes of computed fields. */
void change_note_written(struct api *api, const char *key, enum effect_change change,
                         struct bytes last);
/* Reports a change of the assignment in `slot`, which runs the pod `key`. */
void change_note_pod(struct api *api, const char *key, enum effect_change change, struct bytes last,
                     const struct wire_slot *slot);
bool changes_are_logged(const struct api *api, enum model_kind kind);
/* Returns the slot of a pod whose change is not logged yet. This avoids a search by name. */
bool changes_pod_slot(const struct api *api, const char *key, struct wire_slot *ret_slot);
/* Logs the reported changes, as far as the time budget allows. Returns false if there were
 * none. */
bool changes_flush(struct api *api);
void changes_tick(struct api *api);
boot_ms_t changes_deadline(const struct api *api);

/* ---- Requests */

/* Starts or continues logging a kind, because its client may watch it next. */
void changes_follow(struct api *api, const struct model_kind_info *kind);
/* Calls `changes_follow` if the request writes an object. */
void changes_follow_writer(struct api_request *request, const struct resource_path *path);
void changes_watch_opened(struct api *api, const struct model_kind_info *kind);
void changes_watch_closed(struct api *api, const struct model_kind_info *kind);
/* Records that `item` is the response to a write, so that a watch can start from its version. */
void changes_acknowledged(struct api *api, const struct model_kind_info *kind, const json_t *item);
/* Remembers what selectors see of `item`, to tell later whether it starts or stops matching. */
void changes_remember(struct api *api, const struct model_kind_info *kind, const json_t *item);
/* Returns the object's latest change if it is after `position` and the log reaches back that far.
 * Otherwise returns NULL. */
const struct change *changes_latest_after(const struct api *api, const struct model_kind_info *kind,
                                          const char *key, uint64_t position);
/* Returns `item` as it was at `position`, or in its oldest logged state after that, so that a watch
 * from there never goes back in time. Returns NULL if it was created later. Takes ownership of
 * `item`. */
json_t *changes_rewind(struct api *api, const struct model_kind_info *kind, json_t *item,
                       uint64_t position);

#endif
