/* Serves Kubernetes Events (proto/events.md). */
#ifndef SHOAL_API_EVENTS_EVENTS_H
#define SHOAL_API_EVENTS_EVENTS_H

#include "src/api/backends/backend.h"

/* ---- events.c */
extern const struct backend events_backend;
bool events_each(struct api *api, const char *namespace_name, struct list_cursor *cursor,
                 list_item add, void *context);
json_t *events_find(struct api *api, const char *namespace_name, const char *name);
struct events *events_new(struct api *api);
void events_free(struct events *events);

/* ---- holder.c: routes for other nodes */
void events_held_get(struct api_request *request);
void events_held_merge(struct api_request *request);
void events_held_put(struct api_request *request);

/* ---- replication.c */
/* Checks whether Events must move to other holders. */
void events_members_changed(struct api *api);
void events_tick(struct api *api);
boot_ms_t events_deadline(const struct api *api);

#endif
