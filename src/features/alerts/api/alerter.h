/* Executes the effects of the alerts controller: scans for problems, and posts to receivers. */
#ifndef SHOAL_ALERTS_API_ALERTER_H
#define SHOAL_ALERTS_API_ALERTER_H

#include "api/api.h"

extern const struct api_hooks alerts_api;

void *alerter_new(struct api *api);
void alerter_free(void *state);
/* Signals that the replicated state has changed. */
void alerter_note_change(struct api *api, const struct effect *effect);
/* Executes an EFFECT_FEATURE of `alerts_core`, and reports its result from a later `api_tick`. */
void alerter_execute(struct api *api, const struct effect *effect);
/* Sends a test alert to a stored receiver. Calls `done` exactly once, possibly before returning. */
void alerter_test(struct api *api, const struct store_object *receiver,
                  void (*done)(void *user, const struct error *error), void *user);

#endif
