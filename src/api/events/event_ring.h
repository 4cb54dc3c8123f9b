/* An in-memory ring buffer of this node's most recent Kubernetes Events. A repeated Event
 * increments a count instead of adding an entry. Events of other nodes are fetched on demand
 * (events.c). */
#ifndef SHOAL_API_EVENTS_EVENT_RING_H
#define SHOAL_API_EVENTS_EVENT_RING_H

#include <jansson.h>

#include "api/api.h"

#define EVENT_RING_COUNT_MAX 500
/* Kubernetes' limit for an Event message. */
#define EVENT_MESSAGE_BYTES_MAX 1024

struct event_ring;

struct event_ring *event_ring_new(const char *node_name);
void event_ring_free(struct event_ring *ring);
/* Adds an Event, or counts a repeat. O(EVENT_RING_COUNT_MAX). */
void event_ring_add(struct event_ring *ring, const struct api_object_event *event,
                    wall_ms_t now_wall_ms);
/* Visits the entries as v1 Events, newest first. `each` takes ownership and returns false to
 * stop. */
void event_ring_each(const struct event_ring *ring, bool (*each)(void *context, json_t *event),
                     void *context);

#endif
