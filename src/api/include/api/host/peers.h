/* Byte streams to the API of other nodes. */
#ifndef SHOAL_API_HOST_PEERS_H
#define SHOAL_API_HOST_PEERS_H

#include "api/host.h"

struct api_peer_callbacks {
    void *context;
    void (*on_data)(void *context, struct bytes data);
    void (*on_writable)(void *context);
    /* The final callback. `error` is NULL on a clean close, and ERROR_NOT_FOUND if the stream never
     * opened, so that the node has received nothing. */
    void (*on_closed)(void *context, const struct error *error);
};

struct api_host_peers {
    /* Opens a byte stream to another node's API. */
    int (*open)(void *context, uint64_t node, const struct api_peer_callbacks *callbacks,
                void **ret_peer, struct error *error);
    /* Fails with ERROR_UNAVAILABLE once the node has finished responding; `on_closed` follows. */
    int (*write)(void *context, void *peer, struct bytes data, struct error *error);
    /* If this returns false, `on_writable` is called when the stream can take more data. */
    bool (*is_writable)(void *context, void *peer);
    /* Suspends `on_data`. */
    void (*pause)(void *context, void *peer, bool paused);
    void (*close)(void *context, void *peer); /* No callbacks follow. */
};

#endif
