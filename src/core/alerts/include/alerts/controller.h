/* The controller that decides which alerts to send, and when. It follows the contract in
 * controllers/README.md, and costs nothing while no receiver exists. */
#ifndef SHOAL_ALERTS_CONTROLLER_H
#define SHOAL_ALERTS_CONTROLLER_H

#include "alerts/alerts.h"
#include "controllers/control.h"
#include "store/objects.h"

struct alerts;

/* The strings are copied. */
struct alerts *alerts_new(uint64_t node, struct bytes node_name, const char *cluster_id);
void alerts_free(struct alerts *alerts);

void alerts_object_changed(struct alerts *alerts, const char *key, boot_ms_t now_boot_ms);
/* A scan takes O(problems * receivers). */
void alerts_take_event(struct alerts *alerts, struct instant now, const struct alerts_event *event,
                       struct effects *effects);
/* At most one write or request for each receiver, and one other write, is in progress at a time.
 * Only the elected sender scans and sends. */
void alerts_run(struct alerts *alerts, const struct control_view *view,
                const struct control_output *output, bool is_elected);
boot_ms_t alerts_deadline(const struct alerts *alerts);

/* O(alerts). */
void alerts_status_of(const struct store *store, const struct store_object *receiver,
                      struct alerts_status *ret_status);

#endif
