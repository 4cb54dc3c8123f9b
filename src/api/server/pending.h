/* Requests that wait for a callback from the agent, which can outlive the connection. */
#ifndef SHOAL_API_SERVER_PENDING_H
#define SHOAL_API_SERVER_PENDING_H

#include "server.h"

/* Stores `connection` in `*slot`, and resets `*slot` to NULL if the request is canceled. `slot`
 * must stay valid until `connection->pending` is cleared or replaced. */
void pending_wait(struct api_connection *connection, struct api_connection **slot, bool times_out);
/* Submits a write and responds with its error, or calls `done` to respond on success. */
void pending_submit(struct api_connection *connection, const struct core_request *request,
                    void (*done)(struct api_connection *connection));
/* Like pending_submit(), but responds with `response` on success. Takes ownership of it. */
void pending_submit_json(struct api_connection *connection, const struct core_request *request,
                         json_t *response);
/* Handles the request again from the beginning, as if it had just arrived, so it may wait for
 * its turn (`limits_route`). Its timeout keeps running. The previous attempt must have had no
 * effect. */
void pending_restart(struct api_connection *connection);
/* Asks the key's coordinator for its version, and then restarts the request. */
void pending_fetch_key(struct api_connection *connection, const struct model_key *key);
/* Asks the coordinator for the object at `path`, and then restarts the request. Returns false, and
 * does nothing, if the request has done so before or the object has no coordinator. */
bool pending_fetch(struct api_connection *connection, const struct resource_path *path);
/* Responds that the object at `path` does not exist, unless its coordinator has it. In that case
 * the request is restarted. */
void pending_fetch_missing(struct api_connection *connection, const struct resource_path *path);
/* The reply callback for writes whose result is not needed. */
void pending_ignore_reply(void *user, enum error_code code, const char *message,
                          struct bytes object);

#endif
