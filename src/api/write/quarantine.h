/* Shows quarantined objects to clients, and rejects the writes that a quarantine forbids
 * (shoal/quarantine.h). */
#ifndef SHOAL_API_WRITE_QUARANTINE_H
#define SHOAL_API_WRITE_QUARANTINE_H

#include "request/request.h"
#include "shoal/quarantine.h"

/* Serve GET /shoal/v1/quarantines and DELETE /shoal/v1/quarantines/{name}. */
void quarantines_list(struct api_request *request);
void quarantines_release(struct api_request *request);

/* Returns true if the object must be shown as stored, without computed fields. This is the case if
 * it is quarantined or the agent is in safe mode. */
bool quarantine_shows_raw(struct api *api, const struct core_object *object);
/* Marks the presented object if it is quarantined. `quarantine_is_marked` reads the mark. */
void quarantine_mark(struct api *api, const struct core_object *object, json_t *json);
bool quarantine_is_marked(const json_t *json);
/* Adds a warning to the response if `json` is marked as quarantined. */
void quarantine_warn(struct api_request *request, const json_t *json);

/* Calls `handle`. If the request is a write, any crash is blamed on the request. Responds with 403
 * instead if it writes to a blocked namespace. */
void quarantine_guard(struct api_request *request, const struct resource_path *path,
                      void (*handle)(struct api_request *request,
                                     const struct resource_path *path));
/* Responds with 403 and returns false if the user may not create or change `key` because an object
 * that restricts the key's namespace is quarantined. */
bool quarantine_admits(struct api_request *request, const struct model_key *key);

/* Returns true if the agent is in safe mode and the request may need a disabled component. Only
 * explicitly listed routes and subresources are allowed in safe mode. */
bool safe_mode_excludes(struct api_request *request);

#endif
