/* Sends the data of a PVC to the node that it is moving to. */
#ifndef SHOAL_AGENT_VOLUMES_VOLUME_SEND_H
#define SHOAL_AGENT_VOLUMES_VOLUME_SEND_H

#include "api/api.h"

struct agent;

/* These implement `struct api_host_volumes`. `context` is the agent. */
int volume_send_open(void *context, const char *claim, uint64_t to, void (*on_more)(void *user),
                     void *user, void **ret_volume, struct error *error);
int volume_send_read(void *context, void *volume, struct buf *out, size_t size_bytes_max,
                     enum api_log_state *ret_state, struct error *error);
void volume_send_close(void *context, void *volume);

/* Returns true if another node has a verified copy of the volume's current data, as shown by the
 * volume's receipt (volume/receipt.h) and binding. O(bindings) if there is a receipt. */
bool volume_send_has_moved(const struct agent *agent, const char *volume);

#endif
