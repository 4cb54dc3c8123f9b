/* Carries a payload over a given path, and relays those of peers (proto/gossip.md 2.2). */
#ifndef SHOAL_STEP_MEMBERS_DETOUR_H
#define SHOAL_STEP_MEMBERS_DETOUR_H

#include "shoal/core.h"

/* The most that a `detour` message adds to a payload. */
#define DETOUR_BYTES_MAX 100

struct peer_path {
    uint64_t relay; /* 0 for a direct path. */
    bool is_stream;
};

/* Sends one hop, to `address` or to the router of a node behind NAT. */
void direct_send(struct core *core, uint64_t node, struct address address, bool is_stream,
                 struct bytes payload);
/* The target handles the payload as if it had arrived directly, on a stream if `is_stream`. */
void detour_send(struct core *core, uint64_t target, struct peer_path path, bool is_stream,
                 struct bytes payload);
/* Returns the unverified detour in `payload`. If there is none, only `payload` is set, to all of
 * it. */
struct wire_detour detour_peek(struct bytes payload);
/* If the event holds a detour, replaces it with what the origin has sent. Returns false if there is
 * nothing to handle, because the detour is invalid or has been forwarded. */
bool detour_unwrap(struct core *core, struct event *event);

#endif
