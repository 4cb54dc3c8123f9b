/* Shows quarantined objects to clients, and rejects the writes that a quarantine forbids
 * (shoal/quarantine.h). */
#ifndef SHOAL_API_WRITE_QUARANTINE_H
#define SHOAL_API_WRITE_QUARANTINE_H

#include "server/server.h"
#include "shoal/quarantine.h"

/* Serve GET /shoal/v1/quarantines and DELETE /shoal/v1/quarantines/{name}. */
void quarantines_list(struct api_connection *connection);
void quarantines_release(struct api_connection *connection);

/* Returns true if the object must be shown as stored, without computed fields, because it is
 * quarantined or the agent is in safe mode. */
bool quarantine_shows_raw(struct api *api, const struct core_object *object);
/* Marks the presented object if it is quarantined. `quarantine_is_marked` reads the mark. */
void quarantine_mark(struct api *api, const struct core_object *object, json_t *json);
bool quarantine_is_marked(const json_t *json);
/* Adds a warning to the response if the presented object is marked. */
void quarantine_warn(struct api_connection *connection, const json_t *json);

/* Calls `handle`, and attributes a crash during a write to the request. Responds with 403 instead
 * if the write is to a blocked namespace. */
void quarantine_guard(struct api_connection *connection, const struct resource_path *path,
                      void (*handle)(struct api_connection *connection,
                                     const struct resource_path *path));
/* Returns false, after responding with 403, if the user may not create or change `key` because an
 * object that restricts its namespace is quarantined. */
bool quarantine_admits(struct api_connection *connection, const struct model_key *key);

/* Returns true if the agent is in safe mode and the resolved request may need a component that is
 * disabled. New routes and subresources are excluded unless they are listed. */
bool safe_mode_excludes(struct api_connection *connection);

#endif
