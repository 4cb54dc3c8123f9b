/* Shows quarantined objects to clients, and rejects the writes that a quarantine forbids
 * (shoal/quarantine.h). */
#ifndef SHOAL_API_WRITE_QUARANTINE_H
#define SHOAL_API_WRITE_QUARANTINE_H

#include "shoal/quarantine.h"
#include "src/api/request/request.h"

/* Serve GET /shoal/v1/quarantines and DELETE /shoal/v1/quarantines/{name}. */
void quarantines_list(struct api_request *request);
void quarantines_release(struct api_request *request);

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
