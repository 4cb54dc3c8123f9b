/* Checks whether the pods that mount a PersistentVolumeClaim could follow its data to another
 * node. */
#ifndef SHOAL_CONTROLLERS_VOLUME_MOVES_H
#define SHOAL_CONTROLLERS_VOLUME_MOVES_H

#include "controllers/control.h"

struct control_pvc_move {
    const char *pvc_key;
    uint64_t node;
    void (*companion)(void *context, const char *pvc_key);
    void *context;
};

/* See `core_pvc_can_move` (shoal/volume_moves.h). */
bool control_pvc_can_move(const struct control *control, const struct control_view *view,
                          const struct control_pvc_move *move, struct buf *why);
/* See `core_pvc_can_bind` (shoal/backups.h). */
bool control_pvc_can_bind(const struct control_view *view, const char *pvc_key, uint64_t node,
                          struct buf *why);
/* See `core_pod_would_strand` (shoal/stranded_pods.h). */
bool control_pod_would_strand(const struct control *control, const struct control_view *view,
                              const uint8_t pod_uid[static 16], bool *ret_by_volume,
                              struct buf *why);

#endif
