/* The pods that slots lack. */
#ifndef SHOAL_CONTROLLERS_QUEUE_VACANCIES_H
#define SHOAL_CONTROLLERS_QUEUE_VACANCIES_H

#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/state/workloads.h"

/* Whether a vacancy has had to wait in the queue. */
enum vacancy_room : uint8_t {
    ROOM_NEVER_LACKED,
    ROOM_LACKING, /* It is in the queue, whose plan has no place for it. */
    ROOM_GAINED,  /* It has waited, and has had a place since `room_boot_ms`. */
};

/* A pod that a slot lacks. queue/list_vacancies.c lists a workload's vacancies in the order of
 * their slots, and queue/enqueue_and_wake.c records what the queue decides about them. These are
 * only facts. scheduling/vacancy_state.h derives from them what this node does. */
struct vacancy {
    uint64_t template_hash;
    boot_ms_t since_boot_ms; /* Since when the pod may be created, unless `is_blocked` is set. */
    uint64_t previous_node;  /* The live node of the pod that it replaces as planned; or 0. */
    boot_ms_t room_boot_ms;  /* Only for ROOM_GAINED. */
    uint32_t ordinal;
    enum vacancy_room room;
    uint8_t entry;    /* Its entry in the workload's `account`; 0 if it is not in the queue. */
    bool is_blocked;  /* The pod may not be created yet, for example while an old pod terminates. */
    bool may_preempt; /* No pod of its shape is ahead of it. */
    bool is_old;      /* It is the `old_template` of the slot's action. */
    bool is_optional; /* It would replace a pod that may stay, so only that pod's node offers it. */
    bool overlaps;    /* It has stopped waiting for a deleted pod, which is still terminating. */
};

/* Returns true if the pod is needed now. Only such a vacancy enters the queue. */
static inline bool vacancy_is_due(const struct vacancy *vacancy)
{
    return !vacancy->is_blocked && !vacancy->is_optional;
}

/* Returns NULL if the slot lacks no pod of the template. O(log vacancies). */
const struct vacancy *vacancy_find(const struct control_workload *workload, uint32_t ordinal,
                                   uint64_t template_hash);
/* Returns the slot that declines of such a pod name. A slot's two pods are declined separately. */
struct wire_slot vacancy_decline_key(const struct control_workload *workload, uint32_t ordinal,
                                     uint64_t template_hash);

#endif
