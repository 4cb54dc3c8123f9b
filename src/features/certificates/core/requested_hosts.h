/* What an Ingress asks for one of its TLS Secrets, and whether it may have that. */
#ifndef SHOAL_CERTIFICATES_CORE_REQUESTED_HOSTS_H
#define SHOAL_CERTIFICATES_CORE_REQUESTED_HOSTS_H

#include "src/features/certificates/core/order.h"
#include "src/features/certificates/model/acme.h"

struct demand {
    bool is_served;     /* Shoal serves the Ingress, and it names the Secret. */
    bool is_requested;  /* Its annotations also request a certificate. The rest is set only then. */
    struct error error; /* Why no certificate can be ordered, or ERROR_NONE. */
    json_t *hosts;      /* Sorted, without duplicates or hosts that a wildcard covers. */
    /* The name of the "issuer", and the "hosts" that DNS-01 validates. NULL if there are none. */
    json_t *dns01;
    struct model_acme_request request;
    const struct kube_acme_issuer_spec *issuer; /* Unset for the built-in issuer. */
    const char *server;
    json_t *issuer_owner;            /* An owner reference to it; NULL for the built-in issuer. */
    char account[FINGERPRINT_BYTES]; /* The name of the issuer's ACMEAccount. */
    uint64_t revision;               /* Changes with the Ingress and the issuer. */
};

void demand_read(const struct acme_node *node, const struct acme_subject *subject,
                 struct demand *ret_demand);
/* Returns true if a certificate is requested and can be ordered. */
bool demand_is_valid(const struct demand *demand);
/* Returns true if the certificate would be valid for the host. */
bool demand_covers(const struct demand *demand, const char *host);
void demand_fini(struct demand *demand);

#endif
