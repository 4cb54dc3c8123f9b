/* The settings of the identity provider, and the user that they derive from the claims of an ID
 * token. The rules are those of kube-apiserver's --oidc-* options (docs/adr/0216).
 *
 * The settings are a JSON object with the strings issuerURL, clientID, usernameClaim,
 * usernamePrefix, groupsClaim, groupsPrefix, scopes and caBundle (PEM in base64), and the map of
 * strings requiredClaims. Only the first two are required. */
#ifndef SHOAL_API_AUTH_OIDC_CLAIMS_H
#define SHOAL_API_AUTH_OIDC_CLAIMS_H

#include <jansson.h>

#include "base/error.h"
#include "src/api/auth/roles.h"

/* Fails with ERROR_INVALID. */
int oidc_settings_check(json_t *settings, struct error *error);
/* Returns the length of the URL's "https://HOST[:PORT]", or 0 if it is not an HTTPS URL that is
 * safe to put into a header. */
size_t oidc_origin_bytes(const char *url);
/* Checks the claims of a token whose signature and issuer are valid. Fails with ERROR_DENIED. */
int oidc_claims_user(const json_t *settings, const json_t *claims, wall_ms_t now_wall_ms,
                     struct access_user *ret_user, struct error *error);

/* Returns true if the provider may have issued the token by that time, although clocks differ. */
bool oidc_claims_predate(const json_t *claims, wall_ms_t wall_ms);
/* Appends the name of the user whom an administrator means by `given`. An email address may lack
 * the prefix. Appends nothing if no user of the provider can have that name. */
void oidc_claims_complete_name(const json_t *settings, const char *given, struct buf *name);

#endif
