/* Which Ingresses the machines of the cluster serve. */
#ifndef SHOAL_API_INGRESS_H
#define SHOAL_API_INGRESS_H

#include <stdbool.h>

#include "api/api.h"
#include "shoal/brain.h"
#include "spec/ingress.h"

/* All but those whose IngressClass names another controller: manifests name "nginx" or nothing, and
 * mean whoever is there. */
bool ingress_is_served(const struct brain *brain, const char *class_name);

/* Gives a canary with steps the weight that it has reached. Returns the number of that step, from
 * 1; 0: it has no steps, is stopped, or has not begun. `uid` is that of the Ingress. */
size_t ingress_join_progress(const struct brain *brain, const uint8_t uid[static 16],
                             struct spec_ingress *ingress);

/* Reads the certificate of a TLS Secret, for one Ingress after another of its Secrets. Start with
 * a zeroed struct, and release it with ingress_certificate_fini. */
struct ingress_certificate {
    struct buf chain, key; /* PEM; empty after an error */
    size_t read_bytes;     /* of all Secrets so far, which have a limit */
};
/* ERROR_NOT_FOUND: there is no such Secret. ERROR_LIMIT: it is too large to serve. */
int ingress_certificate_read(const struct api_host *host, const char *namespace_name,
                             const char *name, struct ingress_certificate *certificate,
                             struct error *error);
void ingress_certificate_fini(struct ingress_certificate *certificate);

/* Records an Event for each ownership or budget problem of the Ingress (service/ingress.h), if this
 * node wrote its current version. */
void ingress_record_problems(struct api *api, const char *key);

#endif
