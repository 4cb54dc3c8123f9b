/*
 * What each member knows of itself alone (its pods' usage) is asked of all living members when
 * somebody wants to see it. Whoever does not answer in time is left out.
 */
#ifndef SHOAL_API_GATHER_H
#define SHOAL_API_GATHER_H

#include "api/peer_target.h"
#include "api_internal.h"

struct gather_handler {
    /* The JSON of one member, this one included; borrowed. */
    void (*take)(void *state, const json_t *answer);
    /* All have answered, or the time is over: answers the request. `free` follows. */
    void (*finish)(void *state, struct api_connection *connection);
    void (*free)(void *state);
};

/* Sends an anonymous GET of `target` (taken) to all other nodes, and adds `own` (taken), which is
 * this node's response. The handler must show the client only what the client may see. */
void gather(struct api_connection *connection, struct peer_target target, json_t *own,
            const struct gather_handler *handler, void *state);

#endif
