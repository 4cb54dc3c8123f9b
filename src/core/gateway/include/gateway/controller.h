/* The controller that writes the status of the objects of the Gateway API (docs/adr/0237). It
 * follows the contract in controllers/README.md. */
#ifndef SHOAL_GATEWAY_CONTROLLER_H
#define SHOAL_GATEWAY_CONTROLLER_H

#include "controllers/control.h"
#include "effect/secrets.h"

struct gateways;

/* `host` reads certificates. If it is NULL, every Secret counts as valid. */
struct gateways *gateways_new(uint64_t node, const struct secrets_host *host);
void gateways_free(struct gateways *gateways);

void gateways_object_changed(struct gateways *gateways, const struct store *store, const char *key,
                             boot_ms_t now_boot_ms);
void gateways_members_changed(struct gateways *gateways, boot_ms_t now_boot_ms);
void gateways_run(struct gateways *gateways, const struct control_view *view,
                  const struct control_output *output);
boot_ms_t gateways_deadline(const struct gateways *gateways);

#endif
