/* Selects which Ingresses to serve, and reads their canary progress and TLS certificates. */
#ifndef SHOAL_API_INGRESS_H
#define SHOAL_API_INGRESS_H

#include "api/api.h"
#include "model/decode/ingress.h"
#include "shoal/core.h"

/* Returns true unless an IngressClass of this name specifies another controller. Manifests often
 * use "nginx" or no class to mean the cluster's default controller. */
bool ingress_is_served(const struct core *core, const char *class_name);

/* Returns true if the Service lets the Ingresses of other namespaces name it in auth-url. */
bool ingress_is_auth_server(const struct core *core, const char *namespace_name, const char *name);

/* Sets the weight of a stepped canary to that of its current step. Returns the 1-based step number,
 * or 0 if the canary has no steps, is stopped or has not started. `uid` is the Ingress's UID. */
size_t ingress_apply_canary_step(const struct core *core, const uint8_t uid[static 16],
                                 struct model_ingress *ingress);

/* Reads the certificates of one Ingress's TLS Secrets, one after another. Start with a zeroed
 * struct, and release it with `ingress_certificate_fini`. */
struct ingress_certificate {
    struct buf chain, key; /* PEM; empty after an error. */
    size_t read_bytes;     /* Total size of the Secrets read so far, which is limited. */
};
/* Reads the TLS Secret `name` into `certificate`. Fails with ERROR_NOT_FOUND if it does not exist,
 * or ERROR_LIMIT if it is too large. */
int ingress_certificate_read(const struct api_host *host, const char *namespace_name,
                             const char *name, struct ingress_certificate *certificate,
                             struct error *error);
void ingress_certificate_fini(struct ingress_certificate *certificate);

/* Maximum size of the users of one Ingress. It is enough for 450 bcrypt hashes, or 400 API keys. */
#define INGRESS_USERS_BYTES_MAX ((size_t)32 << 10)
/* Reads the Ingress's users or API keys into the empty buffer `users`, as an
 * htpasswd file. The Ingress must have an auth-secret. After an error, `users` is empty. */
int ingress_users_read(const struct api_host *host, const struct model_ingress *ingress,
                       struct buf *users, struct error *error);

/* If this node wrote the Ingress's current version, records an Event for each host ownership
 * conflict or exceeded limit (service/ingress.h). */
void ingress_record_problems(struct api *api, const char *key);

#endif
