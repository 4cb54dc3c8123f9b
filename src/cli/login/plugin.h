/* The user of a kubeconfig for single sign-on. It makes kubectl run `shoal login` as a credential
 * plugin, with the provider's settings as options. */
#ifndef SHOAL_CLI_LOGIN_PLUGIN_H
#define SHOAL_CLI_LOGIN_PLUGIN_H

#include <jansson.h>

#define LOGIN_PATH "/shoal/v1/oidc"
#define LOGIN_API_VERSION                                                                          \
    "client.authentication.k8s.io/v1beta1" /* kubectl has v1 only since 1.22. */

/* Borrows its strings. The last two may be "". */
struct login_provider {
    const char *issuer_url, *client_id;
    const char *scopes;  /* Besides "openid", separated by spaces. */
    const char *ca_data; /* PEM in base64. */
};

/* Returns a new reference to the `user` of a kubeconfig. */
json_t *login_plugin_write(const struct login_provider *provider);
/* Returns false if the user does not run `shoal login`. */
bool login_plugin_read(const json_t *user, struct login_provider *ret_provider);

#endif
