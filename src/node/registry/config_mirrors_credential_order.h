/* Reads the registry configuration: registries.yaml in the format of k3s and RKE2,
 *
 *   mirrors:
 *     docker.io: {endpoint: ["https://mirror.example:5000"]}  # tried first, in this order
 *     registry.lan: {endpoint: ["http://registry.lan:5000"]}  # a registry without TLS
 *   configs:
 *     "mirror.example:5000":
 *       auth: {username: me, password: secret}  # or auth: <base64>, or identity_token
 *       tls: {ca_file: /etc/shoal/ca.pem}  # cert_file, key_file, insecure_skip_verify
 *
 * and credentials in Docker's config.json format, from a file and from a pod's pull Secrets. */
#ifndef SHOAL_REGISTRY_CONFIG_MIRRORS_CREDENTIAL_ORDER_H
#define SHOAL_REGISTRY_CONFIG_MIRRORS_CREDENTIAL_ORDER_H

#include <stddef.h>

#include "base/error.h"
#include "http/tls.h"
#include "http1/url.h"
#include "registry/registry.h"
#include "src/node/registry/credentials_host_matching.h"

#define CONFIG_ENDPOINTS_MAX 8

struct config;

/* Reads the files in `options`, ignoring missing files and NULL paths. Fails with ERROR_INVALID and
 * a "file:line:column" message. */
int config_new(const struct registry_options *options, struct config **ret_config,
               struct error *error);
void config_free(struct config *config);

/* Returns the endpoints for the registry `host` ("docker.io", "registry.lan:5000"): its mirrors,
 * then its own address. Each target is a prefix such as "/v2". The first `ret_listed_count` are in
 * registries.yaml; the rest come from the untrusted image name. */
int config_endpoints(const struct config *config, const char *host,
                     struct http_url endpoints[static CONFIG_ENDPOINTS_MAX], size_t *ret_count,
                     size_t *ret_listed_count, struct error *error);

/* Returns the endpoint of the registry `host` itself. As in Docker, localhost has no TLS. */
int config_push_endpoint(const struct config *config, const char *host, struct http_url *ret_url,
                         struct error *error);

/* Returns the credentials for `repository` at `authority`, from the pod's Secrets first and then
 * from this node's files. The list may be empty. Free each item with `credentials_fini`. */
void config_credentials(const struct config *config, const char *authority, const char *repository,
                        struct credentials_list *ret_list);
/* Returns the name of the credential helper for `authority`, or NULL. Only the node's own file can
 * name one, never a Secret. */
const char *config_helper(const struct config *config, const char *authority, bool is_listed);
/* Returns the TLS options for `authority`. The result borrows strings from the config. */
struct http_tls_options config_tls(const struct config *config, const char *authority);

#endif
