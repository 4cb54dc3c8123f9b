/* Queries all live nodes for data that is not replicated, such as pod usage. Nodes that do not
 * respond in time are omitted. */
#ifndef SHOAL_API_PEERS_GATHER_H
#define SHOAL_API_PEERS_GATHER_H

#include "api/peer_target.h"
#include "src/api/request/request.h"

/* The functions of a handler whose state is a JSON value. The first appends to an array. */
void gather_append(void *state, const json_t *response);
void gather_decref(void *state);

struct gather_handler {
    /* Receives the response of one node, including this one. The JSON is borrowed. */
    void (*take)(void *state, const json_t *response);
    /* Responds once all nodes have responded or timed out. `free` is called when the request ends
     * or is suspended again. */
    void (*finish)(void *state, struct api_request *request);
    void (*free)(void *state);
};

/* Sends an anonymous GET for `target` to all other nodes, and adds `own`, this node's response.
 * Takes ownership of both. The handler must filter out data that the client may not see. */
void gather(struct api_request *request, struct peer_target target, json_t *own,
            const struct gather_handler *handler, void *state);

#endif
