/* Authenticates the ID tokens of the cluster's OpenID Connect provider (docs/adr/0216). Each node
 * fetches the provider's keys by itself, in the background. */
#ifndef SHOAL_API_AUTH_OIDC_H
#define SHOAL_API_AUTH_OIDC_H

#include "model/object/backup_entry.h"
#include "src/api/request/request.h"

#define OIDC_PATH "/shoal/v1/oidc"
/* The object with the settings (oidc_claims.h). */
#define OIDC_KEY PROVIDER_PREFIX "oidc"

struct oidc *oidc_new(void);
void oidc_free(struct oidc *oidc);
/* Signals that the object with this key has changed. */
void oidc_on_change(struct api *api, struct bytes key);
boot_ms_t oidc_deadline(const struct api *api);
void oidc_tick(struct api *api);

/* Returns false if the token is not valid. If it names the provider as its issuer, `error` is then
 * ERROR_UNAVAILABLE while newer keys are being fetched, or else ERROR_DENIED. Its message may be
 * shown to the client. */
bool oidc_find_user(struct api *api, const char *token, struct access_user *ret_user,
                    struct error *error);
/* See `oidc_claims_complete_name`. Appends nothing if the cluster has no provider. */
void oidc_complete_name(struct api *api, const char *given, struct buf *name);
/* Returns true if this node's last fetch of the provider's keys has failed. */
bool oidc_is_failing(struct api *api);
/* Appends the origin at which a browser redeems its authorization code, if there is one. */
void oidc_token_origin(struct api *api, struct buf *origin);

/* The handlers of OIDC_PATH. Anyone may get what a login needs; administrators also get the
 * settings and the state of the keys. */
void oidc_get(struct api_request *request);
void oidc_put(struct api_request *request);
void oidc_delete(struct api_request *request);

#endif
