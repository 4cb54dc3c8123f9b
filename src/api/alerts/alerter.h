/* Alerts (docs/adr/0100). `core/alerts` makes the decisions. */
#ifndef SHOAL_API_ALERTS_ALERTER_H
#define SHOAL_API_ALERTS_ALERTER_H

#include "src/api/request/request.h"

/* ---- alerter.c: executes the controller's effects */
struct alerter *alerter_new(struct api *api);
void alerter_free(struct alerter *alerter);
/* Signals that the replicated state has changed. */
void alerter_note_change(struct alerter *alerter);

/* Sends a test alert to a stored receiver. Calls `done` exactly once, possibly before returning. */
void alerter_test(struct alerter *alerter, const struct store_object *receiver,
                  void (*done)(void *user, const struct error *error), void *user);

/* ---- receivers.c: /shoal/v1/alerts */
void receivers_list(struct api_request *request);
void receivers_put(struct api_request *request);
void receivers_delete(struct api_request *request);
void receivers_restore(struct api_request *request); /* See admin/entries.h. */
void receivers_test(struct api_request *request);

#endif
