/* The pods that slots lack. */
#ifndef SHOAL_CONTROLLERS_QUEUE_VACANCIES_H
#define SHOAL_CONTROLLERS_QUEUE_VACANCIES_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/state/workloads.h"

/* Returns NULL if the slot lacks no pod of the template. O(log vacancies). */
const struct vacancy *vacancy_find(const struct control_workload *workload, uint32_t ordinal,
                                   uint64_t template_hash);
/* Returns the slot that declines of such a pod name. A slot's two pods are declined separately. */
struct wire_slot vacancy_decline_key(const struct control_workload *workload, uint32_t ordinal,
                                     uint64_t template_hash);

#endif
