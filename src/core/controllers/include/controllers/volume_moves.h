/* Changes the bindings of PersistentVolumeClaims, and checks whether the pods that mount one could
 * follow its data to another node. */
#ifndef SHOAL_CONTROLLERS_VOLUME_MOVES_H
#define SHOAL_CONTROLLERS_VOLUME_MOVES_H

#include "controllers/control.h"
#include "effect/volume_request.h"

/* Queues a client's request, which is copied. `claim_uid` may be NULL. Returns false if too many
 * are in progress. */
bool control_request_volume(struct control *control, uint64_t request, const char *claim_key,
                            const uint8_t *claim_uid, const struct volume_request *wanted);
/* Replies to `request` with `payload` once every live node has the object `key`. `context` is that
 * of the `control_output`. */
typedef void control_acknowledge_fn(void *context, uint64_t request, const char *key,
                                    struct bytes payload);
/* Advances the queued requests. Call it at `control_bindings_deadline`, before `control_run`, and
 * also while the other controllers may not run. O(requests). */
void control_change_bindings(struct control *control, const struct control_view *view,
                             const struct control_output *output,
                             control_acknowledge_fn *acknowledge);
boot_ms_t control_bindings_deadline(const struct control *control);
/* Describes an interrupted move that cannot be canceled, or returns "". */
const char *control_stuck_move(const struct control *control);
void control_roster_changed(struct control *control);

struct control_pvc_move {
    const char *pvc_key;
    uint64_t node;
    void (*companion)(void *context, const char *pvc_key);
    void *context;
};

/* See `core_pvc_can_move` (shoal/volume_moves.h). */
bool control_pvc_can_move(const struct control *control, const struct control_view *view,
                          const struct control_pvc_move *move, struct buf *why);
/* See `core_pvc_can_bind` (shoal/volume_moves.h). */
bool control_pvc_can_bind(const struct control_view *view, const char *pvc_key, uint64_t node,
                          struct buf *why);
/* See `core_pod_would_strand` (shoal/stranded_pods.h). */
bool control_pod_would_strand(const struct control *control, const struct control_view *view,
                              const uint8_t pod_uid[static 16], bool *ret_by_volume,
                              struct buf *why);

#endif
