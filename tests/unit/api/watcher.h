/* A watch client for the test rig. */
#ifndef SHOAL_TESTS_API_WATCHER_H
#define SHOAL_TESTS_API_WATCHER_H

#include "tests/unit/api/client.h"

/* Starts a watch of `url` without running the event loop. `query` holds parameters that each start
 * with '&', and `headers` holds CRLF-terminated lines. */
void watcher_open(struct rig *rig, struct rig_connection *watch, const char *url, const char *query,
                  const char *headers);
/* Consumes the events received since the last call, and returns them as a new array. Sets
 * `*ret_ended`, which may be NULL, if the response has ended. */
json_t *watcher_take(struct rig_connection *watch, bool *ret_ended);
/* Applies an event to a map from names to objects, as an informer does. */
void watcher_apply(json_t *known, const json_t *event);
/* Adds the items of a list to a map from names to objects. */
void watcher_add_items(json_t *known, const json_t *list);

#endif
