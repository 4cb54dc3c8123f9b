/* Serves Kubernetes Events. */
#ifndef SHOAL_API_EVENTS_EVENTS_H
#define SHOAL_API_EVENTS_EVENTS_H

#include "server/server.h"

/* Serve the Events of all live nodes (`events_read`), or of this node only (`events_local`). */
void events_read(struct api_connection *connection, const struct resource_path *path);
void events_local(struct api_connection *connection);

#endif
