/* Sends the data of a PVC to the node that it is moving to. */
#ifndef SHOAL_AGENT_VOLUMES_TRANSFER_MOVE_SEND_H
#define SHOAL_AGENT_VOLUMES_TRANSFER_MOVE_SEND_H

#include "model/object/volume.h"

struct agent;

/* Checks that this node has the PVC's current data. Unless `moving_to` is 0, also checks that the
 * PVC is moving to that node, that its binding has reached `revision`, and that no pod uses it. */
int volume_send_check(struct agent *agent, const char *claim_key, uint64_t moving_to,
                      uint32_t revision, struct model_binding *ret_binding, struct error *error);
/* Stores the receipt of a move, in the job that has sent the data. A failure must fail the
 * response, whose proper end permits the receiver to complete the move. */
int volume_send_hand_over(const char *data_dir, const struct model_binding *binding,
                          uint64_t digest, struct error *error) __attribute__((warn_unused_result));
/* Implements `struct api_host_volumes`. `context` is the agent. */
int volume_send_open(void *context, const char *claim, uint64_t to, uint32_t revision,
                     void (*on_more)(void *user), void *user, void **ret_stream,
                     struct error *error);
int volume_send_archive(void *context, const char *volume, void (*on_more)(void *user), void *user,
                        void **ret_stream, struct error *error);

/* Returns true if another node has a verified copy of the volume's current data, as shown by the
 * volume's receipt (volume/receipt.h) and binding. O(bindings) if there is a receipt. */
bool volume_send_has_moved(const struct agent *agent, const char *volume);

#endif
