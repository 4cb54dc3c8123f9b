/* What the certificates controller reports to readers. */
#ifndef SHOAL_CERTIFICATES_CORE_CERTIFICATE_H
#define SHOAL_CERTIFICATES_CORE_CERTIFICATE_H

#include "base/buf.h"
#include "base/time.h"
#include "model/decode/gateway.h"

/* A TLS Secret, as one Ingress uses it. */
struct acme_subject {
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    char ingress[MODEL_INGRESS_NAME_BYTES]; /* Or a Gateway; see `model_ingress_name`. */
    char secret[MODEL_NAME_CHARS_MAX + 1];
};

struct acme_certificate {
    const char *namespace_name, *ingress, *secret;
    wall_ms_t expires_wall_ms;  /* 0 if the Secret has no certificate. */
    bool is_ordering;           /* An order is due or under way. */
    const char *problem;        /* Why ACME cannot provide one, or "". */
    const char *expiry_warning; /* "" unless the certificate expires soon. */
};
typedef void acme_certificate_visit(void *context, const struct acme_certificate *certificate);
typedef void acme_challenge_visit(void *context, const char *host, const char *token,
                                  const char *key_authorization);

struct core;
struct store_object;

/* Visits the TLS Secrets of one Ingress ("namespace/name"), or of all if it is NULL. */
void core_each_certificate(const struct core *core, const char *ingress,
                           acme_certificate_visit *visit, void *context);
/* Visits the open HTTP-01 challenges (RFC 8555 8.3) of an Ingress's Secret, for the hosts that its
 * namespace owns. Call `core_services` first. `visit` must not call the core. */
void core_each_challenge(const struct core *core, const char *namespace_name, const char *ingress,
                         const char *secret, acme_challenge_visit *visit, void *context);

/* Formats the key of the Secret's ACMEOrder, whose coordinator acts for the Secret. Returns
 * `text`. */
const char *acme_order_key(const char *namespace_name, const char *secret,
                           char text[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Reads the subject of a stored ACMEOrder. Returns false if it is malformed. */
bool acme_order_subject(const struct store_object *order, struct acme_subject *ret_subject);

#endif
