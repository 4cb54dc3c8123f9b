/* Whether the pods that mount a PVC could follow its data to another node. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_MOVE_CHECK_H
#define SHOAL_CONTROLLERS_VOLUMES_MOVE_CHECK_H

#include "placement/reason.h"
#include "src/core/controllers/control_internal.h"

/* A slot whose pod mounts PVCs. */
struct mounter {
    const struct control_workload *workload;
    const struct model_workload *spec;
    uint32_t ordinal;
};

enum mounter_fit {
    FIT_NEVER, /* Selectors, taints or affinity rules exclude the node. */
    FIT_LATER, /* The node lacks free resources. */
    FIT_NOW,
};

bool mounter_mounts(const struct control_view *view, const struct mounter *mounter,
                    const char *pvc_key);
/* Returns true if the slot's pod still needs its volumes. Finished Jobs and Pods do not. */
bool mounter_needs_data(const struct control_view *view, const struct mounter *mounter);
/* Sets `ret_reason` unless the result is FIT_NOW. */
enum mounter_fit mounter_fit(const struct control *control, const struct control_view *view,
                             const struct mounter *mounter, const struct control_member *member,
                             struct place_reason *ret_reason);

#endif
