/*
 * What a node knows of registries: registries.yaml in the form that k3s and RKE2 use
 *
 *   mirrors:
 *     docker.io: {endpoint: ["https://mirror.example:5000"]}     # tried first, in this order
 *     registry.lan: {endpoint: ["http://registry.lan:5000"]}     # a registry without TLS
 *   configs:
 *     "mirror.example:5000":
 *       auth: {username: me, password: secret}    # or auth: <base64>, or identity_token
 *       tls: {ca_file: /etc/shoal/ca.pem}         # cert_file, key_file, insecure_skip_verify
 *
 * and the passwords of docker's config.json, in a file and in Secrets that a pod names.
 */
#ifndef SHOAL_REGISTRY_CONFIG_H
#define SHOAL_REGISTRY_CONFIG_H

#include <stddef.h>

#include "base/error.h"
#include "credentials.h"
#include "http/tls.h"
#include "http/url.h"
#include "registry/registry.h"

#define CONFIG_ENDPOINTS_MAX 8

struct config;

/* Reads the files of the options; one that is not there says nothing, NULL likewise. ERROR_INVALID
 * with "file:line:column". */
int config_new(const struct registry_options *options, struct config **ret_config,
               struct error *error);
void config_free(struct config *config);

/* Where to ask for images of the registry `host` ("docker.io", "registry.lan:5000"): its mirrors,
 * last its own address. Each target is a prefix like "/v2". The first `ret_listed_count` are named
 * in registries.yaml. The author of the pod chose any other. */
int config_endpoints(const struct config *config, const char *host,
                     struct http_url endpoints[static CONFIG_ENDPOINTS_MAX], size_t *ret_count,
                     size_t *ret_listed_count, struct error *error);

/* Who we may be at `authority` for `repository`: by the pod's Secrets first, then by this node's
 * files. An empty list: nobody. Freed by credentials_fini() one by one. */
void config_credentials(const struct config *config, const char *authority, const char *repository,
                        struct credentials_list *ret_list);
/* Borrows texts of the config. */
struct http_tls_options config_tls(const struct config *config, const char *authority);

#endif
