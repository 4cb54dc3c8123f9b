/* What PodDisruptionBudgets mean for the choice of victims (docs/adr/0260). */
#ifndef SHOAL_CONTROLLERS_SCHEDULING_DISRUPTION_BUDGETS_H
#define SHOAL_CONTROLLERS_SCHEDULING_DISRUPTION_BUDGETS_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/templates/profiles.h"

/* The budgets that one decision has read so far. Starts zeroed, and is valid until the store
 * changes. */
struct budgets {
    struct known_budget *items;
    size_t count, capacity;
};

/* Counts the pod's disruption against the budgets that select it. Returns false if one of them does
 * not allow that many. */
bool budgets_take(const struct reconcile_context *ctx, struct budgets *budgets,
                  const struct pod_traits *pod);
/* Forgets the disruptions that `budgets_take` has counted, before the victims of another node are
 * considered. */
void budgets_reset(struct budgets *budgets);
void budgets_fini(struct budgets *budgets);

#endif
