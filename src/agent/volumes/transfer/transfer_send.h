/* Serves deltas of this node's volumes, and the indexes of its replicas (proto/volumes.md
 * 2). */
#ifndef SHOAL_AGENT_VOLUMES_TRANSFER_TRANSFER_SEND_H
#define SHOAL_AGENT_VOLUMES_TRANSFER_TRANSFER_SEND_H

#include "api/host/volumes.h"

/* These implement `struct api_host_volumes`. `context` is the agent. */
int transfer_send_delta(void *context, const struct api_volume_delta *wanted,
                        void (*on_more)(void *user), void *user, void **ret_stream,
                        struct error *error);
int transfer_send_index(void *context, const char *volume, void (*on_more)(void *user), void *user,
                        void **ret_stream, struct error *error);

#endif
