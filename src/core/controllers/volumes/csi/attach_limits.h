/* Which of a pod's PVCs belong to CSI drivers, and whether this node can use that many. */
#ifndef SHOAL_CONTROLLERS_VOLUMES_CSI_ATTACH_LIMITS_H
#define SHOAL_CONTROLLERS_VOLUMES_CSI_ATTACH_LIMITS_H

#include "placement/reason.h"
#include "src/core/controllers/control_internal.h"

/* Lists the PVCs of the slot's pod that belong to CSI drivers, in the order of their names. It does
 * not set `volume_id`. Returns NULL if there are none. Free the result with `mem_free`. */
struct external_claim *externals_list(const struct control_view *view,
                                      const struct model_workload *spec, uint32_t ordinal,
                                      size_t *ret_count);
/* Returns false, with a reason, if these PVCs and those of the local pods exceed the limit of a
 * driver. O(claims * PVCs of local pods). */
bool externals_fit(const struct reconcile_context *ctx, const struct external_claim *claims,
                   size_t count, struct place_reason *reason);

#endif
