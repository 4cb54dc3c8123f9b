/* The TXT records of DNS-01 challenges (docs/adr/0229). `status.records` of an order lists all that
 * may exist. */
#ifndef SHOAL_CERTIFICATES_CORE_DNS01_RECORDS_H
#define SHOAL_CERTIFICATES_CORE_DNS01_RECORDS_H

#include "src/features/certificates/core/order.h"

#define RECORD_WANTED    "Wanted"
#define RECORD_PUBLISHED "Published"
#define RECORD_ANSWERED  "Answered" /* The CA was asked to validate it. */

/* Checks that the issuer lets the namespace use each host that is in one of its domains. If there
 * are such hosts, sets `ret_dns01` to a new object that lists them as "hosts". */
int records_authorize(const struct services *services, const char *namespace_name,
                      const struct kube_acme_dns01 *dns01, const json_t *hosts, json_t **ret_dns01,
                      struct error *error);

/* Runs a step of the kind ACME_STEP_PUBLISH. It keeps its progress if it fails. */
int records_publish(const struct acme_step *step, const struct acme_transport *transport,
                    struct error *error);
/* Runs a step of the kind ACME_STEP_WITHDRAW. The records leave the list even if that fails, so
 * that they do not keep a certificate from being installed. `status.warning` then has the reason,
 * which becomes an Event and is not stored.
 */
void records_withdraw(const struct acme_step *step, const struct acme_transport *transport);

#endif
