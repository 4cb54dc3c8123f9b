/* Browser sessions (docs/adr/0098). A session token is a bearer token that stands in for the token
 * that the user logged in with. It works on every node until logout, until it expires, or until the
 * original token is no longer valid. */
#ifndef SHOAL_API_AUTH_SESSIONS_H
#define SHOAL_API_AUTH_SESSIONS_H

#include "src/api/request/request.h"

#define SESSION_PATH "/shoal/v1/session"
/* Key prefix of session slots, followed by "NAMESPACE.NUMBER". Their body is {"ends": wall ms,
 * "link": bool, "salt": hex, "started": wall ms, "user": name}. A logout keeps the last two. */
#define SESSION_PREFIX       "sessions.shoal.dev//"
#define SESSION_TOKEN_PREFIX "session~"

/* Finds the user of a session token. Returns false if the session has ended, or may not be used for
 * this request. */
bool session_find_user(struct api *api, const struct api_request *request, const char *token,
                       struct access_user *ret_user);

/* If `token` is that of an open session, adds the key of its slot to the set `keys`, and replaces
 * it with the token that the user logged in with, which is empty for root. */
void session_unwrap(struct api *api, struct buf *token, json_t *keys);

/* Describes the caller: name, role, namespaces and the time at which the token expires. */
void session_get(struct api_request *request);
/* Starts a session. With ?link=true, the token is short-lived and can only start a session, once.
 */
void session_create(struct api_request *request);
void session_delete(struct api_request *request);

#endif
