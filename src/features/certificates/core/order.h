/* The ACMEOrder of a TLS Secret. proto/shoal.schema describes its fields. */
#ifndef SHOAL_CERTIFICATES_CORE_ORDER_H
#define SHOAL_CERTIFICATES_CORE_ORDER_H

#include "model/kube/shoal.h"
#include "src/features/certificates/core/plan.h"

#define ORDER_PENDING "Pending" /* The CA may have an order. */
#define ORDER_ISSUED  "Issued"  /* The certificate is not in the Secret yet. */
#define ORDER_VALID   "Valid"
#define ORDER_FAILED  "Failed"

#define FINGERPRINT_BYTES 17
/* The limit for the token of a challenge. Tokens usually have 43 characters. */
#define ACME_TOKEN_BYTES_MAX 128

/* Returns a new order without a status. `dns01` may be NULL. */
json_t *order_new(const struct acme_subject *subject, const char *account, json_t *hosts,
                  json_t *dns01);
bool order_is(const struct kube_acme_order *order, const char *state);
/* Returns a time of the status, or 0 if only a wrong clock can have set it. */
wall_ms_t order_time(wall_ms_t wall_ms, wall_ms_t now_wall_ms);
/* Sets a time in the status, rounded up to a second. */
void order_set_time(json_t *status, const char *field, wall_ms_t wall_ms);
/* Returns when to continue, given the current revision of the Ingress and the issuer. */
wall_ms_t order_next_attempt(const struct kube_acme_order_status *status, uint64_t revision,
                             wall_ms_t now_wall_ms);

/* Formats a hash as 16 hex digits. Returns `text`. */
const char *acme_hex(uint64_t hash, char text[static FINGERPRINT_BYTES]);
/* Identifies a certificate chain. The hash is not cryptographic. Returns `text`. */
const char *acme_fingerprint(const char *chain, char text[static FINGERPRINT_BYTES]);
/* Returns the message as a new string. Another party chooses part of it, so only printable ASCII is
 * kept. */
json_t *acme_message(struct error *error);
/* Applies a merge patch, and takes ownership of it. */
void acme_patch(json_t *object, json_t *patch);

/* Append or set the decoded value `name` in the `data` of a Secret, account or order. */
void acme_get_data(const json_t *object, const char *name, struct buf *value);
void acme_set_data(json_t *object, const char *name, const char *value);
/* Erases and frees a buffer that holds a key. */
void acme_wipe(struct buf *buf);

/* Makes the plan write `document` to its key. */
void plan_write(struct acme_plan *plan, const json_t *document);

#endif
