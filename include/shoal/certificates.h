/* The TLS certificates of Ingresses (docs/adr/0087). */
#ifndef SHOAL_CERTIFICATES_H
#define SHOAL_CERTIFICATES_H

#include "acme/certificate.h"
#include "shoal/core.h"

/* Visits the TLS Secrets of one Ingress ("namespace/name"), or of all if it is NULL. */
void core_each_certificate(const struct core *core, const char *ingress,
                           acme_certificate_visit *visit, void *context);
/* Visits the open HTTP-01 challenges (RFC 8555 8.3) of an Ingress's Secret, for the hosts that its
 * namespace owns. Call `core_services` first. `visit` must not call the core. */
void core_each_challenge(const struct core *core, const char *namespace_name, const char *ingress,
                         const char *secret, acme_challenge_visit *visit, void *context);

#endif
