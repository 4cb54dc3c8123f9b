/* Waits for the core: for a write that needs no stages, or for the coordinator's copy of an object.
 */
#ifndef SHOAL_API_REQUEST_PENDING_H
#define SHOAL_API_REQUEST_PENDING_H

#include "src/api/request/request.h"

/* Submits a write and responds with its error, or calls `done` to respond on success. */
void pending_submit(struct api_request *request, const struct core_request *core_request,
                    void (*done)(struct api_request *request));
/* Like pending_submit(), but responds with `response` on success. Takes ownership of it. */
void pending_submit_json(struct api_request *request, const struct core_request *core_request,
                         json_t *response);

/* Asks the key's coordinator for its version, and then restarts the request. */
void pending_fetch_key(struct api_request *request, const struct model_key *key);
/* Responds that the object at `path` does not exist, unless its coordinator has it. In that case
 * the request is restarted. */
void pending_fetch_missing(struct api_request *request, const struct resource_path *path);
/* Call it before reading `path`. If that names one workload, fetches the coordinator's version and
 * returns true; the request is then restarted. The status of a stale copy would report the previous
 * rollout as complete (docs/adr/0253). */
bool pending_fetch_workload(struct api_request *request, const struct resource_path *path);
/* The reply callback for writes whose result is not needed. */
void pending_ignore_reply(void *user, enum error_code code, const char *message,
                          struct bytes object);

#endif
