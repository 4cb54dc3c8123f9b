/* Receives the browser's redirect at the end of a login (RFC 8252 7.3). */
#ifndef SHOAL_CLI_LOGIN_CALLBACK_H
#define SHOAL_CLI_LOGIN_CALLBACK_H

#include "base/buf.h"
#include "base/error.h"

/* Returns a listening socket, which the caller closes, and appends its redirect URI. */
int callback_listen(struct buf *uri, struct error *error);
/* Blocks until a request with this `state` arrives, and appends its authorization code. Fails with
 * ERROR_DENIED if it has none, or with ERROR_TIMEOUT. */
int callback_await(int listener_fd, const char *state, struct buf *code, struct error *error);

#endif
