/* The controller that watches the certificates of all Ingresses for expiry, and obtains and renews
 * them (docs/adr/0087). It follows the contract in controllers/README.md. */
#ifndef SHOAL_ACME_CONTROLLER_H
#define SHOAL_ACME_CONTROLLER_H

#include "acme/call.h"
#include "acme/certificate.h"
#include "controllers/control.h"
#include "service/service.h"

struct certificates;

/* `node_name` is copied. If `host` is NULL, the controller does nothing. */
struct certificates *acme_new(uint64_t node, struct bytes node_name, const struct acme_host *host);
void acme_free(struct certificates *certificates);

void acme_object_changed(struct certificates *certificates, const struct store *store,
                         const char *key, boot_ms_t now_boot_ms);
void acme_members_changed(struct certificates *certificates, boot_ms_t now_boot_ms);
/* Reports a change that concerns every Ingress, such as a new data key. */
void acme_all_changed(struct certificates *certificates, boot_ms_t now_boot_ms);
void acme_take_event(struct certificates *certificates, struct instant now,
                     const struct acme_result *result, const struct control_output *output);
void acme_run(struct certificates *certificates, const struct control_view *view,
              const struct control_output *output);
boot_ms_t acme_deadline(const struct certificates *certificates);

/* These implement shoal/certificates.h. */
void acme_each_certificate(struct certificates *certificates, const char *ingress,
                           acme_certificate_visit *visit, void *context);
void acme_each_challenge(const struct store *store, const struct services *services,
                         const char *namespace_name, const char *ingress, const char *secret,
                         acme_challenge_visit *visit, void *context);

#endif
