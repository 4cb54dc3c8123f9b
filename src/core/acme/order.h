/* The ACMEOrder of a TLS Secret. Its `spec` has "secret" ("namespace/name"), "ingress", "hosts",
 * "account" and, if DNS-01 validates any host, "dns01" (demand.h). `data.key` is the private key of
 * the certificate that is being ordered. Its `status` has these fields, of which only the first is
 * always present:
 *
 * state        One of the ORDER_* strings.
 * replaces     The fingerprint of the certificate that the Secret had when the order began.
 * url          The order at the CA, and `accountURL` its account.
 * challenges   Objects with "host", "token", "keyAuthorization" and "answered".
 * records      The challenges of DNS-01 (records.h).
 * chain        The verified certificate chain, in the state ORDER_ISSUED.
 * fingerprint  The fingerprint of the installed certificate, and `renewable` the time from which
 *              its renewal is free of charge at the CA `server`, which issued it.
 * polls, errors, failures
 *              Counts of calls for this order, of consecutive temporary errors, and of consecutive
 *              failed orders. `message` describes the last error or failure.
 * nextAttempt  When to continue. `earliestAttempt` applies instead once `revision` is outdated. */
#ifndef SHOAL_ACME_ORDER_H
#define SHOAL_ACME_ORDER_H

#include "plan.h"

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
bool order_is(const json_t *order, const char *state);
/* Returns a time in the status, or 0. A time that only a wrong clock can have set is also 0. */
wall_ms_t order_time(const json_t *order, const char *field, wall_ms_t now_wall_ms);
/* Sets a time in the status, rounded up to a second. */
void order_set_time(json_t *order, const char *field, wall_ms_t wall_ms);
/* Returns when to continue, given the current revision of the Ingress and the issuer. */
wall_ms_t order_next_attempt(const json_t *order, uint64_t revision, wall_ms_t now_wall_ms);

/* Formats a hash as 16 hex digits. Returns `text`. */
const char *acme_hex(uint64_t hash, char text[static FINGERPRINT_BYTES]);
/* Identifies a certificate chain. The hash is not cryptographic. Returns `text`. */
const char *acme_fingerprint(const char *chain, char text[static FINGERPRINT_BYTES]);
/* Returns the message as a new string. Another party chooses part of it, so only printable ASCII is
 * kept. */
json_t *acme_message(struct error *error);
/* Lists at most ACME_HOSTS_MAX strings of a JSON array, and returns their number. */
size_t acme_list_hosts(const json_t *hosts, const char *ret_names[static ACME_HOSTS_MAX]);

/* Append or set the decoded value `name` in the `data` of a Secret, account or order. */
void acme_get_data(const json_t *object, const char *name, struct buf *value);
void acme_set_data(json_t *object, const char *name, const char *value);
/* Erases and frees a buffer that holds a key. */
void acme_wipe(struct buf *buf);

/* Makes the plan write `document` to its key. */
void plan_write(struct acme_plan *plan, const json_t *document);

#endif
