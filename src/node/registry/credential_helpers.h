/* Runs Docker's credential helpers (github.com/docker/docker-credential-helpers). */
#ifndef SHOAL_REGISTRY_CREDENTIAL_HELPERS_H
#define SHOAL_REGISTRY_CREDENTIAL_HELPERS_H

#include "src/node/registry/config_mirrors_credential_order.h"

/* Adds the login that the node's helper has for `authority`, if any. `is_listed` means that
 * registries.yaml has that address. */
int helper_add_login(const struct config *config, const char *authority, bool is_listed,
                     struct credentials_list *list, struct error *error);

#endif
