/* Gets ID tokens from an OpenID Connect provider, with the authorization code flow and PKCE
 * (RFC 7636). Tokens are cached in ~/.kube/cache/shoal. */
#ifndef SHOAL_CLI_LOGIN_ID_TOKEN_H
#define SHOAL_CLI_LOGIN_ID_TOKEN_H

#include "src/cli/cli_internal.h"
#include "src/cli/login/plugin.h"

/* Appends a cached or refreshed token. If there is none and stderr is a terminal, or if
 * `starts_over` is set, prints a URL and waits for the user to log in there. */
int id_token_get(struct cli *cli, const struct login_provider *provider, bool starts_over,
                 struct buf *token, struct error *error);
/* Returns when the token expires, or 0 if it is malformed. */
wall_ms_t id_token_end(const char *token);

#endif
