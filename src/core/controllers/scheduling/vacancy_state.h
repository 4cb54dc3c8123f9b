/* The state of a missing pod on this node, and its deadline (proto/placement.md 4.1). */
#ifndef SHOAL_CONTROLLERS_SCHEDULING_VACANCY_STATE_H
#define SHOAL_CONTROLLERS_SCHEDULING_VACANCY_STATE_H

#include "src/core/controllers/queue/vacancies.h"

/* A vacancy is in the first of these states that applies. */
enum vacancy_state {
    /* The pod may not be created yet. No deadline. */
    VACANCY_BLOCKED,
    /* The pod waits in the queue for room. No deadline. */
    VACANCY_QUEUED,
    /* This node is the proposer, and offers the pod until the deadline. The offers for a voluntary
     * move have no deadline, and end when the move is canceled. */
    VACANCY_OFFERING,
    /* This node becomes the proposer at the deadline. */
    VACANCY_WILL_OFFER,
    /* The pod would replace one that may stay, so no node takes it without an offer. No
     * deadline. */
    VACANCY_OPTIONAL,
    /* This node may lack assignments, so the pod may not be missing at all. No deadline. */
    VACANCY_CATCHING_UP,
    /* The turns begin at the deadline. Until then, another node may be offering the pod, or the
     * workload is backing off. */
    VACANCY_DEFERRED,
    /* The nodes of the preference list take the pod in turn. The deadline is still that of
     * VACANCY_DEFERRED, which has passed, because the turns count from it. */
    VACANCY_OPEN,
};

struct vacancy_status {
    enum vacancy_state state;
    /* While the facts stay the same, so does the state until this time. BOOT_MS_NEVER if only a
     * change of the facts ends it. */
    boot_ms_t deadline_boot_ms;
};

/* What the state depends on, apart from the vacancy itself and the view. */
struct vacancy_facts {
    boot_ms_t open_boot_ms;       /* The vacancy has appeared, and any backoff is over. */
    boot_ms_t heal_since_boot_ms; /* When the view's `may_heal` became true, if it is. */

    /* ---- Whether the pod has a proposer */
    bool can_be_offered;      /* It has the current template, and is not a DaemonSet's. */
    bool is_first_pod;        /* This node has never seen a pod in the slot. */
    bool is_empty_since_edit; /* The slot has had no pod since the template changed. */
    bool is_write_recent;     /* The workload was written within the last OFFER_SPAN_MS. */

    /* ---- Whether that is this node */
    boot_ms_t submitted_until_boot_ms; /* As in `struct control_workload`. */
    bool is_writer;                    /* It accepted the last write of the workload. */
    bool has_old_pod;                  /* It is the vacancy's `previous_node`. */
    bool moves_anywhere;     /* Its pod in the slot wants to move, and to no particular node. */
    bool proposes_for_queue; /* It offers the workload's pods after they have waited for room. */
};

/* Returns the vacancy's state and deadline. This is a pure function, which reads only `now`,
 * `congestion` and `may_heal` of the view. */
struct vacancy_status vacancy_status_of(const struct control_view *view,
                                        const struct vacancy *vacancy,
                                        const struct vacancy_facts *facts);

#endif
